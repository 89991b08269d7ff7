//! T for `plan`: the same reads and the same judgement as in an admission, and the statements that follow.

use super::report::StatementView;
use crate::cli::note::Note;
use crate::clickhouse::sql;
use publication_protocol::admission::partitions::{PartitionAsk, Subject, is_a_target};
use publication_protocol::admission::{Terms, admit_with};
use publication_protocol::authority::local::Local;
use publication_protocol::database::is_replicated;
use publication_protocol::finding::Finding;
use publication_protocol::identity::{Action, Names, RETIRED_INFIX, target_key};
use publication_protocol::intent::Intent;
use publication_protocol::ports::{Catalog, ControlTable, MembersAnswer};
use publication_protocol::rule::Rule;
use publication_protocol::sqltext::TableName;

/// What stands against the partitions of a candidate that has converged.
pub(super) async fn notes(
    (intent, terms): (&Intent, &Terms),
    answer: &MembersAnswer,
    control: &impl ControlTable,
    catalog: &impl Catalog,
) -> Vec<Note> {
    let (names, rows) = (&intent.names, intent.rows);
    let admitted = admit_with(names, rows, intent.declared_internal_replication, terms, answer);
    let Some(admitted) = admitted.ok().filter(|_| terms.partitions.apply()) else { return Vec::new() };
    let own = control
        .read_all(&target_key(intent.root, &names.cluster, &names.database, &names.candidate).to_string())
        .await;
    let parts = catalog.partitions(&PartitionAsk::new(names, &terms.partitions.list)).await;
    let judged = Subject::new((names, rows), terms, &admitted, is_replicated(answer)).judge(&parts);
    let findings = is_a_target(names, &own).into_iter().chain(judged.err().into_iter().flatten());
    findings.map(|finding: Finding| Note::of(&finding, finding.is_about(Rule::B2))).collect()
}

/// Puts the statements for single replicas in the place of the EXCHANGE. Nothing is sent for a target that does not exist.
pub(super) fn restate(names: &Names, terms: &Terms, statements: &mut Vec<StatementView>) {
    let Some(at) = statements.iter().position(|statement| statement.step == Action::Publish.as_str()) else {
        return;
    };
    if at + 1 == statements.len() {
        return statements.clear();
    }
    let table = |name: &str| TableName { database: names.database.clone(), table: name.to_owned() };
    let replace = |into: &str, from: &str| Local::ReplacePartitions {
        table: table(into),
        from: table(from),
        partitions: terms.partitions.list.clone(),
    };
    let mut steps = Vec::new();
    if terms.retention.seconds.is_some() {
        let [first, kept] = ["<twin>", "<kept>"].map(|name| format!("{}{RETIRED_INFIX}{name}", names.target));
        let engine = "<the target's, with a Keeper path of its own>".to_owned();
        steps.push((
            "retain",
            Local::CreateTwin { table: table(&first), of: table(&names.target), uuid: None, engine },
        ));
        steps.push(("retain", replace(&first, &names.target)));
        steps.push(("retain", Local::Rename(vec![(table(&first), table(&kept))])));
    }
    steps.push((Action::Publish.as_str(), replace(&names.target, &names.candidate)));
    let view = |(step, local): (&'static str, Local)| {
        Some(StatementView { step, sql: sql::local::statement(&local)?.text().to_owned() })
    };
    statements.splice(at..=at, steps.into_iter().filter_map(view));
}
