//! The PublicationCluster, its control table and its replicas.

mod authority;
mod edits;
mod first_time;
mod invalid;
mod keeper_lost;
pub mod membership;
mod new_disk;
mod other_servers;
mod outdated;
mod proxies;
mod restored;

use crate::case::Case;

pub const AREA: &[&[Case]] = &[
    authority::CASES,
    edits::CASES,
    first_time::CASES,
    invalid::CASES,
    keeper_lost::CASES,
    membership::CASES,
    new_disk::CASES,
    other_servers::CASES,
    outdated::CASES,
    proxies::CASES,
    restored::CASES,
];
