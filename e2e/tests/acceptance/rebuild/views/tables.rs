//! How a view without TO gets a table of its own, and what refuses that.

use super::{PLAIN, apply, delete, distributed, ends, source, without_to, writers};
use crate::rebuild::bed::{LONG, USER};
use crate::rebuild::on;
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::writers::EVENTS;
use publication_e2e::{Result, paths};
use serde_json::json;

const CONVERT: [&str; 3] = ["daily_view", "--to-table", "daily"];
/// While the old view is dropped, an insert can miss its inner table.
const NO_TABLE: &[Option<i32>] = &[Some(60), Some(218)];

async fn inner_table(s: &Stage) -> Result<String> {
    let name = "SELECT name FROM system.tables WHERE database = '{db}' AND name LIKE '.inner%'";
    Ok(format!("{{db}}.`{}`", s.on_first(name).await?))
}

/// The source has lost January, which the view has counted. The inner table has got an index, and is too large for a plain DROP.
// proves: Y-23
pub async fn with_history(s: &mut Stage) -> Result<()> {
    s.restart_servers_with("<max_table_size_to_drop>10</max_table_size_to_drop>").await?;
    without_to(s, "").await?;
    s.on_first("ALTER TABLE {db}.events DROP PARTITION 202601").await?;
    s.on_first(&format!("ALTER TABLE {} ADD INDEX by_hits hits TYPE minmax", inner_table(s).await?)).await?;
    let (mut running, db) = (writers(s, "events", 300).await?, &s.database);
    running.expected_errors = NO_TABLE;
    s.rebuild_command(&["backfill", "daily_view"], 1, &["--to-table daily_view_data"]).await?;
    s.rebuild_command(
        &[&CONVERT[..], &["--dry-run"]].concat(),
        0,
        &["gets the table daily", "could get the table daily"],
    )
    .await?;
    s.everywhere_gives("EXISTS {db}.daily", "0").await?;
    s.rebuild_command(&CONVERT, 0, &["daily_view writes to daily on every replica", "Inserts were paused"])
        .await?;
    s.rebuild_command(&[&CONVERT[..], &["--if-changed"]].concat(), 0, &["Nothing was copied"]).await?;
    let instead = format!("table {db}.daily instead");
    s.rebuild_command(&["backfill", "daily_view"], 1, &[&instead]).await?;
    distributed(s, "daily_all", "daily", "rand()").await?;
    s.rebuild_command(&["backfill", "daily_all", "--dry-run"], 0, &[]).await?;

    running.all_get_in().await?;
    let all = 2_000 + running.stop().await?.acknowledged.len();
    s.everywhere_gives("SELECT sum(hits) FROM {db}.daily_view", &all.to_string()).await?;
    let kept = "SELECT name, comment, create_table_query LIKE '%INDEX by_hits%' FROM system.tables \
        WHERE database = '{db}' AND name NOT IN ('events', 'daily_all') AND name NOT LIKE '%__pub_%' ORDER BY name";
    s.everywhere_gives(kept, "daily\t\t1\ndaily_view\tfor the board\t0").await?;
    s.unmarked().await
}

// proves: Y-23
pub async fn definer(s: &mut Stage) -> Result<()> {
    let definer = format!("{}_etl", s.database);
    s.on_first(&format!("CREATE USER {definer} IDENTIFIED BY 'etl'")).await?;
    s.on_first(&format!("GRANT SELECT ON {{db}}.events TO {definer}")).await?;
    without_to(s, &format!("DEFINER = {definer} SQL SECURITY DEFINER")).await?;
    let on_the_table = |right: &str| format!("GRANT {right} ON `{}`.`daily` TO `{definer}`", s.database);
    let grants = [
        on_the_table("INSERT"),
        on_the_table("SELECT"),
        format!("GRANT SET DEFINER ON `{definer}` TO `{USER}`"),
    ];
    s.rebuild_command(&CONVERT, 1, &grants.each_ref().map(String::as_str)).await?;
    for grant in &grants {
        s.on_first(grant).await?;
    }
    s.rebuild_command(&CONVERT, 0, &[]).await?;
    s.on_first("INSERT INTO {db}.events VALUES (1, 1, '2026-01-01')").await?;
    let security = format!(
        "SELECT create_table_query LIKE '%DEFINER = {definer} SQL%' FROM system.tables WHERE database = '{{db}}' AND name = 'daily_view'"
    );
    s.everywhere_gives(&security, "1").await?;
    PLAIN.is_live(s).await
}

