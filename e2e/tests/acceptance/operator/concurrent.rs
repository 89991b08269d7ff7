//! Two operators at once.

use crate::case::{Case, case};
use crate::looks::{passes, truth};
use crate::stage::{SOON, SPACE, Stage, expect};
use futures::StreamExt;
use publication_e2e::error::Context;
use publication_e2e::evidence::{check_one_shot, dispatches};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition, merge};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Record, Rule, StatementKind};
use publication_e2e::{Environment, Error, Options, Result};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub const CASES: &[Case] = &[
    case("two_operators_one_object", 2, |s| Box::pin(two_operators_one_object(s)))
        .by_default()
        .on_foreign_servers()
        .dropping(),
    case("two_operators_meet_at_the_cas", 2, |s| Box::pin(two_operators_meet_at_the_cas(s))),
    case("two_operators_two_objects", 2, |s| Box::pin(two_operators_two_objects(s))).dropping(),
    case("two_operators_bootstrap", 2, |s| Box::pin(two_operators_bootstrap(s))),
    case("two_operators_one_set", 2, |s| Box::pin(two_operators_one_set(s))),
    case("cluster_and_publication_applied_together", 2, |s| Box::pin(applied_together(s))),
    case("a_lagging_operator_takes_nothing_back", 2, |s| Box::pin(a_lagging_operator_takes_nothing_back(s))),
];

// proves: C-3, C-6, C-8, D-2, K28, S05
async fn two_operators_one_object(s: &mut Stage) -> Result<()> {
    const ROUNDS: u64 = 5;
    s.tables(true, 0).await?;
    s.env.start_operator().await?;
    let before = (passes(&s.env.operators[..1]).await?, passes(&s.env.operators[1..]).await?);
    for round in 1..=ROUNDS {
        let candidate = format!("orders__pub_round{round}");
        s.env.cluster.table_with_rows(&s.database, &candidate, round, 100).await?;
        let mut publication = s.publication(round).candidate(&candidate);
        publication.name = format!("{}-{round}", publication.name);
        s.env.publish(&publication).await?;
        s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
        let counts = s.env.cluster.counts(&s.database, "orders").await?;
        expect("rows of the target by member", &counts, &vec![round; 2])?;
        expect(
            "EXCHANGE entries in Keeper",
            &s.entries("EXCHANGE").await?,
            &usize::try_from(round).unwrap(),
        )?;
    }
    let records = s.env.records();
    check_one_shot(&records)?;
    let sent = dispatches(&records, Some(StatementKind::Exchange)).len();
    expect("EXCHANGE statements sent", &sent, &usize::try_from(ROUNDS).unwrap())?;
    expect("EXCHANGE executed by member", &s.executed("EXCHANGE").await?, &vec![sent; 2])?;
    // Both took part, and each version that a dispatch was taken from moved once, whoever asked for it.
    let after = (passes(&s.env.operators[..1]).await?, passes(&s.env.operators[1..]).await?);
    let took_part = (after.0 > before.0, after.1 > before.1);
    expect(&format!("passes of each: {before:?}, then {after:?}"), &took_part, &(true, true))?;
    let moved: BTreeSet<_> = s.cas_requests("DISPATCHING").iter().map(expected_version).collect();
    expect("versions that a dispatching CAS moved", &moved.len(), &sent)?;
    expect("a dispatching CAS without a version", &moved.contains(&None), &false)
}

// proves: S-2
async fn two_operators_one_set(s: &mut Stage) -> Result<()> {
    s.env.start_operator().await?;
    for _ in 0..3 {
        s.fresh_database().await?;
        s.env.apply(&crate::sets::kind::built(s).await?).await?;
        let outcome = |set: &Value| set["status"]["outcome"].as_str().map(str::to_owned);
        let first = s.env.wait_for(Kind::Set, SPACE, &s.database, 3 * SOON, "an outcome", outcome).await?;
        expect("the first outcome", &first.as_str(), &"Succeeded")?;
        crate::sets::kind::expect_rows(s, 5).await?;
        expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &2)?;
    }
    check_one_shot(&s.env.records())
}

