//! `publish --schedule`. The API server and the CronJob controller are real. There is no kubelet, so [`Pod`] does its part.

use super::desk::{Desk, PASSWORD, candidates, ends, rows};
use crate::stage::{SOON, Stage, expect};
use k8s_openapi::jiff::Timestamp;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Result, paths};
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::process::Command;

const SCHEDULED: [&str; 4] = ["--image", "example/operator:1", "--password-secret", "login/word"];

async fn kubectl(s: &Stage, desk: &Desk, args: &[&str]) -> Result<String> {
    s.env.control_plane.kubectl([&["-n", &desk.space], args].concat()).await
}

async fn get(s: &Stage, desk: &Desk, args: &[&str]) -> Result<Value> {
    serde_json::from_str(&kubectl(s, desk, &[args, &["-o", "json"]].concat()).await?).context(args.join(" "))
}

/// A pod of a Job.
struct Pod {
    args: Vec<String>,
    env: Vec<(String, String)>,
}

impl Pod {
    /// Takes everything from the Job as the API server has stored it.
    async fn of(s: &Stage, desk: &Desk, job: &Value) -> Result<Self> {
        let (template, plane) = (&job["spec"]["template"], &s.env.control_plane);
        let (spec, container) = (&template["spec"], &template["spec"]["containers"][0]);
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let field = |reference: &Value| {
            let path = text(&reference["fieldRef"]["fieldPath"]);
            let (map, key) = path.strip_prefix("metadata.")?.strip_suffix("']")?.split_once("['")?;
            template["metadata"][map][key].as_str().map(str::to_owned)
        };
        let mut env = Vec::new();
        for variable in list(&container["env"]) {
            let (from, secret) = (&variable["valueFrom"], &variable["valueFrom"]["secretKeyRef"]);
            let decoded = format!("--template={{{{index .data {} | base64decode}}}}", secret["key"]);
            let value = match field(from) {
                Some(value) => value,
                None => kubectl(s, desk, &["get", "secret", &text(&secret["name"]), &decoded]).await?,
            };
            env.push((text(&variable["name"]), value));
        }
        let expand = |part: &str| {
            env.iter().fold(part.to_owned(), |part, (name, value)| part.replace(&format!("$({name})"), value))
        };
        let mut args: Vec<String> = (list(&container["args"]).iter())
            .map(|arg| text(arg).split("$$").map(expand).collect::<Vec<_>>().join("$"))
            .collect();
        for item in list(&spec["volumes"][0]["downwardAPI"]["items"]) {
            let name = text(&item["path"]);
            let file =
                s.env.work.write(&format!("{}-{name}", desk.space), field(&item).context("a file")?)?;
            let mounted = format!("{}/{name}", text(&container["volumeMounts"][0]["mountPath"]));
            args.iter_mut().for_each(|arg| *arg = arg.replace(&mounted, &file.display().to_string()));
        }
        let account = text(&spec["serviceAccountName"]);
        let user = format!("system:serviceaccount:{}:{account}", desk.space);
        eventually(SOON, "the pod's role is known", || async {
            Ok(Seen::when(plane.may(&user, "create", "clusterpublications", &desk.space).await?, "no right"))
        })
        .await?;
        let token = plane.service_account_token(&desk.space, &account).await?;
        let file =
            plane.kubeconfig_for_token(&format!("pod-of-{}", desk.space), &token)?.display().to_string();
        kubectl(s, desk, &["--kubeconfig", &file, "config", "set", "contexts.e2e.namespace", &desk.space])
            .await?;
        env.push(("KUBECONFIG".to_owned(), file));
        Ok(Self { args, env })
    }

    async fn run(&self, code: i32, words: &str) -> Result<String> {
        let mut command = Command::new(paths::operator()?);
        command.args(&self.args).env_clear().envs(self.env.clone()).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        ends(command.spawn().context("start the pod's command")?, code, words).await
    }
}

/// Prints a CronJob named `nightly`, and applies it in a namespace that warns of any pod that is not restricted.
async fn install(s: &Stage, desk: &Desk, args: &[&str]) -> Result<()> {
    let restricted = "pod-security.kubernetes.io/warn=restricted";
    kubectl(s, desk, &["label", "namespace", &desk.space, restricted]).await?;
    kubectl(s, desk, &["create", "secret", "generic", "login", &format!("--from-literal=word={PASSWORD}")])
        .await?;
    let printing = desk.start(s, &[&SCHEDULED[..], &["--name", "nightly"], args].concat())?;
    let output = printing.wait_with_output().await.context("publish")?;
    let said = crate::commands::cli::text(&output);
    expect(
        &format!("success and no password in\n{said}"),
        &(output.status.success(), said.contains(PASSWORD)),
        &(true, false),
    )?;
    let file = s.env.work.write(&format!("{}.yaml", desk.space), &output.stdout)?.display().to_string();
    kubectl(s, desk, &["apply", "--warnings-as-errors", "-f", &file]).await.map(drop)
}

