//! Which publication is reconciled when.

pub(crate) mod left;
pub(crate) mod places;
pub(crate) mod turns;
