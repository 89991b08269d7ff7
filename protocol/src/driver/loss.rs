//! Decides when the platform may accept that records in Keeper are lost (B-6 (m), F-2). The bootstrap state machine reads
//! what these rules need and acts on them.
//!
//! Without its record nobody knows which statements of an operation may still run, nor which names it has used. So what
//! a late statement could move must be gone first: nothing of ours is unfinished in the queue, and no table bears the
//! candidate or a retired name of what is given up.

use crate::authority::Now;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::driver::record_read::lost_authority;
use crate::observation::queue::{HostResult, QueueRow, host_result};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Names, REPAIR_INFIX, RETIRED_INFIX, RootId, TOKEN_PREFIX};
use crate::types::limits::STALE_READ_MS_MAX;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// How many names a message gives of what stands against it.
const NAMED_MAX: usize = 3;

/// An unresolved object whose record is lost.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Relying {
    /// Namespace and name.
    pub object: String,
    /// Names the cluster, the database and both tables.
    pub names: Names,
}

/// A table on a replica.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Borne {
    /// How the replica is named to people.
    pub replica: String,
    /// What it has.
    pub table: TableName,
}

/// The field names a root that is lost: the cluster's own, or one that an unresolved object has shown. The control table is
/// gone from every replica, so what any of them rests on is gone.
pub fn accepted(field: &str, lost: &BTreeSet<RootId>) -> Result<RootId, Finding> {
    let shown: Vec<String> = lost.iter().map(ToString::to_string).collect();
    let gone = format!("the control table with root {} is gone from every replica", shown.join(", "));
    if let Some(root) = lost.iter().find(|root| root.to_string() == field) {
        return Ok(*root);
    }
    let message = if field.is_empty() {
        format!(
            "{gone}. Restore Keeper, list the replicas that had it, or set acceptAuthorityLoss, see docs/operations/recovery.md"
        )
    } else {
        format!("{gone}: acceptAuthorityLoss names another root")
    };
    Err(Rule::B6.blocks(ErrorCode::AuthorityLost, message))
}

/// Blocks if the loss of another root than `root` is still to be accepted: that of an unfinished object, or the cluster's own.
/// A new root is drawn only after `acceptAuthorityLoss` has named each of them.
pub fn check_no_other_lost_root(
    root: RootId,
    known: Option<RootId>,
    others: &[(String, RootId)],
) -> Result<(), Finding> {
    let next = match others.first() {
        Some((object, shown)) => format!("{object} is unfinished and used another root, {shown}"),
        None => match known.filter(|known| *known != root) {
            Some(known) => format!(
                "the publications under root {root} have ended, but the cluster's own root is {known}"
            ),
            None => return Ok(()),
        },
    };
    let message = format!("acceptAuthorityLoss: {next}; set the field to that root now");
    Err(Rule::B6.blocks(ErrorCode::AuthorityLost, message))
}

/// Whether what relied on lost records may end Failed: all that a late statement could do is nothing.
pub fn may_end(relying: &[Relying], queue: &[QueueRow], tables: &[Borne]) -> Result<(), Finding> {
    let unfinished: BTreeSet<&str> =
        queue.iter().filter(|row| is_open(row)).map(|row| row.entry.as_str()).collect();
    let left: BTreeSet<String> = tables
        .iter()
        .filter_map(|borne| {
            let of = relying.iter().find(|relying| is_of(&relying.names, &borne.table))?;
            let TableName { database, table } = &borne.table;
            Some(format!("{database}.{table} of {} on {}", of.object, borne.replica))
        })
        .collect();
    let mut against = Vec::new();
    if !unfinished.is_empty() {
        against.push(format!(
            "wait for these DDL queue entries: {}",
            some(unfinished.iter().map(ToString::to_string))
        ));
    }
    if !left.is_empty() {
        against.push(format!("rename these tables to unused names: {}", some(left.into_iter())));
    }
    if against.is_empty() {
        return Ok(());
    }
    let message = format!("acceptAuthorityLoss: the loss cannot be accepted yet; {}", against.join("; "));
    Err(Rule::B6.blocks(ErrorCode::AuthorityLost, message))
}

/// Ours, and not surely over on this host (E).
fn is_open(row: &QueueRow) -> bool {
    let ours = row.token.strip_prefix(TOKEN_PREFIX).is_some_and(|rest| rest.starts_with(':'));
    let result = host_result(row.status.as_deref(), row.exception_code, row.exception_text);
    ours && !matches!(result, HostResult::TerminalSuccess | HostResult::TerminalFailure(_))
}

/// A name tells its target.
fn is_of(names: &Names, table: &TableName) -> bool {
    // A late EXCHANGE of a repair can move the target too.
    let is_given = |rest: &str| rest.starts_with(RETIRED_INFIX) || rest.starts_with(REPAIR_INFIX);
    let retired = table.table.strip_prefix(&names.target).is_some_and(is_given);
    table.database == names.database && (table.table == names.candidate || retired)
}

fn some(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(NAMED_MAX);
    let shown = names.take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} more") }
}

/// Whether the record of an unresolved object is lost although the control table is there (F-2). `since` is kept between looks:
/// since when replicas show less than the object (C-13).
pub fn is_lost(
    intent: &Intent,
    read: &AuthorityRead,
    now: Now,
    since: &mut Option<u64>,
) -> Result<bool, Finding> {
    let stale_ms = now.boot_ms.saturating_sub(*since.get_or_insert(now.boot_ms));
    match lost_authority(intent, read, stale_ms) {
        Ok(lost) => {
            if !lost || stale_ms <= STALE_READ_MS_MAX {
                *since = None;
            }
            Ok(lost)
        }
        Err(finding) => {
            if !finding.is_about(Rule::C13) {
                *since = None;
            }
            Err(Finding { severity: Severity::Wait, ..finding })
        }
    }
}

/// What an object says that ended so.
pub fn ended(root: RootId) -> Finding {
    let message = format!(
        "the platform accepted the loss of the Keeper records under root {root}; the operator leaves the tables as they are"
    );
    Rule::B6.blocks(ErrorCode::AuthorityLost, message)
}
