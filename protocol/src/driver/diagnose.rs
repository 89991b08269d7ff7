//! Why a dispatched statement does not progress, for people. Pure, and it decides nothing: whatever it says, the
//! one statement is waited for and never sent again (F).

use crate::authority::read::AuthorityRead;
use crate::observation::backlog::{Backlog, EntryState};
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica, place};
use crate::observation::queue::{HostResult, QueueView};
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::types::identity::ServerUuid;
use crate::types::limits::STATEMENT_EXPECTED_MS;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// Replicas that a message names; the rest is counted.
const REPLICAS_NAMED_MAX: usize = 3;

/// Ages are told in steps: a status that counted seconds would be written at every look.
const AGE_STEPS: [(u64, &str); 7] = [
    (7 * 86_400, "over 7 d"),
    (86_400, "over 1 d"),
    (6 * 3_600, "over 6 h"),
    (3_600, "over 1 h"),
    (15 * 60, "over 15 min"),
    (5 * 60, "over 5 min"),
    (60, "over 1 min"),
];

/// Why a replica has not finished the entry; the surest first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum StuckCause {
    /// It does not answer.
    #[strum(serialize = "MemberUnreachable")]
    Unreachable,
    /// Its own `system.clusters` does not have exactly its own row as local: it never takes the entry for its own.
    HostNotLocal,
    /// It answers, but cannot read what lies in Keeper, where the entry is.
    KeeperUnreachable,
    /// Its replica of the target is read-only.
    #[strum(serialize = "MemberReadOnly")]
    ReadOnly,
    /// Each host runs its entries in order, and this one comes first.
    OlderEntry(Blocking),
    /// It has begun the entry and is not done.
    #[strum(serialize = "StatementRunning")]
    Running,
    /// It has not begun the entry, nothing that it does comes first, and nothing else is wrong with it.
    WorkerStopped,
    /// The queue could not be read to tell, and nothing else is wrong with it.
    #[strum(serialize = "NotProgressing")]
    Unexplained,
}

/// An older entry that a replica has not finished. Never its text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Blocking {
    /// Its name.
    pub entry: String,
    /// What it is on the replica that waits behind it.
    pub here: EntryState,
    /// Since its creation, by the clock of the server that was asked.
    pub age_s: u64,
    /// Every replica that has not finished it.
    pub unfinished: Vec<(Replica, EntryState)>,
}

impl StuckCause {
    /// One of every kind, the surest first.
    pub fn each() -> [Self; 8] {
        let older =
            Blocking { entry: String::new(), here: EntryState::Unclear, age_s: 0, unfinished: Vec::new() };
        [
            Self::Unreachable,
            Self::HostNotLocal,
            Self::KeeperUnreachable,
            Self::ReadOnly,
            Self::OlderEntry(older),
            Self::Running,
            Self::WorkerStopped,
            Self::Unexplained,
        ]
    }

    /// CamelCase, as in `status.cause`.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// The rule that speaks of it.
    pub fn rule(&self) -> &'static str {
        match self {
            Self::HostNotLocal => Rule::B1.id(),
            Self::Unreachable => Rule::B2.id(),
            Self::KeeperUnreachable => Rule::B5.id(),
            Self::ReadOnly => Rule::B8.id(),
            Self::OlderEntry(_) | Self::Running | Self::WorkerStopped | Self::Unexplained => Rule::F.id(),
        }
    }

    /// What is the case there, in a few words.
    pub fn what(&self) -> String {
        match self {
            Self::Unreachable => "does not respond".into(),
            Self::HostNotLocal => "its system.clusters does not have exactly its own row as is_local".into(),
            Self::KeeperUnreachable => "it has no working Keeper session".into(),
            Self::ReadOnly => "its replica of the target is read-only".into(),
            Self::OlderEntry(older) => older.to_string(),
            Self::Running => "it is still running the statement".into(),
            Self::WorkerStopped => "its DDL worker is not processing entries".into(),
            Self::Unexplained => {
                "it has not finished, and the DDL queue could not be read to find out why".into()
            }
        }
    }

    /// What a person does.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Unreachable => "restore the server",
            Self::HostNotLocal => "fix the host names and ports in its remote_servers",
            Self::KeeperUnreachable => "restore its connection to Keeper",
            Self::ReadOnly => "check its system.replicas",
            Self::OlderEntry(_) => "check what blocks that entry",
            Self::Running => "check its system.processes",
            Self::WorkerStopped => "search its log for DDLWorker; restarting the server restarts the worker",
            Self::Unexplained => "check system.distributed_ddl_queue, or the log of a Replicated database",
        }
    }
}

