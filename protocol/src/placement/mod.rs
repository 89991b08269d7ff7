//! Decides which replicas should hold a table, and the next step towards that. ClickHouse's replication moves the data.
//! Section V of the protocol.
//!
//! Every step follows from what the servers show now, so a transition goes on after any crash and after any change of the spec.

mod aim;
mod definition;
mod facts;
mod join;
mod names;
pub mod new_server;
pub(crate) mod outdated;
mod parts;
mod pins;
mod planned;
mod reclaim;
mod round;
mod survey;
mod verdict;

pub use aim::{Goal, Selection};
pub use facts::{CopiesAnswer, CopiesAsk, Found, ReplicaCopies};
pub use parts::{Part, Parts};
pub use pins::keeps_pins;
pub use planned::{Planned, Step};

pub(crate) use aim::Aim;
pub(crate) use names::Subject;
pub(crate) use planned::planned;
pub(crate) use round::{At, Proofs, Round, Situation};
pub(crate) use survey::Survey;
pub(crate) use verdict::{evidence, give_up};

use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

fn blocked(rule: Rule, message: String) -> Finding {
    rule.blocks(ErrorCode::PlacementBlocked, message)
}
