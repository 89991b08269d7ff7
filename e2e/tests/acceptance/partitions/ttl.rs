//! T-2: a part keeps the deadline of the TTL under which it was written, so REPLACE PARTITION can bring a foreign one.

use super::{
    AFTER, BEFORE, SOURCE, command, expect_rows, grant, retaining, says, succeeds, until_error, usual,
};
use crate::looks::{TARGET, text};
use crate::recovery::verdicts::applied;
use crate::sets::kind::{ended, set_is};
use crate::stage::{SOON, SPACE, Stage};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

const SHORT: &str = "TTL at + INTERVAL 2 DAY";
const LONG: &str = "TTL at + INTERVAL 10 YEAR";

/// A table with the TTLs of its column `value` and of its rows. It has the rows of [`BEFORE`] or the new ones of [`AFTER`].
async fn table(s: &Stage, name: &str, (of_value, of_rows): (&str, &str), at: &str) -> Result<()> {
    let definition = format!(
        "(id UInt64, value String {of_value}, at DateTime) ENGINE = {SHARDED} PARTITION BY intDiv(id, 100) ORDER BY id {of_rows} \
         SETTINGS min_bytes_for_wide_part = 0"
    );
    s.env.cluster.create_table(&s.database, name, &definition).await?;
    let (ids, value, rows) = if name == TARGET { ([100, 300], "old", 3) } else { ([100, 200], "new", 2) };
    if name != TARGET {
        s.env.cluster.sql_everywhere(&format!("SYSTEM STOP TTL MERGES {}.{name}", s.database)).await?;
    }
    let select = format!("SELECT arrayJoin({ids:?}) + number, '{value}', {at} FROM numbers({rows})");
    s.on_first(&format!("INSERT INTO {{db}}.{name} {select}")).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.{name} LIGHTWEIGHT", s.database)).await
}

async fn alter(s: &Stage, table: &str, change: &str, materializes: bool) -> Result<()> {
    let settings =
        format!("alter_sync = 2, mutations_sync = 2, materialize_ttl_after_modify = {materializes}");
    s.on_first(&format!("ALTER TABLE {{db}}.{table} {change} SETTINGS {settings}")).await.map(drop)
}

/// The first step of both remedies.
async fn only_recalculate(s: &Stage, table: &str, remedy: &Value) -> Result<()> {
    const SETTING: &str = "MODIFY SETTING materialize_ttl_recalculate_only = 1";
    says(text(remedy), SETTING)?;
    s.env.cluster.sql_everywhere(&format!("ALTER TABLE {}.{table} {SETTING}", s.database)).await
}

/// The target has these rows after a merge, and no part of it has a deadline in the next years.
async fn keeps(s: &Stage, rows: &str) -> Result<()> {
    let own = format!("database = '{}' AND table = '{TARGET}' AND active", s.database);
    let soon = format!(
        "SELECT countIf(column_ttl_max < now() + INTERVAL 9 YEAR), \
         (SELECT count() FROM system.parts WHERE {own} AND delete_ttl_info_max BETWEEN 1 AND now() + INTERVAL 9 YEAR) \
         FROM system.parts_columns WHERE {own}"
    );
    s.everywhere_gives(&soon, "0\t0").await?;
    s.on_first(&format!("OPTIMIZE TABLE {{db}}.{TARGET} FINAL SETTINGS alter_sync = 2")).await?;
    expect_rows(s, TARGET, rows).await
}

/// The remedy of the publication, once it is blocked with these words.
async fn refused(s: &Stage, words: &str) -> Result<Value> {
    let is_over = |object: &Value| {
        object["status"]["outcome"] == "Succeeded"
            || text(&object["status"]["error"]["message"]).contains(words)
    };
    let error = s.nudged_until(words, SOON, is_over).await?["status"]["error"].take();
    says(text(&error["message"]), words)?;
    until_error(s, &s.name(), "CANDIDATE_INVALID", words).await?;
    Ok(error["remedy"].clone())
}

async fn goes_on(s: &Stage) -> Result<()> {
    s.nudged_until("Succeeded", SOON, |object| object["status"]["outcome"] == "Succeeded").await.map(drop)
}

// proves: T-2
pub async fn of_a_candidate(s: &mut Stage) -> Result<()> {
    for (of_target, of_source, change, harm) in [
        (("", LONG), ("", SHORT), "MODIFY", "would delete its rows too early"),
        ((LONG, ""), (SHORT, ""), "MODIFY COLUMN value String", "would clear its column value too early"),
        (("", LONG), ("", ""), "MODIFY", "would keep its rows too long"),
    ] {
        s.fresh_database().await?;
        grant(s).await?;
        table(s, TARGET, of_target, "now()").await?;
        table(s, SOURCE, of_source, "now() - INTERVAL 3 DAY").await?;
        s.env.publish(&usual(s, 4)).await?;
        refused(s, "orders__part_1 does not have the TTL of orders").await?;

        alter(s, SOURCE, &format!("{change} {LONG}"), false).await?;
        let remedy = refused(s, harm).await?;
        says(&command(s, &["plan", "-f", "-"], &usual(s, 4).manifest().to_string(), 1).await?, harm)?;
        expect_rows(s, TARGET, BEFORE).await?;

        only_recalculate(s, SOURCE, &remedy).await?;
        alter(s, SOURCE, "MATERIALIZE TTL", true).await?;
        goes_on(s).await?;
        keeps(s, AFTER).await?;
    }
    Ok(())
}

