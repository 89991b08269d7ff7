//! Y-12, Y-13: a backfilled table must equal one whose views existed from the first insert.

mod history;
pub mod inputs;
mod live;
mod overflow;
mod public;
mod refusals;
mod rollups;
mod schemas;
pub mod uncompared;

use super::kills::{COPIER, EVERY_STEP, Step, Victim};
use super::trial::{Table, Trial, has_outcome, is_selected, play_all, same_rows};
use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, UNEVEN};
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Hook, Installed, Rule};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use rollups::{ROLLUPS, Rollup, SOURCE, page_views};
use serde_json::json;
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
    case("backfill_matches_the_views", 2, |s| Box::pin(matches_the_views(s))),
    case("backfill_of_public_views", ONE_SERVER, |s| Box::pin(public::local(s))),
    case("backfill_of_replicated_public_views", 2, |s| Box::pin(public::local(s))),
    case("backfill_through_a_distributed_table", UNEVEN, |s| Box::pin(public::through_distributed(s))),
    case("backfill_of_a_source_that_kafka_feeds", ONE_SERVER, |s| Box::pin(public::from_kafka(s))),
    case("backfill_that_knows_more_than_a_busy_rollup", ONE_SERVER, |s| {
        Box::pin(public::lost_below_a_rollup(s))
    }),
    case("backfill_of_a_mirror_under_a_row_policy", ONE_SERVER, |s| Box::pin(public::passing_row_policy(s))),
    case("backfill_of_masked_parts_under_a_row_policy", ONE_SERVER, |s| {
        Box::pin(public::row_policy_on_masked_parts(s))
    }),
    case("backfill_of_a_mirror_whose_source_merges", ONE_SERVER, |s| {
        Box::pin(public::merge_before_the_checksum(s))
    }),
    case("backfill_of_narrow_sums", ONE_SERVER, |s| Box::pin(overflow::narrow_sums(s))),
    case("backfill_that_joins_kept_narrow_sums", ONE_SERVER, |s| Box::pin(overflow::kept_sums(s))),
    case("backfill_of_unguarded_sums", ONE_SERVER, |s| Box::pin(overflow::unguarded_sums(s))),
    case("backfill_of_narrow_totals", ONE_SERVER, |s| Box::pin(overflow::narrow_totals(s))),
    case("backfill_beside_another_of_its_source", ONE_SERVER, |s| Box::pin(history::shared_source(s))),
    case("backfill_that_would_lose_history", ONE_SERVER, |s| Box::pin(history::lost(s))),
    case("backfill_follows_a_reattached_part", ONE_SERVER, |s| Box::pin(live::reattached_part(s))),
    case("backfill_refusals", ONE_SERVER, |s| Box::pin(refusals::at_the_start(s))),
    case("backfill_failures", ONE_SERVER, |s| Box::pin(refusals::during_the_copy(s))),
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

// proves: Y-12
async fn matches_the_views(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--backfill").await?;
    s.merge_tree("sites", "site UInt64, owner String", "", "ORDER BY site").await?;
    s.on_first(
        "INSERT INTO {db}.sites SELECT number, concat('owner ', toString(number % 2)) FROM numbers(4)",
    )
    .await?;
    s.everywhere_gives("SELECT count() FROM {db}.sites", "4").await?;
    let dictionary = "(site UInt64, plan String DEFAULT 'free') PRIMARY KEY site SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)";
    s.create("DICTIONARY", "plans", dictionary).await?;
    let seeds = super::model::chosen_seeds(&format!("0..{}", ROLLUPS.len()))?;
    let inputs = seeds.into_iter().map(|seed| {
        let rollup = &ROLLUPS[seed as usize % ROLLUPS.len()];
        (format!("{}_{seed}", rollup.name), (rollup, seed))
    });
    let inputs = inputs.filter(|(name, _)| is_selected(name));
    play_all(s, inputs, async |trial, (rollup, seed)| play(trial, rollup, seed).await).await
}

async fn play(trial: &Trial<'_>, rollup: &Rollup, seed: u64) -> Result<()> {
    let mut inserts = Inserts { trial, rollup, random: StdRng::seed_from_u64(seed), next_id: 0 };
    trial.create(rollup.table, rollup.redesigned.unwrap_or(rollup.table)).await?;
    trial.create_beside("_raw", SOURCE).await?;
    trial.create_beside("_imported", SOURCE).await?;
    trial.create_beside("_wanted", rollup.redesigned.unwrap_or(rollup.table)).await?;
    trial.create_views("_wanted", rollup.queries).await?;
    trial.create_views("", rollup.earlier_query.as_slice()).await?;
    inserts.some(4).await?;
    if rollup.earlier_query.is_some() {
        trial
            .sql_everywhere(&format!("ALTER TABLE {{table}}_view0 MODIFY QUERY {}", rollup.queries[0]))
            .await?;
    } else {
        trial.create_views("", rollup.queries).await?;
    }
    inserts.some(1).await?;

    let (candidate, source) = (trial.definitions(&trial.candidate).await?, format!("{}_raw", trial.target));
    let source_before = trial.definitions(&source).await?;
    let held = trial.hold_chunk(inserts.random.random_range(1..4))?;
    trial.start(json!({"backfill": {}, "maxChunkRows": 300})).await?;
    trial.copied_until(&held).await?;
    inserts.some(2).await?;
    held.release();
    trial.caught_up().await?;
    inserts.some(2).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    inserts.some(1).await?;

    trial.sql("SYSTEM SYNC REPLICA {table}_wanted LIGHTWEIGHT").await?;
    trial.has_rows(rollup.read, &rollup.read.replace("{table}", "{table}_wanted")).await?;
    same_rows(0, trial.definitions(&source).await?.iter(), source_before.iter())?;
    trial.ends_as(&candidate).await
}

struct Inserts<'a> {
    trial: &'a Trial<'a>,
    rollup: &'a Rollup,
    random: StdRng,
    next_id: u64,
}

impl Inserts<'_> {
    /// On any replica, and sometimes with a merge afterwards.
    async fn some(&mut self, count: usize) -> Result<()> {
        for _ in 0..count {
            let has_second_source = self.rollup.queries.concat().contains("_imported");
            let source = if has_second_source && self.random.random_bool(0.5) { "imported" } else { "raw" };
            let rows = if self.rollup.repeats_one_insert { 300 } else { self.random.random_range(1..500) };
            let insert = format!("INSERT INTO {{table}}_{source} {}", page_views(self.next_id, rows));
            self.trial.sql_on(self.random.random_range(0..2), &insert).await?;
            self.next_id += if self.rollup.repeats_one_insert { 0 } else { rows };
        }
        if self.random.random_bool(0.5) && !self.rollup.repeats_one_insert {
            self.trial.sql("OPTIMIZE TABLE {table}_raw").await?;
        }
        Ok(())
    }
}
