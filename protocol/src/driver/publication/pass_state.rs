//! What the stages of a pass share: the request, the record as it was last seen, and the report so far.

use super::record_read::{self, StoredRead};
use super::{End, Memory, PortCall, Progress, Report, Retries, SetConflicts, Tick};
use crate::authority::control_table::ControlTableSeen;
use crate::authority::read::AuthorityRead;
use crate::driver::due::Upkeep;
use crate::driver::intent::Intent;
use crate::driver::publication::admit::Admission;
use crate::driver::publication::admit::placement::Placed;
use crate::driver::publication::admit::upkeep::Chores;
use crate::driver::publication::dispatch::delay::Delay;
use crate::driver::publication::in_set::gates::InSet;
use crate::driver::publication::observe::Observed;
use crate::observation::inventory::Inventory;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk, Scope};
use crate::record::{Extension, StoredRecord};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::{CorrelationToken, ServerUuid};
use crate::types::rule::Rule;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Pass {
    pub(crate) intent: Intent,
    /// The pass serves no publication, and does what is due.
    pub(super) upkeep: Option<Upkeep>,
    pub(super) memory: Memory,
    pub(crate) retries: Retries,
    /// The record that the next write replaces.
    pub(super) seen_record: Option<StoredRecord>,
    /// Of the last read or write, even if the pass does not go on with that record. The conclusion shows it.
    pub(crate) extension: Extension,
    /// The server to write to: one that answered in this pass.
    pub(super) server: Option<ServerUuid>,
    /// The control table on each replica, as the last read of the record showed it (B-5).
    pub(super) control_tables: Vec<(ServerUuid, ControlTableSeen)>,
    pub(super) dispatched: u32,
    pub(crate) admission: Admission,
    pub(crate) chores: Chores,
    pub(super) placed: Placed,
    pub(super) observed: Observed,
    pub(super) delay: Delay,
    pub(crate) set: InSet,
    pub(crate) report: Report,
    pub(crate) conflicts: SetConflicts,
    pub(crate) repair: Progress,
    /// Verified writes that are not phases of the publication.
    pub(crate) move_writes: usize,
}

impl Pass {
    pub(super) fn new(intent: Intent, memory: Memory) -> Self {
        Self {
            intent,
            upkeep: None,
            memory,
            retries: Retries::default(),
            seen_record: None,
            extension: Extension::default(),
            server: None,
            control_tables: Vec::new(),
            dispatched: 0,
            admission: Admission::default(),
            chores: Chores::default(),
            placed: Placed::default(),
            observed: Observed::default(),
            delay: Delay::default(),
            set: InSet::default(),
            report: Report::of_nothing(End::Waiting, Vec::new()),
            conflicts: SetConflicts::default(),
            repair: Progress::default(),
            move_writes: 0,
        }
    }

    pub(super) fn gives_up(&self) -> bool {
        self.intent.deleted || self.intent.deadline_passed
    }

    /// The platform allows no statement now.
    pub(super) fn is_forbidden(&self) -> bool {
        self.intent.suspended || self.intent.denied.is_some()
    }

    /// The record's owner is an object of another Kubernetes cluster.
    pub(crate) fn is_foreign(&self, stored: &StoredRecord) -> bool {
        stored.record.payload.owner.kube_uid != self.intent.owner.kube_uid
    }

    /// The tables whose records must be held while this one is published (U-3). Known once it has passed its checks.
    pub(crate) fn guests(&self) -> Vec<TableName> {
        self.intent.terms.guests.iter().chain(&self.admission.guests).cloned().collect()
    }

    pub(super) fn ask(&self, names: Vec<String>) -> ReplicasAsk {
        ReplicasAsk {
            scope: Scope::Each,
            cluster: self.intent.names.cluster.clone(),
            database: self.intent.names.database.clone(),
            names,
            health_of: None,
            count_of: None,
        }
    }

    pub(super) fn ask_with_health(&self, names: Vec<String>) -> ReplicasAsk {
        ReplicasAsk { health_of: Some(self.intent.names.target.clone()), ..self.ask(names) }
    }

    /// The call that looks for these statements in the DDL queue, on any server.
    pub(super) fn scan(&self, tokens: Vec<CorrelationToken>) -> PortCall {
        PortCall::Scan { cluster: self.intent.names.cluster.clone(), tokens, server: None }
    }

    pub(super) fn inventory(&self, answer: &ReplicasAnswer) -> Result<Inventory, Finding> {
        crate::admission::inventory(
            &self.intent.names.cluster,
            self.intent.declared_internal_replication,
            answer,
        )
    }

    /// How a finding about a `Replicated` database begins.
    pub(crate) fn subject(&self) -> String {
        format!("database: {}", self.intent.names.database)
    }

    pub(super) fn judge(&mut self, read: &AuthorityRead, tick: &Tick) -> Result<StoredRead, Finding> {
        let found = record_read::read_record_at(&self.intent, read, &mut self.memory, tick.now)?;
        let record = found.stored.as_ref().map(|stored| &stored.record);
        self.server = Some(found.server.clone());
        self.control_tables.clone_from(&found.control_tables);
        self.extension = record.map(|record| record.extension.clone()).unwrap_or_default();
        self.set.note(found.stored.as_ref());
        self.retries.refused.take_if(|(refusal, _)| !record.is_some_and(|record| refusal.is_open_in(record)));
        Ok(found)
    }

    pub(super) fn note_written(&mut self, stored: &StoredRecord) {
        self.extension.clone_from(&stored.record.extension);
        self.seen_record = Some(stored.clone());
        self.set.note(Some(stored));
    }

    /// The wait counts from this observer's first read of the version (D-5).
    pub(crate) fn remember(&mut self, stored: &StoredRecord, tick: &Tick) {
        if self.memory.seen.is_none_or(|(version, _)| version != stored.version) {
            self.memory.seen = Some((stored.version, tick.now.boot_ms));
            self.memory.attempt = 0;
            self.memory.trouble_since = None;
        }
    }

    pub(super) fn note_versions(&mut self, answer: &ReplicasAnswer) {
        let version = |m: &ReplicaAnswer| (m.server_uuid.clone(), m.server_version.clone());
        self.report.server_versions.extend(answer.replicas.iter().map(version));
    }

    /// The latest writers replace those seen at admission. They come first, because a status cuts long lists.
    pub(crate) fn note_writers(&mut self, warnings: Vec<Finding>) {
        if !warnings.is_empty() {
            self.report.warnings.retain(|warning| !warning.is_about(Rule::N3) && !warnings.contains(warning));
            self.report.warnings.splice(..0, warnings);
        }
    }

    /// For the model checker: states that differ only in what a later report would say are one state.
    #[cfg(test)]
    pub(crate) fn forget_what_only_reports_show(
        &mut self,
    ) -> Option<crate::strategy::exchange::classify::Classification> {
        let report = std::mem::replace(&mut self.report, Report::of_nothing(End::Waiting, Vec::new()));
        self.report.target = report.target;
        self.report.candidate = report.candidate;
        self.observed.queue_evidence = None;
        self.admission.listed = None;
        self.chores.fenced = None;
        self.move_writes = 0;
        self.repair = Progress::default();
        self.retries.keep_only_the_refusal();
        report.class
    }
}
