//! T-5: the old partitions are hard-linked into a twin of the target before anything is replaced.
//!
//! Nothing here changes the target, so any statement may be repeated. A late one would fill the twin with the new rows, so the
//! twin is renamed before it is verified.

use super::{Groups, Replacement, Stop, Write, identity};
use crate::admission::partitions::mark;
use crate::authority::local::LocalOutcome;
use crate::observation::inventory::Replica;
use crate::observation::partitions::unsettled;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{LateWrites, Partial, PartialStep, Twin};
use crate::sql::local::Local;
use crate::strategy::exchange::classify::Classification;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Random, TableUuid};
use crate::types::rule::Rule;
use crate::types::server_error::ACCESS_DENIED;

const UNCHANGED: Classification = Classification::FailedUnchanged;

impl Replacement<'_> {
    pub(super) fn fresh_twin(&self) -> String {
        let Self { record, random, .. } = self;
        record.payload.names.retired(random)
    }

    /// B-4: admission cannot see a missing grant on an engine. If every server has refused the first CREATE for it, nothing was done.
    pub(crate) fn twin_is_denied(&self, outcomes: &[LocalOutcome]) -> Option<Finding> {
        let first = self.partial.stage == PartialStep::CreatingTwin && self.partial.repeats == 0;
        let denied = outcomes.iter().all(|outcome| *outcome == LocalOutcome::Failed(ACCESS_DENIED));
        (first && denied && !outcomes.is_empty()).then(|| {
            let message = format!(
                "grants: the operator's user lacks TABLE ENGINE on the engine of {}, so it cannot retain the old partitions; see `grants --partitions`",
                self.target()
            );
            Rule::B4.blocks(ErrorCode::AccessDenied, message)
        })
    }

    /// Creates the twin where it is missing, and fills it once every replica has it.
    pub(super) fn create_twin(&self, servers: &ReplicasAnswer, groups: &Groups<'_>) -> Result<Write, Stop> {
        let twin = match self.partial.keeping_twin() {
            Some(twin) => twin.clone(),
            None => Twin {
                name: self.fresh_twin(),
                uuid: uuid(self.random).ok_or_else(no_twin)?,
                identities: Vec::new(),
            },
        };
        let lacking = self.lacking(servers, &twin.name);
        let partial = match (lacking.first(), self.partial.keeping_twin()) {
            (None, _) => return self.fill_twin(servers, groups),
            (Some(replica), Some(_)) => self.repeating(
                UNCHANGED,
                &format!("{} is not created on {}", twin.name, self.name_of(replica)),
            )?,
            (Some(_), None) => self.partial.clone(),
        };
        let create = |replica: &Replica| {
            let own = groups.iter().flat_map(|(_, replicas)| replicas).find(|(its, _)| *its == replica);
            Local::CreateTwin {
                table: self.table(&twin.name),
                of: self.table(self.target()),
                // A Replicated database gives every replica the same UUID by itself.
                uuid: self.record.extension.database.is_none().then(|| twin.uuid.clone()),
                engine: own.map(|(_, its)| its.twin_engine.clone()).unwrap_or_default(),
            }
        };
        let statements = self.on_each(&lacking, create);
        Ok(self.write(
            Partial { stage: PartialStep::CreatingTwin, ..partial }.with_keeping_twin(twin),
            statements,
        ))
    }

    /// Every replica of the target has just caught up, so any of them has the old rows.
    fn fill_twin(&self, servers: &ReplicasAnswer, groups: &Groups<'_>) -> Result<Write, Stop> {
        let mut partial = self.partial.clone();
        let twin = self.partial.keeping_twin().ok_or_else(no_twin)?;
        let mut statements = Vec::new();
        for (next, (_, replicas)) in partial.groups.iter_mut().zip(groups) {
            for (replica, its) in replicas {
                let names = &self.record.payload.names;
                unsettled(names, self.target(), &its.target, &self.name_of(replica)).map_or(Ok(()), Err)?;
            }
            // A partition that is replaced already has its old rows only in the twin (T-6).
            let mut partitions = Vec::new();
            for (id, old) in
                self.partial.partitions.iter().zip(&mut next.marks).filter(|(_, old)| !old.replaced)
            {
                *old = mark(replicas, id);
                partitions.push(id.clone());
            }
            if partitions.is_empty() {
                continue;
            }
            let (table, from) = (self.table(&twin.name), self.table(self.target()));
            let statement = Local::ReplacePartitions { table, from, partitions };
            statements.extend(replicas.first().map(|(replica, _)| (*replica, statement)));
        }
        if let Some(spreader) = statements.iter().position(|(replica, _)| self.spreads(servers, replica)) {
            statements = vec![statements.swap_remove(spreader)];
        }
        let mut write = self.write(Partial { stage: PartialStep::FillingTwin, ..partial }, statements);
        if self.was_written(groups) {
            write.record.extension.late_writes.get_or_insert(LateWrites::Kept);
        }
        Ok(write)
    }

    pub(super) fn rename_twin(
        &self,
        replicas: &ReplicasAnswer,
        next: Option<&String>,
    ) -> Result<Write, Stop> {
        let twin = self.partial.keeping_twin().ok_or_else(no_twin)?;
        let name = next.cloned().unwrap_or_else(|| self.fresh_twin());
        let lacking = self.lacking(replicas, &name);
        let partial = match (lacking.first(), next) {
            (None, _) => {
                let partial = Partial { stage: PartialStep::CheckingTwin, ..self.partial.clone() };
                return Ok(self.write(partial.with_keeping_twin(Twin { name, ..twin.clone() }), Vec::new()));
            }
            (Some(replica), Some(_)) => self.repeating(
                UNCHANGED,
                &format!("{} is not renamed to {name} on {}", twin.name, self.name_of(replica)),
            )?,
            (Some(_), None) => self.partial.clone(),
        };
        let statements = self.rename(&lacking, &twin.name, &name);
        Ok(self.write(Partial { stage: PartialStep::RenamingTwin(name), ..partial }, statements))
    }

    /// Every replica of the twin has the rows that the target had, unless merges have removed some from the target too.
    pub(super) fn verify_twin(&self, servers: &ReplicasAnswer, groups: &Groups<'_>) -> Result<Write, Stop> {
        let twin = self.partial.keeping_twin().ok_or_else(no_twin)?;
        for (group, replicas) in groups {
            for (replica, its) in replicas {
                // A revert may have restored some partitions before it needed a second twin.
                let marks = self.partial.partitions.iter().zip(&group.marks);
                let short = marks.filter(|(_, mark)| !(self.partial.reverts && mark.replaced)).find(
                    |(id, before)| {
                        let wanted = before.rows.min(its.target.rows(id));
                        its.twin.rows(id) < if its.target.merges_rows() { wanted.min(1) } else { wanted }
                    },
                );
                let lacks = match short {
                    Some((id, _)) => format!("lacks rows of partition {id}"),
                    None if identity(servers, replica, &twin.name).is_none() => "is missing".to_owned(),
                    None => continue,
                };
                let partial = self
                    .repeating(UNCHANGED, &format!("{} {lacks} on {}", twin.name, self.name_of(replica)))?;
                return Ok(self.write(Partial { stage: PartialStep::CreatingTwin, ..partial }, Vec::new()));
            }
        }
        let all = self.record.payload.inventory.replicas.iter();
        let identities = all.map(|replica| identity(servers, replica, &twin.name).cloned()).collect();
        let partial = Partial { stage: PartialStep::Idle, repeats: 0, error: None, ..self.partial.clone() };
        Ok(self.write(partial.with_keeping_twin(Twin { identities, ..twin.clone() }), Vec::new()))
    }
}

/// In the form of version 4.
fn uuid(random: &Random) -> Option<TableUuid> {
    let hex = Digest::of_bytes(&random.0).to_string();
    TableUuid::parse(&format!(
        "{}-{}-4{}-8{}-{}",
        &hex[..8],
        &hex[8..12],
        &hex[12..15],
        &hex[15..18],
        &hex[18..30]
    ))
}

fn no_twin() -> Stop {
    Rule::C9.blocks(ErrorCode::AuthorityMalformed, "the Keeper record does not name the twin").into()
}
