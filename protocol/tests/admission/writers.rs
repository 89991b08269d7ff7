//! N-2, N-3: writes in flight, and profiles that forbid DDL.
#![allow(clippy::expect_used, clippy::panic)]

use crate::support::build::{CANDIDATE, NEW, TARGET, intent, inventory, names, server, unguarded_intent};
use crate::support::facts::{SECOND, one, says, table};
use crate::support::run::until_quiet;
use crate::support::stepper::{Stepper, reads_tables};
use crate::support::world::World;
use publication_protocol::admission::activity::{
    ActivityAnswer, Forwarder, QueuedInsert, ReplicaActivity, RunningQuery, judge,
};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Report};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::phase::Phase;

/// The findings when the second replica reports this.
fn judged(change: impl FnOnce(&mut ReplicaActivity)) -> Vec<Finding> {
    let mut replicas = vec![ReplicaActivity::idle(server(1)), ReplicaActivity::idle(server(2))];
    change(&mut replicas[1]);
    judge(&names(), &inventory(2), &ActivityAnswer { replicas, failures: vec![] })
}

/// `@` stands for the candidate's name.
fn query(head: &str) -> RunningQuery {
    let head = head.replace('@', CANDIDATE);
    RunningQuery {
        id: "load-1".into(),
        user: "etl".into(),
        database: "db".into(),
        head,
        function: String::new(),
        progress: Default::default(),
    }
}

fn forwarder(name: &str, clause: &str) -> Forwarder {
    Forwarder { name: table("in", name), clause: clause.replace('@', CANDIDATE) }
}

fn pass(world: &World) -> Report {
    crate::support::run::one(world, &intent(), Memory::default()).expect("no crash")
}

fn write(world: &World, table: &str) {
    world.lock().replicas[1].writing.insert(table.into(), 0);
}

/// Stops before the replicas are read for the last check.
fn before_the_last_check(world: &World, intent: &Intent) -> (Stepper, PortCall) {
    let mut stepper = Stepper::new(world, intent);
    let call =
        stepper.until(PortAnswer::Begin, |call| reads_tables(call) && world.phase() == Some(Phase::Prepared));
    (stepper, call)
}

// proves: N-2
#[test]
fn a_candidate_that_is_being_loaded_waits_without_the_slot_and_names_the_writer() {
    let world = World::new(2, true);
    write(&world, CANDIDATE);
    let message = format!("candidate: still being written by query load-1 of user etl on {SECOND}");
    for queue in [false, true] {
        world.lock().replicas[0].unhealthy = queue;
        let report = pass(&world);
        assert_eq!((report.end, world.phase()), (End::Waiting, None));
        assert_eq!(
            (report.findings[0].code, &report.findings[0].message),
            (ErrorCode::CandidateNotConverged, &message)
        );
    }
    world.lock().replicas.iter_mut().for_each(crate::support::world::ReplicaSim::calm);
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
}

// proves: N-2, B-4
#[test]
fn a_forwarder_whose_destination_is_hidden_blocks() {
    let found = one(judged(|its| its.hidden.push(table("in", "buffer"))));
    assert_eq!((found.severity, found.code), (Severity::Block, ErrorCode::AccessDenied));
    says(&found, &["in.buffer", "GRANT SHOW COLUMNS ON *.*"]);
}

// proves: N-2, D-1
#[test]
fn a_load_that_begins_after_admission_releases_the_slot() {
    let world = World::new(2, true);
    let (mut stepper, call) = before_the_last_check(&world, &intent());
    write(&world, CANDIDATE);
    let input = stepper.perform(call);
    let report = stepper.finish(input);
    assert_eq!((world.publications(), world.phase()), (0, Some(Phase::Released)));
    assert_eq!((report.end, one(report.findings).rule), (End::Waiting, "N-2"));
}

