//! The controller of `PublicationPrune`. It has its own watch, so a missing CRD or right stops nothing else.

pub(super) mod mentions;
pub(super) mod reconcile;
mod site;
