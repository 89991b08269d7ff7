//! Nightly loads under rollups: their main path, their cost, and what happens beside them.

use super::schema::{ALL_TIME, COLUMNS, DAILY, DAYS, HOURLY, LONG_VIEWS, MONTHLY, Schema};
use super::{allow, command, delete, has_no_candidates, outcome, says, succeeded};
use crate::looks::text;
use crate::rebuild::bed::USER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

/// Each rollup of a status, with where its rows came from.
fn contents(status: &Value) -> String {
    let each = status["rollups"].as_array().into_iter().flatten();
    Vec::from_iter(each.map(|rollup| format!("{} {}", text(&rollup["table"]), text(&rollup["content"]))))
        .join(", ")
}

async fn publish(s: &Stage, schema: &mut Schema, days: &[&'static str], is_whole: bool) -> Result<Value> {
    let (publication, loads) = schema.candidate(s, days, is_whole).await?;
    s.env.publish(&publication.clone().with(json!({"retain": {"seconds": 3600}}))).await?;
    let status = succeeded(s, &publication.name).await?;
    schema.loads = loads;
    schema.matches_its_twin(s).await?;
    Ok(status)
}

async fn roll_back(s: &Stage, status: &Value) -> Result<String> {
    command(s, &["rollback", "{db}.views", "-n", SPACE, "--to", text(&status["operationId"])], 0).await
}

// proves: Z-1, Z-2, Z-3, Z-6
pub async fn one_night(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[HOURLY, MONTHLY]).await?;
    let first = schema.loads.clone();
    let bad_night = publish(s, &mut schema, &DAYS[..1], false).await?;
    expect("the rollups", &contents(&bad_night).as_str(), &"hourly Computed, monthly Computed")?;
    says(&roll_back(s, &bad_night).await?, "monthly: restored in 1 partition")?;
    schema.loads = first;
    schema.matches_its_twin(s).await
}

// proves: Z-3, Z-6
pub async fn and_back(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY]).await?;
    // The retained month lacks the later night.
    let bad_night = publish(s, &mut schema, &DAYS[2..3], false).await?;
    publish(s, &mut schema, &DAYS[3..], false).await?;
    says(&roll_back(s, &bad_night).await?, "computed in 1 partition")?;
    schema.loads.insert(DAYS[2], 0);
    schema.matches_its_twin(s).await?;

    let before = schema.loads.clone();
    let whole = publish(s, &mut schema, &DAYS[1..3], true).await?;
    says(&roll_back(s, &whole).await?, "daily: restored")?;
    schema.loads = before;
    // The views still write to the tables that have their rollups' names.
    s.on_first(&schema.write(s, DAYS[0])).await?;
    schema.matches_its_twin(s).await
}

// proves: Z-2
pub async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    and_back(s).await
}

// proves: Z-2
pub async fn in_turns(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY, ALL_TIME]).await?;
    let mut publications = Vec::new();
    for day in [&DAYS[..1], &DAYS[1..2]] {
        let (publication, loads) = schema.candidate(s, day, false).await?;
        publications.push(publication);
        schema.loads = loads;
    }
    for publication in &publications {
        s.env.publish(publication).await?;
    }
    for publication in &publications {
        succeeded(s, &publication.name).await?;
    }
    schema.matches_its_twin(s).await
}

