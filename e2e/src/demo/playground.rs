//! `make demo KEEP=1`: empty servers, set up as in the quickstart, on which a reader follows the guides.
//! The story is not played on them, because its tables have the same names as those of the guides.

use std::path::Path;

use tokio::process::Command;

use super::Failure;
use super::setup::{self, OPERATOR_LOG, of_log};
use super::terminal::{STRONG, Terminal};
use crate::cluster::{CLUSTER, External};
use crate::environment::Environment;
use crate::error::{Context, Result};
use crate::{paths, workdir};

/// The reader's shell loads this file from the work directory.
const SHELL_FILE: &str = "env.sh";
/// The reader logs in as this administrator, whose password is its name.
const USER: &str = "demo";
const INIT: &str = "publication-operator init --apply --yes --rebuilds --partitions --url \"$CLICKHOUSE_URL\" \
    --clickhouse-cluster main --database shop --name analytics -n platform --allow-namespace shop --no-retrying-proxy";

/// With `KEEP=story`, and in pods, the demo keeps the servers of its story instead.
pub fn is_wanted() -> Result<bool> {
    let keeps_story = std::env::var("KEEP").is_ok_and(|value| value == "story");
    Ok(workdir::keep() && !keeps_story && External::from_env()?.is_none())
}

pub async fn start(ui: &Terminal, shards: &[usize]) -> Result<Environment, Failure> {
    ui.line(&ui.paint(STRONG, "Starting empty servers on this machine, for the examples of the guides"));
    let env = setup::processes(ui, shards, false).await?;
    prepare_shell(&env)?;
    let said = "ClickHouse cluster main, database shop, namespace shop";
    let initialized = ui.step("init --apply --rebuilds", init(&env), |()| said.to_owned()).await;
    of_log(initialized, env.work.join(OPERATOR_LOG))?;
    Ok(env)
}

fn prepare_shell(env: &Environment) -> Result<()> {
    let bin = env.work.subdir("bin")?;
    for (name, program) in [
        ("publication-operator", paths::operator()?),
        ("kubectl-publication", paths::operator()?),
        ("kubectl", paths::tool("kubectl")?),
        ("sql", paths::root().join("tools/sql.py")),
    ] {
        let program = program.canonicalize().context(name)?;
        std::os::unix::fs::symlink(program, bin.join(name)).context(name)?;
    }
    let first = env.cluster.member(0)?;
    let lines = [
        format!("export PATH={}:\"$PATH\"", quoted(&bin)),
        format!("export KUBECONFIG={}", quoted(env.control_plane.kubeconfig())),
        format!("export CLICKHOUSE_URL=http://{} CLICKHOUSE_CLUSTER={CLUSTER}", first.http()),
        format!("export CLICKHOUSE_USER={USER} CLICKHOUSE_PASSWORD={USER}"),
        "unset CLICKHOUSE_CA_FILE\n".to_owned(),
    ];
    env.work.write(SHELL_FILE, lines.join("\n")).map(drop)
}

async fn init(env: &Environment) -> Result<()> {
    env.cluster.sql_everywhere(&format!("CREATE USER {USER} IDENTIFIED BY '{USER}'")).await?;
    env.cluster.sql_everywhere(&format!("GRANT CURRENT GRANTS ON *.* TO {USER} WITH GRANT OPTION")).await?;
    env.namespace("shop").await?;
    let script =
        format!("{} && exec {INIT} --member http://{}", load_shell(env), env.cluster.member(1)?.http());
    // A failure shows only standard error, so the report of `init` goes there too.
    paths::output(Command::new("sh").args(["-c", &format!("{script} >&2")]), None).await.map(drop)
}

fn load_shell(env: &Environment) -> String {
    format!(". {}", quoted(&env.work.join(SHELL_FILE)))
}

fn quoted(path: &Path) -> String {
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}

pub fn explain(ui: &Terminal, env: &Environment) {
    let is_sharded = env.cluster.shards().len() > 1;
    ui.title(if is_sharded {
        "Running: two shards of one replica each"
    } else {
        "Running: one shard of two replicas"
    });
    ui.text("Paste this into another terminal. It sets the logins, and gives you publication-operator, kubectl and sql:");
    ui.quote(&load_shell(env));
    ui.text(
        "To run a guide's SQL there, type `sql`, paste the block, and press Enter and Ctrl-D. Or pass it:",
    );
    ui.quote("sql 'SHOW DATABASES'");
    ui.text("Skip the quickstart, and follow an example:");
    if is_sharded {
        ui.quote("docs/guides/shards.md             move rows to a new shard");
        ui.text("The other guides show one shard. For them, stop this and run: make demo KEEP=1");
    } else {
        ui.quote("docs/guides/publish-command.md    replace a table's data");
        ui.quote("docs/guides/rebuild.md            change its keys or engine");
        ui.quote(
            "docs/guides/rollups.md            publish, check and backfill the tables of materialized views",
        );
        ui.text("For docs/guides/shards.md, stop this and run: make demo KEEP=1 SHARDS=2");
    }
}
