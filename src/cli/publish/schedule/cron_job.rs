//! What `publish --schedule` prints: a CronJob, its ServiceAccount and its RoleBinding.

use super::pod_command::{DIRECTORY, JOB_VARIABLE, PodCommand};
use crate::api::GROUP;
use crate::cli::access::stated;
use crate::cli::exit::{BLOCKED, REFUSED, USAGE};
use crate::cli::failure::{Failure, Stop};
use crate::cli::login::PASSWORD_VARIABLE;
use crate::cli::output::{Format, note, put, tell};
use crate::cli::publish::Args;
use crate::cli::submit::{check_no_secret, labelled};
use publication_protocol::types::canonical::Canonical;
use serde_json::{Value, json};

/// Kubernetes adds 11 characters for the name of a Job.
const NAME_MAX: usize = 52;

pub(in crate::cli::publish) async fn print(args: &Args, query: &str) -> Result<u8, Stop> {
    if query.trim().is_empty() {
        return Err(Stop::Refused("--schedule needs a query in --query or --query-file".into()));
    }
    // This refuses a missing login, and a URL with a password in it.
    args.connection.session_for("the load runs")?;
    check_no_secret(&json!(query), "Use a named collection, or move that part of the query into a view")?;
    check_no_secret(&args.terms.spec()?.to_json(), "Move that part into a view")?;
    let command = PodCommand::new(args, query)?;
    if command.value("clickhouse-cluster").is_none_or(str::is_empty) {
        return Err(Stop::Refused(
            "--schedule: the pods may not read the PublicationCluster, so pass its spec.clusterName as --clickhouse-cluster".into(),
        ));
    }
    let namespace = match stated(args.options.namespace.as_ref()) {
        Some(namespace) => namespace,
        None => args.options.access.config().await?.default_namespace,
    };
    let name = name(args)?;
    write(&objects(args, &command, (&namespace, &name)), args.options.output)?;
    if command
        .value("url")
        .is_some_and(|url| ["//localhost", "//127.", "//[::1]"].iter().any(|it| url.contains(it)))
    {
        note(
            "warning: a pod cannot reach ClickHouse on this machine's loopback address. Pass its own URL as --url.",
        );
    }
    note(&format!(
        "After you apply this, try a run: kubectl -n {namespace} create job --from=cronjob/{name} {name}-$(($(date +%s) / 60))"
    ));
    Ok(0)
}

/// The same for the same table, so that a changed command replaces its CronJob.
fn name(args: &Args) -> Result<String, Stop> {
    let Some(name) = &args.options.name else {
        let table = json!([args.to.cluster, args.to.database, args.to.target]).to_string();
        let digest = Canonical::new("schedule").text(&table).digest().to_string();
        return Ok(labelled(&args.to.target, &digest[..8]));
    };
    if name.len() > NAME_MAX {
        return Err(Stop::Refused(format!(
            "--name: the name of a CronJob has at most {NAME_MAX} characters"
        )));
    }
    Ok(name.clone())
}

fn write(objects: &[Value], format: Format) -> Result<(), Failure> {
    // kubectl reads these words as booleans, and serde_yaml does not quote them. JSON is YAML too.
    let text = json!(objects).to_string().to_lowercase();
    let is_misread =
        ["y", "n", "yes", "no", "on", "off"].iter().any(|word| text.contains(&format!(":\"{word}\"")));
    let format = if is_misread { Format::Json } else { format };
    if format != Format::Table {
        return tell(&json!({"apiVersion": "v1", "kind": "List", "items": objects}), format, |_| {
            String::new()
        });
    }
    // Not through `tell`, which would reword and escape the query for a screen.
    let documents = objects.iter().map(serde_yaml::to_string).collect::<Result<Vec<_>, _>>()?;
    put(&documents.join("---\n"))?;
    Ok(())
}

fn objects(args: &Args, command: &PodCommand, (namespace, name): (&str, &str)) -> [Value; 3] {
    let (schedule, metadata) = (&args.schedule, json!({"name": name, "namespace": namespace}));
    let role = schedule.author_role.as_deref().unwrap_or("publication-author");
    let failures = json!([
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]},
        // A retry would end in the same way.
        {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [REFUSED, BLOCKED, USAGE]}},
    ]);
    [
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}),
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": metadata,
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": namespace}],
        }),
        json!({
            "apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata,
            "spec": {
                "schedule": schedule.cron, "timeZone": schedule.zone_name(), "concurrencyPolicy": "Forbid",
                "jobTemplate": {"spec": {"podFailurePolicy": {"rules": failures}, "template": pod(args, command, name)}},
            },
        }),
    ]
}

fn pod(args: &Args, command: &PodCommand, account: &str) -> Value {
    let (secret, key) = args.schedule.password_secret.clone().unwrap_or_default();
    let job_name = json!({"fieldPath": "metadata.labels['batch.kubernetes.io/job-name']"});
    let mut pod = json!({
        // As for the operator: a mesh's proxy may send an INSERT twice.
        "metadata": {
            "labels": {"istio.io/dataplane-mode": "none", "kuma.io/sidecar-injection": "disabled", "sidecar.istio.io/inject": "false"},
            "annotations": {"consul.hashicorp.com/connect-inject": "false", "linkerd.io/inject": "disabled"},
        },
        "spec": {
            "serviceAccountName": account, "restartPolicy": "Never", "enableServiceLinks": false,
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "publish", "image": args.schedule.image, "args": command.args,
                "env": [
                    {"name": JOB_VARIABLE, "valueFrom": {"fieldRef": job_name}},
                    {"name": PASSWORD_VARIABLE, "valueFrom": {"secretKeyRef": {"name": secret, "key": key}}},
                ],
                "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "256Mi"}},
                "securityContext": {"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}},
            }],
        },
    });
    // The files are annotations of the pod. A ConfigMap could change between two attempts, and the second would not resume.
    let mut items = Vec::new();
    for (file, text) in &command.files {
        let annotation = format!("{GROUP}/{file}");
        items.push(
            json!({"path": file, "fieldRef": {"fieldPath": format!("metadata.annotations['{annotation}']")}}),
        );
        pod["metadata"]["annotations"][annotation] = json!(text);
    }
    if !items.is_empty() {
        pod["spec"]["volumes"] = json!([{"name": "files", "downwardAPI": {"items": items}}]);
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "files", "mountPath": DIRECTORY}]);
    }
    pod
}
