//! A proxy before the servers drops the settings in the URL.

use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::commands::cli::{run, text as printed};
use crate::looks::{TARGET, truth};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::leash::Launch;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::{Result, http, ports};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("no_record_is_written_without_its_settings", 2, |s| Box::pin(writes(s))),
    case("proxy_that_drops_settings", 2, |s| Box::pin(stand_in(s))),
    case("chproxy_before_each_server", 2, |s| Box::pin(chproxy(s))).needs("CHPROXY"),
];

const CAUSE: &str = "drops the settings in the URL";

/// Only the writes lose their settings, so no earlier read can have noticed it.
// proves: B-11
async fn writes(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let insert = s.env.rule(s.fault(Fault::DropSettings, StatementKind::Insert).lasting())?;
    let update = s.env.rule(s.fault(Fault::DropSettings, StatementKind::Update).lasting())?;
    s.env.publish(&s.publication(5)).await?;
    insert.reached(1, SOON).await?;
    expect("a record", &s.slot().await.is_ok(), &false)?;
    insert.remove();
    update.reached(1, SOON).await?;
    expect("phase", &s.slot().await?.phase.as_str(), &"PREPARED")?;
    s.expect_entries(0, 0, 0).await?;
    update.remove();
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await
}

/// The cluster, `doctor` and `publish` all refuse, and no table changes. `url` leads to a server through the proxy.
async fn is_refused(s: &Stage, url: &str) -> Result<()> {
    let tables = s.tables_of(0).await?;
    let examined =
        |it: &Value| Some((truth(it, "Ready")?.to_owned(), it["status"]["conditions"].to_string()));
    let (ready, said) =
        s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "examined", examined).await?;
    expect("Ready", &ready.as_str(), &"False")?;
    expect_in(&said, CAUSE)?;
    let doctor = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM];
    expect_in(&printed(&run(s.env.control_plane.kubeconfig(), &doctor, "").await?), CAUSE)?;
    s.env.publish(&s.publication(5)).await?;
    s.blocked("CAPABILITY_MISSING").await?;
    s.env.control_plane.delete(Kind::Publication, SPACE, &s.name()).await?;

    let (user, password) = s.env.cluster.member(0)?.login();
    let publish = format!(
        "CLICKHOUSE_PASSWORD='{password}' publication-operator publish {}.{TARGET} -n {SPACE} --cluster {PLATFORM}/{CLUSTER_OBJECT} --url {url} --clickhouse-user {user} --query 'SELECT * FROM {}.{TARGET}'",
        s.database, s.database
    );
    expect_in(&s.shell(&publish).await.err().context("a refusal")?.to_string(), CAUSE)?;
    s.expect_tables(&[tables.clone(), tables]).await
}

// proves: B-11
async fn stand_in(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.rule(Rule::new(Fault::DropSettings).lasting())?;
    s.platform(|cluster| cluster["spec"]["statementTimeoutSeconds"] = 179.into()).await?;
    is_refused(s, &s.env.proxy(0)?.url()).await
}

// proves: B-11
async fn chproxy(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let (mut proxies, mut urls) = (Vec::new(), Vec::new());
    for member in &s.env.cluster.members {
        let listen = ports::loopback(ports::free()?);
        let logins = [(PUBLISHER, s.env.cluster.publisher_password()), member.login()];
        let config = json!({
            "server": {"http": {"listen_addr": listen.to_string(), "allowed_networks": ["127.0.0.1"]}},
            "users": logins.map(|(name, password)| json!({"name": name, "password": password, "to_cluster": "one", "to_user": name})),
            "clusters": [{
                "name": "one", "nodes": [member.http().to_string()],
                "users": logins.map(|(name, password)| json!({"name": name, "password": password})),
            }],
        });
        let file = s.env.work.write(&format!("chproxy-{}.yaml", member.index), config.to_string())?;
        let program = std::env::var("CHPROXY").context("CHPROXY")?;
        let launch = Launch::new("chproxy", program, file.with_extension("log"));
        proxies.push(launch.arg("-config").arg(&file).start().await?);
        eventually(SOON, "chproxy listens", || async {
            Ok(Seen::when(http::get(listen, "/").await.is_ok(), "no"))
        })
        .await?;
        urls.push(format!("http://{listen}"));
    }
    let members = Vec::from_iter(urls.iter().map(|url| json!({"endpoint": url})));
    s.platform(|cluster| cluster["spec"]["members"] = members.into()).await?;
    is_refused(s, &urls[0]).await
}
