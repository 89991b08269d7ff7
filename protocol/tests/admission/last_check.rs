//! D-1 over answers of replicas: right before the dispatch everything must hold as PREPARED bound it.
#![allow(clippy::panic)]

use crate::admission::tables::Change;
use crate::support::build::{CANDIDATE, NEW, OLD, TARGET, admissible, answer, fact, record_in};
use publication_protocol::admission::Terms;
use publication_protocol::admission::revalidation::{Revalidation, revalidate};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::phase::Phase;

// proves: D-1, C-10
#[test]
fn right_before_the_dispatch_everything_must_hold_as_bound() {
    let record = record_in(Phase::Prepared, 2);
    let again = |change: Change| {
        let mut answer = admissible(2);
        change(&mut answer);
        revalidate(&record, false, &Terms::default(), &answer)
    };
    assert_eq!(again(|_| {}), Revalidation::Holds);
    let changed: [(Change, &str); 5] = [
        (
            |a| {
                for (at, replica) in a.replicas.iter_mut().enumerate() {
                    replica.tables.insert(TARGET.into(), fact(7, at as u32 + 1));
                }
            },
            "target: the table changed after",
        ),
        (
            |a| {
                for (at, replica) in a.replicas.iter_mut().enumerate() {
                    replica.tables.insert(CANDIDATE.into(), fact(7, at as u32 + 1));
                }
            },
            "candidate: the table changed after",
        ),
        (
            |a| {
                let tables = [(TARGET, Some(OLD)), (CANDIDATE, Some(NEW))];
                a.replicas = (1..=3).map(|at| answer(3, at, &tables)).collect();
            },
            "the set of replicas changed",
        ),
        (|a| a.replicas[0].health.iter_mut().for_each(|h| h.queue_size = 1), "queue_size"),
        (|a| a.replicas.iter_mut().for_each(|m| m.count = Some(11)), "11 counted"),
    ];
    for (change, named) in changed {
        match again(change) {
            Revalidation::Changed(finding) => assert!(finding.message.contains(named), "{finding:?}"),
            other => panic!("{named}: {other:?}"),
        }
    }
    let unreadable: [Change; 3] = [
        |a| a.failures.push(("h2:9000".into(), ReadFailure::Unavailable)),
        |a| {
            a.replicas.pop();
        },
        |a| {
            a.replicas[1].tables.remove(CANDIDATE);
        },
    ];
    for change in unreadable {
        assert!(matches!(again(change), Revalidation::Unreadable(_)), "waited for, not released (C-10)");
    }
}
