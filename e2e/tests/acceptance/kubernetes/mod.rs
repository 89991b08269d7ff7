//! The objects: their schemas, tenancy, deletion and restoration.

mod api;
pub mod authors;
mod backups;
mod gitops;
mod lifecycle;
mod namespaces;
mod own_clusters;
mod policies;
mod restored;
mod retention;
mod some_namespaces;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    api::CASES,
    authors::CASES,
    backups::CASES,
    gitops::CASES,
    lifecycle::CASES,
    namespaces::CASES,
    own_clusters::CASES,
    policies::CASES,
    restored::CASES,
    retention::CASES,
    some_namespaces::CASES,
];
