//! changes of the live table that no block number shows.

use super::{KEYS, build, candidate, has_ids, publish, says};
use crate::partitions::grant;
use crate::publish::desk::Desk;
use crate::rollback::command;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::manifests::Publication;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::json;

// proves: X-6
pub async fn overlapping(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    let (first, second) = (candidate(s, "pub_1", 2).await?, candidate(s, "pub_2", 3).await?);
    let partition = candidate(s, "part_3", 4).await?;
    publish(s, &first, "Succeeded", "").await?;
    let failed = publish(s, &second, "Failed", "SUPERSEDED").await?;
    says(&failed["status"]["error"], "OverlappingLoads")?;
    has_ids(s, "orders", "2").await?;
    let again = Publication { name: format!("{}-again", second.name), ..second };
    publish(s, &again.overlapping(), "Succeeded", "").await?;

    // No second has to pass after a publication.
    build(s, "orders__pub_4", &[5]).await?;
    publish(s, &s.publication(1).candidate("orders__pub_4"), "Succeeded", "").await?;

    let before_the_rollback = candidate(s, "pub_5", 6).await?;
    command(s, "rollback", &[], 0).await?;
    publish(s, &before_the_rollback, "Failed", "SUPERSEDED").await?;
    // A write to another partition does not hide the swap.
    s.on_first("INSERT INTO {db}.orders (id) VALUES (1001)").await?;
    publish(s, &partition, "Failed", "SUPERSEDED").await?;
    has_ids(s, "orders", "3 1001").await
}

/// Each job has loaded its candidate before the other one is published.
// proves: X-6
pub async fn overlapping_jobs(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    build(s, "orders", &[1]).await?;
    for (number, read, code, ids) in [
        (1, "SELECT * FROM orders UNION ALL SELECT 9, ''", 1, "2"),
        (2, "SELECT 9 AS id, '' AS value", 0, "9"),
    ] {
        let rival = candidate(s, &format!("pub_{number}"), number + 1).await?;
        let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
        s.env.publish(&rival).await?;
        held.reached(1, SOON).await?;
        let release = async {
            // The job has applied its publication, which waits for the rival's record.
            let waiting = eventually(SOON, "the job's publication", || async {
                let count = desk.objects(s).await?.len() as u64;
                Ok(Seen::when(count == number, count))
            })
            .await;
            held.release();
            waiting
        };
        let arguments = ["--query", read];
        let (job, released) = tokio::join!(desk.run(s, &arguments, code, ""), release);
        released.and(job)?;
        has_ids(s, "orders", ids).await?;
    }
    Ok(())
}

/// The ALTER rewrites the candidate's definition, and the mutation all its parts.
// proves: X-6
pub async fn altered_candidate(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1]).await?;
    for (suffix, write, outcome, code, ids) in [
        ("pub_1", "INSERT INTO {db}.orders (id) VALUES (7)", "Failed", "SUPERSEDED", "1 7"),
        ("pub_2", "SELECT 1", "Succeeded", "", "2"),
    ] {
        let publication = candidate(s, suffix, 2).await?;
        s.on_first(write).await?;
        s.next_second().await?;
        for change in
            ["ADD INDEX by_id id TYPE minmax", "MATERIALIZE INDEX by_id SETTINGS mutations_sync = 1"]
        {
            s.on_first(&format!("ALTER TABLE {{db}}.{} {change}", publication.candidate)).await?;
        }
        publish(s, &publication, outcome, code).await?;
        has_ids(s, "orders", ids).await?;
    }
    Ok(())
}

/// Makes the live table anew, with the ids 1 and 1001 twice in one part each, and 2 in another. No merge runs by itself.
async fn with_repeats(s: &Stage, settings: &str) -> Result<()> {
    s.on_first("DROP TABLE IF EXISTS {db}.orders ON CLUSTER main SYNC").await?;
    let keys = format!(
        "{KEYS} SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1, old_parts_lifetime = 1{settings}"
    );
    s.merge_tree("orders", COLUMNS, "", &keys).await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (1), (1), (1001), (1001)").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (2)").await?;
    has_ids(s, "orders", "1 1 2 1001 1001").await
}

