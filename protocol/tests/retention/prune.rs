//! which candidates are dropped, and a prune against a publication and a rollback at every step of both.

use super::*;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use publication_protocol::admission::Terms;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::leftover::{Leftover, Mention};
use publication_protocol::admission::preflight::{Definition, ReplicaFacts};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::prune::Pruner;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use publication_protocol::verdict::follow::MEMBERSHIP_KEY;
use std::pin::Pin;

const LEFT: &str = "t__pub_left";
const LEFT_ID: u64 = 30;

/// A day old, as it was listed with this generation.
fn leftover(name: &str, generation: u64) -> Leftover {
    let uuid = build::fact(generation, 1).identity().expect("a generation").uuid.as_str().to_owned();
    let names = Leftover::names_of("c", "db", name).expect("a candidate's name");
    Leftover { names, uuids: [uuid].into(), bytes: 0, age_seconds: 86_400, idle_seconds: 86_400 }
}

fn pruner<'a, K>(worker: &'a Worker, catalog: &'a K) -> Pruner<'a, Worker, K, Worker> {
    Pruner {
        control: worker,
        catalog,
        environment: worker,
        root: build::root(),
        declared_internal_replication: false,
        owner: build::owner(),
        deadlines: build::DEADLINES,
        min_age_seconds: 60,
    }
}

async fn pruning(worker: Worker, table: Leftover, mentions: Vec<Mention>) -> Result<(), Finding> {
    let pruner = pruner(&worker, &worker);
    let prunable = pruner.examine(&table, &mentions).await?;
    pruner.take(&prunable).await.map_err(|why| why.expect("no halt"))
}

/// The request, and then the upkeep. Gives the reason if the table is kept.
fn prune(world: &World, table: Leftover, mentions: &[Mention]) -> Result<(), String> {
    let taken = block_on(pruning(Worker::new(world), table, mentions.to_vec()));
    if taken.is_ok() {
        assert_eq!(keep_up(world, &[]).end, End::Succeeded);
    }
    taken.map_err(|why| why.message)
}

#[track_caller]
fn assert_kept(world: &World, table: Leftover, mentions: &[Mention], words: &str) {
    let before = world.lock().stored.len();
    let why = prune(world, table, mentions).expect_err(words);
    assert!(why.contains(words), "{why}");
    assert_eq!(world.lock().stored.len(), before, "the record was written");
}

fn mention(table: &str, failed_age_seconds: Option<u64>) -> Mention {
    Mention { by: "publication a/b".into(), table: table.into(), failed_age_seconds }
}

// proves: R-8
#[test]
fn a_leftover_is_renamed_and_dropped_and_the_record_keeps_what_it_had() {
    let (world, operation) = retaining();
    put(&world, LEFT, LEFT_ID);
    world.lock().replicas[0].tables.remove(LEFT);
    assert_eq!(prune(&world, leftover(LEFT, LEFT_ID), &[]), Ok(()));
    assert_tables(&world, NEW, &[OLD]);
    assert_eq!((world.entries("retire"), world.entries("drop")), (2, 1));
    let late = run(&world, &intent(LEFT), &Retention::default());
    assert_eq!(code(&late).1, Some(ErrorCode::CandidateNameSpent));
    assert_eq!(run(&world, &intent(BACK), &restoring(operation)).end, End::Succeeded);
    assert_tables(&world, OLD, &[NEW]);
}

// proves: R-8
#[test]
fn the_result_is_known_after_another_operation_has_taken_the_record() {
    for is_taken in [false, true] {
        let (world, operation) = retaining();
        put(&world, LEFT, LEFT_ID);
        let worker = Worker::new(&world);
        let pruner = pruner(&worker, &worker);
        let prunable = block_on(pruner.examine(&leftover(LEFT, LEFT_ID), &[])).unwrap();
        assert_eq!(block_on(pruner.has_dropped(&prunable)), None);
        if is_taken {
            block_on(pruner.take(&prunable)).unwrap();
            assert_eq!(block_on(pruner.has_dropped(&prunable)), None);
            assert_eq!(keep_up(&world, &[]).end, End::Succeeded);
            assert_eq!(block_on(pruner.has_dropped(&prunable)), Some(true));
        }
        assert_eq!(run(&world, &intent(BACK), &restoring(operation)).end, End::Succeeded);
        assert_eq!(block_on(pruner.has_dropped(&prunable)), Some(is_taken));
    }
}

