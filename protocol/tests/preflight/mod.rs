//! Grants, dependents, limits and server versions.

mod findings;
mod grants;
mod servers;
mod versions;
mod views;
