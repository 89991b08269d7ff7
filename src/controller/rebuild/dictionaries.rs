//! N-9: a rebuild succeeds only after its publication, which waits until the dictionaries that read the target have reloaded.

use super::Context;
use super::reconcile::readiness;
use crate::api::TableRebuild;
use crate::cluster_access::rebuild::{self, cluster_of};
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::rebuild::{Readiness, Report, View};
use publication_protocol::record::rebuild::{Ending, Stage};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::remedies::STALE_DICTIONARY;
use publication_protocol::types::rule::Rule;

/// Each look reads only the cache.
const AGAIN_MS: u64 = 1_000;

/// Whether the record has ended with a switch, and with no fault.
pub(super) fn has_switched(view: &View) -> bool {
    let ending = view.record.as_ref().filter(|it| it.stage == Stage::Ended).and_then(|it| it.ending.as_ref());
    ending.is_some_and(|ending| matches!(ending, Ending::Switched { .. }) && ending.finding().is_none())
}

/// The report to go by instead, while the publication of a rebuild that is over has not ended.
pub(super) fn awaited(object: &TableRebuild, ctx: &Context, view: &View, report: &Report) -> Option<Report> {
    if *report != Report::Over || !has_switched(view) || object.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let publication = ctx.shared.caches.publications.get(&ObjectRef::from_obj(&rebuild::publication(object)));
    let publication = publication.filter(|it| !it.is_finished())?;
    let why = match readiness(Some(&publication)) {
        Readiness::Objects(why) if why.is_about(Rule::N9) => Some(why.remedied(STALE_DICTIONARY)),
        _ => None,
    };
    Some(Report::Again(AGAIN_MS, why))
}

/// Holds a new rebuild back while an earlier one of its target waits like that. After a restart, that one needs its record.
pub(super) fn earlier_rebuild(object: &TableRebuild, ctx: &Context) -> Option<Finding> {
    let target = |it: &TableRebuild| (cluster_of(it), it.spec.database.clone(), it.spec.table().clone());
    let waits = |it: &TableRebuild| {
        it.status
            .as_ref()
            .is_some_and(|status| status.retained_table.is_some() && status.completion_time.is_none())
    };
    if object.status.as_ref().is_some_and(|status| status.publication.is_some()) {
        return None;
    }
    let all = ctx.rebuilds.state();
    let earlier =
        all.iter().find(|it| it.uid() != object.uid() && waits(it) && target(it) == target(object))?;
    let message = format!(
        "waiting for TableRebuild {}/{} of this table, which has switched, to end or to be deleted",
        earlier.namespace().unwrap_or_default(),
        earlier.name_any()
    );
    Some(Rule::Y3.waits(ErrorCode::AuthorityConflict, message))
}
