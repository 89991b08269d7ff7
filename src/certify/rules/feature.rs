//! The features that `certify` tries, and the names that each one reserves.

use crate::api::CERTIFY_PREFIX;
use serde::Serialize;
use strum::VariantArray;

/// A run tries them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, VariantArray, strum::Display, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Feature {
    First,
    Second,
    Rollback,
    Partitions,
    Set,
    View,
    MaterializedView,
    Rollup,
    Dictionary,
    RowCount,
    Check,
    LaterWrite,
    RacingWrite,
    RacingPartitionWrite,
    Rebuild,
    Backfill,
    Rebalance,
    Replicate,
}

impl Feature {
    /// Gives all features, or those of `--only`. A refusal shows little unless something can be published, so it never runs alone.
    pub(crate) fn chosen(only: &[Self]) -> Vec<Self> {
        let needs_first = only.iter().all(|it| it.is_a_refusal());
        let is_chosen =
            |it: &Self| only.is_empty() || only.contains(it) || (needs_first && *it == Self::First);
        Self::VARIANTS.iter().copied().filter(is_chosen).collect()
    }

    pub(crate) fn is_a_refusal(self) -> bool {
        matches!(self, Self::RowCount | Self::Check | Self::LaterWrite)
    }

    /// The table that is published. Its name is fixed, so a later run reuses its row of the control table.
    pub(crate) fn target(self) -> String {
        format!("{CERTIFY_PREFIX}{}", self.to_string().replace('-', "_"))
    }

    pub(crate) fn name(self, suffix: &str) -> String {
        format!("{}_{suffix}", self.target())
    }

    /// Its tables, views and dictionaries, each after those that it reads.
    pub(crate) fn tables(self) -> Vec<String> {
        let further: &[&str] = match self {
            Self::Set => &["other"],
            Self::View | Self::Dictionary => &["reader"],
            Self::MaterializedView | Self::Rollup => &["copy", "reader"],
            Self::Backfill => &["source", "reader"],
            Self::Rebalance => &["all"],
            _ => &[],
        };
        [self.target()].into_iter().chain(further.iter().map(|it| self.name(it))).collect()
    }

    /// Selects its own among the names of a database, in the order in which they are dropped.
    ///
    /// Candidates and retained tables come first. The operator reports a retained table whose target is gone as blocked.
    pub(crate) fn to_drop(self, present: &[&str]) -> Vec<String> {
        let own = self.tables();
        let is_derived = |name: &&&str| own.iter().any(|table| name.starts_with(&format!("{table}__")));
        let derived = present.iter().filter(is_derived).map(|name| (*name).to_owned());
        derived.chain(own.iter().rev().filter(|it| present.contains(&it.as_str())).cloned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Feature::{self, *};

    #[test]
    fn a_refusal_never_runs_alone() {
        assert_eq!(Feature::chosen(&[Check]), [First, Check]);
        assert_eq!(Feature::chosen(&[Rebuild, Check]), [Check, Rebuild]);
        assert_eq!(Feature::chosen(&[]).len(), 18);
    }

    #[test]
    fn only_its_own_tables_are_dropped_and_the_target_last() {
        let present = [
            "orders",
            "publication_certify_view",
            "publication_certify_view__retired_1",
            "publication_certify_view_of_a_user",
            "publication_certify_view_reader",
            "publication_certify_views__pub_1",
        ];
        assert_eq!(View.to_drop(&present), [present[2], present[4], present[1]]);
    }
}
