//! T-5, S-4: a set that is reverted restores its partitions from the twin.

use super::servers::{Fate, Servers};
use super::{Object, PUBLISHED, assert_rows, stored, usual};
use crate::support::build::{DEADLINES, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::verdicts::slot_name;
use futures::executor::block_on;
use publication_protocol::adjudicate::{self, Outcome, look_extended, pass_repair};
use publication_protocol::driver::set::{SetTracker, reconcile};
use publication_protocol::driver::{End, Memory, ObjectState, Report};
use publication_protocol::intent::Intent;
use publication_protocol::phase::Phase;
use publication_protocol::publisher::{Ports, Request};
use publication_protocol::receipt::{Scene, of_extended, verify_extended};
use publication_protocol::record::Slot;
use publication_protocol::repair::{Direction, RepairVerdict};

/// One pass over a set that has only this table.
fn pass(servers: &Servers) -> Report {
    let Object { intent, terms } = usual();
    let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(&servers.world) };
    let witnessed = servers.world.lock().witnesses.get(&worker.uid).copied();
    let ports =
        Ports { control: &worker, catalog: servers, ddl: servers, owners: &worker, environment: &worker };
    let (object, intent) = (ObjectState::default(), Intent { witnessed, ..intent });
    let requests = vec![Request { object: &object, intent, terms, inputs_digest: String::new() }];
    block_on(reconcile(requests, &mut SetTracker::default(), &ports, || None, |_, _| {})).set.report
}

/// Up to twelve passes. Whatever is late arrives between them.
fn run(servers: &Servers) -> Report {
    for _ in 0..11 {
        let report = pass(servers);
        if matches!(report.end, End::Succeeded | End::Failed) {
            return report;
        }
        servers.finish();
        servers.deliver();
        servers.world.advance(60_000);
    }
    pass(servers)
}

fn revert(servers: &Servers) {
    let (w, memory) = (Worker::new(&servers.world), &mut Memory::default());
    let ports = adjudicate::Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let found = block_on(look_extended(&slot_name(), DEADLINES, memory, &ports));
    let (afresh, _) = found.expect("everybody answers").expect("a record");
    let verdict =
        RepairVerdict::new("v".into(), afresh.slot.record.operation, Direction::Revert, afresh.digest());
    let outcome = block_on(pass_repair(&slot_name(), &verdict, DEADLINES, memory, &ports)).0;
    assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
}

/// The first shard's REPLACE has this fate, and every later one is refused.
fn torn(fate: Fate) -> Servers {
    let servers = Servers::new(2);
    servers.state().fates.extend([Fate::Done, Fate::Done, fate].into_iter().chain([Fate::Refused; 9]));
    pass(&servers);
    servers.state().fates.clear();
    servers
}

// proves: T-5
#[test]
fn a_torn_set_finishes_by_itself() {
    let servers = torn(Fate::Half);
    let report = run(&servers);
    assert_eq!(report.end, End::Succeeded, "{:?}", report.findings);
    assert_rows(&servers, TARGET, PUBLISHED);
}

// proves: T-5, S-4
#[test]
fn no_fate_of_a_statement_keeps_a_reverted_set_from_its_old_partitions() {
    let fates = [Fate::Done, Fate::AnswerLost, Fate::Lost, Fate::Late, Fate::Running, Fate::Half];
    for (forth, back) in fates.into_iter().flat_map(|forth| fates.map(|back| (forth, back))) {
        let servers = torn(forth);
        revert(&servers);
        servers.state().fates.push_back(back);
        let report = run(&servers);
        servers.deliver();
        servers.finish();
        let (record, extension) = stored(&servers);
        let ended = (report.end, record.phase);
        assert_eq!(ended, (End::Failed, Phase::Abandoned), "{forth:?}, {back:?}: {:?}", report.findings);
        assert_rows(&servers, TARGET, "a:old z:old");
        let slot = Slot { record, version: 40 };
        let scene = Scene::of_slot(&slot, "p/c".into(), "0", 1);
        assert_eq!(verify_extended(&of_extended(scene, &extension, None)), []);
    }
}

// proves: T-5
#[test]
fn a_revert_needs_the_twin_but_not_the_candidate() {
    for (twin_is_gone, end, rows) in [(false, End::Failed, "a:old z:old"), (true, End::Stalled, PUBLISHED)] {
        let servers = torn(Fate::Done);
        let lost = if twin_is_gone { "__retired_" } else { "__part_" };
        for member in &mut servers.world.lock().members {
            member.tables.retain(|name, _| !name.contains(lost));
        }
        revert(&servers);
        let report = run(&servers);
        assert_eq!(report.end, end, "{:?}", report.findings);
        assert_eq!(servers.rows(OLD, 0), rows);
    }
}
