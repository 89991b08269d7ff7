//! Decides how the new table is checked against the old one. `identity` plans the search for rows that the new keys would merge
//! wrongly, `criteria` says which values must be equal, and `division` splits a query that is too large.

pub mod criteria;
pub mod division;
pub mod identity;
pub(crate) mod shared_rows;
