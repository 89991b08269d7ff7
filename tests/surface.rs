//! The operator from outside, without a cluster: the API, the commands, the pages, the ClickHouse client and what releases stored.
//! These tests are one program, because linking each takes seconds.

#![allow(clippy::unwrap_used, clippy::panic)] // helpers of tests are tests as well

mod api;
mod checkout;
mod cli;
mod clickhouse;
mod docs;
mod layers;
mod released;
