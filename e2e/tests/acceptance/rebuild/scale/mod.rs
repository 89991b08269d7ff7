//! What a table of terabytes needs, shown on small tables.

mod divided;
mod events;
mod idle;
mod interrupted;
mod judge;
mod memory;
mod progress;
mod query_log;
mod room;
mod work;

use super::trial::{Table, Trial, has_outcome};
use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, SIX_BY_THREE, TWO_BY_ONE};
use interrupted::Victim;
use publication_e2e::Result;

pub const CASES: &[Case] = &[
    case("rebuild_resumes_after_each_kind_of_kill", 2, |s| {
        Box::pin(interrupted::resumes(s, &[Victim::Statement, Victim::Server, Victim::Operator]))
    })
    .long(),
    case("rebuild_resumes_after_killed_statements", 2, |s| {
        Box::pin(interrupted::resumes(s, &[Victim::Statement; 10]))
    })
    .long(),
    case("rebuild_resumes_after_killed_servers", 2, |s| {
        Box::pin(interrupted::resumes(s, &[Victim::Server; 10]))
    })
    .long(),
    case("rebuild_resumes_after_killed_operators", 2, |s| {
        Box::pin(interrupted::resumes(s, &[Victim::Operator; 10]))
    })
    .long(),
    case("rebuild_work_follows_new_rows", ONE_SERVER, |s| Box::pin(work::new_rows(s))),
    case("rebuild_work_beside_many_tables", ONE_SERVER, |s| Box::pin(work::many_tables(s))),
    case("rebuild_work_follows_merged_rows", ONE_SERVER, |s| Box::pin(work::merged_rows(s))),
    case("rebuild_work_with_many_threads", ONE_SERVER, |s| Box::pin(work::many_threads(s))),
    case("rebuild_work_with_300_columns", 2, |s| Box::pin(work::many_columns(s))),
    case("rebuild_work_on_a_large_part", ONE_SERVER, |s| Box::pin(work::large_part(s))),
    case("rebuild_work_in_many_chunks", 2, |s| Box::pin(work::many_chunks(s))),
    case("rebuild_work_with_a_row_over_the_limit", ONE_SERVER, |s| Box::pin(events::row_over_the_limit(s))),
    case("rebuild_work_after_a_lack_of_memory", ONE_SERVER, |s| Box::pin(events::lack_of_memory(s))),
    case("rebuild_work_after_a_merge_of_a_sliced_part", ONE_SERVER, |s| Box::pin(events::merged_slices(s))),
    case("rebuild_work_after_a_killed_update", ONE_SERVER, |s| Box::pin(events::killed_update(s))),
    case("rebuild_divided_finds_a_joined_key", ONE_SERVER, |s| Box::pin(divided::joined_key(s))),
    case("rebuild_divided_notices_a_row_policy", ONE_SERVER, |s| Box::pin(divided::row_policy(s))),
    case("rebuild_divided_across_shards", TWO_BY_ONE, |s| Box::pin(divided::across_shards(s))),
    case("rebuild_work_after_a_delete_in_the_pause", ONE_SERVER, |s| {
        Box::pin(events::delete_in_the_pause(s))
    }),
    case("rebuild_of_5000_daily_partitions", ONE_SERVER, |s| Box::pin(events::daily_partitions(s))).long(),
    case("rebuild_with_a_large_record", ONE_SERVER, |s| Box::pin(events::large_record(s))).long(),
    case("rebuild_memory_on_18_servers", SIX_BY_THREE, |s| Box::pin(memory::many_parts(s))).long(),
    case("judged_work_of_a_plain_table", 2, |s| Box::pin(judge::work(s, &judge::PLAIN))).long(),
    case("judged_work_of_a_replacing_table", 2, |s| Box::pin(judge::work(s, &judge::REPLACING))).long(),
    case("judged_work_of_a_longer_key", 2, |s| Box::pin(judge::work(s, &judge::LONGER_KEY))).long(),
    case("judged_work_of_a_new_engine", 2, |s| Box::pin(judge::work(s, &judge::NEW_ENGINE))).long(),
    case("judged_work_of_a_rollup", 2, |s| Box::pin(judge::work(s, &judge::ROLLUP))).long(),
    case("judged_work_of_a_backfill", 2, |s| Box::pin(judge::work(s, &judge::BACKFILL))).long(),
    case("judged_work_of_a_rebalance", TWO_BY_ONE, |s| Box::pin(judge::work(s, &judge::REBALANCE))).long(),
    case("rebuild_room_on_the_first_volume", ONE_SERVER, |s| Box::pin(room::full_first_volume(s))),
    case("rebuild_room_kept_by_the_drop_limit", 2, |s| Box::pin(room::above_the_drop_limit(s))),
    case("rebuild_shows_its_progress", ONE_SERVER, |s| Box::pin(progress::is_shown(s))),
    case("rebuild_behind_an_idle_timeout", ONE_SERVER, |s| Box::pin(idle::rebuild(s))),
    case("publish_behind_an_idle_timeout", 2, |s| Box::pin(idle::publish(s))),
];

const OLD: Table = Table {
    columns: "id UInt64, account UInt64, amount UInt64",
    engine: "MergeTree",
    keys: "ORDER BY (id, account)",
};
const NEW: Table = Table { keys: "ORDER BY (account, id)", ..OLD };

/// Rows with even ids, so that new ones fit between them.
fn rows(count: u64) -> String {
    format!(
        "SELECT number * 2 AS id, toUInt64(number % 97) AS account, number + 1 AS amount FROM numbers({count})"
    )
}

async fn load(trial: &Trial<'_>, rows: &str) -> Result<()> {
    trial.sql(&format!("INSERT INTO {{table}} {rows}")).await.map(drop)
}

/// Switches, and expects these rows on every replica. No key occurs twice, so they need no FINAL.
async fn succeeds_with(trial: &Trial<'_>, rows: &str) -> Result<()> {
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    let checksum = "SELECT count(), sum(cityHash64(toString(tuple(*))))";
    trial.has_rows(&format!("{checksum} FROM {{table}}"), &format!("{checksum} FROM ({rows})")).await
}
