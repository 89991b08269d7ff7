//! Collects what a reconcile contributes to the audit receipt.

use super::report::Report;
use crate::receipt::{Look, Scene, last_look, words};

impl<'a> Scene<'a> {
    /// Of a pass; none = it does not hold the record.
    pub fn of_report(
        report: &'a Report,
        publication_cluster: String,
        operator_version: &'a str,
        now_ms: u64,
    ) -> Option<Self> {
        Some(Self {
            publication_cluster,
            stored: report.stored.as_ref()?,
            looked_at: report.looked_at,
            states: &report.states,
            class: report.class,
            evidence: report.evidence,
            history: report.history.clone(),
            operator_version,
            server_versions: report.server_versions.clone(),
            now_ms,
        })
    }
}

/// What a pass wrote and, at its end, saw: to be kept until there is a receipt.
pub fn history(report: &Report, now_ms: u64) -> Vec<Look> {
    let mut looks = report.history.clone();
    if let Some(stored) = report.stored.as_ref().filter(|stored| report.looked_at == Some(stored.version)) {
        looks.push(last_look(stored, report.looked_at, words(report.class), report.evidence, now_ms));
    }
    looks
}
