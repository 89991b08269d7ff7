//! The operator's peak memory while it rebuilds a table of many parts on many servers.
//!
//! One machine cannot replicate so many parts in useful time. So the proxies rewrite the operator's statements, and the servers show
//! each row of both tables as a part, in a partition that follows from the row's time.

use crate::rebuild::PAUSED;
use crate::rebuild::on;
use crate::rebuild::trial::has_outcome;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::{Fault, Hook, Rewriter, Statement, StatementKind};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

const MIB_MAX: u64 = 128;
/// Each table has so many parts and partitions on each server.
const PARTS: u64 = 5_000;
const PARTITIONS: u64 = 1_666;
const FIRST_SECOND: u64 = 1_750_000_000;
/// Every part shows a mutation with this number.
const MUTATION: u64 = 1_000;
const WITHIN: Duration = Duration::from_secs(1_800);

// proves: Y-2
pub async fn many_parts(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.allow_rebuilds(|_| {}).await?;
    for (table, key) in [("events", "id"), ("events__pub_new", "at")] {
        let keys = format!("PARTITION BY toYear(at) ORDER BY {key}");
        s.merge_tree(table, "id UInt64, at DateTime", "", &keys).await?;
    }
    let insert =
        format!("INSERT INTO {}.events SELECT number, {FIRST_SECOND} + number FROM numbers", s.database);
    let inflation = Arc::new(Inflation { database: s.database.clone() });
    // The other replicas join in after the bulk of the copy, which saves most of the time.
    for shard in s.env.cluster.shards() {
        s.env.cluster.sql(shard[0], &format!("{insert}({PARTS})")).await?;
        s.env.proxies[shard[0]].rewrite_with(&inflation);
    }
    s.rebuild(json!({"cutover": "Manual", "maxPauseSeconds": 600})).await?;
    fits_until(s, "CaughtUp").await?;
    s.env.proxies.iter().for_each(|proxy| proxy.rewrite_with(&inflation));

    // The most snapshots are alive while the pause proves a chunk, so a row arrives just before it.
    let client = s.env.cluster.member(0)?.client();
    let late_row = Hook::new(move |_| {
        let (client, insert) = (client.clone(), format!("{insert}({PARTS}, 1)"));
        async move { client.sql(&insert).await.map(|_| async { Ok(()) }) }
    });
    s.env.rule(on(s, Fault::Around(late_row), StatementKind::Update, PAUSED))?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    has_outcome(&fits_until(s, "Completed").await?, &["Succeeded"])?;
    let rows = Vec::from_iter((0..18).map(|member| PARTS + u64::from(member < 3)));
    expect("the rows by member", &s.env.cluster.counts(&s.database, "events").await?, &rows)?;
    for proxy in &s.env.proxies {
        let was_inflated = proxy.records().iter().any(|it| it.statement.text.contains(EACH_ROW));
        expect(&format!("whether member {} has shown many parts", proxy.member()), &was_inflated, &true)?;
    }
    Ok(())
}

/// Gives the status in this phase. It fails as soon as the operator has taken too much memory.
async fn fits_until(s: &mut Stage, phase: &str) -> Result<Value> {
    let pid = s.env.operator(0)?.process().pid();
    let found = |object: &Value| {
        let (status, fits) = (&object["status"], Peak::of(pid).is_ok_and(Peak::fits));
        (!fits || status["phase"] == phase || status["phase"] == "Completed").then(|| status.clone())
    };
    let status = s.env.wait_for(Kind::Rebuild, SPACE, &s.database, WITHIN, phase, found).await?;
    let peak = Peak::of(pid)?;
    eprintln!("the operator's memory until {}: {peak:?}", status["phase"]);
    expect(&format!("whether {peak:?} fits into {MIB_MAX} MiB"), &peak.fits(), &true)?;
    Ok(status)
}

#[derive(Debug, Clone, Copy)]
struct Peak {
    resident_mib: u64,
    /// So much of that is the program's file. The kernel evicts it before it kills a container, and a debug build has much more.
    program_mib: u64,
}

impl Peak {
    fn of(pid: i32) -> Result<Self> {
        let status =
            std::fs::read_to_string(format!("/proc/{pid}/status")).context("the operator's status")?;
        let mib = |field: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(field));
            let kib = line.and_then(|it| it.trim().trim_end_matches(" kB").parse::<u64>().ok());
            kib.map(|kib| kib / 1_024).context(field.to_owned())
        };
        Ok(Self { resident_mib: mib("VmHWM:")?, program_mib: mib("RssFile:")? })
    }

    fn fits(self) -> bool {
        self.resident_mib <= MIB_MAX + self.program_mib
    }
}

/// A real part has one row for each second of its times.
const EACH_ROW: &str = "ARRAY JOIN range(toUInt32(min_time), toUInt32(min_time) + rows) AS at";

struct Inflation {
    database: String,
}

impl Rewriter for Inflation {
    fn rewrite(&self, Statement { text, .. }: &Statement) -> Option<String> {
        let partition =
            format!("toString(20200000 + intDiv((toUInt32(at) - {FIRST_SECOND}) * {PARTITIONS}, {PARTS}))");
        let name = |real: &str| {
            format!(
                "concat({partition}, extract({real}, '_[0-9]+_[0-9]+_'), toString(toUInt32(at)), '_{MUTATION}')"
            )
        };
        if text.contains("cityHash64(hash_of_all_files)") {
            // Each replica has written its parts at another time.
            let parts = format!(
                "FROM (SELECT * REPLACE (shown AS name, {partition} AS partition_id, 1 AS rows, {MUTATION} AS data_version, \
                 12 AS data_uncompressed_bytes, concat(real_hash, getMacro('shard'), shown) AS hash_of_all_files, \
                 modification_time - tcpPort() AS modification_time) \
                 FROM (SELECT *, at, hash_of_all_files AS real_hash, {} AS shown FROM system.parts {EACH_ROW} WHERE database = '{}')) ",
                name("name"),
                self.database,
            );
            return Some(text.replace("FROM system.parts ", &parts));
        }
        if text.contains(" AS __our_stored") {
            let with_shown_parts = |text: String, table: &str| {
                let from = format!("FROM `{}`.`{table}` ", self.database);
                text.replace(
                    &from,
                    &format!(
                        "FROM (SELECT *, shown AS _part FROM (SELECT *, {} AS shown {from})) ",
                        name("_part")
                    ),
                )
            };
            return Some(["events", "events__pub_new"].into_iter().fold(text.clone(), with_shown_parts));
        }
        text.contains("_partition_id").then(|| text.replace("_partition_id", &partition))
    }
}
