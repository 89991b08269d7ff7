//! finds the scan that counts for a reference, among the measurements of checks.
//!
//! A job's name says what it was bound to: `reference <tables> <number> <live>`. So a change of either side asks for a new job.

use super::link::Binding;
use crate::admission::checks::{Measured, Measurement};

/// After this many scans that writes to a live table have outdated, the last one counts. N-3: such writers do not block.
const OUTDATED_MAX: usize = 3;

/// The job of one reference.
pub(super) struct Attempt<'a> {
    pub(super) job: String,
    /// None if it has not run.
    pub(super) measurement: Option<&'a Measurement>,
    /// A live table has been written to since.
    pub(super) busy: bool,
}

pub(super) fn attempt(binding: Binding, measured: Option<&Measured>) -> Attempt<'_> {
    let (prefix, live) = (format!("reference {} ", binding.tables), binding.live.to_string());
    let all = measured.into_iter().flat_map(|measured| &measured.by_check);
    let own: Vec<_> = all.filter(|(job, _)| job.starts_with(&prefix)).collect();
    let busy = own.len() >= OUTDATED_MAX;
    match own.last() {
        Some((job, measurement)) if busy || job.ends_with(&live) => {
            Attempt { job: (*job).clone(), measurement: Some(*measurement), busy: !job.ends_with(&live) }
        }
        _ => Attempt { job: format!("{prefix}{} {live}", own.len()), measurement: None, busy: false },
    }
}
