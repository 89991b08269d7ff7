//! The workload that all clients are in, on one server.

use crate::support::facts::granted;
use publication_protocol::rebuild::writers::workload::{Occupant, Scheduler, Traffic, Workload};

pub const WORKLOAD: &str = "writers";
const LIMITS: &str = "max_concurrent_queries = 9, max_queries_per_second = 9, max_burst_queries = 9";

#[derive(Debug, Clone)]
pub struct Admission {
    /// What follows `CREATE WORKLOAD`.
    definition: String,
    pub is_changed: bool,
    /// A closed workload admits one more query.
    is_throttled: bool,
}

fn own_definition() -> String {
    format!("{WORKLOAD} IN everyone SETTINGS {LIMITS}")
}

impl Admission {
    pub fn new() -> Self {
        Self { definition: own_definition(), is_changed: false, is_throttled: false }
    }

    pub fn define(&mut self, definition: &str) {
        definition.clone_into(&mut self.definition);
        self.is_changed = definition != own_definition();
        self.is_throttled &= self.is_changed;
    }

    /// It is false if the query has to wait.
    pub fn admit(&mut self) -> bool {
        !std::mem::replace(&mut self.is_throttled, self.is_changed)
    }

    pub fn traffic(&self, running: Vec<Occupant>) -> Traffic {
        Traffic {
            workload: self.workload(),
            is_throttled: self.is_throttled,
            is_vacant: running.is_empty(),
            running,
        }
    }

    pub fn scheduler(&self) -> Scheduler {
        Scheduler {
            version: "25.8".into(),
            workloads: vec![self.workload()],
            has_query_resource: true,
            grants: vec![granted("ALL")],
            ..Scheduler::default()
        }
    }

    fn workload(&self) -> Workload {
        let create_query = format!("CREATE WORKLOAD {}", self.definition);
        Workload { name: WORKLOAD.into(), parent: "everyone".into(), create_query }
    }
}
