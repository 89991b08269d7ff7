//! Generated rebuilds, backfills, rebalances and unions of plain copies, while a client writes and an administrator maintains the tables.
//! The right result is what plain SQL makes of the old rows at the switch. `REBUILD_SEEDS=0..60` plays more seeds.

mod chore;
mod judge;
mod play;
mod sabotage;
mod scenario;
mod tables;
mod writer;

use super::trial::play_all;
use crate::case::{Case, case};
use crate::seeds::chosen_seeds;
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, UNEVEN};
use crate::stage::Stage;
use publication_e2e::proxy::FaultProxy;
use publication_e2e::{Error, Result};
use scenario::Build::{self, Shipped, Test};
use scenario::Scenario;
use tables::Variant::{self, Backfill, Rebalance, Rebuild, Replicate};

pub const CASES: &[Case] = &[
    // Seeds 6, 9 and 15 have a sabotage that ends, and seed 11 one that does not. Seed 8 has no query log.
    case("maintenance_during_rebuilds", 2, |s| Box::pin(seeds(s, Rebuild, Shipped, "1,2"))),
    case("maintenance_during_sabotaged_rebuilds", ONE_SERVER, |s| Box::pin(seeds(s, Rebuild, Test, "9,11"))),
    case("maintenance_during_backfills", ONE_SERVER, |s| Box::pin(seeds(s, Backfill, Shipped, "2,8"))),
    case("maintenance_during_a_sabotaged_backfill", TWO_BY_ONE, |s| Box::pin(seeds(s, Backfill, Test, "15"))),
    case("maintenance_during_rebalances", TWO_BY_ONE, |s| Box::pin(seeds(s, Rebalance, Shipped, "9,12"))),
    case("maintenance_during_a_sabotaged_rebalance", UNEVEN, |s| Box::pin(seeds(s, Rebalance, Test, "6"))),
    case("maintenance_during_replicates", 2, |s| Box::pin(seeds(s, Replicate, Shipped, "0..4"))),
    // Seeds 1 and 2 above have a filter. These have one for the other four engines.
    case("maintenance_during_filtered_rebuilds", ONE_SERVER, |s| {
        Box::pin(seeds(s, Rebuild, Shipped, "6,7,16,41"))
    }),
    case("maintained_rebuilds_as_shipped", 2, |s| Box::pin(seeds(s, Rebuild, Shipped, "0..3"))).long(),
    case("maintained_rebuilds_in_the_test_build", 2, |s| Box::pin(seeds(s, Rebuild, Test, "3..6"))).long(),
    case("maintained_rebuilds_on_one_server_as_shipped", ONE_SERVER, |s| {
        Box::pin(seeds(s, Rebuild, Shipped, "6..9"))
    })
    .long(),
    case("maintained_rebuilds_on_one_server_in_the_test_build", ONE_SERVER, |s| {
        Box::pin(seeds(s, Rebuild, Test, "9..12"))
    })
    .long(),
    case("maintained_backfills_as_shipped", ONE_SERVER, |s| Box::pin(seeds(s, Backfill, Shipped, "2..4")))
        .long(),
    case("maintained_backfills_in_the_test_build", ONE_SERVER, |s| {
        Box::pin(seeds(s, Backfill, Test, "0..2"))
    })
    .long(),
    case("maintained_rebalances_as_shipped", TWO_BY_ONE, |s| Box::pin(seeds(s, Rebalance, Shipped, "2..4")))
        .long(),
    case("maintained_rebalances_in_the_test_build", TWO_BY_ONE, |s| {
        Box::pin(seeds(s, Rebalance, Test, "0..2"))
    })
    .long(),
    case("maintained_backfills_on_replicas_in_the_test_build", 2, |s| {
        Box::pin(seeds(s, Backfill, Test, "5..7"))
    })
    .long(),
    case("maintained_rebalances_on_replicas_in_the_test_build", UNEVEN, |s| {
        Box::pin(seeds(s, Rebalance, Test, "5..7"))
    })
    .long(),
    case("maintained_backfills_of_other_views", ONE_SERVER, |s| {
        Box::pin(seeds(s, Backfill, Shipped, "8..14"))
    })
    .long(),
    case("maintained_backfills_through_a_distributed_table", TWO_BY_ONE, |s| {
        Box::pin(seeds(s, Backfill, Test, "14..16"))
    })
    .long(),
    case("maintained_rebalances_of_other_engines", TWO_BY_ONE, |s| {
        Box::pin(seeds(s, Rebalance, Shipped, "8..14"))
    })
    .long(),
    case("maintained_replicates_on_three_replicas", 3, |s| Box::pin(seeds(s, Replicate, Shipped, "4..10")))
        .long(),
    case("maintained_replicates_on_shards_in_the_test_build", UNEVEN, |s| {
        Box::pin(seeds(s, Replicate, Test, "10..16"))
    })
    .long(),
];

/// The proxies' logs are emptied after so many seeds, because they would fill the memory.
const BATCH: usize = 20;

// proves: Y-3, Y-12, Y-14, Y-15, Y-18, Y-21
async fn seeds(s: &mut Stage, variant: Variant, build: Build, default: &str) -> Result<()> {
    if build == Test {
        s.use_test_build().await?;
    }
    s.allow_rebuilds(|_| {}).await?;
    if variant == Backfill {
        s.grant_besides("--backfill").await?;
    }
    if variant == Replicate {
        s.grant_besides("--replicate").await?;
    } else if s.env.cluster.shards().len() > 1 {
        s.grant_besides("--rebalance").await?;
    }
    let scenarios = chosen_seeds("REBUILD_SEEDS", default)?
        .into_iter()
        .map(|seed| Scenario::generate(seed, variant, build, s.lane));
    let (logged, unlogged): (Vec<_>, Vec<_>) = scenarios.partition(|it| it.has_query_log);
    let verdict = play_in_batches(s, &logged).await;
    if !unlogged.is_empty() {
        remove_query_logs(s).await?;
    }
    verdict.and(play_in_batches(s, &unlogged).await)
}

async fn play_in_batches(s: &Stage, scenarios: &[Scenario]) -> Result<()> {
    let mut verdict = Ok(());
    for batch in scenarios.chunks(BATCH) {
        s.env.proxies.iter().for_each(FaultProxy::clear_log);
        let named = batch.iter().map(|it| (format!("seed_{}", it.seed), it));
        let played = play_all(s, named, async |trial, scenario| {
            play::play(trial, scenario).await.map_err(|error| Error::other(error.to_string(), scenario))
        });
        verdict = verdict.and(played.await);
    }
    verdict
}

async fn remove_query_logs(s: &mut Stage) -> Result<()> {
    s.restart_servers_with(r#"<query_log remove="1"/>"#).await?;
    s.env.cluster.sql_everywhere("DROP TABLE IF EXISTS system.query_log SYNC").await
}
