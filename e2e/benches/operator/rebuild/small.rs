//! What a rebuild costs whatever the size of its table.

use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::{Environment, Result};
use serde_json::json;

use super::live::drop_tables;
use super::object::{manifest, succeeded};
use super::shape::{self, OLD_KEY, Shape};
use super::{long, start};
use crate::bed::{self, DATABASE, ROWS, sized};
use crate::figures::{Figure, ms, percentile};

pub async fn measure() -> Result<Vec<Figure>> {
    let env = start("small", vec![2]).await?;
    let (mut figures, rounds) = (Vec::new(), sized(5, 1));
    let begun = long(&env, "SELECT now64(6)").await?;
    for shape in [Shape::MergeTree, Shape::Replacing] {
        let [mut times, mut cpu, mut queries, mut pauses] = [const { Vec::new() }; 4];
        for number in 0..rounds {
            let name = format!("{shape:?}{number}").to_lowercase();
            shape.create(&env, &name, OLD_KEY).await?;
            shape.create(&env, &format!("{name}__pub_new"), shape.new_key()).await?;
            long(&env, &shape::load(&name, ROWS)).await?;
            env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.{name}")).await?;
            let (before, cpu_before) = (queries_so_far(&env).await?, bed::servers_cpu_ms(&env)?);
            times.push(ms(bed::succeed(&env, Kind::Rebuild, &name, manifest(&name, json!({}))).await?));
            cpu.push(bed::servers_cpu_ms(&env)? - cpu_before);
            queries.push(queries_so_far(&env).await? - before);
            pauses.push(succeeded(&env, &name).await?.pause_ms());
            drop_tables(&env, &name).await?;
        }
        figures.extend([
            Figure::new(format!("small {shape:?}: rebuild"), "ms", percentile(&times, 0.5)?).goal(4_000.0),
            Figure::new(format!("small {shape:?}: servers' CPU"), "ms", percentile(&cpu, 0.5)?),
            Figure::new(format!("small {shape:?}: sent"), "queries", percentile(&queries, 0.5)?).goal(230.0),
            Figure::new(format!("small {shape:?}: pause"), "ms", percentile(&pauses, 0.5)?).goal(500.0),
        ]);
    }
    let later = format!("{} AND query_start_time_microseconds > '{}'", logged(), begun.trim());
    figures.extend(crate::profile::of_rebuilds(&env, &later, 2 * rounds).await?);
    Ok(figures)
}

/// The requests of the operator's two users to all servers.
fn logged() -> String {
    format!(
        "clusterAllReplicas(main, system.query_log) \
         WHERE user IN ('{PUBLISHER}', 'rebuilder') AND is_initial_query AND http_method > 0 AND type != 'QueryStart'"
    )
}

async fn queries_so_far(env: &Environment) -> Result<f64> {
    env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let count = format!("SELECT count() FROM {}", logged());
    long(env, &count).await?.trim().parse().context("the query log")
}
