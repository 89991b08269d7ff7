//! A set of 10 tables against the same statements by hand and against 10 single publications, and how long a reader sees old and new tables together.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::{try_join, try_join_all};
use publication_e2e::error::Error;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::{Environment, Result};

use crate::bed::{self, DATABASE, ROWS};
use crate::figures::{Figure, ms, percentile};
use crate::hand::by_hand;

const READ_EVERY: Duration = Duration::from_millis(10);

/// How the tables are published.
#[derive(Clone, Copy)]
enum Way {
    Set,
    ByHand,
    AtOnce,
}

pub async fn measure() -> Result<Vec<Figure>> {
    let env = bed::start_dropping("sets", 2, false).await?;
    let targets: Vec<String> = (0..bed::sized(10, 2)).map(|at| format!("t{at}")).collect();
    for target in &targets {
        env.cluster.table_with_rows(DATABASE, target, ROWS, 0).await?;
    }
    let mut generation = 0;
    let mut median = async |way: Way, read: bool| {
        let mut times = Vec::new();
        for _ in 0..bed::sized(5, 1) {
            generation += 1;
            try_join_all(targets.iter().map(|target| bed::candidate(&env, target, generation))).await?;
            let tables: Vec<_> = targets.iter().map(|target| bed::publication(target, generation)).collect();
            times.push(ms(if read {
                mixed(&env, way, &tables).await?
            } else {
                publish(&env, way, &tables).await?
            }));
        }
        percentile(&times, 0.5)
    };
    // The reader takes processor time, so it has rounds of its own.
    let (mixed_set, mixed_singles) = (median(Way::Set, true).await?, median(Way::AtOnce, true).await?);
    let (hand, at_once) = (median(Way::ByHand, false).await?, median(Way::AtOnce, false).await?);
    Ok(vec![
        Figure::new("10 publications at once", "ms", at_once).against(hand),
        Figure::new("a set of 10 tables", "ms", median(Way::Set, false).await?).against(hand).goal_times(1.0),
        Figure::new("mixed generations: 10 at once", "ms", mixed_singles),
        Figure::new("mixed generations: a set of 10", "ms", mixed_set),
    ])
}

async fn publish(env: &Environment, way: Way, tables: &[Publication]) -> Result<Duration> {
    let begun = Instant::now();
    match way {
        Way::Set => {
            let name = format!("set-{}", tables[0].name);
            bed::succeed(env, Kind::Set, &name, manifests::set(&name, tables)).await?;
        }
        Way::ByHand => {
            for table in tables {
                by_hand(env, &table.target, &table.candidate).await?;
            }
        }
        Way::AtOnce => drop(try_join_all(tables.iter().map(|table| bed::publish(env, table))).await?),
    }
    Ok(begun.elapsed())
}

/// From the start of the last read that saw only old tables on every replica, to the end of the first that saw only new ones.
async fn mixed(env: &Environment, way: Way, tables: &[Publication]) -> Result<Duration> {
    let candidates: Vec<&str> = tables.iter().map(|table| table.candidate.as_str()).collect();
    let new = env.cluster.uuid_map(DATABASE, &candidates).await?;
    let new: Vec<String> =
        new.iter().flat_map(|tables| tables.values()).map(|uuid| format!("'{uuid}'")).collect();
    let count = format!(
        "SELECT count() FROM system.tables WHERE database = '{DATABASE}' AND position(name, '__') = 0 AND toString(uuid) IN ({})",
        new.join(", ")
    );
    let published = AtomicBool::new(false);
    let reader = async {
        let (mut all_old, mut pace) = (Instant::now(), tokio::time::interval(READ_EVERY));
        pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            pace.tick().await;
            let (begun, last_chance) = (Instant::now(), published.load(Ordering::SeqCst));
            let counts = try_join_all(env.cluster.members.iter().map(|member| member.sql(&count))).await?;
            let all = |wanted: usize| counts.iter().all(|count| count.trim() == wanted.to_string());
            if all(0) {
                all_old = begun;
            }
            if all(tables.len()) {
                return Ok(all_old.elapsed());
            } else if last_chance {
                return Err(Error::other("new tables by replica", format!("{counts:?}")));
            }
        }
    };
    let writer = async { publish(env, way, tables).await.map(|_| published.store(true, Ordering::SeqCst)) };
    Ok(try_join(reader, writer).await?.0)
}
