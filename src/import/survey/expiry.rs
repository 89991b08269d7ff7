//! Finds what the source keeps although its TTL has ended.
//!
//! A part stores its deadlines when it is written. If a TTL was added or shortened later, and not materialized, the part keeps its rows.
//! The copy gets new deadlines, so it would delete them, and the comparison leaves them out.

use crate::import::Result;
use crate::import::endpoint::Endpoint;
use crate::import::rules::object::Object;
use crate::import::rules::ttl::{deadline, is_due, shown, stored_deadlines};
use futures::future::join_all;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::ttl::Ttl;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Expired {
    /// These rows are past a TTL. Most often, they only wait for a merge.
    pub rows: u64,
    /// It has a refusal for each TTL that some parts with such rows or values do not know of.
    pub refusals: Vec<String>,
}

/// What the scan has found in one part. The lists have an item for each TTL.
#[derive(Deserialize)]
struct Found {
    part: String,
    rows: u64,
    due_rows: Vec<u64>,
    first_seconds: Vec<i64>,
}

#[derive(Deserialize)]
struct StoredDeadline {
    part: String,
    seconds: i64,
}

pub(super) async fn expired(source: &Endpoint, table: &Object, columns: &[Column]) -> Result<Expired> {
    let ttls = Ttl::all_in(&table.create_table_query);
    if ttls.is_empty() {
        return Ok(Expired::default());
    }
    // Parts come and go during the scan, so they are listed before and after it. A failure counts only if that TTL has due rows.
    let before = join_all(ttls.iter().map(|ttl| stored(source, table, ttl))).await;
    let found = source.read::<Found>(&scan(source, table, &ttls, columns), &source.own.settings).await?;
    let mut expired = Expired { rows: found.iter().map(|it| it.rows).sum(), refusals: Vec::new() };
    for (index, (ttl, before)) in ttls.iter().zip(before).enumerate() {
        let due = Vec::from_iter(found.iter().filter_map(|it| {
            Some((
                &it.part,
                *it.due_rows.get(index).filter(|rows| **rows > 0)?,
                *it.first_seconds.get(index)?,
            ))
        }));
        if due.is_empty() {
            continue;
        }
        let deadlines = before?.into_iter().chain(stored(source, table, ttl).await?);
        let deadlines = BTreeMap::from_iter(deadlines.map(|it| (it.part, it.seconds)));
        let kept = due.into_iter().filter(|(part, _, first_seconds)| {
            deadlines.get(*part).is_none_or(|stored| *stored == 0 || stored > first_seconds)
        });
        let rows: u64 = kept.map(|(_, rows, _)| rows).sum();
        expired.refusals.extend((rows > 0).then(|| refusal(&table.name, ttl, rows)));
    }
    Ok(expired)
}

async fn stored(source: &Endpoint, table: &Object, ttl: &Ttl) -> Result<Vec<StoredDeadline>> {
    source.ask(&stored_deadlines(ttl, &source.among([&table.name]))).await
}

fn scan(source: &Endpoint, table: &Object, ttls: &[Ttl], columns: &[Column]) -> String {
    let each = |item: &dyn Fn(&Ttl) -> String| Vec::from_iter(ttls.iter().map(item)).join(", ");
    let deletes_row = String::from_iter(
        ttls.iter().filter(|it| it.column.is_none()).map(|it| format!(" OR {}", is_due(it, columns))),
    );
    // The aliases stand outside, where no column can have their names.
    format!(
        "SELECT __our_part AS part, __our_rows AS rows, __our_due AS due_rows, __our_first AS first_seconds \
         FROM (SELECT _part AS __our_part, countIf(0{deletes_row}) AS __our_rows, [{}] AS __our_due, [{}] AS __our_first \
         FROM {}.{} GROUP BY __our_part) WHERE arraySum(__our_due) > 0",
        each(&|ttl| format!("countIf({})", is_due(ttl, columns))),
        each(&|ttl| format!("minIf({}, {})", deadline(ttl), is_due(ttl, columns))),
        identifier(&source.database),
        identifier(&table.name)
    )
}

fn refusal(table: &str, ttl: &Ttl, rows: u64) -> String {
    let (what, removal) = match &ttl.column {
        Some(column) => {
            (format!("values of {column}"), format!("MODIFY COLUMN {} REMOVE TTL", identifier(column)))
        }
        None => ("rows".to_owned(), "REMOVE TTL".to_owned()),
    };
    format!(
        "{table} has {rows} {what} that are past their TTL. The source keeps them, because {} was never materialized, but the new table \
         would delete them. To keep them, run ALTER TABLE {} {removal} on the source. To lose them, pass --accept LostHistory",
        shown(ttl),
        identifier(table)
    )
}
