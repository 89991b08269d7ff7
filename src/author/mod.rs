//! What the commands share to reach ClickHouse under a person's own login. The operator never runs this code.
//!
//! `client` speaks HTTP, and a `session` sends statements with the `settings` that make them complete. A `site` is a session that
//! has found its server's clusters, and a `cluster` asks each server of one.

mod answer;
mod client;
mod cluster;
mod policies;
mod session;
mod settings;
mod site;
mod topology;

pub(crate) use answer::Exception;
pub(crate) use client::{Body, Login, text};
pub(crate) use cluster::{Cluster, SERVER, Server, on_each_replica};
pub(crate) use policies::hiding;
pub(crate) use session::Session;
pub(crate) use settings::{FIRST, Limits, PLAIN_AGGREGATES};
pub(crate) use site::{Reach, Site};

/// The text of [`Error::Elsewhere`].
pub(crate) const ELSEWHERE: &str =
    "it reached another server than the checks before it. Try again, or use the URL of one server";

/// Why a step has failed. The text is for the author.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Error {
    /// The same request would fail again.
    Refused(String),
    /// A server is away or busy.
    Unavailable(String),
    /// A load balancer sent the load to another server than the checks before it. No row was written.
    Elsewhere,
}

impl Error {
    /// Says which step failed.
    pub(crate) fn within(self, step: &str) -> Self {
        match self {
            Self::Refused(why) => Self::Refused(format!("{step}: {why}")),
            Self::Unavailable(why) => Self::Unavailable(format!("{step}: {why}")),
            Self::Elsewhere => Self::Unavailable(format!("{step}: {ELSEWHERE}")),
        }
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(why) | Self::Unavailable(why) => f.write_str(why),
            Self::Elsewhere => f.write_str(ELSEWHERE),
        }
    }
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The outer error says that nothing is known. The inner one is the server's.
pub(crate) type Answer<T> = Result<std::result::Result<T, Exception>>;
