//! From a record, and what was seen of it, to the document.

use super::history::{Look, merged, words};
use super::seen::{Observed, SeenMember, proved, seen_member, state_of};
use super::{Document, SCHEMA_VERSION, account};
use crate::observation::inventory::Member;
use crate::record::Slot;
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::MemberState;
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use std::collections::BTreeMap;

/// What there is to say of an operation at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scene<'a> {
    /// Namespace and name of the PublicationCluster.
    pub publication_cluster: String,
    /// The slot.
    pub slot: &'a Slot,
    /// Version that the members were looked at; none = nobody looked.
    pub looked_at: Option<u64>,
    /// By bound member.
    pub states: &'a BTreeMap<ServerUuid, MemberState>,
    /// F.
    pub class: Option<Classification>,
    pub evidence: Option<Digest>,
    /// What the operator saw before.
    pub history: Vec<Look>,
    /// Of this binary.
    pub operator_version: &'a str,
    /// By member.
    pub server_versions: BTreeMap<ServerUuid, String>,
    /// Wall clock.
    pub now_ms: u64,
}

impl<'a> Scene<'a> {
    /// Of a record that a verdict has just changed: nobody's look at the members is part of it.
    pub fn of_slot(
        slot: &'a Slot,
        publication_cluster: String,
        operator_version: &'a str,
        now_ms: u64,
    ) -> Self {
        static NOTHING: BTreeMap<ServerUuid, MemberState> = BTreeMap::new();
        Self {
            publication_cluster,
            slot,
            looked_at: None,
            states: &NOTHING,
            class: None,
            evidence: None,
            history: Vec::new(),
            operator_version,
            server_versions: BTreeMap::new(),
            now_ms,
        }
    }
}

/// The document. What an earlier one of the same operation knew is kept; one of a newer version of the record stands.
pub fn of(scene: Scene<'_>, earlier: Option<&Document>) -> Document {
    let Scene {
        publication_cluster,
        slot,
        looked_at,
        states: seen,
        class,
        evidence,
        history,
        operator_version,
        mut server_versions,
        now_ms,
    } = scene;
    let account = account(&slot.record);
    let earlier = earlier.filter(|earlier| earlier.account.operation == account.operation);
    // An operation's end is its last state, also if a restore has given it a lower version (C-15).
    let has_ended = |phase| matches!(phase, Phase::Completed | Phase::Abandoned);
    let ends_after_a_restore = |earlier: &&Document| {
        earlier.record_version >= slot.version
            && has_ended(account.phase)
            && !has_ended(earlier.account.phase)
    };
    let earlier = earlier.filter(|earlier| !ends_after_a_restore(earlier));
    if let Some(newer) = earlier.filter(|earlier| earlier.record_version > slot.version) {
        return newer.clone();
    }
    let (classification, cause) = words(class);
    let now = last_look(slot, looked_at, (classification.clone(), cause.clone()), evidence, now_ms);
    let mut looks = merged(earlier.map(|e| e.history.as_slice()).unwrap_or_default(), &history);
    // A member that lags, or Keeper restored from a backup: what was known of later versions is not this one's.
    looks.retain(|look| look.version <= slot.version);
    if !looks.iter().any(|look| look.version == slot.version) || now.classification.is_some() {
        looks = merged(&looks, &[now]);
    }
    for (server, version) in earlier.iter().flat_map(|e| &e.server_versions) {
        server_versions.entry(server.clone()).or_insert_with(|| version.clone());
    }
    server_versions.retain(|server, _| account.members.iter().any(|m| m.server_uuid == *server));
    // Not a digest of anything yet.
    let unsealed = Digest::of_bytes(&[]);
    let mut document = Document {
        schema: SCHEMA_VERSION,
        digest: unsealed,
        account_digest: unsealed,
        record_version: slot.version,
        publication_cluster,
        account,
        observed: None,
        history: looks,
        operator_version: operator_version.to_owned(),
        server_versions,
        extension: slot.record.extension.clone(),
    };
    let version = looked_at.unwrap_or(slot.version);
    let look = Observed {
        at_ms: now_ms,
        version,
        classification,
        cause,
        evidence,
        members: members(&document, seen),
    };
    document.observed = match document.account.phase {
        Phase::Completed => completed(&document, look, looked_at.is_some(), earlier),
        _ => Some(look).filter(|look| !look.members.is_empty()),
    };
    document.sealed()
}

/// Every member, in the order of the inventory; empty = nobody looked.
fn members(document: &Document, seen: &BTreeMap<ServerUuid, MemberState>) -> Vec<SeenMember> {
    let expected = document.account.members.iter().filter(|_| !seen.is_empty());
    let one = |member: &Member| {
        let state = seen.get(&member.server_uuid).unwrap_or(&MemberState::Unobserved);
        seen_member(document, &member.server_uuid, state)
    };
    expected.map(one).collect()
}

/// Of a completed operation: what was told before, else what its last step proved (G-5, J-2), which is as old as the
/// record. Members that joined since (J-4) were no part of that proof: of them only a look tells.
fn completed(
    document: &Document,
    look: Observed,
    looked: bool,
    earlier: Option<&Document>,
) -> Option<Observed> {
    let told = earlier.filter(|earlier| earlier.account.phase == Phase::Completed);
    let still_fits = |told: &&Observed| {
        told.members
            .iter()
            .all(|m| state_of(m).is_some_and(|s| *m == seen_member(document, &m.server_uuid, &s)))
    };
    if let Some(told) = told.and_then(|told| told.observed.as_ref()).filter(still_fits) {
        return Some(told.clone());
    }
    let account = &document.account;
    if account.may_have_decided("Rebound") {
        return Some(look).filter(|look| looked && !look.members.is_empty());
    }
    let state = proved(document);
    let proof = account.members.iter().map(|m| (m.server_uuid.clone(), state.clone())).collect();
    Some(Observed { at_ms: account.updated_ms, members: members(document, &proof), ..look })
}

/// The version that the document is about. What was found at an older one is that one's, and led to this one.
pub(crate) fn last_look(
    slot: &Slot,
    looked_at: Option<u64>,
    (classification, cause): (Option<String>, Option<String>),
    evidence: Option<Digest>,
    at_ms: u64,
) -> Look {
    let phase: Phase = slot.record.phase;
    let plain =
        Look { at_ms, version: slot.version, phase, classification: None, cause: None, evidence: None };
    if looked_at == Some(slot.version) { Look { classification, cause, evidence, ..plain } } else { plain }
}
