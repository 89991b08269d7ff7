//! What a backfill with a new query refuses, asks for, and can take back.

use super::{FILTERED, PLAIN, WITH_COHORT, apply, delete, distributed, ends, fill, source, with_to, writers};
use crate::commands::cli::{run, text};
use crate::rebuild::bed::LONG;
use crate::rebuild::on;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::json;

async fn change(s: &Stage, query: &str, more: &[&str], code: i32, words: &[&str]) -> Result<()> {
    let query = query.replace("{db}", &s.database);
    s.rebuild_command(&[&["backfill", "daily", "--query", &query], more].concat(), code, words).await
}

// proves: Y-22
pub async fn and_back(s: &mut Stage) -> Result<()> {
    with_to(s).await?;
    let running = writers(s, "events", 500).await?;
    let file = s.env.work.write("daily.sql", WITH_COHORT.definition())?.display().to_string();
    let saved =
        format!("\u{feff}-- by cohort\r\n{};\r\n", WITH_COHORT.select().replace("count()", "COUNT()"));
    let query = s.env.work.write("query.sql", &saved)?.display().to_string();
    let line = ["backfill", "daily", "--query-file", &query, "--definition", &file];
    let preview =
        ["Present query:", "GROUP BY day\n", "New query:", "the view daily_view gets a new query", "--undo"];
    s.rebuild_command(&line, 0, &preview).await?;
    s.rebuild_command(&line, 1, &["has this query and definition already"]).await?;
    s.rebuild_command(&[&line[..], &["--if-changed"]].concat(), 0, &["Nothing was copied"]).await?;
    running.all_get_in().await?;
    running.stop().await?;
    WITH_COHORT.is_live(s).await?;

    let table = format!("{}.daily", s.database);
    let said = text(&run(s.env.control_plane.kubeconfig(), &["rollback", &table, "-n", SPACE], "").await?);
    expect(&said, &(said.contains("no pause") && said.contains("--undo")), &true)?;
    let listed = s.env.control_plane.kubectl(["get", "tablerebuilds", "-n", SPACE, "-o", "json"]).await?;
    let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
    let rebuilds = listed["items"].as_array().unwrap();
    let statuses = String::from_iter(rebuilds.iter().map(|object| object["status"].to_string()));
    expect("whether a status has the query", &statuses.contains("user_id % 4"), &false)?;
    let name =
        rebuilds.iter().find_map(|object| object["status"]["publication"].as_str()).unwrap_or_default();
    let published = s.env.control_plane.object(Kind::Publication, SPACE, name).await?.unwrap_or_default();
    let mut back = Publication::new(SPACE, "back", &s.database, "daily", 0)
        .candidate("daily__pub_back")
        .with(json!({"restore": {"operationId": published["status"]["operationId"]}, "discardWrites": true}));
    back.rows = json!({"min": 0});
    s.env.publish(&back).await?;
    s.wait("back", "a refusal", |object| {
        object["status"]["error"]["message"].as_str()?.contains("--undo").then_some(())
    })
    .await?;
    s.env.control_plane.delete(Kind::Publication, SPACE, "back").await?;

    let running = writers(s, "events", 500).await?;
    s.rebuild_command(&["daily", "--undo", "--dry-run"], 0, &["could start"]).await?;
    s.rebuild_command(&["daily", "--undo"], 0, &["the queries that they had before"]).await?;
    running.all_get_in().await?;
    running.stop().await?;
    PLAIN.is_live(s).await
}

