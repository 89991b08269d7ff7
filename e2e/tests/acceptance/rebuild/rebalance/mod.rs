//! Y-14: after a rebalance, each replica must have what a fresh insert of all rows would give it.

mod applications;
mod contests;
mod database;
mod live;
mod neighbours;
mod refusals;
mod sessions;
mod tails;
mod views;

use super::kills::{EVERY_STEP, SECOND_SERVER, Step, Victim};
use super::trial::{Table, Trial, has_outcome, is_selected, play_all, same_rows};
use crate::case::{Case, case};
use crate::shapes::{TWO_BY_ONE, UNEVEN};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::{Value, json};

const THREE_SHARDS: usize = 111;

pub const CASES: &[Case] = &[
    case("rebalance_under_writers", TWO_BY_ONE, |s| Box::pin(live::under_writers(s))).by_default(),
    case("rebalance_in_a_replicated_database", UNEVEN, |s| {
        Box::pin(async {
            s.replicated_database().await?;
            live::under_writers(s).await
        })
    }),
    case("rebalance_is_not_taken_back_in_part", UNEVEN, |s| Box::pin(live::only_forwards(s))),
    case("rebalance_to_two_shards", UNEVEN, |s| Box::pin(matches_a_fresh_insert(s, &[1], &[&[1, 1]], &KEYS)))
        .long(),
    case("rebalance_matches_a_fresh_insert", TWO_BY_ONE, |s| {
        Box::pin(matches_a_fresh_insert(s, &[1], &[&[1, 4]], &KEYS[1..3]))
    }),
    case("rebalance_to_three_shards", THREE_SHARDS, |s| {
        Box::pin(matches_a_fresh_insert(s, &[0, 1], &[&[1, 1, 1], &[1, 4, 2], &[0, 1, 6]], &KEYS[..3]))
    })
    .long(),
    case("rebalance_empties_a_shard", TWO_BY_ONE, |s| Box::pin(database::empty_a_shard(s))),
    case("rebalance_keeps_a_shard_that_holds_anything", TWO_BY_ONE, |s| Box::pin(database::obstacles(s))),
    case("rebalance_of_the_application_llm_tracing", TWO_BY_ONE, |s| {
        Box::pin(applications::there_and_back(s, "llm_tracing"))
    })
    .long(),
    case("rebalance_of_the_application_product_analytics", TWO_BY_ONE, |s| {
        Box::pin(applications::there_and_back(s, "product_analytics"))
    })
    .long(),
    case("rebalance_of_the_application_web_analytics", TWO_BY_ONE, |s| {
        Box::pin(applications::there_and_back(s, "web_analytics"))
    })
    .long(),
    case("rebalance_needs_the_views_on_a_new_shard", TWO_BY_ONE, |s| Box::pin(views::new_shard(s))),
    case("rebalance_needs_the_row_policies_on_a_new_shard", TWO_BY_ONE, |s| Box::pin(views::row_policies(s))),
    case("rebalance_before_a_backfill", TWO_BY_ONE, |s| Box::pin(neighbours::backfill_of_moved_keys(s))),
    case("rebalance_of_one_key_on_several_shards", THREE_SHARDS, |s| {
        Box::pin(contests::one_key_on_several_shards(s))
    })
    .long(),
    case("rebalance_of_updated_sessions", UNEVEN, |s| Box::pin(sessions::updated_on_their_new_shards(s))),
    case("rebalance_after_the_remedy_for_two_states", TWO_BY_ONE, |s| Box::pin(contests::remedied(s))),
    case("rebalance_of_a_part_that_merges_before_its_scan", TWO_BY_ONE, |s| {
        Box::pin(contests::merged_before_the_scan(s))
    }),
    case("rebalance_of_late_rows_copies_only_the_tails_again", TWO_BY_ONE, |s| Box::pin(tails::late_rows(s))),
    case("rebalance_refusals", TWO_BY_ONE, |s| Box::pin(refusals::of_tables(s))),
    case("rebalance_after_other_weights_or_without_room", TWO_BY_ONE, |s| Box::pin(refusals::of_servers(s))),
    // A rebalance differs from a rebuild in chunks that go to another shard, and in shards that must all switch.
    case("rebalance_operator_killed", TWO_BY_ONE, |s| {
        Box::pin(live::killed(s, Victim::Operator, &[Step::CopyChunk]))
    }),
    case("rebalance_server_killed", TWO_BY_ONE, |s| {
        Box::pin(live::killed(s, SECOND_SERVER, &[Step::CopyChunk, Step::Exchange]))
    }),
    case("rebalance_operator_killed_at_every_step", TWO_BY_ONE, |s| {
        Box::pin(live::killed(s, Victim::Operator, EVERY_STEP))
    })
    .long(),
    case("rebalance_server_killed_at_every_step", TWO_BY_ONE, |s| {
        Box::pin(live::killed(s, SECOND_SERVER, EVERY_STEP))
    })
    .long(),
];