async fn drop_part(s: &Stage) -> Result<()> {
    let part = s.on_first("SELECT _part FROM {db}.orders WHERE id = 2").await?;
    s.on_first(&format!("ALTER TABLE {{db}}.orders DROP PART '{part}' SETTINGS alter_sync = 2")).await?;
    // A plain table covers it with an empty part for a moment.
    let left = "SELECT count() FROM system.parts WHERE database = '{db}' AND table = 'orders' AND rows = 0";
    s.everywhere_gives(left, "0").await
}

// proves: X-6
pub async fn unnumbered(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    with_repeats(s, "").await?;
    let publication = candidate(s, "pub_1", 2).await?;
    drop_part(s).await?;
    let failed = publish(s, &publication, "Failed", "SUPERSEDED").await?;
    says(&failed["status"]["error"], "partition 0 of orders")?;

    let publication = candidate(s, "pub_2", 1).await?;
    s.on_first("OPTIMIZE TABLE {db}.orders FINAL DEDUPLICATE SETTINGS alter_sync = 2").await?;
    publish(s, &publication, "Failed", "SUPERSEDED").await?;
    has_ids(s, "orders", "1 1001").await?;

    // These came first, or concern another partition.
    with_repeats(s, "").await?;
    drop_part(s).await?;
    let publication = candidate(s, "part_3", 3).await?;
    s.on_first("OPTIMIZE TABLE {db}.orders PARTITION 1 FINAL DEDUPLICATE SETTINGS alter_sync = 2").await?;
    publish(s, &publication, "Succeeded", "").await?;
    has_ids(s, "orders", "3 1001").await
}

/// Inserts into another partition push the entry of the DROP out of the replication log.
// proves: X-6
pub async fn after_a_cleanup(s: &mut Stage) -> Result<()> {
    const QUICK: &str = ", min_replicated_logs_to_keep = 1, cleanup_delay_period = 1, max_cleanup_delay_period = 1, cleanup_delay_period_random_add = 0";
    let entries = "SELECT count() <= 2 FROM system.zookeeper WHERE path IN \
                   (SELECT zookeeper_path || '/log' FROM system.replicas WHERE database = '{db}' AND table = 'orders')";
    grant(s).await?;
    for (suffix, drops, outcome, code, ids) in
        [("part_1", true, "Failed", "SUPERSEDED", "1 1"), ("part_2", false, "Succeeded", "", "2")]
    {
        with_repeats(s, QUICK).await?;
        let publication = candidate(s, suffix, 2).await?;
        if drops {
            drop_part(s).await?;
        }
        for id in 1002..1006 {
            s.on_first(&format!("INSERT INTO {{db}}.orders (id) VALUES ({id})")).await?;
        }
        s.everywhere_gives(entries, "1").await?;
        publish(s, &publication, outcome, code).await?;
        has_ids(s, "orders", &format!("{ids} 1001 1001 1002 1003 1004 1005")).await?;
    }
    Ok(())
}

/// Drops partition 0 of a plain table for good, so that the server gives out its block numbers again after its restart.
pub async fn forget_block_numbers(s: &mut Stage) -> Result<()> {
    s.on_first("ALTER TABLE {db}.orders DROP PARTITION 0").await?;
    let left = "SELECT count() FROM system.parts WHERE database = '{db}' AND table = 'orders' AND partition_id = '0' AND _state != ''";
    s.everywhere_gives(left, "0").await?;
    s.next_second().await?;
    s.env.kill_member(0).await?;
    s.env.restart_member(0).await
}

// proves: X-6
pub async fn reused_number(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1]).await?;
    publish(s, &candidate(s, "pub_1", 2).await?, "Succeeded", "").await?;
    forget_block_numbers(s).await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (7)").await?;
    expect("the new part", &s.on_first("SELECT _part FROM {db}.orders").await?.as_str(), &"0_1_1_0")?;
    says(&json!(command(s, "rollback", &[], 1).await?), "--hide-new-rows")?;
    has_ids(s, "orders", "7").await?;

    // A restart alone is no write.
    publish(s, &candidate(s, "pub_2", 3).await?, "Succeeded", "").await?;
    s.env.kill_member(0).await?;
    s.env.restart_member(0).await?;
    command(s, "rollback", &[], 0).await?;
    has_ids(s, "orders", "7").await
}
