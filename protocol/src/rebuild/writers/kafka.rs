//! Checks whether a Kafka table loses messages while its destination refuses inserts. By default it reads them again (Y-9).

use crate::observation::rebuild::Table;
use crate::sql::marks::settings;
use crate::sql::parse::{render, tokenize};
use crate::sql::walk::{parenthesised, split_list};

const COMMIT_EVERY_BATCH: &str = "kafka_commit_every_batch";
/// The position of `kafka_commit_every_batch` among the Kafka engine's arguments, counted from 0.
const COMMIT_EVERY_BATCH_AT: usize = 9;
const GROUP_AT: usize = 2;

/// Whether this is an ordinary Kafka table. With `kafka_keeper_path`, ClickHouse uses another implementation under the same engine
/// name, which does not count.
pub(super) fn is_consumer(table: &Table) -> bool {
    table.engine == "Kafka" && !table.engine_full.contains("kafka_keeper_path")
}

fn arguments(table: &Table) -> Vec<String> {
    let engine = tokenize(&table.engine_full).unwrap_or_default();
    let inside = engine.get(1..).and_then(parenthesised).filter(|it| !it.is_empty());
    inside.map(split_list).unwrap_or_default().into_iter().map(render).collect()
}

/// The name of the consumer group as SQL, which may have macros. It is `None` if only a named collection has it.
pub(crate) fn group(table: &Table) -> Option<String> {
    let positional = arguments(table).into_iter().nth(GROUP_AT).filter(|it| it.starts_with('\''));
    settings(&table.engine_full).remove("kafka_group_name").or(positional)
}

/// Says why this Kafka table may commit offsets before the messages are stored, or gives `None` if it does not.
pub(super) fn commits_early(table: &Table) -> Option<&'static str> {
    let arguments = arguments(table);
    let stated = settings(&table.engine_full).remove(COMMIT_EVERY_BATCH);
    let is_collection = arguments.first().is_some_and(|first| !first.starts_with('\''));
    if is_collection && stated.is_none() {
        return Some(
            "its named collection could set kafka_commit_every_batch, which loses the messages of the pause",
        );
    }
    let positional = arguments.get(COMMIT_EVERY_BATCH_AT).filter(|_| !is_collection).cloned();
    let is_on =
        stated.or(positional).is_some_and(|value| !["0", "false"].contains(&value.trim_matches('\'')));
    is_on.then_some("with kafka_commit_every_batch, messages of the pause are lost")
}
