//! A second shard gets its rows: by a rebalance, and by inserting all of them again.

use publication_e2e::{Environment, Result, paths};
use serde_json::json;
use std::time::Instant;
use tokio::process::Command;

use super::live::drop_tables;
use super::shape::Shape;
use super::source::{self, SOURCE};
use super::{compare, long, named, start_with_costs};
use crate::bed::{self, DATABASE, SPACE};
use crate::figures::{Figure, ms};

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &start_with_costs("rebalance", vec![1, 1]).await?;
    env.cluster
        .sql_everywhere("GRANT REMOTE, CREATE TEMPORARY TABLE, SYSTEM FLUSH DISTRIBUTED ON *.* TO rebuilder")
        .await?;
    let mut figures = Vec::new();
    for rows in Shape::MergeTree.sizes()? {
        source::load(env, Shape::MergeTree, rows).await?;
        let spec = |target: &str| json!({"rebalance": {"distributed": format!("{target}_all")}, "accept": ["MixedReads"]});
        figures.extend(compare(env, &named("rebalance", rows), Shape::MergeTree, rows, 1_000.0, spec).await?);
        drop_tables(env, SOURCE).await?;
    }
    figures.push(whole_database(env).await?);
    Ok(figures)
}

/// One command for four tables, against one command for each. The rows of the last table are in place already.
async fn whole_database(env: &Environment) -> Result<Figure> {
    let (rows, tables) = (bed::sized(5_000_000, 1_000), ["first", "second", "third", "placed"]);
    let each = Vec::from_iter(tables.map(|table| format!("{DATABASE}.{table}")));
    let mut times = Vec::new();
    for targets in [each, vec![DATABASE.to_owned()]] {
        for table in tables {
            let local = "(id UInt64, value String) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id";
            env.cluster.create_table(DATABASE, table, local).await?;
            env.cluster.create_distributed(DATABASE, &format!("{table}_all"), table, "id").await?;
            let into = if table == "placed" {
                "placed_all SETTINGS distributed_foreground_insert = 1"
            } else {
                table
            };
            long(
                env,
                &format!(
                    "INSERT INTO {DATABASE}.{into} SELECT number, hex(intHash64(number)) FROM numbers({rows})"
                ),
            )
            .await?;
        }
        let begun = Instant::now();
        for target in targets {
            let server = env.cluster.member(0)?;
            let mut command = Command::new(paths::operator()?);
            command.args([
                "rebalance",
                &target,
                "-n",
                SPACE,
                "--accept",
                "MixedReads,RepeatedInserts",
                "--yes",
            ]);
            command
                .env("KUBECONFIG", env.control_plane.kubeconfig())
                .env("CLICKHOUSE_URL", format!("http://{}", server.http()));
            command.env("CLICKHOUSE_USER", server.login().0).env("CLICKHOUSE_PASSWORD", server.login().1);
            paths::output(&mut command, None).await?;
        }
        times.push(ms(begun.elapsed()));
        for table in tables {
            drop_tables(env, table).await?;
        }
    }
    Ok(Figure::new(named("rebalance of four tables", rows as u64), "ms", times[1])
        .against(times[0])
        .goal_times(1.0))
}
