//! Moving a table's only copy to another replica, against the same statements typed by hand, in turn.

use std::time::{Duration, Instant};

use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::{Environment, Result};
use serde_json::{Value, json};

use crate::bed::{self, DATABASE, sized};
use crate::figures::{Figure, ms, percentile};

const BY_HAND: &str = "by_hand";
const PLACED: &str = "placed";
const MOVED_WITHIN: Duration = Duration::from_secs(300);

pub async fn measure() -> Result<Vec<Figure>> {
    let env = bed::start("placement", 3, false).await?;
    let (cluster, rows) = (&env.cluster, sized(10_000_000, 10_000) as u64);
    for table in [BY_HAND, PLACED] {
        cluster.table_with_rows(DATABASE, table, rows, 0).await?;
        // No merge runs beside a move, and both move one part.
        cluster.sql(0, &format!("OPTIMIZE TABLE {DATABASE}.{table} FINAL SETTINGS alter_sync = 2")).await?;
    }
    for rights in [
        format!("SYSTEM SYNC REPLICA ON {DATABASE}.*"),
        "TABLE ENGINE ON `Null`, TABLE ENGINE ON ReplicatedMergeTree".to_owned(),
    ] {
        cluster.sql_everywhere(&format!("GRANT {rights} TO {PUBLISHER}")).await?;
    }
    for member in 1..3 {
        cluster.sql(member, &format!("DROP TABLE {DATABASE}.{BY_HAND} SYNC")).await?;
    }
    pin(&env, 0).await?;

    let (mut by_hand_ms, mut operator_ms) = (Vec::new(), Vec::new());
    for round in 0..sized(5, 1) {
        let (from, to) = (round % 3, (round + 1) % 3);
        by_hand_ms.push(ms(by_hand(&env, from, to).await?));
        operator_ms.push(ms(pin(&env, to).await?));
        for table in [BY_HAND, PLACED] {
            let count = cluster.sql(to, &format!("SELECT count() FROM {DATABASE}.{table}")).await?;
            if count.trim() != rows.to_string() || cluster.generation(from, DATABASE, table).await?.is_some()
            {
                return Err(Error::other(table, "it has not moved"));
            }
        }
    }
    let by_hand = percentile(&by_hand_ms, 0.5)?;
    let figure = Figure::new("placement: move 10 million rows", "ms", percentile(&operator_ms, 0.5)?);
    Ok(vec![figure.against(by_hand).goal(1.2 * by_hand + 2_000.0)])
}

/// From the request that changes the object to the status that says that only this member has the table.
async fn pin(env: &Environment, member: usize) -> Result<Duration> {
    let name = env.cluster.member_name(member);
    let holders = json!([name.split(' ').next()]);
    let manifest = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "TablePlacement",
        "metadata": {"name": PLACED, "namespace": PLATFORM},
        "spec": {
            "clusterRef": {"name": CLUSTER_OBJECT}, "database": DATABASE, "table": PLACED,
            "members": holders, "reclaim": "Automatic",
        },
    });
    let (api, begun) = (&env.control_plane, Instant::now());
    match api.object(Kind::Placement, PLATFORM, PLACED).await? {
        Some(_) => api.merge_patch(Kind::Placement, PLATFORM, PLACED, &manifest).await?,
        None => drop(api.create(Kind::Placement, PLATFORM, manifest).await?),
    }
    let moved = |object: &Value| {
        let status = &object["status"];
        let ready = condition(object, "Ready")?["status"] == "True" && status["transition"] != true;
        (ready && status["holders"] == holders && status["surplus"].is_null()).then_some(())
    };
    env.wait_for(Kind::Placement, PLATFORM, PLACED, MOVED_WITHIN, "moved", moved).await?;
    Ok(begun.elapsed())
}

async fn by_hand(env: &Environment, from: usize, to: usize) -> Result<Duration> {
    let (cluster, table) = (&env.cluster, format!("{DATABASE}.{BY_HAND}"));
    let uuid = cluster.generation(from, DATABASE, BY_HAND).await?.context("the table's UUID")?;
    let read = format!(
        "SELECT create_table_query FROM system.tables WHERE database = '{DATABASE}' AND name = '{BY_HAND}' FORMAT TSVRaw"
    );
    let create = cluster.sql(from, &read).await?.replacen(&table, &format!("{table}_new UUID '{uuid}'"), 1);
    let begun = Instant::now();
    for (member, statement) in [
        (to, create),
        (to, format!("SYSTEM SYNC REPLICA {table}_new LIGHTWEIGHT")),
        (to, format!("RENAME TABLE {table}_new TO {table}")),
        (from, format!("RENAME TABLE {table} TO {table}_old")),
        (to, format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")),
        (from, format!("DROP TABLE {table}_old SYNC")),
    ] {
        cluster.sql(member, &statement).await?;
    }
    Ok(begun.elapsed())
}