// proves: Z-3
pub async fn one_day_of_many(s: &mut Stage) -> Result<()> {
    const DAY: u64 = 2_000;
    allow(s).await?;
    let keys = "PARTITION BY toDate(at) ORDER BY (site, id)";
    s.merge_tree("views", COLUMNS, "", keys).await?;
    s.merge_tree(
        "daily",
        "day Date, site UInt8, total UInt64",
        "Summing",
        "PARTITION BY toYYYYMM(day) ORDER BY (site, day)",
    )
    .await?;
    let view = "TO {db}.daily AS SELECT toDate(at) AS day, site, sum(seconds) AS total FROM {db}.views GROUP BY day, site";
    s.create("MATERIALIZED VIEW", "summing", view).await?;
    let rows = |days: u64, seconds: u64| {
        format!(
            "SELECT number, toDateTime('2024-01-01', 'UTC') + intDiv(number, {DAY}) * 86400, number % 2, 1, {seconds} FROM numbers({})",
            days * DAY
        )
    };
    s.on_first(&format!(
        "INSERT INTO {{db}}.views SETTINGS max_partitions_per_insert_block = 0 {}",
        rows(1_000, 1)
    ))
    .await?;
    s.next_second().await?;
    s.merge_tree("views__part_1", COLUMNS, "", keys).await?;
    s.on_first(&format!("INSERT INTO {{db}}.views__part_1 {}", rows(1, 2))).await?;
    let night = Publication::new(SPACE, &s.database, &s.database, "views", DAY).candidate("views__part_1");
    s.env.publish(&night.with(json!({"partitions": ["20240101"]}))).await?;
    succeeded(s, &s.database).await?;
    s.everywhere_gives("SELECT sum(total) FROM {db}.daily", &(1_001 * DAY).to_string()).await?;
    s.env.cluster.member(0)?.flush_query_log().await?;
    let read = format!(
        "SELECT sum(read_rows) FROM system.query_log WHERE user = '{USER}' AND has(databases, '{{db}}')"
    );
    let read: u64 = s.on_first(&read).await?.parse().context("the rows that were read")?;
    expect(
        &format!("whether {read} rows are between one and five days"),
        &(DAY..=5 * DAY).contains(&read),
        &true,
    )
}

// proves: Z-2, Z-4
pub async fn many_keys(s: &mut Stage) -> Result<()> {
    const KEYS: u64 = 1_000_000;
    s.allow_rebuilds(|cluster| cluster["spec"]["checks"] = json!({"maxMemoryBytes": 150 << 20})).await?;
    s.grant_besides("--rollups").await?;
    s.merge_tree("views", "visitor String, seconds UInt32", "", "ORDER BY ()").await?;
    s.merge_tree("by_visitor", "visitor String, total UInt64", "Summing", "ORDER BY visitor").await?;
    let view = "TO {db}.by_visitor AS SELECT visitor, sum(seconds) AS total FROM {db}.views GROUP BY visitor";
    s.create("MATERIALIZED VIEW", "summing", view).await?;
    let rows = |seconds: u64| format!("SELECT hex(sipHash128(number)), {seconds} FROM numbers({KEYS})");
    s.on_first(&format!("INSERT INTO {{db}}.views {}", rows(1))).await?;
    s.next_second().await?;
    s.create("TABLE", "views__pub_1", "AS {db}.views").await?;
    s.on_first(&format!("INSERT INTO {{db}}.views__pub_1 {}", rows(2))).await?;
    let held = s.env.rule(filling(s))?;
    s.env.publish(&Publication::new(SPACE, &s.database, &s.database, "views", KEYS)).await?;
    held.reached(1, 4 * SOON).await.map_err(|error| s.env.explain(&error))?;
    let step = format!("rollups: computing {}.by_visitor (1 of 1)", s.database);
    s.wait(&s.database, &step, |object| {
        object["status"]["conditions"].to_string().contains(&step).then_some(())
    })
    .await?;
    held.release();
    expect("the rollup's rows", &succeeded(s, &s.database).await?["rollups"][0]["rows"], &json!(KEYS))?;
    s.everywhere_gives("SELECT sum(total) FROM {db}.by_visitor", &(2 * KEYS).to_string()).await
}

/// Holds the operator's next INSERT into a rollup's candidate.
fn filling(s: &Stage) -> Rule {
    Rule::new(Fault::HoldAnswer).kind(StatementKind::Insert).containing(&s.database).containing("__our_0")
}

