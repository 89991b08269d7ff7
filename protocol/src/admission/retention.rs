//! Checks what the target's retained generations demand of a publication or a rollback.

use crate::observation::database::is_replicated;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::Inventory;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, Retained, Retention};
use crate::sql::quoting::identifier;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::limits::{RETAIN_SECONDS_DEFAULT, RETAINED_MAX};
use crate::types::remedies;
use crate::types::rule::Rule;

const MAKE_ROOM: &str = "Drop one of the retained tables that `history` lists. Or set retain: with 0 the old table is dropped, and with more it pushes out the oldest one.";
const RESTORE_EMPTY: &str = "Build the old data again and publish it. To restore the empty table anyway, create a new rollback with rows.min: 0 (--allow-empty).";
const SAVE_LATE_WRITES: &str =
    "Insert the late rows into the live table if you need them, and drop the retained table.";

impl Retention {
    /// What a publication asks for. Zero seconds mean that the old table is dropped, but a rollback always keeps it.
    pub fn asked(seconds: Option<u64>, restores: Option<Digest>) -> Self {
        let by_default = seconds.is_none();
        let keeps = by_default || restores.is_some();
        let seconds = seconds.filter(|seconds| *seconds > 0).or(keeps.then_some(RETAIN_SECONDS_DEFAULT));
        Self { seconds, by_default, restores, moves: None }
    }

    /// The same for an operation that may discard writes. What a rollback replaces then has the only copy of them, so it is not
    /// merely kept by default.
    #[must_use]
    pub fn hiding_rows(self) -> Self {
        Self { by_default: self.by_default && self.restores.is_none(), ..self }
    }

    /// Whether the old table is kept whatever its size and its rows, so that ClickHouse's size limits apply only when it expires (G-3).
    pub(crate) fn is_on_purpose(&self) -> bool {
        self.seconds.is_some() && (!self.by_default || self.restores.is_some())
    }
}

/// The generations that this publication may not push out, if they fill the list. Otherwise it is empty.
pub(crate) fn in_the_way<'a>(
    asked: &Retention,
    record: &Record,
    generations: &'a [Retained],
) -> Vec<&'a Retained> {
    let stays = |kept: &&Retained| {
        let is_on_purpose = !kept.keeping.by_default && kept.until_ms > record.payload.updated_ms;
        kept.keeping.has_late_writes || (asked.by_default && is_on_purpose)
    };
    let all = Vec::from_iter(generations.iter().filter(stays));
    if all.len() >= RETAINED_MAX && asked.restores.is_none() { all } else { Vec::new() }
}

pub(crate) fn no_room(record: &Record, oldest: &Retained) -> Finding {
    let message = format!(
        "the target retains {RETAINED_MAX} tables that were asked for or have late writes; to make room, run {}",
        record.drop_statement(oldest)
    );
    let remedy = if oldest.keeping.has_late_writes { SAVE_LATE_WRITES } else { MAKE_ROOM };
    Rule::R9.blocks(ErrorCode::TargetInvalid, message).remedied(remedy)
}

/// Why a generation that is due stays (G-7).
pub(crate) fn has_late_writes(record: &Record, kept: &Retained) -> Finding {
    let message = format!(
        "{} is kept, because it may have rows from after it was replaced; once you need none of them, run {}",
        kept.name,
        record.drop_statement(kept)
    );
    Rule::G7.blocks(ErrorCode::LateWrites, message).remedied(SAVE_LATE_WRITES)
}

/// The generation that a rollback restores; none for another publication.
pub(crate) fn restored<'a>(
    names: &Names,
    asked: &Retention,
    generations: &'a [Retained],
) -> Result<Option<&'a Retained>, Finding> {
    let find = |operation: Digest| {
        generations
            .iter()
            .find(|kept| kept.operation == operation)
            .ok_or_else(|| not_retained(names, operation))
    };
    let wanted = asked.restores.map(find).transpose()?;
    if let Some(kept) = wanted.filter(|kept| kept.keeping.views_changed) {
        let message = format!(
            "restore.operationId: the views have got other queries since they filled {}, and a rollback has no pause in which to change them back; run `publication-operator rebuild {}.{} --undo`",
            kept.name, names.database, names.target
        );
        return Err(Rule::Y22.blocks(ErrorCode::GenerationNotRetained, message));
    }
    if generations.iter().any(|kept| kept.name == names.candidate && Some(kept) != wanted) {
        let message = format!(
            "candidate: {} is a retained generation that a rollback has renamed; choose another name",
            names.candidate
        );
        return Err(Rule::R6.blocks(ErrorCode::CandidateNameSpent, message));
    }
    if generations.len() > RETAINED_MAX {
        let message = format!(
            "the target retains {} generations; waiting for the operator to drop one",
            generations.len()
        );
        return Err(Rule::R5.waits(ErrorCode::AuthorityConflict, message).remedied(remedies::EXPIRY_FIRST));
    }
    Ok(wanted)
}

/// A retained table gets no further rows, so a rollback that expects some does not wait for them.
pub(crate) fn emptied(names: &Names) -> Finding {
    let message = format!(
        "restore.operationId: the table that {} would go back to has no rows. Its TTL may have deleted them since it was replaced",
        names.target
    );
    Rule::R6.blocks(ErrorCode::RowCountMismatch, message).remedied(RESTORE_EMPTY)
}

pub(crate) fn is_emptied(finding: &Finding) -> bool {
    finding.is_about(Rule::R6) && finding.code == ErrorCode::RowCountMismatch
}

