//! D-1: what the two names are before the record is taken. The object's status keeps it, so that an exchange that somebody makes
//! by hand while the object waits is never undone.

use crate::driver::publication::{Pass, PortCall, Stage, Then};
use crate::observation::generation::TableFact;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::types::finding::Finding;

/// Reads both tables in a pass that ends with these findings, without an admission.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FirstLook {
    findings: Vec<Finding>,
}

impl FirstLook {
    /// An object that remembers both tables needs no read.
    pub(crate) fn before_ending(pass: &Pass, findings: Vec<Finding>) -> Then {
        if pass.intent.replaces.is_some() && pass.intent.publishes.is_some() {
            return Then::Trouble(findings);
        }
        let names = &pass.intent.names;
        let ask = pass.ask(vec![names.target.clone(), names.candidate.clone()]);
        Stage::FirstLook(Self { findings }).asks(PortCall::replicas(ask))
    }

    pub(crate) fn resume(self, pass: &mut Pass, answer: &ReplicasAnswer) -> Then {
        note_names(pass, answer);
        Then::Trouble(self.findings)
    }
}

/// Also of replicas that cannot be admitted yet: by then the tables may be exchanged.
pub(super) fn note_names(pass: &mut Pass, answer: &ReplicasAnswer) {
    let names = &pass.intent.names;
    // P-3: UUIDs may differ by replica, so the status goes on following a replica that has a table which it remembers.
    let remembered: Vec<_> = pass.intent.replaces.iter().chain(&pass.intent.publishes).collect();
    let is_followed = |replica: &&ReplicaAnswer| {
        replica.tables.values().filter_map(TableFact::identity).any(|table| remembered.contains(&&table.uuid))
    };
    let mut replicas: Vec<_> = answer.replicas.iter().filter(is_followed).collect();
    if replicas.is_empty() && (remembered.is_empty() || answer.failures.is_empty()) {
        replicas.extend(&answer.replicas);
    }
    let seen =
        |name: &String| replicas.iter().find_map(|replica| replica.tables.get(name)?.identity().cloned());
    pass.report.target = seen(&names.target);
    pass.report.candidate = seen(&names.candidate);
}
