//! T-5, S-4: partitions of one table and the whole of another, in one set.

use super::{
    AFTER, BEFORE, SHARDED, SOURCE, SPACE, TARGET, command, expect_rows, grant, insert, says, tables, usual,
};
use crate::rollback::prune::{expect_states, prune};
use crate::sets::kind::ended;
use crate::stage::{SOON, Stage};
use publication_e2e::Result;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

async fn set(s: &Stage, name: &str, suffix: u32) -> Result<Value> {
    let candidate = &format!("items__pub_{suffix}");
    s.env.cluster.table_with_rows(&s.database, candidate, 5, 100).await?;
    let whole = Publication::new(SPACE, "", &s.database, "items", 5).candidate(candidate);
    Ok(manifests::set(name, &[usual(s, 4).candidate(&format!("orders__part_{suffix}")), whole]))
}

/// A set that has replaced the partitions, and is blocked by its other table.
async fn half_published(s: &Stage) -> Result<()> {
    tables(s, SHARDED, &[0]).await?;
    s.env.cluster.table_with_rows(&s.database, "items", 3, 0).await?;
    grant(s).await?;

    // The other table's statement is lost, and its candidate changes before a repair can publish it.
    let lost =
        s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).containing("items__pub_1"))?;
    let name = &s.database;
    s.env.apply(&set(s, name, 1).await?).await?;
    lost.reached(1, SOON).await?;
    s.env.cluster.sql(0, &format!("TRUNCATE TABLE `{name}`.items__pub_1 SETTINGS alter_sync = 2")).await?;
    ended(s, name, "Blocked").await?;
    expect_rows(s, TARGET, AFTER).await
}

/// Gives what the command has printed.
async fn revert(s: &Stage, target: &str, exit_code: i32) -> Result<String> {
    let (name, cluster) = (&s.database, format!("{PLATFORM}/{CLUSTER_OBJECT}"));
    let revert =
        ["repair", "--cluster", &cluster, "--database", name, "--target", target, "--revert", "--yes"];
    let said = command(s, &revert, "", exit_code).await?;
    ended(s, name, "Failed").await?;
    expect_rows(s, TARGET, BEFORE).await.map(|()| said)
}

// proves: T-6, R-8
pub async fn written_before_a_revert(s: &mut Stage) -> Result<()> {
    half_published(s).await?;
    insert(s, 1, TARGET, &[1], ("later", 1)).await?;
    let said = revert(s, TARGET, 1).await?;
    let twins =
        "SELECT name FROM system.tables WHERE database = '{db}' AND startsWith(name, 'orders__retired_')";
    let twin = s.on_first(twins).await?;
    says(&said, &twin)?;
    let pruned = prune(s, &["--older-than", "0", "--yes"], 0).await?;
    expect_states(&pruned, &[(SOURCE, "Dropped")])?;
    expect_rows(s, TARGET, BEFORE).await?;
    expect_rows(s, &twin, "1:later=1 1:new=2 2:new=2").await?;
    s.everywhere_gives(twins, &twin).await?;
    s.everywhere_gives(
        "SELECT name FROM system.tables WHERE database = '{db}' AND engine_full LIKE '%delay%'",
        "",
    )
    .await
}

// proves: T-5
pub async fn in_a_set(s: &mut Stage) -> Result<()> {
    half_published(s).await?;
    revert(s, TARGET, 0).await?;

    let name = s.database.clone();
    let rename = format!("RENAME TABLE {name}.{SOURCE} TO {name}.orders__part_2");
    s.env.cluster.sql_everywhere(&rename).await?;
    let again = format!("{name}-again");
    let mut retaining = set(s, &again, 2).await?;
    // The revert has written to the target after this candidate was created.
    retaining["spec"]["tables"][0]["discardWrites"] = json!(true);
    retaining["spec"]["retain"] = json!({"seconds": 3600});
    s.env.apply(&retaining).await?;
    ended(s, &again, "Succeeded").await?;
    expect_rows(s, TARGET, AFTER).await?;
    command(s, &["rollback", &format!("set/{again}"), "-n", SPACE, "--timeout", "60s"], "", 0).await?;
    expect_rows(s, TARGET, BEFORE).await
}
