//! a deletion from a plain table leaves no part, and a candidate from before it would bring the rows back.

use super::{KEYS, build, candidate, ends, has_ids, publish, says};
use crate::partitions::grant;
use crate::publish::desk::{Desk, rows};
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, PUBLISHER};
use publication_e2e::manifests::Publication;

/// Makes the live table anew with the ids 1 and 1001, and then a candidate that has the id 1.
async fn loaded(s: &Stage, suffix: &str) -> Result<Publication> {
    s.on_first("DROP TABLE IF EXISTS {db}.orders SYNC").await?;
    build(s, "orders", &[1, 1001]).await?;
    candidate(s, suffix, 1).await
}

/// Runs the statement, and waits until the server has removed every part that it emptied.
async fn delete(s: &Stage, statement: &str) -> Result<()> {
    s.on_first(statement).await?;
    let left = "SELECT count() FROM system.parts \
                WHERE database = '{db}' AND table = 'orders' AND (NOT active OR rows = 0)";
    s.everywhere_gives(left, "0").await
}

// proves: X-6
pub async fn refused(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "archive", &[]).await?;
    for (suffix, statement, left) in [
        ("pub_1", "ALTER TABLE {db}.orders DROP PARTITION 0", "1001"),
        ("pub_2", "TRUNCATE {db}.orders SETTINGS log_queries = 0", ""),
        ("pub_3", "ALTER TABLE {db}.orders DELETE WHERE 1 SETTINGS mutations_sync = 1", ""),
        ("pub_4", "ALTER TABLE {db}.orders MOVE PARTITION ID '0' TO TABLE {db}.archive", "1001"),
        ("part_5", "ALTER TABLE {db}.orders DROP PARTITION 1, DROP PARTITION '0'", ""),
    ] {
        let publication = loaded(s, suffix).await?;
        delete(s, statement).await?;
        let failed = publish(s, &publication, "Failed", "SUPERSEDED").await?;
        says(&failed["status"]["error"], "partition 0 of orders")?;
        has_ids(s, "orders", left).await?;
    }
    Ok(())
}

/// The candidate has another partition key, and the deletion makes the live table again what a publication had loaded.
// proves: X-6
pub async fn disguised(s: &mut Stage) -> Result<()> {
    publish(s, &candidate(s, "pub_1", 1001).await?, "Succeeded", "").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (1)").await?;
    s.next_second().await?;
    s.merge_tree("orders__pub_2", COLUMNS, "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.orders__pub_2 SELECT * FROM {db}.orders").await?;
    delete(s, "ALTER TABLE {db}.orders DROP PARTITION 0").await?;
    publish(s, &s.publication(2).candidate("orders__pub_2"), "Failed", "SUPERSEDED").await?;
    has_ids(s, "orders", "1001").await
}

// proves: X-6
pub async fn pending(s: &mut Stage) -> Result<()> {
    let publication = loaded(s, "pub_1").await?;
    s.on_first("SYSTEM STOP MERGES {db}.orders").await?;
    s.on_first("ALTER TABLE {db}.orders DELETE WHERE id = 1").await?;
    publish(s, &publication, "Failed", "SUPERSEDED").await?;
    s.on_first("SYSTEM START MERGES {db}.orders").await?;
    has_ids(s, "orders", "1001").await
}

/// These deletions came first, concern other rows, or are the work of a TTL.
// proves: X-6
pub async fn unrelated(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1001, 2001, 3001]).await?;
    let publication = candidate(s, "part_1", 1).await?;
    delete(s, "ALTER TABLE {db}.orders DROP PARTITION tuple(intDiv(2001, 1000))").await?;
    delete(s, "ALTER TABLE {db}.orders DELETE WHERE id > 3000 SETTINGS mutations_sync = 1").await?;
    publish(s, &publication, "Succeeded", "").await?;
    has_ids(s, "orders", "1 1001").await?;

    s.on_first("DROP TABLE {db}.orders SYNC").await?;
    s.merge_tree("orders", COLUMNS, "", &format!("{KEYS} TTL toDateTime(id)")).await?;
    s.on_first("SYSTEM STOP MERGES {db}.orders").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (1)").await?;
    let publication = candidate(s, "pub_2", 2).await?;
    s.on_first("SYSTEM START MERGES {db}.orders").await?;
    delete(s, "OPTIMIZE TABLE {db}.orders FINAL").await?;
    publish(s, &publication, "Succeeded", "").await?;

    let desk = Desk::new(s).await?;
    for _ in 0..3 {
        s.on_first("TRUNCATE TABLE {db}.orders").await?;
        desk.run(s, &["--query", &rows(1)], 0, "").await?;
    }
    Ok(())
}

// proves: X-6
pub async fn without_the_log(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1001]).await?;
    let publication = candidate(s, "pub_1", 1).await?;
    s.on_first(&format!("REVOKE SYSTEM FLUSH LOGS ON *.* FROM {PUBLISHER}")).await?;
    let blocked = publish(s, &publication, "Blocked", "ACCESS_DENIED").await?;
    says(&blocked["status"]["error"], "SYSTEM FLUSH LOGS")?;
    s.on_first(&format!("GRANT SYSTEM FLUSH LOGS ON *.* TO {PUBLISHER}")).await?;
    ends(s, &publication, "Succeeded", "").await?;

    s.spoilt = true;
    let publication = loaded(s, "pub_2").await?;
    delete(s, "ALTER TABLE {db}.orders DROP PARTITION 0").await?;
    s.on_first("SYSTEM FLUSH LOGS").await?;
    s.on_first("TRUNCATE TABLE system.part_log").await?;
    let blocked = publish(s, &publication, "Blocked", "CAPABILITY_MISSING").await?;
    says(&blocked["status"]["error"], "system.part_log")?;
    has_ids(s, "orders", "1001").await
}
