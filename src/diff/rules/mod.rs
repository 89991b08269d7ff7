//! Decides what is compared, writes the SQL, and judges the answers. Nothing here asks a server.
//!
//! A file imports only those before it: `pair`, `text`, `states`, `table`, `values`, `filter`, `plan`, `sql`, `buckets`, `pairing`.

pub(super) mod buckets;
pub(super) mod filter;
pub(super) mod pair;
pub(super) mod pairing;
pub(super) mod plan;
pub(super) mod sql;
mod states;
pub(super) mod table;
pub(super) mod text;
mod values;
