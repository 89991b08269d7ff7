//! P-4, P-5: Distributed tables over the target, and what the commands show of a sharded cluster.

use crate::admission::busy::{says, succeeded};
use crate::case::{Case, case};
use crate::commands::cli::{run_until, text};
use crate::commands::doctor::grant_self_test;
use crate::looks::{CANDIDATE, TARGET};
use crate::shapes::{ONE_SERVER, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Hook, Rule};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering};

pub const CASES: &[Case] = &[
    case("distribution_guide_with_a_reader_and_screens", TWO_BY_TWO, |s| Box::pin(guide(s))),
    case("distribution_by_weights_and_negative_keys", TWO_BY_TWO, |s| Box::pin(weighted(s))),
    case("distribution_refusals", TWO_BY_TWO, |s| Box::pin(refusals(s))),
    case("distribution_doctor_on_shards", TWO_BY_TWO, |s| {
        Box::pin(doctor(s, "the same 2 shards with 4 replicas"))
    }),
    case("distribution_doctor_on_one_server", ONE_SERVER, |s| {
        Box::pin(doctor(s, "the cluster is one server"))
    }),
];

const GUIDE: &str = include_str!("../../../../docs/guides/shards.md");
const SAMPLE: &str = include_str!("../../../../config/samples/author-sharded.yaml");
const ADMISSIBLE: i32 = 0;
const BLOCKED: i32 = 1;

/// What a command prints, on one line. It runs again if a replica had yet to read a new entry of its log.
async fn command(s: &Stage, args: &[&str], stdin: &str, code: i32) -> Result<String> {
    let output = eventually(SOON, "a candidate that has converged", || async {
        let output = run_until(s.env.control_plane.kubeconfig(), args, stdin, code).await?;
        let shown = text(&output);
        Ok(if shown.contains("CANDIDATE_NOT_CONVERGED") { Seen::not_yet(shown) } else { Seen::Done(output) })
    });
    let output = output.await?;
    expect(&format!("exit code of\n{}", text(&output)), &output.status.code(), &Some(code))?;
    Ok(text(&output).split_whitespace().collect::<Vec<_>>().join(" "))
}

async fn plan(s: &Stage, publication: &Publication, code: i32) -> Result<String> {
    command(s, &["plan", "-f", "-"], &publication.manifest().to_string(), code).await
}

fn distributed_by(s: &Stage, table: &str) -> Publication {
    Publication { rows: json!({"min": 1}), ..s.publication(0) }
        .with(json!({"distributeBy": {"table": table}}))
}

fn names_every_member(s: &Stage, screen: &str) -> Result<()> {
    (0..s.env.cluster.members.len()).try_for_each(|member| says(screen, &[&s.member_name(member)]))
}

/// Runs the block of the guide that follows this marker.
async fn run_block(s: &Stage, marker: &str) -> Result<()> {
    let after = GUIDE.split_once(&format!("<!-- {marker} -->\n```sql")).context(marker.to_owned())?.1;
    let block = after.split("```").next().unwrap_or_default().replace("shop", &s.database);
    for statement in block.split(';').filter(|statement| !statement.trim().is_empty()) {
        s.env.cluster.sql(0, statement).await?;
    }
    Ok(())
}

async fn sync(s: &Stage, table: &str) -> Result<()> {
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.{table}", s.database)).await
}

