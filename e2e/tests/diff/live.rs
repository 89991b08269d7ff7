//! Tables that are written to between the command's requests.

use crate::database::Database;
use crate::expected::{all, require};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, FaultProxy, Hook, Rule};
use serde_json::json;

const TABLES: &str = "
    CREATE TABLE a (id UInt64, amount UInt32) ENGINE = MergeTree ORDER BY id AS SELECT number, number FROM numbers(5000);
    CREATE TABLE b (id UInt64, amount UInt32) ENGINE = MergeTree ORDER BY id AS SELECT * FROM a WHERE id != 77";

/// Runs the statements before each request that goes through the proxy.
fn before_each_request(db: &Database, proxy: &FaultProxy, statements: &'static str) {
    let db = db.clone();
    let turn = std::sync::Arc::new(tokio::sync::Mutex::new(()));
    let hook = Hook::new(move |_| {
        let (db, turn) = (db.clone(), turn.clone());
        async move {
            let _turn = turn.lock().await;
            db.servers[0].flush_query_log().await?;
            db.sql(statements).await?;
            Ok(async { Ok(()) })
        }
    });
    proxy.clear_rules();
    proxy.rule(Rule::new(Fault::Around(hook)).lasting());
}

/// The missing row arrives when the right table has been read once.
pub async fn difference_goes_away(db: Database) -> Result<()> {
    db.sql(TABLES).await?;
    let (proxied, proxy) = db.behind_proxy().await?;
    let late = "INSERT INTO b SELECT 77, 77 WHERE (SELECT count() FROM b) = 4999
        AND (SELECT count() FROM system.query_log WHERE user = '$db' AND has(tables, '$db.b') AND read_rows >= 4999) > 0";
    before_each_request(&db, &proxy, late);
    proxied.diff("$db.a $db.b", json!({"exit": 0, "counts": [0, 0, 0]})).await?;
    require(db.number("SELECT count() FROM b").await? == 5000, "the late row")
}

pub async fn under_inserts(db: Database) -> Result<()> {
    db.sql(TABLES).await?;
    let (proxied, proxy) = db.behind_proxy().await?;
    before_each_request(&db, &proxy, "INSERT INTO b SELECT max(id) + 1, 0 FROM b");
    let written = json!({"left": {"written": false}, "right": {"written": true}, "onlyLeft": 1});
    let mut results = vec![
        proxied.diff("$db.a $db.b", json!({"exit": 1, "table": written, "says": ["--where"]})).await,
        proxied.diff("$db.a $db.b --allow-new-rows", json!({"exit": 1, "counts": [1, 0, 0]})).await,
    ];
    db.sql("INSERT INTO b VALUES (77, 77)").await?;
    results.push(proxied.diff("$db.a $db.b --allow-new-rows", json!({"exit": 0, "counts": [0, 0, 0]})).await);
    results.push(proxied.diff(r#"$db.a $db.b --where "id < 5000""#, json!({"exit": 0})).await);

    // A merge is no write.
    before_each_request(&db, &proxy, "OPTIMIZE TABLE b FINAL");
    results
        .push(proxied.diff("$db.a $db.b", json!({"exit": 1, "table": {"right": {"written": false}}})).await);
    all(results)
}