impl std::fmt::Display for Blocking {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let sharded = self.unfinished.iter().any(|(replica, _)| replica.shard > 1);
        let on: Vec<String> = self
            .unfinished
            .iter()
            .take(REPLICAS_NAMED_MAX)
            .map(|(replica, state)| {
                format!("{} {}", place(sharded.then_some(replica.shard), replica.number), state.as_str())
            })
            .collect();
        let more = more(self.unfinished.len());
        write!(f, "it waits behind {} (created {} ago; {}{more})", self.entry, age(self.age_s), on.join(", "))
    }
}

/// A replica that is waited for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Waited {
    pub replica: Replica,
    /// Likely causes, the surest first; never empty.
    pub causes: Vec<StuckCause>,
}

impl Waited {
    /// For the replica's line of a status: the causes, then what to do about the surest.
    pub fn line(&self) -> String {
        let what: Vec<String> = self.causes.iter().map(StuckCause::what).collect();
        let remedy = self.causes.first().map_or("", StuckCause::remedy);
        format!("{}: {remedy}", what.join("; "))
    }
}

/// A statement that does not progress.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Stuck {
    pub entry: String,
    /// By replica number; never empty.
    pub replicas: Vec<Waited>,
}

impl Stuck {
    /// The surest of all causes.
    pub fn cause(&self) -> Option<&StuckCause> {
        self.replicas.iter().filter_map(|waited| waited.causes.first()).min()
    }

    /// One replica's part.
    pub fn of(&self, server: &ServerUuid) -> Option<&Waited> {
        self.replicas.iter().find(|waited| waited.replica.server_uuid == *server)
    }

    /// The whole of it in one line.
    pub fn message(&self) -> String {
        self.message_naming(Replica::name)
    }

    /// The same, with every replica's shard if the inventory has several.
    pub fn message_in(&self, inventory: &Inventory) -> String {
        self.message_naming(|replica| inventory.name_of(replica))
    }

    fn message_naming(&self, name: impl Fn(&Replica) -> String) -> String {
        let each: Vec<String> = self
            .replicas
            .iter()
            .take(REPLICAS_NAMED_MAX)
            .map(|waited| {
                let rule = waited.causes.first().map_or(Rule::F.id(), StuckCause::rule);
                format!("{}: {} ({rule})", name(&waited.replica), waited.line())
            })
            .collect();
        let (all, each) = (self.replicas.len(), each.join(", "));
        let who = if all > REPLICAS_NAMED_MAX { format!("{all} replicas: {each}, …") } else { each };
        format!("DDL entry {} is not progressing and is never sent again; waiting for {who}", self.entry)
    }
}

/// The entry that is waited for, and by whom it is not finished. None = nothing is in progress.
pub fn waited_for(queues: &BTreeMap<u64, QueueView>) -> Option<(&str, BTreeSet<&ServerUuid>)> {
    let views = queues.values().rev();
    views.into_iter().find_map(|view| match view {
        QueueView::InProgress { binding, hosts } => {
            let unfinished = hosts.iter().filter(|(_, result)| **result == HostResult::InProgress);
            Some((binding.entry.as_str(), unfinished.map(|(server, _)| server).collect()))
        }
        _ => None,
    })
}

/// Whether it takes longer than a healthy cluster needs.
pub fn is_overdue(seen_for_ms: u64) -> bool {
    seen_for_ms > STATEMENT_EXPECTED_MS
}

/// What the replicas' own answers tell, without the queue. `read` is of the authority, which lies in Keeper like the
/// queue: who answers but cannot read it has no Keeper.
pub fn signs(
    inventory: &Inventory,
    answer: &ReplicasAnswer,
    read: &AuthorityRead,
) -> BTreeMap<ServerUuid, StuckCause> {
    // A missing right, or a missing table, is no missing Keeper.
    let silent = |(_, why): &(String, ReadFailure)| {
        why.is_silence() || matches!(why, ReadFailure::KeeperUnavailable | ReadFailure::NotActivated)
    };
    let some_silent = read.failures.iter().any(silent);
    let no_keeper = |server: &ServerUuid| some_silent && read.rows.iter().all(|(who, _)| who != server);
    let sign = |replica: &Replica| {
        let Some(found) = answer.replicas.iter().find(|m| m.server_uuid == replica.server_uuid) else {
            return Some(StuckCause::Unreachable);
        };
        if !is_local(found, replica) {
            return Some(StuckCause::HostNotLocal);
        }
        let health = found.health.as_ref();
        // A replica without metadata in Keeper is read-only and shows an exception, although its session works.
        let no_session = health.is_some_and(|h| h.session_expired || (h.keeper_exception && !h.readonly));
        if no_session || no_keeper(&replica.server_uuid) {
            return Some(StuckCause::KeeperUnreachable);
        }
        health.is_some_and(|h| h.readonly).then_some(StuckCause::ReadOnly)
    };
    let signs = inventory.replicas.iter().map(|replica| (replica, sign(replica)));
    signs.filter_map(|(replica, sign)| Some((replica.server_uuid.clone(), sign?))).collect()
}