// proves: R-8
#[test]
fn a_target_needs_no_record_and_one_in_format_1_will_do() {
    for published in [false, true] {
        let world = world();
        if published {
            run(&world, &build::intent(), &Retention::default());
            let mut old = record(&world);
            old.payload.schema = 1;
            world.lock().stored.last_mut().expect("a record").row = old.encode();
        }
        world.lock().replicas.iter_mut().for_each(|replica| _ = replica.tables.remove(CANDIDATE));
        put(&world, LEFT, LEFT_ID);
        assert_eq!(prune(&world, leftover(LEFT, LEFT_ID), &[]), Ok(()));
        assert_eq!(record(&world).payload.recent.len(), usize::from(published));
        put(&world, "t__pub_3", 3);
        assert_eq!(run(&world, &intent("t__pub_3"), &Retention::default()).end, End::Succeeded);
        assert_tables(&world, 3, &[]);
    }
}

// proves: R-8
#[test]
fn a_table_that_somebody_may_want_is_kept() {
    let (world, _) = retaining();
    let made = "t__part_20260101_0123456789abcdef";
    for (at, name) in (LEFT_ID..).zip([LEFT, "t__part_eu", "t__pub_fix_0123456789abcdef", made]) {
        put(&world, name, at);
    }
    let aged = |seconds| Leftover { age_seconds: seconds, idle_seconds: seconds, ..leftover(LEFT, LEFT_ID) };
    let failed = |age| mention(LEFT, Some(age));
    assert_kept(&world, aged(86_400), &[failed(9), mention(LEFT, None)], "publication a/b names it");
    assert_kept(&world, aged(59), &[failed(9)], "minimum age");
    assert_kept(&world, aged(3_599), &[], "may still be submitted");
    assert_kept(&world, aged(100), &[failed(200)], "may still be submitted");
    assert_kept(&world, leftover("t__part_eu", LEFT_ID + 1), &[], "ordinary table");
    assert_kept(&world, leftover("t__pub_fix_0123456789abcdef", LEFT_ID + 2), &[], "a repair");
    for (at, name) in (LEFT_ID + 4..).zip(["t__pub_outdated_11111111", "t__pub_joining_7"]) {
        put(&world, name, at);
        assert_kept(&world, leftover(name, at), &[], "a new replica");
    }
    assert_eq!(prune(&world, aged(60), &[failed(9), mention("t__pub_other", None)]), Ok(()));
    assert_eq!(prune(&world, leftover(made, LEFT_ID + 3), &[]), Ok(()));
}

// proves: R-8
#[test]
fn a_candidate_of_partitions_that_dbt_has_named_needs_no_object() {
    for name in ["t__part_dbt0123456789ab", "t__part_dbt0123456789ab_all"] {
        let (world, _) = retaining();
        put(&world, "t__part_dbt", LEFT_ID + 1);
        assert_kept(&world, leftover("t__part_dbt", LEFT_ID + 1), &[], "ordinary table");
        put(&world, name, LEFT_ID);
        assert_eq!(prune(&world, leftover(name, LEFT_ID), &[]), Ok(()));
    }
}

// proves: R-8
#[test]
fn a_table_that_the_replicas_do_not_show_as_listed_and_idle_is_kept() {
    type Spoil = fn(&mut Inner);
    let spoils: [(Spoil, &str); 7] = [
        (|w| _ = w.replicas[1].tables.insert(LEFT.into(), ALIEN), "not the table that was listed"),
        (
            |w| w.replicas.iter_mut().for_each(|m| _ = m.tables.insert(LEFT.into(), ALIEN)),
            "not the table that was listed",
        ),
        (|w| w.replicas.iter_mut().for_each(|m| _ = m.tables.remove(LEFT)), "no replica has it"),
        (|w| _ = w.replicas[1].writing.insert(LEFT.into(), 0), "still being written"),
        (|w| _ = w.replicas[1].tables.remove(TARGET), "is missing"),
        (|w| w.replicas[1].readonly = true, "is_readonly"),
        (|w| w.replicas[1].up = false, "h2"),
    ];
    for (spoil, words) in spoils {
        let (world, _) = retaining();
        put(&world, LEFT, LEFT_ID);
        spoil(&mut world.lock());
        assert_kept(&world, leftover(LEFT, LEFT_ID), &[], words);
    }
}

