//! N-2, N-3: follows every write in flight through forwarding tables and materialized views to the two names.

use super::{MemberActivity, destination};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// Clients choose query ids, and a long one must not push the replica's name out of a status message.
const ID_BYTES_MAX: usize = 80;

const PAUSE_WRITERS: &str =
    "Pause the writers to the target until the publication has succeeded. The operator continues by itself.";

/// Rows inserted into the first table reach the second.
type Routes = BTreeSet<(TableName, TableName)>;

/// Writers to the candidate are waited for, writers to the target are a warning. One finding for each name and replica.
///
/// An insert that races an EXCHANGE can reach the target's materialized views twice or not at all, so then they are waited for too.
pub(super) fn findings(names: &Names, members: &[(String, &MemberActivity)]) -> Vec<Finding> {
    let routes = routes(members);
    let writing_to = |name: &String| -> Vec<String> {
        let table = TableName { database: names.database.clone(), table: name.clone() };
        let inlets = inlets(&table, &routes);
        members.iter().filter_map(|(member, its)| summary(&writers(its, &table, &inlets), member)).collect()
    };
    let waits = writing_to(&names.candidate).into_iter().map(|who| {
        let message = format!("candidate: still being written by {who}");
        Rule::N2.waits(ErrorCode::CandidateNotConverged, message).remedied(remedies::CANDIDATE_WRITER)
    });
    let mut triggers = members.iter().flat_map(|(_, its)| &its.triggers);
    let view = triggers.find(|(table, _)| table.database == names.database && table.table == names.target);
    let view = view.filter(|_| !names.is_partial());
    let warnings = writing_to(&names.target).into_iter().map(|who| {
        let Some((_, TableName { database, table })) = view else {
            let message = format!("target: written by {who}; rows that reach the old table are dropped with it");
            return Rule::N3.warns(ErrorCode::DependentsPresent, message).remedied(remedies::TARGET_WRITER);
        };
        let message = format!(
            "target: written by {who}; a swap now could lose or double rows in materialized view {database}.{table}"
        );
        Rule::N3.waits(ErrorCode::DependentsPresent, message).remedied(PAUSE_WRITERS)
    });
    waits.chain(warnings).collect()
}

/// Of all members together: a Distributed table on one replica can feed a view that only another replica has.
fn routes(members: &[(String, &MemberActivity)]) -> Routes {
    let mut routes = Routes::new();
    for (_, its) in members {
        routes.extend(its.triggers.iter().cloned());
        routes.extend(
            its.forwarders.iter().filter_map(|f| Some((f.name.clone(), destination::of_forwarder(f)?))),
        );
    }
    routes
}

/// The table itself and every table whose inserts end up in it.
fn inlets<'a>(table: &'a TableName, routes: &'a Routes) -> BTreeSet<&'a TableName> {
    let (mut found, mut open) = (BTreeSet::new(), vec![table]);
    while let Some(next) = open.pop() {
        if found.insert(next) {
            open.extend(routes.iter().filter(|(_, to)| may_be(to, next)).map(|(from, _)| from));
        }
    }
    found
}

fn may_be(destination: &TableName, table: &TableName) -> bool {
    destination.table == table.table
        && (destination.database.is_empty() || destination.database == table.database)
}

/// Sorted, so that the same writers give the same message at each reconcile.
fn writers(its: &MemberActivity, table: &TableName, inlets: &BTreeSet<&TableName>) -> BTreeSet<String> {
    let way = |to: &TableName| {
        let inlet = inlets.iter().find(|inlet| may_be(to, inlet))?;
        Some(if *inlet == table {
            String::new()
        } else {
            format!(" through {}.{}", inlet.database, inlet.table)
        })
    };
    let running = its.queries.iter().filter_map(|query| {
        let way = destination::of_query(query).iter().find_map(way)?;
        let user =
            if query.user.is_empty() { "the server".to_owned() } else { format!("user {}", query.user) };
        Some(format!("query {} of {user}{way}", printable(&query.id, ID_BYTES_MAX)))
    });
    let queued = its.queued.iter().filter_map(|insert| {
        Some(format!(
            "pending asynchronous insert {}{}",
            printable(&insert.id, ID_BYTES_MAX),
            way(&insert.table)?
        ))
    });
    let holding = its.holding.iter().filter(|holder| inlets.contains(holder));
    let holding = holding.map(|holder| format!("rows waiting in {}.{}", holder.database, holder.table));
    let recent = its.just_written.contains(table).then(|| "an insert a moment ago".to_owned());
    let writers: BTreeSet<String> = running.chain(queued).chain(holding).collect();
    if writers.is_empty() { recent.into_iter().collect() } else { writers }
}

fn summary(writers: &BTreeSet<String>, member: &str) -> Option<String> {
    let first = writers.first()?;
    Some(match writers.len() - 1 {
        0 => format!("{first} on {member}"),
        more => format!("{first} and {more} more on {member}"),
    })
}
