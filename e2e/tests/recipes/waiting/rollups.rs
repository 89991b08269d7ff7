//! A model that a materialized view reads keeps the view's table right.

use super::habits::{DATABASE, build};
use super::start;
use publication_e2e::dbt::Project;
use publication_e2e::{Result, demo};

pub async fn a_rollup_follows_its_model() -> Result<()> {
    let env = start(1).await?;
    env.cluster.create_database(DATABASE).await?;
    demo::allow_rebuilds(&env).await?;
    let project = Project::packaged(&env, DATABASE, "e2e/tests/recipes/waiting/habits").await?;
    for (amount, total) in [(1, None), (2, Some("20")), (3, Some("30"))] {
        let config = "config(materialized='table', order_by='id')";
        let model = format!("{{{{ {config} }}}} select number as id, {amount} as amount from numbers(10)");
        project.write("models/sales.sql", &model)?;
        let run = build(&project, 1, "--select sales").await?;
        assert!(run.succeeded, "{}", run.output);
        let Some(total) = total else {
            let engine = "ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
            env.cluster
                .create_table(DATABASE, "totals", &format!("(total UInt64) ENGINE = {engine} ORDER BY ()"))
                .await?;
            let query = format!("SELECT sum(amount) AS total FROM {DATABASE}.sales");
            env.cluster
                .sql_everywhere(&format!(
                    "CREATE MATERIALIZED VIEW {DATABASE}.summing TO {DATABASE}.totals AS {query}"
                ))
                .await?;
            env.cluster.sql(0, &format!("INSERT INTO {DATABASE}.totals {query}")).await?;
            continue;
        };
        for member in &env.cluster.members {
            assert_eq!(member.rows(&format!("SELECT sum(total) FROM {DATABASE}.totals")).await?, [[total]]);
        }
    }
    Ok(())
}
