//! The smallest changes of an array, a map or a JSON value.

use super::builds::{Build, in_builds};
use crate::rebuild::trial::{Table, has_outcome};
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use serde_json::json;

/// A type, a value, and what that becomes after it was copied.
const CHANGES: [(&str, &str, &str); 12] = [
    ("Map(LowCardinality(String), String)", "map('a', 'x', 'b', 'y')", "map('a', 'y', 'b', 'x')"),
    ("Map(String, String)", "map('ab', 'c')", "map('a', 'bc')"),
    ("Map(UInt8, UInt8)", "map(1, 2)", "map(2, 1)"),
    ("Map(UInt8, UInt8)", "map()", "map(0, 0)"),
    ("Map(UInt8, UInt8)", "map()", "map(1, 1, 1, 1)"),
    ("Map(String, Nullable(UInt8))", "map('a', NULL, 'b', 1)", "map('a', NULL, 'b', 2)"),
    (
        "Map(String, Map(String, Float64))",
        "map('a', map('b', 0.1))",
        "map('a', map('b', 0.10000000000000002))",
    ),
    ("Array(String)", "['a', 'b']", "['b', 'a']"),
    ("Array(Nullable(UInt8))", "[NULL]", "[0]"),
    ("Array(Array(UInt8))", "[[1], []]", "[[], [1]]"),
    ("Array(Tuple(UInt8, Nullable(String)))", "[(1, NULL)]", "[(2, NULL)]"),
    ("JSON", r#"'{"a": 1, "b": 2}'"#, r#"'{"a": 2, "b": 1}'"#),
];

/// Each change has its own partition, so the comparison has to notice all of them.
// proves: Y-15
pub async fn changed(s: &mut Stage) -> Result<()> {
    let changes = &CHANGES[..CHANGES.len() - usize::from(s.lane == Lane::V24_8)];
    in_builds(s, Build::Test, async |trial, build| {
        let each = || changes.iter().enumerate();
        let columns = String::from_iter(each().map(|(at, (data_type, ..))| format!(", c{at} {data_type}")));
        let columns = &format!("id UInt64{columns}");
        let table = Table { columns, engine: "MergeTree", keys: "PARTITION BY id ORDER BY id" };
        trial.create(table, Table { keys: "PARTITION BY id ORDER BY -id", ..table }).await?;
        let values = String::from_iter(changes.iter().map(|(_, value, _)| format!(", {value}")));
        trial
            .sql(&format!("INSERT INTO {{table}} SELECT number{values} FROM numbers({})", changes.len()))
            .await?;
        build.start(trial, json!({})).await?;
        trial.caught_up().await?;
        trial.suspend().await?;
        let updates =
            each().map(|(at, (.., value))| format!("UPDATE c{at} = {value} IN PARTITION {at} WHERE 1"));
        let updates = Vec::from_iter(updates).join(", ");
        trial.sql(&format!("ALTER TABLE {{table}} {updates} SETTINGS mutations_sync = 2")).await?;
        let rows = "SELECT toString(tuple(*)) FROM {table}";
        trial.sql(&format!("CREATE TABLE {{table}}_wanted ENGINE = Memory AS {rows}")).await?;
        trial.change(json!({"suspend": false})).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        trial.has_rows(rows, "SELECT * FROM {table}_wanted").await
    })
    .await
}
