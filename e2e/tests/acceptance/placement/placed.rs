//! V-4: publications of a table that only some of three replicas hold. Tables are told apart by their rows.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text as printed};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, TARGET, text, truth};
use crate::publish::desk::{Desk, rows};
use crate::sets::kind::ended;
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("placed_publish_move_and_roll_back", 3, |s| Box::pin(publish_and_roll_back(s))).by_default(),
    case("placed_query_and_drift", 3, |s| Box::pin(query_and_drift(s))),
    case("placed_in_a_set_and_repaired", 3, |s| Box::pin(in_a_set(s))).dropping(),
    case("placed_reclaim_outlives_its_publication", 3, |s| Box::pin(reclaim_outlives(s))),
    case("placed_candidate_is_dropped_during_its_reclaim", 3, |s| Box::pin(dropped_in_reclaim(s))),
    case("placed_roll_back_after_the_return_to_every_replica", 3, |s| Box::pin(back_everywhere(s))),
    case("placed_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s))),
];

/// A table of 3 rows on these members, and a Distributed table over it on all.
async fn placed(s: &mut Stage, holders: &[usize]) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    s.env.cluster.create_distributed(&s.database, "readers", TARGET, "id").await?;
    s.allow_placement().await?;
    s.pin(holders).await?;
    s.placed_on(holders).await.map(drop)
}

/// On each member: the rows of the target, then those of each table that was made for it.
async fn rows_by_member(s: &Stage) -> Result<Vec<Vec<u64>>> {
    let query = format!(
        "SELECT total_rows FROM system.tables WHERE database = '{}' AND startsWith(name, '{TARGET}') \
         ORDER BY name != '{TARGET}', total_rows",
        s.database
    );
    let mut all = Vec::new();
    for member in &s.env.cluster.members {
        let counts = member.rows(&query).await?.concat();
        all.push(counts.iter().map(|count| count.parse().unwrap_or(u64::MAX)).collect());
    }
    Ok(all)
}

/// Also: every member serves `live` rows through the Distributed table.
async fn expect_rows(s: &Stage, wanted: [&[u64]; 3], live: u64) -> Result<()> {
    expect("rows by member", &rows_by_member(s).await?, &wanted.map(<[u64]>::to_vec).to_vec())?;
    expect("rows for readers", &s.env.cluster.counts(&s.database, "readers").await?, &vec![live; 3])
}

/// Runs a command, and expects this exit code and these words.
async fn command(s: &Stage, args: &[&str], stdin: &str, code: i32, words: &[&str]) -> Result<String> {
    let output = run_until(s.env.control_plane.kubeconfig(), args, stdin, code).await?;
    let said = printed(&output);
    let flat = said.split_whitespace().collect::<Vec<_>>().join(" ");
    let missing: Vec<&&str> = words.iter().filter(|words| !flat.contains(**words)).collect();
    expect(&format!("{args:?}:\n{said}"), &(output.status.code(), missing), &(Some(code), Vec::new()))?;
    Ok(said)
}

async fn plan(s: &Stage, manifest: &Value, code: i32, words: &[&str]) -> Result<String> {
    command(s, &["plan", "-f", "-"], &manifest.to_string(), code, words).await
}

