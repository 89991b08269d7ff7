//! What a receipt says of the members: their identities before and after.

use super::Document;
use crate::observation::generation::GenerationIdentity;
use crate::record::MemberTables;
use crate::strategy::exchange::replica::{Found, MemberState, Mismatch};
use crate::types::canonical::Digest;
use crate::types::identity::{Action, ServerUuid, TableUuid};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// The last look at the members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Observed {
    /// Wall clock.
    pub at_ms: u64,
    /// `_version` of the record that was looked at; a later one means that the look led to it.
    pub version: u64,
    /// F.
    pub classification: Option<String>,
    pub cause: Option<String>,
    pub evidence: Option<Digest>,
    /// Every bound member.
    pub members: Vec<SeenMember>,
}

/// One member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SeenMember {
    /// Which.
    pub server_uuid: ServerUuid,
    /// F.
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
    /// UUID of the table.
    pub uuid: TableUuid,
    /// digest of all five parts.
    pub digest: Digest,
}

impl Identity {
    /// Of a generation.
    pub fn of(generation: &GenerationIdentity) -> Self {
        Self { uuid: generation.uuid.clone(), digest: generation.digest() }
    }
}

/// What the target is on a member in this state; `None` = not known.
fn target_in(own: &MemberTables, state: &MemberState) -> Option<Identity> {
    match state {
        MemberState::Pending => own.predecessor.as_ref().map(Identity::of),
        MemberState::Committed | MemberState::Retired(_) | MemberState::Cleaned => {
            Some(Identity::of(&own.desired))
        }
        MemberState::Unobserved | MemberState::Unknown(_) => None,
    }
}

/// The state that COMPLETED proves of every member.
pub(super) fn proved(document: &Document) -> MemberState {
    let account = &document.account;
    let keeps = document.extension.retention.seconds.is_some() && !account.decided("Committed");
    match account
        .dispatches
        .last()
        .filter(|last| keeps && last.action == Action::Retire)
        .and_then(|last| last.to.clone())
    {
        Some(name) => MemberState::Retired(name),
        None => MemberState::proved(account.predecessor.is_some()),
    }
}

pub(super) fn seen_member(document: &Document, server: &ServerUuid, state: &MemberState) -> SeenMember {
    let (account, own) = (&document.account, document.tables_of(server));
    // T-4: once partitions are replaced, the record binds the target as `desired`. It has been the target all along.
    let replaced = account.dispatches.first().is_some_and(|first| first.result.is_some())
        || account.phase == Phase::Completed;
    let before =
        if account.names.is_partial() && replaced { Some(&own.desired) } else { own.predecessor.as_ref() };
    SeenMember {
        server_uuid: server.clone(),
        state: state.as_str().to_owned(),
        before: before.map(Identity::of),
        after: target_in(&own, state),
        retired_as: match state {
            MemberState::Retired(name) => Some(name.clone()),
            _ => None,
        },
        mismatch: match state {
            MemberState::Unknown(mismatch) => Some(mismatch_text(mismatch)),
            _ => None,
        },
    }
}

fn mismatch_text(mismatch: &Mismatch) -> String {
    format!("{}: {:?}", mismatch.name, mismatch.found)
}

/// The state that a document names; none = there is no such state.
pub(super) fn state_of(member: &SeenMember) -> Option<MemberState> {
    Some(match (member.state.as_str(), &member.retired_as, &member.mismatch) {
        ("Pending", None, None) => MemberState::Pending,
        ("Committed", None, None) => MemberState::Committed,
        ("Cleaned", None, None) => MemberState::Cleaned,
        ("Unobserved", None, None) => MemberState::Unobserved,
        ("Retired", Some(name), None) => MemberState::Retired(name.clone()),
        ("Unknown", None, Some(text)) => {
            let (name, _) = text.rsplit_once(": ")?;
            let found =
                [Found::Nothing, Found::Misplaced, Found::TextDrift, Found::Foreign, Found::NoGeneration];
            let mismatch = |found| Mismatch { name: name.to_owned(), found };
            MemberState::Unknown(found.map(mismatch).into_iter().find(|m| mismatch_text(m) == *text)?)
        }
        _ => return None,
    })
}
