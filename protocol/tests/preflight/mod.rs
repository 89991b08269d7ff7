//! Grants, dependents, limits and server versions.

mod advice;
mod columns;
mod findings;
mod grants;
mod hidden;
mod rollups;
mod servers;
mod versions;
mod views;
