//! The judge draws a table, and a copy with another engine, keys, partitions, types and merges. It plants differences or none.
//! The verdict, the counts and the rows that it expects come from its own list of rows, never from a server.

mod rows;
mod table;

use crate::database::Database;
use crate::expected::has;
use crate::types::{KINDS, Kind};
use publication_e2e::Result;
use publication_e2e::error::Context;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rows::{Difference, Row};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use table::{Engine, Table};

type Condition = (&'static str, fn(&Row) -> bool);

const CONDITIONS: [Condition; 3] = [
    ("id % 3 != 0", |row| !row.id.is_multiple_of(3)),
    ("day >= '2026-02-01'", |row| row.day >= 1),
    ("site IN (1, 2) OR hits > 50", |row| [1, 2].contains(&row.site()) || row.hits > 50),
];

pub async fn play(db: Database, seed: u64) -> Result<()> {
    let mut rng = StdRng::seed_from_u64(seed);
    let count = rng.random_range(1..=6);
    let kinds = Vec::from_iter(KINDS.sample(&mut rng, count));
    let engine = Engine::draw(&mut rng, db.version);
    let other = if rng.random_bool(0.6) { engine } else { Engine::draw(&mut rng, db.version) };
    let tables = [Table::draw(&mut rng, 0, engine, &kinds), Table::draw(&mut rng, 1, other, &kinds)];
    let mut sides = rows::draw(&mut rng, &kinds, tables.each_ref().map(|table| !table.merges()));
    for (table, rows) in tables.iter().zip(&sides) {
        table.store(&db, &mut rng, rows).await?;
    }

    let mut line = "$db.old $db.new --show 2000 -o json".to_owned();
    let has_same_key = BTreeSet::from_iter(tables[0].key) == BTreeSet::from_iter(tables[1].key);
    let mut is_paired = tables.iter().any(Table::merges) || has_same_key;
    // A shared key that is not the row's identity would pair rows that the judge does not.
    let is_identity = tables[0].key.contains(&"id") && !tables[0].key.contains(&"day");
    if (has_same_key && !is_identity) || rng.random_bool(0.3) {
        line += " --key id";
        is_paired = true;
    }
    if rng.random_bool(0.3) {
        let (text, holds) = CONDITIONS.choose(&mut rng).unwrap();
        line += &format!(" --where \"{text}\"");
        sides.iter_mut().for_each(|rows| rows.retain(holds));
    }
    if rng.random_bool(0.2) {
        line += &format!(" --ignore-column {}", kinds[0].name);
        sides.iter_mut().flatten().for_each(|row| row.values[0] = 0);
    }
    // A difference in an arbitrary column proves nothing, but must be named.
    let is_arbitrary = |column: &str| tables.iter().any(|table| table.is_arbitrary(column));
    let in_any_column = rows::differences(&sides, &kinds, is_paired);
    for row in sides.iter_mut().flatten() {
        row.day = if is_arbitrary("day") { 0 } else { row.day };
        for (value, kind) in row.values.iter_mut().zip(&kinds) {
            *value = if is_arbitrary(kind.name) { 0 } else { *value };
        }
    }
    let mut planted = Planted {
        rows: sides.each_ref().map(Vec::len),
        differences: rows::differences(&sides, &kinds, is_paired),
        new_rows: 0,
        has_doubt: in_any_column
            .iter()
            .flat_map(|it| &it.columns)
            .any(|column| column != "hits" && is_arbitrary(column)),
    };
    if rng.random_bool(0.2) {
        line += " --allow-new-rows";
        // A further copy of an old row is not new.
        let old = BTreeSet::from_iter(&sides[0]);
        let copies = BTreeSet::from_iter(
            sides[1].iter().filter(|it| old.contains(it)).map(|it| Some((it.id, it.hits))),
        );
        let all = planted.differences.len();
        planted.differences.retain(|it| it.left.is_some() || copies.contains(&it.right));
        planted.new_rows = all - planted.differences.len();
    }
    let definitions = tables.each_ref().map(|table| table.definition(db.version)).join("\n");
    check(&db, &line, &planted).await.context(format!("DIFF_SEEDS={seed}\n{definitions}\n"))
}

struct Planted {
    rows: [usize; 2],
    differences: Vec<Difference>,
    new_rows: usize,
    /// Some rows differ in a column whose value depends on the order of merges.
    has_doubt: bool,
}

async fn check(db: &Database, line: &str, planted: &Planted) -> Result<()> {
    let Planted { rows, differences, new_rows, has_doubt } = planted;
    let (verdict, exit) = match (differences.is_empty(), has_doubt) {
        (true, false) => ("Equal", 0),
        (true, true) => ("CouldNotTell", 3),
        (false, _) => ("Different", 1),
    };
    let mut columns = BTreeMap::<&str, u64>::new();
    for column in differences.iter().flat_map(|it| &it.columns) {
        *columns.entry(column).or_default() += 1;
    }
    let count = |left, right| {
        differences.iter().filter(|it| (it.left.is_some(), it.right.is_some()) == (left, right)).count()
    };
    let wanted = json!({
        "verdict": verdict,
        "left": {"rows": rows[0], "written": false}, "right": {"rows": rows[1], "written": false},
        "onlyLeft": count(true, false), "onlyRight": count(false, true), "changed": count(true, true),
        "newRows": new_rows, "atLeast": false,
    });
    let outcome = db.run(line).await?;
    let table = &outcome.json()?["tables"][0];
    outcome.require(has(table, &wanted), &format!("the fields {wanted}"))?;
    outcome
        .require(table["changedColumns"] == json!(columns), &format!("the changed columns {columns:?}"))?;
    outcome.exits_with(exit)?;
    let remarks = [&table["couldNotTell"][0], &table["notes"][0]];
    outcome.require(
        !has_doubt || remarks.iter().any(|it| it.is_string()),
        "a remark on the arbitrary columns",
    )?;

    let mut shown = Vec::new();
    for row in table["rows"].as_array().into_iter().flatten() {
        let columns: BTreeSet<String> =
            serde_json::from_value(row["changedColumns"].clone()).context("columns")?;
        let difference = Difference { left: identity(&row["left"]), right: identity(&row["right"]), columns };
        shown.extend(std::iter::repeat_n(difference, row["times"].as_u64().unwrap_or_default() as usize));
    }
    shown.sort();
    outcome.require(shown == *differences, &format!("the rows {differences:?}"))
}

fn identity(row: &Value) -> Option<(u64, u64)> {
    let number = |column: &str| row[column].as_str()?.parse().ok();
    number("id").zip(number("hits"))
}

/// Gives the name of each column that a row's `values` stand for.
fn names<'a>(kinds: &'a [&Kind]) -> impl Iterator<Item = &'static str> + 'a {
    kinds.iter().map(|kind| kind.name)
}
