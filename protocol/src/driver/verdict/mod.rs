//! Applies a PublicationVerdict, which is a person's decision about a stuck operation. It reads the current state, checks the
//! verdict, and stores it by compare-and-swap. It starts from the Keeper record, so it also works when the publication's object
//! is gone. It cannot send DDL, or permit anyone else to.

mod binding;
pub mod excuse;
pub mod follow;
pub(super) mod outcome;
mod repair;
mod set;
mod waits;

pub use binding::{ClusterInspection, ClusterName, look_at_cluster, pass_over_cluster};
pub use repair::{differences, pass_repair};
pub use waits::Waits;
pub(super) use waits::clear_fence;

use crate::admission::preflight::Accepted;
use crate::admission::{Terms, inventory};
use crate::authority::Now;
use crate::authority::control_table::is_of_root;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Processes};
use crate::driver::{Memory, Requeue};
use crate::observation::database::LogEntries;
use crate::observation::replicas::{ReplicasAsk, Scope};
use crate::observation::unread::read_failures;
use crate::record::{Owner, Record, RecordError, StoredRecord, VersionedRow};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{CorrelationToken, Names, RootId, RowExpectation, target_key};
use crate::types::limits::Deadlines;
use crate::types::rule::Rule;
use crate::verdict::{Decision, Inspection, Verdict, evidence, judge};
use outcome::{already_applied, no_record, store};

/// A record by name, as a verdict or `inspect` names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RecordName {
    /// Root of the control table.
    pub root: RootId,
    /// Cluster name.
    pub cluster: String,
    pub database: String,
    pub target: String,
    /// Counts only where the catalog lacks the column (B-1).
    pub declared_internal_replication: bool,
}

impl RecordName {
    /// Gives the key of the target's Keeper record.
    pub fn key(&self) -> String {
        target_key(self.root, &self.cluster, &self.database, &self.target).to_string()
    }

    /// An intent that names the target, with an operation id that no record has.
    pub(super) fn intent(&self, owner: Owner, deadlines: Deadlines) -> Intent {
        let nothing = Canonical::new("upkeep/v1").digest();
        let RecordName { root, cluster, database, target, declared_internal_replication } = self.clone();
        Intent {
            operation: nothing,
            root,
            names: Names { cluster, database, target, candidate: String::new() },
            rows: RowExpectation::Exact(0),
            plan: nothing,
            owner,
            declared_internal_replication,
            accepted: Accepted::default(),
            terms: Terms::unguarded(),
            deadlines,
            deleted: false,
            deadline_passed: false,
            suspended: false,
            behind: None,
            witnessed: None,
            changed: false,
            replaces: None,
            publishes: None,
            denied: None,
            delay_round_ms: 0,
        }
    }
}

/// How a pass over a verdict ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Stored, now or earlier; with the record as it is.
    Applied(Box<StoredRecord>),
    /// Stored earlier, and the record has been taken anew since: what it holds now is not what the verdict was about.
    AppliedEarlier,
    /// J-4 without a record: the control table is bound to the inventory that the verdict names, now or earlier.
    Bound,
    /// Final: the verdict will not take effect.
    Refused(Finding),
    /// Not yet.
    Waiting(Finding, Requeue),
    /// C-4 was broken.
    Halted,
}

/// The ports of a verdict.
#[derive(Debug)]
pub struct Ports<'a, C, K, D, P, E> {
    /// KeeperMap.
    pub control: &'a C,
    /// Facts about replicas.
    pub catalog: &'a K,
    /// The queue; nothing is ever sent.
    pub ddl: &'a D,
    /// Running statements.
    pub processes: &'a P,
    /// Time.
    pub environment: &'a E,
}

/// Reads the record, the queue, the replicas and the record again (F). It gives none if there is no record. It gives a finding when
/// replicas disagree, do not answer or are recovering, or the record moved meanwhile.
pub async fn inspect(
    name: &RecordName,
    deadlines: Deadlines,
    memory: &mut Memory,
    ports: &Ports<'_, impl ControlTable, impl Catalog, impl Ddl, impl Processes, impl Environment>,
) -> Result<Option<Inspection>, Finding> {
    let key = name.key();
    let Some(stored) = agreed(name.root, &ports.control.read_all(&key).await)? else {
        return Ok(None);
    };
    let record = &stored.record;
    let now = ports.environment.now();
    if memory.seen.is_none_or(|(version, _)| version != stored.version) {
        memory.seen = Some((stored.version, now.boot_ms));
    }
    let tokens = evidence::tokens(record);
    let database = match &record.extension.database {
        Some(database) => Some(
            ports
                .catalog
                .database(&database.ask(&name.database, LogEntries::WithTokens(tokens.clone())))
                .await,
        ),
        None => None,
    };
    let mut rows = match &database {
        _ if tokens.is_empty() => Some(Vec::new()),
        Some(database) => database.rows(&record.payload.inventory).ok(),
        None => ports.ddl.scan(&name.cluster, &tokens).await.ok(),
    };
    let running = running(record, ports.processes).await;
    let mut replicas = ports.catalog.replicas(&ask(name, record)).await;
    if agreed(name.root, &ports.control.read_all(&key).await)?.is_none_or(|again| again != stored) {
        return Err(Rule::F
            .waits(ErrorCode::CasConflict, "the Keeper record changed while the operator read the replicas")
            .retrying());
    }
    let deadlines_past = deadlines_past(record, deadlines, memory, now);
    let inventory = inventory(&name.cluster, name.declared_internal_replication, &replicas);
    // The tables of a recovering replica prove nothing (P-6). That may be a new server, which the record does not know yet.
    if let Some(database) = &database {
        let current = inventory.as_ref().unwrap_or(&record.payload.inventory);
        if let Some(finding) = database.recovering(&format!("database: {}", name.database), current).pop() {
            return Err(finding);
        }
    }
    // The same evidence as the publication sees (V-4).
    record.narrow(&mut replicas);
    if let Some(rows) = &mut rows {
        record.extension.others.narrow_queue(rows);
    }
    Ok(Some(Inspection { stored, rows, replicas, inventory, running, deadlines_past }))
}

