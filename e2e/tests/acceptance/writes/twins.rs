//! The table with the old partitions: what stands against restoring it, and against dropping it.

use super::{build, candidate, has_ids, publish, retired, says};
use crate::partitions::grant;
use crate::rollback::command;
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

// proves: X-6
pub async fn renamed_column(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    publish(s, &candidate(s, "part_1", 2).await?, "Succeeded", "").await?;
    for table in retired(s).await?.into_iter().chain(["orders".to_owned()]) {
        s.on_first(&format!(
            "ALTER TABLE {{db}}.{table} RENAME COLUMN value TO note SETTINGS alter_sync = 2"
        ))
        .await?;
    }
    says(&json!(command(s, "rollback", &[], 1).await?), "RENAME COLUMN")?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (7)").await?;
    has_ids(s, "orders", "2 7").await?;
    says(&json!(command(s, "rollback", &[], 1).await?), "may have been written to")
}

// proves: G-3, T-5
pub async fn above_the_drop_limit(s: &mut Stage) -> Result<()> {
    s.restart_servers_with("<max_table_size_to_drop>5000</max_table_size_to_drop>").await?;
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    s.on_first("INSERT INTO {db}.orders SELECT number, randomPrintableASCII(50) FROM numbers(1000)").await?;
    candidate(s, "part_1", 2).await?;
    let args = ["--candidate", "orders__part_1", "--partition", "0", "--rows", "1", "--retain", "0"];
    let said = command(s, "publish", &args, 0).await?;
    for twin in retired(s).await? {
        says(&json!(said), &twin)?;
    }
    s.everywhere_gives("SELECT name FROM system.tables WHERE database = '{db}'", "orders").await
}
