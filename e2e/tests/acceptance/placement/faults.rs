//! Transitions whose operator or server dies, and replicas that are rebuilt or lost.

use super::load::{Load, ROWS};
use crate::looks::{TARGET, text, truth};
use crate::recovery::verdicts::{applied, settled, verdicts};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Outcome, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

/// The statements of a move, with whether each goes to the new holder.
const STEPS: [(StatementKind, &str, bool); 7] = [
    (StatementKind::Create, "__staging_", true),
    (StatementKind::Other, "__staging_", true),
    (StatementKind::Rename, "__staging_", true),
    (StatementKind::Create, "__guard_", false),
    (StatementKind::Rename, "__guard_", false),
    (StatementKind::Drop, "__spent_", false),
    (StatementKind::Drop, "__surplus_", false),
];
/// The writes of the record in a move, at least.
const WRITES: usize = 7;

/// The holders of the nth transition: the pin goes round, and the last one is back on all three.
fn holders(nth: usize, of: usize) -> Vec<usize> {
    if nth + 1 == of { vec![0, 1, 2] } else { vec![nth % 3] }
}

// proves: V-2, V-3
pub async fn operator_killed(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    let load = Load::start(s);
    let statement = |fault: Fault, at: usize| s.fault(fault, STEPS[at].0).containing(STEPS[at].1);
    let mut rules: Vec<Rule> = vec![statement(Fault::HoldAnswer, 4)];
    rules.extend((1..=WRITES).map(|nth| s.fault(Fault::HoldAnswer, StatementKind::Update).nth(nth)));
    for fault in [Fault::HoldRequest, Fault::HoldAnswer] {
        rules.extend((0..STEPS.len()).map(|at| statement(fault.clone(), at)));
    }
    rules.push(statement(Fault::HoldAnswer, 0));
    let (count, mut held) = (rules.len(), Vec::new());
    for (nth, rule) in rules.into_iter().enumerate() {
        let what = format!("{rule:?}");
        let rule = s.env.rule(rule)?;
        s.pin(&holders(nth, count)).await?;
        rule.reached(1, SOON).await?;
        s.env.operator(0)?.kill9().await?;
        s.env.operator(0)?.restart().await?;
        s.placed_on(&holders(nth, count)).await.map_err(|error| Error::other(what, error))?;
        held.push(rule);
    }
    // What the dead operators sent arrives only now, when every replica is wanted again.
    held.iter().for_each(publication_e2e::proxy::Installed::release);
    eventually(SOON, "the late statements arrive", || async {
        let is_open = |record: &publication_e2e::proxy::Record| record.outcome == Outcome::InFlight;
        Ok(Seen::when(!s.env.records().iter().any(is_open), "on their way"))
    })
    .await?;
    s.place(&json!({"replication": 3})).await?;
    s.placed_on(&[0, 1, 2]).await?;
    load.judge(s, &[0, 1, 2]).await
}

// proves: V-2, V-3
pub async fn server_killed(s: &mut Stage) -> Result<()> {
    const FETCHES: &str = "SELECT type, new_part_name, num_tries, postpone_reason, last_exception FROM system.replication_queue \
                           ORDER BY create_time LIMIT 5 FORMAT Values";
    s.cold_table().await?;
    let load = Load::start(s);
    // Three copies become one, the pin moves at each step, the source of a new replica dies, and one copy becomes three.
    let mut steps = vec![STEPS[4]];
    steps.extend(STEPS);
    steps.extend([(StatementKind::Create, "__staging_", false), STEPS[0]]);
    for (nth, (kind, name, at_new)) in steps.iter().copied().enumerate() {
        let rule = s.env.rule(s.fault(Fault::HoldAnswer, kind).containing(name))?;
        s.pin(&holders(nth, steps.len())).await?;
        rule.reached(1, SOON).await?;
        let victim = if at_new { nth % 3 } else { (nth + 2) % 3 };
        s.env.kill_member(victim).await?;
        rule.release();
        s.env.restart_member(victim).await?;
        if let Err(error) = s.placed_on(&holders(nth, steps.len())).await {
            let fetches = s.env.cluster.sql(victim, FETCHES).await?;
            return Err(Error::other(
                format!("member {victim} killed at {kind:?} {name}, with {fetches}"),
                error,
            ));
        }
    }
    load.judge(s, &[0, 1, 2]).await
}

