//! The controller of `PublicationVerdict`.

pub(crate) mod reconcile;