/// Days, rows that never expire, a deadline after 2106, a writer in another time zone, and rules that keep no deadline.
// proves: T-2
pub async fn of_the_same_ttl(s: &mut Stage) -> Result<()> {
    let rules = "TTL toDate(at) + INTERVAL 100 YEAR, at + INTERVAL 20 YEAR DELETE WHERE id = 7";
    let of_value = "TTL if(id % 2 = 0, toDateTime(0), at + INTERVAL 10 YEAR)";
    grant(s).await?;
    table(s, TARGET, (of_value, rules), "now()").await?;
    let recompressed = format!("{rules}, at + INTERVAL 1 YEAR RECOMPRESS CODEC(ZSTD(3))");
    table(s, SOURCE, (of_value, &recompressed), "now() - INTERVAL number * 40 DAY").await?;
    s.on_first(&format!(
        "INSERT INTO {{db}}.{SOURCE} SETTINGS session_timezone = 'Asia/Tokyo' SELECT 151, 'far', now()"
    ))
    .await?;
    succeeds(s, &retaining(s, 5)).await?;
    expect_rows(s, TARGET, "1:far=1 1:new=2 2:new=2 3:old=3").await?;
    super::roll_back(s).await?;
    expect_rows(s, TARGET, BEFORE).await
}

// proves: T-2, T-5
pub async fn of_a_rollback(s: &mut Stage) -> Result<()> {
    lengthened(s, "", &format!("MODIFY {LONG}")).await?;
    s.fresh_database().await?;
    lengthened(s, SHORT, &format!("MODIFY COLUMN value String {LONG}, MODIFY {LONG}")).await
}

async fn lengthened(s: &Stage, of_value: &str, lengthen: &str) -> Result<()> {
    grant(s).await?;
    for name in [TARGET, SOURCE] {
        table(s, name, (of_value, SHORT), "now()").await?;
    }
    let mut first = retaining(s, 4);
    first.name.push_str("-first");
    let status = succeeds(s, &first).await?["status"].take();
    let twin = text(&status["retained"][0]["table"]);
    alter(s, TARGET, lengthen, true).await?;

    let restore = json!({"restore": {"operationId": status["operationId"]}, "discardWrites": true});
    s.env.publish(&usual(s, 3).candidate("orders__part_back").with(restore)).await?;
    let remedy = refused(s, &format!("{twin} does not have the TTL of orders")).await?;
    only_recalculate(s, twin, &remedy).await?;
    alter(s, twin, lengthen, true).await?;
    goes_on(s).await?;
    keeps(s, BEFORE).await
}

/// The TTL is lengthened while a set is blocked halfway, and a verdict accepts the new definition.
// proves: T-5
pub async fn of_a_revert(s: &mut Stage) -> Result<()> {
    let name = s.database.clone();
    grant(s).await?;
    for table_name in [TARGET, SOURCE] {
        table(s, table_name, ("", SHORT), "now()").await?;
    }
    s.env.cluster.table_with_rows(&name, "items", 3, 0).await?;
    s.env.cluster.table_with_rows(&name, "items__pub_1", 5, 100).await?;
    let lost =
        s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).containing("items__pub_1"))?;
    let items = Publication::new(SPACE, "", &name, "items", 5);
    s.env.apply(&manifests::set(&name, &[usual(s, 4), items])).await?;
    lost.reached(1, SOON).await?;
    s.on_first("TRUNCATE TABLE {db}.items__pub_1 SETTINGS alter_sync = 2").await?;
    ended(s, &name, "Blocked").await?;
    expect_rows(s, TARGET, AFTER).await?;

    alter(s, TARGET, &format!("MODIFY {LONG}"), true).await?;
    applied(s, "rebaselined").await?;
    let cluster = format!("{PLATFORM}/{CLUSTER_OBJECT}");
    let revert =
        ["repair", "--cluster", &cluster, "--database", &name, "--target", TARGET, "--revert", "--yes"];
    crate::commands::cli::run(s.env.control_plane.kubeconfig(), &revert, "").await?;
    let words = "does not have the TTL of orders";
    let set = set_is(s, &name, words, |set| {
        set["status"]["outcome"] == "Failed" || set.to_string().contains(words)
    })
    .await?;
    keeps(s, AFTER).await?;
    says(&set["status"].to_string(), words)?;
    // Only a person can end it.
    s.spoilt = true;
    Ok(())
}
