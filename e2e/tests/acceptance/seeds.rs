//! Chooses the seeds of a generated case, and plays them.

use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::error::Context;
use rand::SeedableRng;
use rand::rngs::StdRng;

const KINDS_OF_CLUSTER: u64 = 4;
const IN_A_REPLICATED_DATABASE: u64 = 3;

pub fn chosen_seeds(variable: &str, default: &str) -> Result<Vec<u64>> {
    let seeds = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
    let seeds: Option<Vec<_>> = seeds.split(',').map(parse_seeds).collect();
    Ok(seeds
        .context(format!("{variable} has ranges or seeds, such as 1..201 or 6,10"))?
        .into_iter()
        .flatten()
        .collect())
}

fn parse_seeds(text: &str) -> Option<std::ops::Range<u64>> {
    match text.split_once("..") {
        Some((first, end)) => Some(first.parse().ok()?..end.parse().ok()?),
        None => text.parse().ok().map(|seed| seed..seed + 1),
    }
}

/// Plays the quarter of the seeds that belongs to this kind of cluster. `play` notes its steps in the list that it gets.
pub async fn play_share(
    s: &mut Stage,
    variable: &str,
    kind: u64,
    play: impl AsyncFn(&mut Stage, &mut StdRng, &mut Vec<String>) -> Result<()>,
) -> Result<()> {
    for seed in chosen_seeds(variable, "0..4")?.into_iter().filter(|seed| seed % KINDS_OF_CLUSTER == kind) {
        s.next().await?;
        if kind == IN_A_REPLICATED_DATABASE {
            s.replicated_database().await?;
        }
        let mut story = Vec::new();
        let played = play(s, &mut StdRng::seed_from_u64(seed), &mut story).await;
        eprintln!("seed {seed}: {}", story.join("; "));
        played.context(format!("seed {seed}"))?;
    }
    Ok(())
}
