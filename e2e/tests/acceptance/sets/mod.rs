//! S-2 to S-5: a set stays whole when its operator dies, when another set wants its tables, and when it is reverted.

pub mod kind;

use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::sets::kind::{ended, set_is};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[CASES, kind::CASES];

const CASES: &[Case] = &[
    case("sets_killed_before_and_after_the_commit", 2, |s| Box::pin(killed(s, vec![2, 4, 9, 11])))
        .dropping()
        .by_default(),
    case("sets_killed_at_every_step", 2, |s| Box::pin(killed(s, (1..=STEPS).collect()))).dropping(),
    case("sets_that_overlap_both_finish", 2, |s| Box::pin(overlapping(s))).dropping(),
    case("sets_are_reverted_as_a_whole", 2, |s| Box::pin(reverted(s))),
    case("sets_finish_without_their_object", 2, |s| Box::pin(without_object(s))).dropping(),
    case("sets_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s, false))),
    case("sets_in_a_sharded_replicated_database", TWO_BY_TWO, |s| Box::pin(on_shards(s, true))),
];

const TARGETS: [&str; 3] = ["orders", "items", "prices"];
/// The writes and statements of a set of three: eight for each table, and the two decisions.
const STEPS: usize = 3 * 8 + 2;
/// The write that follows the three that take the records.
const COMMIT: usize = 4;
const OLD_ROWS: u64 = 3;
const NEW_ROWS: u64 = 5;

/// Builds a candidate for each target, and returns their set.
pub async fn set_of(s: &Stage, name: &str, targets: &[&str], (suffix, rows): (u32, u64)) -> Result<Value> {
    let mut tables = Vec::new();
    for target in targets {
        let candidate = format!("{target}__pub_{suffix}");
        s.env.cluster.table_with_rows(&s.database, &candidate, rows, 100).await?;
        tables.push(Publication { candidate, ..Publication::new(SPACE, "", &s.database, target, rows) });
    }
    Ok(manifests::set(name, &tables))
}

async fn old_tables(s: &Stage) -> Result<()> {
    for target in TARGETS {
        s.env.cluster.table_with_rows(&s.database, target, OLD_ROWS, 0).await?;
    }
    Ok(())
}

/// The set of all three targets, which has the database's name.
async fn built(s: &Stage) -> Result<Value> {
    old_tables(s).await?;
    set_of(s, &s.database, &TARGETS, (1, NEW_ROWS)).await
}

/// The rows of each target, which must be the same on every replica.
async fn rows(s: &Stage) -> Result<Vec<u64>> {
    let mut all = Vec::new();
    for target in TARGETS {
        let counts = s.env.cluster.counts(&s.database, target).await?;
        expect(&format!("rows of {target} by replica"), &counts, &vec![counts[0]; counts.len()])?;
        all.push(counts[0]);
    }
    Ok(all)
}

async fn expect_tables(s: &Stage, wanted: usize) -> Result<()> {
    let count = format!("SELECT count() FROM system.tables WHERE database = '{}'", s.database);
    for member in 0..s.env.cluster.members.len() {
        expect(
            "tables left",
            &s.env.cluster.sql(member, &count).await?.trim(),
            &wanted.to_string().as_str(),
        )?;
    }
    Ok(())
}

/// Applies the set, and kills the operator when this write or statement has taken effect.
async fn kill_after(s: &mut Stage, set: &Value, step: usize) -> Result<()> {
    let rule = s.env.rule(Rule::new(Fault::HoldAnswer).mutations().containing(&s.database).nth(step))?;
    s.env.apply(set).await?;
    rule.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    rule.remove();
    Ok(())
}

// proves: S-2, S-4, S-6
async fn killed(s: &mut Stage, steps: Vec<usize>) -> Result<()> {
    let mut played = Vec::new();
    for step in steps {
        s.fresh_database().await?;
        let set = built(s).await?;
        kill_after(s, &set, step).await.map_err(|error| Error::other(format!("step {step}"), error))?;
        // Its author loses patience, which ends a set only before the commit.
        if step.is_multiple_of(2) {
            s.env.control_plane.delete(Kind::Set, SPACE, &s.database).await?;
        }
        s.env.operator(0)?.restart().await?;
        played.push((step, s.database.clone()));
    }
    // Those that have to be repaired wait side by side, and are killed again by the later steps.
    for (step, database) in played {
        s.database = database;
        recovered(s, step).await.map_err(|error| Error::other(format!("killed after step {step}"), error))?;
    }
    check_one_shot(&s.env.records())
}

async fn recovered(s: &Stage, step: usize) -> Result<()> {
    if step.is_multiple_of(2) {
        s.env.control_plane.wait_gone(Kind::Set, SPACE, &s.database, SOON).await?;
    } else {
        ended(s, &s.database, "Succeeded").await?;
    }
    let is_aborted = step.is_multiple_of(2) && step < COMMIT;
    expect("rows", &rows(s).await?, &vec![if is_aborted { OLD_ROWS } else { NEW_ROWS }; 3])?;
    expect_tables(s, if is_aborted { 6 } else { 3 }).await?;
    let mut slots = s.env.slots().await?;
    slots.retain(|slot| slot.payload["names"]["database"] == s.database.as_str());
    let phases: Vec<&str> = slots.iter().map(|slot| slot.phase.as_str()).collect();
    expect("phases", &phases, &if is_aborted { vec!["RELEASED"; step] } else { vec!["COMPLETED"; 3] })
}

// proves: S-1
async fn overlapping(s: &mut Stage) -> Result<()> {
    old_tables(s).await?;
    let names = ["one", "two"].map(|name| format!("{}-{name}", s.database));
    let one = set_of(s, &names[0], &["orders", "items"], (1, 5)).await?;
    let mut two = set_of(s, &names[1], &["prices", "items", "orders"], (2, 7)).await?;
    for table in two["spec"]["tables"].as_array_mut().into_iter().flatten() {
        table["accept"] = ["OverlappingLoads"].into();
    }
    // The first set holds its records until the second has met them.
    let swap = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    s.env.apply(&one).await?;
    swap.reached(1, SOON).await?;
    s.env.apply(&two).await?;
    let waits = |set: &Value| set["status"]["error"]["code"] == "AUTHORITY_CONFLICT";
    set_is(s, &names[1], "waiting for the first set", waits).await?;
    swap.release();
    for name in &names {
        ended(s, name, "Succeeded").await?;
    }
    expect("rows", &rows(s).await?, &vec![7; 3])?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &5)?;
    expect_tables(s, 3).await
}

