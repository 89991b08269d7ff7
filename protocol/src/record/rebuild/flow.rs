//! Says where the rows of a rebuild come from and where they go, and what follows from that for the rebuild as a whole.
//!
//! | the spec has | origin | destination |
//! |---|---|---|
//! | none of the below | `Target` | `SameShard` |
//! | `backfill` (Y-12) | `Views` | `SameShard`; each view has a destination of its own |
//! | `rebalance` (Y-14) | `Target` | `ByKey` |
//! | `replicate` (Y-21) | `Copies` | `SameShard` |
//!
//! Every match names each case, so a new one does not compile until each rule is decided for it. The rules for one INSERT are in
//! `crate::rebuild::method::input`.

use super::QueryChange;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The request and the record each have their own data about the views (`V`) and about the sharding key (`K`).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Stored<V, K>", into = "Stored<V, K>")]
#[serde(bound(serialize = "V: Clone + Serialize, K: Clone + Serialize"))]
pub struct Flow<V, K> {
    pub origin: Origin<V>,
    pub destination: Destination<K>,
}

/// Where the rows come from.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Origin<V> {
    /// The target, whose rows are the same on the replicas of a shard.
    Target,
    /// What the target's materialized views give for the rows of their sources.
    Views(V),
    /// The separate, plain copies that the replicas of a shard have of the target.
    Copies,
}

/// Where the rows go.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub enum Destination<K> {
    /// The candidate on the shard that has read them.
    #[default]
    SameShard,
    /// The candidate on the shard that a Distributed table selects by its sharding key.
    ByKey(K),
}

impl<V> Origin<V> {
    pub fn views(&self) -> Option<&V> {
        match self {
            Self::Views(views) => Some(views),
            Self::Target | Self::Copies => None,
        }
    }

    pub(crate) fn views_mut(&mut self) -> Option<&mut V> {
        match self {
            Self::Views(views) => Some(views),
            Self::Target | Self::Copies => None,
        }
    }

    /// Whether the target's own rows are not carried over. The author must then accept their loss, or a check must rule it out, and
    /// the copy's progress says nothing about them.
    pub(crate) fn replaces_the_targets_rows(&self) -> bool {
        match self {
            Self::Views(_) => true,
            Self::Target | Self::Copies => false,
        }
    }

    /// Whether materialized views compute the new rows, so that those are compared with the ledger.
    pub fn runs_views(&self) -> bool {
        match self {
            Self::Views(_) => true,
            Self::Target | Self::Copies => false,
        }
    }

    /// Whether servers with different targets share one replicated candidate.
    pub(crate) fn unites_copies(&self) -> bool {
        match self {
            Self::Copies => true,
            Self::Target | Self::Views(_) => false,
        }
    }
}

impl Origin<StoredViews> {
    pub(crate) fn routes(&self) -> &[Route] {
        self.views().map_or(&[], |it| &it.routes)
    }

    /// The tables besides the target whose rows are copied. Each must also be paused, as the source of a view is for being a feeder.
    pub(crate) fn sources(&self) -> Vec<TableName> {
        match self {
            Self::Views(views) => views.routes.iter().map(|it| it.source.clone()).collect(),
            Self::Target | Self::Copies => Vec::new(),
        }
    }
}

impl<K> Destination<K> {
    pub fn sharding(&self) -> Option<&K> {
        match self {
            Self::ByKey(sharding) => Some(sharding),
            Self::SameShard => None,
        }
    }

    pub(crate) fn sharding_mut(&mut self) -> Option<&mut K> {
        match self {
            Self::ByKey(sharding) => Some(sharding),
            Self::SameShard => None,
        }
    }

    /// Whether an INSERT writes to other shards than its own.
    pub fn crosses_shards(&self) -> bool {
        match self {
            Self::ByKey(_) => true,
            Self::SameShard => false,
        }
    }
}

impl<V, K> Flow<V, K> {
    /// Each shard copies the target's rows into its own candidate.
    pub const PLAIN: Self = Self { origin: Origin::Target, destination: Destination::SameShard };

