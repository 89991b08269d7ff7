//! One key has rows on several shards.

use crate::rebuild::trial::{Table, Trial, has_outcome, play_selected, stops_with};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::Value;

struct Contest {
    engine: &'static str,
    accept: &'static [&'static str],
    /// Each shard's rows at the start, and once the copy has caught up. The ids 0, 3 and 6 belong on the first shard.
    rows: [[&'static str; 3]; 2],
    /// What the first shard has in the end, or the words of the failure.
    result: std::result::Result<&'static str, &'static str>,
}

const COLUMNS: &str = "id UInt64, state String, version UInt8, sign Int8";
const DEDUPLICATING: &[&str] = &["MixedReads", "Deduplication"];
const STATE: &str = "(3, 'x', 1, 1)";
const UPDATE: &str = "(3, 'x', 1, -1), (3, 'b', 1, 1)";
const UPDATE_BY_KEY: &str = "(3, '', 0, -1), (3, 'b', 1, 1)";
const SIGNS: Contest = Contest {
    engine: "CollapsingMergeTree(sign)",
    accept: &["MixedReads"],
    rows: [["", STATE, ""], [UPDATE, "", ""]],
    result: Ok("b"),
};
const UNORDERED: Contest = Contest { accept: DEDUPLICATING, result: Err("order is unknown"), ..SIGNS };

const CONTESTS: [(&str, Contest); 14] = [
    (
        "no_version",
        Contest {
            engine: "ReplacingMergeTree",
            accept: DEDUPLICATING,
            rows: [
                ["(0, 'a', 1, 1), (3, 'b', 1, 1)", "(0, 'x', 1, 1), (6, 'x', 1, 1)", "(0, 'y', 1, 1)"],
                ["(6, 'c', 1, 1)", "(3, 'x', 1, 1)", "(9, 'd', 1, 1)"],
            ],
            result: Ok("abcd"),
        },
    ),
    (
        "equal_versions",
        Contest {
            engine: "ReplacingMergeTree(version)",
            accept: DEDUPLICATING,
            rows: [["(0, 'a', 1, 1), (3, 'x', 1, 1)", "(3, 'b', 2, 1)", ""], ["", "(0, 'x', 1, 1)", ""]],
            result: Ok("ab"),
        },
    ),
    (
        "both_misplaced",
        Contest {
            engine: "ReplacingMergeTree(version)",
            accept: DEDUPLICATING,
            rows: [["(0, 'a', 1, 1)", "(3, 'x', 1, 1)", ""], ["", "", "(3, 'y', 1, 1)"]],
            result: Err("same key and version"),
        },
    ),
    (
        "versioned_signs",
        Contest {
            engine: "VersionedCollapsingMergeTree(sign, version)",
            accept: DEDUPLICATING,
            rows: [
                ["(0, 'x', 1, -1), (0, 'a', 2, 1)", "(3, 'b', 1, 1), (6, 'x', 1, 1)", ""],
                ["(6, 'x', 1, -1)", "(0, 'x', 1, 1)", ""],
            ],
            result: Ok("ab"),
        },
    ),
    ("whole_signs", Contest { rows: [["", STATE, ""], ["", UPDATE, ""]], ..SIGNS }),
    ("split_signs", SIGNS),
    ("late_signs", Contest { rows: [[UPDATE, "", ""], ["", STATE, ""]], ..SIGNS }),
    ("bare_signs", Contest { rows: [[UPDATE_BY_KEY, STATE, ""], [""; 3]], accept: DEDUPLICATING, ..SIGNS }),
    (
        "unequal_signs",
        Contest { rows: [[UPDATE_BY_KEY, STATE, ""], [""; 3]], result: Err("Deduplication"), ..SIGNS },
    ),
    (
        "alternating_signs",
        Contest {
            rows: [[UPDATE, STATE, ""], ["", "(3, 'b', 1, -1), (3, 'c', 1, 1)", ""]],
            accept: SIGNS.accept,
            ..UNORDERED
        },
    ),
    ("reversed_signs", Contest { rows: [[STATE, "(3, 'x', 1, -1)", ""], [""; 3]], ..UNORDERED }),
    ("uncancelled_signs", Contest { rows: [["(3, 'b', 1, 1)", STATE, ""], [""; 3]], ..UNORDERED }),
    ("misplaced_signs", Contest { rows: [["", STATE, UPDATE], [""; 3]], ..UNORDERED }),
    (
        "some_signs",
        Contest {
            rows: [["(6, 'x', 1, -1)", "(3, 'x', 1, 1), (6, 'x', 1, 1)", ""], [UPDATE, "", STATE]],
            ..UNORDERED
        },
    ),
];

// proves: Y-11, Y-14
pub async fn one_key_on_several_shards(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    play_selected(s, CONTESTS, async |trial, contest| contend(trial, &contest).await).await
}

/// The state that the remedy inserts equals an earlier block, which a replicated table would skip.
// proves: Y-14
pub async fn remedied(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let mut trial = Trial::new(s, "remedied");
    let table = Table { columns: COLUMNS, engine: SIGNS.engine, keys: "ORDER BY id" };
    trial.create(table, table).await?;
    trial.distribute("", "id").await?;
    trial.sql(&format!("INSERT INTO {{table}} VALUES {STATE}")).await?;
    let insert = |more: &str| {
        format!(
            "INSERT INTO {{table}}_all SETTINGS distributed_foreground_insert = 1, {more} VALUES (3, 'b', 1, 1)"
        )
    };
    trial.sql(&insert("insert_deduplicate = 1")).await?;
    let spec = trial.rebalance(&["MixedReads", "RepeatedInserts"]);
    trial.start_with_only(spec.clone()).await?;
    stops_with(&trial.outcome().await?, "Failed", "with a new insert_deduplication_token")?;
    trial.cancel().await?;

    trial.sql_everywhere("DELETE FROM {table} WHERE id = 3").await?;
    trial.sql(&insert("insert_deduplication_token = 'remedy'")).await?;
    trial.candidate += "er";
    trial.create_beside("__pub_newer", table).await?;
    trial.start_with_only(spec).await?;
    has_outcome(&trial.outcome().await?, &["Succeeded"])?;
    trial.has_rows("SELECT _shard_num, state FROM {table}_all", "SELECT 2, 'b'").await
}

/// The second state of a key merges with a part that is scanned and not copied, just before its own scan.
// proves: Y-11, Y-14
pub async fn merged_before_the_scan(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let trial = Trial::new(s, "merged");
    let table = Table { columns: COLUMNS, engine: SIGNS.engine, keys: "ORDER BY id" };
    trial.create(table, table).await?;
    trial.distribute("", "id").await?;
    trial.sql(&format!("INSERT INTO {{table}} VALUES {STATE}")).await?;
    trial.start(trial.rebalance(SIGNS.accept)).await?;
    trial.caught_up().await?;
    let hold =
        || s.env.rule(Rule::new(Fault::HoldRequest).containing(&trial.target).containing("__our_variant"));
    let first = hold()?;
    trial.sql_on(1, "INSERT INTO {table} VALUES (1, 'a', 1, 1)").await?;
    trial.wake().await?;
    first.reached(1, SOON).await?;
    let second = hold()?;
    trial.sql_on(1, "INSERT INTO {table} VALUES (3, 'b', 1, 1)").await?;
    first.release();
    trial.wake().await?;
    second.reached(1, SOON).await?;
    trial.sql_on(1, "OPTIMIZE TABLE {table} FINAL").await?;
    second.release();
    stops_with(&trial.switch().await?, "Failed", "order is unknown")
}

async fn contend(trial: &Trial<'_>, contest: &Contest) -> Result<()> {
    let table = Table { columns: COLUMNS, engine: contest.engine, keys: "ORDER BY id" };
    trial.create(table, table).await?;
    trial.distribute("", "id").await?;
    for (at, rows) in contest.rows.iter().enumerate() {
        for (member, rows) in rows.iter().enumerate().filter(|(_, rows)| !rows.is_empty()) {
            trial.sql_on(member, &format!("INSERT INTO {{table}} VALUES {rows}")).await?;
        }
        if at == 0 {
            trial.start(trial.rebalance(contest.accept)).await?;
            trial.caught_up().await?;
        }
    }
    let status = trial.switch().await?;
    match contest.result {
        Ok(states) => {
            has_outcome(&status, &["Succeeded"])?;
            let found = trial.read_everywhere("SELECT state FROM {table} FINAL ORDER BY id").await?;
            expect("the states on each shard", &found.join("|").replace('\n', ""), &format!("{states}||"))
        }
        Err(words) => {
            stops_with(&status, "Failed", words)?;
            expect("the pauses", &status["pauseMilliseconds"], &Value::Null)?;
            let (_, query) = status["errorDetails"].as_str().unwrap().split_once("lists the keys: ").unwrap();
            let keys = trial.sql(query).await?;
            expect(&keys, &(keys.lines().count(), keys.trim_start_matches('(').starts_with('3')), &(1, true))
        }
    }
}