// proves: Y-23
pub async fn refusals(s: &mut Stage) -> Result<()> {
    without_to(s, "").await?;
    let inner = inner_table(s).await?;
    for (create, remove, words) in [
        (
            format!("CREATE VIEW {{db}}.peek AS SELECT * FROM {inner}"),
            "DROP TABLE {db}.peek".to_owned(),
            "peek (View)",
        ),
        (
            format!("CREATE ROW POLICY only ON {inner} USING 1 TO ALL"),
            format!("DROP ROW POLICY only ON {inner}"),
            "the row policy only",
        ),
        (
            format!("GRANT ALTER ADD COLUMN ON {inner} TO {USER}"),
            format!("REVOKE ALTER ADD COLUMN ON {inner} FROM {USER}"),
            "a grant of rebuilder",
        ),
        (
            "CREATE TABLE {db}.daily (a UInt8) ENGINE = Memory".to_owned(),
            "DROP TABLE {db}.daily".to_owned(),
            "choose a name that is free",
        ),
        (
            format!("ALTER TABLE {inner} DETACH PARTITION 202601"),
            format!("ALTER TABLE {inner} ATTACH PARTITION 202601"),
            "detached parts",
        ),
    ] {
        s.on_first(&create).await?;
        s.rebuild_command(&CONVERT, 1, &[words]).await?;
        s.on_first(&remove).await?;
    }
    s.rebuild_command(&["events", "--to-table", "daily"], 1, &["is no materialized view"]).await?;
    s.rebuild_command(
        &[&["backfill"], &CONVERT[..], &["--query", "SELECT 1 FROM"]].concat(),
        1,
        &["cannot parse"],
    )
    .await?;

    // A cancelled object leaves neither the table nor a view.
    let held = s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Exchange, "daily__view_"))?;
    apply(s, "cancelled", json!({"target": "daily_view", "toTable": "daily"})).await?;
    held.reached(1, LONG).await?;
    delete(s, "cancelled").await?;
    held.remove();
    let tables =
        "SELECT name FROM system.tables WHERE database = '{db}' AND name NOT LIKE '.inner%' ORDER BY name";
    s.everywhere_gives(tables, "daily_view\nevents").await?;
    s.unmarked().await?;
    s.rebuild_command(
        &[&CONVERT[..], &["--order-by", "(day, intHash32(toUInt16(day)))"]].concat(),
        0,
        &["its new definition"],
    )
    .await?;
    PLAIN.is_live(s).await
}

/// Only the views can refuse these inserts.
// proves: Y-23
pub async fn of_a_null_table(s: &mut Stage) -> Result<()> {
    source(s).await?;
    s.create("TABLE", "inlet", &format!("({EVENTS}) ENGINE = Null")).await?;
    s.create("MATERIALIZED VIEW", "daily_view", "ENGINE = MergeTree ORDER BY id AS SELECT * FROM {db}.inlet")
        .await?;
    let mut running = writers(s, "inlet", 5).await?;
    running.expected_errors = NO_TABLE;
    s.rebuild_command(&CONVERT, 0, &[]).await?;
    running.all_get_in().await?;
    running.stop().await?.exactly_once(&s.env.cluster, &format!("{}.daily_view", s.database)).await
}

// proves: Y-23
pub async fn late_delete(s: &mut Stage) -> Result<()> {
    without_to(s, "").await?;
    let inner = inner_table(s).await?;
    let held = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, "`daily_view`"))?;
    apply(s, "late", json!({"target": "daily_view", "toTable": "daily"})).await?;
    held.reached(1, LONG).await?;
    s.on_first(&format!("ALTER TABLE {inner} DROP PARTITION 202602")).await?;
    held.release();
    ends(s, "late", "Failed", "the old view is kept as daily__drop_").await?;
    s.on_first("INSERT INTO {db}.events VALUES (1, 1, '2026-01-01')").await?;
    s.everywhere_gives("SELECT sum(hits) FROM {db}.daily", "2001").await?;
    s.unmarked().await
}

