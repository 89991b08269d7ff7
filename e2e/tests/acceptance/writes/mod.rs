//! With no option set, no stored row is dropped unasked, and the last publication can be undone.

mod busy;
mod changes;
mod copies;
mod deletions;
mod judge;
mod partitions;
mod queued;
mod rollups;
mod tables;
mod twins;
mod updates;

use crate::case::{Case, case};
use crate::looks::text;
use crate::shapes::{ONE_SERVER, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::error::Context;
use publication_e2e::manifests::{Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub const AREA: &[&[Case]] = &[CASES, rollups::CASES];

const CASES: &[Case] = &[
    case("races_on_two_replicas", 2, |s| Box::pin(judge::races(s, 1))),
    case("races_on_one_server", ONE_SERVER, |s| Box::pin(judge::races(s, 2))),
    case("races_on_shards", TWO_BY_TWO, |s| Box::pin(judge::races(s, 3))),
    case("races_in_a_replicated_database", 2, |s| Box::pin(judge::in_a_replicated_database(s, 4))),
    case("late_insert_at_the_swap_is_kept", 2, |s| Box::pin(tables::at_the_swap(s))).by_default(),
    case("late_insert_that_runs_on_is_awaited", ONE_SERVER, |s| Box::pin(tables::running(s))).dropping(),
    case("queued_insert_that_is_lost_is_reported", 2, |s| Box::pin(queued::unwaited(s))),
    case("queued_insert_whose_client_waits_is_no_loss", 2, |s| Box::pin(queued::waited(s))),
    case("late_merge_is_no_write", 2, |s| Box::pin(tables::merge_and_ttl(s))),
    case("late_merge_is_no_write_on_one_server", ONE_SERVER, |s| Box::pin(tables::merge_and_ttl(s))),
    case("late_part_stops_an_expiry", 2, |s| Box::pin(tables::before_the_expiry(s))),
    case("tie_of_seconds_is_named", ONE_SERVER, |s| Box::pin(tables::tie(s))),
    case("change_by_another_publication", 2, |s| Box::pin(changes::overlapping(s))),
    case("change_by_another_publication_on_one_server", ONE_SERVER, |s| Box::pin(changes::overlapping(s))),
    case("change_by_another_job", 2, |s| Box::pin(changes::overlapping_jobs(s))),
    case("change_before_the_candidate_is_altered", ONE_SERVER, |s| Box::pin(changes::altered_candidate(s))),
    case("change_without_a_block_number", 2, |s| Box::pin(changes::unnumbered(s))),
    case("change_without_a_block_number_on_one_server", ONE_SERVER, |s| Box::pin(changes::unnumbered(s))),
    case("change_that_has_left_the_replication_log", 2, |s| Box::pin(changes::after_a_cleanup(s))),
    case("change_with_a_reused_block_number", ONE_SERVER, |s| Box::pin(changes::reused_number(s))),
    case("deletion_from_a_plain_table_is_a_write", ONE_SERVER, |s| Box::pin(deletions::refused(s))),
    case("deletion_under_another_partition_key", ONE_SERVER, |s| Box::pin(deletions::disguised(s))),
    case("deletion_that_is_pending_is_a_write", ONE_SERVER, |s| Box::pin(deletions::pending(s))),
    case("deletion_of_other_rows_is_no_write", ONE_SERVER, |s| Box::pin(deletions::unrelated(s))),
    case("deletion_needs_the_part_log", ONE_SERVER, |s| Box::pin(deletions::without_the_log(s))),
    case("update_that_spans_the_load_is_a_write", 2, |s| Box::pin(updates::spanning(s))),
    case("update_that_spans_the_load_on_one_server", ONE_SERVER, |s| Box::pin(updates::spanning(s))),
    case("update_that_still_runs_is_awaited", 2, |s| Box::pin(updates::running(s))),
    case("update_that_still_runs_on_one_server", ONE_SERVER, |s| Box::pin(updates::running(s))),
    case("update_by_a_mutation_that_spans_the_load", 2, |s| Box::pin(updates::mutation(s))),
    case("update_that_a_replace_erases_is_reported", 2, |s| Box::pin(updates::erased(s))),
    case("delay_gives_no_writer_an_error", 2, |s| Box::pin(partitions::other_writers(s))),
    case("delay_is_taken_away_after_a_kill", 2, |s| Box::pin(partitions::own_settings(s))),
    case("delay_waits_for_a_query_that_escapes_it", 2, |s| Box::pin(partitions::escaping_query(s))),
    case("delay_of_a_table_without_parts", 2, |s| Box::pin(partitions::without_parts(s))),
    case("delay_that_an_attach_slips_through", 2, |s| Box::pin(partitions::attach(s))),
    case("delay_of_an_empty_table_reports_a_lost_insert", 2, |s| Box::pin(busy::lost_in_the_pause(s))),
    case("delay_outlasts_steady_batches", 2, |s| Box::pin(busy::steady_batches(s))),
    case("delay_ends_while_keeper_is_down", ONE_SERVER, |s| Box::pin(busy::keeper_down(s))),
    case("delay_outlasts_a_kafka_cycle", 2, |s| Box::pin(partitions::kafka(s))),
    case("rollback_of_partitions_hides_no_row", 2, |s| Box::pin(partitions::rollback(s))),
    case("rollback_of_partitions_names_an_alter", 2, |s| Box::pin(twins::renamed_column(s))),
    case("twin_above_the_drop_limit_goes", ONE_SERVER, |s| Box::pin(twins::above_the_drop_limit(s))),
    case("old_table_is_kept_by_default", 2, |s| Box::pin(copies::kept_by_default(s))),
    case("old_table_must_fit_the_drop_limit", 2, |s| Box::pin(copies::too_large(s))),
    case("old_table_with_detached_parts", 2, |s| Box::pin(copies::detached_parts(s))),
    case("old_table_shows_no_hidden_row", 2, |s| Box::pin(copies::hidden_rows(s))),
    case("stale_views_need_a_word", 2, |s| Box::pin(copies::stale_views(s))),
];

/// The ids below 1000 are in partition 0.
const KEYS: &str = "PARTITION BY intDiv(id, 1000) ORDER BY id";

/// Every shard gets these ids.
async fn build(s: &Stage, table: &str, ids: &[u64]) -> Result<()> {
    s.merge_tree(table, COLUMNS, "", KEYS).await?;
    for shard in s.env.cluster.shards() {
        let insert =
            format!("INSERT INTO {}.{table} (id) SELECT arrayJoin({ids:?}::Array(UInt64))", s.database);
        s.env.cluster.sql(shard[0], &insert).await?;
    }
    Ok(())
}

/// Builds the candidate `orders__<suffix>` with one row in each shard. One with `part_` replaces partition 0.
async fn candidate(s: &Stage, suffix: &str, id: u64) -> Result<Publication> {
    let (table, rows) = (format!("orders__{suffix}"), s.env.cluster.shards().len() as u64);
    s.next_second_on_one_server().await?;
    build(s, &table, &[id]).await?;
    let name = format!("{}-{}", s.database, suffix.replace('_', "-"));
    let publication = Publication::new(SPACE, &name, &s.database, "orders", rows).candidate(&table);
    Ok(if suffix.starts_with("part_") { publication.with(json!({"partitions": ["0"]})) } else { publication })
}

/// Waits for this outcome and code, and gives the object.
async fn ends(s: &Stage, publication: &Publication, outcome: &str, code: &str) -> Result<Value> {
    let object = s.env.wait_outcome(SPACE, &publication.name, outcome, SOON).await?;
    let error = &object["status"]["error"];
    expect(&format!("the code of {error}"), &text(&error["code"]), &code).map(|()| object)
}

async fn publish(s: &Stage, publication: &Publication, outcome: &str, code: &str) -> Result<Value> {
    s.env.publish(publication).await?;
    ends(s, publication, outcome, code).await
}

/// The statement in the `Ready` condition that begins with these words.
fn statement<'a>(object: &'a Value, words: &str) -> Result<&'a str> {
    let message = text(&condition(object, "Ready").context("Ready")?["message"]);
    let rest = &message[message.find(words).context(format!("{words} in {message}"))?..];
    rest.split("; ").next().context("a statement")
}