/// Runs one pass over a verdict, in a process that has served these waits already.
pub async fn pass<C: ControlTable, K: Catalog, D: Ddl, P: Processes, E: Environment>(
    name: &RecordName,
    verdict: &Verdict,
    deadlines: Deadlines,
    memory: &mut Memory,
    waits: &Waits,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome {
    let begun = ports.environment.now();
    let mut afresh = match inspect(name, deadlines, memory, ports).await {
        Ok(Some(found)) => found,
        Ok(None) => return no_record(),
        Err(finding) => return wait(finding, memory),
    };
    if let Some(outcome) = already_applied(&afresh.stored, &verdict.uid) {
        return outcome;
    }
    afresh.deadlines_past |= waits.are_over(&afresh.stored.record, deadlines, begun);
    let now = ports.environment.now();
    let judged = judge(verdict, &afresh, now);
    // The binding row first, by its own CAS (J-4).
    if let (Ok(next), Decision::Rebound(_)) = (&judged, &verdict.decision)
        && let Some(outcome) = binding::ensure(name.root, &next.cluster(), memory, ports).await
    {
        return outcome;
    }
    store(&afresh, judged, now, memory, ports.control).await
}

/// Every replica must answer, from the control table of this root, and answer the same (B-6, C-13).
pub(super) fn agreed_row(root: RootId, read: &AuthorityRead) -> Result<Option<&VersionedRow>, Finding> {
    is_of_root(root, read)?;
    if let Some(finding) = read_failures(&read.failures) {
        return Err(finding);
    }
    let Some((_, first)) = read.rows.first() else {
        return Err(Rule::B2.waits(ErrorCode::EndpointUnavailable, "no replica responded"));
    };
    if read.rows.iter().any(|(_, row)| row != first) {
        return Err(Rule::C13
            .waits(
                ErrorCode::AuthorityUnavailable,
                "replicas returned different versions of the Keeper record",
            )
            .retrying());
    }
    Ok(first.as_ref())
}

pub(super) fn agreed(root: RootId, read: &AuthorityRead) -> Result<Option<StoredRecord>, Finding> {
    agreed_row(root, read)?.map(StoredRecord::decode).transpose().map_err(|error| malformed(&error))
}

fn malformed(error: &RecordError) -> Finding {
    Rule::C9.blocks(ErrorCode::AuthorityMalformed, error.to_string())
}

/// Asked only where a fence can be cleared (J-3).
async fn running<P: Processes>(record: &Record, processes: &P) -> Option<bool> {
    if !record.phase.is_final() {
        return None;
    }
    let ids: Vec<String> =
        record.fences().iter().map(|fence| CorrelationToken::query_id(&fence.token)).collect();
    if ids.is_empty() { Some(false) } else { processes.running(&ids).await }
}

pub(crate) fn ask(name: &RecordName, record: &Record) -> ReplicasAsk {
    let mut names = record.table_names();
    names.extend(record.fences().into_iter().map(|fence| fence.name));
    names.sort();
    names.dedup();
    ReplicasAsk {
        scope: Scope::Each,
        cluster: name.cluster.clone(),
        database: name.database.clone(),
        names,
        health_of: None,
        count_of: None,
    }
}

/// By this observer's monotonic clock, from its first read of this version (D-5). Every dispatch of the operation counts
/// (J-2), on a final record those that fence a name (J-3), each by the timeout that it was sent under.
fn deadlines_past(record: &Record, today: Deadlines, memory: &Memory, now: Now) -> bool {
    let sent = waits::awaited(record).into_iter().map(|(_, timeout_ms)| timeout_ms);
    let waits = sent.map(|timeout_ms| today.of_sent(timeout_ms).visibility_wait_ms());
    let wait_ms = waits.max().unwrap_or_else(|| today.visibility_wait_ms());
    memory.seen.is_some_and(|(_, since)| now.boot_ms.saturating_sub(since) > wait_ms)
}

/// Not yet, with bounded backoff.
pub fn wait(finding: Finding, memory: &mut Memory) -> Outcome {
    const FIRST_MS: u64 = 500;
    const DOUBLINGS_MAX: u32 = 5;
    let step = FIRST_MS << memory.attempt.min(DOUBLINGS_MAX);
    memory.attempt = memory.attempt.saturating_add(1);
    Outcome::Waiting(finding, Requeue::AfterMs(step))
}

/// The decision in a manifest's words: only what the word goes with may be there.
pub fn decision(word: &str, name: Option<&str>, inventory: Option<Digest>) -> Option<Decision> {
    match (word, name, inventory) {
        ("Committed", None, None) => Some(Decision::Committed),
        ("NotApplied", None, None) => Some(Decision::NotApplied),
        ("Rebaselined", None, None) => Some(Decision::Rebaselined),
        ("NameCleared", Some(name), None) => Some(Decision::NameCleared(name.to_owned())),
        ("Rebound", None, Some(inventory)) => Some(Decision::Rebound(inventory)),
        _ => None,
    }
}
