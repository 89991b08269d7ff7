//! Says which rows the INSERTs of one method read, and what follows from that and from their destination.
//!
//! Every match names each case, so a new one does not compile until each rule is decided for it. The rules for a rebuild as a whole
//! are beside `crate::record::rebuild::Flow`.

use super::Method;
use super::copies::Copies;
use super::feed::Feed;
use super::history::History;
use crate::record::rebuild::Destination;
use crate::types::identity::ServerUuid;

/// Where the rows of one method come from.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Input {
    /// The target, whose rows are the same on the replicas of a shard.
    #[default]
    Target,
    /// Each replica's own plain copy of the target.
    Copies(Copies),
    /// The target's partitions in `keepPartitions`. Further methods compute all other rows again, one for each view.
    Kept(Recomputation),
    /// What one materialized view gives for the rows of its source.
    View(Box<Feed>),
}

/// How the target's rows are computed again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recomputation {
    /// The method for each materialized view.
    pub(crate) views: Vec<Method>,
    pub history: History,
}

impl Method {
    /// The materialized view whose query computes the copied rows.
    pub fn feed(&self) -> Option<&Feed> {
        match &self.input {
            Input::View(feed) => Some(feed),
            Input::Target | Input::Copies(_) | Input::Kept(_) => None,
        }
    }

    pub fn recomputation(&self) -> Option<&Recomputation> {
        match &self.input {
            Input::Kept(recomputation) => Some(recomputation),
            Input::Target | Input::Copies(_) | Input::View(_) => None,
        }
    }

    /// Makes the comparison of a backfill with its target look for this difference too.
    pub(crate) fn look_for(&mut self, difference: super::history::Difference) {
        if let Input::Kept(recomputation) = &mut self.input {
            recomputation.history.refused.insert(difference);
        }
    }

    pub(super) fn views_mut(&mut self) -> &mut [Self] {
        match &mut self.input {
            Input::Kept(recomputation) => &mut recomputation.views,
            Input::Target | Input::Copies(_) | Input::View(_) => &mut [],
        }
    }

    /// Whether the copy stores the target's rows as they are, with no query in between.
    pub fn reads_the_target(&self) -> bool {
        match self.input {
            Input::Target | Input::Copies(_) | Input::Kept(_) => true,
            Input::View(_) => false,
        }
    }

    /// Whether views compute rows of the candidate, in this method or in those that it holds.
    pub(crate) fn runs_views(&self) -> bool {
        match self.input {
            Input::Kept(_) | Input::View(_) => true,
            Input::Target | Input::Copies(_) => false,
        }
    }

    /// Whether a candidate gets the rows of several servers' tables, so that one query must read them all to scan or compare them.
    pub fn pools_rows(&self) -> bool {
        match self.input {
            Input::Copies(_) => true,
            Input::Target | Input::Kept(_) | Input::View(_) => self.destination.crosses_shards(),
        }
    }

    /// Whether each server's candidate gets just the rows of its own target, so that a key or a DELETE means the same in both.
    pub fn keeps_rows_in_place(&self) -> bool {
        match self.input {
            Input::Target => !self.destination.crosses_shards(),
            Input::Copies(_) | Input::Kept(_) | Input::View(_) => false,
        }
    }

    /// Gives the `_shard_num` of this server in a query across servers, or 0 if this method has no such query.
    pub fn shard_of(&self, server: &ServerUuid) -> u64 {
        match (&self.input, &self.destination) {
            (Input::Copies(copies), _) => copies.number_of(server),
            (Input::Target | Input::Kept(_) | Input::View(_), Destination::ByKey(sharding)) => {
                sharding.shard_of(server)
            }
            (Input::Target | Input::Kept(_) | Input::View(_), Destination::SameShard) => 0,
        }
    }
}