fn says(said: &Value, words: &str) -> Result<()> {
    expect(&format!("{words:?} in {said}"), &said.to_string().contains(words), &true)
}

async fn has_ids(s: &Stage, table: &str, ids: &str) -> Result<()> {
    s.everywhere_gives(
        &format!("SELECT arrayStringConcat(arraySort(groupArray(id)), ' ') FROM {{db}}.{table}"),
        ids,
    )
    .await
}

async fn retired(s: &Stage) -> Result<BTreeSet<String>> {
    Ok(s.tables_of(0).await?.into_keys().filter(|name| name.contains("__retired_")).collect())
}

/// A write to `orders` that takes effect when [`SlowWrite::end`] is called.
struct SlowWrite(tokio::task::JoinHandle<Result<String>>);

impl SlowWrite {
    /// Stores this id.
    async fn insert(s: &Stage, id: u64, settings: &'static [(&str, &str)]) -> Result<Self> {
        Self::start(s, format!("INSERT INTO {}.orders (id) {}", s.database, gated(s, id)), settings).await
    }

    /// A lightweight UPDATE that gives this id the value `updated`.
    async fn update(s: &Stage, id: u64) -> Result<Self> {
        let update =
            format!("UPDATE {}.orders SET value = 'updated' WHERE id IN ({})", s.database, gated(s, id));
        let settings =
            &[("allow_experimental_lightweight_update", "1"), ("allow_nondeterministic_mutations", "1")];
        Self::start(s, update, settings).await
    }

    async fn start(s: &Stage, statement: String, settings: &'static [(&str, &str)]) -> Result<Self> {
        s.on_first("CREATE TABLE {db}.gate (key UInt8, open UInt8) ENGINE = Join(ANY, LEFT, key)").await?;
        let client = s.env.cluster.member(0)?.client();
        let task = tokio::spawn(async move {
            let own = [("query_id", "slow-write"), ("max_block_size", "1")];
            client.sql_with(&statement, &[&own, settings].concat()).await
        });
        eventually(SOON, "the write runs", || async {
            let running =
                "SELECT count() FROM system.processes WHERE query_id = 'slow-write' AND read_rows > 0";
            let running = s.on_first(running).await?;
            Ok(Seen::when(running == "1", running))
        })
        .await?;
        Ok(Self(task))
    }

    async fn end(self, s: &Stage) -> Result<()> {
        s.on_first("INSERT INTO {db}.gate VALUES (0, 1)").await?;
        self.0.await.context("the slow write")?.map(drop)
    }
}

/// Selects the id. Each block asks the gate again, and the first that finds it open ends the query.
fn gated(s: &Stage, id: u64) -> String {
    format!(
        "SELECT {id} FROM system.numbers WHERE joinGet('{}.gate', 'open', toUInt8(sleepEachRow(0.05) * number)) = 1 LIMIT 1",
        s.database
    )
}
