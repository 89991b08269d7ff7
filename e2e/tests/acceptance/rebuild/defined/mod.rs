//! Y-16: the operator creates the candidate from `spec.definition`.

mod advice;
mod choices;
pub mod command;
mod refusals;
mod repeated;

use super::bed::{LONG, USER};
use super::trial::has_outcome;
use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("rebuild_defined_in_a_manifest", 2, |s| Box::pin(under_writers(s))),
    case("rebuild_defined_in_a_replicated_database", TWO_BY_ONE, |s| {
        Box::pin(async {
            s.replicated_database().await?;
            under_writers(s).await
        })
    }),
    case("rebuild_defined_survives_kills_around_the_create", 2, |s| Box::pin(killed(s))),
    case("rebuild_defined_by_the_target_for_a_backfill", ONE_SERVER, |s| Box::pin(backfill(s))),
    case("rebuild_defined_badly", ONE_SERVER, |s| Box::pin(refusals::bad_input(s))),
    case("rebuild_defined_with_a_new_ttl", ONE_SERVER, |s| Box::pin(refusals::new_ttl(s))),
    case("rebuild_defined_by_the_sample_job", ONE_SERVER, |s| Box::pin(command::job(s))),
    case("rebuild_defined_where_an_alter_would_do", ONE_SERVER, |s| Box::pin(command::alter_instead(s))),
    case("rebuild_defined_with_a_dropped_column_that_stays", ONE_SERVER, |s| {
        Box::pin(refusals::undropped(s))
    }),
    case("rebuild_defined_again_beside_that_of_another_author", ONE_SERVER, |s| {
        Box::pin(repeated::beside_another(s))
    }),
    case("rebuild_defined_again_after_a_failed_audit", ONE_SERVER, |s| Box::pin(repeated::failed_audit(s))),
    case("rebuild_defined_again_where_one_shard_differs", TWO_BY_ONE, |s| Box::pin(repeated::one_shard(s))),
    case("rebuild_defined_again_without_the_login", ONE_SERVER, |s| Box::pin(repeated::nested(s))),
    case("rebuild_command_dry_run_leaves_nothing", ONE_SERVER, |s| Box::pin(choices::dry_run(s))),
    case("rebuild_command_copies_only_matching_rows", ONE_SERVER, |s| Box::pin(choices::filter(s))),
    case("rebuild_advises_on_a_uuid_below_a_distributed_table", TWO_BY_ONE, |s| {
        Box::pin(advice::uuid_below_distributed(s))
    }),
];

const CANDIDATES: &str =
    "SELECT count() FROM system.tables WHERE database = '{db}' AND startsWith(name, 'events__pub_')";
const UUID: &str = "SELECT uuid FROM system.tables WHERE database = '{db}' AND name = 'events'";

impl Stage {
    async fn allow_definitions(&mut self) -> Result<()> {
        self.allow_rebuilds(|_| {}).await?;
        self.grant_besides("--rebuild-creates").await
    }

    async fn events_alone(&self) -> Result<()> {
        self.events().await?;
        let on = self.env.cluster.on_cluster(&self.database).await?;
        self.on_first(&format!("DROP TABLE {{db}}.events__pub_new {on}")).await.map(drop)
    }

    /// Creates a TableRebuild without a candidate. Its name is that of the database with this suffix.
    async fn define(&self, suffix: &str, spec: Value) -> Result<String> {
        let name = format!("{}{suffix}", self.database);
        let mut object = self.rebuild_manifest(&name, &spec);
        object["spec"].as_object_mut().unwrap().remove("candidate");
        self.env.apply(&object).await.map(|()| name)
    }

    async fn outcome_of(&self, name: &str) -> Result<Value> {
        self.rebuild_status(name, "an outcome", |status| status["outcome"].is_string()).await
    }

    /// Another object with this spec succeeds, and the table stays the very same.
    async fn repeats(&self, spec: Value) -> Result<()> {
        let before = self.on_first(UUID).await?;
        let status = self.outcome_of(&self.define("-again", spec).await?).await?;
        has_outcome(&status, &["Succeeded"])?;
        expect("the reason", &status["conditions"][0]["reason"], &json!("Unchanged"))?;
        expect("the table", &self.on_first(UUID).await?, &before)?;
        self.everywhere_gives(CANDIDATES, "0").await
    }
}

// proves: Y-16
async fn under_writers(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.events_alone().await?;
    let writers = s.writers(&[]).await?;
    let spec = json!({"definition": {"orderBy": "(user_id, at)", "partitionBy": "tuple()"}});
    let status = s.outcome_of(&s.define("", spec.clone()).await?).await?;
    has_outcome(&status, &["Succeeded"])?;
    expect(&status.to_string(), &status["changes"].to_string().contains("+ ORDER BY (user_id, at)"), &true)?;
    s.has_every_row(writers, ("user_id, at", "1")).await?;
    s.repeats(spec).await?;
    s.env.cluster.member(0)?.flush_query_log().await?;
    let creators = "SELECT DISTINCT user FROM system.query_log WHERE query_kind = 'Create' AND startsWith(query_id, 'chpub1-rebuild-')";
    expect("who has created the candidates", &s.on_first(creators).await?.as_str(), &USER)
}

/// The first operator dies while one server lacks the table, and the second before it learns that all have it.
// proves: Y-16
async fn killed(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.one_operator().await?;
    s.events_alone().await?;
    let writers = s.writers(&[]).await?;
    let create = |fault| Rule::new(fault).kind(StatementKind::Create).containing("events__pub_");
    let late = s.env.rule(create(Fault::HoldRequest))?;
    let spec = json!({"definition": {"orderBy": "user_id, at"}, "cutover": "Manual"});
    s.define("", spec).await?;
    late.reached(1, LONG).await?;
    s.env.operator(0)?.kill9().await?;
    let unanswered = s.env.rule(create(Fault::HoldAnswer))?;
    s.env.operator(0)?.restart().await?;
    unanswered.reached(1, LONG).await?;
    s.env.operator(0)?.kill9().await?;
    unanswered.release();
    s.env.operator(0)?.restart().await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    late.release();
    s.everywhere_gives(CANDIDATES, "1").await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.cancel_rebuild().await?;

    // A cancelled rebuild drops its filled candidate.
    s.define("", json!({"definition": {"orderBy": "at"}, "cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.cancel_rebuild().await?;
    s.everywhere_gives(CANDIDATES, "0").await?;
    s.has_every_row(writers, ("user_id, at", "1")).await
}

async fn backfill(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.grant_besides("--backfill").await?;
    s.merge_tree("hits", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.hits SELECT number FROM numbers(100)").await?;
    s.merge_tree("events", "id UInt64, hits UInt64", "Summing", "ORDER BY id").await?;
    let view = "TO {db}.events AS SELECT id % 4 AS id, count() AS hits FROM {db}.hits GROUP BY id";
    s.create("MATERIALIZED VIEW", "counting", view).await?;
    has_outcome(&s.outcome_of(&s.define("", json!({"backfill": {}})).await?).await?, &["Succeeded"])?;
    s.everywhere_gives("SELECT groupArray(hits) FROM {db}.events FINAL", "[25,25,25,25]").await
}
