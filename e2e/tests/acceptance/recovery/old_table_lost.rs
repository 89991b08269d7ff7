//! A loader drops the candidate's name just after the EXCHANGE, and with it the old table.

use super::repair_automatic::automatic;
use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::looks::{CANDIDATE, text};
use crate::rollback::keep;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::condition;
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("old_table_dropped_by_the_loader", 2, |s| Box::pin(publication(s))),
    case("old_table_of_a_rebuild_is_dropped", 2, |s| Box::pin(rebuild(s))),
];

// proves: G-6
async fn publication(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    s.tables(true, 5).await?;
    let swap = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    s.env.publish(&s.publication(5).with(keep(3_600))).await?;
    swap.reached(1, SOON).await?;
    let drop = format!("DROP TABLE {}.{CANDIDATE} SYNC", s.database);
    s.env.cluster.sql(0, &drop).await?;
    swap.release();
    // One replica still has the old table.
    s.blocked("OUTCOME_UNKNOWN").await?;
    s.env.cluster.sql(1, &drop).await?;

    let object = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_in(condition(&object, "Ready").map_or("", |it| text(&it["message"])), "no rollback is possible")?;
    expect("retained", &object["status"]["retained"], &Value::Null)?;
    s.published(5).await?;
    s.expect_entries(1, 0, 0).await?;
    s.shell(&format!(
        "publication-operator receipt {} -n {SPACE} -o json | publication-operator verify-receipt -",
        s.name()
    ))
    .await?;
    crate::rollback::publish(s, 6, json!({})).await?;
    s.published(6).await
}

// proves: G-6, Y-8
async fn rebuild(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let swap = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    s.rebuild(json!({})).await?;
    swap.reached(1, 4 * SOON).await?;
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}.events__pub_new SYNC", s.database)).await?;
    swap.release();
    let status = s.rebuild_status(&s.database, "an outcome", |it| it["outcome"].is_string()).await?;
    expect("the end", &(text(&status["outcome"]), text(&status["error"]["rule"])), &("Failed", "Y-8"))?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "20000").await?;
    s.unmarked().await
}
