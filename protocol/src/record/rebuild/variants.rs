//! Y-12, Y-14, Y-21: the variants of a rebuild, and what the record of a backfill or of a rebalance has besides.

use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Where the rows of a rebuild come from, and where they go.
///
/// The request, the record and the method each have their own data for a backfill (`B`) and for a rebalance (`R`).
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Stored<B, R>", into = "Stored<B, R>")]
#[serde(bound(serialize = "B: Clone + Serialize, R: Clone + Serialize"))]
#[non_exhaustive]
pub enum Variant<B, R> {
    /// Each shard copies the target's rows into its own candidate.
    #[default]
    Plain,
    /// The rows are what the target's materialized views give for their sources.
    Backfill(B),
    /// Each row goes to the shard that a Distributed table selects.
    Rebalance(R),
    /// Each replica has its own plain copy of the target, and inserts those rows into the replicated candidate of its shard.
    Union,
}

impl<B, R> Variant<B, R> {
    /// Whether the copy reads the sources of views, instead of the target.
    pub fn runs_views(&self) -> bool {
        matches!(self, Self::Backfill(_))
    }

    /// Whether each row goes to the shard that a sharding key selects.
    pub fn crosses_shards(&self) -> bool {
        matches!(self, Self::Rebalance(_))
    }

    /// Whether a candidate gets the rows of several groups' targets, so that one query must read them all to scan or compare them.
    pub fn pools_rows(&self) -> bool {
        matches!(self, Self::Rebalance(_) | Self::Union)
    }

    /// Whether each shard's candidate has the rows of its target, so that a DELETE means the same for both.
    pub(crate) fn keeps_rows_in_place(&self) -> bool {
        matches!(self, Self::Plain)
    }

    pub fn backfill(&self) -> Option<&B> {
        if let Self::Backfill(it) = self { Some(it) } else { None }
    }

    pub fn rebalance(&self) -> Option<&R> {
        if let Self::Rebalance(it) = self { Some(it) } else { None }
    }
}

impl<R> Variant<Backfilling, R> {
    pub(crate) fn routes(&self) -> &[Route] {
        self.backfill().map_or(&[], |it| &it.routes)
    }

    /// Whether a group's candidate can get the rows of another group, in a rebalance, in a union or through a view.
    pub(crate) fn links_groups(&self) -> bool {
        self.pools_rows() || self.backfill().is_some_and(|it| !it.shardings.is_empty())
    }
}

/// A record has one of these fields, or none.
#[derive(Serialize, Deserialize)]
struct Stored<B, R> {
    #[serde(skip_serializing_if = "Option::is_none")]
    backfill: Option<B>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rebalance: Option<R>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    union: bool,
}

impl<B: Clone, R: Clone> From<Variant<B, R>> for Stored<B, R> {
    fn from(variant: Variant<B, R>) -> Self {
        Self {
            backfill: variant.backfill().cloned(),
            rebalance: variant.rebalance().cloned(),
            union: matches!(variant, Variant::Union),
        }
    }
}

impl<B, R> TryFrom<Stored<B, R>> for Variant<B, R> {
    type Error = &'static str;

    fn try_from(Stored { backfill, rebalance, union }: Stored<B, R>) -> Result<Self, Self::Error> {
        match (backfill, rebalance, union) {
            (None, None, false) => Ok(Self::Plain),
            (Some(backfill), None, false) => Ok(Self::Backfill(backfill)),
            (None, Some(rebalance), false) => Ok(Self::Rebalance(rebalance)),
            (None, None, true) => Ok(Self::Union),
            _ => Err("a rebuild has only one variant"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Backfilling {
    /// A view's place here is its number in the ids of partitions.
    pub(crate) routes: Vec<Route>,
    /// Of the views' queries, and of the sources' definitions and replica groups.
    pub(crate) design: Digest,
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

impl Backfilling {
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
pub struct Rebalancing {
    /// Of the sharding key, and of each shard's remainders.
    pub(crate) design: Digest,
    /// By the wall clock: when no server had switched yet, and when all had.
    pub(crate) unswitched_ms: u64,
    pub(crate) switched_ms: Option<u64>,
}
