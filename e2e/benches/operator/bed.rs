//! What every part begins with, and one publication with its time.

use std::time::{Duration, Instant};

use futures::StreamExt;
use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::{Environment, Options, Result};
use serde_json::Value;

pub const SPACE: &str = "shop";
pub const DATABASE: &str = "shop";
pub const ROWS: u64 = 1_000;
const READY_WITHIN: Duration = Duration::from_secs(60);
const ENDS_WITHIN: Duration = Duration::from_secs(60);

/// `BENCH_TINY=1` only tries the benchmark itself: its figures mean nothing.
pub fn is_tiny() -> bool {
    std::env::var_os("BENCH_TINY").is_some()
}

pub fn sized(real: usize, tiny: usize) -> usize {
    if is_tiny() { tiny } else { real }
}

/// The values of an environment variable that takes a list with commas.
pub fn listed(variable: &str) -> Option<Vec<String>> {
    let list = std::env::var(variable).ok().filter(|list| !list.is_empty())?;
    Some(list.split(',').map(str::to_owned).collect())
}

/// The number in an environment variable.
pub fn chosen(variable: &str, default: usize) -> Result<u64> {
    let value = std::env::var(variable).ok().filter(|value| !value.is_empty());
    value.map_or(Ok(default as u64), |value| value.parse().context(format!("{variable}={value}")))
}

/// Members, control plane, operator. `counted`: the operator goes through the proxies; else straight to the members, as a hand does.
pub async fn start(name: &str, members: usize, counted: bool) -> Result<Environment> {
    with_operator(servers(name, vec![members]).await?, counted).await
}

/// The same with `retain.seconds: 0`. A publication then includes its DROP, and no expiry runs beside what is measured next.
pub async fn start_dropping(name: &str, members: usize, counted: bool) -> Result<Environment> {
    let mut env = servers(name, vec![members]).await?;
    env.drops_old_tables = true;
    with_operator(env, counted).await
}

pub async fn servers(name: &str, replicas: Vec<usize>) -> Result<Environment> {
    let options =
        Options { name: format!("bench-{name}"), replicas_by_shard: Some(replicas), ..Options::default() };
    Environment::start(options).await
}

pub async fn with_operator(mut env: Environment, counted: bool) -> Result<Environment> {
    env.apply_platform().await?;
    if !counted {
        let members = env.cluster.members.iter();
        let endpoints: Vec<String> = members.map(|member| format!("http://{}", member.http())).collect();
        let mut cluster = manifests::publication_cluster(&endpoints);
        cluster["spec"]["access"] = env.publication_cluster()["spec"]["access"].take();
        env.apply(&cluster).await?;
    }
    env.namespace(SPACE).await?;
    env.start_operator().await?;
    env.wait_cluster_ready(READY_WITHIN).await?;
    Ok(env)
}

/// Sets the fields that `init` writes into a PublicationCluster.
pub async fn as_after_init(env: &Environment) -> Result<()> {
    change_cluster(env, manifests::as_after_init).await
}

/// Changes the present PublicationCluster, and waits until it is ready.
pub async fn change_cluster(env: &Environment, change: fn(&mut Value)) -> Result<()> {
    let mut cluster = env.publication_cluster();
    let present = env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    cluster["spec"] = present.unwrap_or_default()["spec"].take();
    change(&mut cluster);
    examined(env, &cluster).await
}

/// Sends the operator through the proxies from now on.
pub async fn through_proxies(env: &Environment) -> Result<()> {
    examined(env, &env.publication_cluster()).await
}

/// Applies this PublicationCluster, and waits until it is ready.
pub async fn examined(env: &Environment, cluster: &Value) -> Result<()> {
    env.apply(cluster).await?;
    let examined = |cluster: &Value| {
        let ready = manifests::condition(cluster, "Ready")?;
        (ready["status"] == "True" && ready["observedGeneration"] == cluster["metadata"]["generation"])
            .then_some(())
    };
    env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, READY_WITHIN, "examined", examined).await
}

/// A generation of `target` under its candidate's name.
pub async fn candidate(env: &Environment, target: &str, number: usize) -> Result<String> {
    let candidate = format!("{target}__pub_{number}");
    env.cluster.table_with_rows(DATABASE, &candidate, ROWS, number as u64).await?;
    Ok(candidate)
}

pub fn publication(target: &str, number: usize) -> Publication {
    let name = format!("{target}-{number:04}");
    Publication::new(SPACE, &name, DATABASE, target, ROWS).candidate(&format!("{target}__pub_{number}"))
}

/// From the request that creates the object to the status that says Succeeded.
pub async fn publish(env: &Environment, publication: &Publication) -> Result<Duration> {
    succeed(env, Kind::Publication, &publication.name, publication.manifest()).await
}

/// The same for any kind that has an outcome.
pub async fn succeed(env: &Environment, kind: Kind, name: &str, manifest: Value) -> Result<Duration> {
    let api = &env.control_plane;
    let mut states = api.watch(kind, SPACE, name).await?;
    let begun = Instant::now();
    api.create(kind, SPACE, manifest).await?;
    let ended = async {
        while let Some(object) = states.next().await {
            let object: Value = object?;
            match object["status"]["outcome"].as_str() {
                Some("Succeeded") => return Ok(begun.elapsed()),
                Some(_) => return Err(Error::other(name, &object["status"])),
                None => {}
            }
        }
        Err(Error::other(name, "the watch ended"))
    };
    tokio::time::timeout(ENDS_WITHIN, ended).await.context(name.to_owned())?
}

/// The processor time of a process, so far.
pub fn cpu_ms(pid: i32) -> Result<f64> {
    const TICKS_PER_SECOND: f64 = 100.0;
    let what = format!("/proc/{pid}/stat");
    let text = std::fs::read_to_string(&what).map_err(|error| Error::other(&what, error))?;
    // Behind the name in brackets: state is field 3, user time 14, system time 15 (proc(5)).
    let fields = text.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(2);
    let ticks: f64 = fields.filter_map(|field| field.parse::<f64>().ok()).sum();
    Ok(ticks * 1e3 / TICKS_PER_SECOND)
}

/// The same of all ClickHouse servers together.
pub fn servers_cpu_ms(env: &Environment) -> Result<f64> {
    env.cluster.members.iter().map(|member| cpu_ms(member.pid()?)).sum()
}
