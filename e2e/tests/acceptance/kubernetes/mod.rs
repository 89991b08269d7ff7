//! The objects: their schemas, tenancy, deletion and restoration.

mod api;
pub mod authors;
mod lifecycle;
mod namespaces;
mod own_clusters;
mod restored;
mod retention;
mod some_namespaces;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    api::CASES,
    authors::CASES,
    lifecycle::CASES,
    namespaces::CASES,
    own_clusters::CASES,
    restored::CASES,
    retention::CASES,
    some_namespaces::CASES,
];
