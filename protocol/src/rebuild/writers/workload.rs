//! Holds inserts in a ClickHouse workload during the switch, so that they wait instead of failing, and checks that a server can do so
//! (Y-17).
//!
//! A query takes a slot of its workload before it looks up its table, so an insert that waits there reaches the new table. The
//! operator closes a workload by lowering its rate. It never changes the number of slots, which can crash a busy server.

use crate::admission::preflight::Grant;
use crate::admission::preflight::grants::holds;
use crate::admission::preflight::versions::line;
use crate::record::rebuild::Rate;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The oldest ClickHouse version with which holding queries in a workload is tested.
const TESTED_FROM: (u32, u32) = (25, 8);
const SLOTS: &str = "max_concurrent_queries";
const PER_SECOND: &str = "max_queries_per_second";
const BURST: &str = "max_burst_queries";
/// The `max_queries_per_second` of a closed workload, which admits one query in eleven days. A rate of 0 would mean no limit.
const CLOSED: &str = "0.000001";
/// The grants that the operator's user needs for `holdWriters`, each with its purpose.
pub const WORKLOAD_RIGHTS: [(&str, &str); 3] = [
    ("CREATE WORKLOAD", "a rebuild closes the writers' workload for its switch, and opens it again"),
    ("DROP WORKLOAD", "CREATE OR REPLACE needs it too"),
    ("SYSTEM FLUSH ASYNC INSERT QUEUE", "queued inserts are stored before the pause"),
];
pub(crate) const SET_UP: &str = "The platform team runs the statements that `grants` prints on every replica, or `init --apply --rebuilds --hold-writers`.";

/// A row of `system.workloads`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Workload {
    pub name: String,
    /// The name of the parent workload. It is empty for the root.
    pub parent: String,
    pub create_query: String,
}

impl Workload {
    /// Gives the byte range of this setting's value in `create_query`, provided that the setting occurs once and is a positive number.
    fn value_at(&self, setting: &str) -> Option<Range<usize>> {
        let (before, after) = self.create_query.split_once(&format!(" {setting} = "))?;
        let value = after.split([',', ' ']).next()?;
        let start = self.create_query.len() - after.len();
        let is_alone = !before.contains(setting) && !after.contains(setting);
        (is_alone && is_limit(value)).then(|| start..start + value.len())
    }

    pub(crate) fn rate(&self) -> Option<Rate> {
        let value = |setting| Some(self.create_query[self.value_at(setting)?].to_owned());
        Some(Rate { per_second: value(PER_SECOND)?, burst: value(BURST)? })
    }

    /// The workload's `max_concurrent_queries`.
    pub(crate) fn slots(&self) -> Option<u64> {
        self.create_query[self.value_at(SLOTS)?].parse().ok()
    }

    pub fn is_closed(&self) -> bool {
        self.rate().is_some_and(|it| it.per_second.parse::<f64>() == CLOSED.parse())
    }

    /// Gives this workload's definition with another rate and burst, without the leading `CREATE WORKLOAD`.
    pub(crate) fn with_rate(&self, rate: &Rate) -> Option<String> {
        let mut changed = self.clone();
        for (setting, value) in [(PER_SECOND, &rate.per_second), (BURST, &rate.burst)] {
            let at = changed.value_at(setting).filter(|_| is_limit(value))?;
            changed.create_query.replace_range(at, value);
        }
        changed.create_query.strip_prefix("CREATE WORKLOAD ").map(str::to_owned)
    }
}

fn is_limit(value: &str) -> bool {
    value.parse::<f64>().is_ok_and(|it| it > 0.0 && it.is_finite())
}

/// Gives the rate that stops a workload from admitting queries. Each server gets a different burst below 1, so servers that later show
/// the same burst must share their workloads through Keeper.
pub(crate) fn closed_rate(server: usize) -> Rate {
    Rate { per_second: CLOSED.to_owned(), burst: format!("0.001{server:03}") }
}

/// What is going on in a workload on one server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The workload's definition. Its fields are empty if the server has no such workload.
    pub workload: Workload,
    /// The scheduler admits no further query.
    pub is_throttled: bool,
    /// No query holds one of the workload's `max_concurrent_queries` slots.
    pub is_vacant: bool,
    /// The queries that are running in the workload, including flushes of asynchronous inserts, which take no slot.
    pub running: Vec<Occupant>,
}

impl Traffic {
    pub(crate) fn admits_nothing(&self) -> bool {
        self.workload.is_closed() && self.is_throttled
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.admits_nothing() && self.is_vacant && self.running.is_empty()
    }
}

/// A query that is running in the workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Occupant {
    pub id: String,
    /// The query's user. It is empty for a flush of asynchronous inserts.
    pub user: String,
    pub elapsed_ms: u64,
    /// The query is an insert with `distributed_foreground_insert`, so it may be waiting for a slot on another shard.
    pub is_foreground: bool,
}

impl Occupant {
    /// Describes this query for a status message.
    pub(crate) fn text(&self) -> String {
        let what = match self.user.as_str() {
            "" => "an asynchronous insert".to_owned(),
            user => format!("a query of user {user}"),
        };
        if self.is_foreground { what + " with distributed_foreground_insert = 1" } else { what }
    }
}