// proves: Z-5
pub async fn under_inserts(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY]).await?;
    // Each try meets an insert into another day of the month.
    for (inserts, day, wanted) in
        [(1, DAYS[0], "Succeeded"), (1, DAYS[1], "Succeeded"), (3, DAYS[1], "Blocked")]
    {
        let (publication, loads) = schema.candidate(s, &[day], false).await?;
        let mut held = s.env.rule(filling(s))?;
        s.env.publish(&publication).await?;
        for done in 1..=inserts {
            held.reached(1, SOON).await.map_err(|error| s.env.explain(&error))?;
            s.on_first(&schema.write(s, if day == DAYS[0] { "2026-03-01" } else { "2026-01-02" })).await?;
            let next = if done < inserts { s.env.rule(filling(s))? } else { held.clone() };
            std::mem::replace(&mut held, next).release();
        }
        let status = outcome(s, Kind::Publication, &publication.name).await?;
        expect(&format!("the outcome of {status}"), &text(&status["outcome"]), &wanted)?;
        if wanted == "Succeeded" {
            schema.loads = loads;
        } else {
            says(&status["error"], "Partition the rollup like its source")?;
            schema.has_rows_of_its_twin(s).await?;
            // It may have tried again by now, and then without an insert.
            s.env.operator(0)?.kill9().await?;
            s.env.control_plane.delete(Kind::Publication, SPACE, &publication.name).await?;
            s.one_operator().await?;
            s.env.control_plane.wait_gone(Kind::Publication, SPACE, &publication.name, SOON).await?;
        }
        schema.matches_its_twin(s).await?;
    }
    Ok(())
}

// proves: Z-5
pub async fn late_insert(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY]).await?;
    let (publication, loads) = schema.candidate(s, &DAYS[..1], false).await?;
    let committed = Rule::new(Fault::HoldRequest).kind(StatementKind::Create).containing("views__retired_");
    let committed = s.env.rule(committed.containing(&s.database))?;
    s.env.publish(&publication).await?;
    committed.reached(1, SOON).await.map_err(|error| s.env.explain(&error))?;
    s.on_first(&schema.write(s, "2026-01-02")).await?;
    committed.release();
    let status = outcome(s, Kind::Publication, &publication.name).await?;
    expect(&format!("the code in {status}"), &text(&status["error"]["code"]), &"LATE_WRITES")?;
    let remedy = text(&status["error"]["message"]).split('`').nth(1).context(status.to_string())?;
    command(s, &[Vec::from_iter(remedy.split(' ').skip(1)), vec!["-n", SPACE, "--yes"]].concat(), 0).await?;
    schema.loads = loads;
    schema.has_rows_of_its_twin(s).await
}

// proves: Z-5
pub async fn lagging_replica(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[LONG_VIEWS]).await?;
    let (publication, loads) = schema.candidate(s, &DAYS[..1], false).await?;
    let waiting = Rule::new(Fault::HoldRequest).kind(StatementKind::Create).containing("long_views__part_");
    let waiting = s.env.rule(waiting.containing(&s.database).times(2))?;
    s.env.publish(&publication).await?;
    waiting.reached(2, SOON).await.map_err(|error| s.env.explain(&error))?;
    s.on_first("SYSTEM STOP FETCHES {db}.long_views").await?;
    s.env.cluster.sql(1, &schema.write(s, "2026-01-02")).await?;
    let syncing =
        s.env.rule(Rule::new(Fault::HoldRequest).containing("SYNC REPLICA").containing(&s.database))?;
    waiting.release();
    syncing.reached(1, SOON).await.map_err(|error| s.env.explain(&error))?;
    s.on_first("SYSTEM START FETCHES {db}.long_views").await?;
    syncing.release();
    succeeded(s, &publication.name).await?;
    schema.loads = loads;
    schema.matches_its_twin(s).await
}

