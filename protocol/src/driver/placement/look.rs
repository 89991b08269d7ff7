//! V-1: the record as a pass has read or written it, and who the members are while some do not answer.

use super::{Goal, Request};
use crate::admission::inventory;
use crate::authority::control_table::{FACADE_TABLE, FacadeSeen, bound_to, is_of_root};
use crate::driver::examination::held_by;
use crate::driver::ports::{Catalog, ControlTable};
use crate::driver::verdict::SlotName;
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::Inventory;
use crate::observation::members::{MemberAnswer, MembersAnswer};
use crate::observation::unread::read_failures;
use crate::placement::{Aim, CopiesAnswer, MemberCopies, Subject, Survey};
use crate::record::{Owner, Placement, Slot, Transition};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{CANDIDATE_INFIX, NameError, Names, Random, ServerUuid, is_inner_table};
use crate::types::rule::Rule;

/// The target's record, if it has one.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) slot: Option<Slot>,
    /// A server that answered: the one to write to.
    pub(super) server: ServerUuid,
    pub(super) facades: Vec<(ServerUuid, FacadeSeen)>,
}

impl Held {
    /// C-13: the members that answer must agree. A write is fenced by its version, so it need not wait for the others.
    pub(super) async fn read(name: &SlotName, control: &impl ControlTable) -> Result<Self, Finding> {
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
        let slot = first.as_ref().map(Slot::decode).transpose();
        let slot = slot.map_err(|error| Rule::C9.blocks(ErrorCode::AuthorityMalformed, error.to_string()))?;
        Ok(Self { slot, server: server.clone(), facades: read.facades })
    }

    /// Whether somebody else has written the record since.
    pub(super) async fn has_moved(&self, name: &SlotName, control: &impl ControlTable) -> bool {
        Self::read(name, control).await.is_ok_and(|now| now.slot != self.slot)
    }

    pub(super) fn placement(&self) -> Option<&Placement> {
        self.slot.as_ref()?.record.extension.placement.as_deref()
    }

    pub(super) fn open(&self) -> Option<&Transition> {
        self.slot.as_ref()?.record.open_transition()
    }

    pub(super) fn is_open_for(&self, owner: &Owner) -> bool {
        self.open().is_some()
            && self.slot.as_ref().is_some_and(|slot| slot.record.payload.owner.uid == owner.uid)
    }

    /// The open transition's id, or one for the next.
    pub(super) fn operation(&self, name: &SlotName, random: &Random) -> Digest {
        match &self.slot {
            Some(slot) if self.open().is_some() => slot.record.operation,
            _ => Canonical::new("transition/v1").text(&name.key()).bytes(&random.0).digest(),
        }
    }

    /// V-1: which table to move, and where. A candidate's open transition is finished before anything else.
    pub(super) fn task(&self, request: &Request) -> Result<(Subject, Goal), Finding> {
        let SlotName { database, target, .. } = &request.slot;
        self.check_name(&request.slot)?;
        let open = self.open().map(|open| open.candidate.as_deref());
        let goal = match (&request.goal, open) {
            (Goal::End, _) | (Goal::Place { .. }, Some(None)) => request.goal.clone(),
            (_, Some(Some(candidate))) => Goal::Candidate(candidate.to_owned()),
            (goal, _) => match self.slot.as_ref().filter(|slot| !slot.record.phase.is_final()) {
                Some(slot) => return Err(held_by(slot)),
                None => goal.clone(),
            },
        };
        let candidate = match &goal {
            Goal::Candidate(candidate) => Some(candidate.as_str()),
            Goal::Place { .. } | Goal::End => open.flatten(),
        };
        Ok((Subject::new(database, target, candidate), goal))
    }

    fn check_name(&self, SlotName { cluster, database, target, .. }: &SlotName) -> Result<(), Finding> {
        let mut control = self.facades.iter().filter_map(|(_, seen)| seen.table.as_ref());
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
            Ok(_) if target == FACADE_TABLE && control.any(|table| table.database == *database) => {
                format!("table: {database}.{target} is the control table, which every replica needs")
            }
            Ok(_) if is_inner_table(target) => format!(
                "table: {target} is the inner table of a materialized view, which needs it on every replica; give the view a table of its own with TO"
            ),
            Ok(_) => return Ok(()),
        };
        Err(Rule::V1.blocks(ErrorCode::SpecInvalid, message))
    }

    /// B-2, B-5: while a member is down, the record says who the members are. The control table must be bound to exactly them.
    pub(super) async fn look(
        &self,
        name: &SlotName,
        subject: &Subject,
        catalog: &impl Catalog,
    ) -> Result<(Inventory, CopiesAnswer), Finding> {
        let answer = catalog.copies(&subject.ask(&name.cluster)).await;
        let Some(unread) = read_failures(&answer.failures) else {
            let members =
                MembersAnswer { members: answer.members.iter().map(view).collect(), failures: vec![] };
            let now = inventory(&name.cluster, name.declared_internal_replication, &members)?;
            bound_to(&now, &self.facades)?;
            return Ok((now, answer));
        };
        if let Some((member, _)) = answer.failures.iter().find(|(_, why)| *why == ReadFailure::AccessDenied) {
            let message = format!("{member}: {}", super::outcome::LACKS_GRANT);
            return Err(Rule::V1.blocks(ErrorCode::AccessDenied, message));
        }
        let recorded = self.slot.as_ref().map(|slot| slot.record.cluster());
        let is_current = |known: &Inventory| {
            let is_member = |its: &MemberCopies| known.by_uuid(&its.server_uuid).is_some();
            bound_to(known, &self.facades).is_ok() && answer.members.iter().all(is_member)
        };
        let known = recorded.filter(|known| unread.severity == Severity::Wait && is_current(known));
        Ok((known.ok_or(unread)?, answer))
    }

    /// The transition as it is to be stored: the open one with today's aim, or a new one.
    pub(super) fn transition(&self, survey: &Survey<'_>, aim: &Aim) -> Transition {
        let inventory = survey.inventory;
        let serving = self.placement().map(|placement| placement.serving_in(inventory));
        let mut next = self.open().cloned().unwrap_or_else(|| {
            let had = serving.unwrap_or_else(|| inventory.members.iter().collect());
            let silent = had.into_iter().map(|member| &member.server_uuid).filter(|it| !survey.answers(it));
            let candidate = survey.subject.candidate.clone();
            Transition { candidate, involved: silent.cloned().collect(), ..Transition::default() }
        });
        let is_involved = |server: &&ServerUuid| {
            next.involved.contains(server) || aim.wanted.contains(server) || survey.has_tables(server)
        };
        let involved =
            inventory.members.iter().map(|member| &member.server_uuid).filter(is_involved).cloned().collect();
        next.lost.retain(|lost| inventory.by_uuid(&lost.server).is_some() && !survey.answers(&lost.server));
        Transition { wanted: aim.wanted.clone(), pinned: aim.pinned, involved, ..next }
    }
}

fn view(its: &MemberCopies) -> MemberAnswer {
    MemberAnswer {
        server_uuid: its.server_uuid.clone(),
        server_version: String::new(),
        view: its.view.clone(),
        database_engine: its.database_engine.clone(),
        tables: std::collections::BTreeMap::new(),
        health: None,
        count: None,
    }
}
