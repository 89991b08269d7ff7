//! Seeded writers race publications, sets, partitions and rollbacks, while the operator and servers are killed.
//! Before some of them, another publication overlaps, a part is dropped, or a plain table gives out a block number again.
//!
//! Each acknowledged row must then be live, or in the table that the publication names. `RACES=n` sets how many each case runs.

use super::changes::forget_block_numbers;
use super::{build, candidate, publish, statement};
use crate::looks::text;
use crate::partitions::grant;
use crate::rollback::keep;
use crate::stage::{SOON, SPACE, Stage, expect};
use futures::future::join_all;
use publication_e2e::cluster::{COLUMNS, Client};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::{Error, Result};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const RACES_BY_DEFAULT: u64 = 12;
/// Each withdrawn publication of partitions leaves a fenced name, and after eight the next waits until the operator has cleared them.
/// A plain table that has been idle meanwhile then takes minutes to delete its old parts.
const LONGEST_WAIT: Duration = Duration::from_secs(900);
/// The writers' ids begin here in the partition that is replaced, and 1000 higher in the other.
const FIRST_ID: u64 = 100;
/// The row of a [`Prelude`].
const OTHER_ID: u64 = 99;
/// Each is a table, and what follows it in the INSERT.
const WAYS: [(&str, &str); 7] = [
    ("orders", "VALUES (@)"),
    ("orders", "SELECT @ + sleep(0.4)"),
    ("orders", "SETTINGS async_insert = 1, wait_for_async_insert = 1 VALUES (@)"),
    ("spread", "SETTINGS distributed_foreground_insert = 1 VALUES (@)"),
    ("spread", "SETTINGS prefer_localhost_replica = 0 VALUES (@)"),
    ("nothing", "SELECT @ + sleep(0.1)"),
    ("buffered", "VALUES (@)"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Table,
    Set,
    Partitions,
    Rollback,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Victim {
    Operator,
    Server,
}

/// What happens to the live table before the object is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Prelude {
    /// A candidate that was loaded earlier is published.
    OtherPublication,
    /// The part with the candidate's row is dropped.
    DroppedPart,
    /// A plain table loses its highest block, its server restarts, and a row is inserted. Only before a rollback.
    ReusedNumber,
}

#[derive(Debug)]
struct Insert {
    id: u64,
    member: usize,
    way: (&'static str, &'static str),
    /// From the moment at which the operator's statement is held.
    after_ms: u64,
}

#[derive(Debug)]
struct Race {
    number: u64,
    change: Change,
    prelude: Option<Prelude>,
    drops: bool,
    victim: Option<Victim>,
    inserts: Vec<Insert>,
    held_ms: u64,
}

/// What the races so far have left.
#[derive(Default)]
struct Past {
    next_id: u64,
    /// The rows that were acknowledged since the last candidate was created.
    acknowledged: BTreeSet<u64>,
    /// The last publication, if a rollback can undo it.
    undoable: Option<(Publication, Value)>,
    ends: BTreeMap<String, u32>,
}

pub async fn in_a_replicated_database(s: &mut Stage, seed: u64) -> Result<()> {
    s.replicated_database().await?;
    races(s, seed).await
}

// proves: G-7, T-6, X-6
pub async fn races(s: &mut Stage, seed: u64) -> Result<()> {
    s.platform(|cluster| {
        cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"]);
        cluster["spec"]["recovery"] = json!("Automatic");
    })
    .await?;
    grant(s).await?;
    build(s, "orders", &[1, 1001]).await?;
    build(s, "items", &[1]).await?;
    for (table, engine) in [
        ("nothing", "Null"),
        ("spread", "Distributed('main', '{db}', 'orders', id)"),
        ("buffered", "Buffer('{db}', 'orders', 1, 0, 0, 1000000, 1000000, 10000000, 10000000)"),
    ] {
        s.create("TABLE", table, &format!("({COLUMNS}) ENGINE = {engine}")).await?;
    }
    s.create("MATERIALIZED VIEW", "feeds", "TO {db}.orders AS SELECT id, value FROM {db}.nothing").await?;
    let (mut rng, mut past) = (StdRng::seed_from_u64(seed), Past { next_id: FIRST_ID, ..Past::default() });
    for number in 0..std::env::var("RACES").map_or(Ok(RACES_BY_DEFAULT), |it| it.parse()).context("RACES")? {
        let race = draw(&mut rng, number, s.env.cluster.members.len(), &mut past);
        run(s, &race, &mut past).await.context(format!("seed {seed}, {race:?}"))?;
    }
    eprintln!("{:?}", past.ends);
    Ok(())
}

fn draw(rng: &mut StdRng, number: u64, members: usize, past: &mut Past) -> Race {
    let changes = [Change::Table, Change::Set, Change::Partitions, Change::Rollback, Change::Rollback];
    let change = changes[rng.random_range(0..if past.undoable.is_some() { 5 } else { 3 })];
    let victim = [Victim::Operator, Victim::Operator, Victim::Server].get(rng.random_range(0..16)).copied();
    // A killed server loses what its Buffer table holds.
    let ways = &WAYS[..WAYS.len() - usize::from(victim == Some(Victim::Server))];
    let mut insert = |_| {
        past.next_id = FIRST_ID + (past.next_id + 1) % (1000 - FIRST_ID);
        Insert {
            id: past.next_id + 1000 * u64::from(rng.random_ratio(1, 3)),
            member: rng.random_range(0..members),
            way: *ways.choose(rng).expect("a way"),
            after_ms: rng.random_range(0..150),
        }
    };
    let inserts = (0..[0, 1, 1, 2, 4][number as usize % 5]).map(&mut insert).collect();
    let undoes_a_table =
        past.undoable.as_ref().is_some_and(|(undone, _)| undone.candidate.contains("__pub_"));
    let prelude = match change {
        Change::Rollback => (members == 1 && undoes_a_table && rng.random()).then_some(Prelude::ReusedNumber),
        _ => [Prelude::OtherPublication, Prelude::DroppedPart].get(rng.random_range(0..6)).copied(),
    };
    Race {
        number,
        change,
        prelude,
        victim,
        inserts,
        drops: rng.random_ratio(1, 3),
        held_ms: rng.random_range(0..200),
    }
}

/// Builds the candidates, and gives the publication of `orders` with the object to apply.
async fn prepare(s: &mut Stage, race: &Race, past: &mut Past) -> Result<(Publication, Kind, Value)> {
    let (number, undoable) = (race.number, past.undoable.take());
    if let (Change::Rollback, Some((undone, operation))) = (race.change, undoable) {
        if race.prelude == Some(Prelude::ReusedNumber) {
            forget_block_numbers(s).await?;
            s.on_first(&format!("INSERT INTO {{db}}.orders (id) VALUES ({OTHER_ID})")).await?;
            past.acknowledged = [OTHER_ID].into();
        }
        let back = Publication {
            name: format!("{}-back", undone.name),
            rows: json!({"min": 0, "allowEmptyShards": true}),
            ..undone.clone()
        };
        let back = back
            .candidate(&format!("{}_back", undone.candidate))
            .with(json!({"restore": {"operationId": operation}}));
        return Ok((back.clone(), Kind::Publication, back.manifest()));
    }
    past.acknowledged.clear();
    let infix = if race.change == Change::Partitions { "part" } else { "pub" };
    let (id, mut rival) = (number % OTHER_ID, None);
    match race.prelude {
        Some(Prelude::OtherPublication) => {
            rival = Some(candidate(s, &format!("pub_{number}_rival"), OTHER_ID).await?);
        }
        Some(Prelude::DroppedPart) => drop(
            s.on_first(&format!("INSERT INTO {{db}}.orders (id, value) VALUES ({id}, 'dropped')")).await?,
        ),
        _ => {}
    }
    let orders = candidate(s, &format!("{infix}_{number}"), id).await?;
    if let Some(rival) = rival {
        publish(s, &rival, "Succeeded", "").await?;
        past.acknowledged.insert(OTHER_ID);
    } else if race.prelude == Some(Prelude::DroppedPart) {
        // A merge can take the part away, or hold it.
        eventually(SOON, "the part is dropped", || async {
            let part = s
                .on_first(&format!("SELECT _part FROM {{db}}.orders WHERE id = {id} AND value = 'dropped'"))
                .await?;
            if !part.is_empty() {
                s.on_first(&format!("ALTER TABLE {{db}}.orders DROP PART '{part}' SETTINGS alter_sync = 2"))
                    .await?;
            }
            Ok(Seen::when(part.is_empty(), part))
        })
        .await?;
    }
    let (kind, mut object) = if race.change == Change::Set {
        let items = Publication { target: "items".into(), ..orders.clone() }
            .candidate(&format!("items__pub_{number}"));
        build(s, &items.candidate, &[1]).await?;
        (Kind::Set, manifests::set(&orders.name, &[items, orders.clone()]))
    } else {
        (Kind::Publication, orders.manifest())
    };
    if race.drops {
        manifests::merge(&mut object["spec"], &keep(0));
    }
    Ok((orders, kind, object))
}

async fn write(client: Client, database: String, insert: &Insert) -> Result<u64> {
    tokio::time::sleep(Duration::from_millis(insert.after_ms)).await;
    let (table, rest) = insert.way;
    client
        .sql(&format!("INSERT INTO {database}.{table} (id) {}", rest.replace('@', &insert.id.to_string())))
        .await?;
    Ok(insert.id)
}

async fn run(s: &mut Stage, race: &Race, past: &mut Past) -> Result<()> {
    let (orders, kind, object) = prepare(s, race, past).await?;
    let is_partial = orders.candidate.contains("__part_");
    let (statement_kind, words) = if is_partial {
        (StatementKind::Alter, "REPLACE PARTITION")
    } else {
        (StatementKind::Exchange, "orders")
    };
    // A statement that is lost with its sender takes minutes to judge, so a victim dies only when the server has answered.
    let fault = if race.victim.is_some() { Fault::HoldAnswer } else { Fault::HoldRequest };
    let held = s.env.rule(s.fault(fault, statement_kind).containing(words))?;
    s.env.apply(&object).await?;
    let has_ended = |object: &Value| {
        ["Succeeded", "Failed"].contains(&text(&object["status"]["outcome"])).then(|| object.clone())
    };
    tokio::select! {
        reached = held.reached(1, LONGEST_WAIT) => reached?,
        ended = s.env.wait_for(kind, SPACE, &orders.name, LONGEST_WAIT, "an end", has_ended) => drop(ended?),
    }
    let writes = Vec::from_iter(
        race.inserts
            .iter()
            .map(|it| write(s.env.cluster.members[it.member].client(), s.database.clone(), it)),
    );
    let disturb = async {
        tokio::time::sleep(Duration::from_millis(race.held_ms)).await;
        let last = s.env.cluster.members.len() - 1;
        match race.victim {
            Some(Victim::Operator) => s.env.operator(0)?.restart().await?,
            Some(Victim::Server) => {
                s.env.kill_member(last).await?;
                s.env.restart_member(last).await?;
            }
            None => {}
        }
        held.remove();
        held.release();
        Ok::<_, Error>(())
    };
    let (written, disturbed) = tokio::join!(join_all(writes), disturb);
    disturbed?;
    let ended = s.env.wait_for(kind, SPACE, &orders.name, LONGEST_WAIT, "an end", has_ended).await?;
    // From 25.8, ClickHouse itself fails an insert that is queued across a swap.
    let is_excused = |error: &Error| {
        race.victim == Some(Victim::Server)
            || (!is_partial && matches!(error, Error::Sql { code: Some(741), .. }))
    };
    for result in written {
        match result {
            Ok(id) => drop(past.acknowledged.insert(id)),
            Err(error) if is_excused(&error) => {}
            Err(error) => return Err(error),
        }
    }
    judge(s, race, &orders, &ended, past).await
}

async fn judge(s: &Stage, race: &Race, orders: &Publication, ended: &Value, past: &mut Past) -> Result<()> {
    let (status, is_partial) = (&ended["status"], orders.candidate.contains("__part_"));
    let code = text(&status["error"]["code"]);
    *past.ends.entry(format!("{:?} {} {code}", race.change, text(&status["outcome"]))).or_default() += 1;
    let release = (code == "LATE_WRITES").then(|| statement(ended, "DROP TABLE")).transpose()?;
    let mut tables = vec![format!("{}.orders", s.database)];
    tables.extend(release.and_then(|it| it.split(' ').nth(2)).map(str::to_owned));
    eventually(
        SOON / 2,
        &format!("every acknowledged row in {tables:?}, after {}", status["error"]),
        || async {
            for statement in ["OPTIMIZE TABLE {db}.buffered", "SYSTEM FLUSH DISTRIBUTED {db}.spread"] {
                s.env.cluster.sql_everywhere(&statement.replace("{db}", &s.database)).await?;
            }
            let mut lost = BTreeSet::new();
            for replica in 0..s.env.cluster.shards()[0].len() {
                let mut found = BTreeSet::new();
                for (shard, table) in s
                    .env
                    .cluster
                    .shards()
                    .iter()
                    .flat_map(|shard| tables.iter().map(move |table| (shard, table)))
                {
                    let ids = s.env.cluster.sql(shard[replica], &format!("SELECT id FROM {table}")).await?;
                    found.extend(ids.lines().filter_map(|id| id.parse::<u64>().ok()));
                }
                lost.extend(&past.acknowledged - &found);
            }
            Ok(Seen::when(lost.is_empty(), format!("lost {lost:?}")))
        },
    )
    .await?;

    // A server that was killed in the last race may have stored a row without acknowledging it.
    let stored = s.on_first(&format!("SELECT id FROM {{db}}.spread WHERE id % 1000 >= {FIRST_ID}")).await?;
    let stored = stored
        .split_whitespace()
        .filter_map(|id| id.parse().ok())
        .filter(|_| race.change == Change::Rollback);
    let mut tried =
        race.inserts.iter().map(|it| it.id).chain(past.acknowledged.iter().copied()).chain(stored);
    let allowed: &[&str] = match race.prelude {
        // The candidate lacks a row of the live table, or has one that was deleted there.
        Some(_) => &["SUPERSEDED"],
        None if tried.any(|id| !is_partial || id < 1000) => &["", "SUPERSEDED", "LATE_WRITES"],
        None => &[""],
    };
    expect(&format!("{} is one of {allowed:?}", status["error"]), &allowed.contains(&code), &true)?;
    if let Some(release) = release {
        s.on_first(release).await?;
    }
    let is_undoable =
        code.is_empty() && !race.drops && matches!(race.change, Change::Table | Change::Partitions);
    past.undoable = is_undoable.then(|| (orders.clone(), status["operationId"].clone()));
    Ok(())
}