/// How one server schedules queries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scheduler {
    /// How messages name the server.
    pub server: String,
    pub version: String,
    pub workloads: Vec<Workload>,
    pub has_query_resource: bool,
    /// The server has `throw_on_unknown_workload`.
    pub refuses_unknown_workloads: bool,
    /// The workloads in which the queries of the operator and of the `rebuildUser` run.
    pub own_workloads: BTreeSet<String>,
    /// The grants of the operator's user.
    pub grants: Vec<Grant>,
    /// Maps each privilege to the wider one that includes it, such as `CREATE WORKLOAD` to `CREATE`. That differs between ClickHouse
    /// versions.
    pub groups_of_rights: BTreeMap<String, String>,
}

impl Scheduler {
    pub fn is_supported(&self) -> bool {
        line(&self.version) >= Some(TESTED_FROM)
    }

    pub fn workload(&self, name: &str) -> Option<&Workload> {
        self.workloads.iter().find(|it| it.name == name)
    }

    pub fn has_children(&self, name: &str) -> bool {
        self.workloads.iter().any(|it| it.parent == name)
    }

    /// Says why this workload cannot hold inserts on this server, for the reasons that no CREATE or GRANT would fix.
    pub fn misfit(&self, name: &str) -> Option<Finding> {
        let lacks_a_limit = |it: &Workload| it.rate().is_none() || it.value_at(SLOTS).is_none();
        let (why, remedy) = if !self.is_supported() {
            ("needs ClickHouse 25.8 or newer", "Upgrade the server, or do without holdWriters.")
        } else if name == "default" || self.own_workloads.contains(name) {
            (
                "would hold the operator's own queries",
                "Give the writers a workload of their own. The operator's user, the rebuildUser and the user in remote_servers must be outside it.",
            )
        } else if self.has_children(name) {
            ("has other workloads in it", "Name the workload that the writers have in their settings.")
        } else if self.workload(name).is_some_and(lacks_a_limit) {
            (
                "needs one value each for max_concurrent_queries, max_queries_per_second and max_burst_queries",
                "Create another workload with all three, and move the writers to it. Changing the slots of a busy workload can crash ClickHouse.",
            )
        } else {
            return None;
        };
        Some(unusable(name, &self.server, why).remedied(remedy))
    }

    fn is_granted(&self, right: &str) -> bool {
        let group_of = |right: &str| self.groups_of_rights.get(right).map(String::as_str);
        let groups = Vec::from_iter(std::iter::successors(group_of(right), |group| group_of(group)));
        holds(&self.grants, right, &groups, &TableName { database: String::new(), table: String::new() })
    }

    /// Why the operator could not hold writers in this workload.
    pub fn objection(&self, name: &str) -> Option<Finding> {
        let rights = WORKLOAD_RIGHTS.iter().map(|(right, _)| *right);
        let lacking = Vec::from_iter(rights.filter(|right| !self.is_granted(right))).join(", ");
        let missing = if self.workload(name).is_none() {
            Some("does not exist".to_owned())
        } else if !self.has_query_resource {
            Some("holds nothing, because no resource schedules queries".to_owned())
        } else {
            (!lacking.is_empty())
                .then(|| format!("cannot be closed, because the operator's user lacks {lacking}"))
        };
        self.misfit(name).or(missing.map(|why| unusable(name, &self.server, &why).remedied(SET_UP)))
    }
}

pub(crate) fn unusable(name: &str, server: &str, why: &str) -> Finding {
    Rule::Y17
        .blocks(ErrorCode::CapabilityMissing, format!("holdWriters: on {server} the workload {name} {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload(definition: &str) -> Workload {
        Workload { create_query: format!("CREATE WORKLOAD {definition}"), ..Workload::default() }
    }

    // proves: Y-17
    #[test]
    fn closing_and_opening_change_only_the_rate() {
        let own = "w IN `all` SETTINGS max_burst_queries = 20. FOR slots, max_concurrent_queries = 7, max_queries_per_second = 500";
        let closed = workload(&workload(own).with_rate(&closed_rate(1)).unwrap());
        assert_eq!(closed, workload(&own.replace("20.", "0.001001").replace("500", "0.000001")));
        assert!(closed.is_closed() && !workload(own).is_closed());
        assert_eq!(closed.with_rate(&workload(own).rate().unwrap()).unwrap(), own);
        assert_eq!(closed.with_rate(&Rate { burst: "1, weight = 2".to_owned(), ..closed_rate(0) }), None);
    }

    // proves: Y-17
    #[test]
    fn a_rate_that_is_missing_unlimited_or_repeated_cannot_be_closed() {
        for rate in [
            "weight = 1",
            "max_queries_per_second = 0",
            "max_queries_per_second = 1, max_queries_per_second = 2 FOR slots",
        ] {
            assert_eq!(workload(&format!("w SETTINGS max_burst_queries = 5, {rate}")).rate(), None, "{rate}");
        }
    }
}
