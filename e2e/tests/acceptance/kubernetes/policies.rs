//! An admission policy or a quota refuses what the operator writes.

use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::looks::text;
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("rebuild_under_a_policy_and_a_quota", ONE_SERVER, |s| Box::pin(rebuild(s))),
    case("refused_finalizers_and_receipts_are_shown", 2, |s| Box::pin(other_writes(s))),
];

/// Installs a policy, and returns when it refuses the operator this object.
async fn enforce(s: &mut Stage, (rule, expression): (Value, &str), refused: &Value) -> Result<()> {
    s.spoilt = true;
    let name = format!("{}-{}", s.database, text(&refused["kind"]).to_lowercase());
    let validation = json!({"expression": expression, "message": "the house rules say no"});
    let policy = json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]});
    let binding = json!({"policyName": name, "validationActions": ["Deny"]});
    for (kind, spec) in [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)]
    {
        let version = "admissionregistration.k8s.io/v1";
        s.env
            .apply(&json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}))
            .await?;
    }
    let file = s.env.work.write("refused.json", refused.to_string())?.display().to_string();
    eventually(SOON, "the policy is enforced", || async {
        let tried = s.env.control_plane.kubectl(["create", "--dry-run=server", "-f", &file]).await;
        Ok(Seen::when(tried.is_err_and(|error| error.to_string().contains("house rules")), "it is not"))
    })
    .await
}

fn rule(group: &str, resources: &[&str]) -> Value {
    json!({"apiGroups": [group], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources})
}

async fn says(s: &Stage, kind: Kind, (namespace, name): (&str, &str), words: &str) -> Result<Value> {
    let look =
        |it: &Value| it["status"]["conditions"].to_string().contains(words).then(|| it["status"].clone());
    s.env.wait_for(kind, namespace, name, SOON, words, look).await
}

// proves: O-3
async fn rebuild(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let needs_a_team = "has(object.metadata.labels) && 'team' in object.metadata.labels";
    let unlabelled = s.publication(1).manifest();
    enforce(s, (rule(GROUP, &["clusterpublications"]), needs_a_team), &unlabelled).await?;
    // No controller counts the objects here, so the test says that the quota is used up.
    let none = json!({format!("count/clusterpublications.{GROUP}"): "0"});
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "few", "namespace": SPACE}, "spec": {"hard": none}});
    s.env.apply(&quota).await?;
    let status = json!({"status": {"hard": none, "used": none}}).to_string();
    let plane = &s.env.control_plane;
    plane
        .kubectl(["-n", SPACE, "patch", "quota/few", "--subresource=status", "--type=merge", "-p", &status])
        .await?;

    let mut object = s.rebuild_manifest(&s.database, &json!({}));
    object["metadata"]["labels"] = json!({"team": "shop", "app.kubernetes.io/instance": "shop"});
    s.env.apply(&object).await?;
    let status = says(s, Kind::Rebuild, (SPACE, &s.database), "exceeded quota: few").await?;
    expect("outcome", &text(&status["outcome"]), &"Blocked")?;
    eventually(SOON, "an Event with the reason", || async {
        let events = plane.kubectl(["-n", SPACE, "get", "events", "--field-selector=type=Warning"]).await?;
        Ok(Seen::when(events.contains("exceeded quota: few"), events))
    })
    .await?;

    plane.kubectl(["-n", SPACE, "delete", "quota/few"]).await?;
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    let publication = s.env.publication(SPACE, text(&status["publication"])).await?;
    expect("labels", &publication["metadata"]["labels"], &json!({"team": "shop"}))
}

// proves: O-3
async fn other_writes(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "publication-receipt-0", "namespace": PLATFORM}});
    let no_receipts = "!object.metadata.name.startsWith('publication-receipt')";
    enforce(s, (rule("", &["configmaps"]), no_receipts), &map).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    says(s, Kind::Cluster, (PLATFORM, CLUSTER_OBJECT), "refuses an audit receipt").await?;

    let publication = Publication::new(SPACE, "held", &s.database, "items", 1);
    let mut guarded = publication.manifest();
    guarded["metadata"]["finalizers"] = json!(["example.com/any"]);
    let kinds =
        rule(GROUP, &["clusterpublications", "publicationsets", "tablerebuilds", "publicationclusters"]);
    enforce(s, (kinds, "!has(object.metadata.finalizers)"), &guarded).await?;
    let mut cluster = s.env.publication_cluster();
    cluster["metadata"]["name"] = "held".into();
    for (kind, object) in [
        (Kind::Publication, publication.manifest()),
        (Kind::Set, manifests::set("held", &[publication])),
        (Kind::Rebuild, s.rebuild_manifest("held", &json!({}))),
        (Kind::Cluster, cluster),
    ] {
        s.env.apply(&object).await?;
        let status = says(s, kind, (text(&object["metadata"]["namespace"]), "held"), "house rules").await?;
        expect_in(&status["conditions"].to_string(), "refuses the finalizer")?;
    }
    Ok(())
}
