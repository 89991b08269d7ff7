//! A publication from end to end, against the same three statements typed by hand on the same cluster, in turn.

use std::time::{Duration, Instant};

use futures::stream::{self, StreamExt, TryStreamExt};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::{Environment, Result};

use crate::bed::{self, DATABASE, ROWS, servers_cpu_ms, sized};
use crate::figures::{Figure, ms, percentile};

/// Tables, caches and connections of the first one are not those of the others.
const WARM_UP: usize = 1;
const BY_HAND: &str = "by_hand";
const PUBLISHED: &str = "published";

pub async fn short_queue() -> Result<Vec<Figure>> {
    let mut bench = Bench::start("short", 2).await?;
    let mut figures = bench.compare(sized(20, 2)).await?.figures("short queue", Some(2.5))?;
    figures.extend(crate::profile::of_first_member(&bench.env, bench.published).await?);
    Ok(figures)
}

pub async fn long_queue() -> Result<Vec<Figure>> {
    let mut bench = Bench::start("long", 2).await?;
    bench.env.fill_queue(sized(1_000, 30)).await?;
    bench.compare(sized(20, 2)).await?.figures("1,000 entries", Some(2.5))
}

pub async fn eight_members() -> Result<Vec<Figure>> {
    let mut bench = Bench::start("members", sized(8, 3)).await?;
    let mut figures = bench.compare(sized(5, 1)).await?.figures("8 members", None)?;
    bed::through_proxies(&bench.env).await?;
    bed::candidate(&bench.env, PUBLISHED, bench.published).await?;
    let trips = bench.env.count_round_trips()?;
    bed::publish(&bench.env, &bed::publication(PUBLISHED, bench.published)).await?;
    figures.push(Figure::new("8 members: round trips", "count", trips.end() as f64));
    Ok(figures)
}

/// Other tables in the published database, on every member. One in ten is replicated, and one in ten has a materialized view.
pub async fn many_tables() -> Result<Vec<Figure>> {
    let mut bench = Bench::start("tables", 2).await?;
    let cluster = &bench.env.cluster;
    let creates = stream::iter(0..sized(1_000, 12)).map(|number| async move {
        let table = format!("{DATABASE}.other_{number}");
        let engine = match number % 10 {
            0 => format!("ReplicatedMergeTree('/clickhouse/other/{number}', '{{replica}}')"),
            _ => "MergeTree".to_owned(),
        };
        cluster
            .sql_everywhere(&format!("CREATE TABLE {table} (id UInt64) ENGINE = {engine} ORDER BY id"))
            .await?;
        if number % 10 == 1 {
            let view =
                format!("CREATE MATERIALIZED VIEW {table}_view ENGINE = Null AS SELECT id FROM {table}");
            cluster.sql_everywhere(&view).await?;
        }
        Ok(())
    });
    let created: Result<()> = creates.buffer_unordered(4).try_collect().await;
    created?;
    bench.compare(sized(10, 1)).await?.figures("1,000 tables and 100 views", Some(2.5))
}

struct Bench {
    env: Environment,
    published: usize,
}

/// One value for each publication.
#[derive(Default)]
struct Costs {
    by_hand_ms: Vec<f64>,
    operator_ms: Vec<f64>,
    by_hand_cpu_ms: Vec<f64>,
    servers_cpu_ms: Vec<f64>,
    queries: Vec<f64>,
    keeper_requests: Vec<f64>,
}

impl Costs {
    /// `goal` is the ratio of the medians.
    fn figures(&self, of: &str, goal: Option<f64>) -> Result<Vec<Figure>> {
        let time = |name: &str, share: f64| {
            let figure = Figure::new(format!("{of}: {name}"), "ms", percentile(&self.operator_ms, share)?);
            percentile(&self.by_hand_ms, share).map(|by_hand| figure.against(by_hand))
        };
        // Processor time is counted in steps of 10 ms, which a mean evens out.
        let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len() as f64;
        Ok(vec![
            goal.into_iter().fold(time("median", 0.5)?, Figure::goal_times),
            time("slowest", 1.0)?,
            Figure::new(format!("{of}: servers' processor time"), "ms", mean(&self.servers_cpu_ms))
                .against(mean(&self.by_hand_cpu_ms)),
            Figure::new(format!("{of}: queries"), "count", percentile(&self.queries, 0.5)?),
            Figure::new(format!("{of}: Keeper requests"), "count", percentile(&self.keeper_requests, 0.5)?),
        ])
    }
}

impl Bench {
    async fn start(name: &str, members: usize) -> Result<Self> {
        let env = bed::start_dropping(name, members, false).await?;
        bed::as_after_init(&env).await?;
        for target in [BY_HAND, PUBLISHED] {
            env.cluster.table_with_rows(DATABASE, target, ROWS, 0).await?;
        }
        Ok(Self { env, published: 0 })
    }

    async fn compare(&mut self, repetitions: usize) -> Result<Costs> {
        let (env, mut costs) = (&self.env, Costs::default());
        for repetition in 0..WARM_UP + repetitions {
            let number = self.published;
            self.published += 1;
            let candidate = bed::candidate(env, BY_HAND, number).await?;
            bed::candidate(env, PUBLISHED, number).await?;
            let cpu = servers_cpu_ms(env)?;
            let by_hand = by_hand(env, BY_HAND, &candidate).await?;
            let by_hand_cpu = servers_cpu_ms(env)? - cpu;
            let before = (queries(env).await?, env.keeper_requests().await?);
            let cpu = servers_cpu_ms(env)?;
            let operator = bed::publish(env, &bed::publication(PUBLISHED, number)).await?;
            if repetition >= WARM_UP {
                costs.servers_cpu_ms.push(servers_cpu_ms(env)? - cpu);
                costs.by_hand_cpu_ms.push(by_hand_cpu);
                costs.keeper_requests.push((env.keeper_requests().await? - before.1) as f64);
                costs.queries.push((queries(env).await? - before.0) as f64);
                costs.by_hand_ms.push(ms(by_hand));
                costs.operator_ms.push(ms(operator));
            }
        }
        Ok(costs)
    }
}

/// That the operator has sent so far, by the servers' query logs.
pub async fn queries(env: &Environment) -> Result<u64> {
    env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let count = format!(
        "SELECT count() FROM system.query_log WHERE user = '{PUBLISHER}' AND http_method > 0 AND type != 'QueryStart'"
    );
    let mut queries = 0;
    for member in &env.cluster.members {
        queries += member.sql(&count).await?.trim().parse::<u64>().context("a count of queries")?;
    }
    Ok(queries)
}

/// Swaps the target with its candidate, and drops the old table.
pub async fn by_hand(env: &Environment, target: &str, candidate: &str) -> Result<Duration> {
    let on = &env.cluster.spec.cluster;
    let retired = candidate.replace("__pub_", "__retired_");
    let begun = Instant::now();
    for statement in [
        format!("EXCHANGE TABLES {DATABASE}.{target} AND {DATABASE}.{candidate} ON CLUSTER {on}"),
        format!("RENAME TABLE {DATABASE}.{candidate} TO {DATABASE}.{retired} ON CLUSTER {on}"),
        format!("DROP TABLE {DATABASE}.{retired} ON CLUSTER {on}"),
    ] {
        env.cluster.sql(0, &statement).await?;
    }
    Ok(begun.elapsed())
}
