//! Builds a candidate for `publish`, `rebuild` and `import`, as the author's own user. The operator never runs this code.

mod backlog;
mod candidate;
mod content;
mod copies;
mod definition;
mod design;
mod distributed;
mod evolution;
mod file;
mod left_out;
mod order;
mod parameters;
mod plain;
mod query;
mod reads;
mod redesign;
mod route;
mod session;
mod sources;
mod statement;
mod target;

pub(crate) use backlog::Backlog;
pub(crate) use candidate::{Candidate, Held, Loaded, Progress, insert_settings};
pub(crate) use content::Content;
pub(crate) use definition::{PLAIN_COLUMNS, setting_to_allow};
pub(crate) use design::Design;
pub(crate) use distributed::{Adjustment, Reversal};
pub(crate) use evolution::evolve;
pub(crate) use file::{File, Upload};
pub(crate) use left_out::check_left_out;
pub(crate) use order::spilling_settings;
pub(crate) use parameters::{check_values, parameters, placeholders};
pub(crate) use query::Query;
pub(crate) use redesign::{distributed_over, locate};
pub(crate) use route::Route;
pub(crate) use session::{ELSEWHERE, Login, Session};
pub(crate) use sources::Sources;
pub(crate) use target::{Field, Target};

/// Why no candidate can be built. The text is for the author.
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

type Result<T> = std::result::Result<T, Error>;
