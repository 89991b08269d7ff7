//! T-6: the delay of the inserts beside steady writers, while Keeper is down, and in an empty table.

use super::partitions::held_at;
use super::{build, candidate, ends, has_ids, publish, says};
use crate::partitions::grant;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, StatementKind};
use std::cell::Cell;

const DELAYED: &str = "SELECT position(engine_full, 'parts_to_delay_insert') > 0 FROM system.tables WHERE database = '{db}' AND name = 'orders'";

/// Three clients insert into another partition without a break, and each insert takes 3 seconds.
// proves: T-6
pub async fn steady_batches(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    let (s, publication) = (&*s, candidate(s, "part_1", 2).await?);
    let (has_ended, inserts) = (Cell::new(false), Cell::new(0));
    let write = async |mut seconds: u32| -> Result<()> {
        while !has_ended.get() {
            let id = 1_000 + inserts.replace(inserts.get() + 1);
            s.on_first(&format!("INSERT INTO {{db}}.orders (id) SELECT {id} + sleep({seconds})")).await?;
            seconds = 3;
        }
        Ok(())
    };
    let published = async {
        let published = async {
            s.everywhere_gives("SELECT count() > 3 FROM {db}.orders", "1").await?;
            publish(s, &publication, "Succeeded", "").await
        };
        (published.await, has_ended.set(true)).0
    };
    tokio::try_join!(write(1), write(2), write(3), published)?;
    let wanted = format!("[2]\t{}", inserts.get());
    s.everywhere_gives("SELECT groupArrayIf(id, id < 1000), countIf(id >= 1000) FROM {db}.orders", &wanted)
        .await
}

// proves: T-6
pub async fn keeper_down(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    let publication = candidate(s, "part_1", 2).await?;
    let set = s
        .env
        .rule(s.fault(Fault::HoldAnswer, StatementKind::Alter).containing("min_delay_to_insert_ms ="))?;
    s.env.publish(&publication).await?;
    set.reached(1, SOON).await?;
    s.everywhere_gives(DELAYED, "1").await?;
    s.spoilt = true;
    s.env.zookeeper.kill9().await?;
    set.release();
    s.everywhere_gives(DELAYED, "0").await?;
    has_ids(s, "orders", "1").await?;
    s.env.zookeeper.restart().await?;
    ends(s, &publication, "Succeeded", "").await?;
    s.spoilt = false;
    expect("the delay", &s.on_first(DELAYED).await?.as_str(), &"0")?;
    has_ids(s, "orders", "2").await
}

// proves: T-6
pub async fn lost_in_the_pause(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[]).await?;
    let publication = candidate(s, "part_1", 2).await?;
    let held = held_at(s, &publication, "`orders` REPLACE PARTITION").await?;
    s.on_first(
        "INSERT INTO {db}.orders (id) SETTINGS async_insert = 1, wait_for_async_insert = 0 VALUES (1007)",
    )
    .await?;
    s.on_first("SYSTEM FLUSH ASYNC INSERT QUEUE").await?;
    s.everywhere_gives("SELECT count() FROM system.processes WHERE query_kind = 'AsyncInsertFlush'", "0")
        .await?;
    held.release();
    says(&ends(s, &publication, "Failed", "LATE_WRITES").await?["status"]["error"], "are in no table")?;
    has_ids(s, "orders", "2").await
}
