//! Replaces some partitions of the target with those of the candidate, which is called the source here.
//! Section T of the protocol.
//!
//! The record stays DISPATCHING until every replica has applied every partition. Then section G drops the source.
//!
//! - `twin.rs` keeps the old partitions (T-5).
//! - `delay.rs` makes the target's writers wait around each statement (T-6).
//! - `replace.rs` sends REPLACE PARTITION, fences it, and commits (T-3, T-4).
//! - `revert.rs` restores the old partitions when a set is reverted (T-5).
//! - `withdraw.rs` ends an operation that has changed nothing and cannot succeed (T-4).
//! - `evidence.rs` judges whether a statement without an answer was applied (T-4).

mod delay;
mod evidence;
mod replace;
mod revert;
mod twin;
mod withdraw;

pub(crate) use delay::{Length, Writers, delay_of};
pub(crate) use withdraw::withdrawn;

use crate::admission::preflight::versions::line;
use crate::authority::local::{LocalOrder, LocalOutcome, SyncAsk};
use crate::authority::{Now, Write};
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::Replica;
use crate::observation::partitions::{Answering, PartitionAnswer, PartitionAsk};
use crate::observation::replicas::ReplicasAnswer;
use crate::observation::unread::read_failures;
use crate::record::{Group, Partial, PartialStep, Record, VerdictNote};
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::strategy::exchange::replica::{ReplicaState, observe};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{
    Action, CorrelationToken, Names, RETIRED_INFIX, Random, ServerUuid, TOKEN_PREFIX,
};
use crate::types::limits::STALLED_REOBSERVE_MS;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, error_names};
use std::collections::BTreeMap;

/// How long a replica may take to catch up before the pass ends.
const SYNC_SECONDS: u64 = 5;
/// Statements are sent again at once, then after this pause, which doubles each time.
const REPEAT_PAUSE_MS: u64 = 1_000;
/// After so many repeats the outcome is Blocked. The operator still goes on trying.
const REPEATS_QUIET: u32 = 3;
/// Partitions of the target in one statement.
const BATCH: usize = 32;
/// From this version on, a server does not write REPLACE PARTITION into the log of a `Replicated` database.
pub(super) const REPLACES_LOCALLY: (u32, u32) = (26, 8);

const BY_HAND: &str = "Compare these partitions of both tables, and end the publication with a verdict: see docs/guides/partitions.md.";
const RETRIED: &str = "Remove the cause, which system.query_log on that replica names. The operator tries again by itself. For other ways out, see docs/guides/partitions.md.";

/// The statements that replace these partitions when nothing fails, each with the name of its step.
pub(super) fn plan(names: &Names, ids: &[String], twin: bool, at_once: bool) -> Vec<(&'static str, Local)> {
    let table = |name: &str| TableName { database: names.database.clone(), table: name.to_owned() };
    let replace = |into: &str, from: &str, ids: &[String]| Local::ReplacePartitions {
        table: table(into),
        from: table(from),
        partitions: ids.to_vec(),
    };
    let mut all = Vec::new();
    if twin {
        let [first, kept] = ["<twin>", "<kept>"].map(|name| format!("{}{RETIRED_INFIX}{name}", names.target));
        let engine = "<the target's, with a Keeper path of its own>".to_owned();
        let create = Local::CreateTwin { table: table(&first), of: table(&names.target), uuid: None, engine };
        let rename = Local::Rename(vec![(table(&first), table(&kept))]);
        all.extend(
            [create, replace(&first, &names.target, ids), rename].map(|statement| ("retain", statement)),
        );
    }
    let batches = ids.chunks(if at_once { usize::MAX } else { BATCH });
    all.extend(batches.map(|ids| (Action::Publish.as_str(), replace(&names.target, &names.candidate, ids))));
    all
}

/// Why nothing is written now.
#[derive(Debug)]
pub(crate) struct Stop {
    pub(crate) class: Classification,
    pub(crate) finding: Finding,
}

