//! The bootstrap state machine, run against a small model of two replicas, Keeper and the API server.
#![allow(clippy::panic)]

mod explore;
mod scenarios;
mod world;
