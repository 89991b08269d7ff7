//! What the replicas' views say of each other, for people.

use super::shards::place;
use super::{ClusterRow, ReplicaView, replica_label};
use crate::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// A row without what is not its name.
fn key(row: &ClusterRow) -> Row {
    (row.shard, row.replica, row.host.clone(), row.port, None)
}

fn is_sharded(views: &[ReplicaView]) -> bool {
    views.iter().flat_map(|view| &view.rows).any(|row| row.shard > 1)
}

pub(super) fn label(row: &Row, sharded: bool) -> String {
    replica_label(&row.2, row.3, sharded.then_some(row.0), row.1)
}

/// A server for people: by its UUID, and by the row that is its own, or that nobody else takes for itself, or by all
/// that it takes for itself.
pub(super) fn who(views: &[ReplicaView], server: &ServerUuid) -> String {
    let own =
        |view: &ReplicaView| -> Vec<Row> { view.rows.iter().filter(|row| row.is_local).map(key).collect() };
    let (its, others): (Vec<&ReplicaView>, Vec<&ReplicaView>) =
        views.iter().partition(|view| view.server_uuid == *server);
    let local: BTreeSet<_> = its.iter().flat_map(|view| own(view)).collect();
    let taken: BTreeSet<_> = others.iter().flat_map(|view| own(view)).collect();
    let rows = views.iter().flat_map(|view| &view.rows);
    let left: BTreeSet<_> = rows.map(key).filter(|row| !taken.contains(row)).collect();
    let one = [&local, &left].into_iter().find(|rows| rows.len() == 1).and_then(BTreeSet::first);
    let sharded = is_sharded(views);
    if let Some((shard, replica, host, port, _)) = one {
        return format!("{host}:{port} ({}, server {server})", place(sharded.then_some(*shard), *replica));
    }
    let names: Vec<String> = local.iter().map(|row| label(row, sharded)).collect();
    if names.is_empty() { format!("server {server}") } else { format!("server {server} ({})", some(&names)) }
}

/// Rows that no server takes for its own, as people name them.
pub(super) fn unanswered(views: &[ReplicaView]) -> String {
    let rows = || views.iter().flat_map(|view| &view.rows);
    let taken: BTreeSet<_> = rows().filter(|row| row.is_local).map(key).collect();
    let left: BTreeSet<_> = rows().map(key).filter(|row| !taken.contains(row)).collect();
    let names: Vec<String> = left.iter().map(|row| label(row, is_sharded(views))).collect();
    if names.is_empty() { String::new() } else { format!("; no server responded as {}", some(&names)) }
}

/// What each of two views has and the other has not.
pub(super) fn differs(its: &Shape, others: &Shape) -> String {
    let sharded = its.iter().chain(others).any(|row| row.0 > 1);
    let name = |row: &Row| label(row, sharded);
    let only = |these: &Shape, those: &Shape| -> Vec<String> {
        let left = these.iter().filter(|row| !those.contains(row));
        left.map(|row| match those.iter().any(|other| name(other) == name(row)) {
            true => format!("{} with internal_replication {}", name(row), shown(row.4)),
            false => name(row),
        })
        .collect()
    };
    format!("it has {}, and lacks {}", some(&only(its, others)), some(&only(others, its)))
}

fn shown(internal_replication: Option<bool>) -> &'static str {
    match internal_replication {
        Some(true) => "1",
        Some(false) => "0",
        None => "not shown",
    }
}

/// A few of them.
fn some(names: &[String]) -> String {
    const SHOWN_MAX: usize = 3;
    let shown = names.iter().take(SHOWN_MAX).cloned().collect::<Vec<_>>().join(", ");
    match names.len() {
        0 => "no other row".to_owned(),
        many if many > SHOWN_MAX => format!("{shown} and {} more", many - SHOWN_MAX),
        _ => shown,
    }
}

/// Sorted, duplicates kept: a replica listed twice must be seen.
pub(super) type Shape = Vec<Row>;

/// Shard, replica, host, port, `internal_replication`.
pub(super) type Row = (u32, u32, String, u16, Option<bool>);

pub(super) fn shape(rows: &[ClusterRow]) -> Shape {
    let mut shape: Shape =
        rows.iter().map(|r| (r.shard, r.replica, r.host.clone(), r.port, r.internal_replication)).collect();
    shape.sort_unstable();
    shape
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: B-1
    #[test]
    fn what_two_views_differ_in_is_named_and_bounded() {
        let view = |replicas: u32, internal| -> Shape {
            (1..=replicas).map(|replica| (1, replica, format!("h{replica}"), 9000, internal)).collect()
        };
        let three = "h1:9000 (replica 1), h2:9000 (replica 2), h3:9000 (replica 3)";
        assert_eq!(differs(&view(3, None), &vec![]), format!("it has {three}, and lacks no other row"));
        assert_eq!(
            differs(&view(5, None), &vec![]),
            format!("it has {three} and 2 more, and lacks no other row")
        );
        let told = differs(&view(1, Some(true)), &view(1, Some(false)));
        assert!(
            told.contains("internal_replication 1,") && told.ends_with("internal_replication 0"),
            "{told}"
        );
        assert!(differs(&view(1, None), &view(1, Some(true))).contains("internal_replication not shown"));
    }
}