// proves: P-4, P-5
async fn guide(s: &mut Stage) -> Result<()> {
    let (s, name) = (&*s, s.name());
    run_block(s, "tables").await?;
    run_block(s, "load").await?;
    sync(s, "orders__pub_20261130").await?;
    let manifest = SAMPLE
        .replace("database: shop", &format!("database: {}", s.database))
        .replace("orders-sharded-20261130", &name);
    let planned = command(s, &["plan", "-f", "-"], &manifest, ADMISSIBLE).await?;
    names_every_member(s, &planned)?;
    expect(&planned, &planned.matches(" healthy").count(), &4)?;
    let planned = command(s, &["plan", "-f", "-", "-o", "json"], &manifest, ADMISSIBLE).await?;
    let planned: Value = serde_json::from_str(&planned).context("plan -o json")?;
    let host = |member: usize| planned["members"][member]["host"].clone();
    let shards =
        json!([{"shard": 1, "hosts": [host(0), host(1)]}, {"shard": 2, "hosts": [host(2), host(3)]}]);
    expect("shards", &planned["shards"], &shards)?;

    let read = format!("SELECT count(), sum(id) FROM {}.orders_all", s.database);
    expect("before", &s.env.cluster.sql(3, &read).await?.trim(), &"0\t0")?;
    let done = AtomicBool::new(false);
    let reader = async {
        for member in (0..4).cycle().take_while(|_| !done.load(Ordering::SeqCst)) {
            s.env.cluster.sql(member, &read).await?;
        }
        Ok(())
    };
    let publisher = async {
        s.env.apply_yaml(&manifest).await?;
        succeeded(s).await.inspect(|_| done.store(true, Ordering::SeqCst))
    };
    let (object, ()) = futures::try_join!(publisher, reader)?;
    expect("after", &s.env.cluster.sql(3, &read).await?.trim(), &"1000\t499500")?;

    let cluster = s.env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    for list in [&object["status"]["replicas"], &cluster.unwrap_or_default()["status"]["members"]] {
        let places: Value =
            list.as_array().into_iter().flatten().map(|one| json!([one["shard"], one["replica"]])).collect();
        expect("shard and replica", &places, &json!([[1, 1], [1, 2], [2, 1], [2, 2]]))?;
    }
    let inspect = [
        "inspect",
        "--cluster",
        CLUSTER_OBJECT,
        "-n",
        PLATFORM,
        "--database",
        &s.database,
        "--target",
        TARGET,
    ];
    for args in [&["status", &name, "-n", SPACE][..], &["receipt", &name, "-n", SPACE], &inspect] {
        let screen = command(s, args, "", 0).await?;
        names_every_member(s, &screen)?;
        expect(&screen, &(screen.contains("(replica ") || screen.contains("another table")), &false)?;
    }
    Ok(())
}

async fn set_weights(s: &Stage, weights: [u32; 2]) -> Result<()> {
    let cluster = &s.env.cluster;
    let replica = |member: &usize| {
        let spec = &cluster.members[*member].spec;
        format!("<replica><host>{}</host><port>{}</port></replica>", spec.host, spec.tcp_port)
    };
    let shard = |(members, weight): (&Vec<usize>, u32)| {
        let replicas: String = members.iter().map(replica).collect();
        format!(
            "<shard><weight>{weight}</weight><internal_replication>true</internal_replication>{replicas}</shard>"
        )
    };
    let shards: String = cluster.shards().iter().zip(weights).map(shard).collect();
    let xml = format!(
        "<remote_servers><main replace=\"replace\"><secret>test</secret>{shards}</main></remote_servers>"
    );
    for member in &cluster.members {
        member.configure(&xml).await?;
    }
    Ok(())
}

/// Creates or replaces a Distributed table with the candidate's columns, on every member.
async fn distributed(s: &Stage, name: &str, cluster: &str, local: &str, key: &str) -> Result<()> {
    let db = &s.database;
    let engine = format!("Distributed('{cluster}', {db}, {local}, {key})");
    let create = format!("CREATE OR REPLACE TABLE {db}.{name} AS {db}.{CANDIDATE} ENGINE = {engine}");
    s.env.cluster.sql_everywhere(&create).await
}

/// Lets the Distributed engine place 200 rows by this key. Returns the ids on the first shard.
async fn reload(s: &Stage, key: &str) -> Result<BTreeSet<String>> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    for shard in cluster.shards() {
        cluster.sql(shard[0], &format!("TRUNCATE TABLE {db}.{CANDIDATE}")).await?;
    }
    distributed(s, "loader", "main", CANDIDATE, key).await?;
    let insert = format!(
        "INSERT INTO {db}.loader SETTINGS distributed_foreground_insert = 1, insert_deduplicate = 0 \
         SELECT number, toInt64(number) - 150 AS n, n * 99, n * 7777, n * 7777777777 + 1 FROM numbers(200)"
    );
    cluster.sql(0, &insert).await?;
    sync(s, CANDIDATE).await?;
    Ok(cluster.rows(0, &format!("SELECT id FROM {db}.{CANDIDATE}")).await?.concat().into_iter().collect())
}

