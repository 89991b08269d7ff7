//! Finds out whether the publication of a rebuild has sent its EXCHANGE, and keeps it from doing so once the pause ends (Y-7).

use super::port::Statements;
use super::run::Run;
use super::stop::Step;
use crate::driver::cas;
use crate::driver::intent::{invariant, release};
use crate::record::rebuild::Ending;
use crate::record::{self, Record, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::identity::target_key;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// What the target's record says of the rebuild's publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// It has dispatched nothing that can take effect.
    Unchanged,
    /// An EXCHANGE can still arrive, or the old table is not retired yet.
    Dispatched,
    Switched,
    /// A verdict has ended it with the old table as the target.
    Abandoned,
}

/// Also gives the target's record, if the publication holds it as `Prepared`.
pub(super) async fn read_fate(run: &Run<'_, impl Statements>) -> Step<(Fate, Option<StoredRecord>)> {
    if matches!(run.record.ending, Some(Ending::Switched { .. })) {
        return Ok((Fate::Switched, None));
    }
    let names = &run.record.names;
    let key = target_key(run.request.root, &names.cluster, &names.database, &names.target);
    let Some(found) = run.journal.read(&key.to_string()).await? else { return Ok((Fate::Unchanged, None)) };
    let record = Record::decode(&found.row)
        .map_err(|error| Rule::C9.blocks(ErrorCode::AuthorityMalformed, error.to_string()))?;
    let is_own = record.extension.rebuild.as_ref().is_some_and(|it| it.uid == run.record.owner.uid);
    if is_own && record.phase == Phase::Prepared {
        return Ok((Fate::Unchanged, Some(StoredRecord { record, version: found.version })));
    }
    if is_own && !record.phase.is_final() {
        return Ok((Fate::Dispatched, None));
    }
    // Only a sealed rebuild can have been published.
    let was_sealed = run.record.has_begun() && run.record.groups.iter().all(|group| group.sealed.is_some());
    let history = record.recent_with_self(found.version);
    let ended = history
        .iter()
        .rfind(|it| was_sealed && it.candidate == names.candidate && it.ending != record::Ending::Released);
    let fate = |it: &record::Recent| {
        if it.ending == record::Ending::Completed { Fate::Switched } else { Fate::Abandoned }
    };
    Ok((ended.map_or(Fate::Unchanged, fate), None))
}

/// The record no longer says `Sealed`, so only a publication that is `Prepared` already could still dispatch (Y-7).
pub(super) async fn fence(run: &Run<'_, impl Statements>) -> Step<Fate> {
    let (fate, prepared) = read_fate(run).await?;
    if let Some(stored) = prepared {
        let now = run.port.now();
        let released = release(&stored, now).ok_or_else(invariant)?;
        cas::write(run.port.control(), run.journal.server(), Some(&stored), released, now).await?;
    }
    Ok(fate)
}