/// Three copies become one and one becomes three, until the operator or the statement's server has died at each step of either.
// proves: V-2, V-3
pub async fn killed_while_the_count_changes(s: &mut Stage, kills_server: bool) -> Result<()> {
    s.cold_table().await?;
    let load = Load::start(s);
    let (adding, removing): (Vec<_>, Vec<_>) = STEPS.into_iter().partition(|step| step.2);
    let (one, three): (&[usize], &[usize]) = (&[0], &[0, 1, 2]);
    let rounds = removing.into_iter().zip(adding.into_iter().cycle());
    for (holders, (kind, name, _)) in rounds.flat_map(|(remove, add)| [(one, remove), (three, add)]) {
        let rule = s.env.rule(s.fault(Fault::HoldAnswer, kind).containing(name))?;
        s.pin(holders).await?;
        rule.reached(1, SOON).await?;
        if kills_server {
            let victim = s.requests(kind).iter().rfind(|request| request.fault.is_some()).unwrap().member;
            s.env.kill_member(victim).await?;
            rule.release();
            s.env.restart_member(victim).await?;
        } else {
            s.env.operator(0)?.kill9().await?;
            rule.release();
            s.env.operator(0)?.restart().await?;
        }
        let what = format!("on the way to {holders:?}, killed at {kind:?} {name}");
        s.placed_on(holders).await.map_err(|error| Error::other(what, error))?;
    }
    load.judge(s, three).await
}

/// The new holder has a part on disk that Keeper does not list for it, as after a crash while it committed its first fetch.
// proves: V-2
pub async fn unloadable(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    s.pin(&[0]).await?;
    s.placed_on(&[0]).await?;
    let rename = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Rename).containing("__staging_"))?;
    s.pin(&[0, 1]).await?;
    rename.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    let own = format!("SELECT replica_path FROM system.replicas WHERE database = '{}'", s.database);
    let replica = s.env.cluster.sql(1, &own).await?;
    s.env.kill_member(1).await?;
    s.env.keeper().forget_parts(replica.trim()).await?;
    s.env.restart_member(1).await?;
    let state = format!("SELECT is_readonly FROM system.replicas WHERE database = '{}'", s.database);
    expect("read-only", &s.env.cluster.sql(1, &state).await?.trim(), &"1")?;
    s.env.operator(0)?.restart().await?;
    s.placed_on(&[0, 1]).await?;
    let count = s.env.cluster.sql(1, &format!("SELECT count() FROM {}.{TARGET}", s.database)).await?;
    expect("rows", &count.trim(), &ROWS.to_string().as_str())
}

// proves: V-3
pub async fn last_copies(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    let (name, table) = (s.name(), format!("{}.{TARGET}", s.database));
    let (cluster, view) = (&s.env.cluster, format!("{}.feed", s.database));
    cluster.sql(2, &format!("CREATE TABLE {table}_in (id UInt64, value String) ENGINE = Null")).await?;
    let reads = format!("CREATE MATERIALIZED VIEW {view}_out ENGINE = Null AS SELECT * FROM {table}");
    cluster.sql(2, &reads).await?;
    s.pin(&[0, 1]).await?;
    s.placement_says(&name, "PLACEMENT_BLOCKED", "feed_out reads from it there").await?;
    cluster
        .sql(2, &format!("CREATE MATERIALIZED VIEW {view} TO {table} AS SELECT * FROM {table}_in"))
        .await?;
    cluster.sql(2, &format!("DROP VIEW {view}_out SYNC")).await?;
    s.poke_placement().await?;
    s.placement_says(&name, "PLACEMENT_BLOCKED", "feed writes to it").await?;

    // An insert that began under the live name commits after the rename, and one holder cannot fetch it.
    let writer = cluster.member(2)?.client();
    let slow = format!(
        "INSERT INTO {table} SELECT {ROWS} + sleepEachRow(1), 'slow' FROM numbers(8) SETTINGS max_block_size = 1"
    );
    let insert = tokio::spawn(async move { writer.sql_with(&slow, &[("query_id", "slow")]).await });
    eventually(SOON, "the insert runs", || async {
        let running = "SELECT count() FROM system.processes WHERE query_id = 'slow' AND read_rows > 0";
        Ok(Seen::when(cluster.sql(2, running).await?.trim() == "1", "not yet"))
    })
    .await?;
    cluster.sql(1, &format!("SYSTEM STOP FETCHES {table}")).await?;
    cluster.sql(2, &format!("DROP VIEW {view}")).await?;
    s.poke_placement().await?;
    insert.await.unwrap()?;
    let waits = |object: &Value| {
        let said = object["status"]["conditions"].to_string();
        said.contains("has yet to fetch") || said.contains("catching up")
    };
    s.placement_is(&name, "a holder lacks a part", waits).await?;
    cluster.catch_up(1, &s.database, TARGET).await?;
    s.placed_on(&[0, 1]).await?;
    expect("rows", &cluster.sql(1, &format!("SELECT count() FROM {table}")).await?.trim(), &"50008")?;

    // A new replica does not get what was detached before it joined.
    cluster.sql(0, &format!("ALTER TABLE {table} DETACH PARTITION tuple() SETTINGS alter_sync = 2")).await?;
    s.pin(&[2]).await?;
    s.placement_says(&name, "PLACEMENT_BLOCKED", "no holder has its detached part").await.map(|_| ())
}

