//! Two ways to replace a table without the operator. Each builds the new table, swaps it in and drops the old one.

use std::time::Duration;

use publication_e2e::cluster::{COLUMNS, SHARDED, query};
use publication_e2e::{Environment, Result, paths};
use tokio::process::Command;

use crate::bed::{DATABASE, ROWS};

/// `distributed_ddl_task_timeout`. The operator waits as long for an answer.
const DDL_TIMEOUT: &str = "5";
const STATEMENT_TRIES: usize = 3;
const RETRY_AFTER: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
pub enum Peer {
    /// Retries a statement that failed.
    Script,
    /// The `table` materialization of dbt-clickhouse, unchanged.
    Dbt,
}

impl Peer {
    pub fn table(self) -> &'static str {
        match self {
            Self::Script => "by_script",
            Self::Dbt => "by_dbt",
        }
    }

    /// One run, through the first member's proxy. Dropping the future kills it.
    pub async fn run(self, env: &Environment) -> Result<()> {
        match self {
            Self::Script => script(env, self.table()).await,
            Self::Dbt => dbt(env).await,
        }
    }
}

async fn script(env: &Environment, table: &str) -> Result<()> {
    let (live, next) = (format!("{DATABASE}.{table}"), format!("{DATABASE}.{table}_next"));
    let on = format!("ON CLUSTER {}", env.cluster.spec.cluster);
    for statement in [
        format!("DROP TABLE IF EXISTS {next} {on} SYNC"),
        format!("CREATE TABLE IF NOT EXISTS {next} {on} ({COLUMNS}) ENGINE = {SHARDED} ORDER BY id"),
        format!("INSERT INTO {next} SELECT number, toString(number) FROM numbers({ROWS})"),
        format!("SYSTEM SYNC REPLICA {on} {next}"),
        format!("EXCHANGE TABLES {live} AND {next} {on}"),
        format!("DROP TABLE IF EXISTS {next} {on} SYNC"),
    ] {
        retried(env, &statement).await?;
    }
    Ok(())
}

async fn retried(env: &Environment, statement: &str) -> Result<()> {
    let (proxy, login) = (env.proxy(0)?.address(), env.cluster.member(0)?.login());
    let send = || query(0, proxy, login, statement, &[("distributed_ddl_task_timeout", DDL_TIMEOUT)]);
    for _ in 1..STATEMENT_TRIES {
        if send().await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
    send().await.map(drop)
}

async fn dbt(env: &Environment) -> Result<()> {
    let program = paths::existing(paths::root().join(".tools/venv-recipes/bin/dbt"), "tools/setup test")?;
    let (proxy, (user, password)) = (env.proxy(0)?.address(), env.cluster.member(0)?.login());
    let (project, work) = (paths::root().join("e2e/benches/operator/faults/dbt"), env.work.join("dbt"));
    let mut command = Command::new(program);
    command.args(["--quiet", "run"]).env("HOME", env.work.path()).env("DO_NOT_TRACK", "1");
    command.env("DBT_PROJECT_DIR", &project).env("DBT_PROFILES_DIR", &project);
    command.env("DBT_TARGET_PATH", &work).env("DBT_LOG_PATH", &work);
    command.env("CLICKHOUSE_HOST", proxy.ip().to_string()).env("CLICKHOUSE_PORT", proxy.port().to_string());
    command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
    command.env("DDL_TIMEOUT", DDL_TIMEOUT).env("ROWS", ROWS.to_string());
    paths::output(&mut command, None).await.map(drop)
}
