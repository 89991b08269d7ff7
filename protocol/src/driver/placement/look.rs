//! V-1: the record as a pass has read or written it, and who the replicas are while some do not answer.

use super::{Goal, Request};
use crate::admission::inventory;
use crate::authority::control_table::{CONTROL_TABLE_NAME, ControlTableSeen, bound_to, is_of_root};
use crate::driver::examination::held_by;
use crate::driver::ports::{Catalog, ControlTable};
use crate::driver::verdict::RecordName;
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::Inventory;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::observation::unread::read_failures;
use crate::placement::{Aim, CopiesAnswer, ReplicaCopies, Subject, Survey};
use crate::record::{Owner, Placement, StoredRecord, Transition};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{CANDIDATE_INFIX, NameError, Names, Random, ServerUuid, is_inner_table};
use crate::types::rule::Rule;

/// The target's record, if it has one.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) stored: Option<StoredRecord>,
    /// A server that answered: the one to write to.
    pub(super) server: ServerUuid,
    pub(super) control_tables: Vec<(ServerUuid, ControlTableSeen)>,
}

impl Held {
    /// C-13: the replicas that answer must agree. A write is fenced by its version, so it need not wait for the others.
    pub(super) async fn read(name: &RecordName, control: &impl ControlTable) -> Result<Self, Finding> {
        let read = control.read_all(&name.key()).await;
        is_of_root(name.root, &read)?;
        let Some((server, first)) = read.rows.first() else {
            let nobody = || Rule::B2.waits(ErrorCode::EndpointUnavailable, "no replica responded");
            return Err(read_failures(&read.failures).unwrap_or_else(nobody));
        };
        if read.rows.iter().any(|(_, row)| row != first) {
            let message = "replicas returned different versions of the Keeper record; retrying";
            return Err(Rule::C13.waits(ErrorCode::AuthorityUnavailable, message));
        }
        let stored = first.as_ref().map(StoredRecord::decode).transpose();
        let stored =
            stored.map_err(|error| Rule::C9.blocks(ErrorCode::AuthorityMalformed, error.to_string()))?;
        Ok(Self { stored, server: server.clone(), control_tables: read.control_tables })
    }

    /// Whether somebody else has written the record since.
    pub(super) async fn has_moved(&self, name: &RecordName, control: &impl ControlTable) -> bool {
        Self::read(name, control).await.is_ok_and(|now| now.stored != self.stored)
    }

    pub(super) fn placement(&self) -> Option<&Placement> {
        self.stored.as_ref()?.record.extension.placement.as_deref()
    }

    pub(super) fn open(&self) -> Option<&Transition> {
        self.stored.as_ref()?.record.open_transition()
    }

    pub(super) fn is_open_for(&self, owner: &Owner) -> bool {
        self.open().is_some()
            && self.stored.as_ref().is_some_and(|stored| stored.record.payload.owner.uid == owner.uid)
    }

    /// The open transition's id, or one for the next.
    pub(super) fn operation(&self, name: &RecordName, random: &Random) -> Digest {
        match &self.stored {
            Some(stored) if self.open().is_some() => stored.record.operation,
            _ => Canonical::new("transition/v1").text(&name.key()).bytes(&random.0).digest(),
        }
    }

    /// V-1: which table to move, and where. A candidate's open transition is finished before anything else.
    pub(super) fn task(&self, request: &Request) -> Result<(Subject, Goal), Finding> {
        let RecordName { database, target, .. } = &request.stored;
        self.check_name(&request.stored)?;
        let open = self.open().map(|open| open.candidate.as_deref());
        let goal = match (&request.goal, open) {
            (Goal::End, _) | (Goal::Place { .. }, Some(None)) => request.goal.clone(),
            (_, Some(Some(candidate))) => Goal::Candidate(candidate.to_owned()),
            (goal, _) => match self.stored.as_ref().filter(|stored| !stored.record.phase.is_final()) {
                Some(stored) => return Err(held_by(stored)),
                None => goal.clone(),
            },
        };
        let candidate = match &goal {
            Goal::Candidate(candidate) => Some(candidate.as_str()),
            Goal::Place { .. } | Goal::End => open.flatten(),
        };
        Ok((Subject::new(database, target, candidate), goal))
    }