fn is_local(found: &ReplicaAnswer, replica: &Replica) -> bool {
    let mut local = found.view.iter().filter(|row| row.is_local);
    local.next().is_some_and(|row| row.host == replica.host && row.port == replica.port)
        && local.next().is_none()
}

/// The diagnosis. `backlog` = unfinished rows of the whole queue, ours among them; none = unreadable. None is returned
/// when nobody is waited for any more.
pub fn diagnose(
    inventory: &Inventory,
    entry: &str,
    unfinished: &BTreeSet<ServerUuid>,
    signs: &BTreeMap<ServerUuid, StuckCause>,
    backlog: Option<&[Backlog]>,
) -> Option<Stuck> {
    let waited = inventory.replicas.iter().filter(|m| unfinished.contains(&m.server_uuid));
    let replicas: Vec<Waited> = waited
        .filter_map(|replica| {
            let mut causes: Vec<StuckCause> = signs.get(&replica.server_uuid).cloned().into_iter().collect();
            match backlog {
                // What it does not explain by itself, the queue may.
                Some(rows) => causes.extend(of_queue(inventory, entry, replica, causes.is_empty(), rows)?),
                None if causes.is_empty() => causes.push(StuckCause::Unexplained),
                None => {}
            }
            Some(Waited { replica: replica.clone(), causes })
        })
        .collect();
    (!replicas.is_empty()).then(|| Stuck { entry: entry.to_owned(), replicas })
}

/// None when the replica has finished meanwhile. `alone`: nothing else explains it.
fn of_queue(
    inventory: &Inventory,
    entry: &str,
    replica: &Replica,
    alone: bool,
    rows: &[Backlog],
) -> Option<Vec<StuckCause>> {
    let here: Vec<&Backlog> =
        rows.iter().filter(|row| row.host == replica.host && row.port == replica.port).collect();
    let own = here.iter().find(|row| row.entry == entry)?;
    let older = here.iter().filter(|row| comes_before(&row.entry, entry));
    // The one that is being run holds the others up; if none is, the first in line is waited for.
    let blocking = older.min_by_key(|row| (row.state != EntryState::Active, number(&row.entry)));
    let stopped =
        own.state == EntryState::Inactive && blocking.is_none_or(|older| older.state == EntryState::Inactive);
    let mut causes: Vec<StuckCause> = blocking
        .map(|older| StuckCause::OlderEntry(blocking_entry(inventory, older, rows)))
        .into_iter()
        .collect();
    match own.state {
        EntryState::Inactive if stopped && alone => causes.push(StuckCause::WorkerStopped),
        EntryState::Active if causes.is_empty() && alone => causes.push(StuckCause::Running),
        EntryState::Unclear if causes.is_empty() && alone => causes.push(StuckCause::Unexplained),
        _ => {}
    }
    Some(causes)
}

fn blocking_entry(inventory: &Inventory, older: &Backlog, rows: &[Backlog]) -> Blocking {
    let on = rows.iter().filter(|row| row.entry == older.entry);
    let mut unfinished: Vec<(Replica, EntryState)> =
        on.filter_map(|row| Some((inventory.by_endpoint(&row.host, row.port)?.clone(), row.state))).collect();
    unfinished.sort_by_key(|(replica, _)| (replica.shard, replica.number));
    unfinished.dedup();
    Blocking { entry: older.entry.clone(), here: older.state, age_s: older.age_s, unfinished }
}

/// `query-0000000012`: the sequence number, which Keeper gives in order.
fn number(entry: &str) -> Option<u64> {
    entry.rsplit_once('-').and_then(|(_, digits)| digits.parse().ok())
}

fn comes_before(other: &str, entry: &str) -> bool {
    matches!((number(other), number(entry)), (Some(other), Some(entry)) if other < entry)
}

fn age(seconds: u64) -> &'static str {
    AGE_STEPS.iter().find(|(from, _)| seconds >= *from).map_or("under 1 min", |(_, text)| text)
}

fn more(all: usize) -> String {
    match all.saturating_sub(REPLICAS_NAMED_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    }
}