impl Stop {
    /// The pages of these codes advise `repair`, which is for swaps.
    pub(crate) fn advised(self) -> Finding {
        let remedy = match self.finding.code {
            _ if self.finding.remedy.is_some() => return self.finding,
            ErrorCode::OutcomeUnknown if self.class != Classification::InProgress => BY_HAND,
            ErrorCode::OutcomeUnknown | ErrorCode::FailedUnchanged | ErrorCode::PartialTerminal => RETRIED,
            _ => return self.finding,
        };
        self.finding.remedied(remedy)
    }
}

impl From<Finding> for Stop {
    fn from(finding: Finding) -> Self {
        Self { class: Classification::InProgress, finding }
    }
}

/// A dispatched record, and the moment at which it is looked at.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Replacement<'a> {
    record: &'a Record,
    partial: &'a Partial,
    now: Now,
    random: &'a Random,
    revert: Option<&'a VerdictNote>,
    writers: Writers,
}

/// Each group's progress, with the answers of its replicas.
type Groups<'a> = [(&'a Group, Vec<Answering<'a>>)];

impl<'a> Replacement<'a> {
    /// None unless the record replaces partitions and has not committed.
    pub(crate) fn of(record: &'a Record, now: Now, random: &'a Random) -> Option<Self> {
        let partial = record.extension.partial.as_deref().filter(|_| record.phase.is_dispatched())?;
        Some(Self { record, partial, now, random, revert: None, writers: Writers::default() })
    }

