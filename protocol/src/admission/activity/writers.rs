//! N-2, N-3: follows every write in flight through forwarding tables and materialized views to the two names.

use super::destination::changes_rows_of;
use super::{ActivityAnswer, Inlets, ReplicaActivity};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// Clients choose query ids, and a long one must not push the replica's name out of a status message.
pub(super) const ID_BYTES_MAX: usize = 80;

const PAUSE_WRITERS: &str =
    "Pause the writers to the target until the publication has succeeded. The operator continues by itself.";
const AWAIT_THE_CHANGE: &str = "The operator continues by itself when that query has ended. If it changes a listed partition, build a new candidate afterwards.";

/// Writers to the candidate are waited for, writers to the target are a warning. One finding for each name and replica.
///
/// An insert that races an EXCHANGE can reach the target's materialized views twice or not at all, so then they are waited for too.
pub(super) fn findings(names: &Names, replicas: &[(String, &ReplicaActivity)]) -> Vec<Finding> {
    let writing_to = |name: &String| -> Vec<String> {
        let table = TableName { database: names.database.clone(), table: name.clone() };
        let inlets = Inlets::of(table.clone(), replicas.iter().map(|(_, its)| *its));
        replicas
            .iter()
            .filter_map(|(replica, its)| summary(&writers(its, &table, &inlets), replica))
            .collect()
    };
    let waits = writing_to(&names.candidate).into_iter().map(|who| {
        let message = format!("candidate: still being written by {who}");
        Rule::N2.waits(ErrorCode::CandidateNotConverged, message).remedied(remedies::CANDIDATE_WRITER)
    });
    let mut triggers = replicas.iter().flat_map(|(_, its)| &its.triggers);
    let view = triggers.find(|(table, _)| table.database == names.database && table.table == names.target);
    let view = view.filter(|_| !names.is_partial());
    let warnings = writing_to(&names.target).into_iter().map(|who| {
        let Some((_, TableName { database, table })) = view else {
            let replaced = match names.is_partial() {
                true => "a listed partition are not in the candidate",
                false => "the old table are not in the new one",
            };
            let message = format!("target: written by {who}; rows that reach {replaced}");
            return Rule::N3.warns(ErrorCode::DependentsPresent, message).remedied(remedies::TARGET_WRITER);
        };
        let message = format!(
            "target: written by {who}; a swap now could lose or double rows in materialized view {database}.{table}"
        );
        Rule::N3.waits(ErrorCode::DependentsPresent, message).remedied(PAUSE_WRITERS)
    });
    waits.chain(warnings).collect()
}

/// a statement that changes the target's rows takes its block number when it starts, which can be before the candidate was
/// created. Nothing shows it as a later write until it commits, and the block numbers that T-6 compares may never do.
pub(crate) fn running_change(names: &Names, answer: &ActivityAnswer) -> Option<Finding> {
    let target = TableName { database: names.database.clone(), table: names.target.clone() };
    let queries = answer.replicas.iter().flat_map(|replica| &replica.queries);
    let id = queries.filter(|query| changes_rows_of(query, &target)).map(|query| &query.id).min()?;
    let message = format!(
        "target: query {} is changing rows of {}, and the operator cannot tell in which partitions until it has ended",
        printable(id, ID_BYTES_MAX),
        names.target
    );
    Some(Rule::X6.waits(ErrorCode::DependentsPresent, message).remedied(AWAIT_THE_CHANGE))
}

/// Sorted, so that the same writers give the same message at each reconcile.
fn writers(its: &ReplicaActivity, table: &TableName, inlets: &Inlets) -> BTreeSet<String> {
    let way = |inlet: &TableName| match inlet == table {
        true => String::new(),
        false => format!(" through {}.{}", inlet.database, inlet.table),
    };
    let running = its.queries.iter().filter_map(|query| {
        let way = way(inlets.entered_by(query)?);
        let user =
            if query.user.is_empty() { "the server".to_owned() } else { format!("user {}", query.user) };
        Some(format!("query {} of {user}{way}", printable(&query.id, ID_BYTES_MAX)))
    });
    let queued = its.queued.iter().filter_map(|insert| {
        Some(format!(
            "pending asynchronous insert {}{}",
            printable(&insert.id, ID_BYTES_MAX),
            way(inlets.named(&insert.table)?)
        ))
    });
    let holding = its.holding.iter().filter(|holder| inlets.has(holder));
    let holding = holding.map(|holder| format!("rows waiting in {}.{}", holder.database, holder.table));
    let recent = its.just_written.contains(table).then(|| "an insert a moment ago".to_owned());
    let writers: BTreeSet<String> = running.chain(queued).chain(holding).collect();
    if writers.is_empty() { recent.into_iter().collect() } else { writers }
}

fn summary(writers: &BTreeSet<String>, replica: &str) -> Option<String> {
    let first = writers.first()?;
    Some(match writers.len() - 1 {
        0 => format!("{first} on {replica}"),
        more => format!("{first} and {more} more on {replica}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::activity::QueuedInsert;
    use crate::types::finding::Severity;
    use crate::types::identity::ServerUuid;

    // proves: N-3
    #[test]
    fn only_a_view_of_the_target_itself_makes_its_writers_waited_for() {
        let names = Names::new("c", "db", "t", "t__pub_1").expect("good names");
        let name = |database: &str, table: &str| TableName { database: database.into(), table: table.into() };
        for (source, severity) in [
            (name("db", "t"), Severity::Wait),
            (name("db", "other"), Severity::Warn),
            (name("other", "t"), Severity::Warn),
        ] {
            let server = ServerUuid::parse("00000000-0000-0000-0000-000000000001").expect("a UUID");
            let mut its = ReplicaActivity::idle(server);
            its.queued.push(QueuedInsert { table: name("db", "t"), id: "q".into() });
            its.triggers.push((source.clone(), name("db", "view")));
            let found = findings(&names, &[("h1".into(), &its)]);
            assert_eq!(Vec::from_iter(found.iter().map(|it| it.severity)), [severity], "{source:?}");
        }
    }
}