// proves: N-2, C-10
#[test]
fn writers_that_cannot_be_read_stop_the_dispatch_and_keep_the_slot() {
    let world = World::new(2, true);
    let (mut stepper, call) = before_the_last_check(&world, &intent());
    let mut input = stepper.perform(call);
    let failures = vec![("h2:9000".to_owned(), ReadFailure::Unavailable)];
    let PortAnswer::Replicas { activity, .. } = &mut input else { panic!("{input:?}") };
    *activity = Some(ActivityAnswer { replicas: vec![], failures });
    let report = stepper.finish(input);
    assert_eq!((world.publications(), world.phase()), (0, Some(Phase::Prepared)));
    assert_eq!(one(report.findings).code, ErrorCode::EndpointUnavailable);
}

// proves: N-3
#[test]
fn a_writer_to_the_target_is_one_warning_whichever_check_sees_it() {
    for (at_admission, at_the_last_check) in [(true, false), (false, true), (true, true)] {
        let world = World::new(2, true);
        if at_admission {
            write(&world, TARGET);
        }
        let (mut stepper, call) = before_the_last_check(&world, &unguarded_intent());
        world.lock().replicas[1].calm();
        if at_the_last_check {
            write(&world, TARGET);
        }
        let input = stepper.perform(call);
        let warning = one(stepper.finish(input).warnings);
        says(&warning, &["target: written by query load-1 of user etl", SECOND, "are not in the new one"]);
        assert_eq!(world.at(TARGET), [Some(NEW); 2]);
    }
}

// proves: N-2
#[test]
fn a_statement_counts_only_for_the_table_that_it_fills() {
    for (head, writes) in [
        ("INSERT INTO db.@ VALUES", true),
        ("insert into table \"@\"(id) select ?", true),
        ("INSERT INTO `db` . `@` (`cut off in a quo", true),
        ("CREATE TABLE IF NOT EXISTS db.@ UUID ? (id UInt64) AS SELECT ?", true),
        ("REPLACE TABLE @ AS SELECT ?", true),
        ("ALTER TABLE @ (ATTACH PARTITION ? FROM u)", true),
        ("ALTER TABLE @ REPLACE PARTITION ? FROM u", true),
        ("ALTER TABLE u MOVE PARTITION ? TO TABLE db.@", true),
        ("UPDATE db.@ SET v = ? WHERE ?", true),
        ("ALTER TABLE @ UPDATE v = ? WHERE ?", true),
        ("delete from @ where id = ?", true),
        ("UPDATE u SET v = ? WHERE id IN (SELECT id FROM @)", false),
        ("INSERT INTO other.@ VALUES", false),
        ("INSERT INTO @0 VALUES", false),
        ("INSERT INTO @$ VALUES", false),
        ("INSERT INTO copy SELECT * FROM db.@", false),
        ("CREATE TABLE copy AS db.@", false),
        ("ALTER TABLE copy ATTACH PARTITION ? FROM db.@", false),
        ("ALTER TABLE @ FREEZE", false),
        ("INSERT INTO FUNCTION s3(?) SELECT * FROM @", false),
        ("INSERT INTO", false),
        ("", false),
    ] {
        assert_eq!(judged(|its| its.queries.push(query(head))).len(), usize::from(writes), "{head}");
    }
    let function = format!("remote('h', currentDatabase(), '{CANDIDATE}'");
    let remote =
        RunningQuery { function, user: String::new(), ..query("INSERT INTO TABLE FUNCTION remote(?..)") };
    says(&one(judged(|its| its.queries.push(remote))), &["query load-1 of the server on"]);
}

