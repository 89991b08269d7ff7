//! What the operator needs of this crate beyond its released items. It may change in any release, and so may every other item
//! that is hidden from the documentation.

pub use crate::admission::absence::Excuse;
pub use crate::admission::age::{Creation, Creations};
pub use crate::admission::leftover::{Leftover, Mention};
pub use crate::admission::preflight::aftermath::readers_of;
pub use crate::admission::preflight::drop_limit::{RetainedSize, RetainedSizes};
pub use crate::admission::preflight::grants::holds;
pub use crate::admission::preflight::hidden::{FILTERED_SYSTEM_TABLE, hidden_definitions};
pub use crate::admission::retention::forgotten;
pub use crate::admission::writes::LastWrite;
pub use crate::driver::examination::{Answer, Examined, Facts, Preview, Read, Topic, preview};
pub use crate::driver::prune::{Prunable, Pruner};
pub use crate::driver::recreated::Listed;
pub use crate::driver::verdict::excuse::pass_excuse;
pub use crate::driver::verdict::follow::{follow_cluster, follow_record, follow_target};
pub use crate::placement::new_server::{Remedy, candidate_copies, lacking};
pub use crate::sql::data_type;
pub use crate::sql::engine::Engine;
pub use crate::sql::lexer::{
    bracketed, from_first_bracket, has_name, outer_parts, split_arguments, unquoted,
};
pub use crate::sql::shape::Shape;
pub use crate::sql::values;
pub use crate::strategy::planned::{Planned, Situation, statements};
pub use crate::types::cause::FindingCause;
pub use crate::types::server_error;
pub use crate::verdict::follow::{Followed, MEMBERSHIP_KEY, is_behind};

/// Y: rebuilding a live table.
pub mod rebuild {
    pub use crate::driver::rebuild::port::{
        Background, Change, Comparison, Deletion, Description, Dictionary, Effort, Logged, Merging, NewTable,
        Order, QUERY_PREFIX, Question, Reading, RebuildPort, Reply, RowFate, Statement, Tally, Writes,
    };
    pub use crate::driver::rebuild::{
        Memory, Meter, Progress, Readiness, Report, Request, Success, View, Wish, pass, plan, remember,
        turn_key,
    };
    pub use crate::observation::mutation::Mutation;
    pub use crate::observation::parts::{Ends, Part, PartFacts, Parts};
    pub use crate::observation::rebuild::{Both, Server, SnapshotRequest, Table, TableSnapshot};
    pub use crate::rebuild::backfill::losses::Past;
    pub use crate::rebuild::chunk::{Across, ByShard, Chunk, Ranges, Slice};
    pub use crate::rebuild::column::Column;
    pub use crate::rebuild::criteria::{Aggregate, Content, Criteria, LAST_HOUR, hours};
    pub use crate::rebuild::crowding::PART_LIMITS;
    pub use crate::rebuild::division::{Border, KeyRange, Keys};
    pub use crate::rebuild::feed::Feed;
    pub use crate::rebuild::feed::Merged;
    pub use crate::rebuild::history::{History, Loss, Total};
    pub use crate::rebuild::identity::{Scan, Value};
    pub use crate::rebuild::lookup::{Lookup, Search};
    pub use crate::rebuild::mapping::{Inserted, Mapping, Source};
    pub use crate::rebuild::method::{Method, Pass};
    pub use crate::rebuild::narrow_sum::NarrowSum;
    pub use crate::rebuild::query_log::{Seen, Writer};
    pub use crate::rebuild::redesign::clue::Clue;
    pub use crate::rebuild::redesign::difference::{alter_instead, difference};
    pub use crate::rebuild::redesign::{Field, Redesign, Refusal};
    pub use crate::rebuild::refresh::Refresh;
    pub use crate::rebuild::risk::Risk;
    pub use crate::rebuild::sharding::Sharding;
    pub use crate::rebuild::side::{Expiry, Family, Side, Structure};
    pub use crate::rebuild::sources::MOVING;
    pub use crate::rebuild::storage::{Forecast, Storage, Stored, Volume};
    pub use crate::rebuild::threads::Allowance;
    pub use crate::rebuild::unit::Unit;
    pub use crate::rebuild::workload::{Occupant, Scheduler, Traffic, WORKLOAD_RIGHTS, Workload};
    pub use crate::rebuild::writers::Profile;
    pub use crate::record::rebuild::{
        Compared, Ending, REBUILD_PREFIX, Rebuild, Stage, Variant, rebuild_key,
    };
    pub use crate::sql::marks::Mark;
}
