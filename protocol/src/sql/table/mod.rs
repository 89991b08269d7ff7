//! What a server's catalog says about a table, a view or a dictionary.

pub mod class;
pub mod column;
pub mod graph;
pub mod key;
pub mod listed;
pub mod ttl;
pub mod view;
