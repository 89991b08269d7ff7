//! What only programs that were written against release 0.1.0 use: its module paths, its calls and its entry points. They stay
//! public wherever the code moves. Our own code names the real place of each item.

pub(crate) mod calls;
pub(crate) mod passes;

pub use crate::admission::{activity, preflight, revalidation};
pub use crate::authority::{control_table as facade, refusal};
pub use crate::driver::{diagnose, intent, loss, publisher, verdict as adjudicate};
pub use crate::observation::{generation, inventory, queue};
pub use crate::sql::quoting;
pub use crate::strategy::exchange::{classify, replica};
pub use crate::types::{canonical, code, finding, identity, limits, phase};
pub use crate::verdict::evidence;

/// The ports behind which every effect lives, and the values that pass through them.
pub mod ports {
    pub use crate::authority::read::AuthorityRead;
    pub use crate::driver::ports::*;
    pub use crate::observation::failure::{ReadFailure, Silence};
    pub use crate::observation::members::*;
}

/// The next step of a publication, decided from its record and the evidence.
pub mod step {
    pub use crate::strategy::decision::*;
    pub use crate::strategy::exchange::step::step;
}

/// What a person does about a finding.
pub mod remedies {
    pub use crate::observation::no_generation::no_generation;
    pub use crate::types::remedies::*;
}

/// Reads ClickHouse text by its grammar: stored DDL, table definitions and engine clauses.
pub mod sqltext {
    pub use crate::sql::parse::*;
    pub use crate::sql::walk::parenthesised;
    pub use crate::types::text::printable;
}

/// What `crate::receipt` exports although it lives in a later folder.
pub(crate) mod receipt_items {
    pub use crate::driver::receipt::history;
}
