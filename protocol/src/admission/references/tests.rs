//! What a survey reads and concludes about `orders`, which refers to `customers`.

use super::*;
use crate::admission::checks::tests::{answer, inventory, judged, name, names, server_failure};
use crate::admission::checks::{
    ApprovalNeed, Audit, CheckTerms, ContentAnswer, Measured, Measurement, Orphans, Scan,
};
use crate::observation::failure::ReadFailure;
use crate::record::CheckOutcome::{self, Failed, NotRun, Passed, Running, Warned};
use crate::sql::table::column::DefaultKind;
use crate::types::code::ErrorCode;
use crate::types::server_error::NETWORK_ERROR;
use std::collections::BTreeMap;

/// A publication on two replicas. Every table has 10 rows, unless a test says otherwise.
struct Bed {
    target: &'static str,
    terms: Terms,
    shards: [u32; 2],
    records: BTreeMap<TableName, Standing>,
    tables: BTreeMap<TableName, ContentAnswer>,
    measured: Measured,
}

fn reference() -> Reference {
    Reference::new("customer".into(), name("customers"), vec![("id".into(), "id".into())], true)
}

fn others(count: usize) -> Vec<TableName> {
    (0..count).map(|n| name(&format!("child_{n:02}"))).collect()
}

fn dropped() -> ContentAnswer {
    let failures = ["h1", "h2"].map(|host| (host.to_owned(), ReadFailure::NoTable)).into();
    ContentAnswer { replicas: Vec::new(), failures }
}

impl Bed {
    fn new(target: &'static str) -> Self {
        Self {
            target,
            terms: Terms::default(),
            shards: [1, 1],
            records: BTreeMap::new(),
            tables: BTreeMap::new(),
            measured: Measured::new(Digest::of_bytes(b"checks")),
        }
    }

    /// Publishes `orders`.
    fn child() -> Self {
        let mut bed = Self::new("orders");
        bed.terms.references.declared = Some(vec![reference()]);
        bed
    }

    /// Publishes `customers` under these live children.
    fn parent(children: &[TableName]) -> Self {
        let mut bed = Self::new("customers");
        for child in children {
            bed.records.entry(child.clone()).or_default().references.standing = vec![reference()];
        }
        bed.listing(children)
    }

    /// The record of `customers` lists these children.
    fn listing(mut self, children: &[TableName]) -> Self {
        self.records.entry(name("customers")).or_default().references.children = children.to_vec();
        self
    }

    fn with(mut self, table: &str, answer: ContentAnswer) -> Self {
        self.tables.insert(name(table), answer);
        self
    }

    /// Each replica is a shard, and `customers` has other rows on each.
    fn sharded(self) -> Self {
        let mut customers = answer(|_| {});
        customers.replicas[1].1.keeper_path = "/b".into();
        Self { shards: [1, 2], ..self }.with("customers", customers)
    }

    fn replacing_a_partition(mut self) -> Self {
        self.terms.partitions.list = vec!["2026".into()];
        self
    }

    /// The first scan that is asked for ends like this.
    fn scanned(mut self, measurement: Measurement) -> Self {
        let job = self.assess().jobs.remove(0);
        self.measured.by_check.insert(job.name, measurement);
        self
    }

    fn survey(&self) -> Survey {
        let record = |table: &TableName| self.records.get(table).cloned().unwrap_or_default();
        let own = record(&name(self.target));
        let mut survey = Survey::new(&names(self.target), &self.terms, &inventory(&self.shards), own);
        while let Some(read) = survey.next() {
            match read {
                Read::Record(table) => survey.record_read(record(&table)).unwrap(),
                Read::Contents(ask) => {
                    let given = self.tables.get(&name(&ask.table)).cloned();
                    survey.contents_read(given.unwrap_or_else(|| answer(|_| {})));
                }
            }
        }
        survey
    }

    fn assess(&self) -> Assessment {
        self.survey().assess(Some(&self.measured))
    }

    fn scan(&self) -> Orphans {
        match self.assess().jobs.remove(0).queries.remove(0).scan {
            Scan::Orphans(scan) => *scan,
            other => panic!("{other:?}"),
        }
    }

    /// Together with checks that have passed and need an approval.
    fn audit(&self) -> Audit {
        let terms = CheckTerms { approval: ApprovalNeed::Always, ..CheckTerms::default() };
        let mut audit = judged(&terms, &answer(|_| {}));
        self.assess().add_to(&mut audit);
        audit
    }

    #[track_caller]
    fn gives(&self, result: CheckOutcome, words: &str) {
        let found = self.assess().results.remove(0);
        assert!(found.result == Some(result) && found.message.contains(words), "{found:?}");
    }
}

// proves: U-1, U-2
#[test]
fn the_live_target_is_read_only_if_it_is_a_parent_or_keeps_partitions() {
    let read = |bed: Bed| bed.survey().contents.into_keys().map(|it| it.table).collect::<Vec<_>>();
    assert_eq!(read(Bed::child()), ["customers", "orders__pub_1"]);
    assert_eq!(read(Bed::child().replacing_a_partition()), ["customers", "orders", "orders__pub_1"]);
    assert_eq!(read(Bed::parent(&[name("orders")])), ["customers", "customers__pub_1", "orders"]);
}

// proves: U-2
#[test]
fn a_table_with_partitions_is_its_candidate_and_the_live_partitions_that_stay() {
    let child = Bed::child().replacing_a_partition().scan().child;
    let read: Vec<_> = child.into_iter().map(|keys| (keys.source.table, keys.without_partitions)).collect();
    assert_eq!(read, [(name("orders__pub_1"), vec![]), (name("orders"), vec!["2026".to_owned()])]);
}