/// Fails if the generation is the plain copies that a union has replaced. `recorded` is the inventory that its identities follow (Y-21).
pub(crate) fn check_undivided(kept: &Retained, recorded: &Inventory) -> Result<(), Finding> {
    let were_copies = kept.identities.iter().flatten().all(|it| !it.is_replicated())
        && recorded.shards().iter().any(|shard| shard.len() > 1);
    if !(kept.rows_moved && were_copies) {
        return Ok(());
    }
    let message = format!(
        "restore.operationId: replicate has united the copies that are retained as {}, and each has only some of the rows, so there is no way back",
        kept.name
    );
    Err(Rule::Y21.blocks(ErrorCode::GenerationNotRetained, message))
}

fn not_retained(names: &Names, operation: Digest) -> Finding {
    let message = format!(
        "restore.operationId: {} does not retain the table that operation {} replaced; it has expired, was restored, or was never kept",
        names.target,
        operation.short()
    );
    Rule::R6.blocks(ErrorCode::GenerationNotRetained, message).remedied(
        "Choose a table that `history --live` lists, or build the old data again and publish it. If the control table is from an older backup, see docs/operations/restores.md.",
    )
}

/// What one replica has under the name of a retained generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holding<'a> {
    Generation(&'a GenerationIdentity),
    Nothing,
    AnotherTable,
}

/// `recorded` is the inventory that the generation's identities follow. None: the replica did not speak of the name.
pub(crate) fn holding<'a>(
    kept: &Retained,
    recorded: &Inventory,
    server: &ServerUuid,
    answer: &'a ReplicasAnswer,
) -> Option<Holding<'a>> {
    let at = recorded.replicas.iter().position(|replica| replica.server_uuid == *server);
    let identity = at.and_then(|at| kept.identities.get(at)?.as_ref());
    let replica = answer.replicas.iter().find(|replica| replica.server_uuid == *server)?;
    Some(match replica.tables.get(&kept.name)? {
        TableFact::Absent => Holding::Nothing,
        TableFact::Generation { identity: found, .. } if kept.is(identity, found) => {
            Holding::Generation(found)
        }
        _ => Holding::AnotherTable,
    })
}

/// No replica has the generation, and some have another table under its name. RESTORE gives a table a new UUID, so nothing proves what that
/// table is, and only a person may drop it.
pub(crate) fn replaced(
    names: &Names,
    kept: &Retained,
    recorded: &Inventory,
    answer: &ReplicasAnswer,
) -> Option<Finding> {
    let any = |is: fn(Holding<'_>) -> bool| {
        answer.replicas.iter().filter_map(|its| holding(kept, recorded, &its.server_uuid, answer)).any(is)
    };
    if any(|it| matches!(it, Holding::Generation(_))) || !any(|it| it == Holding::AnotherTable) {
        return None;
    }
    let on = if is_replicated(answer) {
        String::new()
    } else {
        format!(" ON CLUSTER {}", identifier(&names.cluster))
    };
    let message = format!(
        "{} is not the table that was retained, and may have been restored from a backup, so the operator does not drop it; rename it, or run DROP TABLE IF EXISTS {}.{}{on}",
        kept.name,
        identifier(&names.database),
        identifier(&kept.name)
    );
    Some(Rule::R5.blocks(ErrorCode::UnsafeCleanupIdentity, message))
}

/// A rollback publishes the recorded generation and nothing else. No candidate lies below the Keeper path of a generation, because dropping
/// that would delete it (R-6, G-3).
pub(crate) fn judge_candidate(
    names: &Names,
    generations: &[Retained],
    (recorded, now): (&Inventory, &Inventory),
    answer: &ReplicasAnswer,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(kept) = generations.iter().find(|kept| kept.name == names.candidate) {
        for replica in &now.replicas {
            let found = match holding(kept, recorded, &replica.server_uuid, answer) {
                Some(Holding::Nothing) => "is missing",
                Some(Holding::AnotherTable) => "is not the table that was retained",
                Some(Holding::Generation(_)) | None => continue,
            };
            let message = format!("restore.operationId: {} {found} on {}", kept.name, now.name_of(replica));
            findings.push(Rule::R6.blocks(ErrorCode::GenerationNotRetained, message));
        }
    }
    let candidates = || answer.replicas.iter().filter_map(|m| m.tables.get(&names.candidate)?.identity());
    if let Some(kept) = generations.iter().find(|kept| candidates().any(|table| is_below(table, kept))) {
        let message = format!(
            "candidate: its replication path is below that of {}, and would be deleted from Keeper when that table expires",
            kept.name
        );
        findings.push(Rule::G3.blocks(ErrorCode::CandidateInvalid, message).remedied(remedies::PATH_BELOW));
    }
    findings
}

pub(crate) fn is_below(table: &GenerationIdentity, kept: &Retained) -> bool {
    let mut paths = kept.identities.iter().flatten().map(|identity| &identity.zookeeper_path);
    paths.any(|path| {
        !path.is_empty() && table.zookeeper_path.strip_prefix(path).is_some_and(|rest| rest.starts_with('/'))
    })
}

/// A table with a retired name of this target that its record does not list. Nothing will ever drop it.
pub fn forgotten(record: &Record, table: &str) -> Option<Finding> {
    let is_listed = record.generations().iter().any(|kept| kept.name == table);
    let is_in_use = !record.phase.is_final()
        && (record.is_partial() || record.all_names().iter().any(|name| name == table));
    (!is_in_use && !is_listed).then(|| {
        let message = format!(
            "{table} is no longer retained, and may have been restored from a backup, so the operator does not drop it; rename it, or drop it on every replica"
        );
        Rule::R5.blocks(ErrorCode::UnsafeCleanupIdentity, message)
    })
}