const ORDERS: Table = Table {
    columns: "id Int64, account Int32, region LowCardinality(String), at DateTime('UTC'), version UInt64, note Nullable(String), \
              day Date MATERIALIZED toDate(at)",
    engine: "MergeTree",
    keys: "PARTITION BY toYYYYMM(at) ORDER BY (account, id)",
};
const VERSIONED: Table = Table { engine: "ReplacingMergeTree(version)", ..ORDERS };
const RANDOM: &str = "rand()";

struct Key {
    name: &'static str,
    key: &'static str,
    table: Table<'static>,
    /// Runs on the first old shard while a chunk is held.
    meanwhile: &'static str,
    /// The first rows that are left afterwards. That shard has the even ids.
    left: &'static str,
}

const BY_ID: Key = Key {
    name: "negative_64",
    key: "id",
    table: ORDERS,
    meanwhile: "OPTIMIZE TABLE {table} FINAL",
    left: "1",
};
const KEYS: [Key; 7] = [
    Key { name: "negative_32", key: "account", ..BY_ID },
    Key { name: "random", key: RANDOM, ..BY_ID },
    Key { name: "replacing", table: VERSIONED, ..BY_ID },
    Key { name: "hashed", key: "cityHash64(region, account)", ..BY_ID },
    Key {
        name: "deleted",
        meanwhile: "DELETE FROM {table} WHERE id % 4 = 0 AND version = 1",
        left: "id % 4 != 0",
        ..BY_ID
    },
    // As in PostHog's events.
    Key {
        name: "hash_in_the_sorting_key",
        key: "sipHash64(id)",
        table: Table { keys: "ORDER BY (account, toDate(at), cityHash64(id))", ..VERSIONED },
        ..BY_ID
    },
    Key { name: "computed", key: "toYYYYMMDD(day)", ..BY_ID },
];

/// Later versions update some of the first rows.
fn orders(version: u64) -> String {
    format!(
        "SELECT toInt64(number) - 1500 AS id, id % 50, toString(number % 9), toDateTime('2026-01-20', 'UTC') + number * 600, {version}, \
         nullIf(toString(number % 3), '0') FROM numbers(3000) WHERE number % {version} = 0"
    )
}

impl Stage {
    async fn weigh(&mut self, weights: &[u32]) -> Result<()> {
        self.env.cluster.respec(|spec| spec.weights = weights.to_vec())?;
        self.env.cluster.sql_everywhere("SYSTEM RELOAD CONFIG").await
    }

    async fn allow_rebalances(&mut self) -> Result<()> {
        self.allow_rebuilds(|_| {}).await?;
        self.grant_besides("--rebalance").await
    }
}