// proves: S-4
async fn reverted(s: &mut Stage) -> Result<()> {
    let (set, name) = (built(s).await?, s.database.clone());
    // One statement is lost, and its candidate changes before the repair can publish it.
    let lost =
        s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).containing("items__pub_1"))?;
    s.env.apply(&set).await?;
    lost.reached(1, SOON).await?;
    s.env.cluster.sql(0, &format!("TRUNCATE TABLE `{name}`.items__pub_1 SETTINGS alter_sync = 2")).await?;
    ended(s, &name, "Blocked").await?;
    expect("rows of the blocked set", &rows(s).await?, &vec![NEW_ROWS, OLD_ROWS, NEW_ROWS])?;
    expect_tables(s, 6).await?;

    let args = ["repair", &name, "-n", SPACE, "--revert", "--yes"];
    let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    expect(&text(&output), &output.status.code(), &Some(0))?;
    crate::checks::expect_in(&text(&output), "EVERY table of the set is reverted")?;
    ended(s, &name, "Failed").await?;
    expect("rows", &rows(s).await?, &vec![OLD_ROWS; 3])?;
    expect_tables(s, 6).await
}

// proves: S-4
async fn without_object(s: &mut Stage) -> Result<()> {
    let (set, name) = (built(s).await?, s.database.clone());
    kill_after(s, &set, COMMIT).await?;
    let plane = &s.env.control_plane;
    plane.merge_patch(Kind::Set, SPACE, &name, &json!({"metadata": {"finalizers": null}})).await?;
    plane.delete(Kind::Set, SPACE, &name).await?;
    s.env.operator(0)?.restart().await?;
    let s = &*s;
    eventually(SOON * 3, "the set is finished", || async {
        let done = expect_tables(s, 3).await;
        Ok(Seen::when(done.is_ok(), "the old tables are there"))
    })
    .await?;
    expect("rows", &rows(s).await?, &vec![NEW_ROWS; 3])
}

/// One statement is lost and repaired, and the set is then rolled back.
// proves: S-4, S-6, R-6
async fn on_shards(s: &mut Stage, replicated: bool) -> Result<()> {
    if replicated {
        s.replicated_database().await?;
    }
    let (cluster, name) = (&s.env.cluster, &s.database);
    let mut tables = Vec::new();
    for target in TARGETS {
        let candidate = format!("{target}__pub_1");
        cluster.sharded_with_rows(name, target, &[OLD_ROWS; 2], 0).await?;
        cluster.sharded_with_rows(name, &candidate, &[NEW_ROWS; 2], 100).await?;
        tables.push(Publication { candidate, ..Publication::new(SPACE, "", name, target, 2 * NEW_ROWS) });
    }
    let mut set = manifests::set(name, &tables);
    set["spec"]["retain"] = json!({"seconds": 3_600});
    s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).containing("items__pub_1"))?;
    s.env.apply(&set).await?;
    ended(s, name, "Succeeded").await?;
    expect("rows", &rows(s).await?, &vec![NEW_ROWS; 3])?;

    let args = ["rollback", &format!("set/{name}"), "-n", SPACE, "--timeout", "2m"];
    let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    expect(&text(&output), &output.status.code(), &Some(0))?;
    expect("rows", &rows(s).await?, &vec![OLD_ROWS; 3])?;
    expect_tables(s, 6).await
}
