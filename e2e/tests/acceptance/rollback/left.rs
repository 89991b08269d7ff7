//! the table that a rollback leaves, and one that has no rows left to restore.

use super::{TARGET, command, expect_rows, publish, rows_on};
use crate::case::{Case, case};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use serde_json::json;

pub const CASES: &[Case] = &[
    case("rollbacks_leave_room_for_a_publication", 2, |s| Box::pin(leave_room(s))),
    case("rollback_to_an_emptied_table", 2, |s| Box::pin(emptied(s))),
];

async fn until_retired(s: &Stage, rows: &[u64]) -> Result<()> {
    eventually(SOON, "the retained tables", || async {
        let (_, retired) = rows_on(s, 0).await?;
        Ok(Seen::when(retired == rows, format!("{retired:?}")))
    })
    .await
}

// proves: R-9
async fn leave_room(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 1, 0).await?;
    for rows in 2..=5 {
        publish(s, rows, json!({})).await?;
        command(s, "rollback", &[], 0).await?;
    }
    publish(s, 6, json!({})).await?;
    until_retired(s, &[1]).await?;

    // This rollback hides a row that no other table has, so the next publication does not end that table's day.
    s.on_first(&format!("INSERT INTO {{db}}.{TARGET} (id) VALUES (9000)")).await?;
    command(s, "rollback", &["--hide-new-rows"], 0).await?;
    publish(s, 8, json!({})).await?;
    publish(s, 9, json!({})).await?;
    until_retired(s, &[7, 8]).await
}

// proves: R-6
async fn emptied(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let first = publish(s, 5, json!({})).await?;
    let old = first["status"]["retained"][0]["table"].as_str().unwrap_or_default();
    s.on_first(&format!(
        "ALTER TABLE {{db}}.{old} MODIFY TTL toDateTime(id + 1) SETTINGS mutations_sync = 2, alter_sync = 2"
    ))
    .await?;
    s.everywhere_gives(&format!("SELECT count() FROM {{db}}.{old}"), "0").await?;

    let refused = command(s, "rollback", &[], 1).await?;
    expect(&refused, &["has no rows", "--allow-empty"].map(|words| refused.contains(words)), &[true; 2])?;
    expect_rows(s, 5, &[0]).await?;
    for (options, live, retired) in [(&["--allow-empty"][..], 0, 5), (&[], 5, 0)] {
        let said = command(s, "rollback", options, 0).await?;
        let is_count = |line: &str| line.split_whitespace().eq(["rows", &live.to_string()]);
        expect(&said, &said.lines().any(is_count), &true)?;
        expect_rows(s, live, &[retired]).await?;
    }
    Ok(())
}