    /// Whether a candidate gets the rows of several groups' targets, so that one query must read them all to scan or compare them.
    pub(crate) fn pools_rows(&self) -> bool {
        match self.origin {
            Origin::Copies => true,
            Origin::Target | Origin::Views(_) => self.destination.crosses_shards(),
        }
    }

    /// Whether the rebuild has work to do even if the table keeps its definition. Copies are united only by a new engine.
    pub fn has_work_of_its_own(&self) -> bool {
        match self.origin {
            Origin::Views(_) => true,
            Origin::Target | Origin::Copies => self.destination.crosses_shards(),
        }
    }
}

impl<K> Flow<StoredViews, K> {
    /// Whether a group's candidate can get the rows of another group.
    pub(crate) fn links_groups(&self) -> bool {
        match &self.origin {
            Origin::Views(views) => !views.shardings.is_empty() || self.pools_rows(),
            Origin::Target | Origin::Copies => self.pools_rows(),
        }
    }
}

/// A record has one of these fields, or none.
#[derive(Serialize, Deserialize)]
struct Stored<V, K> {
    #[serde(skip_serializing_if = "Option::is_none")]
    backfill: Option<V>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rebalance: Option<K>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    union: bool,
}

impl<V, K> From<Flow<V, K>> for Stored<V, K> {
    fn from(Flow { origin, destination }: Flow<V, K>) -> Self {
        let (backfill, union) = match origin {
            Origin::Target => (None, false),
            Origin::Views(views) => (Some(views), false),
            Origin::Copies => (None, true),
        };
        let rebalance = match destination {
            Destination::SameShard => None,
            Destination::ByKey(sharding) => Some(sharding),
        };
        Self { backfill, rebalance, union }
    }
}

impl<V, K> TryFrom<Stored<V, K>> for Flow<V, K> {
    type Error = &'static str;

    fn try_from(Stored { backfill, rebalance, union }: Stored<V, K>) -> Result<Self, Self::Error> {
        let origin = match (backfill, &rebalance, union) {
            (None, _, false) => Origin::Target,
            (Some(views), None, false) => Origin::Views(views),
            (None, None, true) => Origin::Copies,
            _ => return Err("a rebuild has only one variant"),
        };
        Ok(Self { origin, destination: rebalance.map_or(Destination::SameShard, Destination::ByKey) })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredViews {
    /// A view's place here is its number in the ids of partitions.
    pub(crate) routes: Vec<Route>,
    /// Of the views' queries, and of the sources' definitions and replica groups.
    pub(crate) design: Digest,
    /// The views that get another query at the switch. The digest has their old ones (Y-22).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) changes: Vec<QueryChange>,
    /// The digest of the sharding key and the weights, for each view that sends rows to other shards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) shardings: Vec<Digest>,
    /// The partitions of the target that are copied as they are.
    pub(crate) kept: BTreeSet<String>,
    /// The UUIDs of the tables that this rebuild has marked. A source may have the mark of another rebuild.
    pub(crate) marked: BTreeSet<String>,
    /// The UUIDs of the sources on all servers. Release 0.1.3 has stored none.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) source_uuids: BTreeSet<String>,
    /// Only release 0.1.3 has used this count of rows in the query logs.
    pub(crate) hidden_changes: u64,
}

impl StoredViews {
    /// Whether the views give the same rows, and send them the same way.
    pub(crate) fn has_the_views_of(&self, other: &Self) -> bool {
        let same_way = self.routes.iter().zip(&other.routes).all(|(own, its)| own.through == its.through);
        self.design == other.design && self.shardings == other.shardings && same_way
    }
}

/// A materialized view that writes to the target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Route {
    pub(crate) view: TableName,
    pub(crate) source: TableName,
    /// The Distributed table between the view and the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) through: Option<TableName>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredSharding {
    /// Of the sharding key, and of each shard's remainders.
    pub(crate) design: Digest,
    /// By the wall clock: when no server had switched yet, and when all had.
    pub(crate) unswitched_ms: u64,
    pub(crate) switched_ms: Option<u64>,
}
