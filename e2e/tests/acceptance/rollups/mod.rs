//! Z: the tables that materialized views fill follow a publication of their source, and `diff --views` checks them.

mod callers;
mod checking;
mod judge;
mod nights;
mod schema;
mod traps;

use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::{Result, paths};
use serde_json::Value;
use std::process::Stdio;
use tokio::process::Command;

pub const AREA: &[&[Case]] = &[CASES];

const CASES: &[Case] = &[
    case("rollups_follow_and_roll_back", 2, |s| Box::pin(nights::one_night(s))).by_default(),
    case("rollups_follow_on_shards", TWO_BY_ONE, |s| Box::pin(nights::and_back(s))),
    case("rollups_follow_in_a_replicated_database", TWO_BY_TWO, |s| {
        Box::pin(nights::in_a_replicated_database(s))
    }),
    case("rollups_of_one_month_take_turns", 2, |s| Box::pin(nights::in_turns(s))),
    case("rollups_read_only_the_box", ONE_SERVER, |s| Box::pin(nights::one_day_of_many(s))),
    case("rollups_stay_within_the_memory_limit", ONE_SERVER, |s| Box::pin(nights::many_keys(s))).long(),
    case("rollups_under_steady_inserts", 2, |s| Box::pin(nights::under_inserts(s))),
    case("rollups_name_the_backfill_for_a_late_insert", ONE_SERVER, |s| Box::pin(nights::late_insert(s))),
    case("rollups_wait_for_a_lagging_replica", 2, |s| Box::pin(nights::lagging_replica(s))),
    case("rollups_notice_what_changes_meanwhile", ONE_SERVER, |s| Box::pin(nights::changes_meanwhile(s))),
    case("rollups_survive_a_crash_at_each_statement", ONE_SERVER, |s| Box::pin(nights::crashes(s))).long(),
    case("rollups_need_their_user_and_grants", ONE_SERVER, |s| Box::pin(callers::without_rights(s))),
    case("rollups_follow_the_publish_command", 2, |s| Box::pin(callers::command(s))),
    case("rollups_traps", ONE_SERVER, |s| Box::pin(traps::all(s))).long(),
    case("rollups_match_a_twin_on_one_server", ONE_SERVER, |s| Box::pin(judge::seeds(s, 0))),
    case("rollups_match_a_twin_on_replicas", 2, |s| Box::pin(judge::seeds(s, 1))),
    case("rollups_match_a_twin_on_shards", TWO_BY_ONE, |s| Box::pin(judge::seeds(s, 2))),
    case("rollups_match_a_twin_in_a_replicated_database", 2, |s| Box::pin(judge::seeds(s, 3))),
    case("rollups_are_checked_by_diff", 2, |s| Box::pin(checking::differences(s))),
    case("rollups_are_checked_by_diff_on_shards", TWO_BY_TWO, |s| Box::pin(checking::on_shards(s))),
    case("rollups_have_history_for_diff", ONE_SERVER, |s| Box::pin(checking::history(s))),
];

/// Sets the platform up as `init --rebuilds` does.
async fn allow(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rollups").await
}

/// Creates `orders` with three rows, and a rollup that counts them.
pub async fn over_orders(s: &mut Stage) -> Result<()> {
    allow(s).await?;
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    s.merge_tree("totals", "orders UInt64", "Summing", "ORDER BY ()").await?;
    s.create("MATERIALIZED VIEW", "counting", "TO {db}.totals AS SELECT count() AS orders FROM {db}.orders")
        .await?;
    s.on_first("INSERT INTO {db}.totals VALUES (3)").await.map(drop)
}

pub async fn counts_orders(s: &Stage, orders: u64) -> Result<()> {
    s.everywhere_gives("SELECT sum(orders) FROM {db}.totals", &orders.to_string()).await
}

/// Waits for any outcome, and gives the status.
async fn outcome(s: &Stage, kind: Kind, name: &str) -> Result<Value> {
    let found = |object: &Value| object["status"]["outcome"].is_string().then(|| object["status"].clone());
    s.env.wait_for(kind, SPACE, name, 2 * SOON, "an outcome", found).await
}

async fn succeeded(s: &Stage, name: &str) -> Result<Value> {
    Ok(s.env.wait_outcome(SPACE, name, "Succeeded", 2 * SOON).await?["status"].take())
}

async fn delete(s: &Stage, kind: Kind, name: &str) -> Result<()> {
    s.env.control_plane.delete(kind, SPACE, name).await?;
    s.env.control_plane.wait_gone(kind, SPACE, name, SOON).await
}

/// No candidate that the operator has created is left. Theirs have 16 hexadecimal digits.
async fn has_no_candidates(s: &Stage) -> Result<()> {
    let left = "SELECT name FROM system.tables WHERE database = '{db}' AND match(name, '__(pub|part)_[0-9a-f]{16}$')";
    s.everywhere_gives(left, "").await
}

/// Runs a command with the administrator's logins, expects this exit code, and gives what it printed with single spaces.
async fn command(s: &Stage, args: &[&str], code: i32) -> Result<String> {
    let server = s.env.cluster.member(0)?;
    let (user, password) = server.login();
    let mut command = Command::new(paths::operator()?);
    command.args(args.iter().map(|arg| arg.replace("{db}", &s.database)));
    command
        .env("KUBECONFIG", s.env.control_plane.kubeconfig())
        .env("CLICKHOUSE_URL", format!("http://{}", server.http()));
    command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
    let output = command.stdin(Stdio::null()).output().await.context("the command")?;
    let said = crate::commands::cli::text(&output);
    expect(&format!("the exit code of {args:?}:\n{said}"), &output.status.code(), &Some(code))?;
    Ok(Vec::from_iter(said.split_whitespace()).join(" "))
}

fn says(said: &impl ToString, words: &str) -> Result<()> {
    let said = said.to_string();
    expect(&format!("{words:?} in {said}"), &said.contains(words), &true)
}
