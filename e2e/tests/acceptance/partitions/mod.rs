//! T: publications of partitions. A row's id gives its partition, and its value says which load it came from.

mod faults;
mod preconditions;
mod sets;
mod shapes;
mod ttl;
mod twins;
mod versions;

use crate::case::{Case, case};
use crate::commands::cli::{run, text as printed};
use crate::commands::receipts::{receipt, verified};
use crate::kubernetes::authors::Author;
use crate::looks::{TARGET, text};
use crate::publish::desk::Desk;
use crate::shapes::{ONE_SERVER, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[CASES];

const CASES: &[Case] = &[
    case("partitions_in_a_set", 2, |s| Box::pin(sets::in_a_set(s))),
    case("partitions_written_before_a_revert", 2, |s| Box::pin(sets::written_before_a_revert(s))),
    case("partitions_bad_input", 2, |s| Box::pin(bad_input(s))),
    case("partitions_publish_and_roll_back", 2, |s| Box::pin(publish_and_roll_back(s))).by_default(),
    case("partitions_lagging_replica", 2, |s| Box::pin(faults::lagging_replica(s))),
    case("partitions_lost_answer", 2, |s| Box::pin(faults::lost_answers(s, SHARDED))).by_default(),
    case("partitions_lost_answer_on_one_server", ONE_SERVER, |s| {
        Box::pin(faults::lost_answers(s, "MergeTree"))
    }),
    case("partitions_of_a_candidate_that_only_looks_alike", 2, |s| Box::pin(preconditions::lookalikes(s))),
    case("partitions_with_a_pending_delete", 2, |s| Box::pin(preconditions::pending_delete(s))),
    case("partitions_with_lightweight_updates", 2, |s| Box::pin(preconditions::patches(s, SHARDED))),
    case("partitions_with_lightweight_updates_on_one_server", ONE_SERVER, |s| {
        Box::pin(preconditions::patches(s, "MergeTree"))
    }),
    case("partitions_that_the_server_refuses", 2, |s| Box::pin(preconditions::refused_statement(s))),
    case("partitions_ttl_of_a_candidate", 2, |s| Box::pin(ttl::of_a_candidate(s))),
    case("partitions_ttl_that_both_tables_have", 2, |s| Box::pin(ttl::of_the_same_ttl(s))),
    case("partitions_ttl_lengthened_before_a_rollback", 2, |s| Box::pin(ttl::of_a_rollback(s))),
    case("partitions_ttl_lengthened_before_a_revert", 2, |s| Box::pin(ttl::of_a_revert(s))),
    case("partitions_longest_list", ONE_SERVER, |s| Box::pin(longest_list(s))),
    case("partitions_of_an_unusual_table_are_kept", 2, |s| Box::pin(twins::unusual_tables(s))),
    case("partitions_on_shards", TWO_BY_TWO, |s| Box::pin(shapes::on_shards(s))),
    case("partitions_in_a_replicated_database", 2, |s| Box::pin(shapes::replicated_database(s))),
    case("partitions_in_a_sharded_replicated_database", TWO_BY_TWO, |s| {
        Box::pin(shapes::replicated_database(s))
    }),
    case("partitions_version_that_replaces_on_one_shard", TWO_BY_TWO, |s| {
        Box::pin(versions::local_replace(s))
    }),
    case("partitions_version_that_forgets_a_replace", ONE_SERVER, |s| Box::pin(versions::restart(s))),
];

const SOURCE: &str = "orders__part_1";
const BEFORE: &str = "1:old=3 3:old=3";
const AFTER: &str = "1:new=2 2:new=2 3:old=3";

/// Runs the statements that `grants --partitions` adds. 24.8 has no grants on a prefix.
pub async fn grant(s: &Stage) -> Result<()> {
    let args = ["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "--partitions"];
    let said = command(s, &args, "", 0).await?;
    for engine in
        said.lines().filter(|line| line.starts_with("GRANT TABLE ENGINE") && line.contains("MergeTree"))
    {
        s.env.cluster.sql_everywhere(engine).await?;
    }
    let grant = said.lines().find(|line| line.starts_with("GRANT ALTER DELETE")).context(said.clone())?;
    s.env.cluster.sql_everywhere(&grant.replace("`shop`*", &s.database)).await
}

async fn command(s: &Stage, args: &[&str], stdin: &str, code: i32) -> Result<String> {
    let output = run(s.env.control_plane.kubeconfig(), args, stdin).await?;
    expect(&format!("exit code of {args:?}:\n{}", printed(&output)), &output.status.code(), &Some(code))?;
    Ok(printed(&output).split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" "))
}

fn says(said: &str, words: &str) -> Result<()> {
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    expect(&format!("{words:?} in {said}"), &said.contains(words), &true)
}

async fn create(s: &Stage, table: &str, engine: &str) -> Result<()> {
    let definition = format!("({COLUMNS}) ENGINE = {engine} PARTITION BY intDiv(id, 100) ORDER BY id");
    s.env.cluster.create_table(&s.database, table, &definition).await
}

/// So many rows into each of these partitions, on one member.
async fn insert(
    s: &Stage,
    member: usize,
    table: &str,
    partitions: &[u64],
    (value, rows): (&str, u64),
) -> Result<()> {
    let insert = format!(
        "INSERT INTO {}.{table} SETTINGS insert_deduplicate = 0 \
         SELECT arrayJoin({partitions:?}) * 100 + {member} * 10 + number, '{value}' FROM numbers({rows})",
        s.database
    );
    s.env.cluster.sql(member, &insert).await.map(|_| ())
}

/// The target with [`BEFORE`] and the source with its part of [`AFTER`], loaded through these members.
async fn tables(s: &Stage, engine: &str, loaders: &[usize]) -> Result<()> {
    for (table, partitions, rows) in [(TARGET, [1, 3], ("old", 3)), (SOURCE, [1, 2], ("new", 2))] {
        s.next_second_on_one_server().await?;
        create(s, table, engine).await?;
        for member in loaders {
            insert(s, *member, table, &partitions, rows).await?;
        }
    }
    expect_rows(s, TARGET, BEFORE).await
}

fn usual(s: &Stage, rows: u64) -> Publication {
    s.publication(rows).candidate(SOURCE).with(json!({"partitions": ["1", "2"]}))
}

async fn rows(s: &Stage, member: usize, table: &str) -> Result<String> {
    let query = format!(
        "SELECT concat(_partition_id, ':', value, '=', toString(count())) AS line FROM {}.{table} \
         GROUP BY _partition_id, value ORDER BY line",
        s.database
    );
    Ok(s.env.cluster.rows(member, &query).await?.concat().join(" "))
}

/// Waits for replication.
async fn expect_rows(s: &Stage, table: &str, wanted: &str) -> Result<()> {
    for member in 0..s.env.cluster.members.len() {
        let what = format!("{table} has {wanted} on member {member}");
        eventually(SOON, &what, || async {
            rows(s, member, table).await.map(|found| Seen::when(found == wanted, found))
        })
        .await?;
    }
    Ok(())
}

/// Without waiting: this holds as soon as the status says Succeeded. The target and its twins are the only tables.
async fn expect_published(s: &Stage, wanted: &str, twins: usize) -> Result<()> {
    for member in 0..s.env.cluster.members.len() {
        expect("rows of the target", &rows(s, member, TARGET).await?.as_str(), &wanted)?;
        let tables = s.tables_of(member).await?;
        expect(&format!("number of {tables:?}"), &tables.len(), &(1 + twins))?;
    }
    Ok(())
}

async fn succeeds(s: &Stage, publication: &Publication) -> Result<Value> {
    s.env.publish(publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await
}

async fn until_error(s: &Stage, name: &str, code: &str, words: &str) -> Result<()> {
    let has = |object: &Value| {
        let error = &object["status"]["error"];
        (error["code"] == code && text(&error["message"]).contains(words)).then_some(())
    };
    s.wait(name, &format!("{code} with {words:?}"), has).await
}

/// Names and checksums of the parts of partition 3, on each member.
async fn unlisted_parts(s: &Stage) -> Result<Vec<String>> {
    let query = format!(
        "SELECT name, hash_of_all_files FROM system.parts \
         WHERE database = '{}' AND table = '{TARGET}' AND partition_id = '3' AND active",
        s.database
    );
    futures::future::try_join_all(s.env.cluster.members.iter().map(|member| member.sql(&query))).await
}

// proves: T-1, T-2
async fn bad_input(s: &mut Stage) -> Result<()> {
    tables(s, SHARDED, &[0]).await?;
    let other = format!(
        "(id UInt64, value Nullable(String)) ENGINE = {SHARDED} PARTITION BY intDiv(id, 100) ORDER BY id"
    );
    s.env.cluster.create_table(&s.database, "orders__part_other", &other).await?;
    insert(s, 0, "orders__part_other", &[1, 2], ("new", 2)).await?;
    s.env.publish(&usual(s, 4)).await?;
    until_error(s, &s.name(), "ACCESS_DENIED", "GRANT ALTER DELETE, ALTER SETTINGS, SYSTEM SYNC REPLICA ON")
        .await?;
    s.env.control_plane.forget_publications().await?;
    // A reconcile that outlives the object would take the Keeper record after the grant.
    s.quiet().await?;
    grant(s).await?;

    let listing = |fields: Value| s.publication(4).candidate(SOURCE).with(fields);
    for (number, (mut publication, code, words)) in [
        (
            listing(json!({"partitions": ["1"]})),
            "CANDIDATE_INVALID",
            "orders__part_1 has rows outside the list, in partition 2",
        ),
        (
            listing(json!({"partitions": ["1", "2", "3"]})),
            "CANDIDATE_INVALID",
            "no rows in partition 3, which would be emptied",
        ),
        (
            listing(json!({"partitions": ["1", "2", "03"], "emptyPartitions": ["03"]})),
            "SPEC_INVALID",
            "has partition 03",
        ),
        (
            usual(s, 4).candidate("orders__part_other"),
            "CANDIDATE_INVALID",
            "column value is Nullable(String), not String",
        ),
    ]
    .into_iter()
    .enumerate()
    {
        publication.name.push_str(&number.to_string());
        s.env.publish(&publication).await?;
        until_error(s, &publication.name, code, words).await?;
        says(&command(s, &["plan", "-f", "-"], &publication.manifest().to_string(), 1).await?, words)?;
    }
    for (publication, words) in [
        (s.publication(4).candidate(SOURCE), "require each other"),
        (s.publication(4).with(json!({"partitions": ["1"]})), "require each other"),
        (listing(json!({"partitions": [""]})), "spec.partitions[0]"),
    ] {
        says(&s.env.publish(&publication).await.err().context("a refusal")?.to_string(), words)?;
    }
    expect("statements with an effect", &s.effects(), &0)?;

    // The candidate's values are unique in themselves, and the live partition 3 has three times the same.
    let checks = json!([{"name": "key", "unique": ["value", "id"]}, {"name": "values", "unique": ["value"]},
        {"name": "size", "maxShrinkPercent": 0}, {"name": "filled", "notNull": ["value"]}]);
    s.env.publish(&usual(s, 4).with(json!({"checks": checks}))).await?;
    let object = s.blocked("CHECK_FAILED").await?;
    let counts: Vec<u64> =
        (0..4).map(|at| object["status"]["checks"][at]["count"].as_u64().unwrap_or(0)).collect();
    expect(&format!("what the checks found in {:#}", object["status"]), &counts, &vec![0, 5, 0, 0])
}

// proves: T-3, T-5
async fn publish_and_roll_back(s: &mut Stage) -> Result<()> {
    // A path without {uuid}, from which the twin's own path has to be derived.
    let fixed = format!("ReplicatedMergeTree('/clickhouse/tables/{}/orders', '{{replica}}')", s.database);
    create(s, TARGET, &fixed).await?;
    insert(s, 0, TARGET, &[1, 3], ("old", 3)).await?;
    create(s, SOURCE, SHARDED).await?;
    insert(s, 0, SOURCE, &[1, 2], ("new", 2)).await?;
    expect_rows(s, TARGET, BEFORE).await?;
    expect_rows(s, SOURCE, "1:new=2 2:new=2").await?;
    grant(s).await?;
    let (untouched, publication) =
        (unlisted_parts(s).await?, usual(s, 4).with(json!({"retain": {"seconds": 3600}})));
    let planned = crate::commands::cli::run_until(
        s.env.control_plane.kubeconfig(),
        &["plan", "-f", "-"],
        &publication.manifest().to_string(),
        0,
    )
    .await?;
    says(&printed(&planned), "REPLACE PARTITION ID '2' FROM")?;

    let object = succeeds(s, &publication).await?;
    expect_published(s, AFTER, 1).await?;
    s.expect_entries(0, 1, 1).await?;
    expect_rows(s, text(&object["status"]["retained"][0]["table"]), "1:old=3").await?;
    expect(
        "flaws of the receipt",
        &verified(s, &receipt(s, &s.name(), &[]).await?, true, 0).await?,
        &vec![],
    )?;
    says(&command(s, &["status", &s.name(), "-n", SPACE], "", 0).await?, "partitions 1, 2")?;

    let target = format!("{}.{TARGET}", s.database);
    says(&command(s, &["history", &target, "-n", SPACE], "", 0).await?, "(partitions 1, 2)")?;
    command(s, &["rollback", &target, "-n", SPACE, "--retain", "1s", "--timeout", "60s"], "", 0).await?;
    eventually(SOON, "the twin has expired", || async {
        let tables = s.tables_of(1).await?;
        Ok(Seen::when(tables.len() == 1 && s.slot().await?.phase == "COMPLETED", format!("{tables:?}")))
    })
    .await?;
    expect_published(s, BEFORE, 0).await?;

    let desk = Desk::new(s).await?;
    let query = "SELECT 200 + number AS id, 'built' AS value FROM numbers(5)";
    desk.run(
        s,
        &["--partition", "1", "--query", query],
        1,
        "rows for partition 2, which --partition does not list",
    )
    .await?;
    desk.run(s, &["--partition", "2", "--empty-partition", "1", "--query", query], 0, "Loaded 5 rows")
        .await?;
    expect_published(s, "2:built=5 3:old=3", 1).await?;
    expect("parts of the unlisted partition", &unlisted_parts(s).await?, &untouched)
}

// proves: T-3, T-5
async fn longest_list(s: &mut Stage) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    let ids: Vec<String> = (0..256).map(|at| (20_260_000 + at).to_string()).collect();
    for (table, value) in [(TARGET, "old"), (SOURCE, "new")] {
        s.next_second_on_one_server().await?;
        cluster
            .create_table(db, table, &format!("({COLUMNS}) ENGINE = MergeTree PARTITION BY id ORDER BY id"))
            .await?;
        let insert = format!(
            "INSERT INTO {db}.{table} SETTINGS max_partitions_per_insert_block = 0 SELECT 20260000 + number, '{value}' FROM numbers(256)"
        );
        cluster.sql(0, &insert).await?;
    }
    grant(s).await?;
    let story = s.story().await?;
    succeeds(s, &usual(s, 256).with(json!({"partitions": ids, "retain": {"seconds": 3600}}))).await?;
    let halfway = |status: &Value| {
        status["phase"] == "Dispatching" && status.to_string().contains(" of 256 partitions are replaced")
    };
    expect("a status that was halfway", &story.statuses().iter().any(halfway), &true)?;
    let values = format!("SELECT value, count() FROM {db}.{TARGET} GROUP BY value");
    expect("rows", &cluster.rows(0, &values).await?.concat().join(" ").as_str(), &"new 256")?;

    let author = Author::new(s, SPACE).await?;
    let output = run(
        author.kubeconfig.as_ref(),
        &["rollback", &format!("{db}.{TARGET}"), "-n", SPACE, "--timeout", "3m"],
        "",
    )
    .await?;
    expect(&printed(&output), &output.status.code(), &Some(0))?;
    expect("rows", &cluster.rows(0, &values).await?.concat().join(" ").as_str(), &"old 256")
}

async fn roll_back(s: &Stage) -> Result<()> {
    let target = format!("{}.{TARGET}", s.database);
    command(s, &["rollback", &target, "-n", SPACE, "--timeout", "60s"], "", 0).await.map(drop)
}

fn retaining(s: &Stage, rows: u64) -> Publication {
    usual(s, rows).with(json!({"retain": {"seconds": 3600}}))
}
