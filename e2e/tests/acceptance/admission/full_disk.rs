//! One replica's disk is full, so that it cannot fetch the candidate.

use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::commands::cli::{run, run_until, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED, SmallDisk};
use publication_e2e::manifests::PLATFORM;
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("full_disk_holds_up_a_publication", 2, |s| Box::pin(publication(s))),
    case("full_disk_holds_up_a_rebuild", 2, |s| Box::pin(rebuild(s))),
];

const DISK_BYTES: u64 = 32 << 20;
const ON_THE_DISK: &str = "ORDER BY id SETTINGS storage_policy = 'small'";
const ERROR: &str = "keeps failing with ClickHouse error 243 (NOT_ENOUGH_SPACE)";
const REMEDY: &str = "Free disk space on that replica";
/// The server's own message begins like this.
const MESSAGE: &str = "Cannot reserve";

/// Rows of a kilobyte each, which do not compress.
fn rows(count: u64) -> String {
    format!("SELECT number, randomString(1024) FROM numbers({count})")
}

async fn add_small_disks(s: &mut Stage) -> Result<()> {
    // A running server cannot forget a disk.
    s.spoilt = true;
    for index in 0..s.env.cluster.members.len() {
        s.env.kill_member(index).await?;
        let member = s.env.cluster.member_mut(index)?;
        let path = member.spec.dir.join("small");
        let storage = format!(
            "<storage_configuration>
                <disks><small><path>{}/</path></small></disks>
                <policies><small><volumes><only><disk>small</disk></only></volumes></small></policies>
            </storage_configuration>",
            path.display()
        );
        member.equip(vec![SmallDisk { path, bytes: DISK_BYTES }], &storage).await?;
        s.env.restart_member(index).await?;
    }
    Ok(())
}

/// It leaves less room than 4,000 rows need.
async fn fill_second_disk(s: &Stage) -> Result<()> {
    let (cluster, filler) = (&s.env.cluster, format!("{}.filler", s.database));
    cluster.sql(1, &format!("CREATE TABLE {filler} ({COLUMNS}) ENGINE = MergeTree {ON_THE_DISK}")).await?;
    cluster.sql(1, &format!("INSERT INTO {filler} {}", rows(29_000))).await.map(drop)
}

// proves: B-8
async fn publication(s: &mut Stage) -> Result<()> {
    add_small_disks(s).await?;
    let (cluster, database, publication) = (&s.env.cluster, &s.database, s.publication(4_000));
    fill_second_disk(s).await?;
    let definition = format!("({COLUMNS}) ENGINE = {SHARDED} {ON_THE_DISK}");
    cluster.create_table(database, &publication.candidate, &definition).await?;
    cluster.sql(0, &format!("INSERT INTO {database}.{} {}", publication.candidate, rows(4_000))).await?;
    s.env.publish(&publication).await?;

    let names_it = |it: &Value| {
        it["status"]["error"]["message"].as_str()?.contains(ERROR).then(|| it["status"].to_string())
    };
    let status = s.wait(&publication.name, ERROR, names_it).await?;
    let kubeconfig = s.env.control_plane.kubeconfig();
    let doctor = run_until(kubeconfig, &["doctor", "-n", PLATFORM], "", 2).await?;
    expect(&text(&doctor), &doctor.status.code(), &Some(2))?;
    let shown = run(kubeconfig, &["status", &publication.name, "-n", SPACE], "").await?;
    // The status names the replica's endpoint, and `doctor` its place in the cluster.
    let names = [s.env.proxy(1)?.address().to_string(), s.member_name(1)];
    for said in [status, text(&doctor), text(&shown)] {
        let said = Vec::from_iter(said.split_whitespace()).join(" ");
        let is_named = |replica| said.contains(&format!("{} on {replica} {ERROR}", publication.candidate));
        expect(&format!("the replica and the error in {said}"), &names.iter().any(is_named), &true)?;
        expect_in(&said, REMEDY)?;
        expect(&format!("the server's message in {said}"), &said.contains(MESSAGE), &false)?;
    }

    cluster.sql(1, &format!("DROP TABLE {database}.filler SYNC")).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", 2 * SOON).await?;
    s.published(4_000).await
}

/// The disk fills after the copy has caught up, so that the replica cannot fetch the next insert.
// proves: Y-4
async fn rebuild(s: &mut Stage) -> Result<()> {
    add_small_disks(s).await?;
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", COLUMNS, "", ON_THE_DISK).await?;
    s.merge_tree("events__pub_new", COLUMNS, "", &ON_THE_DISK.replace("BY id", "BY (value, id)")).await?;
    s.on_first(&format!("INSERT INTO {{db}}.events {}", rows(10))).await?;
    s.rebuild(json!({"cutover": "Manual"})).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    fill_second_disk(s).await?;
    s.on_first(&format!("INSERT INTO {{db}}.events {}", rows(4_000))).await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_says("", ERROR).await?;

    s.env.cluster.sql(1, &format!("DROP TABLE {}.filler SYNC", s.database)).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "4010").await
}
