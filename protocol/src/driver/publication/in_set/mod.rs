//! What a driver does as one table of a set, and about a record that another set holds.

pub(super) mod gates;
pub(super) mod guest;
pub(super) mod other_set;
