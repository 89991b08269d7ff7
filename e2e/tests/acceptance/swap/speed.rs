//! What a publication costs, as counts, and the DDL evidence that is read through `system.zookeeper` (N-8).

use crate::case::{Case, case};
use crate::commands::cli::run_until;
use crate::looks::TARGET;
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use crate::swap::basics::was_late;
use publication_e2e::error::Context;
use publication_e2e::evidence::{QUEUE_IN_KEEPER, QUEUE_TABLE, check_one_shot, most_clauses};
use publication_e2e::keeper::DDL_QUEUE;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, merge};
use publication_e2e::proxy::{Fault, FaultProxy, Record, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::json;
use std::collections::BTreeSet;

pub const CASES: &[Case] = &[
    case("speed_of_a_publication", 2, |s| Box::pin(budget(s))),
    case("speed_round_trips_do_not_grow_with_members", TWO_BY_TWO, |s| Box::pin(four_members(s))),
    case("speed_doubtful_evidence_in_keeper", 2, |s| Box::pin(doubts_in_keeper(s))),
    case("speed_second_entry_right_behind_the_first", 2, |s| Box::pin(second_entry(s))),
    case("speed_without_the_right_to_read_keeper", 2, |s| Box::pin(without_the_right(s))),
    case("speed_with_a_profile_that_demands_a_wait", 2, |s| Box::pin(with_a_least_wait(s))),
];

/// A server's work is in its SELECT clauses, however they are spread over queries. `budgets.rs` counts them with the usual source.
/// Each request of several reads has one that only names the server.
const CLAUSES_MAX: usize = 73;
const KEEPER_REQUESTS_MAX: u64 = 4_000;
/// Two of them read the query log of a server that has run for less than a minute (G-7).
const ROUND_TRIPS_MAX: usize = 35;
/// A busy machine answers a statement late, and once a minute each server walks its whole queue to delete old entries. Neither
/// is a cost of the publication, so another one is measured.
const ATTEMPTS: usize = 3;

struct Cost {
    records: Vec<Record>,
    round_trips: usize,
    keeper_requests: u64,
}

impl Stage {
    /// Makes the operator read the queue through Keeper, whatever earlier cases did to the queue or to its probe. A publication
    /// leaves an entry to compare, and a changed spec starts a probe.
    pub async fn prove_keeper(&mut self) -> Result<()> {
        self.five_rows().await?;
        self.env.publish(&self.publication(5)).await?;
        self.env.wait_outcome(SPACE, &self.name(), "Succeeded", SOON).await?;
        self.statement_timeout(179).await?;
        self.fresh_database().await
    }

    async fn five_rows(&self) -> Result<()> {
        if self.env.cluster.shards().len() > 1 {
            self.sharded_tables(&[2, 1], &[3, 2]).await
        } else {
            self.tables(true, 5).await
        }
    }

    /// From creating the object to Succeeded. `foreign` entries are queued first.
    async fn cost(&mut self, foreign: usize) -> Result<Cost> {
        self.fresh_database().await?;
        self.env.fill_queue(foreign).await?;
        // These statements return when the DDL workers have passed those entries.
        self.five_rows().await?;
        self.env.proxies.iter().for_each(FaultProxy::clear_log);
        let (trips, before) = (self.env.count_round_trips()?, self.env.keeper_requests().await?);
        self.env.publish(&self.publication(5)).await?;
        self.env.wait_outcome(SPACE, &self.name(), "Succeeded", SOON).await?;
        let keeper_requests = self.env.keeper_requests().await? - before;
        let cost = Cost { records: self.env.records(), round_trips: trips.end(), keeper_requests };
        check_one_shot(&cost.records)?;
        self.executed_one_swap().await?;
        Ok(cost)
    }

    /// Whether the operator also read a record of an earlier case meanwhile, to clear its fenced name for example.
    async fn has_upkeep(&self, records: &[Record]) -> Result<bool> {
        let slots = self.env.slots().await?;
        let others = slots
            .iter()
            .filter(|slot| slot.payload["names"]["database"].as_str().is_some_and(|it| it != self.database));
        Ok(others.map(|slot| &slot.target_key).chain(&self.forgotten).any(|key| reads(records, key) > 0))
    }

    async fn cost_in_time(&mut self) -> Result<Cost> {
        for _ in 0..ATTEMPTS {
            let cost = self.cost(0).await?;
            if !was_late(&cost.records) && !self.has_upkeep(&cost.records).await? {
                return Ok(cost);
            }
        }
        Err(Error::other("a publication whose statements are answered in time", "the machine is too busy"))
    }
}

fn at_most<T: Copy + PartialOrd + std::fmt::Display>(what: &str, found: T, most: T) -> Result<()> {
    eprintln!("{what}: {found}");
    expect(&format!("{what}: {found}, at most {most}"), &(found <= most), &true)
}

fn reads(records: &[Record], source: &str) -> usize {
    records.iter().filter(|record| record.statement.text.contains(source)).count()
}

// proves: N-8, C-4
async fn budget(s: &mut Stage) -> Result<()> {
    s.prove_keeper().await?;
    let short = s.cost_in_time().await?;
    s.published(5).await?;
    at_most("round trips with 2 members", short.round_trips, ROUND_TRIPS_MAX)?;
    expect("reads of the system table", &reads(&short.records, QUEUE_TABLE), &0)?;
    let connections: BTreeSet<_> =
        short.records.iter().map(|record| (record.member, record.connection)).collect();
    // One for each of the 6 writes and statements, one after each, and one to each member. The rest is room for races.
    at_most("connections", connections.len(), 28)?;

    // The operator has seen none of these entries, so each attempt includes a listing of the whole queue.
    s.spoilt = true;
    let mut least = u64::MAX;
    for foreign in [1_000].into_iter().chain([20; ATTEMPTS - 1]) {
        least = least.min(s.cost(foreign).await?.keeper_requests);
        if least <= KEEPER_REQUESTS_MAX {
            break;
        }
    }
    s.published(5).await?;
    at_most("Keeper requests with 1,000 entries", least, KEEPER_REQUESTS_MAX)
}

async fn four_members(s: &mut Stage) -> Result<()> {
    s.prove_keeper().await?;
    let cost = s.cost_in_time().await?;
    s.published_by_shard(&[3, 2]).await?;
    at_most("round trips with 4 members", cost.round_trips, ROUND_TRIPS_MAX)
}

/// Returns the requests of a pass that began after the last change and found this cause.
async fn unproved(s: &Stage, cause: &str) -> Result<Vec<Record>> {
    s.poke().await?;
    s.poke().await?;
    let before = s.env.records().len();
    s.poke().await?;
    s.status(cause, |o| o["status"]["classification"] == "OutcomeUnknown" && o["status"]["cause"] == cause)
        .await?;
    let slot = s.slot().await?;
    let stored = slot.payload["steps"][0]["receipt"].is_object();
    expect(&format!("{cause}: phase and receipt"), &(slot.phase.as_str(), stored), &("IN_PROGRESS", false))?;
    expect(&format!("{cause}: RENAME requests"), &s.requests(StatementKind::Rename).len(), &0)?;
    // The operator may meanwhile look up the entry of an earlier case, to clear its fenced name.
    let is_own = |record: &Record| {
        let text = &record.statement.text;
        !text.contains(QUEUE_TABLE) || text.contains(&slot.operation_id)
    };
    Ok(s.env.records().into_iter().skip(before).filter(is_own).collect())
}

/// The EXCHANGE is through on every member, and its nodes in Keeper say one thing after another that does not prove it. Each
/// doubt is added before the last one is taken away.
// proves: N-8, D-3, D-5, E, E-1
async fn doubts_in_keeper(s: &mut Stage) -> Result<()> {
    s.prove_keeper().await?;
    s.tables(true, 5).await?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&s.publication(5)).await?;
    s.status("PartialInProgress", |o| o["status"]["classification"] == "PartialInProgress").await?;
    let entries = s.own_entries().await?;
    let entry = entries.iter().find(|entry| entry.kind() == "EXCHANGE").context("the EXCHANGE")?;
    let (client, entry) = (s.env.keeper().client().await?, format!("{DDL_QUEUE}/{}", entry.name));
    let result = format!("{entry}/finished/{}", s.env.cluster.member(0)?.spec.ddl_host_id());
    let set = async |node: &str, data: &str| {
        client.set_data(node, data.as_bytes(), None).await.context(node.to_owned())
    };
    let from_keeper_alone = |records: Vec<Record>| {
        expect("sources", &(reads(&records, QUEUE_IN_KEEPER) > 0, reads(&records, QUEUE_TABLE)), &(true, 0))
    };

    let stranger = format!("{entry}/finished/stranger:9000");
    s.env.keeper().create(&stranger, "0\n").await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.exchange_ends().await?;
    unproved(s, "QueueHosts").await?;

    set(&result, "0\na text").await?;
    client.delete(&stranger, None).await.context("the extra host")?;
    from_keeper_alone(unproved(s, "QueueStatus").await?)?;
    // This one is left to the system table, which fails on it.
    set(&result, "no code").await?;
    unproved(s, "QueueUnreadable").await?;

    let text =
        String::from_utf8(client.get_data(&entry).await.context("the entry")?.0).context("the entry")?;
    set(&entry, &text.replace(&format!(".{TARGET} AND"), ".other AND")).await?;
    set(&result, "0\n").await?;
    from_keeper_alone(unproved(s, "ForeignStatement").await?)?;

    // A copy that is the newest entry.
    let copy = s.env.add_finished_entries(&text, 1).await?;
    set(&entry, &text).await?;
    from_keeper_alone(unproved(s, "SeveralEntries").await?)?;
    set(&entry, &text.replace(&format!(".{TARGET} AND"), ".other AND")).await?;
    s.env.keeper().forget_in_queue(copy).await?;
    unproved(s, "ForeignStatement").await?;

    // A copy that is far from the first entry and from the newest.
    let mut queued = s.env.fill_queue(25).await?;
    let copy = s.env.add_finished_entries(&text, 1).await?;
    queued.extend(s.env.fill_queue(25).await?);
    set(&entry, &text).await?;
    from_keeper_alone(unproved(s, "SeveralEntries").await?)?;

    s.env.keeper().forget_in_queue(queued.into_iter().chain(copy)).await?;
    s.nudge().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    s.executed_one_swap().await
}