// proves: Y-22
pub async fn refusals(s: &mut Stage) -> Result<()> {
    with_to(s).await?;
    s.on_first("CREATE TABLE {db}.other AS {db}.events").await?;
    s.on_first("CREATE DATABASE {db}_payroll").await?;
    s.on_first("CREATE TABLE {db}_payroll.people (user_id UInt32) ENGINE = MergeTree ORDER BY user_id")
        .await?;
    let with =
        |results: &str, rest: &str| format!("SELECT toDate(at) AS day, {results} FROM {rest} GROUP BY day");
    let hits = "count() AS hits";
    for (query, words) in [
        ("SELECT sum(id FROM events".to_owned(), "daily_view: ClickHouse cannot parse"),
        (format!("{}; DROP TABLE events", FILTERED.select()), "cannot parse"),
        (format!("{} FORMAT CSV", FILTERED.select()), "the new query fails"),
        (format!("ALTER TABLE daily_view MODIFY QUERY {}", FILTERED.select()), "must be one SELECT"),
        (with("sum(typo) AS hits", "events"), "UNKNOWN_IDENTIFIER"),
        (with(hits, "other"), "must keep the source"),
        (with(hits, "events WHERE user_id IN (SELECT user_id FROM {db}_payroll.people)"), "has no access to"),
        (with(hits, "events, file('none.csv', CSV, 'a UInt8') AS u"), "may not read"),
        (with("count() AS hits, max(id) AS last", "events"), "gives last, and the table has no such column"),
        ("SELECT toDate(at) AS day FROM events".to_owned(), "does not give hits"),
        (with("groupArray(id) AS hits", "events"), "daily_view"),
        (with(hits, "events WHERE at < now()"), "calls now()"),
        (
            with(hits, "events WHERE encrypt('aes-128-ecb', toString(id), 'hunter2hunter2xx') != ''"),
            "password or a key",
        ),
    ] {
        change(s, &query, &[], 1, &[words]).await?;
    }
    let unkeyed = "(day Date, kind String, hits UInt64) ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY day";
    let unkeyed = s.env.work.write("unkeyed.sql", unkeyed)?.display().to_string();
    let by_kind = with("toString(user_id % 4) AS kind, count() AS hits", "events") + ", kind";
    change(s, &by_kind, &["--definition", &unkeyed], 1, &["gives kind, which the sorting key lacks"]).await?;
    s.create(
        "MATERIALIZED VIEW",
        "second",
        "TO {db}.daily AS SELECT toDate(at) AS day, 1 AS hits FROM {db}.other",
    )
    .await?;
    change(s, &FILTERED.select(), &[], 1, &["several views", "daily_view", "second"]).await?;
    change(s, &FILTERED.select(), &["--view", "third"], 1, &["no view third"]).await?;

    let secret = with(hits, "events WHERE decrypt('aes-128-ecb', toString(id), 'hunter2hunter2xx') != ''");
    apply(s, "secret", json!({"backfill": {"views": [{"name": "daily_view", "query": secret}]}})).await?;
    ends(s, "secret", "Blocked", "password or a key").await?;
    delete(s, "secret").await?;
    expect(
        "a statement with the key",
        &s.env.records().iter().any(|sent| sent.statement.text.contains("hunter2")),
        &false,
    )?;
    apply(s, "undo", json!({"backfill": {"undo": true}})).await?;
    ends(s, "undo", "Failed", "has changed no view").await?;

    change(s, &FILTERED.select(), &["--view", "daily_view"], 0, &[]).await?;
    s.on_first("DROP TABLE {db}.second").await?;
    FILTERED.is_live(s).await
}

// proves: Y-22
pub async fn rights(s: &mut Stage) -> Result<()> {
    with_to(s).await?;
    let (user, role) = (format!("{}_app", s.database), format!("{}_role", s.database));
    for statement in [
        "CREATE TABLE {db}.members (user_id UInt32) ENGINE = MergeTree ORDER BY user_id".to_owned(),
        "INSERT INTO {db}.members VALUES (1)".to_owned(),
        format!("CREATE ROLE {role}"),
        format!("CREATE USER {user} IDENTIFIED BY 'app'"),
        format!("GRANT INSERT, SELECT(at) ON {{db}}.events TO {role}"),
        format!("GRANT {role} TO {user}"),
    ] {
        s.on_first(&statement).await?;
    }
    let (address, insert) = (
        s.env.cluster.member(0)?.http(),
        format!("INSERT INTO {}.events VALUES (1, 1, '2026-01-01')", s.database),
    );
    let insert_as_app =
        async || publication_e2e::cluster::query(0, address, (&user, "app"), &insert, &[]).await;
    insert_as_app().await?;
    let grant = |table: &str| format!("GRANT SELECT ON `{}`.`{table}` TO `{user}`", s.database);
    change(s, &FILTERED.select(), &[], 1, &["whose inserts would fail", &grant("events")]).await?;
    s.on_first(&format!("GRANT SELECT(user_id) ON {{db}}.events TO {role}")).await?;
    let joined =
        "SELECT toDate(at) AS day, count() AS hits FROM events INNER JOIN members USING user_id GROUP BY day";
    change(s, joined, &[], 1, &[&grant("members")]).await?;

    s.on_first(&format!(
        "ALTER TABLE {{db}}.daily_view MODIFY SQL SECURITY DEFINER DEFINER = {}",
        s.env.cluster.member(0)?.login().0
    ))
    .await?;
    change(s, joined, &[], 1, &["may read no further table"]).await?;
    let holder = "SELECT any(user_name) FROM system.grants WHERE access_type = 'ALTER VIEW MODIFY QUERY' AND database = '{db}'";
    let operator = s.on_first(holder).await?;
    s.on_first(&format!("REVOKE ALTER VIEW MODIFY QUERY ON {{db}}.* FROM {operator}")).await?;
    change(s, &FILTERED.select(), &[], 1, &["the operator's user may not change", "grants --backfill"])
        .await?;
    s.grant_besides("--backfill").await?;
    change(s, &FILTERED.select(), &[], 0, &[]).await?;
    insert_as_app().await?;
    let has_definer = "SELECT create_table_query LIKE '%SQL SECURITY DEFINER%' FROM system.tables WHERE database = '{db}' AND name = 'daily_view'";
    s.everywhere_gives(has_definer, "1").await?;
    FILTERED.is_live(s).await
}

