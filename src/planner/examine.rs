//! Runs the operator's admission for `plan`. No port that writes is ever called here.

use super::assemble::Seen;
use super::{checks, logs, rollups};
use crate::api::{IMPORT_INFIX, PlanMode};
use crate::clickhouse::{Authority, ReplicaCatalog};
use crate::cluster_access::checks::Runner;
use crate::cluster_access::owner;
use crate::presentation::audit::AuditView;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::checks::CheckTerms;
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::examination::{Facts, Preview, Read, Topic, preview};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::{Catalog, ControlTable};
use publication_protocol::driver::{Review, Standing};
use publication_protocol::observation::database::LogEntries;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::phase::Phase;
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use tokio::sync::Mutex;

/// One publication, and what has been read for it.
pub(super) struct Examiner {
    intent: Intent,
    in_set: bool,
    mode: PlanMode,
    runner: Runner,
    /// None if the cluster has no control table yet. The tables are judged all the same.
    record: Option<AuthorityRead>,
    owner_gone: Option<bool>,
    facts: Facts,
    notes: Vec<Note>,
}

impl Examiner {
    pub(super) fn new(intent: Intent, in_set: bool, mode: PlanMode, runner: Runner) -> Self {
        let (facts, notes) = (Facts::default(), Vec::new());
        Self { intent, in_set, mode, runner, record: None, owner_gone: None, facts, notes }
    }

    /// Reads the target's Keeper record, and asks whether the owner of a `Prepared` one still exists (C-11).
    pub(super) async fn read_record(&mut self) {
        let control = Authority::new(Arc::clone(&self.runner.connection));
        self.record = Some(control.read_all(&self.intent.key().to_string()).await);
        if let Review { standing: Standing::Held, stored: Some(stored), .. } = self.preview().review
            && stored.record.phase == Phase::Prepared
            && stored.record.payload.owner.kube_uid == self.intent.owner.kube_uid
        {
            let found = owner::find(&self.runner.client, &stored.record.payload.owner).await;
            self.owner_gone = found.ok().map(|object| object.is_none());
        }
    }

    /// Adds every finding to `seen`, and the results of the checks.
    pub(super) async fn examine(mut self, seen: &mut Seen, scan_turn: &Mutex<()>) {
        let skips = self.mode == PlanMode::SkipChecks && self.intent.terms.checks.apply();
        if skips {
            self.intent.terms.checks = CheckTerms::default();
        }
        let mut found = self.read_all().await;
        if let (Some(audit), PlanMode::Full) = (&found.examined.audit, self.mode) {
            self.intent.terms.checks.measured = Some(checks::measure(&self.runner, audit, scan_turn).await);
            self.facts.forget_contents();
            found = self.read_all().await;
        }
        let Preview { review, examined, in_set } = found;
        let terms = &self.intent.terms.checks;
        seen.notes.append(&mut self.notes);
        // `checks::notes` words those of the audit.
        let is_new =
            |finding: &&Finding| examined.audit.iter().all(|audit| !audit.findings.contains(finding));
        for (topic, findings) in &examined.against {
            seen.notes.extend(findings.iter().filter(is_new).map(|it| Note::of(it, is_unread(*topic, it))));
        }
        seen.notes.extend(checks::notes(&examined, terms, self.mode));
        if self.mode == PlanMode::BeforeLoad {
            let missing = logs::finding(&self.runner.connection, &self.intent, &examined.holders).await;
            seen.notes.extend(missing.map(|finding| Note::of(&finding, false)));
        }
        if skips && review.bound.is_some() {
            let message = "plan did not look at checks and approval, because of --skip-checks";
            seen.notes.push(Note::plain(Level::Warn, Rule::R1.id(), message.to_owned()));
        }
        seen.audit =
            if self.mode == PlanMode::Full { checks::view(&examined, terms) } else { AuditView::default() };
        seen.audit.rollups = rollups::listed(&examined);
        // The other tables of a set decide which of them are computed.
        if !examined.links.is_empty() && !self.in_set && self.record.is_some() {
            seen.notes.extend(rollups::objection(&self.runner, &self.intent, &examined).await);
        }
        if let (Some(facts), Some(database), Some(subject)) =
            (&mut self.facts.preflight, &self.facts.database, &examined.subject)
            && self.mode != PlanMode::BeforeLoad
        {
            facts.backlog = database.backlog(&subject.inventory).unwrap_or_default();
        }
        if self.record.is_some() {
            seen.review = Some(review);
        } else if examined.holders.failures.is_empty() {
            seen.notes.extend(review.findings.iter().map(|finding| Note::of(finding, false)));
        }
        (seen.names, seen.answer) = (Some(examined.names), Some(examined.holders));
        (seen.subject, seen.facts, seen.read) = (examined.subject, self.facts.preflight, self.record);
        (seen.in_set, seen.terms) = (in_set, self.intent.terms);
    }

    fn preview(&self) -> Preview {
        let record = (self.record.as_ref(), self.owner_gone);
        preview(&self.intent, self.in_set, record, &self.facts)
    }

    /// Performs reads until no step of admission needs one.
    async fn read_all(&mut self) -> Preview {
        loop {
            let mut found = self.preview();
            if found.examined.needs.is_empty() {
                return found;
            }
            self.read(found.examined.needs.remove(0)).await;
        }
    }

    /// Unlike the operator, `plan` also reads what a statement would wait behind. That is slow, and will differ after a load.
    async fn read(&mut self, mut read: Read) {
        let connection = || Arc::clone(&self.runner.connection);
        let (control, catalog) = (Authority::new(connection()), ReplicaCatalog::new(connection()));
        match &mut read {
            Read::Database(ask) => ask.entries = LogEntries::Unfinished,
            Read::Preflight(ask) => {
                // An import plans hundreds of tables, and has just filled the queue itself.
                let is_import = self.intent.names.candidate.contains(IMPORT_INFIX);
                ask.backlog =
                    self.mode != PlanMode::BeforeLoad && !is_import && self.facts.database.is_none();
                let activity = self.facts.activity.insert(catalog.activity().await);
                // One note for each endpoint, as for every other read.
                for (endpoint, failure) in activity.failures.drain(..) {
                    let finding = read_failure(&endpoint, failure);
                    self.notes.push(Note::of(&finding, finding.severity == Severity::Wait));
                }
            }
            _ => {}
        }
        self.facts.add(read.perform(&control, &catalog).await);
    }
}

/// Whether a finding says only that a read gave no result.
fn is_unread(topic: Topic, finding: &Finding) -> bool {
    match topic {
        Topic::Age | Topic::CandidateName | Topic::Partitions => finding.is_about(Rule::B2),
        Topic::Distribution => finding.severity == Severity::Wait,
        _ => false,
    }
}
