//! `make bench`: what a publication costs, and what the operator costs that has nothing to do. The operator is the binary that
//! ships; the servers are real. No gate. docs/internals/benchmarks.md says how to read it; `BENCH=idle` runs one part.

#![allow(clippy::print_stdout)]

mod bed;
mod crowd;
mod figures;
mod hand;
mod idle;
mod phases;

use figures::Figure;
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use publication_e2e::Result;

#[tokio::main]
async fn main() -> Result<()> {
    let chosen = std::env::var("BENCH").ok();
    let parts: [(&str, LocalBoxFuture<'_, Result<Vec<Figure>>>); 4] = [
        ("hand", hand::measure().boxed_local()),
        ("phases", phases::measure().boxed_local()),
        ("crowd", crowd::measure().boxed_local()),
        ("idle", idle::measure().boxed_local()),
    ];
    let mut figures = Vec::new();
    for (name, part) in parts {
        if chosen.as_ref().is_none_or(|chosen| chosen == name) {
            println!("{name} …");
            let found = part.await?;
            figures::print(&found);
            figures.extend(found);
        }
    }
    if chosen.is_none() { figures::write(&figures) } else { Ok(()) }
}