// proves: P-5, D-1
async fn weighted(s: &mut Stage) -> Result<()> {
    set_weights(s, [1, 6]).await?;
    let (cluster, db) = (&s.env.cluster, &s.database);
    let columns = "id UInt64, i8 Int8, i16 Int16, i32 Int32, i64 Int64";
    let create =
        format!("CREATE TABLE {db}.{CANDIDATE} ON CLUSTER main ({columns}) ENGINE = {SHARDED} ORDER BY id");
    cluster.sql(0, &create).await?;
    let publication = distributed_by(s, "orders_all");
    let mut right = BTreeSet::new();
    for key in ["i8", "i32 + id", "i64", "javaHash(toString(i8)) * -1", "i16"] {
        distributed(s, "orders_all", "{cluster}", TARGET, key).await?;
        right = reload(s, key).await?;
        plan(s, &publication, ADMISSIBLE).await?;
    }

    // A loader that takes the mathematical remainder puts negative keys elsewhere than the engine does.
    let wrong = reload(s, "positiveModulo(i16, 7)").await?;
    let (first, second) = (wrong.difference(&right).count(), right.difference(&wrong).count());
    let on_first = format!("{first} of {} rows of the candidate on {}", wrong.len(), s.member_name(0));
    let on_second =
        format!("{second} of {} rows of the candidate on {}", 200 - wrong.len(), s.member_name(2));
    let planned = plan(s, &publication, BLOCKED).await?;
    says(&planned, &["CANDIDATE_INVALID (P-5)", &on_first, &on_second])?;
    s.env.publish(&publication).await?;
    says(&s.blocked("CANDIDATE_INVALID").await?["status"]["error"].to_string(), &[&on_first, "P-5"])?;
    expect("statements with an effect", &s.effects(), &0)?;

    // One row arrives on the wrong shard after the scan.
    reload(s, "i16").await?;
    let (members, table) =
        ([cluster.member(0)?.client(), cluster.member(1)?.client()], format!("{db}.{CANDIDATE}"));
    let hook = Hook::new(move |_| {
        let ([one, other], table) = (members.clone(), table.clone());
        async move {
            one.sql(&format!("INSERT INTO {table} VALUES (999, 1, 1, 1, 1)")).await?;
            other.sql(&format!("SYSTEM SYNC REPLICA {table}")).await.map(|_| ready(Ok(())))
        }
    });
    s.env.rule(Rule::new(Fault::Around(hook)).mutations().containing("'PREPARED'"))?;
    s.nudge().await?;
    let late = format!("distributeBy: 1 of {} rows", right.len() + 1);
    s.status(&late, |object| object["status"]["error"].to_string().contains(&late)).await?;
    expect("RENAME entries", &s.entries("RENAME").await?, &0)?;

    reload(s, "i16").await?;
    s.nudge().await?;
    s.status("Succeeded", |object| object["status"]["outcome"] == "Succeeded").await?;
    s.published_by_shard(&[right.len() as u64, 200 - right.len() as u64]).await?;
    for member in &cluster.members {
        member.configure("").await?;
    }
    Ok(())
}

// proves: P-4, P-5
async fn refusals(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    let (cluster, db) = (&s.env.cluster, &s.database);
    for (name, on, local, key, why) in [
        ("random", "main", TARGET, "rand()", "calls rand, which is not deterministic"),
        (
            "sleepy",
            "main",
            TARGET,
            "id + sleep(0)",
            "calls sleep, which is not one of the supported functions",
        ),
        ("elsewhere", "again", TARGET, "id", "uses the cluster again, not main"),
        ("loader", "main", CANDIDATE, "id", "orders__pub_1, not over the target"),
    ] {
        distributed(s, name, on, local, key).await?;
        let planned = plan(s, &distributed_by(s, name), BLOCKED).await?;
        says(&planned, &["TARGET_INVALID (P-5)", why, &s.member_name(0), "docs/guides/shards.md"])?;
    }

    cluster.create_distributed(db, "orders_all", TARGET, "id").await?;
    cluster.sharded_with_rows(db, "orders_all__pub_1", &[3, 4], 0).await?;
    s.env.publish(&Publication::new(SPACE, &s.name(), db, "orders_all", 7)).await?;
    let error = s.blocked("TARGET_INVALID").await?["status"]["error"].to_string();
    says(&error, &[&format!("orders_all is a Distributed table over {db}.orders"), "P-4", "local table"])?;

    let narrow =
        format!("CREATE TABLE {db}.orders__pub_2 ON CLUSTER main (id UInt64) ENGINE = {SHARDED} ORDER BY id");
    cluster.sql(0, &narrow).await?;
    let empty = s.publication(0).candidate("orders__pub_2");
    let planned = plan(s, &Publication { name: "narrow".into(), ..empty }, BLOCKED).await?;
    let dependent = format!(
        "Distributed table {db}.orders_all reads orders and would break (the candidate drops or changes column value)"
    );
    says(&planned, &["DEPENDENTS_PRESENT (P-4)", &dependent, &s.member_name(3)])?;
    expect("statements with an effect", &s.effects(), &0)?;
    expect(
        "rows that readers see",
        &cluster.sql(0, &format!("SELECT count(value) FROM {db}.orders_all")).await?.trim(),
        &"3",
    )
}

// proves: P-1
async fn doctor(s: &mut Stage, topology: &str) -> Result<()> {
    grant_self_test(s).await?;
    let arguments = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "--self-test", "--verbose"];
    let screen = command(s, &arguments, "", 0).await?;
    names_every_member(s, &screen)?;
    says(
        &screen,
        &["Healthy: ", topology, "every replica has the tables swapped", "were dropped on every replica"],
    )
}