impl Trial<'_> {
    /// `{table}SUFFIX_all`, over `{table}SUFFIX`.
    pub async fn distribute(&self, suffix: &str, key: &str) -> Result<()> {
        let engine = format!("Distributed('{{cluster}}', {{db}}, {}{suffix}, {key})", self.target);
        self.sql_everywhere(&format!(
            "CREATE OR REPLACE TABLE {{table}}{suffix}_all AS {{table}} ENGINE = {engine}"
        ))
        .await
    }

    async fn insert_through(&self, suffix: &str, rows: &str) -> Result<String> {
        self.sql(&format!(
            "INSERT INTO {{table}}{suffix}_all SETTINGS distributed_foreground_insert = 1 {rows}"
        ))
        .await
    }

    fn rebalance(&self, accept: &[&str]) -> Value {
        json!({"rebalance": {"distributed": format!("{}_all", self.target)}, "accept": accept, "maxChunkRows": 600})
    }
}

/// The first rows are on the `old_shards`.
// proves: Y-14
async fn matches_a_fresh_insert(
    s: &mut Stage,
    old_shards: &[usize],
    layouts: &[&[u32]],
    keys: &[Key],
) -> Result<()> {
    s.allow_rebalances().await?;
    for (at, weights) in layouts.iter().enumerate() {
        s.weigh(weights).await?;
        let inputs =
            keys.iter().map(|key| (format!("{}_{at}", key.name), key)).filter(|(name, _)| is_selected(name));
        play_all(s, inputs, async |trial, key| play(trial, key, old_shards, weights).await).await?;
    }
    s.weigh(&[]).await
}

async fn play(trial: &Trial<'_>, key: &Key, old_shards: &[usize], weights: &[u32]) -> Result<()> {
    let shards = trial.stage.env.cluster.shards();
    trial.create(key.table, key.table).await?;
    trial.create_beside("_wanted", key.table).await?;
    for suffix in ["", "_wanted"] {
        trial.distribute(suffix, key.key).await?;
    }
    for (at, shard) in old_shards.iter().enumerate() {
        let insert = format!("INSERT INTO {{table}} {} AND number % {} = {at}", orders(1), old_shards.len());
        trial.sql_on(shards[*shard][0], &insert).await?;
    }
    trial.insert_through("_wanted", &format!("{} AND {}", orders(1), key.left)).await?;
    let insert = async |version| {
        trial.insert_through("", &orders(version)).await?;
        trial.insert_through("_wanted", &orders(version)).await
    };
    insert(7).await?;

    let candidate = trial.definitions(&trial.candidate).await?;
    let held = trial.hold_chunk(shards.len() + 1)?;
    trial.start(trial.rebalance(&["MixedReads", "Deduplication", "RepeatedInserts"])).await?;
    trial.copied_until(&held).await?;
    insert(11).await?;
    trial.sql_on(shards[old_shards[0]][0], key.meanwhile).await?;
    held.release();
    trial.caught_up().await?;
    insert(13).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;

    let read = format!(
        "SELECT *, day FROM {{table}} {}",
        if key.table.engine == ORDERS.engine { "" } else { "FINAL" }
    );
    trial.sql_everywhere("SYSTEM SYNC REPLICA {table}_wanted LIGHTWEIGHT").await?;
    let found = trial.read_everywhere(&read).await?;
    let mut wanted = trial.read_everywhere(&read.replace("{table}", "{table}_wanted")).await?;
    if key.key == RANDOM {
        let all = |rows: &[String]| String::from_iter(shards.iter().map(|members| rows[members[0]].as_str()));
        same_rows(0, all(&found).lines(), all(&wanted).lines())?;
        for (members, weight) in shards.iter().zip(weights) {
            let share = all(&found).lines().count() * *weight as usize / weights.iter().sum::<u32>() as usize;
            let rows = found[members[0]].lines().count();
            expect(&format!("{rows} rows are about {share}"), &(rows.abs_diff(share) <= share / 5), &true)?;
            members.iter().for_each(|member| wanted[*member].clone_from(&found[members[0]]));
        }
    }
    for (member, (found, wanted)) in found.iter().zip(&wanted).enumerate() {
        same_rows(member, found.lines(), wanted.lines())?;
    }
    trial.ends_as(&candidate).await
}