// proves: Y-22
pub async fn history(s: &mut Stage) -> Result<()> {
    with_to(s).await?;
    s.on_first("ALTER TABLE {db}.events DROP PARTITION 202601").await?;
    let running = writers(s, "events", 100).await?;
    change(s, &FILTERED.select(), &[], 4, &["keys would vanish (31 keys)", "202601", "LostHistory"]).await?;
    let copies = s.env.records().into_iter().filter(|sent| {
        sent.statement.text.contains("'too late'") && sent.statement.text.contains(&s.database)
    });
    expect("the chunks before the refusal", &copies.count(), &0)?;
    let january = "SELECT sum(hits) FROM {db}.daily WHERE toYYYYMM(day) = 202601";
    let before = s.on_first(january).await?;
    s.rebuild_command(&["backfill", "daily", "--keep-partitions", "202601"], 0, &["new queries"]).await?;
    running.stop().await?;
    s.everywhere_gives(january, &before).await?;

    // A correction by hand, while the copy waits for its switch.
    s.on_first("ALTER TABLE {db}.daily DROP PARTITION 202601").await?;
    apply(s, &s.database, json!({"backfill": {"views": [{"query": PLAIN.select()}]}, "cutover": "Manual"}))
        .await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.on_first("INSERT INTO {db}.daily VALUES ('2026-02-01', 7)").await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_says("Blocked", "totals would shrink (1 key)").await?;
    s.change_rebuild(json!({"accept": ["LostHistory"]})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    PLAIN.is_live(s).await?;

    // The rows of February expire within a day, and none has yet.
    let ttl = "at + toIntervalSecond(if(toYYYYMM(at) = 202602, toUInt32({end}) - toUInt32(at), 2000000000))";
    let end = s.on_first("SELECT toUInt32(now()) + 20000").await?;
    s.on_first(&format!("ALTER TABLE {{db}}.events MODIFY TTL {}", ttl.replace("{end}", &end))).await?;
    change(s, &FILTERED.select(), &[], 4, &["the source has begun to expire (28 keys)"]).await
}

// proves: Y-22
pub async fn through_distributed(s: &mut Stage) -> Result<()> {
    source(s).await?;
    s.grant_besides("--rebalance").await?;
    s.merge_tree("daily", PLAIN.columns, PLAIN.engine, PLAIN.keys).await?;
    distributed(s, "daily_all", "daily", "toUInt16(day)").await?;
    distributed(s, "events_all", "events", "id").await?;
    s.create(
        "MATERIALIZED VIEW",
        "daily_view",
        &format!("TO {{db}}.daily_all AS {}", PLAIN.select_in_database()),
    )
    .await?;
    fill(s).await?;
    let running = writers(s, "events", 500).await?;
    change(s, &FILTERED.select(), &["--accept", "RepeatedInserts"], 0, &["new queries"]).await?;
    running.all_get_in().await?;
    running.stop().await?;
    let days = |rows: &str| format!("SELECT day, sum(hits) FROM {rows} GROUP BY day ORDER BY day");
    let truth = days(&format!("({})", FILTERED.select().replace("events", "{db}.events_all")));
    s.everywhere_gives(&days("{db}.daily_all"), &s.on_first(&truth).await?).await
}

/// The operator dies between the EXCHANGE and the MODIFY QUERY, and its object is removed by force.
// proves: Y-7, Y-22
pub async fn lifted(s: &mut Stage) -> Result<()> {
    with_to(s).await?;
    let running = writers(s, "events", 500).await?;
    let held = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Alter, "MODIFY QUERY").lasting())?;
    apply(s, "lifted", FILTERED.change_from(&PLAIN)).await?;
    held.reached(1, LONG).await?;
    s.env.operator(0)?.kill9().await?;
    s.env
        .control_plane
        .merge_patch(Kind::Rebuild, SPACE, "lifted", &json!({"metadata": {"finalizers": null}}))
        .await?;
    delete(s, "lifted").await?;
    held.remove();
    let said = text(&s.run_rebuild(&["daily", "--lift"]).await?);
    expect(&said, &said.contains("takes inserts on every replica"), &true)?;
    running.all_get_in().await?;
    running.stop().await?;
    s.one_operator().await?;
    FILTERED.is_live(s).await
}
