//! Y-9: what a Kafka table does with a block that the pause refuses. By default it reads the messages again.

use crate::observation::rebuild::Table;
use crate::sql::marks::settings;
use crate::sql::parse::{parenthesised, render, split_list, tokenize};

const COMMIT_EVERY_BATCH: &str = "kafka_commit_every_batch";
/// Its place among the engine's arguments.
const COMMIT_EVERY_BATCH_AT: usize = 9;

/// A table that keeps its offsets in Keeper is another engine under the same name.
pub(super) fn is_consumer(table: &Table) -> bool {
    table.engine == "Kafka" && !table.engine_full.contains("kafka_keeper_path")
}

/// Why it may commit messages before they are stored.
pub(super) fn commits_early(table: &Table) -> Option<&'static str> {
    let engine = tokenize(&table.engine_full).unwrap_or_default();
    let arguments = engine
        .get(1..)
        .and_then(parenthesised)
        .filter(|it| !it.is_empty())
        .map(split_list)
        .unwrap_or_default();
    let stated = settings(&table.engine_full).remove(COMMIT_EVERY_BATCH);
    let is_collection = arguments.first().is_some_and(|first| !render(first).starts_with('\''));
    if is_collection && stated.is_none() {
        return Some(
            "its named collection could set kafka_commit_every_batch, which loses the messages of the pause",
        );
    }
    let positional = arguments.get(COMMIT_EVERY_BATCH_AT).filter(|_| !is_collection).map(|it| render(it));
    let is_on =
        stated.or(positional).is_some_and(|value| !["0", "false"].contains(&value.trim_matches('\'')));
    is_on.then_some("with kafka_commit_every_batch, messages of the pause are lost")
}
