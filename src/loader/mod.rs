//! Builds a candidate for `publish`, `rebuild` and `import`, as the author's own user. The operator never runs this code.

mod backlog;
mod candidate;
mod content;
mod definition;
mod design;
mod distributed;
mod evolution;
mod file;
mod order;
mod parameters;
mod plain;
mod query;
mod redesign;
mod route;
mod session;
mod sources;
mod statement;
mod target;

use crate::author::Result;
pub(crate) use crate::author::{ELSEWHERE, Error, Session};
pub(crate) use backlog::Backlog;
pub(crate) use candidate::{Candidate, Held, Loaded, Progress, insert_settings};
pub(crate) use content::Content;
pub(crate) use definition::{PLAIN_COLUMNS, setting_to_allow};
pub(crate) use design::Design;
pub(crate) use distributed::{Adjustment, Reversal};
pub(crate) use evolution::evolve;
pub(crate) use file::{File, Upload};
pub(crate) use order::spilling_settings;
pub(crate) use parameters::{check_values, parameters, placeholders};
pub(crate) use query::Query;
pub(crate) use redesign::{distributed_over, locate};
pub(crate) use route::Route;
pub(crate) use sources::Sources;
pub(crate) use target::{Field, Target};
