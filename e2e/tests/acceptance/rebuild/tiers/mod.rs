//! Y-19: tables with a small hot disk, and their history on S3.

mod bucket;
mod placement;
mod room;
mod servers;
mod table;

use super::trial::{Trial, play_selected};
use crate::case::{Case, case};
use crate::shapes::{TWO_BY_ONE, UNEVEN};
use crate::stage::Stage;
use futures::future::LocalBoxFuture;
use publication_e2e::Result;
use publication_e2e::s3::{Prefix, S3};
use servers::{BY_HAND, DRAINED, LATE_MOVES, Policy, Tiers, UNMERGED};

pub const CASES: &[Case] = &[
    case("rebuild_tiers_on_two_replicas", 2, |s| Box::pin(play(s, ON_REPLICAS))),
    case("rebuild_tiers_on_shards", UNEVEN, |s| Box::pin(play(s, ON_SHARDS))),
    case("rebuild_tiers_in_a_sharded_replicated_database", TWO_BY_ONE, |s| {
        Box::pin(async {
            s.replicated_database().await?;
            play(s, &[scenario("unmoved", BY_HAND, |trial, _| Box::pin(placement::unmoved(trial)))]).await
        })
    }),
];

const ON_REPLICAS: &[Scenario] = &[
    scenario("four_times_the_disk", BY_HAND, |trial, _| Box::pin(room::four_times_the_disk(trial))),
    scenario("moved_by_hand", BY_HAND, |trial, _| Box::pin(placement::moved_by_hand(trial))),
    scenario("days_to_months", BY_HAND, |trial, _| Box::pin(placement::days_to_months(trial))),
    scenario("mixed", BY_HAND, |trial, _| Box::pin(placement::mixed(trial))),
    scenario("backfill", BY_HAND, |trial, _| Box::pin(placement::backfill(trial))),
    scenario("unmerged", UNMERGED, |trial, _| Box::pin(placement::unmerged(trial))),
    scenario("drained", DRAINED, |trial, _| Box::pin(room::drained(trial))),
    scenario("late_moves", LATE_MOVES, |trial, _| Box::pin(room::late_moves(trial))),
    scenario("too_large", BY_HAND, |trial, _| Box::pin(room::too_large(trial))),
    scenario("smaller", BY_HAND, |trial, _| Box::pin(room::smaller(trial))),
    scenario("cancelled", BY_HAND, |trial, cold| Box::pin(bucket::cancelled(trial, cold))),
    scenario("expired", BY_HAND, |trial, cold| Box::pin(bucket::expired(trial, cold))),
    scenario("outage", BY_HAND, |trial, cold| Box::pin(bucket::outage(trial, cold))),
];
const ON_SHARDS: &[Scenario] =
    &[scenario("rebalance", BY_HAND, |trial, _| Box::pin(placement::rebalance(trial)))];

type Play = for<'a> fn(&'a Trial<'a>, &'a mut Prefix) -> LocalBoxFuture<'a, Result<()>>;

struct Scenario {
    name: &'static str,
    policy: Policy,
    play: Play,
}

const fn scenario(name: &'static str, policy: Policy, play: Play) -> Scenario {
    Scenario { name, policy, play }
}

/// The scenarios share the servers, but no disk.
// proves: Y-19
async fn play(s: &mut Stage, scenarios: &[Scenario]) -> Result<()> {
    let s3 = S3::start(&s.env.cluster.member(0)?.spec.dir.with_file_name("s3")).await?;
    let mut all = Vec::new();
    for scenario in scenarios {
        let name = Trial::new(s, scenario.name).target;
        all.push(Tiers { cold: s3.prefix(&name).await?, name, policy: scenario.policy });
    }
    servers::restart_with(s, &all).await?;
    s.allow_rebuilds(|_| {}).await?;
    let inputs = scenarios.iter().zip(&mut all).map(|(scenario, tiers)| (scenario.name, (scenario, tiers)));
    play_selected(s, inputs, async |trial, (scenario, tiers)| (scenario.play)(trial, &mut tiers.cold).await)
        .await?;
    // The servers need S3 until they have removed the tables.
    s.everywhere_gives("SELECT table FROM system.dropped_tables WHERE database = '{db}'", "").await
}
