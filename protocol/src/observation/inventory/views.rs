//! What the members' views say of each other, for people.

use super::{ClusterRow, MemberView, member_name};
use crate::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// A server for people: by its UUID, and by the row that is its own, or that nobody else takes for itself, or by all
/// that it takes for itself.
pub(super) fn who(views: &[MemberView], server: &ServerUuid) -> String {
    let own = |view: &MemberView| -> Vec<(u32, String, u16)> {
        let local = view.rows.iter().filter(|row| row.is_local);
        local.map(|row| (row.replica, row.host.clone(), row.port)).collect()
    };
    let (its, others): (Vec<&MemberView>, Vec<&MemberView>) =
        views.iter().partition(|view| view.server_uuid == *server);
    let local: BTreeSet<_> = its.iter().flat_map(|view| own(view)).collect();
    let taken: BTreeSet<_> = others.iter().flat_map(|view| own(view)).collect();
    let rows = views.iter().flat_map(|view| &view.rows);
    let left: BTreeSet<_> =
        rows.map(|r| (r.replica, r.host.clone(), r.port)).filter(|row| !taken.contains(row)).collect();
    let one = [&local, &left].into_iter().find(|rows| rows.len() == 1).and_then(BTreeSet::first);
    if let Some((replica, host, port)) = one {
        return format!("{host}:{port} (replica {replica}, server {server})");
    }
    let names: Vec<String> =
        local.iter().map(|(replica, host, port)| member_name(host, *port, *replica)).collect();
    if names.is_empty() { format!("server {server}") } else { format!("server {server} ({})", some(&names)) }
}

/// Rows that no server takes for its own, as people name them.
pub(super) fn unanswered(views: &[MemberView]) -> String {
    let row = |row: &ClusterRow| (row.replica, row.host.clone(), row.port);
    let rows = || views.iter().flat_map(|view| &view.rows);
    let taken: BTreeSet<_> = rows().filter(|row| row.is_local).map(row).collect();
    let left: BTreeSet<_> = rows().map(row).filter(|row| !taken.contains(row)).collect();
    let names: Vec<String> =
        left.iter().map(|(replica, host, port)| member_name(host, *port, *replica)).collect();
    if names.is_empty() { String::new() } else { format!("; no server responded as {}", some(&names)) }
}

/// What each of two views has and the other has not.
pub(super) fn differs(its: &Shape, others: &Shape) -> String {
    let name = |row: &Row| member_name(&row.2, row.3, row.1);
    let only = |these: &Shape, those: &Shape| -> Vec<String> {
        let left = these.iter().filter(|row| !those.contains(row));
        left.map(|row| match those.iter().any(|other| name(other) == name(row)) {
            true => format!("{} in shard {} with internal_replication {}", name(row), row.0, shown(row.4)),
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
type Row = (u32, u32, String, u16, Option<bool>);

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