// proves: R-8
#[test]
fn a_table_that_the_record_knows_is_kept() {
    let (world, _) = retaining();
    for (name, generation, words) in [
        (LEFT, OLD, "a retained table"),
        (LEFT, NEW, "record has this table"),
        (CANDIDATE, LEFT_ID, "record names it"),
    ] {
        put(&world, name, generation);
        assert_kept(&world, leftover(name, generation), &[], words);
    }
    // The history goes on naming it, and is not filled up with prunes.
    for generation in 40..72 {
        let name = format!("t__pub_{generation}");
        put(&world, &name, generation);
        assert_eq!(prune(&world, leftover(&name, generation), &[]), Ok(()));
    }
    assert_kept(&world, leftover(CANDIDATE, LEFT_ID), &[], "record names it");
    put(&world, LEFT, LEFT_ID);
    assert_kept(&world, leftover(LEFT, LEFT_ID), &[], "publish it first");
}

/// Notes in the control table that the second replica has joined just now.
fn note_a_new_server(world: &World) {
    let mut inner = world.lock();
    let noted =
        |replicas| serde_json::json!({"atMs": inner.now.wall_ms, "inventory": build::inventory(replicas)});
    let payload = serde_json::json!([noted(1), noted(2)]).to_string();
    let mut row = inner.stored.last().expect("a record").clone();
    (row.row.target_key, row.row.payload) = (MEMBERSHIP_KEY.to_owned(), payload);
    inner.others.insert(MEMBERSHIP_KEY.to_owned(), vec![row]);
}

/// These replicas get the generation under a retired name. Gives the reason if it is kept.
fn drop_retired(world: &World, generation: u64, replicas: &[usize]) -> Result<(), String> {
    let mut table = leftover(LEFT, generation);
    table.names.candidate = build::RETIRED.to_owned();
    for (at, replica) in world.lock().replicas.iter_mut().enumerate() {
        replica.tables.remove(build::RETIRED);
        replica.tables.extend(replicas.contains(&at).then(|| (build::RETIRED.to_owned(), generation)));
    }
    let worker = Worker::new(world);
    let pruner = pruner(&worker, &worker);
    let prunable = block_on(pruner.examine_retired(&table)).map_err(|why| why.message)?;
    block_on(pruner.take(&prunable)).expect("a free record");
    assert_eq!(keep_up(world, &[]).end, End::Succeeded);
    Ok(())
}

// proves: X-3
#[test]
fn a_retired_table_is_dropped_only_as_a_new_servers_copy_of_an_earlier_table() {
    let is_kept = |world: &World, generation, replicas: &[usize], words: &str| {
        let why = drop_retired(world, generation, replicas).expect_err(words);
        assert!(why.contains(words), "{why}");
    };
    let (retains, _) = retaining();
    note_a_new_server(&retains);
    is_kept(&retains, OLD, &[1], "a retained table");

    let world = world();
    assert_eq!(run(&world, &build::intent(), &Retention::default()).end, End::Succeeded);
    is_kept(&world, OLD, &[1], "not new");
    note_a_new_server(&world);
    is_kept(&world, OLD, &[0, 1], "not new");
    is_kept(&world, NEW, &[1], "the live one");
    is_kept(&world, ALIEN, &[1], "as an earlier table");
    assert_eq!(drop_retired(&world, OLD, &[1]), Ok(()));
    assert_tables(&world, NEW, &[]);
}

/// The second replica reports something more.
struct Obstructed(Worker, fn(&mut ReplicaFacts));

impl FakeCatalog for Obstructed {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.0.replicas(ask).await
    }
    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.0.preflight(ask).await;
        self.1(&mut answer.replicas[1]);
        answer
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.0.creations(database, names).await
    }
}

catalog_port!(Obstructed);

// proves: R-8, G-3
#[test]
fn a_table_whose_drop_would_do_damage_or_be_refused_is_kept() {
    fn other() -> TableName {
        TableName { database: "db".into(), table: "other".into() }
    }
    fn view() -> Definition {
        let create_query =
            format!("CREATE MATERIALIZED VIEW db.other TO db.{LEFT} (a UInt8) AS SELECT a FROM db.b");
        Definition { name: other(), engine: "MaterializedView".into(), create_query }
    }
    type Spoil = fn(&mut ReplicaFacts);
    let spoils: [(Spoil, &str); 5] = [
        (|facts| facts.same_path.push(other()), "Keeper path"),
        (|facts| facts.below_target.push(other()), "Keeper path"),
        (|facts| facts.definitions.push(view()), "db.other may use it"),
        (|facts| facts.grants.clear(), "lacks"),
        (|facts| (facts.tables[0].bytes, facts.limits.drop_bytes_max) = (2, 1), "max_table_size_to_drop"),
    ];
    let (world, _) = retaining();
    put(&world, LEFT, LEFT_ID);
    for (spoil, words) in spoils {
        let (worker, catalog) = (Worker::new(&world), Obstructed(Worker::new(&world), spoil));
        let why =
            block_on(pruner(&worker, &catalog).examine(&leftover(LEFT, LEFT_ID), &[])).expect_err(words);
        assert!(why.message.contains(words), "{why:?}");
    }
}

