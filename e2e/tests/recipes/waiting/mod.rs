//! The dbt package when it waits for each publication. Each case has an environment of its own.

mod comparison;
mod guards;
mod habits;
mod losses;
mod rollups;

use futures::future::LocalBoxFuture;
use kube::api::ListParams;
use libtest_mimic::Trial;
use publication_e2e::cluster::{Lane, PUBLISHER};
use publication_e2e::dbt::{self, NAMESPACE};
use publication_e2e::kubernetes::Kind;
use publication_e2e::{Environment, Options, Result, trial};
use serde_json::{Value, json};
use tokio::runtime::Handle;

type Case = (&'static str, fn() -> LocalBoxFuture<'static, Result<()>>);

macro_rules! case {
    ($module:ident::$function:ident) => {
        (concat!("waiting::", stringify!($function)), || Box::pin($module::$function()))
    };
}

/// A condition on `system.tables` that leaves out the old tables, which the operator drops in the background.
const NOT_RETAINED: &str = "NOT match(name, '__retired_[0-9a-f]+$')";

const CASES: &[Case] = &[
    case!(comparison::equals_plain_dbt_on_one_shard),
    case!(guards::bad_rows_do_not_go_live),
    case!(guards::an_adapter_without_deletes_swaps_no_table),
    case!(guards::an_abandoned_request_does_not_go_live),
];
const FULL_ONLY: &[Case] = &[
    case!(comparison::equals_plain_dbt_on_two_shards),
    case!(comparison::distributed_models_equal_plain_dbt_on_two_shards),
    case!(comparison::equals_plain_dbt_in_a_replicated_database),
    case!(comparison::equals_plain_dbt_in_a_replicated_database_on_two_shards),
    case!(guards::faults_leave_no_wrong_table),
    case!(losses::no_row_or_value_is_lost_unasked),
    case!(rollups::a_rollup_follows_its_model),
    case!(habits::common_habits_build_or_fail_with_a_way_out),
];

pub fn trials(runtime: &Handle, full: bool) -> Vec<Trial> {
    let trial = |&(name, case): &Case| {
        let runtime = runtime.clone();
        trial::timed(Lane::V25_8.name(), name, move || runtime.block_on(case()))
    };
    if full { FULL_ONLY } else { CASES }.iter().map(trial).collect()
}

/// With the database `shop_raw` for the sources.
async fn start(shards: usize) -> Result<Environment> {
    start_with(shards, false).await
}

async fn start_with(shards: usize, drops_old_tables: bool) -> Result<Environment> {
    let mut env =
        Environment::start(Options { name: "waiting".into(), shards, ..Options::default() }).await?;
    env.drops_old_tables = drops_old_tables;
    // For the twin that keeps replaced partitions.
    env.cluster.sql_everywhere(&format!("GRANT TABLE ENGINE ON ReplicatedMergeTree TO {PUBLISHER}")).await?;
    env.cluster.sql_everywhere(&format!("GRANT SYSTEM RELOAD DICTIONARY ON *.* TO {PUBLISHER}")).await?;
    let cluster = env.publication_cluster();
    dbt::serve_requests(&mut env, cluster).await?;
    env.cluster.create_database("shop_raw").await?;
    Ok(env)
}

async fn set_source(env: &Environment, name: &str, select: &str) -> Result<()> {
    env.cluster.sql_everywhere(&format!("CREATE OR REPLACE VIEW shop_raw.{name} AS {select}")).await
}

/// The variables that turn waiting on, with patience for a busy machine.
fn waiting() -> Value {
    json!({"publication_requests": dbt::REQUESTS, "publication_answer_seconds": 300})
}

async fn publications(env: &Environment) -> Vec<Value> {
    let list =
        env.control_plane.api(Kind::Publication, NAMESPACE).list(&ListParams::default()).await.unwrap();
    list.iter().map(|object| json!(object)).collect()
}
