//! Y-21: plain copies become one replicated table. `maintenance/` also plays this under an administrator's statements.

mod command;
mod deduplication;
mod installation;
mod live;
mod refusals;
mod shared;
mod united;
mod unsampled;

use super::kills::{EVERY_STEP, SECOND_SERVER, Step, Victim};
use crate::case::{Case, case};
use crate::commands::cli::text;
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, TWO_BY_TWO, UNEVEN};
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::process::Command;

const KILLS: &[Step] = &[Step::CopyChunk, Step::Seal, Step::Exchange];

pub const CASES: &[Case] = &[
    case("replicate_under_writers", 2, |s| Box::pin(live::under_writers(s))).by_default(),
    case("replicate_a_rollup_on_three_replicas", 3, |s| Box::pin(live::with_a_rollup(s))),
    case("replicate_a_source_beside_its_rollup", 2, |s| Box::pin(live::beside_its_rollup(s))),
    case("replicate_a_rollup_on_shards", TWO_BY_TWO, |s| Box::pin(live::with_a_rollup(s))),
    case("replicate_a_replicated_database_on_three_replicas", 3, |s| {
        Box::pin(live::in_a_replicated_database(s))
    }),
    case("replicate_a_replicated_database_on_shards", TWO_BY_TWO, |s| {
        Box::pin(live::in_a_replicated_database(s))
    }),
    case("replicate_on_one_server", ONE_SERVER, |s| Box::pin(live::on_one_server(s))),
    case("replicate_has_no_way_back", 2, |s| Box::pin(live::only_forwards(s))),
    case("replicate_audits_every_copy", 2, |s| Box::pin(live::late_rows(s))),
    case("replicate_keeps_a_feeder_paused_for_the_last_server", 2, |s| Box::pin(live::late_server(s))),
    case("replicate_with_the_operator_killed", 2, |s| Box::pin(live::killed(s, Victim::Operator, KILLS))),
    case("replicate_with_a_server_killed", 2, |s| Box::pin(live::killed(s, SECOND_SERVER, KILLS))),
    case("replicate_with_the_owner_killed_at_every_step", 2, |s| {
        Box::pin(live::killed(s, Victim::Server { member: 0 }, EVERY_STEP))
    })
    .long(),
    case("replicate_rows_that_copies_share", 2, |s| Box::pin(shared::plain_rows(s))),
    case("replicate_unsampled_rows", 2, |s| Box::pin(unsampled::from_the_start(s))),
    case("replicate_unsampled_rows_that_arrive_late", 2, |s| Box::pin(unsampled::after_the_scan(s))),
    case("replicate_unsampled_rows_without_their_risk", 2, |s| {
        Box::pin(unsampled::after_the_risk_is_taken_back(s))
    }),
    case("replicate_unsampled_keys_beside_a_delete", 2, |s| Box::pin(unsampled::beside_a_delete(s))),
    case("replicate_keys_that_copies_share", 2, |s| Box::pin(shared::merged_rows(s))),
    case("replicate_keys_that_shards_share", UNEVEN, |s| Box::pin(shared::on_other_shards(s))),
    case("replicate_a_server_that_becomes_a_cluster", 2, |s| Box::pin(shared::with_an_empty_copy(s))),
    case("replicate_rows_deleted_since_a_backup", 2, |s| Box::pin(united::deleted_rows(s))),
    case("replicate_rows_of_a_dropped_partition", 2, |s| Box::pin(united::dropped_partition(s))),
    case("replicate_rows_that_are_all_key", 2, |s| Box::pin(united::only_keys(s))),
    case("replicate_rows_with_a_time_of_arrival", 2, |s| Box::pin(united::stamped_versions(s))),
    case("replicate_rows_of_different_days", 2, |s| Box::pin(united::stamped_days(s))),
    case("replicate_rows_of_all_copies_count_as_live", 2, |s| Box::pin(united::shrinking(s))),
    case("replicate_rows_repeat_after_a_migration", 2, |s| Box::pin(deduplication::after_a_migration(s))),
    case("replicate_rows_are_dropped_by_the_same_window", 2, |s| Box::pin(deduplication::with_a_window(s))),
    case("replicate_refuses_unequal_tables", 2, |s| Box::pin(refusals::of_tables(s))),
    case("replicate_refuses_what_needs_separate_copies", 2, |s| Box::pin(refusals::of_dependents(s))),
    case("replicate_refuses_one_path_for_all_shards", TWO_BY_ONE, |s| Box::pin(refusals::of_paths(s))),
    case("replicate_sees_appended_results", 2, |s| Box::pin(installation::appended_results(s))),
    case("replicate_sees_replaced_tables", 2, |s| Box::pin(installation::replaced_tables(s))),
    case("replicate_sees_keeper_paths", 2, |s| Box::pin(installation::keeper_paths(s))),
    case("replicate_sees_other_engines", 2, |s| Box::pin(installation::other_engines(s))),
    case("replicate_sees_unready_servers", 2, |s| Box::pin(installation::unready_servers(s))),
    case("replicate_sees_statements_of_jobs", 2, |s| Box::pin(installation::statements_of_jobs(s))),
    case("replicate_sees_other_names", 2, |s| Box::pin(installation::other_names(s))),
    case("replicate_a_database", 2, |s| Box::pin(command::database(s))),
    case("replicate_sees_names_like_ours", 2, |s| Box::pin(command::names_like_ours(s))),
    case("replicate_is_confirmed_by_the_status", ONE_SERVER, |s| Box::pin(command::unconfirmed(s))),
];

/// These fields turn the usual manifest of `events` into one with `replicate`.
fn spec() -> Value {
    json!({"replicate": {}, "candidate": null})
}

impl Stage {
    async fn allow_replicate(&mut self) -> Result<()> {
        self.allow_rebuilds(|_| {}).await?;
        self.grant_besides("--replicate").await
    }

    /// SQL on one member, with `{db}` for the present database.
    async fn on_member(&self, member: usize, statement: &str) -> Result<String> {
        Ok(self.env.cluster.sql(member, &statement.replace("{db}", &self.database)).await?.trim().to_owned())
    }

    /// Runs a command of the operator with the administrator's login, and expects this exit code and all these words.
    async fn command_says(&self, line: &str, code: i32, words: &[&str]) -> Result<String> {
        let server = self.env.cluster.member(0)?;
        let (user, password) = server.login();
        let mut command = Command::new(paths::operator()?);
        command.args(line.replace("{db}", &self.database).split(' ')).args(["-n", SPACE]);
        command.env("KUBECONFIG", self.env.control_plane.kubeconfig());
        command.env("CLICKHOUSE_URL", format!("http://{}", server.http()));
        command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
        let output = command.stdin(Stdio::null()).output().await.context(line.to_owned())?;
        let said = text(&output);
        let missing = words.iter().find(|it| !said.contains(&it.replace("{db}", &self.database)));
        expect(&format!("{line}: {said}"), &(output.status.code(), missing), &(Some(code), None))?;
        Ok(said)
    }

    /// The same for `replicate` of this table, which further options may follow.
    pub(super) async fn replicate_says(&self, table: &str, code: i32, words: &[&str]) -> Result<String> {
        self.command_says(
            &format!("replicate {{db}}.{table} --yes --max-pause 60s --timeout 4m"),
            code,
            words,
        )
        .await
    }

    async fn is_replicated(&self, table: &str) -> Result<()> {
        let replicas =
            format!("SELECT count() FROM system.replicas WHERE database = '{{db}}' AND table = '{table}'");
        self.everywhere_gives(&replicas, "1").await
    }
}