// proves: V-2, J-4
pub async fn rebuilt(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.cold_table().await?;
    s.pin(&[0, 1]).await?;
    s.placed_on(&[0, 1]).await?;
    let control =
        s.env.cluster.sql(0, "SHOW CREATE TABLE publication.publication_authority FORMAT TSVRaw").await?;
    s.env.cluster.replace_disk(1).await?;
    s.env.cluster.reset_publisher().await?;
    s.env.cluster.create_database("publication").await?;
    s.env.cluster.create_database(&s.database).await?;
    s.env.cluster.sql(1, &control).await?;
    s.allow_placement().await?;
    applied(s, "rebound-cluster").await?;
    eventually(SOON, "the rebuilt replica serves the table", || async {
        Ok(Seen::when(s.env.cluster.generation(1, &s.database, TARGET).await?.is_some(), "absent"))
    })
    .await?;
    let count = s.env.cluster.sql(1, &format!("SELECT count() FROM {}.{TARGET}", s.database)).await?;
    expect("rows", &count.trim(), &ROWS.to_string().as_str())?;
    s.placed_on(&[0, 1]).await.map(|_| ())
}

// proves: V-2, V-3
pub async fn lost(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.cold_table().await?;
    let name = s.name();
    s.pin(&[1, 2]).await?;
    s.placed_on(&[1, 2]).await?;
    s.env.kill_member(2).await?;

    let all = s.env.cluster.spec.members.clone();
    list_replicas(s, &all[..2]).await?;
    let (kind, message) = rebound(s).await?;
    expect(&message, &(kind.as_str(), message.contains("is pinned to")), &("Refused", true))?;
    list_replicas(s, &all).await?;

    s.pin(&[0, 1]).await?;
    let holders = s.endpoints(&[0, 1]);
    let waits = |object: &Value| {
        object["status"]["holders"] == holders && object["status"]["evidenceDigest"].is_string()
    };
    let status = s.placement_is(&name, "the lost holder keeps it open", waits).await?["status"].clone();
    expect("transition", &status["transition"], &json!(true))?;
    let spec = json!({
        "clusterRef": {"name": CLUSTER_OBJECT}, "database": s.database, "target": TARGET, "decision": "PlacementFinalized",
        "operationId": text(&status["operationId"]), "evidenceDigest": text(&status["evidenceDigest"]), "reason": "its disk died",
    });
    let metadata = json!({"name": name, "namespace": PLATFORM});
    s.env.apply(&json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": "PublicationVerdict", "metadata": metadata, "spec": spec})).await?;
    s.placement_is(&name, "finalized", |object| truth(object, "Ready") == Some("True")).await?;
    let replicas = format!("SELECT total_replicas FROM system.replicas WHERE database = '{}'", s.database);
    expect("replicas in Keeper", &s.env.cluster.sql(0, &replicas).await?.trim(), &"2")?;
    s.env.control_plane.delete(Kind::Verdict, PLATFORM, &name).await?;

    list_replicas(s, &all[..2]).await?;
    let (kind, message) = rebound(s).await?;
    expect(&message, &kind.as_str(), &"Applied")
}

/// Makes `remote_servers` and the PublicationCluster list the first so many replicas.
async fn list_replicas(s: &mut Stage, members: &[publication_e2e::cluster::MemberSpec]) -> Result<()> {
    s.env.cluster.respec(|spec| spec.members = members.to_vec())?;
    for member in 0..2 {
        s.env.cluster.sql(member, "SYSTEM RELOAD CONFIG").await?;
    }
    s.platform(|cluster| cluster["spec"]["members"].as_array_mut().unwrap().truncate(members.len())).await
}

/// The condition and the message with which a Rebound of the cluster ends.
async fn rebound(s: &Stage) -> Result<(String, String)> {
    let before = verdicts(s).await?;
    s.run_sh("rebound-cluster", &[]).await?;
    let name = verdicts(s).await?.into_iter().find(|name| !before.contains(name)).unwrap();
    settled(s, &name).await.map(|(kind, _, message)| (kind, message))
}
