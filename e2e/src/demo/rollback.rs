//! The chapter in which the last publication of `shop.orders` is undone.

use super::plugin::run;
use super::proof::{self, expect};
use super::samples::{self, Sample};
use super::terminal::{Terminal, grouped};
use crate::environment::Environment;
use crate::error::Result;

const NAMESPACE: &str = "shop";

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    let sample = Sample::load(samples::AUTHOR)?;
    let (target, rows) = (sample.target.as_str(), sample.exact_rows()?);
    ui.title("8  The last load of shop.orders was wrong: one command rolls it back");
    let before = proof::tables(env, &sample).await?;
    let wrong = proof::generation(&before, target)?;
    run(ui, env, &["history", target, "-n", NAMESPACE]).await?;
    run(ui, env, &["rollback", target, "-n", NAMESPACE]).await?;

    let after = proof::tables(env, &sample).await?;
    let restored = proof::generation(&after, target)?;
    ui.line("");
    proof::show_tables(ui, env, &sample, &after, &[(restored, "restored"), (wrong, "wrong")]);
    for (before, after) in before.iter().zip(&after) {
        expect("rows served", &after[target].rows, &rows)?;
        let [before, after] = [before, after].map(|tables| {
            let mut uuids: Vec<_> = tables.values().map(|table| table.generation).collect();
            uuids.sort();
            uuids
        });
        expect("tables, by UUID", &after, &before)?;
    }
    ui.proved(&format!(
        "every replica serves the previous {} rows; no table was copied or dropped",
        grouped(rows)
    ));
    Ok(())
}
