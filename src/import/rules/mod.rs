//! The decisions of an import. Nothing here asks a server.

pub(super) mod address;
pub(super) mod by_hand;
pub(super) mod drift;
pub(super) mod fit;
pub(super) mod incremental;
pub(super) mod marks;
pub(super) mod meaning;
pub(super) mod mention;
pub(super) mod names;
pub(super) mod object;
pub(super) mod plan;
pub(super) mod repeats;
pub(super) mod risk;
pub(super) mod schema;
pub(super) mod slices;
pub(super) mod table_settings;
pub(super) mod ttl;
pub(super) mod writers;