// proves: U-3
#[test]
fn every_table_on_the_other_side_that_exists_is_a_guest() {
    let mut unvalidated = Bed::child();
    unvalidated.terms.references.declared = Some(vec![Reference { validate: false, ..reference() }]);
    assert_eq!(unvalidated.assess().guests, [name("customers")]);
    let parent = Bed::parent(&[name("gone"), name("orders")]).with("gone", dropped());
    assert_eq!(parent.assess().guests, [name("orders")]);
}

// proves: U-1
#[test]
fn a_parent_with_a_full_list_takes_no_new_child() {
    let mut listed = others(CHILDREN_MAX - 1);
    Bed::child().listing(&listed).gives(Running, "db.orders -> db.customers");
    listed.push(name("orders"));
    Bed::child().listing(&listed).gives(Running, "db.orders -> db.customers");
    Bed::child().listing(&others(CHILDREN_MAX)).gives(Failed, "tables may refer to db.customers");
}

// proves: U-1
#[test]
fn a_parent_forgets_a_child_that_no_longer_refers_to_it() {
    let bed = Bed::parent(&[name("orders")]).listing(&[name("former"), name("orders")]);
    assert_eq!(bed.assess().references.children, [name("orders")]);
}

// proves: U-1
#[test]
fn a_dropped_child_keeps_its_place_until_the_list_is_full() {
    for (count, forgotten) in [(CHILDREN_MAX - 1, 0), (CHILDREN_MAX, 1)] {
        let children = others(count);
        let bed = Bed::parent(&children).with("child_00", dropped());
        assert_eq!(bed.survey().references().children, children[forgotten..]);
    }
}

// proves: U-1
#[test]
fn no_scan_starts_unless_every_replica_shows_the_same_whole_parent() {
    let changed = |change: fn(&mut ContentAnswer)| {
        let mut answer = answer(|_| {});
        change(&mut answer);
        answer
    };
    let mut on_one = changed(|it| it.replicas.truncate(1));
    on_one.failures.push(("h2".into(), ReadFailure::NoTable));
    for (parent, result, words) in [
        (dropped(), Failed, "the table db.customers does not exist"),
        (on_one, Failed, "does not exist on h2"),
        (ContentAnswer::default(), NotRun, "returned no information"),
        (changed(|it| it.replicas.truncate(1)), NotRun, "h2:9000 (replica 2) returned no information"),
        (changed(|it| it.replicas[1].1.keeper_path = "/b".into()), Failed, "is not replicated"),
        (changed(|it| it.replicas[1].1.version = "older".into()), NotRun, "do not have the same parts yet"),
        (answer(|it| it.rows_in_parts = 11), NotRun, "a row policy hides rows of db.customers"),
        (answer(|it| it.table.columns[0].kind = DefaultKind::Alias), Failed, "is not stored"),
    ] {
        let bed = Bed::child().with("customers", parent);
        bed.gives(result, words);
        let audit = bed.audit();
        assert!(audit.jobs.is_empty() && audit.approval_digest.is_none() && !audit.is_passed(), "{audit:?}");
    }
}

// proves: U-2
#[test]
fn a_live_parent_that_cannot_be_read_is_waited_for() {
    let silent =
        ContentAnswer { replicas: Vec::new(), failures: vec![("h1".into(), ReadFailure::Unavailable)] };
    let bed = Bed::parent(&[name("orders")]).with("customers", silent);
    bed.gives(NotRun, "reading db.customers");
    assert_eq!(bed.assess().findings[0].code, ErrorCode::EndpointUnavailable);
}

// proves: U-1
#[test]
fn only_integers_of_different_types_are_widened() {
    for (data_type, widen) in [("UInt64", false), ("Nullable(UInt64)", false), ("Int32", true)] {
        let parent = answer(|it| it.table.columns[0].data_type = data_type.into());
        assert_eq!(Bed::child().with("customers", parent).scan().widen, [widen], "{data_type}");
    }
}

// proves: U-1
#[test]
fn only_a_sharded_table_is_read_across_the_cluster() {
    let scan = Bed::child().sharded().scan();
    assert_eq!((scan.child[0].cluster.as_deref(), scan.parent[0].cluster.as_deref()), (None, Some("c")));
}

// proves: U-1
#[test]
fn a_scan_must_read_every_row_of_a_child_whose_rows_do_not_merge() {
    Bed::child().scanned(Ok(vec![(10, 0)])).gives(Passed, "db.orders -> db.customers");
    Bed::child().scanned(Ok(vec![(9, 0)])).gives(NotRun, "the scan read 9 of 10 rows");
    let merging = answer(|it| it.table.engine = "ReplicatedReplacingMergeTree".into());
    Bed::child().with("orders__pub_1", merging).scanned(Ok(vec![(9, 0)])).gives(Passed, "db.orders");
}

// proves: U-1
#[test]
fn a_scan_that_cannot_reach_another_shard_is_run_again() {
    let audit = Bed::child().sharded().scanned(Err(server_failure(NETWORK_ERROR))).audit();
    assert!(audit.lacks_connection && audit.not_run.contains_key(&audit.jobs[0].name), "{audit:?}");
}

// proves: U-1, R-4
#[test]
fn a_warning_about_a_busy_parent_leaves_the_publication_open_to_approval() {
    let written = |bed: Bed, version: &str| {
        bed.scanned(Ok(vec![(10, 0)])).with("customers", answer(|it| it.version = version.into()))
    };
    let bed = ["1", "2", "3"].into_iter().fold(Bed::child(), written);
    bed.gives(Warned, "a live table is being written to");
    let audit = bed.audit();
    assert!(audit.approval_digest.is_some());
    assert_eq!(audit.findings[0].code, ErrorCode::ApprovalRequired);
}
