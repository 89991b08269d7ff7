//! changes of the live table that no block number shows.

use super::tables::{created, replacing, written};
use super::*;
use crate::admission::age::{Creation, Creations};
use crate::admission::deletions::{self, Deletions, Filled, LoggedPartition, PartLog};
use crate::admission::writes::{LastWrite, Numbering, ProtectedSince, Writes};
use crate::record::{Record, Swap};
use crate::types::phase::Phase;

const THIRD: u32 = 77;

fn two_tables(live: Option<i64>, candidate: Option<i64>, write: LastWrite) -> Creations {
    let table = |table, transaction| Creation { transaction, ..created(table, 1, 0) };
    let tables = vec![table(OLD, live), table(NEW, candidate)];
    Creations { tables, writes: vec![write, written(NEW, 9)], ..Creations::default() }
}

fn in_doubt<'a>(answer: &'a Creations, replaced: &'a [String]) -> Option<Filled<'a>> {
    let tables = replacing(OLD, NEW);
    Filled::if_in_doubt(&tables, (answer, &Writes::of(&tables, None, answer).unwrap()), replaced)
}

// proves: X-6
#[test]
fn the_logs_are_read_unless_keeper_shows_everything() {
    for (live, candidate, unnumbered, reads) in [
        (Some(1), Some(5), None, false),
        (Some(1), Some(5), Some(4), false),
        (Some(1), Some(5), Some(6), true),
        (Some(1), None, None, true),
        (None, Some(5), None, true),
    ] {
        let answer = two_tables(live, candidate, LastWrite { unnumbered, ..written(OLD, 2) });
        assert_eq!(in_doubt(&answer, &[]).is_some(), reads, "{live:?} {candidate:?} {unnumbered:?}");
    }
}

// proves: X-6
#[test]
fn a_logged_change_of_a_replaced_partition_counts() {
    let (replaced, failed) = (["all".to_owned()], Some(ErrorCode::Superseded));
    let untouched = || LoggedPartition { id: "all".into(), ..LoggedPartition::default() };
    let cut = || LoggedPartition { was_cut: true, ..untouched() };
    let removed = || LoggedPartition { has_lost_a_part: true, ..untouched() };
    let expired = || LoggedPartition { ends_with_an_empty_part: true, ..removed() };
    let (full, empty) = (written(OLD, 1), LastWrite { has_rows: false, ..written(OLD, 1) });
    let outdated = LastWrite { has_outdated_rows: true, ..empty.clone() };
    for (what, live, server, partition, code) in [
        ("a dropped part", &full, "", cut(), failed),
        ("all partitions deduplicated", &full, "", LoggedPartition { id: String::new(), ..cut() }, failed),
        ("an insert", &full, "", LoggedPartition { was_written: true, ..untouched() }, failed),
        ("merged", &full, "", removed(), None),
        ("moved", &empty, "", removed(), failed),
        ("moved, and not removed yet", &outdated, "", untouched(), failed),
        ("expired", &outdated, "", expired(), None),
        ("another partition", &full, "", LoggedPartition { id: "8".into(), ..cut() }, None),
        ("only another server has a log", &full, "b", untouched(), Some(ErrorCode::CapabilityMissing)),
    ] {
        let answer = two_tables(None, None, live.clone());
        let logs = vec![PartLog { server: server.into(), partitions: vec![partition] }];
        let filled = in_doubt(&answer, &replaced).unwrap();
        let judged = deletions::judge(&names(), &filled, &Deletions { logs, failures: Vec::new() });
        assert_eq!(judged.err().map(|finding| finding.code), code, "{what}");
    }
}

/// The record after NEW has replaced OLD, while `answer` described the two.
fn published(answer: &Creations, swap: Swap) -> Record {
    let (mut record, writes) = (prepared(1), Writes::of(&replacing(OLD, NEW), None, answer).unwrap());
    record.phase = Phase::Completed;
    record.extension.loads = writes.loads((swap == Swap::Rebuild).then(|| digest(1)));
    record.extension.overtaken = writes.overtaken(swap);
    record.extension.watch = Some(Box::new(writes.watch()));
    record
}

// proves: X-6
#[test]
fn a_swap_overtakes_the_candidates_that_exist() {
    let tables = vec![created(OLD, 1, 0), created(NEW, 2, 0), created(THIRD, 10, 0)];
    let later = Creations { tables, writes: vec![written(NEW, 9)], ..Creations::default() };
    let earlier = Creations { siblings: [generation(THIRD).uuid.to_string()].into(), ..later.clone() };
    for (at_the_swap, swap, may_overlap, goes_ahead) in [
        (&earlier, Swap::Publication, false, false),
        (&earlier, Swap::Publication, true, true),
        (&earlier, Swap::Rebuild, true, false),
        (&later, Swap::Publication, false, true),
        (&later, Swap::Rebuild, false, true),
    ] {
        let record = published(at_the_swap, swap);
        let writes = Writes::of(&replacing(NEW, THIRD), Some(&record), &earlier).unwrap();
        let judged = writes.judge(ProtectedSince::Candidate { may_overlap }, &names(), &[]);
        assert_eq!(judged.is_ok(), goes_ahead, "{swap:?} {may_overlap}");
    }
}

// proves: X-6
#[test]
fn a_new_part_after_a_restart_stops_the_rollback_of_a_plain_table() {
    let answer = |seconds, server_started| {
        let write = LastWrite {
            transaction: None,
            numbering: Numbering::Plain,
            seconds,
            server_started,
            ..written(NEW, 0)
        };
        Creations {
            tables: vec![created(OLD, 1, 0), created(NEW, 2, 0)],
            writes: vec![write],
            ..Creations::default()
        }
    };
    let record = published(&answer(100, 50), Swap::Publication);
    for (what, seconds, started, goes_ahead) in
        [("merged", 200, 50, true), ("restarted", 100, 150, true), ("both", 200, 150, false)]
    {
        let now = answer(seconds, started);
        let writes = Writes::of(&replacing(NEW, OLD), Some(&record), &now).unwrap();
        assert_eq!(writes.judge(ProtectedSince::Publication, &names(), &[]).is_ok(), goes_ahead, "{what}");
    }
}
