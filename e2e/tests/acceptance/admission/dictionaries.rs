//! N-9: nothing succeeds while a dictionary still has the rows of the old table.

use crate::case::{Case, case};
use crate::looks::{TARGET, text};
use crate::sets::kind::{ended, set_is};
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("stale_dictionary_holds_a_publication_a_rollback_and_a_set", 2, |s| Box::pin(publications(s))),
    case("stale_dictionary_holds_a_rebuild", ONE_SERVER, |s| Box::pin(rebuild(s))),
];

const STALE: &str = "dictionary lookup may have old rows, because its reload failed with error 395";

/// A loaded dictionary of the table's column, whose reload fails on a server while `broken` has a row there.
async fn dictionary(s: &Stage, table: &str, column: &str) -> Result<()> {
    let query = format!(
        "SELECT id + throwIf((SELECT count() FROM @.broken) > 0) AS key, toString({column}) FROM @.{table}"
    );
    let create = format!(
        "CREATE DICTIONARY @.lookup (key UInt64, value String) PRIMARY KEY key SOURCE(CLICKHOUSE(QUERY '{query}')) \
             LAYOUT(HASHED()) LIFETIME(0)"
    );
    for statement in [
        "CREATE TABLE @.broken (is UInt8) ENGINE = Memory".to_owned(),
        create,
        "SYSTEM RELOAD DICTIONARY @.lookup".to_owned(),
        format!("GRANT SYSTEM RELOAD DICTIONARY ON *.* TO {PUBLISHER}"),
    ] {
        s.env.cluster.sql_everywhere(&statement.replace('@', &s.database)).await?;
    }
    Ok(())
}

/// On the last server only.
async fn set_broken(s: &Stage, is_broken: bool) -> Result<()> {
    let statement = if is_broken { "INSERT INTO @.broken VALUES (1)" } else { "TRUNCATE TABLE @.broken" };
    s.env.cluster.sql(s.env.cluster.members.len() - 1, &statement.replace('@', &s.database)).await.map(drop)
}

async fn poke(s: &Stage, kind: Kind, name: &str) -> Result<()> {
    let patch = json!({"metadata": {"annotations": {"e2e/poke": uuid::Uuid::new_v4().to_string()}}});
    s.env.control_plane.merge_patch(kind, SPACE, name, &patch).await
}

fn is_stale(status: &Value) -> Result<()> {
    let found = (text(&status["outcome"]), text(&status["error"]["message"]).contains(STALE));
    expect(&status.to_string(), &found, &("Blocked", true))
}

async fn restart(s: &mut Stage) -> Result<()> {
    s.env.operator(0)?.process().kill9().await?;
    s.one_operator().await
}

// proves: N-9
async fn publications(s: &mut Stage) -> Result<()> {
    const ROWS: &str = "SELECT (SELECT count() FROM {db}.orders), (SELECT count() FROM {db}.lookup)";
    s.tables(true, 5).await?;
    s.platform(|cluster| cluster["spec"]["accept"] = json!({"dependents": ["Dictionary"]})).await?;
    dictionary(s, TARGET, "value").await?;
    set_broken(s, true).await?;
    s.env.publish(&s.publication(5).with(json!({"retain": {"seconds": 3600}}))).await?;
    is_stale(&s.status("an outcome", |object| object["status"]["outcome"].is_string()).await?["status"])?;
    restart(s).await?;
    s.poke().await?;
    is_stale(&s.env.publication(SPACE, &s.name()).await?["status"])?;

    // It holds up no rollback, which waits for the dictionary too.
    let restore = json!({"restore": {"operationId": s.env.publication(SPACE, &s.name()).await?["status"]["operationId"]}});
    let back = Publication::new(SPACE, "back", &s.database, TARGET, 3).candidate("orders__pub_back");
    s.env.publish(&back.with(restore)).await?;
    is_stale(&s.env.wait_outcome(SPACE, "back", "Blocked", SOON).await?["status"])?;
    set_broken(s, false).await?;
    for name in ["back", &s.name()] {
        poke(s, Kind::Publication, name).await?;
        s.env.wait_outcome(SPACE, name, "Succeeded", SOON).await?;
        s.everywhere_gives(ROWS, "3\t3").await?;
    }

    set_broken(s, true).await?;
    let name = s.database.clone();
    for candidate in ["orders__pub_2", "items__pub_2"] {
        s.env.cluster.table_with_rows(&name, candidate, 7, 0).await?;
    }
    let tables = ["orders", "items"]
        .map(|table| Publication::new(SPACE, "", &name, table, 7).candidate(&format!("{table}__pub_2")));
    s.env.apply(&manifests::set(&name, &tables)).await?;
    is_stale(&set_is(s, &name, "an outcome", |set| set["status"]["outcome"].is_string()).await?["status"])?;
    restart(s).await?;
    set_broken(s, false).await?;
    poke(s, Kind::Set, &name).await?;
    ended(s, &name, "Succeeded").await?;
    s.everywhere_gives(ROWS, "7\t7").await
}

// proves: N-9
async fn rebuild(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = json!(["Dictionary"])).await?;
    s.events().await?;
    dictionary(s, "events", "user_id").await?;
    set_broken(s, true).await?;
    s.rebuild(json!({"where": "id < 100", "accept": ["LostHistory"]})).await?;
    let status = s.rebuild_status(&s.database, "an outcome", |status| status["outcome"].is_string()).await?;
    is_stale(&status)?;

    // The next one leaves the record alone, which the first needs after a restart.
    s.merge_tree("events__pub_next", publication_e2e::writers::EVENTS, "", "ORDER BY (at, id)").await?;
    s.rebuild_as("next", json!({"candidate": "events__pub_next"})).await?;
    let waits = |status: &Value| text(&status["error"]["message"]).contains("which has switched");
    s.rebuild_status("next", "waiting for the first", waits).await?;
    restart(s).await?;
    set_broken(s, false).await?;
    poke(s, Kind::Publication, text(&status["publication"])).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives(
        "SELECT (SELECT count() FROM {db}.events) = count(), max(key) FROM {db}.lookup",
        "1\t99",
    )
    .await?;
    s.rebuild_status("next", "Succeeded", |status| status["outcome"] == "Succeeded").await.map(drop)
}