// proves: Z-5
pub async fn changes_meanwhile(s: &mut Stage) -> Result<()> {
    let by_hand = "SELECT site, sum(total) FROM (SELECT site, seconds AS total FROM {db}.views UNION ALL SELECT * FROM {db}.side) GROUP BY site ORDER BY site";
    let stored = "SELECT site, sum(total) FROM {db}.totals GROUP BY site ORDER BY site";
    let mut schema = Schema::create(s, &[]).await?;
    s.merge_tree("totals", "site UInt8, total UInt64", "Summing", "ORDER BY site").await?;
    let query = "SELECT site, sum(seconds) AS total FROM {db}.views GROUP BY site";
    s.create("MATERIALIZED VIEW", "summing", &format!("TO {{db}}.totals AS {query}")).await?;
    s.on_first(&format!("INSERT INTO {{db}}.totals {query}")).await?;
    s.merge_tree("side", "site UInt8, total UInt64", "", "ORDER BY site").await?;
    s.create("MATERIALIZED VIEW", "adding", "TO {db}.totals AS SELECT * FROM {db}.side").await?;
    s.on_first("INSERT INTO {db}.side VALUES (1, 1)").await?;
    let changes = [
        "INSERT INTO {db}.{candidate} VALUES (1, '2026-01-30 01:00:00', 9, 1, 5)".to_owned(),
        "ALTER TABLE {db}.side UPDATE total = 1000 WHERE 1 SETTINGS mutations_sync = 1".to_owned(),
        "ALTER TABLE {db}.views DROP PARTITION ID '20260131'".to_owned(),
        format!("ALTER TABLE {{db}}.summing MODIFY QUERY {}", query.replace("seconds", "seconds * 2")),
    ];
    for change in changes {
        let (mut publication, _) = schema.candidate(s, &DAYS[..1], false).await?;
        publication.rows = json!({"min": 1});
        let held = s.env.rule(filling(s))?;
        s.env
            .publish(&publication.clone().with(json!({"accept": ["LostHistory", "RecomputedValues"]})))
            .await?;
        held.reached(1, SOON).await.map_err(|error| s.env.explain(&error))?;
        s.on_first(&change.replace("{candidate}", &publication.candidate)).await?;
        held.release();
        succeeded(s, &publication.name).await?;
        let by_hand = if change.contains("QUERY") {
            by_hand.replace("seconds", "seconds * 2")
        } else {
            by_hand.to_owned()
        };
        expect(&change, &s.on_first(stored).await?, &s.on_first(&by_hand).await?)?;
    }
    has_no_candidates(s).await
}

// proves: Z-7
pub async fn crashes(s: &mut Stage) -> Result<()> {
    let mut schema = Schema::create(s, &[DAILY]).await?;
    for statement in 1.. {
        let (publication, loads) = schema.candidate(s, &DAYS[..1], false).await?;
        let held =
            s.env.rule(Rule::new(Fault::HoldAnswer).mutations().containing(&s.database).nth(statement))?;
        s.env.publish(&publication).await?;
        let is_held = tokio::select! {
            reached = held.reached(1, 2 * SOON) => reached.map(|()| true)?,
            status = succeeded(s, &publication.name) => status.map(|_| false)?,
        };
        // The first statements are repeated with an object that is deleted while no operator runs.
        let is_deleted = is_held && statement <= 3;
        if is_held {
            s.env.operator(0)?.kill9().await?;
        }
        held.remove();
        if is_deleted {
            s.env.control_plane.delete(Kind::Publication, SPACE, &publication.name).await?;
        }
        s.one_operator().await?;
        if is_deleted {
            s.env.control_plane.wait_gone(Kind::Publication, SPACE, &publication.name, SOON).await?;
        } else {
            succeeded(s, &publication.name).await?;
            schema.loads = loads;
        }
        schema.matches_its_twin(s).await?;
        if !is_held {
            return delete(s, Kind::Publication, &publication.name).await;
        }
    }
    Ok(())
}