// proves: N-2
#[test]
fn an_insert_is_followed_through_each_kind_of_forwarding_table() {
    for (clause, forwards) in [
        ("Distributed('main', 'db', '@', rand()) SETTINGS a = 1, b = 2", true),
        ("Distributed('main', '', '@')", true),
        ("Buffer('db', '@', 1, 2, 3)", true),
        ("Alias('@')", true),
        ("Alias('db.@')", true),
        ("cluster('main', db.@)", true),
        ("cluster('main', -- it's this\n 'db', /** new, **/ '@' # end", true),
        ("remote(collection, table = '@', database = 'db')", true),
        ("remote(collection, table = '@')", true),
        ("remote(collection, db = 'other', table = '@')", false),
        ("remote('h', 'db.@', 'user'", true),
        ("CREATE MATERIALIZED VIEW in.to TO db.@ ", true),
        ("Distributed('main', 'other', '@')", false),
        ("Distributed('main', 'db.@', 'u')", false),
        ("Buffer('db.@', 'u', 1)", false),
        ("Buffer('', '', 1)", false),
        ("CREATE MATERIALIZED VIEW in.to ", false),
        ("", false),
    ] {
        let found = judged(|its| {
            its.forwarders.push(forwarder("2nd", clause));
            its.queries.push(query("INSERT INTO in.2nd VALUES"));
        });
        assert_eq!(found.len(), usize::from(forwards), "{clause}");
        assert!(found.iter().all(|finding| finding.message.contains("of user etl through in.2nd on")));
    }
}

// proves: N-2
#[test]
fn waiting_rows_are_followed_along_a_chain_with_a_cycle() {
    let chain = |change: fn(&mut ReplicaActivity)| {
        judged(|its| {
            its.forwarders = vec![
                forwarder("buffer", "Buffer('in', 'raw', 1)"),
                forwarder("view", "CREATE MATERIALIZED VIEW in.view TO db.@"),
                forwarder("raw", "Distributed('main', 'in', 'buffer')"),
            ];
            its.triggers = vec![(table("in", "raw"), table("in", "view"))];
            change(its);
        })
    };
    assert_eq!(chain(|its| its.holding.push(table("in", "unrelated"))), []);
    says(&one(chain(|its| its.holding.push(table("in", "buffer")))), &["rows waiting in in.buffer on"]);
    let queued = chain(|its| {
        its.queued =
            ["c", "a", "b"].map(|id| QueuedInsert { table: table("in", "raw"), id: id.into() }).into();
    });
    says(&one(queued), &["pending asynchronous insert a through in.raw and 2 more on"]);
}

#[test]
fn debug_output_has_no_sql() {
    let shown = format!("{:?} {:?}", query("INSERT INTO secret"), forwarder("far", "remote('secret')"));
    assert!(shown.contains("load-1") && shown.contains("far") && !shown.contains("secret"), "{shown}");
}

// proves: B-4
#[test]
fn a_profile_that_forbids_ddl_is_refused_by_the_name_of_the_setting() {
    for (name, good, bad) in
        [("allow_ddl", "1", "0"), ("allow_distributed_ddl", "1", "0"), ("readonly", "0", "2")]
    {
        assert_eq!(judged(|its| its.settings.push((name.into(), good.into()))), []);
        let finding = one(judged(|its| its.settings.push((name.into(), bad.into()))));
        assert_eq!((finding.severity, finding.code), (Severity::Block, ErrorCode::AccessDenied));
        says(&finding, &[&format!("profile: {name} = {bad} forbids"), SECOND]);
    }
}

// proves: N-3
#[test]
fn writers_to_a_target_with_a_materialized_view_are_waited_for() {
    let with_view = |change: fn(&mut ReplicaActivity)| {
        judged(|its| {
            its.triggers = vec![(table("db", TARGET), table("db", "totals"))];
            change(its);
        })
    };
    assert_eq!(with_view(|_| {}), []);
    let running = one(with_view(|its| its.queries.push(query("INSERT INTO t"))));
    let ended = one(with_view(|its| its.just_written.push(table("db", TARGET))));
    for finding in [running, ended] {
        assert_eq!((finding.severity, finding.rule), (Severity::Wait, "N-3"));
        says(&finding, &["materialized view db.totals", SECOND]);
    }
}
