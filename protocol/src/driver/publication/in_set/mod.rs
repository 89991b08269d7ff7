//! The extra steps of a publication whose table belongs to a PublicationSet, or whose Keeper record is held by another set.

pub(super) mod gates;
pub(super) mod guest;
pub(super) mod other_set;
pub(super) mod rival;
