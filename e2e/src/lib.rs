//! The test bed: Keeper, real ClickHouse servers, a fault proxy in front of each, a real API server,
//! and the operator as a process of its own. See [`environment::Environment`] for all of it together.

pub mod cluster;
pub mod cost;
pub mod dbt;
pub mod ddl;
pub mod demo;
mod diagnosis;
pub mod environment;
pub mod error;
pub mod evidence;
mod faults;
pub mod http;
pub mod interruption;
pub mod kafka;
pub mod keeper;
pub mod keeper_server;
pub mod kubernetes;
pub mod leash;
pub mod manifests;
pub mod membership;
pub mod misbehaving;
pub mod operator;
pub mod paths;
pub mod poll;
pub mod ports;
pub mod proxy;
pub mod relay;
pub mod s3;
pub mod trial;
pub mod workdir;
pub mod writers;

pub use environment::{Environment, Options};
pub use error::{Error, Result};
