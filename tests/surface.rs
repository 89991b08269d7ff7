//! What people see without a cluster: the API, the commands, the pages. One program, because linking each takes seconds.

#![allow(clippy::unwrap_used, clippy::panic)] // helpers of tests are tests as well

mod cli_support;

mod api_crds;
mod api_reference;
mod api_schema;
mod cli_called;
mod cli_doctor;
mod cli_grants;
mod cli_inspect;
mod cli_manifests;
mod cli_preflight;
mod cli_receipt;
mod cli_screens;
mod cli_watch;
mod docs_causes;
mod docs_cli;
mod docs_errors;
mod docs_links;
mod docs_recovery;
mod docs_rules;
mod layers;
