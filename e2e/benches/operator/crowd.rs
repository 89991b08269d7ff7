//! Many publications at once: 200 on 50 targets.

use std::time::{Duration, Instant};

use futures::future::try_join_all;
use futures::stream::{self, StreamExt, TryStreamExt};
use publication_e2e::error::Error;
use publication_e2e::kubernetes::Kind;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Result};

use crate::bed::{self, DATABASE, ROWS, SPACE, cpu_ms, servers_cpu_ms};
use crate::figures::Figure;

const GENERATIONS: usize = 4;
const AT_ONCE: usize = 8;
const ENDS_WITHIN: Duration = Duration::from_secs(900);

fn targets() -> usize {
    bed::sized(50, 5)
}

fn target(number: usize) -> String {
    format!("t{number:02}")
}

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start_dropping("crowd", 2, false).await?;
    // The generations of a target are created and published in no fixed order.
    bed::change_cluster(&env, |cluster| cluster["spec"]["staleCandidates"] = "Allow".into()).await?;
    let all = (0..GENERATIONS).flat_map(|generation| (0..targets()).map(move |at| (target(at), generation)));
    let all: Vec<(String, usize)> = all.collect();
    for at in 0..targets() {
        env.cluster.table_with_rows(DATABASE, &target(at), ROWS, 0).await?;
    }
    let candidates = stream::iter(&all).map(|(target, generation)| bed::candidate(&env, target, *generation));
    candidates.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?;
    let pid = env.operator(0)?.process().pid();
    let servers = servers_cpu_ms(&env)?;
    let (cpu, keeper, begun) = (cpu_ms(pid)?, env.keeper_requests().await?, Instant::now());
    let made = stream::iter(&all).map(|(target, generation)| {
        env.control_plane.create(Kind::Publication, SPACE, bed::publication(target, *generation).manifest())
    });
    made.buffered(AT_ONCE).try_collect::<Vec<_>>().await?;
    eventually(ENDS_WITHIN, "all have Succeeded", || async {
        let found = env.control_plane.api(Kind::Publication, SPACE).list(&Default::default()).await;
        let found = found.map_err(|error| Error::other("list", error))?.items;
        if let Some(failed) = found.iter().find(|object| object.data["status"]["outcome"] == "Failed") {
            return Err(Error::other("a publication failed", &failed.data["status"]["error"]));
        }
        let done = found.iter().filter(|object| object.data["status"]["outcome"] == "Succeeded").count();
        // Listing them all is work for the same two cores.
        if done < all.len() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        Ok(Seen::when(done == all.len(), format!("{done} of {}", all.len())))
    })
    .await?;
    let (took, cpu, servers) = (begun.elapsed(), cpu_ms(pid)? - cpu, servers_cpu_ms(&env)? - servers);
    let (count, keeper) = (all.len() as f64, env.keeper_requests().await? - keeper);
    Ok(vec![
        Figure::new("200 publications on 50 targets: lost slots", "count", lost(&env).await? as f64)
            .goal(0.0),
        Figure::new("200 publications on 50 targets: all done", "s", took.as_secs_f64()).goal(50.0),
        Figure::new("the operator's processor time for each", "ms", cpu / count),
        Figure::new("the servers' processor time for each", "ms", servers / count),
        Figure::new("Keeper requests for each", "count", keeper as f64 / count),
    ])
}

/// Targets whose record is not at its end, or not of what the members serve.
async fn lost(env: &Environment) -> Result<usize> {
    let slots = env.slots().await?;
    let served = try_join_all((0..targets()).map(async |at| {
        let target = target(at);
        let tables = env.cluster.uuid_map(DATABASE, &[&target]).await?;
        let slot = slots.iter().find(|slot| slot.payload.to_string().contains(&format!("\"{target}\"")));
        Ok::<_, Error>(slot.is_some_and(|slot| {
            let desired = slot.desired()["uuid"].as_str().unwrap_or_default();
            slot.phase == "COMPLETED"
                && tables.iter().all(|t| t.get(&target).is_some_and(|u| u.to_string() == desired))
        }))
    }))
    .await?;
    Ok(served.iter().filter(|served| !**served).count())
}
