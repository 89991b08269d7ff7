//! The tables of the judge. They hold page views, as those of a web analytics product do.

use crate::rebuild::trial::Trial;
use serde_json::{Value, json};

#[derive(Clone, Copy, PartialEq)]
pub enum Variant {
    Rebuild,
    /// The page views are in a plain table, and the target has their sums.
    Backfill,
    Rebalance,
}

/// An engine, and its keys.
pub type Design = (&'static str, &'static str);

pub struct Scenario {
    pub variant: Variant,
    pub old: Design,
    pub new: Design,
    /// What the user wants to read of the rows in `{rows}`, whether those have merged or not.
    pub read: &'static str,
    pub accept: &'static [&'static str],
}

pub const MONTHLY: Design = ("MergeTree", "PARTITION BY toYYYYMM(at) ORDER BY (site, id)");
const UNPARTITIONED: Design = ("ReplacingMergeTree(at)", "ORDER BY (id, site)");
const SUMS: Design = ("SummingMergeTree(seconds)", "PARTITION BY toYYYYMM(at) ORDER BY (site, id, at)");

pub const PLAIN: Scenario = Scenario {
    variant: Variant::Rebuild,
    old: MONTHLY,
    new: ("MergeTree", "PARTITION BY toYYYYMM(at) ORDER BY (site, at)"),
    read: "SELECT id, site, at, url, seconds FROM {rows}",
    accept: &[],
};
pub const REPLACING: Scenario = Scenario {
    old: UNPARTITIONED,
    new: ("ReplacingMergeTree(at)", "ORDER BY (site, id)"),
    read: "SELECT id, site, max(at), argMax(url, at), argMax(seconds, at) FROM {rows} GROUP BY id, site",
    ..PLAIN
};
pub const LONGER_KEY: Scenario = Scenario {
    new: ("ReplacingMergeTree(at)", "ORDER BY (url, id, site)"),
    accept: &["UncheckedKeys"],
    ..REPLACING
};
pub const NEW_ENGINE: Scenario =
    Scenario { new: ("ReplacingMergeTree", "PARTITION BY toYYYYMM(at) ORDER BY (site, id, at)"), ..PLAIN };
pub const ROLLUP: Scenario = Scenario {
    old: SUMS,
    new: ("SummingMergeTree(seconds)", "PARTITION BY toYYYYMM(at) ORDER BY (site, at, id)"),
    read: "SELECT id, site, at, sum(seconds) FROM {rows} GROUP BY id, site, at",
    ..PLAIN
};
pub const BACKFILL: Scenario = Scenario { variant: Variant::Backfill, new: SUMS, ..ROLLUP };
pub const REBALANCE: Scenario = Scenario { variant: Variant::Rebalance, new: MONTHLY, ..PLAIN };

impl Variant {
    /// The option of the command `grants`.
    pub fn grants(self) -> Option<&'static str> {
        match self {
            Self::Rebuild => None,
            Self::Backfill => Some("--backfill"),
            Self::Rebalance => Some("--rebalance"),
        }
    }
}

impl Scenario {
    pub fn spec(&self, trial: &Trial<'_>) -> Value {
        match self.variant {
            Variant::Rebuild => json!({"accept": self.accept}),
            // The rows that the source's TTL deletes meanwhile are history.
            Variant::Backfill => json!({"backfill": {}, "accept": ["LostHistory", "RecomputedValues"]}),
            Variant::Rebalance => {
                json!({"rebalance": {"distributed": format!("{}_all", trial.target)}, "accept": ["MixedReads", "RepeatedInserts"]})
            }
        }
    }
}
