//! Q: what a program needs to order a repair, to show its statements beforehand, and to follow it.

pub use super::Progress;
pub use super::verdict::differences;
pub use crate::record::{Direction, Orderer, Repair, RepairAction, RepairStep};
pub use crate::verdict::repair::{Plan, RepairVerdict, plan};
