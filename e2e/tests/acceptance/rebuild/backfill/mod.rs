//! Y-12, Y-13: a backfilled table must equal one whose views existed from the first insert. These cases need faults,
//! several servers or a broker. The others are in `e2e/rebuilds/backfill/`.

mod history;
pub mod inputs;
mod live;
mod public;
mod schemas;
mod slices;

use super::kills::{COPIER, EVERY_STEP, Step, Victim};
use super::trial::{Table, Trial};
use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, UNEVEN};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Hook, Installed, Rule};
use std::sync::atomic::{AtomicUsize, Ordering};

pub const CASES: &[Case] = &[
    case("backfill_under_writers", 2, |s| Box::pin(live::under_writers(s))).by_default(),
    case("backfill_on_shards", UNEVEN, |s| Box::pin(live::under_writers(s))),
    case("backfill_in_a_replicated_database", UNEVEN, |s| {
        Box::pin(async {
            s.replicated_database().await?;
            live::under_writers(s).await
        })
    }),
    case("backfill_of_replicated_public_views", 2, |s| Box::pin(public::local(s))),
    case("backfill_through_a_distributed_table", UNEVEN, |s| Box::pin(public::through_distributed(s))),
    case("backfill_of_a_source_that_kafka_feeds", ONE_SERVER, |s| Box::pin(public::from_kafka(s))),
    case("backfill_of_masked_parts_under_a_row_policy", ONE_SERVER, |s| {
        Box::pin(public::row_policy_on_masked_parts(s))
    }),
    case("backfill_of_a_mirror_whose_source_merges", ONE_SERVER, |s| {
        Box::pin(public::merge_before_the_checksum(s))
    }),
    case("backfill_beside_another_of_its_source", ONE_SERVER, |s| Box::pin(history::shared_source(s))),
    case("backfill_that_would_lose_history", ONE_SERVER, |s| Box::pin(history::late_correction(s))),
    case("backfill_of_two_views_whose_source_keeps_merging", ONE_SERVER, |s| Box::pin(slices::two_views(s))),
    case("backfill_of_parts_that_merge_after_they_are_named", ONE_SERVER, |s| {
        Box::pin(slices::named_parts_merge(s))
    }),
    case("backfill_follows_a_reattached_part", ONE_SERVER, |s| Box::pin(live::reattached_part(s))),
    // A backfill differs from a rebuild in the ledger of its chunks, in the source that it pauses, and in its seal.
    case("backfill_operator_killed", 2, |s| {
        Box::pin(live::killed(s, Victim::Operator, &[Step::CopyChunk, Step::Seal]))
    }),
    case("backfill_copier_killed", 2, |s| {
        Box::pin(live::killed(s, COPIER, &[Step::CopyChunk, Step::PauseFeeder]))
    }),
    case("backfill_operator_killed_at_every_step", 2, |s| {
        Box::pin(live::killed(s, Victim::Operator, EVERY_STEP))
    })
    .long(),
    case("backfill_copier_killed_at_every_step", 2, |s| Box::pin(live::killed(s, COPIER, EVERY_STEP))).long(),
];

impl Trial<'_> {
    /// The target, its candidate and the source `{table}_raw`.
    async fn create_rollup(&self, table: Table<'_>, source: Table<'_>) -> Result<()> {
        self.create(table, table).await?;
        self.create_beside("_raw", source).await
    }

    /// Filters the table with this suffix while the first slice is read.
    fn hide_from_a_chunk(&self, suffix: &str, visible: &str) -> Result<Installed> {
        let policy = format!("ROW POLICY during_{{n}} ON {}.{}{suffix}", self.stage.database, self.target);
        self.around_a_chunk(
            format!("CREATE {policy} USING {visible} TO {}", super::bed::USER),
            format!("DROP {policy}"),
        )
    }

    /// Runs these statements around the INSERT of the first slice, and around its checksum. `{n}` is 0 for one and 1 for the other.
    fn around_a_chunk(&self, before: String, after: String) -> Result<Installed> {
        let (client, calls) = (self.stage.env.cluster.member(0)?.client(), AtomicUsize::new(0));
        let hook = Hook::new(move |_| {
            let (client, n) = (client.clone(), calls.fetch_add(1, Ordering::Relaxed).to_string());
            let [before, after] = [&before, &after].map(|it| it.replace("{n}", &n));
            async move {
                client.sql(&before).await?;
                Ok(async move { client.sql(&after).await.map(drop) })
            }
        });
        self.stage.env.rule(
            Rule::new(Fault::Around(hook)).containing(&self.target).containing("startsWith(_part").times(2),
        )
    }

    /// Views from these queries into the table with this suffix.
    async fn create_views(&self, suffix: &str, queries: &[&str]) -> Result<()> {
        for (at, query) in queries.iter().enumerate() {
            self.sql_everywhere(&format!(
                "CREATE MATERIALIZED VIEW {{table}}{suffix}_view{at} TO {{table}}{suffix} AS {query}"
            ))
            .await?;
        }
        Ok(())
    }
}
