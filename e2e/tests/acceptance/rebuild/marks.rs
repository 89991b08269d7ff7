//! Y-2: a server refuses the ALTER that marks a table, or a mark outlives its rebuild.

use super::bed::USER;
use super::trial::{Table, Trial, error_names, has_outcome, stops_with};
use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("rebuild_with_a_ttl_that_reads_a_dictionary", ONE_SERVER, |s| Box::pin(dictionary_in_ttl(s))),
    case("rebuild_mark_of_a_restored_table", ONE_SERVER, |s| Box::pin(restored_mark(s))),
    case("rebuild_blocks_on_a_refused_setting", ONE_SERVER, |s| Box::pin(refused_setting(s))),
];

const BAD_ARGUMENTS: u16 = 36;
const TABLE: Table =
    Table { columns: "id UInt64, site UInt64, day Date", engine: "MergeTree", keys: "ORDER BY id" };
const LOADED: &str = "SELECT number, number % 3, toDate('2026-01-01') + number FROM numbers(100)";
const READ: &str = "SELECT * FROM {table}";

/// The status, once it has an outcome or shows that the server has refused the ALTER.
async fn outcome_or_refusal(trial: &Trial<'_>) -> Result<Value> {
    let error = format!("error {BAD_ARGUMENTS}");
    trial.wait("an outcome or a refusal", |status| error_names(status, &error)).await
}

/// The server checks the TTL again with each ALTER, under the settings and grants of the user who sends it.
// proves: Y-2
async fn dictionary_in_ttl(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let days =
        "(site UInt64, days UInt32 DEFAULT 20000) PRIMARY KEY site SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)";
    s.create("DICTIONARY", "retention", days).await?;
    let trial = Trial::new(s, "retained");
    let ttl = "TTL day + toIntervalDay(dictGet('{db}.retention', 'days', site)) SETTINGS allow_suspicious_ttl_expressions = 1";
    let (old, new) = (format!("ORDER BY id {ttl}"), format!("ORDER BY (site, id) {ttl}"));
    trial.create(Table { keys: &old, ..TABLE }, Table { keys: &new, ..TABLE }).await?;
    trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
    let candidate = trial.definitions(&trial.candidate).await?;
    trial.start_with_only(json!({})).await?;
    let status = outcome_or_refusal(&trial).await?;
    if status["outcome"] != "Succeeded" {
        stops_with(&status, "Blocked", "dictGet")?;
        trial.sql(&format!("GRANT dictGet ON {{db}}.retention TO {PUBLISHER}, {USER}")).await?;
    }
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows(READ, LOADED).await?;
    trial.ends_as(&candidate).await
}

// proves: Y-2
async fn refused_setting(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "refusing");
    trial.create(TABLE, Table { keys: "ORDER BY (site, id)", ..TABLE }).await?;
    trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
    let rule = Rule::new(Fault::Exception(BAD_ARGUMENTS)).kind(StatementKind::Alter);
    let refusal = s.env.rule(rule.containing(&trial.target).containing("MODIFY SETTING").lasting())?;
    trial.start_with_only(json!({})).await?;
    stops_with(&outcome_or_refusal(&trial).await?, "Blocked", &format!("error {BAD_ARGUMENTS}"))?;
    refusal.remove();
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows(READ, LOADED).await
}

/// RESTORE creates a table from the definition in its backup, as this does.
// proves: Y-6
async fn restored_mark(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "restored");
    trial.create_beside("", Table { keys: "ORDER BY id SETTINGS max_parts_in_total = '0'", ..TABLE }).await?;
    let remedy = format!("ALTER TABLE `{}`.`{}` RESET SETTING max_parts_in_total", s.database, trial.target);
    for is_marked in [true, false] {
        let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM];
        let said = text(&run(s.env.control_plane.kubeconfig(), &args, "").await?);
        expect(&said, &Vec::from_iter(said.split_whitespace()).join(" ").contains(&remedy), &is_marked)?;
        trial.sql(&remedy).await?;
    }
    trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await.map(drop)
}