async fn inspect(s: &Stage, words: &[&str]) -> Result<String> {
    let args = [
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
    command(s, &args, "", 0, words).await
}

// proves: V-4, R-5, R-6
async fn publish_and_roll_back(s: &mut Stage) -> Result<()> {
    placed(s, &[0, 1]).await?;
    let (name, third) = (s.name(), s.member_name(2));
    s.tables(false, 5).await?;
    let more = json!({"retain": {"seconds": 86_400}, "checks": [{"name": "key", "unique": ["id"]}]});
    let publication = s.publication(5).with(more);
    let reclaims = format!("reclaims its copy on {third}");
    plan(s, &publication.manifest(), 0, &[&reclaims, "EXCHANGE TABLES"]).await?;
    s.env.publish(&publication).await?;
    let object = s.env.wait_outcome(SPACE, &name, "Succeeded", SOON).await?;
    expect_rows(s, [&[5, 3], &[5, 3], &[]], 5).await?;
    expect("replicas", &text(&object["status"]["replicasCommitted"]), &"2/2")?;
    s.expect_entries(1, 1, 0).await?;
    verified(s, &receipt(s, &name, &[]).await?, true, 0).await?;
    let inspected = inspect(s, &[&format!("{third}: not a holder")]).await?;
    expect(&inspected, &inspected.contains("inventory now"), &false)?;

    let moved = json!({"members": s.endpoints(&[2]), "reclaim": "Manual"});
    let steps = ["CREATE TABLE", "SYSTEM SYNC REPLICA", "RENAME TABLE", "reclaim`", "DROP TABLE"];
    plan(s, &s.placement(&name, &moved), 0, &steps).await?;
    plan(s, &s.placement(&name, &json!({"members": ["nowhere:9000"]})), 1, &["is not a replica"]).await?;
    plan(s, &s.placement(&name, &json!({"replicas": 1})), 1, &["spec.replicas: unknown field"]).await?;
    plan(s, &s.placement("second", &moved), 1, &["already places it"]).await?;
    s.env.apply(&s.placement("second", &moved)).await?;
    plan(s, &s.placement(&name, &moved), 0, &steps).await?;
    s.env.control_plane.delete(Kind::Placement, PLATFORM, "second").await?;
    s.place(&moved).await?;
    let watch = ["status", &format!("tpl/{name}"), "-n", PLATFORM, "--watch"];
    command(s, &watch, "", 0, &["surplus; serves the table until it is reclaimed"]).await?;
    command(s, &["reclaim", &name, "-n", PLATFORM], "", 1, &["Pass --yes"]).await?;
    expect_rows(s, [&[5, 3], &[5, 3], &[5]], 5).await?;
    command(s, &["reclaim", &name, "-n", PLATFORM, "--yes"], "", 0, &["No surplus copy is left"]).await?;
    expect_rows(s, [&[3], &[3], &[5]], 5).await?;
    command(s, &["status", &name, "-n", PLATFORM], "", 0, &["holder", "transition none"]).await?;
    inspect(s, &[&format!("{}: not a holder", s.member_name(0))]).await?;

    // The retained table is on the former holders only.
    command(s, &["rollback", TARGET, "-n", SPACE, "--retain", "1s", "--timeout", "60s"], "", 0, &[]).await?;
    eventually(SOON, "the replaced table has expired", || async {
        let found = rows_by_member(s).await?;
        Ok(Seen::when(found == [vec![], vec![], vec![3]], format!("{found:?}")))
    })
    .await?;
    expect_rows(s, [&[], &[], &[3]], 3).await
}

async fn drifted(s: &Stage, status: &str) -> Result<String> {
    let found = |cluster: &Value| {
        let message = text(&condition(cluster, "Drifted")?["message"]).to_owned();
        (truth(cluster, "Drifted") == Some(status)).then_some(message)
    };
    s.env
        .wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, &format!("Drifted is {status}"), found)
        .await
}

// proves: V-4, R-7
async fn query_and_drift(s: &mut Stage) -> Result<()> {
    placed(s, &[0, 2]).await?;
    let (database, desk) = (s.database.clone(), Desk::new(s).await?);
    desk.run(s, &["--query", &rows(7), "--replicas-agree"], 0, "built on the other servers only").await?;
    expect_rows(s, [&[7, 3], &[], &[7, 3]], 7).await?;
    let was_there = format!(
        "SELECT count() FROM system.query_log WHERE type = 'QueryFinish' AND query_kind = 'Create' \
         AND query LIKE '%{database}%{TARGET}\\_\\_pub%'"
    );
    s.env.cluster.sql(1, "SYSTEM FLUSH LOGS").await?;
    expect("candidates created on the other member", &s.env.cluster.sql(1, &was_there).await?.trim(), &"0")?;

    s.platform(|cluster| {
        cluster["spec"]["driftCheckSeconds"] = 1.into();
        cluster["spec"]["access"][0]["databases"] = json!([{"name": database}]);
    })
    .await?;
    drifted(s, "False").await?;
    // Without the object, the record still has the placement, and nothing brings a lost copy back.
    s.env.control_plane.delete(Kind::Placement, PLATFORM, &s.name()).await?;
    s.env.control_plane.wait_gone(Kind::Placement, PLATFORM, &s.name(), SOON).await?;
    s.env.cluster.sql(2, &format!("RENAME TABLE {database}.{TARGET} TO {database}.away")).await?;
    let holder = s.endpoints(&[2]);
    expect(
        "drift",
        &drifted(s, "True").await?,
        &format!("{database}.{TARGET} is missing on {}", text(&holder[0])),
    )?;
    desk.may_view_the_platform(s).await?;
    desk.run(s, &["--query", &rows(8)], 1, "Create it there").await?;
    s.env.cluster.sql(2, &format!("RENAME TABLE {database}.away TO {database}.{TARGET}")).await?;
    drifted(s, "False").await?;

    s.env.cluster.sql(1, &format!("CREATE TABLE {database}.{TARGET} (id UInt64) ENGINE = Log")).await?;
    s.tables(false, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    let object = s.blocked("TARGET_INVALID").await?;
    let message = text(&object["status"]["error"]["message"]);
    expect(message, &message.contains(&format!("has a copy on {}", s.member_name(1))), &true)?;
    expect("copies of the candidate", &s.env.cluster.counts(&database, CANDIDATE).await?, &vec![5; 3])
}

/// A set finishes a partial swap by itself.
// proves: V-4, S-4, Q-3
async fn in_a_set(s: &mut Stage) -> Result<()> {
    placed(s, &[1, 2]).await?;
    s.tables(false, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "items__pub_1", 5, 100).await?;
    let table = |target: &str, rows| Publication::new(SPACE, "", &s.database, target, rows);
    s.env.apply(&manifests::set(&s.database, &[table(TARGET, 5), table("items", 5)])).await?;
    ended(s, &s.database, "Succeeded").await?;
    expect_rows(s, [&[], &[5], &[5]], 5).await?;
    expect("rows of the other table", &s.env.cluster.counts(&s.database, "items").await?, &vec![5; 3])?;

    let (name, second) = (format!("{}-2", s.database), table(TARGET, 6).candidate("orders__pub_2"));
    s.env.cluster.table_with_rows(&s.database, &second.candidate, 6, 100).await?;
    s.env.fail_next(StatementKind::Exchange, &[2])?;
    s.env.apply(&manifests::set(&name, &[second])).await?;
    ended(s, &name, "Succeeded").await?;
    let own =
        s.env.slots().await?.into_iter().filter(|slot| slot.payload["names"]["database"] == *s.database);
    expect("records with a repair", &own.filter(|slot| slot.payload["repair"].is_object()).count(), &1)?;
    expect_rows(s, [&[], &[6], &[6]], 6).await
}

/// No TablePlacement and no publication is left that could finish the reclaim of the candidate's third copy.
async fn abandon_reclaim(s: &mut Stage) -> Result<()> {
    placed(s, &[0, 1]).await?;
    let name = s.name();
    s.env.control_plane.delete(Kind::Placement, PLATFORM, &name).await?;
    s.env.control_plane.wait_gone(Kind::Placement, PLATFORM, &name, SOON).await?;
    s.tables(false, 5).await?;
    let cut =
        s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Drop).containing("__surplus_").lasting())?;
    s.env.publish(&s.publication(5)).await?;
    cut.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    s.env.control_plane.forget_publications().await?;
    cut.remove();
    s.env.operator(0)?.restart().await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"COMMITTED")?;
    s.expect_entries(0, 0, 0).await
}

