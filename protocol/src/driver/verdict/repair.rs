//! Applies a `Finish` or `Revert` verdict, and finds what a person should know before giving one.

use super::{Outcome, Ports, RecordName, already_applied, inspect, no_record, store, wait};
use crate::admission::checks::ContentAnswer;
use crate::admission::revalidation::Revalidation;
use crate::admission::{Terms, activity, new_table};
use crate::driver::Memory;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Processes};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::Direction;
use crate::strategy::repair::{is_ordered_by_set, places};
use crate::types::finding::{Finding, Severity};
use crate::types::limits::Deadlines;
use crate::types::rule::Rule;
use crate::verdict::Inspection;
use crate::verdict::repair::{RepairVerdict, held, judge};

/// Like [`super::pass`]. [`Outcome::Applied`] means that the direction is stored, not that the repair is done.
pub async fn pass_repair<C: ControlTable, K: Catalog, D: Ddl, P: Processes, E: Environment>(
    name: &RecordName,
    verdict: &RepairVerdict,
    deadlines: Deadlines,
    memory: &mut Memory,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome {
    let afresh = match inspect(name, deadlines, memory, ports).await {
        Ok(Some(found)) => found,
        Ok(None) => return no_record(),
        Err(finding) => return wait(finding, memory),
    };
    if let Some(outcome) = already_applied(&afresh.stored, &verdict.uid) {
        return outcome;
    }
    let is_for_set = afresh.stored.record.is_held_by_set() && !is_ordered_by_set(&afresh.stored.record);
    if verdict.direction == Direction::Revert && is_for_set {
        return super::set::revert(name, verdict, &afresh, memory, ports).await;
    }
    let now = ports.environment.now();
    store(&afresh, judge(verdict, &afresh, now), now, memory, ports.control).await
}

/// The writers of the new table, and where it misses convergence, `rows` or what was checked. A `Finish` verdict accepts all of that.
///
/// Empty if every replica serves the new table already, or if a verdict would be refused anyway.
pub async fn differences<K: Catalog>(name: &RecordName, afresh: &Inspection, catalog: &K) -> Vec<Finding> {
    let record = &afresh.stored.record;
    let held = held(afresh).unwrap_or_default();
    if held.iter().all(|holding| holding.serves_new) {
        return Vec::new();
    }
    let names = &record.payload.names;
    let mut findings = activity::judge(names, &record.cluster(), &catalog.activity().await);
    findings.retain(|finding| finding.severity != Severity::Warn && !finding.is_about(Rule::N3));
    let (places, mut all) = (places(names, &held), ReplicasAnswer::default());
    for place in &places {
        let mut answer = catalog.replicas(&place.ask(names)).await;
        record.narrow(&mut answer);
        place.collect(names, &answer, &mut all);
    }
    let terms = Terms::unguarded();
    let mut found = new_table::judge(record, name.declared_internal_replication, &terms, &all);
    if found == Revalidation::Holds && record.extension.checked.is_some() {
        let mut contents = ContentAnswer::default();
        for place in &places {
            let answer = catalog.contents(&place.content_ask(names, &terms.checks)).await;
            place.collect_contents(&answer, &mut contents);
        }
        found = new_table::judge_content(record, &terms.checks, &contents);
    }
    match found {
        Revalidation::Holds => {}
        Revalidation::Changed(finding) | Revalidation::Unreadable(finding) => findings.push(finding),
    }
    findings
}
