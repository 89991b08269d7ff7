//! What the log says about a publication. It says only what is new, and nothing that may not stand in a status.

use super::status::stuck;
use crate::api::{ClusterPublication, Outcome, phase_name};
use crate::kubernetes::findings::{is_said, told};
use kube::ResourceExt;
use publication_protocol::driver::{End, Report};
use publication_protocol::types::phase::Phase;
use tracing::{Span, error, error_span, info, warn};

/// Longest text of a line, in bytes.
const TEXT_BYTES_MAX: usize = 1000;

/// Around a pass over a publication.
pub(crate) fn span(object: &ClusterPublication) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!(parent: None, "publication", namespace, object = name, operation = shown(object))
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
    info!(phase = phase_name(phase), "wrote a new phase to the Keeper record");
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
            End::Waiting | End::Gone => info!(code, rule, reason, "the publication is waiting"),
            End::Stalled => warn!(code, rule, reason, "the publication is blocked and needs attention"),
            End::Failed => warn!(code, rule, reason, "the publication failed"),
            End::Halted => error!(code, rule, reason, "the operator has halted"),
            End::Succeeded => warn!(code, rule, reason, "the publication succeeded, with a warning"),
        }
    }
    if let Some((cause, reason)) = stuck::reason(report)
        && old.cause.as_deref() != Some(cause.as_str())
    {
        warn!(cause = cause.as_str(), reason, "the statement is not progressing");
    }
    if report.end == End::Succeeded && old.outcome != Some(Outcome::Succeeded) {
        info!("the publication succeeded");
    }
}

#[cfg(test)]
#[path = "log_tests.rs"]
mod tests;
