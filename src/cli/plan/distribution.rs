//! P-5 for `plan`: the same reads and the same judgement as in an admission.

use crate::cli::note::Note;
use publication_protocol::admission::distribution::{Distribution, ask};
use publication_protocol::admission::{Bound, Terms};
use publication_protocol::finding::{Finding, Severity};
use publication_protocol::identity::Names;
use publication_protocol::ports::Catalog;

/// What stands against `distributeBy` for a candidate that has converged.
pub(super) async fn notes(names: &Names, terms: &Terms, bound: &Bound, catalog: &impl Catalog) -> Vec<Note> {
    let Some(ask) = ask(names, terms) else { return Vec::new() };
    let findings = match Distribution::of(names, &ask, &bound.inventory, &catalog.layouts(&ask).await) {
        Ok(distribution) => distribution.judge(&catalog.misplaced_rows(&distribution.scans()).await),
        Err(finding) => vec![finding],
    };
    // Here a finding waits only if a read gave no result.
    findings.iter().map(|finding: &Finding| Note::of(finding, finding.severity == Severity::Wait)).collect()
}