/// The first read after the statement asks only for the entry that follows those it knows.
// proves: N-8, D-3
async fn second_entry(s: &mut Stage) -> Result<()> {
    s.prove_keeper().await?;
    s.tables(true, 5).await?;
    let answer = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    s.env.publish(&s.publication(5)).await?;
    answer.reached(1, SOON).await?;
    let entries = s.own_entries().await?;
    let entry = entries.iter().find(|entry| entry.kind() == "EXCHANGE").context("the EXCHANGE")?;
    let client = s.env.keeper().client().await?;
    let (text, _) = client.get_data(&format!("{DDL_QUEUE}/{}", entry.name)).await.context("the entry")?;
    let copy = s.env.add_finished_entries(&String::from_utf8_lossy(&text), 1).await?;
    answer.release();
    s.status("SeveralEntries", |o| o["status"]["cause"] == "SeveralEntries").await?;
    s.expect_executed(1, 0, 0).await?;

    s.env.keeper().forget_in_queue(copy).await?;
    s.nudge().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await
}

async fn doctor_says(s: &Stage, part: &str) -> Result<()> {
    let arguments = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
    let output = run_until(s.env.control_plane.kubeconfig(), &arguments, "", 0).await?;
    let said = String::from_utf8_lossy(&output.stdout);
    expect(&format!("{part} in {said}"), &said.contains(part), &true)
}

