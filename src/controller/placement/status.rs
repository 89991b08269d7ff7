//! The status of a TablePlacement, as a pure function of the old one and a pass.

use crate::api::{
    ConditionType, ErrorStatus, MESSAGE_BYTES_MAX, Reason, TablePlacement, TablePlacementStatus, Word,
    is_true,
};
use crate::kubernetes::conditions::{Conditions, joined};
use crate::kubernetes::findings::{error_status, remedy, told};
use crate::kubernetes::room::Room;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::driver::placement::{Outcome, State, View};
use publication_protocol::observation::inventory::Replica;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;

pub(in crate::controller) fn project(
    object: &TablePlacement,
    outcome: &Outcome,
    now: Time,
) -> TablePlacementStatus {
    let old = object.status.clone().unwrap_or_default();
    let generation = object.metadata.generation;
    let is_current = old.observed_generation == generation;
    let first = outcome.findings.first();
    // A publication passes through the record of a table that is where it should be.
    let is_passing = first
        .is_some_and(|it| matches!(it.code, ErrorCode::AuthorityConflict | ErrorCode::CasConflict))
        && first.is_some_and(|it| it.severity == Severity::Wait)
        && outcome.open == Some(false);
    let is_at_rest =
        is_true(&old.conditions, ConditionType::Ready) && (old.surplus.is_empty() || !object.reclaims());
    if is_current && is_passing && is_at_rest {
        return old;
    }
    let mut status = match &outcome.view {
        Some(view) => placed(view),
        // What was wanted belongs to an earlier spec, or to an object that no longer counts.
        None if !is_current || first.is_some_and(|it| it.code == ErrorCode::SpecInvalid) => {
            TablePlacementStatus { wanted: Vec::new(), surplus: Vec::new(), ..old.clone() }
        }
        None => old.clone(),
    };
    status.observed_generation = generation;
    status.transition = outcome.open.or(old.transition).or(Some(false));
    status.error = first.map(|finding| ErrorStatus {
        remedy: remedy(&outcome.findings, MESSAGE_BYTES_MAX),
        ..error_status(finding)
    });
    let (reason, message): (Reason, String) =
        match (told(&outcome.findings, Room::FULL.condition), outcome.state) {
            (_, State::Halted) => (ErrorCode::InternalInvariant.into(), summary(outcome)),
            (Some((code, message)), _) => (code.into(), message),
            (None, State::Settled) if status.surplus.is_empty() => (Word::Placed.into(), summary(outcome)),
            (None, State::Settled) => (Word::AwaitingReclaim.into(), summary(outcome)),
            (None, State::Held) => (Word::Suspended.into(), summary(outcome)),
            (None, _) => (Word::Progressing.into(), summary(outcome)),
        };
    let ready = outcome.state == State::Settled && first.is_none();
    let stalled = outcome.state == State::Halted || first.is_some_and(|it| it.severity == Severity::Block);
    let mut conditions = Conditions::new(&old.conditions, generation, now);
    conditions.set(ConditionType::Ready, ready, reason, &message);
    if !ready {
        conditions.set(
            if stalled { ConditionType::Stalled } else { ConditionType::Reconciling },
            true,
            reason,
            &message,
        );
    }
    status.conditions = conditions.finish();
    status
}

fn placed(view: &View) -> TablePlacementStatus {
    let names = |replicas: &[Replica]| replicas.iter().map(Replica::endpoint).collect();
    TablePlacementStatus {
        holders: names(&view.holders),
        wanted: names(&view.wanted),
        surplus: names(&view.surplus),
        bytes_to_fetch: Some(i64::try_from(view.bytes_to_fetch).unwrap_or(i64::MAX)),
        operation_id: view.operation.map(|operation| operation.to_string()),
        evidence_digest: view.evidence.map(|digest| digest.to_string()),
        ..TablePlacementStatus::default()
    }
}

/// Where a pass without findings has left the table.
pub(super) fn summary(outcome: &Outcome) -> String {
    let progress: Vec<&str> = outcome.progress.iter().map(String::as_str).collect();
    match outcome.state {
        State::Settled if outcome.view.as_ref().is_some_and(|view| !view.surplus.is_empty()) => {
            "every wanted replica has the table; drop the surplus copies with `kubectl publication reclaim`"
        }
        State::Settled => "the table is on exactly the wanted replicas",
        State::Held => "the cluster is suspended or the operator is stopping, so nothing is sent",
        State::Halted => "the operator has halted after a failed safety check (C-4)",
        _ if progress.is_empty() => "the transition is open",
        _ => return joined(&progress, "; ", Room::FULL.condition),
    }
    .to_owned()
}
