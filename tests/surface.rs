//! What people see without a cluster: the API, the commands, the pages. One program, because linking each takes seconds.

#![allow(clippy::unwrap_used, clippy::panic)] // helpers of tests are tests as well

mod api;
mod cli;
mod docs;
mod layers;