// proves: V-4, V-3
async fn reclaim_outlives(s: &mut Stage) -> Result<()> {
    abandon_reclaim(s).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_rows(s, [&[5, 3], &[5, 3], &[]], 5).await
}

// proves: V-4
async fn dropped_in_reclaim(s: &mut Stage) -> Result<()> {
    abandon_reclaim(s).await?;
    for member in 0..3 {
        for name in s.tables_of(member).await?.keys().filter(|name| name.starts_with("orders__")) {
            s.env.cluster.sql(member, &format!("DROP TABLE {}.{name} SYNC", s.database)).await?;
        }
    }
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 6, 100).await?;
    s.env.publish(&s.publication(6).candidate("orders__pub_2")).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_rows(s, [&[6, 3], &[6, 3], &[]], 6).await
}

/// The record has no placement any more, and the retained table is on one replica.
// proves: V-4, R-6
async fn back_everywhere(s: &mut Stage) -> Result<()> {
    placed(s, &[1]).await?;
    s.tables(false, 5).await?;
    s.env.publish(&s.publication(5).with(json!({"retain": {"seconds": 86_400}}))).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.place(&json!({"replication": 3})).await?;
    s.placed_on(&[0, 1, 2]).await?;
    command(s, &["rollback", TARGET, "-n", SPACE, "--timeout", "60s"], "", 0, &[]).await?;
    expect_rows(s, [&[3, 5]; 3], 3).await
}

// proves: V-4, P-5
async fn on_shards(s: &mut Stage) -> Result<()> {
    s.env.cluster.sharded_with_rows(&s.database, TARGET, &[3, 4], 0).await?;
    s.env.cluster.create_distributed(&s.database, "readers", TARGET, "id").await?;
    s.allow_placement().await?;
    s.pin(&[0, 3]).await?;
    s.placed_on(&[0, 3]).await?;
    let desk = Desk::new(s).await?;
    desk.run(s, &["--query", &rows(9), "--unique", "id", "--distribute-by", "readers"], 0, "Succeeded")
        .await?;
    expect("rows by member", &rows_by_member(s).await?, &vec![vec![5, 3], vec![], vec![], vec![4, 4]])?;
    let insert =
        format!("INSERT INTO {}.readers SETTINGS prefer_localhost_replica = 0 {}", s.database, rows(4));
    s.env.cluster.sql(1, &insert).await?;
    s.env.cluster.sql(1, &format!("SYSTEM FLUSH DISTRIBUTED {}.readers", s.database)).await?;
    expect("rows for readers", &s.env.cluster.counts(&s.database, "readers").await?, &vec![13; 4])
}