    /// The names that every replica is asked about.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names = self.record.all_names();
        names.extend(self.partial.twin.iter().chain(&self.partial.second_twin).map(|twin| twin.name.clone()));
        if let PartialStep::RenamingTwin(next) | PartialStep::Fencing(next) = &self.partial.stage {
            names.push(next.clone());
        }
        names
    }

    /// What the answers to the last statements add to the record.
    pub(crate) fn answered(&self, outcomes: &[LocalOutcome]) -> Option<Write> {
        let mut partial = self.partial.clone();
        let failure = outcomes.iter().find_map(|outcome| match outcome {
            LocalOutcome::Failed(code) => Some(*code),
            _ => None,
        });
        partial.error = failure.or(partial.error);
        if partial.stage == PartialStep::Replacing {
            replace::acknowledge(&mut partial, outcomes);
        }
        (partial != *self.partial).then(|| self.write(partial, Vec::new()))
    }

    pub(crate) fn is_delayed(&self) -> bool {
        self.partial.is_delayed()
    }

    /// Whether to end the pass here, so that the status shows how far a long list is.
    pub(crate) fn is_between_batches(&self) -> bool {
        self.partial.stage == PartialStep::Idle && self.partial.partitions.len() > BATCH && !self.is_delayed()
    }

    /// F: a replica is `Pending` while it has the recorded target and source, whatever their partitions hold.
    pub(crate) fn states(
        &self,
        replicas: &ReplicasAnswer,
    ) -> (BTreeMap<ServerUuid, ReplicaState>, Option<Stop>) {
        let mut renamed = replicas.clone();
        self.overlook_replaced_settings(&mut renamed);
        if let PartialStep::Fencing(next) = &self.partial.stage {
            for replica in &mut renamed.replicas {
                if let Some(source) = replica.tables.remove(next).filter(|fact| *fact != TableFact::Absent) {
                    replica.tables.insert(self.record.payload.names.candidate.clone(), source);
                }
            }
        }
        let (states, drift) = observe(self.record, &renamed);
        let unknown = |cause: Cause, message: String| Stop {
            class: Classification::OutcomeUnknown(cause),
            finding: Rule::T4.blocks(ErrorCode::OutcomeUnknown, format!("{}: {message}", cause.as_str())),
        };
        let odd = states.iter().find(|(_, state)| **state != ReplicaState::Pending);
        let odd = odd.filter(|_| !(self.is_reverting() && self.has_target(&renamed)));
        let stop = drift.map(|drift| unknown(Cause::InventoryDrift, drift.0)).or_else(|| {
            let (server, state) = odd?;
            let replica = self.record.payload.inventory.name_of_server(server);
            let silent =
                || Rule::B2.waits(ErrorCode::EndpointUnavailable, format!("{replica} does not respond"));
            let (target, source) = (self.target(), self.source());
            Some(match state {
                ReplicaState::Unobserved => read_failures(&replicas.failures).unwrap_or_else(silent).into(),
                _ => unknown(
                    Cause::MemberUnknown,
                    format!("{target} or {source} is missing or changed on {replica}"),
                ),
            })
        });
        (states, stop)
    }

    /// T-4: after a rename, the read that shows whether a statement which began before it is still running.
    pub(crate) fn running(&self) -> Option<PartitionAsk> {
        matches!(self.partial.stage, PartialStep::CheckingTwin | PartialStep::Judging(_)).then(|| {
            PartitionAsk {
                running: Some(format!("{TOKEN_PREFIX}:{}:", self.record.operation)),
                zones: false,
                ..PartitionAsk::new(&self.record.payload.names, &self.partial.partitions)
            }
        })
    }

    pub(crate) fn is_quiet(&self, answer: &PartitionAnswer) -> Result<(), Stop> {
        let groups = self.groups(answer)?;
        let busy = groups.iter().flat_map(|(_, replicas)| replicas).find(|(_, its)| its.running > 0);
        busy.map_or(Ok(()), |(replica, _)| {
            let message =
                format!("a statement of this publication is still running on {}", self.name_of(replica));
            Err(Rule::T4.waits(ErrorCode::OutcomeUnknown, message).into())
        })
    }

    /// The replicas that must catch up before their parts are read.
    pub(crate) fn syncs(&self) -> Vec<SyncAsk> {
        let table = match (&self.partial.stage, self.partial.keeping_twin()) {
            (PartialStep::CreatingTwin | PartialStep::Judging(_), _) => self.target(),
            (PartialStep::Idle, _) if replace::is_replaced(self.partial) && !self.is_delayed() => {
                self.target()
            }
            (PartialStep::CheckingTwin, Some(twin)) => &twin.name,
            _ => return Vec::new(),
        };
        let ask = |(server, _)| SyncAsk { server, table: self.table(table), wait_seconds: SYNC_SECONDS };
        self.replicated().map(ask).collect()
    }

    pub(crate) fn is_synced(&self, outcomes: &[LocalOutcome]) -> Result<(), Stop> {
        for (at, ask) in self.syncs().iter().enumerate() {
            let (replica, table) =
                (self.record.payload.inventory.name_of_server(&ask.server), &ask.table.table);
            return Err(match outcomes.get(at) {
                Some(LocalOutcome::Done) => continue,
                Some(LocalOutcome::Failed(ACCESS_DENIED)) => {
                    let message = format!(
                        "grants: on {replica} the operator's user lacks SYSTEM SYNC REPLICA ON {table}"
                    );
                    Rule::B4.blocks(ErrorCode::AccessDenied, message).into()
                }
                _ => lagging(table, &replica),
            });
        }
        Ok(())
    }

    /// The last read before the decision.
    pub(crate) fn ask(&self) -> PartitionAsk {
        let mut ask = PartitionAsk::new(&self.record.payload.names, &self.partial.partitions);
        (ask.source, ask.zones) = (self.source().to_owned(), false);
        ask.twin = self.partial.keeping_twin().map(|twin| twin.name.clone());
        ask.links = matches!(self.partial.stage, PartialStep::Replacing | PartialStep::Judging(_));
        let has_replaced =
            self.partial.groups.iter().flat_map(|group| &group.marks).any(|mark| mark.replaced);
        if ask.links || (self.guard().is_some() && has_replaced) {
            // `system.zookeeper` reads the default ensemble.
            let readable = self.replicated().filter(|(_, target)| target.zookeeper_name == "default");
            ask.logs = readable.map(|(server, target)| (server, target.zookeeper_path)).collect();
        }
        ask.outdated = replace::is_replaced(self.partial) && self.has_plain_target();
        ask.pause_age_seconds = self.pause_age_seconds();
        // Only this verdict lets an operation go on after an ALTER of its tables (J-5).
        let may_be_altered = self.record.payload.verdicts.iter().any(|note| note.decision == "Rebaselined");
        ask.deadlines =
            may_be_altered && self.partial.stage == PartialStep::Idle && !replace::is_replaced(self.partial);
        if let PartialStep::Judging(former) = &self.partial.stage {
            ask.former_source = Some(former.clone());
        }
        ask
    }

    /// The next write. The reads were made in the order of the methods above.
    pub(crate) fn decide(&self, replicas: &ReplicasAnswer, answer: &PartitionAnswer) -> Result<Write, Stop> {
        let groups = self.groups(answer)?;
        if let Some(turned) = self.turn_back(replicas, &groups) {
            return turned;
        }
        if let Some(write) = self.mind_the_writers(replicas, &groups)? {
            return Ok(write);
        }
        let needs_twin = self.partial.retain_seconds.is_some() && self.partial.verified_twin().is_none();
        match &self.partial.stage {
            PartialStep::Withdrawing(cause) => self.withdraw(replicas, *cause),
            PartialStep::Idle | PartialStep::CreatingTwin if self.is_hopeless(&groups) => {
                self.withdraw(replicas, self.final_error())
            }
            PartialStep::Idle if needs_twin && !self.partial.reverts => self.create_twin(replicas, &groups),
            PartialStep::CreatingTwin => self.create_twin(replicas, &groups),
            PartialStep::FillingTwin => self.rename_twin(replicas, None),
            PartialStep::RenamingTwin(next) => self.rename_twin(replicas, Some(next)),
            PartialStep::CheckingTwin => self.verify_twin(replicas, &groups),
            PartialStep::Idle if replace::is_replaced(self.partial) => self.commit(replicas, &groups),
            PartialStep::Idle => self.replace(replicas, &groups),
            PartialStep::Replacing => Ok(self.settle_or_fence(replicas, &groups)),
            PartialStep::Fencing(next) => self.fence(replicas, next),
            PartialStep::Judging(_) => self.judge(&groups),
        }
    }

    fn groups<'b>(
        &'b self,
        answer: &'b PartitionAnswer,
    ) -> Result<Vec<(&'b Group, Vec<Answering<'b>>)>, Stop> {
        let payload = &self.record.payload;
        let replicas = answer.by_group(&payload.inventory, &self.record.groups())?;
        let shards = replicas.iter().map(|group| group.first().map(|(replica, _)| replica.shard));
        if !shards.eq(self.partial.groups.iter().map(|group| Some(group.shard))) {
            let finding =
                Rule::T4.blocks(ErrorCode::OutcomeUnknown, "InventoryDrift: the shards have changed");
            return Err(Stop { class: Classification::OutcomeUnknown(Cause::InventoryDrift), finding });
        }
        Ok(self.partial.groups.iter().zip(replicas).collect())
    }

    /// The replicas whose target is replicated, with that table.
    fn replicated(&self) -> impl Iterator<Item = (ServerUuid, GenerationIdentity)> {
        let payload = &self.record.payload;
        let all = payload.inventory.replicas.iter().zip(self.record.tables());
        all.filter_map(|(replica, own)| {
            Some((replica.server_uuid.clone(), own.predecessor.filter(GenerationIdentity::is_replicated)?))
        })
    }

    fn has_plain_target(&self) -> bool {
        self.replicated().count() < self.record.payload.inventory.replicas.len()
    }

    /// Whether a REPLACE that this replica gets runs on every shard, on replicas that the `Replicated` database chooses. Only the
    /// version of the replica that gets it matters, so the others may have another (T-3).
    fn spreads(&self, replicas: &ReplicasAnswer, replica: &Replica) -> bool {
        self.record.extension.database.is_some()
            && self.record.payload.inventory.is_sharded()
            && is_before(replicas, replica, REPLACES_LOCALLY)
    }

    /// The replicas that do not have a table of this name.
    fn lacking(&self, replicas: &ReplicasAnswer, name: &str) -> Vec<&'a Replica> {
        let all = self.record.payload.inventory.replicas.iter();
        all.filter(|replica| identity(replicas, replica, name).is_none()).collect()
    }

    /// A CREATE or a RENAME for each of these replicas. A `Replicated` database passes one statement on to the others.
    fn on_each<'m>(
        &self,
        replicas: &[&'m Replica],
        statement: impl Fn(&Replica) -> Local,
    ) -> Vec<(&'m Replica, Local)> {
        let count = if self.record.extension.database.is_some() { 1 } else { replicas.len() };
        replicas.iter().take(count).map(|replica| (*replica, statement(replica))).collect()
    }

    fn rename(&self, replicas: &[&'a Replica], from: &str, to: &str) -> Vec<(&'a Replica, Local)> {
        self.on_each(replicas, |_| Local::Rename(vec![(self.table(from), self.table(to))]))
    }

    /// The record with one more repeat, once the pause after the last one is over.
    fn repeating(&self, class: Classification, what: &str) -> Result<Partial, Stop> {
        let repeats = self.partial.repeats;
        let pause = repeats.checked_sub(1).map_or(0, |doublings| REPEAT_PAUSE_MS << doublings.min(10));
        if self.now.wall_ms.saturating_sub(self.record.payload.updated_ms) >= pause.min(STALLED_REOBSERVE_MS)
        {
            return Ok(Partial { repeats: repeats.saturating_add(1), ..self.partial.clone() });
        }
        let error = self.partial.error.map(|code| format!("; the last error had code {code}"));
        let legend: String = error_names(self.partial.error).map(|name| format!("; {name}")).collect();
        let message = format!("{what}, and the operator will try again{}{legend}", error.unwrap_or_default());
        let code = class.code().unwrap_or(ErrorCode::FailedUnchanged);
        Err(match repeats {
            ..REPEATS_QUIET => Rule::T4.waits(code, message).into(),
            _ => Stop { class, finding: Rule::T4.blocks(code, message).remedied(RETRIED) },
        })
    }

    fn write(&self, partial: Partial, statements: Vec<(&Replica, Local)>) -> Write {
        let mut record = self.record.clone();
        record.payload.updated_ms = self.now.wall_ms;
        let order = |(at, (replica, statement)): (u64, (&Replica, Local))| LocalOrder {
            server: replica.server_uuid.clone(),
            statement,
            token: CorrelationToken::draw(record.operation, Action::Publish, at, self.random),
        };
        let partial = Partial { nonce: Some(Digest::of_bytes(&self.random.0)), ..partial };
        let orders = (1..).zip(statements).map(order).collect();
        record.extension.partial = Some(Box::new(partial));
        Write { record, orders }
    }

    fn target(&self) -> &'a str {
        &self.record.payload.names.target
    }

    fn source(&self) -> &'a str {
        let twin = self.partial.twin.as_ref().filter(|_| self.partial.reverts);
        twin.map_or(&self.record.payload.names.candidate, |twin| &twin.name)
    }

    fn table(&self, name: &str) -> TableName {
        TableName { database: self.record.payload.names.database.clone(), table: name.to_owned() }
    }

    fn name_of(&self, replica: &Replica) -> String {
        self.record.payload.inventory.name_of(replica)
    }
}

fn identity<'a>(
    replicas: &'a ReplicasAnswer,
    replica: &Replica,
    name: &str,
) -> Option<&'a GenerationIdentity> {
    replicas.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?.tables.get(name)?.identity()
}

/// A version that cannot be read counts as an older one.
fn is_before(replicas: &ReplicasAnswer, replica: &Replica, version: (u32, u32)) -> bool {
    let answer = replicas.replicas.iter().find(|its| its.server_uuid == replica.server_uuid);
    answer.and_then(|its| line(&its.server_version)) < Some(version)
}

fn lagging(table: &str, replica: &str) -> Stop {
    const REMEDY: &str =
        "Look at system.replication_queue on that replica. The publication continues when it has caught up.";
    let message = format!("{replica} has not caught up with the replication log of {table}");
    Rule::T4.waits(ErrorCode::CandidateNotConverged, message).remedied(REMEDY).into()
}
