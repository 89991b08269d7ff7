//! What the log says of one operation: each line about it is inside of a span that has its id.
//!
//! Only what is new is said, and nothing that may not stand in a status: no Secret, no SQL, no row.

use super::publication::status::camel;
use super::publication::status::stuck;
use crate::api::{ClusterPublication, Outcome, PublicationCluster, PublicationVerdict};
use crate::kubernetes::findings::{is_said, told};
use kube::ResourceExt;
use publication_protocol::driver::{End, Report};
use publication_protocol::finding::Finding;
use publication_protocol::phase::Phase;
use tracing::{Span, error, error_span, info, warn};

/// Longest text of a line, in bytes.
const TEXT_BYTES_MAX: usize = 1000;

// Spans are of the highest level: no filter that shows a line hides what the line is about. In JSON `name` is the span's.

/// Around a pass over a publication.
pub(crate) fn publication(object: &ClusterPublication) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!("publication", namespace, object = name, operation = shown(object))
}

/// Around a pass over a verdict.
pub(crate) fn verdict(object: &PublicationVerdict) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!("verdict", namespace, object = name, operation = object.spec.operation_id.as_deref())
}

/// Around a pass over a cluster.
pub(crate) fn cluster(object: &PublicationCluster) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!("cluster", namespace, object = name)
}

fn shown(object: &ClusterPublication) -> Option<&str> {
    object.status.as_ref()?.operation_id.as_deref()
}

/// The operation that the present pass is about, where the object does not show it yet.
pub(crate) fn identify(object: &ClusterPublication, operation: &str) {
    if shown(object) != Some(operation) {
        Span::current().record("operation", operation);
    }
}

/// Called as soon as the write is verified, so that phases and statements appear in the order in which they happened.
pub(crate) fn phase(phase: Phase) {
    info!(phase = camel(phase), "a phase is written to the record");
}

/// What a pass found that the object does not say yet.
pub(crate) fn tell(object: &ClusterPublication, report: &Report) {
    let old = object.status.clone().unwrap_or_default();
    if let Some((code, reason)) = told(&report.findings, TEXT_BYTES_MAX)
        && !is_said(&old, code, report.end)
    {
        let rule = report.findings.first().map(|finding| finding.rule);
        let code = code.as_str();
        match report.end {
            End::Waiting | End::Gone => info!(code, rule, reason, "waits"),
            End::Stalled => warn!(code, rule, reason, "does not go on by itself"),
            End::Failed => warn!(code, rule, reason, "failed"),
            End::Halted => error!(code, rule, reason, "halted"),
            End::Succeeded => warn!(code, rule, reason, "has succeeded, but"),
        }
    }
    if let Some((cause, reason)) = stuck::reason(report)
        && old.cause.as_deref() != Some(cause.as_str())
    {
        warn!(cause = cause.as_str(), reason, "the statement does not progress");
    }
    if report.end == End::Succeeded && old.outcome != Some(Outcome::Succeeded) {
        info!("succeeded");
    }
}

/// Of an object whose status is written anew: what stands against it, or nothing.
pub(crate) fn settled(finding: Option<&Finding>, good: &str) {
    match finding {
        Some(Finding { code, rule, message, .. }) => {
            warn!(code = code.as_str(), rule, reason = message, "something stands against it");
        }
        None => info!("{good}"),
    }
}

/// The pass is repeated; whatever it did is in the record.
pub(crate) fn failed(error: &kube::Error) {
    warn!(%error, "a write to the Kubernetes API failed; looking again");
}

#[cfg(test)]
#[path = "log_tests.rs"]
mod tests;
