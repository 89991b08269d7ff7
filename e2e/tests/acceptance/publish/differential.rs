//! `publish --query` against a plain INSERT into a table of the same DDL. `DIFFERENTIAL_SEEDS=1..200` plays more seeds.

use super::desk::Desk;
use super::generated::{Generated, SOURCE, UNUSUAL, generate};
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};
use rand::SeedableRng;
use rand::rngs::StdRng;

const QUICK: &str = "1..7";
/// With these a plain INSERT stores each row of its query once.
const PLAIN: &[(&str, &str)] =
    &[("insert_deduplicate", "0"), ("async_insert", "0"), ("parallel_distributed_insert_select", "0")];

pub async fn seeds(s: &mut Stage) -> Result<()> {
    let seeds = std::env::var("DIFFERENTIAL_SEEDS").unwrap_or_else(|_| QUICK.to_owned());
    let (first, end) = seeds.split_once("..").context("DIFFERENTIAL_SEEDS is a range, such as 1..200")?;
    let mut desk = Desk::new(s).await?;
    crate::partitions::grant(s).await?;
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author, publisher").await?;
    for statement in [
        format!("CREATE TABLE {database}.source {SOURCE}"),
        format!("SYSTEM STOP MERGES {database}.source"),
        format!("INSERT INTO {database}.source SELECT number, 1 FROM numbers(72)"),
        format!("INSERT INTO {database}.source SELECT number, 2 FROM numbers(72)"),
    ] {
        cluster.sql(0, &statement).await?;
    }
    let mut failures = Vec::new();
    for seed in
        first.parse::<u64>().context("the first seed")?..end.parse().context("the end of the seeds")?
    {
        let case = generate(&mut StdRng::seed_from_u64(seed));
        let plain = format!("plain_{seed}");
        desk.target = format!("table_{seed}");
        failures.extend(
            play(s, &desk, &plain, &case).await.err().map(|error| format!("seed {seed}: {error}\n{case:?}")),
        );
        for table in [&plain, &desk.target] {
            cluster.sql_everywhere(&format!("DROP TABLE IF EXISTS {database}.{table}")).await?;
        }
    }
    if failures.is_empty() {
        Ok(())
    } else {
        Err(Error::other("publish and plain SQL", failures.join("\n\n")))
    }
}

async fn play(s: &Stage, desk: &Desk, plain: &str, case: &Generated) -> Result<()> {
    let (first, database, target) = (s.env.cluster.member(0)?, &s.database, &desk.target);
    for table in [plain, target] {
        let definition = case.definition.replace("NAME", &format!("{database}/{table}"));
        first
            .sql_with(&format!("CREATE TABLE {database}.{table} ON CLUSTER main {definition}"), UNUSUAL)
            .await?;
    }
    desk.profile(s, &case.profile).await?;
    let (before, query) = (state(s, target, "1").await?, format!("{}{}", case.query, case.ending));
    if let Some(column) = &case.lossy {
        desk.refuses_column(s, &query, column).await?;
        return expect("the target after a refusal", &state(s, target, "1").await?, &before);
    }
    let insert = format!("INSERT INTO {plain} ({}) {}", case.columns.join(", "), case.query);
    let own = case.profile.iter().filter(|(name, _)| PLAIN.iter().all(|(plain, _)| plain != name));
    let settings: Vec<_> = own.chain(PLAIN).copied().chain([("database", database.as_str())]).collect();
    first.sql_with(&insert, &settings).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {database}.{plain}")).await?;
    desk.run(s, &["--query", &query], 0, "Succeeded").await?;
    let whole = state(s, plain, "1").await?;
    expect("the published table", &state(s, target, "1").await?, &whole)?;

    // 25.8 refuses every ALTER of a table with an inline disk, so its inserts cannot be delayed.
    if first.sql(&format!("SHOW CREATE TABLE {database}.{plain}")).await?.contains("disk = disk(") {
        return Ok(());
    }
    let partition = first.sql(&format!("SELECT _partition_id FROM {database}.{plain} WHERE id = 24")).await?;
    let partition = partition.trim();
    let stored = format!(
        "SELECT concat('`', name, '`') FROM system.columns WHERE database = '{database}' AND table = '{plain}' \
         AND default_kind NOT IN ('ALIAS', 'EPHEMERAL')"
    );
    let stored = first.rows(&stored).await?.concat().join(", ");
    let query = format!("SELECT {stored} FROM {plain} WHERE _partition_id = '{partition}' AND id % 4 = 0");
    desk.run(s, &["--query", &query, "--partition", partition, "--retain", "1h"], 0, "Succeeded").await?;
    let thinned = state(s, plain, &format!("_partition_id != '{partition}' OR id % 4 = 0")).await?;
    expect("the table with one new partition", &state(s, target, "1").await?, &thinned)?;
    desk.roll_back(s).await?;
    expect("the table after the rollback", &state(s, target, "1").await?, &whole)
}

/// On each replica: the definition without name and Keeper path, and these rows with their partitions and all their columns.
pub async fn state(s: &Stage, table: &str, condition: &str) -> Result<Vec<String>> {
    let definition = format!(
        "SELECT replaceRegexpOne(substring(create_table_query, position(create_table_query, '(')), '''/[^'']*''', '') \
         FROM system.tables WHERE database = '{}' AND name = '{table}'",
        s.database
    );
    let rows = format!("SELECT _partition_id, * FROM {}.{table} WHERE {condition} ORDER BY id", s.database);
    let mut state = Vec::new();
    for member in &s.env.cluster.members {
        state.push(member.sql(&definition).await?);
        state.push(member.sql_with(&rows, &[("asterisk_include_materialized_columns", "1")]).await?);
    }
    Ok(state)
}
