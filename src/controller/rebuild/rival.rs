//! Notices a second operator that works on the same rebuild, as when two releases of the chart watch one namespace.
//!
//! The Keeper record keeps that safe, but each operator makes the other start its step again. The record shows that somebody
//! else writes it, and the status shows who.

use crate::api::TableRebuildStatus;
use publication_protocol::driver::rebuild::View;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

/// An operator that is still there writes the record more often than this.
const ACTIVE_MS: u64 = 60_000;

/// The last other operator whose status this process has seen after it had written its own.
#[derive(Clone, Debug, Default)]
pub(super) struct Rival(Option<String>);

impl Rival {
    pub(super) fn note(&mut self, own_name: &str, stored: &TableRebuildStatus) {
        let writer = stored.operator.as_deref().unwrap_or("one that gives no name");
        if writer != own_name {
            self.0 = Some(writer.to_owned());
        }
    }

    pub(super) fn finding(&self, own_name: &str, view: &View, now_ms: u64) -> Option<Finding> {
        view.overwritten_ms.filter(|at| now_ms < at + ACTIVE_MS)?;
        let message = format!(
            "two operators work on this rebuild and set each other back: {own_name} and {}; uninstall one, or give them different watchNamespaces",
            self.0.as_ref()?
        );
        Some(Rule::Y3.waits(ErrorCode::AuthorityConflict, message))
    }
}
