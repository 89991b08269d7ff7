//! What a pass reports.

mod blocked;
mod conclusions;
mod messages;
mod stuck;
