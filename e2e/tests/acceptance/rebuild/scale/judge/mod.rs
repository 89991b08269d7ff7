//! The judge of work: a miniature of a large and busy table is rebuilt at two sizes, with the same disturbances.
//! `REBUILD_ONLY=small` or `large` plays one size.

mod bill;
mod scenarios;
mod site;

pub use scenarios::{BACKFILL, LONGER_KEY, NEW_ENGINE, PLAIN, REBALANCE, REPLACING, ROLLUP};

use super::query_log::at_most;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{SMALL_THRESHOLDS, Trial, has_outcome, is_selected};
use crate::stage::Stage;
use bill::Bill;
use publication_e2e::Result;
use publication_e2e::error::Context;
use scenarios::Scenario;
use serde_json::json;
use site::Site;
use std::time::Duration;
use tokio::sync::Notify;

/// The large table takes longer, so it goes first and decides how many disturbances the small one gets.
const SIZES: [(&str, u64); 2] = [("large", 2_000_000), ("small", 200_000)];
/// So many come during the copy, and further ones until the switch.
const DISTURBANCES: u64 = 5;
/// Each size is copied in about so many chunks.
const CHUNKS: u64 = 25;
/// The last of these disturbances comes after three fifths of the chunks.
const CHUNKS_BETWEEN: usize = 3;
const PACE: Duration = Duration::from_secs(15);

// proves: Y-2, Y-3, Y-11, Y-15
pub async fn work(s: &mut Stage, scenario: &Scenario) -> Result<()> {
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    if let Some(option) = scenario.variant.grants() {
        s.grant_besides(option).await?;
    }
    let (mut bills, mut disturbances) = (Vec::new(), None);
    for (name, rows) in SIZES.into_iter().filter(|(name, _)| is_selected(name)) {
        let site = Site::new(name, scenario, rows);
        let bill = rebuild(s, &site, disturbances).await.context(name)?;
        disturbances = Some(site.disturbances.get());
        eprintln!("\n{name}, {} disturbances: {}", site.disturbances.get(), bill.summary());
        bill.is_fair(rows).context(name)?;
        bills.push(bill);
    }
    match bills.as_slice() {
        [large, small] => at_most("rows read at ten times the size", large.read_rows, 12 * small.read_rows),
        _ => bills.first().map(drop).context("a size that REBUILD_ONLY selects"),
    }
}

/// The disturbances go on until the rebuild has ended, or else up to the `wanted` number. The switch waits for all but one.
async fn rebuild(s: &mut Stage, site: &Site<'_>, wanted: Option<u64>) -> Result<Bill> {
    let trial = Trial::new(s, site.name);
    site.create(&trial).await?;
    let tables = Bill::tables(&trial).await?;
    let mut held = site.hold_chunk(&trial, CHUNKS_BETWEEN)?;
    let mut spec = site.scenario.spec(&trial);
    spec["maxChunkRows"] = json!(site.rows / CHUNKS);
    trial.start_annotated(SMALL_THRESHOLDS, spec).await?;
    for number in 1..=DISTURBANCES {
        held.reached(1, LONG).await?;
        site.disturb(&Trial::new(s, site.name)).await?;
        if number == 2 {
            // A killed server loses the entries that it has not flushed.
            s.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
            s.env.kill_member(0).await?;
            s.env.restart_member(0).await?;
        } else if number == 4 {
            let operator = s.env.operators.last_mut().context("an operator")?;
            operator.kill9().await?;
            operator.restart().await?;
        }
        held.remove();
        if number < DISTURBANCES {
            held = site.hold_chunk(&Trial::new(s, site.name), CHUNKS_BETWEEN)?;
        }
    }
    let (trial, ended) = (Trial::new(s, site.name), Notify::new());
    let is_due = |ahead: u64| wanted.map(|all| site.disturbances.get() + ahead <= all);
    while is_due(2) == Some(true) {
        tokio::time::sleep(PACE).await;
        site.disturb(&trial).await?;
    }
    let disturbing = async {
        while is_due(1) != Some(false) && tokio::time::timeout(PACE, ended.notified()).await.is_err() {
            site.disturb(&trial).await?;
        }
        Ok(())
    };
    let switching = async {
        let status = trial.switch().await;
        ended.notify_one();
        has_outcome(&status?, &["Succeeded"])
    };
    futures::try_join!(disturbing, switching)?;
    site.has_the_right_rows(&trial).await?;
    let bill = Bill::of(&trial, &tables).await?;
    trial.remove().await?;
    Ok(bill)
}
