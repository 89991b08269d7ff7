//! The controller of `PublicationVerdict`.

mod asked;
mod pins;
pub(crate) mod reconcile;

use super::per_object::PerObject;
use super::shared::Shared;
use publication_protocol::driver::Memory;
use std::sync::Arc;

/// What every reconcile of a PublicationVerdict gets.
pub(crate) struct Context {
    pub(crate) shared: Arc<Shared>,
    /// The backoff of verdicts that wait.
    remembered: PerObject<Memory>,
}

impl Context {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, remembered: PerObject::default() }
    }
}
