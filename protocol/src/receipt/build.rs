//! From a record, and what was seen of it, to the document.

use super::history::{Look, merged, words};
use super::seen::{Observed, SeenReplica, proved, seen_replica, state_of};
use super::{Document, SCHEMA_VERSION, account};
use crate::observation::inventory::Replica;
use crate::record::StoredRecord;
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use std::collections::BTreeMap;

/// What there is to say of an operation at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scene<'a> {
    /// Namespace and name of the PublicationCluster.
    pub publication_cluster: String,
    pub stored: &'a StoredRecord,
    /// Version that the replicas were looked at; none = nobody looked.
    pub looked_at: Option<u64>,
    /// By bound replica.
    pub states: &'a BTreeMap<ServerUuid, ReplicaState>,
    pub class: Option<Classification>,
    pub evidence: Option<Digest>,
    /// What the operator saw before.
    pub history: Vec<Look>,
    /// Of this binary.
    pub operator_version: &'a str,
    /// By replica.
    pub server_versions: BTreeMap<ServerUuid, String>,
    /// Wall clock.
    pub now_ms: u64,
}

impl<'a> Scene<'a> {
    /// Of a record that a verdict has just changed: nobody's look at the replicas is part of it.
    pub fn of_stored(
        stored: &'a StoredRecord,
        publication_cluster: String,
        operator_version: &'a str,
        now_ms: u64,
    ) -> Self {
        static NOTHING: BTreeMap<ServerUuid, ReplicaState> = BTreeMap::new();
        Self {
            publication_cluster,
            stored,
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
        stored,
        looked_at,
        states: seen,
        class,
        evidence,
        history,
        operator_version,
        mut server_versions,
        now_ms,
    } = scene;
    let account = account(&stored.record);
    let earlier = earlier.filter(|earlier| earlier.account.operation == account.operation);
    // An operation's end is its last state, also if a restore has given it a lower version (C-15).
    let has_ended = |phase| matches!(phase, Phase::Completed | Phase::Abandoned);
    let ends_after_a_restore = |earlier: &&Document| {
        earlier.record_version >= stored.version
            && has_ended(account.phase)
            && !has_ended(earlier.account.phase)
    };
    let earlier = earlier.filter(|earlier| !ends_after_a_restore(earlier));
    if let Some(newer) = earlier.filter(|earlier| earlier.record_version > stored.version) {
        return newer.clone();
    }
    let (classification, cause) = words(class);
    let now = last_look(stored, looked_at, (classification.clone(), cause.clone()), evidence, now_ms);
    let mut looks = merged(earlier.map(|e| e.history.as_slice()).unwrap_or_default(), &history);
    // A replica that lags, or Keeper restored from a backup: what was known of later versions is not this one's.
    looks.retain(|look| look.version <= stored.version);
    if !looks.iter().any(|look| look.version == stored.version) || now.classification.is_some() {
        looks = merged(&looks, &[now]);
    }
    for (server, version) in earlier.iter().flat_map(|e| &e.server_versions) {
        server_versions.entry(server.clone()).or_insert_with(|| version.clone());
    }
    server_versions.retain(|server, _| account.replicas.iter().any(|m| m.server_uuid == *server));
    // Not a digest of anything yet.
    let unsealed = Digest::of_bytes(&[]);
    let mut document = Document {
        schema: SCHEMA_VERSION,
        digest: unsealed,
        account_digest: unsealed,
        record_version: stored.version,
        publication_cluster,
        account,
        observed: None,
        history: looks,
        operator_version: operator_version.to_owned(),
        server_versions,
        extension: stored.record.extension.clone(),
    };
    let version = looked_at.unwrap_or(stored.version);
    let look = Observed {
        at_ms: now_ms,
        version,
        classification,
        cause,
        evidence,
        replicas: replicas(&document, seen),
    };
    document.observed = match document.account.phase {
        Phase::Completed => completed(&document, look, looked_at.is_some(), earlier),
        _ => Some(look).filter(|look| !look.replicas.is_empty()),
    };
    document.sealed()
}

/// Every replica, in the order of the inventory; empty = nobody looked.
fn replicas(document: &Document, seen: &BTreeMap<ServerUuid, ReplicaState>) -> Vec<SeenReplica> {
    let expected = document.account.replicas.iter().filter(|_| !seen.is_empty());
    let one = |replica: &Replica| {
        let state = seen.get(&replica.server_uuid).unwrap_or(&ReplicaState::Unobserved);
        seen_replica(document, &replica.server_uuid, state)
    };
    expected.map(one).collect()
}

/// Of a completed operation: what was told before, else what its last step proved (G-5, J-2), which is as old as the
/// record. Replicas that joined since (J-4) were no part of that proof: of them only a look tells.
fn completed(
    document: &Document,
    look: Observed,
    looked: bool,
    earlier: Option<&Document>,
) -> Option<Observed> {
    let told = earlier.filter(|earlier| earlier.account.phase == Phase::Completed);
    let still_fits = |told: &&Observed| {
        told.replicas
            .iter()
            .all(|m| state_of(m).is_some_and(|s| *m == seen_replica(document, &m.server_uuid, &s)))
    };
    if let Some(told) = told.and_then(|told| told.observed.as_ref()).filter(still_fits) {
        return Some(told.clone());
    }
    let account = &document.account;
    if account.may_have_decided("Rebound") {
        return Some(look).filter(|look| looked && !look.replicas.is_empty());
    }
    let state = proved(document);
    let proof = account.replicas.iter().map(|m| (m.server_uuid.clone(), state.clone())).collect();
    Some(Observed { at_ms: account.updated_ms, replicas: replicas(document, &proof), ..look })
}

/// The version that the document is about. What was found at an older one is that one's, and led to this one.
pub(crate) fn last_look(
    stored: &StoredRecord,
    looked_at: Option<u64>,
    (classification, cause): (Option<String>, Option<String>),
    evidence: Option<Digest>,
    at_ms: u64,
) -> Look {
    let phase: Phase = stored.record.phase;
    let plain =
        Look { at_ms, version: stored.version, phase, classification: None, cause: None, evidence: None };
    if looked_at == Some(stored.version) { Look { classification, cause, evidence, ..plain } } else { plain }
}