/// The race that `two_operators_one_object` leaves to chance: both have sent the dispatching CAS before either arrives.
// proves: C-3, C-6, S05
async fn two_operators_meet_at_the_cas(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.start_operator().await?;
    let both = s.env.rule(s.fault_of_cas(Fault::HoldRequest, "DISPATCHING").times(2))?;
    s.env.publish(&s.publication(5)).await?;
    both.reached(2, SOON).await?;
    let versions: BTreeSet<_> = s.cas_requests("DISPATCHING").iter().map(expected_version).collect();
    expect("versions that the two expect", &versions.len(), &1)?;
    both.release();
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)?;
    expect("EXCHANGE executed by member", &s.executed("EXCHANGE").await?, &vec![1; 2])?;
    check_one_shot(&s.env.records())
}

/// The version that a CAS is made over.
fn expected_version(cas: &Record) -> Option<u64> {
    let (_, rest) = cas.statement.text.rsplit_once(" AND _version = ")?;
    rest.split(' ').next()?.parse().ok()
}

/// A waiting object says so.
fn waits(object: &Value) -> Option<()> {
    let slot = condition(object, "SlotAcquired")?;
    (slot["status"] == "False" && slot["reason"] == "Waiting").then_some(())
}

fn is(object: &Value, kind: &str) -> bool {
    truth(object, kind) == Some("True")
}

// proves: C-8, H
async fn two_operators_two_objects(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 6, 200).await?;
    s.env.start_operator().await?;
    let (mut a, mut b) =
        (s.publication(5).overlapping(), s.publication(6).candidate("orders__pub_2").overlapping());
    // One second of creation for both: the name decides.
    (a.name, b.name) = (format!("{}-a", s.database), format!("{}-b", s.database));
    // Either may go first, so the ages of their candidates must not count.
    let spec = |suspend: bool| json!({"spec": {"staleCandidates": "Allow", "suspend": suspend}});
    s.platform(|cluster| merge(cluster, &spec(true))).await?;
    s.env.apply_yaml(&format!("{}\n---\n{}", b.manifest(), a.manifest())).await?;
    for name in [&a.name, &b.name] {
        s.wait(name, "converged", |o| is(o, "CandidateConverged").then_some(())).await?;
    }
    expect("a slot while suspended", &s.slot().await.is_ok(), &false)?;
    // The first in line stays under way until the second was seen waiting.
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.platform(|cluster| merge(cluster, &spec(false))).await?;
    let made = |o: Option<Value>| o.map(|o| o["metadata"]["creationTimestamp"].clone());
    let a_made = made(s.env.control_plane.object(Kind::Publication, SPACE, &a.name).await?);
    let b_made = made(s.env.control_plane.object(Kind::Publication, SPACE, &b.name).await?);
    // If the machine was slow between the two documents, b is older.
    let (front, back) = if a_made == b_made { (&a, &b) } else { (&b, &a) };
    s.wait(&front.name, "dispatched", |o| is(o, "Dispatched").then_some(())).await?;
    s.wait(&back.name, "waits, and says for whom", |o| {
        let says = condition(o, "SlotAcquired")?["message"].as_str()?.contains(&front.name);
        waits(o).filter(|()| says)
    })
    .await?;
    expect("EXCHANGE entries while one is under way", &s.entries("EXCHANGE").await?, &1)?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    for publication in [front, back] {
        s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    }
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &2)?;
    let rows = back.rows["exact"].as_u64().unwrap();
    s.published(rows).await?;
    let records = s.env.records();
    expect("EXCHANGE statements sent", &dispatches(&records, Some(StatementKind::Exchange)).len(), &2)?;
    check_one_shot(&records)
}