// proves
#[test]
fn a_name_belongs_to_one_target() {
    let target = |name| Leftover::names_of("c", "db", name).map(|names| names.target);
    for (name, wanted) in [
        ("a___pub_1", "a_"),
        ("a__pub__pub_1", "a__pub"),
        ("a__part_x__pub_1", "a__part_x"),
        ("a__pub_x__part_1", "a"),
    ] {
        assert_eq!(target(name).as_deref(), Some(wanted));
    }
    assert_eq!(
        ["a", "a__pub_", "__pub_1", "a__retired_1", "a__retired_1__pub_1"].map(target),
        [const { None }; 5]
    );
}

/// Lets a task make so many calls. Gives its result if it has ended.
fn step<T>(task: &mut Pin<Box<impl Future<Output = T>>>, calls: usize) -> Option<T> {
    (0..calls).find_map(|_| task.now_or_never())
}

/// A prune stops after each number of calls, and a pass then makes each number of calls. The prune sees no object.
fn race(
    start: impl Fn() -> (World, Retention),
    name: &str,
    generation: u64,
    judge: impl Fn(&World, bool, End),
) {
    for ahead in 0.. {
        let mut pruned_first = false;
        for calls in 0.. {
            let ((world, retention), intent) = (start(), intent(name));
            let mut prune =
                Box::pin(pruning(Worker::yielding(&world), leftover(name, generation), Vec::new()));
            let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::yielding(&world) };
            let ports = Ports {
                control: &worker,
                catalog: &worker,
                ddl: &worker,
                owners: &worker,
                environment: &worker,
            };
            let (object, mut terms, mut tracker) =
                (ObjectState::default(), Terms::default(), Tracker::default());
            terms.retention = retention.clone();
            let request = Request {
                object: &object,
                intent: Intent { terms, ..intent.clone() },
                inputs_digest: String::new(),
            };
            let mut publish = Box::pin(reconcile(request, &mut tracker, &ports, || None, |_| {}));

            let early = step(&mut prune, ahead);
            pruned_first |= early.is_some();
            let published_first = step(&mut publish, calls).is_some();
            let taken = early.or_else(|| step(&mut prune, usize::MAX)).expect("an end").is_ok();
            if taken {
                keep_up(&world, &[name]);
            }
            if !published_first {
                step(&mut publish, usize::MAX);
            }
            judge(&world, taken, run(&world, &intent, &retention).end);
            if published_first {
                break;
            }
        }
        if pruned_first {
            return;
        }
    }
}

// proves: R-8
#[test]
fn either_the_prune_or_the_publication_gets_the_candidate() {
    let winners = std::cell::RefCell::new(std::collections::BTreeSet::new());
    race(
        || (world(), for_a_day()),
        CANDIDATE,
        NEW,
        |world, taken, end| {
            winners.borrow_mut().insert(taken);
            assert_eq!(end == End::Succeeded, !taken);
            if taken { assert_tables(world, OLD, &[]) } else { assert_tables(world, NEW, &[OLD]) }
        },
    );
    assert_eq!(winners.borrow().len(), 2);
}

// proves
#[test]
fn a_prune_never_gets_a_table_under_the_name_of_a_rollback() {
    let start = || {
        let (world, operation) = retaining();
        (world, restoring(operation))
    };
    // The name has first the restored table, and after the swap the replaced one.
    for generation in [OLD, NEW] {
        race(start, BACK, generation, |world, taken, end| {
            assert_eq!((taken, end), (false, End::Succeeded));
            assert_tables(world, OLD, &[NEW]);
        });
    }
}

// proves: R-8
#[test]
fn nothing_is_pruned_while_a_publication_holds_the_record() {
    let world = world();
    put(&world, LEFT, LEFT_ID);
    world.lock().execution = crate::support::world::Execution::Manual;
    let _ = crate::support::run::one(&world, &build::intent(), Default::default());
    assert_kept(&world, leftover(LEFT, LEFT_ID), &[], "held by");
}
