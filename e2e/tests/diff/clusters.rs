//! 24.8 in New York, behind TLS, against 25.8 in Tokyo. Each has its own login, and neither knows the other.

use crate::database::Database;
use crate::expected::{all, require};
use crate::servers::Servers;
use crate::types;
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::proxy::{FaultProxy, Tls};
use serde_json::json;

/// The servers' time zones put some rows into other partitions.
const TABLES: &str = "
    CREATE TABLE events (id UInt64, at DateTime, url String, version UInt8)
        ENGINE = ReplacingMergeTree(version) PARTITION BY toDate(at) ORDER BY (at, id);
    INSERT INTO events SELECT number, 1792800000 + number * 300, concat('/page/', toString(number % 7)), 1 FROM numbers(3000);
    CREATE TABLE totals (site UInt8, visitors AggregateFunction(uniqExact, UInt64), pages AggregateFunction(sumMap, Array(UInt8), Array(UInt8)),
        latest AggregateFunction(max, DateTime), mean AggregateFunction(avg, UInt64)) ENGINE = AggregatingMergeTree ORDER BY site;
    INSERT INTO totals SELECT id % 5, uniqExactState(id), sumMapState([toUInt8(id % 3)], [toUInt8(200)]), maxState(at), avgState(id)
        FROM events GROUP BY 1";

pub async fn play() -> Result<()> {
    let (old, new) = tokio::try_join!(
        Servers::alone(Lane::V24_8, "America/New_York"),
        Servers::alone(Lane::V25_8, "Asia/Tokyo")
    )?;
    let (theirs, ours) = (Database::create(old.clients()).await?, Database::create(new.clients()).await?);
    let tls = Tls::new(false)?;
    let proxy = FaultProxy::start_tls(0, theirs.servers[0].http(), &tls).await?;
    let ca = old.work.write("ca.pem", &tls.ca)?.display().to_string();
    let password_file = old.work.write("password", format!("{}\n", theirs.password))?;
    let untrusting = ours.with("CLICKHOUSE_FROM_URL", proxy.url());
    let anonymous = untrusting.with("CLICKHOUSE_FROM_CA_FILE", &ca);
    let both = anonymous
        .with("CLICKHOUSE_FROM_USER", &theirs.name)
        .with("CLICKHOUSE_FROM_PASSWORD", &theirs.password);

    theirs.sql(TABLES).await?;
    ours.sql(TABLES).await?;
    let from = format!("--from-database {}", theirs.name);
    let events = format!("$db.events {from}");
    let options = format!(
        "--from-url {} --from-user {} --from-password-file \"{}\" --from-ca-file \"{ca}\"",
        proxy.url(),
        theirs.name,
        password_file.display()
    );
    let equal = json!({"verdict": "Equal"});
    let mut results = vec![
        ours.diff(&format!("$db {from} {options}"), json!({"exit": 0, "json": {"tables": [equal, equal]}}))
            .await,
        untrusting.diff(&events, json!({"exit": 3, "says": ["certificate"]})).await,
        // The user default has no password there, so ours would be refused.
        anonymous.diff(&events, json!({"exit": 0})).await,
        both.with("CLICKHOUSE_FROM_PASSWORD", "wrong")
            .diff(&events, json!({"exit": 3, "says": ["--from-"]}))
            .await,
        // One text is another time on each server, and must not select other rows there.
        both.diff(&format!("{events} --where \"at >= '2026-10-27 00:00:00'\""), json!({"exit": 0, "or": 3}))
            .await,
    ];
    theirs.sql("INSERT INTO events SELECT 3000, 1792888200, '/lost', 1").await?;
    ours.sql("INSERT INTO events SELECT id, at, '/changed', 2 FROM events WHERE id = 5").await?;
    let found = json!({"exit": 1, "counts": [1, 0, 1], "table": {"changedColumns": {"url": 1}}, "says": ["/lost", "/changed"]});
    results.push(both.diff(&events, found).await);
    results.push(types::tell_apart(&theirs, &both).await);

    // Our login has the name of our database, and no other cluster has either.
    let statements = proxy.records().into_iter().map(|record| format!("{:?}", record.statement));
    let sent = String::from_iter(statements);
    results.push(require(
        !sent.contains(&ours.password) && !sent.contains(&ours.name),
        "no part of our login there",
    ));
    results.push(require(
        !std::fs::read_to_string(old.work.join("member-0.log")).unwrap().contains(&ours.name),
        "no attempt of our user there",
    ));
    all(results)
}
