//! One function for each feature. Each begins and ends without tables, so any of them can run alone.

mod dependents;
mod publications;
mod races;
mod rebuilds;
mod refusals;

use super::rules::feature::Feature;
use super::rules::verdict::Step;
use super::trial::Trial;

pub(super) async fn try_one(trial: &Trial<'_>) -> Step {
    match trial.feature {
        Feature::First => publications::first(trial).await,
        Feature::Second => publications::second(trial).await,
        Feature::Rollback => publications::rollback(trial).await,
        Feature::Partitions => publications::partitions(trial).await,
        Feature::Set => publications::set(trial).await,
        Feature::View => dependents::view(trial).await,
        Feature::MaterializedView => dependents::materialized_view(trial).await,
        Feature::Rollup => dependents::rollup(trial).await,
        Feature::Dictionary => dependents::dictionary(trial).await,
        Feature::RowCount => refusals::row_count(trial).await,
        Feature::Check => refusals::check(trial).await,
        Feature::LaterWrite => refusals::later_write(trial).await,
        Feature::RacingWrite => races::table(trial).await,
        Feature::RacingPartitionWrite => races::partition(trial).await,
        Feature::Rebuild => rebuilds::rebuild(trial).await,
        Feature::Backfill => rebuilds::backfill(trial).await,
        Feature::Rebalance => rebuilds::rebalance(trial).await,
        Feature::Replicate => rebuilds::replicate(trial).await,
    }
}
