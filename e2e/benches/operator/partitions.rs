//! One partition replaced in a table, and in a table with ten times as many partitions.

use publication_e2e::cluster::{COLUMNS, PUBLISHER, SHARDED};
use publication_e2e::manifests::Publication;
use publication_e2e::{Environment, Result};
use serde_json::json;

use crate::bed::{self, DATABASE, SPACE};
use crate::figures::{Figure, ms, percentile};

/// How much longer the large table may take.
const GOAL: f64 = 1.2;

pub async fn measure() -> Result<Vec<Figure>> {
    let env = bed::start("partitions", 2, false).await?;
    env.cluster.create_database(DATABASE).await?;
    env.cluster
        .sql_everywhere(&format!(
            "GRANT ALTER DELETE, ALTER SETTINGS, SYSTEM SYNC REPLICA ON {DATABASE}.* TO {PUBLISHER}"
        ))
        .await?;
    env.cluster.sql_everywhere(&format!("GRANT TABLE ENGINE ON ReplicatedMergeTree TO {PUBLISHER}")).await?;
    let (rows, few) = (bed::sized(100_000, 100), bed::sized(10, 1));
    let tables = [("small", few), ("large", 10 * few)];
    for (target, partitions) in tables {
        load(&env, target, partitions, rows).await?;
    }
    let mut times = [Vec::new(), Vec::new()];
    // The tables take turns, and the first round fills the caches.
    for round in 0..=bed::sized(20, 1) {
        for ((target, _), times) in tables.iter().zip(&mut times) {
            let candidate = format!("{target}__part_{round}");
            load(&env, &candidate, 1, rows).await?;
            let publication =
                Publication::new(SPACE, &format!("{target}-{round}"), DATABASE, target, rows as u64);
            let took =
                bed::publish(&env, &publication.candidate(&candidate).with(json!({"partitions": ["0"]})))
                    .await?;
            times.extend((round > 0).then(|| ms(took)));
        }
    }
    let (small, large) = (percentile(&times[0], 0.5)?, percentile(&times[1], 0.5)?);
    Ok(vec![
        Figure::new(format!("1 partition of {few}"), "ms", small),
        Figure::new(format!("1 partition of {}", 10 * few), "ms", large).goal(small * GOAL),
    ])
}

async fn load(env: &Environment, table: &str, partitions: usize, rows: usize) -> Result<()> {
    let definition = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY intDiv(id, {rows}) ORDER BY id");
    env.cluster.create_table(DATABASE, table, &definition).await?;
    for partition in 0..partitions {
        env.cluster.insert_on(0, DATABASE, table, rows as u64, (partition * rows) as u64).await?;
    }
    env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.{table}")).await
}