// proves: B-5, B-6
async fn two_operators_bootstrap(_: &mut Stage) -> Result<()> {
    // An environment of its own: a cluster gets its facade once.
    let mut env = Environment::start(Options { name: "bootstrap".to_owned(), ..Options::default() }).await?;
    env.start_operator().await?;
    env.start_operator().await?;
    env.apply_platform().await?;
    env.namespace(SPACE).await?;
    let cluster = env.wait_cluster_ready(SOON).await?;
    let root = cluster["status"]["facadeRoot"].as_str().unwrap_or_default();
    let roots = env.keeper().keeper_map_roots().await?;
    expect("facades in Keeper", &roots.len(), &1)?;
    expect("the root in status", &(!root.is_empty() && roots[0].ends_with(root)), &true)?;
    env.cluster.table_with_rows("shop", "orders__pub_1", 5, 100).await?;
    env.publish(&Publication::new(SPACE, "orders", "shop", "orders", 5)).await?;
    env.wait_outcome(SPACE, "orders", "Succeeded", SOON).await.map(|_| ())
}

/// What is only being prepared is waited for: no state of the object ever says that somebody must act.
// proves: B-5, B-6, F-3
async fn applied_together(_: &mut Stage) -> Result<()> {
    // An environment of its own, whose facade is still to be made.
    let mut env = Environment::start(Options { name: "together".to_owned(), ..Options::default() }).await?;
    env.namespace(SPACE).await?;
    env.cluster.table_with_rows("shop", "orders__pub_1", 5, 100).await?;
    let mut states = env.control_plane.watch(Kind::Publication, SPACE, "orders").await?;
    env.cluster.member(1)?.ddl_pause().await?;
    let create = env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Create))?;
    env.start_operator().await?;
    env.apply_platform().await?;
    env.publish(&Publication::new(SPACE, "orders", "shop", "orders", 5)).await?;
    // Whoever repeats the statement must know its root, so the status has it before the statement is sent.
    create.reached(1, SOON).await?;
    let cluster = env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    let root = cluster.context("the PublicationCluster")?["status"]["facadeRoot"].take();
    create.release();
    let mut waited = Vec::new();
    let story = async {
        while let Some(object) = states.next().await {
            let status = object?["status"].take();
            if status["error"]["code"] == "AUTHORITY_UNAVAILABLE" {
                if waited.is_empty() {
                    env.cluster.member(1)?.ddl_resume().await?;
                }
                waited.push(status["error"]["message"].clone());
            }
            match status["outcome"].as_str() {
                None => {}
                Some("Succeeded") => return Ok(()),
                Some(_) => return Err(Error::other("an outcome before the end", status)),
            }
        }
        Err(Error::other("the publication", "the watch ended"))
    };
    let told = tokio::time::timeout(SOON, story).await.context("Succeeded")?;
    told.map_err(|error| env.explain(&error))?;
    expect(&format!("it waited: {waited:?}"), &waited.is_empty(), &false)?;
    let shown = format!("/publication/{}", root.as_str().unwrap_or_default());
    expect("facades in Keeper", &env.keeper().keeper_map_roots().await?, &vec![shown])
}

// proves: C-14, F-2
async fn a_lagging_operator_takes_nothing_back(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let story = s.story().await?;
    // One is held in admission, with the object as it was in its hands.
    let admission = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Select))?;
    s.env.publish(&s.publication(5)).await?;
    admission.reached(1, SOON).await?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.start_operator().await?;
    s.status("dispatched by the other", |o| is(o, "Dispatched")).await?;
    // It goes on with what it read long ago, and says what it thinks of it.
    let first = &s.env.operators[..1];
    let before = passes(first).await?;
    admission.release();
    eventually(SOON, "its pass is over", || async { Ok(Seen::when(passes(first).await? > before, "no")) })
        .await?;
    s.poke().await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    let statuses = story.statuses();
    let mut shown = statuses.iter().skip_while(|status| status["authorityVersion"].is_null());
    expect("a status without the witness", &shown.find(|status| status["authorityVersion"].is_null()), &None)
}
