//! Many publications at once, which share their reads (B-13). Each table has a number of rows of its own, so that an answer about one
//! table cannot pass for another's.

use crate::case::{Case, case};
use crate::checks::with_check_user;
use crate::looks::text;
use crate::partitions::grant;
use crate::stage::{SOON, SPACE, Stage, expect};
use futures::future::try_join_all;
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeSet;

pub const CASES: &[Case] = &[
    case("crowd_with_faults_and_a_killed_server", 2, |s| Box::pin(with_faults(s))),
    case("crowd_of_partitions_beside_writers", 2, |s| Box::pin(of_partitions(s))),
];

const OLD_ROWS: u64 = 3;
const MISSING: u64 = 10;
const SLOW: u64 = 11;
const WRITTEN: u64 = 12;
const VIEWED: u64 = 13;

/// `orders1` begins the names of ten other targets.
fn publication(s: &Stage, number: u64, suffix: &str, rows: u64) -> Publication {
    let target = format!("orders{number}");
    Publication::new(SPACE, &format!("{}-{target}", s.database), &s.database, &target, rows)
        .candidate(&format!("{target}__{suffix}"))
}

async fn for_each(count: u64, work: impl AsyncFn(u64) -> Result<()>) -> Result<()> {
    for some in Vec::from_iter(0..count).chunks(8) {
        try_join_all(some.iter().map(|number| work(*number))).await?;
    }
    Ok(())
}

// proves: B-13
async fn with_faults(s: &mut Stage) -> Result<()> {
    const CROWD: u64 = 40;
    with_check_user(s, |_| {}).await?;
    let (cluster, database) = (&s.env.cluster, &s.database);
    for_each(CROWD, async |number| {
        cluster.table_with_rows(database, &format!("orders{number}"), OLD_ROWS, 0).await?;
        if number != MISSING {
            cluster.table_with_rows(database, &format!("orders{number}__pub_1"), 100 + number, 100).await?;
        }
        Ok(())
    })
    .await?;
    s.on_first(&format!("INSERT INTO {{db}}.orders{WRITTEN} (id) VALUES (77)")).await?;
    s.create(
        "MATERIALIZED VIEW",
        "totals",
        &format!("ENGINE = Memory AS SELECT id FROM {{db}}.orders{VIEWED}"),
    )
    .await?;

    let not_text = r"CREATE TABLE {db}.`orders1__\xff` ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id";
    s.on_first(not_text).await?;

    let endless = "SELECT 1 FROM numbers(1e9) WHERE sleepEachRow(0.2) SETTINGS max_block_size = 1";
    let objects =
        Vec::from_iter((0..CROWD).map(|number| match publication(s, number, "pub_1", 100 + number) {
            object if number == SLOW => object.with(json!({"checks": [{"name": "endless", "sql": endless}]})),
            object => object,
        }));
    let first = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    try_join_all(objects.iter().map(|object| s.env.publish(object))).await?;
    first.reached(1, SOON).await?;
    s.spoilt = true;
    s.env.cluster.kill9(1).await?;
    first.release();
    s.env.cluster.restart(1).await?;

    for (number, object) in (0..).zip(&objects) {
        let has_code = |wanted: &'static str| {
            move |object: &Value| (text(&object["status"]["error"]["code"]) == wanted).then_some(())
        };
        let rows = match number {
            MISSING => s
                .wait(&object.name, "its own error", has_code("CANDIDATE_INVALID"))
                .await
                .map(|()| OLD_ROWS)?,
            WRITTEN => {
                s.wait(&object.name, "its own error", has_code("SUPERSEDED")).await.map(|()| OLD_ROWS + 1)?
            }
            VIEWED => s
                .wait(&object.name, "its own error", has_code("DEPENDENTS_PRESENT"))
                .await
                .map(|()| OLD_ROWS)?,
            SLOW => OLD_ROWS,
            _ => {
                s.env.wait_outcome(SPACE, &object.name, "Succeeded", 4 * SOON).await.map(|_| 100 + number)?
            }
        };
        s.everywhere_gives(&format!("SELECT count() FROM {{db}}.{}", object.target), &rows.to_string())
            .await?;
    }
    check_one_shot(&s.env.records())
}

/// A client inserts into another partition of each table in turn.
// proves: T-6
async fn of_partitions(s: &mut Stage) -> Result<()> {
    const CROWD: u64 = 25;
    grant(s).await?;
    let s = &*s;
    for_each(CROWD, async |number| {
        for (table, id) in [(format!("orders{number}"), 999), (format!("orders{number}__part_1"), number)] {
            s.merge_tree(&table, COLUMNS, "", "PARTITION BY intDiv(id, 1000) ORDER BY id").await?;
            s.on_first(&format!("INSERT INTO {{db}}.{table} (id) VALUES ({id})")).await?;
        }
        Ok(())
    })
    .await?;
    let objects = Vec::from_iter(
        (0..CROWD).map(|number| publication(s, number, "part_1", 1).with(json!({"partitions": ["0"]}))),
    );
    let (has_ended, rounds) = (Cell::new(false), Cell::new(0));
    let write = async {
        while !has_ended.get() {
            let id = 1_000 + rounds.replace(rounds.get() + 1);
            for number in 0..CROWD {
                s.on_first(&format!("INSERT INTO {{db}}.orders{number} (id) VALUES ({id})")).await?;
            }
        }
        Ok(())
    };
    let first_outcomes = async {
        try_join_all(objects.iter().map(|object| s.env.publish(object))).await?;
        let mut outcomes = BTreeSet::new();
        for object in &objects {
            let outcome = |object: &Value| object["status"]["outcome"].as_str().map(str::to_owned);
            outcomes.insert(
                s.env
                    .wait_for(Kind::Publication, SPACE, &object.name, 2 * SOON, "an outcome", outcome)
                    .await?,
            );
        }
        expect("the outcomes", &outcomes, &["Succeeded".to_owned()].into())
    };
    tokio::try_join!(write, async { (first_outcomes.await, has_ended.set(true)).0 })?;
    for number in 0..CROWD {
        let rows =
            format!("SELECT groupArrayIf(id, id < 1000), countIf(id >= 1000) FROM {{db}}.orders{number}");
        s.everywhere_gives(&rows, &format!("[{number}]\t{}", rounds.get())).await?;
    }
    Ok(())
}
