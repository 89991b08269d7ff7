//! `make bench`: what a publication costs, and what the operator costs that has nothing to do. The operator is the binary that
//! ships; the servers are real. No gate. docs/internals/benchmarks.md says how to read it; `BENCH=idle,load` selects parts.

#![allow(clippy::print_stdout)]

mod bed;
mod checks;
mod crowd;
mod dbt;
mod faults;
mod figures;
mod hand;
mod idle;
mod import;
mod load;
mod partitions;
mod placement;
mod profile;
mod rebuild;
mod sets;
mod slices;

use figures::Figure;
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use publication_e2e::{Error, Result};

/// This part runs only if `BENCH` names it.
const LARGE: &str = "large";

#[tokio::main]
async fn main() -> Result<()> {
    let chosen = bed::listed("BENCH");
    let parts: [(&str, LocalBoxFuture<'_, Result<Vec<Figure>>>); _] = [
        ("short", hand::short_queue().boxed_local()),
        ("long", hand::long_queue().boxed_local()),
        ("members", hand::eight_members().boxed_local()),
        ("tables", hand::many_tables().boxed_local()),
        ("crowd", crowd::measure().boxed_local()),
        ("sets", sets::measure().boxed_local()),
        ("partitions", partitions::measure().boxed_local()),
        ("load", load::measure().boxed_local()),
        ("idle", idle::measure().boxed_local()),
        ("checks", checks::measure().boxed_local()),
        ("faults", faults::measure().boxed_local()),
        ("dbt", dbt::measure().boxed_local()),
        ("placement", placement::measure().boxed_local()),
        ("rebuild", rebuild::measure().boxed_local()),
        ("leader", rebuild::leader::measure().boxed_local()),
        ("small", rebuild::small::measure().boxed_local()),
        ("busy", rebuild::busy::measure().boxed_local()),
        ("held", rebuild::held::measure().boxed_local()),
        ("backfill", rebuild::backfill::measure().boxed_local()),
        ("rollups", rebuild::rollups::measure().boxed_local()),
        ("rebalance", rebuild::rebalance::measure().boxed_local()),
        ("replicate", rebuild::replicate::measure().boxed_local()),
        ("diff", rebuild::diff::measure().boxed_local()),
        ("import", import::measure().boxed_local()),
        ("import-tables", import::small_tables().boxed_local()),
        ("import-slices", slices::measure().boxed_local()),
        (LARGE, rebuild::large::measure().boxed_local()),
    ];
    let names = parts.each_ref().map(|(name, _)| *name);
    if let Some(unknown) = chosen.iter().flatten().find(|chosen| !names.contains(&chosen.as_str())) {
        return Err(Error::other(format!("BENCH={unknown}"), format!("the parts are {}", names.join(", "))));
    }
    let mut figures = Vec::new();
    for (name, part) in parts {
        if chosen.as_ref().map_or(name != LARGE, |chosen| chosen.iter().any(|it| it == name)) {
            println!("{name} …");
            let found = part.await?;
            println!("{name}, all figures:");
            figures::print(&found);
            figures.extend(found);
        }
    }
    if chosen.is_none() && !bed::is_tiny() { figures::write(&figures) } else { Ok(()) }
}