    fn check_name(&self, RecordName { cluster, database, target, .. }: &RecordName) -> Result<(), Finding> {
        let mut control = self.control_tables.iter().filter_map(|(_, seen)| seen.table.as_ref());
        let message = match Names::new(cluster, database, target, &format!("{target}{CANDIDATE_INFIX}0")) {
            Err(NameError::ReservedInfix) => {
                format!(
                    "table: {target} has the name of a candidate or a retired table; place its target instead"
                )
            }
            Err(NameError::TooLong { .. }) => {
                let message = "table: the name leaves no room for the suffix of a staging name; shorten it";
                return Err(Rule::A8.blocks(ErrorCode::NameTooLong, message));
            }
            Err(error) => error.to_string(),
            Ok(_) if target == CONTROL_TABLE_NAME && control.any(|table| table.database == *database) => {
                format!("table: {database}.{target} is the control table, which every replica needs")
            }
            Ok(_) if is_inner_table(target) => format!(
                "table: {target} is the inner table of a materialized view, which needs it on every replica; give the view a table of its own with TO"
            ),
            Ok(_) => return Ok(()),
        };
        Err(Rule::V1.blocks(ErrorCode::SpecInvalid, message))
    }

    /// B-2, B-5: while a replica is down, the record says who the replicas are. The control table must be bound to exactly them.
    pub(super) async fn look(
        &self,
        name: &RecordName,
        subject: &Subject,
        catalog: &impl Catalog,
    ) -> Result<(Inventory, CopiesAnswer), Finding> {
        let answer = catalog.copies(&subject.ask(&name.cluster)).await;
        let Some(unread) = read_failures(&answer.failures) else {
            let replicas =
                ReplicasAnswer { replicas: answer.replicas.iter().map(view).collect(), failures: vec![] };
            let now = inventory(&name.cluster, name.declared_internal_replication, &replicas)?;
            bound_to(&now, &self.control_tables)?;
            return Ok((now, answer));
        };
        if let Some((replica, _)) = answer.failures.iter().find(|(_, why)| *why == ReadFailure::AccessDenied)
        {
            let message = format!("{replica}: {}", super::outcome::LACKS_GRANT);
            return Err(Rule::V1.blocks(ErrorCode::AccessDenied, message));
        }
        let recorded = self.stored.as_ref().map(|stored| stored.record.cluster());
        let is_current = |known: &Inventory| {
            let is_known = |its: &ReplicaCopies| known.by_uuid(&its.server_uuid).is_some();
            bound_to(known, &self.control_tables).is_ok() && answer.replicas.iter().all(is_known)
        };
        let known = recorded.filter(|known| unread.severity == Severity::Wait && is_current(known));
        Ok((known.ok_or(unread)?, answer))
    }

    /// The transition as it is to be stored: the open one with today's aim, or a new one.
    pub(super) fn transition(&self, survey: &Survey<'_>, aim: &Aim) -> Transition {
        let inventory = survey.inventory;
        let serving = self.placement().map(|placement| placement.serving_in(inventory));
        let mut next = self.open().cloned().unwrap_or_else(|| {
            let had = serving.unwrap_or_else(|| inventory.replicas.iter().collect());
            let silent = had.into_iter().map(|replica| &replica.server_uuid).filter(|it| !survey.answers(it));
            let candidate = survey.subject.candidate.clone();
            Transition { candidate, involved: silent.cloned().collect(), ..Transition::default() }
        });
        let is_involved = |server: &&ServerUuid| {
            next.involved.contains(server) || aim.wanted.contains(server) || survey.has_tables(server)
        };
        let involved = inventory
            .replicas
            .iter()
            .map(|replica| &replica.server_uuid)
            .filter(is_involved)
            .cloned()
            .collect();
        next.lost.retain(|lost| inventory.by_uuid(&lost.server).is_some() && !survey.answers(&lost.server));
        Transition { wanted: aim.wanted.clone(), pinned: aim.pinned, involved, ..next }
    }
}

fn view(its: &ReplicaCopies) -> ReplicaAnswer {
    ReplicaAnswer {
        server_uuid: its.server_uuid.clone(),
        server_version: String::new(),
        view: its.view.clone(),
        database_engine: its.database_engine.clone(),
        tables: std::collections::BTreeMap::new(),
        health: None,
        count: None,
    }
}
