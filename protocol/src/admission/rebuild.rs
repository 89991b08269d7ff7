//! Checks what a rebuild adds to the admission and the last check of its publication (Y-5, Y-6).

use crate::admission::Terms;
use crate::admission::preflight::PreflightAnswer;
use crate::authority::read::AuthorityRead;
use crate::observation::rebuild::{Both, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::record::rebuild::{Rebuild, Rebuilt, Stage};
use crate::record::{Extension, Owner};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::limits::RETAIN_SECONDS_DEFAULT;
use crate::types::rule::Rule;

/// The rebuild that a publication belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Gate {
    uid: String,
    /// None until it is read, and if it does not name this publication.
    record: Option<Box<Rebuild>>,
}

impl Terms {
    /// Makes these the terms of a rebuild's publication. It is refused until [`Self::read_rebuild`] has found the record.
    pub fn for_rebuild(&mut self, uid: String) {
        self.rebuild = Some(Gate { uid, record: None });
        (self.automatic_repair, self.allow_empty_shards, self.refuses_stale) = (true, true, false);
        self.retention.seconds.get_or_insert(RETAIN_SECONDS_DEFAULT);
        self.retention.by_default = false;
    }

    /// Takes the rebuild's record from the newest answer. An old one does no harm, because the last check reads it again.
    pub fn read_rebuild(
        &mut self,
        owner: &Owner,
        names: &Names,
        read: &AuthorityRead,
    ) -> Result<(), Finding> {
        let Some(gate) = &mut self.rebuild else { return Ok(()) };
        if let Some(unread) = read_failures(&read.failures).filter(|_| read.rows.is_empty()) {
            return Err(unread);
        }
        let newest = read.rows.iter().filter_map(|(_, row)| row.as_ref()).max_by_key(|row| row.version);
        let record = newest.map(|found| Rebuild::decode(&found.row)).transpose()?;
        let is_own = |it: &Rebuild| {
            (&it.owner.uid, &it.owner.namespace, &it.publication, &it.names)
                == (&gate.uid, &owner.namespace, &owner.name, names)
        };
        gate.record = record.filter(is_own).map(Box::new);
        // The candidate of a union has the rows of every plain copy, and the rebuild has checked its Keeper paths (Y-21).
        self.unreplicated_targets |= gate.record.as_ref().is_some_and(|it| it.flow.origin.unites_copies());
        self.checks.rebuild = gate.record.as_deref().map(Rebuild::binding);
        Ok(())
    }

    /// The rebuild is still writing to the candidate, so its writers and its convergence say nothing yet.
    pub(crate) fn is_filling(&self) -> bool {
        self.rebuild.as_ref().is_some_and(|gate| gate.stage() != Some(Stage::Sealed))
    }

    /// The rebuild's copy has not caught up yet.
    pub(crate) fn is_copying(&self) -> bool {
        matches!(self.rebuild.as_ref().and_then(Gate::stage), Some(Stage::Pending | Stage::Copying))
    }
}

impl Gate {
    fn stage(&self) -> Option<Stage> {
        self.record.as_ref().filter(|it| it.ending.is_none()).map(|it| it.stage)
    }

    /// The views that get another query at the switch (Y-22).
    pub(crate) fn changed_views(&self) -> impl Iterator<Item = TableName> {
        self.record.iter().flat_map(|it| it.query_changes()).map(|change| change.view.clone())
    }

    pub(crate) fn ended(&self) -> Option<Finding> {
        let message = "rebuild: the TableRebuild has ended without a switch, or this is not its publication";
        self.stage().is_none().then(|| Rule::Y7.blocks(ErrorCode::Superseded, message))
    }

    /// Checks would judge a table that is only partly filled.
    pub(crate) fn unproved(&self) -> Option<Finding> {
        let copies = matches!(self.stage(), Some(Stage::Pending | Stage::Copying));
        copies.then(|| {
            Rule::Y2
                .waits(ErrorCode::CandidateNotConverged, "rebuild: waiting for the copy")
                .because(FindingCause::AwaitsCopy)
        })
    }

