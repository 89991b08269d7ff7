//! A password or a key in the author's SQL reaches no query log, output or object.

use super::desk::Desk;
use super::meaning::{on_every_replica, sql};
use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::shapes::ONE_SERVER;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::proxy::FaultProxy;
use serde_json::json;

pub const CASES: &[Case] = &[
    case("secrets_in_a_query", ONE_SERVER, |s| Box::pin(in_a_query(s))),
    case("secrets_in_a_definition", ONE_SERVER, |s| Box::pin(in_a_definition(s))),
];

/// It has the length of an AES key.
fn secret() -> String {
    format!("{:016x}", rand::random::<u64>())
}

async fn is_nowhere(s: &Stage, secret: &str, said: &str) -> Result<()> {
    let server = s.env.cluster.member(0)?;
    server.flush_query_log().await?;
    let logged = server.sql("SELECT DISTINCT query, exception, Settings FROM system.query_log").await?;
    let objects = s.env.control_plane.kubectl(["get", "cpub,tablerebuilds", "-A", "-o", "yaml"]).await?;
    let lines = [logged.as_str(), &objects, said].into_iter().flat_map(str::lines);
    expect("lines with the secret", &Vec::from_iter(lines.filter(|line| line.contains(secret))), &Vec::new())
}

async fn in_a_query(s: &mut Stage) -> Result<()> {
    for table in ["orders", "staged"] {
        s.merge_tree(table, COLUMNS, "", "ORDER BY id").await?;
    }
    let (desk, secret, server, database) =
        (Desk::new(s).await?, secret(), s.env.cluster.member(0)?, &s.database);
    let user = format!("CREATE USER OR REPLACE far IDENTIFIED BY '{secret}'");
    sql(s, &["INSERT INTO staged VALUES (1, 'a')", &user, "GRANT SELECT ON DB.* TO far"]).await?;
    sql(s, &["GRANT CREATE TEMPORARY TABLE, REMOTE ON *.* TO author"]).await?;
    let call = format!("remote('127.0.0.1:{}', '{database}', 'staged', 'far', ", server.spec.tcp_port);
    let remote = format!("{call}'{secret}')");
    let mut said = String::new();
    for (query, code, words) in [
        (format!("SELECT * FROM {remote} FORMAT CSV"), 0, "Succeeded"),
        (format!("SELECT id id id FROM {remote}"), 1, "SYNTAX_ERROR"),
        (format!("SELECT * FROM {call}'{secret})"), 1, "SYNTAX_ERROR"),
        (format!("SELECT * FROM {remote} WHERE id = {{id:UInt64}}"), 1, "needs a --param"),
        (format!("SELECT nothing FROM {remote}"), 1, "UNKNOWN_IDENTIFIER"),
    ] {
        said += &desk.run(s, &["--query", &query], code, words).await?;
        is_nowhere(s, &secret, &said).await?;
    }
    on_every_replica(s, "SELECT id FROM orders", "1").await?;

    let proxy = FaultProxy::start(0, server.http()).await?;
    let (query, value) = (format!("SELECT * FROM {call}{{pass:String}})"), format!("pass={secret}"));
    said +=
        &desk.run(s, &["--url", &proxy.url(), "--query", &query, "--param", &value], 0, "Succeeded").await?;
    said.extend(proxy.records().iter().map(|record| format!("{:?}\n", record.statement.params)));

    let scheduled = ["--schedule", "@daily", "--image", "operator", "--password-secret", "author", "--query"];
    for query in [&[&format!("SELECT * FROM {remote}"), "--min-rows", "1"], &[&query, "--param", &value]] {
        said += &desk.run(s, &[&scheduled[..], query].concat(), 1, "named collection").await?;
    }
    // The remedy.
    sql(s, &[&format!("CREATE VIEW far AS SELECT * FROM {remote}")]).await?;
    said += &desk.run(s, &["--query", "SELECT * FROM far"], 0, "Succeeded").await?;
    is_nowhere(s, &secret, &said).await?;

    // The old analyzer quotes the password in its message, and the server logs that.
    desk.profile(s, &[("allow_experimental_analyzer", "0")]).await?;
    let said = desk.run(s, &["--query", &format!("SELECT nothing FROM {remote}")], 1, "[HIDDEN]").await?;
    expect(&said, &said.contains(&secret), &false)
}

async fn in_a_definition(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebuild-creates").await?;
    s.merge_tree("events", COLUMNS, "", "ORDER BY id").await?;
    sql(s, &["INSERT INTO events (id, value) VALUES (1, 'a')"]).await?;
    let (secret, database) = (secret(), &s.database);
    let sealed = format!("encrypt('aes-128-ecb', value, '{secret}')");
    let definition = format!(
        "CREATE TABLE t (id UInt64, value String, sealed String DEFAULT {sealed}) ENGINE = MergeTree ORDER BY id"
    );
    let file = s.env.work.write("sealed.sql", &definition)?.display().to_string();

    let without_login =
        ["rebuild", "events", "--database", database, "-n", SPACE, "--cluster", "platform/analytics"];
    let args = [&without_login[..], &["--definition", &file, "--yes"]].concat();
    let mut said = text(&run(s.env.control_plane.kubeconfig(), &args, "").await?);
    expect(&said, &said.contains("Set CLICKHOUSE_URL"), &true)?;
    said += &text(&s.run_rebuild(&["events", "--set", &format!("value={sealed}"), "--yes"]).await?);
    expect(&said, &said.contains("DEFAULT of a new column"), &true)?;

    let mut object = s.rebuild_manifest(database, &json!({"definition": {"sql": definition}}));
    object["spec"].as_object_mut().unwrap().remove("candidate");
    s.env.apply(&object).await?;
    s.rebuild_status(database, "the refusal", |status| {
        status["conditions"].to_string().contains("a key in encrypt()")
    })
    .await?;
    s.cancel_rebuild().await?;

    // The remedy.
    let output = s.run_rebuild(&["events", "--definition", &file, "--yes"]).await?;
    said += &text(&output);
    expect(&said, &output.status.code(), &Some(0))?;
    is_nowhere(s, &secret, &said).await?;
    sql(s, &["INSERT INTO events (id, value) VALUES (2, 'b')"]).await?;
    let opened = format!("decrypt('aes-128-ecb', sealed, '{secret}')");
    on_every_replica(s, &format!("SELECT {opened} FROM events ORDER BY id"), "a b").await
}