pub async fn late_run(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let desk = Desk::new(s).await?;
    let query = "-- it's \"nightly\": yes\nSELECT toUInt64({scheduled_time:DateTime}) AS id,\n\t\
                 concat(toString({scheduled_date:Date}), ' $(CLICKHOUSE_PASSWORD) $$ ', {word:String}) AS value\n";
    let query = s.env.work.write("nightly.sql", query)?.display().to_string();
    let checks =
        s.env.work.write("nightly-checks.yaml", "- {name: key, unique: [id]}")?.display().to_string();
    // Midnight in Tokyo is 15:00 of the day before in UTC.
    let schedule = ["--schedule", "0 0 * * *", "--time-zone", "Asia/Tokyo"];
    let source = ["--query-file", &query, "--param", "word=$(JOB_NAME)", "--checks-file", &checks];
    install(s, &desk, &[&schedule[..], &source, &["--replicas-agree", "--not-null", "id,value"]].concat())
        .await?;
    expect("publications after printing", &desk.objects(s).await?.len(), &0)?;

    // As after an outage: the controller starts the run that it has missed.
    let days_ago =
        |days: i64| Timestamp::from_second(Timestamp::now().as_second() - days * 86_400).context("a time");
    let missed = json!({"status": {"lastScheduleTime": days_ago(2)?}}).to_string();
    kubectl(s, &desk, &["patch", "cronjob", "nightly", "--subresource=status", "-p", &missed]).await?;
    let job: Value = eventually(SOON, "a Job", || async {
        Ok(get(s, &desk, &["get", "jobs"]).await?["items"].get(0).cloned())
    })
    .await?;
    let scheduled =
        job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"].as_str();
    let scheduled = scheduled.context("the scheduled time")?;
    expect("the scheduled hour", &scheduled.get(10..), &Some("T00:00:00+09:00"))?;
    let seconds = scheduled.parse::<Timestamp>().context(scheduled)?.as_second();

    let pod = Pod::of(s, &desk, &job).await?;
    pod.run(0, "Loaded 1 row.").await?;
    let content = format!("SELECT id, value FROM {}.orders", s.database);
    let wanted = format!("{seconds}\t{} $(CLICKHOUSE_PASSWORD) $$ $(JOB_NAME)", &scheduled[..10]);
    expect("the row", &s.env.cluster.sql(1, &content).await?.trim(), &wanted.as_str())?;
    let entries = s.own_entries().await?.len();
    pod.run(0, "Resuming").await?;
    expect("statements after a retry", &s.own_entries().await?.len(), &entries)?;
    let objects = desk.objects(s).await?;
    let checks = objects.iter().flat_map(|object| object["spec"]["checks"].as_array()).flatten();
    let checks: Vec<_> = checks.filter_map(|check| check["name"].as_str()).collect();
    expect("the checks of the only publication", &checks, &vec!["not-null", "replicas-agree", "key"])?;
    let policy = &get(s, &desk, &["get", "cronjob", "nightly"]).await?["spec"]["concurrencyPolicy"];
    expect("concurrencyPolicy", policy, &json!("Forbid"))?;

    let by_hand = |name: String| {
        let (s, desk) = (&*s, &desk);
        async move {
            Pod::of(s, desk, &get(s, desk, &["create", "job", "--from=cronjob/nightly", &name]).await?).await
        }
    };
    by_hand("nightly-20261130".to_owned()).await?.run(1, "does not end in one").await?;
    let day_before = seconds - 86_400;
    by_hand(format!("nightly-{}", day_before / 60)).await?.run(0, "Succeeded").await?;
    let row = s.env.cluster.sql(1, &content).await?;
    expect(&row, &row.starts_with(&format!("{day_before}\t")), &true)?;
    expect("candidates", &candidates(s).await?, &vec![Vec::<String>::new(); 2])
}

pub async fn bad_input(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    let (query, long) = (rows(1), format!("SELECT '{}'", "x".repeat(100_000)));
    let with_key = "- {name: key, unique: [id]} # -----BEGIN PRIVATE KEY-----";
    let with_key = s.env.work.write("with-key.yaml", with_key)?.display().to_string();
    let refused: [(&[&str], i32, &str); 10] = [
        (&[&query, "--time-zone", "CEST"], 64, "such as Europe/Berlin"),
        (&[&query, "--invocation-id", "1"], 64, "cannot be used with"),
        (&[&query, "--name", &"n".repeat(53)], 1, "at most 52 characters"),
        (&[&query, "--clickhouse-cluster", ""], 1, "as --clickhouse-cluster"),
        (&[&query, "--url", "http://me:hidden@127.0.0.1:1"], 1, "without credentials"),
        (&[&query, "--checks-file", &with_key], 1, "has a private key"),
        (&[&query, "--checks-file", "absent.yaml"], 1, "--checks-file: cannot read"),
        (&["SELECT {scheduled_date:Date}", "--param", "scheduled_date=2026-11-30"], 1, "given twice"),
        (&[&long], 1, "Move a long query into a view"),
        (&[" "], 1, "needs a query"),
    ];
    for (args, code, words) in refused {
        let said = desk
            .run(s, &[&SCHEDULED[..], &["--schedule", "@daily", "--query"], args].concat(), code, words)
            .await?;
        expect(
            &format!("a manifest or a password in\n{said}"),
            &["kind:", "hidden"].map(|it| said.contains(it)),
            &[false; 2],
        )?;
    }
    desk.run(s, &["--query", &query, "--schedule", "@daily"], 64, "--password-secret").await?;
    desk.run(s, &["--query", &query, "--time-zone", "UTC"], 64, "--schedule").await?;
    let as_json = [&SCHEDULED[..], &["--query", &query, "--schedule", "@daily", "-o", "json"]].concat();
    desk.run(s, &as_json, 0, "\"name\": \"orders-").await.map(drop)
}

// proves: Z-1
pub async fn with_a_rollup(s: &mut Stage) -> Result<()> {
    crate::rollups::over_orders(s).await?;
    let desk = Desk::new(s).await?;
    install(
        s,
        &desk,
        &["--schedule", "0 0 * * *", "--query", "SELECT number AS id, 'new' AS value FROM numbers(7)"],
    )
    .await?;
    let job = get(s, &desk, &["create", "job", "--from=cronjob/nightly", "nightly-29900000"]).await?;
    Pod::of(s, &desk, &job).await?.run(0, "1 row computed").await?;
    crate::rollups::counts_orders(s, 7).await
}
