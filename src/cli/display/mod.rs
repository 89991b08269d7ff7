//! These files show the status of a publication or a set, once or while it changes. `status`, `approve` and the commands that
//! create a publication share them.

pub(super) mod brief;
pub mod changes;
pub mod live;
pub mod screen;
pub(super) mod set;
pub mod view;
pub(super) mod watch;
