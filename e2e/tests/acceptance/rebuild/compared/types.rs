//! A JSON column gets another limit. ClickHouse converts it through its text, in which the float 20.0 looks like an integer.

use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::proxy::{Rewriter, Statement};
use serde_json::json;
use std::sync::Arc;

const FLOATS: &str = "SELECT sum(body.price.:Float64) FROM {db}.events";

/// Starts the rebuild, unless the server is too old for the type.
async fn start(s: &mut Stage) -> Result<bool> {
    if s.lane == Lane::V24_8 {
        return Ok(false);
    }
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", "id UInt64, body JSON", "", "ORDER BY id").await?;
    s.merge_tree("events__pub_new", "id UInt64, body JSON(max_dynamic_paths = 256)", "", "ORDER BY id")
        .await?;
    let rows = r#"number, if(number < 2000, '{"price": 20.0}', '{"price": 19.5}') FROM numbers(4000)"#;
    s.on_first(&format!("INSERT INTO {{db}}.events SELECT {rows}")).await?;
    s.everywhere_gives(FLOATS, "79000").await?;
    s.rebuild(json!({"accept": ["ChangedColumns"]})).await?;
    Ok(true)
}

// proves: Y-1
pub async fn converted(s: &mut Stage) -> Result<()> {
    if !start(s).await? {
        return Ok(());
    }
    s.rebuild_is("phase", "Completed").await?;
    s.everywhere_gives(FLOATS, "79000").await?;
    s.rebuild_says("Failed", "give that path a type").await?;
    s.cancel_rebuild().await?;

    let typed = "id UInt64, body JSON(max_dynamic_paths = 256, price Float64)";
    s.merge_tree("events__pub_typed", typed, "", "ORDER BY id").await?;
    s.rebuild(json!({"candidate": "events__pub_typed", "accept": ["ChangedColumns"]})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT sum(body.price) FROM {db}.events", "79000").await
}

/// Turns off the copy's own test of each value, as for the rows that an earlier release has copied.
struct Unguarded;

impl Rewriter for Unguarded {
    fn rewrite(&self, statement: &Statement) -> Option<String> {
        statement
            .text
            .contains("'does not fit'")
            .then(|| statement.text.replace("NOT throwIf(", "NOT ignore("))
    }
}

// proves: Y-5, Y-15
pub async fn unguarded(s: &mut Stage) -> Result<()> {
    let rewriter = Arc::new(Unguarded);
    s.env.proxies.iter().for_each(|proxy| proxy.rewrite_with(&rewriter));
    if !start(s).await? {
        return Ok(());
    }
    let status = s.rebuild_says("Failed", "body").await?;
    crate::stage::expect("the code", &status["error"]["code"], &json!("ROW_COUNT_MISMATCH"))?;
    s.everywhere_gives(FLOATS, "79000").await
}