/// The right is lost after a probe, and is then missing at the next one. cannot do without it.
// proves: N-8
async fn without_the_right(s: &mut Stage) -> Result<()> {
    let unchecked = json!({"spec": {"staleCandidates": "Allow", "targetWrites": "Allow"}});
    s.platform(|cluster| merge(cluster, &unchecked)).await?;
    s.prove_keeper().await?;
    doctor_says(s, "read through system.zookeeper at /clickhouse/task_queue/ddl").await?;
    s.env.cluster.sql_everywhere("REVOKE SELECT ON system.zookeeper FROM publisher").await?;
    doctor_says(s, "read from system.distributed_ddl_queue, which is slow").await?;
    let refused = s.cost(0).await?.records;
    s.published(5).await?;
    expect(
        "both sources",
        &(reads(&refused, QUEUE_IN_KEEPER) > 0, reads(&refused, QUEUE_TABLE) > 0),
        &(true, true),
    )?;

    s.statement_timeout(178).await?;
    let unproven = s.cost_in_time().await?.records;
    s.published(5).await?;
    expect("reads of Keeper", &reads(&unproven, QUEUE_IN_KEEPER), &0)?;
    at_most("SELECT clauses with the system table", most_clauses(&unproven), CLAUSES_MAX)
}

/// Polling needs statements that do not wait, so such a profile keeps the system table.
// proves: N-8
async fn with_a_least_wait(s: &mut Stage) -> Result<()> {
    s.env.cluster.sql_everywhere("ALTER USER publisher SETTINGS distributed_ddl_task_timeout MIN 1").await?;
    s.statement_timeout(178).await?;
    s.prove_keeper().await?;
    let records = s.cost(0).await?.records;
    s.published(5).await?;
    expect("reads of Keeper", &reads(&records, QUEUE_IN_KEEPER), &0)
}