    pub(crate) fn sealed(&self) -> Result<Rebuilt, Finding> {
        let sealed = self.record.as_deref().filter(|it| it.ending.is_none() && it.is_sealed());
        sealed.map(Rebuild::rebuilt).ok_or_else(unpaused)
    }
}

fn unpaused() -> Finding {
    Rule::Y4
        .waits(ErrorCode::CandidateNotConverged, "rebuild: ready, and waiting for the pause of the writers")
        .because(FindingCause::AwaitsPause)
}

/// A rebuild switches one table, and a reference would make it a set.
pub(crate) fn referenced() -> Finding {
    let message = "target: it has references, or another table refers to it; remove them before a rebuild";
    Rule::Y1.blocks(ErrorCode::UnsupportedTopology, message)
}

/// Outside of its rebuild, a marked table would refuse inserts, or may have only some of its rows (Y-6).
pub(crate) fn marked(names: &Names, facts: &PreflightAnswer) -> Option<Finding> {
    let tables = facts.replicas.iter().flat_map(|its| &its.definitions);
    let mut own = tables.filter(|it| it.name.database == names.database && it.name.table == names.candidate);
    // A source of partitions takes no insert after its publication, so a delay that it has copied does no harm.
    let delay = (!names.is_partial()).then_some(Mark::DelayAlways);
    let marks = Vec::from_iter(Mark::OF_A_REBUILD.into_iter().chain(delay));
    let mark = own.find_map(|it| marks.iter().find(|mark| mark.is_in(&it.create_query)))?;
    if *mark == Mark::DelayAlways {
        let settings = Mark::OF_A_DELAY.map(Mark::setting).join(", ");
        let message = format!(
            "candidate: {} has copied the settings that delay inserts; on every replica, RESET SETTING {settings}",
            names.candidate
        );
        return Some(Rule::T6.blocks(ErrorCode::CandidateInvalid, message));
    }
    let message = format!(
        "candidate: {} has {}, which a rebuild has set; let the rebuild end, or reset that setting on every replica",
        names.candidate,
        mark.text()
    );
    Some(Rule::Y6.blocks(ErrorCode::CandidateInvalid, message))
}

/// The last check. Every replica must read the sealed record, because the one that wrote `Prepared` cannot miss an earlier end of the
/// pause. A later one finds `Prepared`, and releases it (Y-7).
pub(crate) fn still_sealed(extension: &Extension, read: &AuthorityRead) -> Result<Rebuild, Finding> {
    read_failures(&read.failures).map_or(Ok(()), Err)?;
    let is_sealed = |it: &Rebuild| it.is_sealed() && Some(&it.rebuilt()) == extension.rebuild.as_deref();
    let mut each =
        read.rows.iter().map(|(_, row)| Rebuild::decode(&row.as_ref()?.row).ok().filter(is_sealed));
    // A record can take megabytes, so only the last one is kept.
    each.try_fold(None, |_, sealed| sealed.map(Some)).flatten().ok_or_else(unpaused)
}

/// Both tables are paused on every server, and are what the proof has compared (Y-8).
pub(crate) fn unchanged(record: &Rebuild, snapshot: &TableSnapshot) -> Result<(), Finding> {
    read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
    let names = &record.names;
    for server in &snapshot.servers {
        let table = |name: &String| server.table(&names.database, name);
        let is_sealed = table(&names.target).zip(table(&names.candidate)).is_some_and(|(old, new)| {
            let tables = Both { old, new };
            let group =
                record.groups.iter().find(|group| group.tables == tables.map(|it| server.group_of(it)));
            let sealed = group.and_then(|group| group.sealed.as_ref()).map(|seal| seal.versions);
            [old, new].iter().all(|table| table.has(Mark::Pause) && !table.parts.mutating)
                && tables.map(Table::definition) == record.definitions
                && sealed == Some(tables.map(|table| table.parts.version(record.counted)))
        });
        if !is_sealed {
            let message =
                format!("rebuild: the target or the candidate changed on {} during the pause", server.label);
            return Err(Rule::Y8.waits(ErrorCode::IdentityDrift, message));
        }
    }
    Ok(())
}
