//! What a receipt says of the replicas: their identities before and after.

use super::Document;
use crate::observation::generation::GenerationIdentity;
use crate::record::ReplicaTables;
use crate::strategy::exchange::replica::{Found, Mismatch, ReplicaState};
use crate::types::canonical::Digest;
use crate::types::identity::{Action, ServerUuid, TableUuid};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// The last look at the replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Observed {
    /// Wall clock.
    pub at_ms: u64,
    /// `_version` of the record that was looked at; a later one means that the look led to it.
    pub version: u64,
    pub classification: Option<String>,
    pub cause: Option<String>,
    pub evidence: Option<Digest>,
    /// Every bound replica.
    #[serde(rename = "members")]
    pub replicas: Vec<SeenReplica>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SeenReplica {
    pub server_uuid: ServerUuid,
    pub state: String,
    /// What the target was when the operation was bound; none = absent.
    pub before: Option<Identity>,
    /// What the target is; none = absent, or not known where `state` is Unobserved or Unknown.
    pub after: Option<Identity>,
    /// RETIRED: the name that has the predecessor.
    pub retired_as: Option<String>,
    /// UNKNOWN: which name has what it should not.
    pub mismatch: Option<String>,
}

/// A generation in short.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Identity {
    pub uuid: TableUuid,
    /// digest of all five parts.
    pub digest: Digest,
}

impl Identity {
    pub fn of(generation: &GenerationIdentity) -> Self {
        Self { uuid: generation.uuid.clone(), digest: generation.digest() }
    }
}

/// What the target is on a replica in this state; `None` = not known.
fn target_in(own: &ReplicaTables, state: &ReplicaState) -> Option<Identity> {
    match state {
        ReplicaState::Pending => own.predecessor.as_ref().map(Identity::of),
        ReplicaState::Committed | ReplicaState::Retired(_) | ReplicaState::Cleaned => {
            Some(Identity::of(&own.desired))
        }
        ReplicaState::Unobserved | ReplicaState::Unknown(_) => None,
    }
}

/// The state that COMPLETED proves of every replica.
pub(super) fn proved(document: &Document) -> ReplicaState {
    let account = &document.account;
    let keeps = document.extension.retention.seconds.is_some() && !account.decided("Committed");
    match account
        .dispatches
        .last()
        .filter(|last| keeps && last.action == Action::Retire)
        .and_then(|last| last.to.clone())
    {
        Some(name) => ReplicaState::Retired(name),
        None => ReplicaState::proved(account.predecessor.is_some()),
    }
}

pub(super) fn seen_replica(document: &Document, server: &ServerUuid, state: &ReplicaState) -> SeenReplica {
    let (account, own) = (&document.account, document.tables_of(server));
    // T-4: once partitions are replaced, the record binds the target as `desired`. It has been the target all along.
    let replaced = account.dispatches.first().is_some_and(|first| first.result.is_some())
        || account.phase == Phase::Completed;
    let before =
        if account.names.is_partial() && replaced { Some(&own.desired) } else { own.predecessor.as_ref() };
    SeenReplica {
        server_uuid: server.clone(),
        state: state.as_str().to_owned(),
        before: before.map(Identity::of),
        after: target_in(&own, state),
        retired_as: match state {
            ReplicaState::Retired(name) => Some(name.clone()),
            _ => None,
        },
        mismatch: match state {
            ReplicaState::Unknown(mismatch) => Some(mismatch_text(mismatch)),
            _ => None,
        },
    }
}

fn mismatch_text(mismatch: &Mismatch) -> String {
    format!("{}: {:?}", mismatch.name, mismatch.found)
}

/// The state that a document names; none = there is no such state.
pub(super) fn state_of(replica: &SeenReplica) -> Option<ReplicaState> {
    Some(match (replica.state.as_str(), &replica.retired_as, &replica.mismatch) {
        ("Pending", None, None) => ReplicaState::Pending,
        ("Committed", None, None) => ReplicaState::Committed,
        ("Cleaned", None, None) => ReplicaState::Cleaned,
        ("Unobserved", None, None) => ReplicaState::Unobserved,
        ("Retired", Some(name), None) => ReplicaState::Retired(name.clone()),
        ("Unknown", None, Some(text)) => {
            let (name, _) = text.rsplit_once(": ")?;
            let found =
                [Found::Nothing, Found::Misplaced, Found::TextDrift, Found::Foreign, Found::NoGeneration];
            let mismatch = |found| Mismatch { name: name.to_owned(), found };
            ReplicaState::Unknown(found.map(mismatch).into_iter().find(|m| mismatch_text(m) == *text)?)
        }
        _ => return None,
    })
}