// proves: Y-14, Y-23
pub async fn rebalanced(s: &mut Stage) -> Result<()> {
    without_to(s, "").await?;
    s.grant_besides("--rebalance").await?;
    distributed(s, "daily_all", "daily_view", "toUInt16(day)").await?;
    let days = "SELECT day, sum(hits) FROM {db}.daily_all GROUP BY day ORDER BY day";
    let before = s.on_first(days).await?;
    s.rebuild_command(
        &[&["rebalance"], &CONVERT[..], &["--accept", "MixedReads"]].concat(),
        0,
        &["each row on its shard"],
    )
    .await?;
    s.everywhere_gives(days, &before).await?;
    s.everywhere_gives("SELECT uniqExact(toUInt16(day) % 2) FROM {db}.daily", "1").await
}

/// Each view without TO gets a table, or is a refreshable one. A twin database, which keeps its views, then gets the same inserts.
// proves: Y-23
pub async fn of_applications(s: &mut Stage) -> Result<()> {
    let mut converted = 0;
    for folder in std::fs::read_dir(paths::root().join("e2e/applications")).context("the applications")? {
        let folder = folder.context("an application")?.path();
        let [schema, traffic] =
            ["schema.sql", "traffic.sql"].map(|file| std::fs::read_to_string(folder.join(file)).unwrap());
        s.next().await?;
        s.allow_rebuilds(|_| {}).await?;
        s.grant_besides("--rollups").await?;
        s.on_first("CREATE DATABASE {db}_twin").await?;
        let in_both = async |statements: &str| {
            for database in [s.database.clone(), format!("{}_twin", s.database)] {
                let statements = statements.replace("$db", &database).replace("$on", "").replace("$R", "");
                let settings = [
                    ("database", database.as_str()),
                    ("allow_experimental_refreshable_materialized_view", "1"),
                ];
                for statement in statements.trim().split(";\n") {
                    s.env.cluster.member(0)?.client().sql_with(statement, &settings).await?;
                }
            }
            Ok::<_, publication_e2e::Error>(())
        };
        in_both(&schema).await?;
        in_both(&traffic.replace("$turn", "1")).await?;
        let views = "SELECT name, position(create_table_query, ' REFRESH ') > 0 FROM system.tables \
            WHERE database = '{db}' AND engine = 'MaterializedView' AND position(create_table_query, ' ENGINE = ') > 0";
        let views = s.on_first(views).await?;
        let views = Vec::from_iter(views.lines().filter_map(|line| line.split_once('\t')));
        for (view, is_refreshable) in &views {
            let (code, words) =
                if *is_refreshable == "1" { (1, "is a refreshable view") } else { (0, "on every replica") };
            s.rebuild_command(&[view, "--to-table", &format!("{view}_data")], code, &[words]).await?;
        }
        in_both(&traffic.replace("$turn", "2")).await?;
        for (view, _) in views.iter().filter(|(_, is_refreshable)| *is_refreshable == "0") {
            let states =
                "SELECT name FROM system.columns WHERE database = '{db}' AND type LIKE 'AggregateFunction%'";
            let states = s.on_first(&format!("{states} AND table = '{view}'")).await?;
            let finished = String::from_iter(
                states.lines().map(|name| format!(" REPLACE (finalizeAggregation({name}) AS {name})")),
            );
            let read = |database: &str| {
                format!(
                    "SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT *{finished} FROM {database}.{view} FINAL)"
                )
            };
            s.everywhere_gives(&read("{db}"), &s.on_first(&read("{db}_twin")).await?).await?;
            converted += 1;
        }
        s.on_first("SYSTEM STOP VIEWS").await?;
    }
    expect("the views that have got a table", &converted, &6)
}
