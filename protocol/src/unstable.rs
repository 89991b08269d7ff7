//! What the operator needs of this crate beyond its released items. It may change in any release, and so may every other item
//! that is hidden from the documentation.

pub use crate::admission::leftover::{Leftover, Mention};
pub use crate::admission::preflight::aftermath::readers_of;
pub use crate::admission::preflight::drop_limit::{RetainedSize, RetainedSizes};
pub use crate::admission::preflight::grants::holds;
pub use crate::driver::examination::{Answer, Examined, Facts, Preview, Read, Stage, preview};
pub use crate::driver::prune::{Prunable, Pruner};
pub use crate::driver::verdict::follow::{follow_cluster, follow_record, follow_target};
pub use crate::placement::new_server::{Remedy, candidate_copies, lacking};
pub use crate::strategy::planned::{Planned, Situation, statements};
pub use crate::verdict::follow::{Followed, MEMBERSHIP_KEY, is_behind};
