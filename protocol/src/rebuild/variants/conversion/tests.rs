use super::*;
use crate::observation::parts::PartFacts;
use crate::types::identity::ServerUuid;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

fn name(table: &str) -> TableName {
    TableName { database: "d".into(), table: table.into() }
}

fn view(name: TableName, uuid: &str, rest: &str) -> Table {
    let create_query = format!("CREATE MATERIALIZED VIEW d.v {rest}");
    Table { name, uuid: uuid.into(), engine: "MaterializedView".into(), create_query, ..Table::default() }
}

// proves: Y-23
#[test]
fn the_new_view_keeps_columns_security_query_and_comment() {
    let start =
        "(`a` UInt64 COMMENT 'own', INDEX i a TYPE minmax GRANULARITY 1) ENGINE = MergeTree ORDER BY a";
    let definer = "DEFINER = etl SQL SECURITY DEFINER";
    let with_all = format!("{definer} AS (SELECT a FROM d.s) COMMENT 'it\\'s'");
    for (end, wanted) in [
        ("AS SELECT a FROM d.s".to_owned(), " AS (SELECT a FROM d.s)"),
        ("SQL SECURITY NONE AS SELECT a FROM d.s".to_owned(), "SQL SECURITY NONE AS (SELECT a FROM d.s)"),
        (with_all.clone(), &with_all),
        (format!("{definer} COMMENT 'it\\'s' AS SELECT a FROM d.s"), &with_all),
    ] {
        let found = definition(&view(name("v"), "1", &format!("{start} {end}")), &name("t"));
        assert_eq!(found, Some(format!("TO `d`.`t` (`a` UInt64 COMMENT 'own') {wanted}")));
    }
}

// proves: Y-23
#[test]
fn a_partition_is_linked_if_it_has_the_same_parts_in_the_same_order() {
    let parts = |all: &[(&str, u64)]| {
        let mut parts = Parts::default();
        for (block, (partition, checksum)) in (0..).zip(all) {
            let partition = (*partition).to_owned();
            let facts = PartFacts {
                partition,
                min_block: block,
                max_block: block,
                rows: 1,
                checksum: *checksum,
                ..PartFacts::default()
            };
            parts.add(facts, block);
        }
        parts
    };
    let inner = parts(&[("a", 1), ("b", 2), ("b", 3), ("c", 4)]);
    let found = Unlinked::of(&inner, &parts(&[("b", 3), ("b", 2), ("a", 1), ("z", 9)]));
    assert_eq!(found, Unlinked { to_replace: vec!["b".into(), "c".into()], to_drop: vec!["z".into()] });
    assert_eq!(Unlinked::of(&inner, &inner), Unlinked::default());
}

/// Runs a statement as a server would, which finds its tables by name when it arrives.
fn execute(server: &mut Server, (statement, fresh): &(Move, String)) {
    let at = |wanted: &TableName| server.tables.iter().position(|table| table.name == *wanted);
    match statement {
        Move::Exchange(spare) => {
            let Some((live, other)) = at(&name("v")).zip(at(spare)) else { return };
            let guards = server
                .tables
                .iter()
                .filter(|table| has_to(table) && ![spare, &name("v")].contains(&&table.name));
            assert!(guards.count() > 0, "no view refuses inserts during the EXCHANGE");
            (server.tables[live].name, server.tables[other].name) = (spare.clone(), name("v"));
        }
        Move::Rename(spare, role) => {
            if let Some(at) = at(spare) {
                server.tables[at].name = role.name(&name("t"), fresh);
            }
        }
        Move::Drop(table) => server.tables.retain(|other| other.name != *table),
    }
}

// proves: Y-23
#[test]
fn late_and_lost_statements_leave_one_view_with_to() {
    for seed in 0..2_000 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let spare =
            |digit: &str| view(Role::Exchangeable.name(&name("t"), &digit.repeat(16)), digit, "TO d.t (");
        let old = view(name("v"), "old", "(");
        let inner = Table { name: inner_name(&old), ..Table::default() };
        let mut server = Server {
            uuid: ServerUuid::parse("00000000-0000-0000-0000-000000000001").unwrap(),
            label: String::new(),
            version: String::new(),
            now_ms: 0,
            tables: vec![old, inner, spare("a"), spare("b")],
            running: [].into(),
        };
        let mut under_way = Vec::new();
        loop {
            let live = server.named(&name("v")).unwrap();
            assert!(
                has_to(live) || server.named(&inner_name(live)).is_some(),
                "seed {seed}: readers find no table"
            );
            let due = moves(&server, live, &name("t"), &BTreeSet::new());
            if due.is_empty() {
                break;
            }
            under_way.extend(
                due.into_iter().map(|statement| (statement, format!("{:016x}", random.random::<u64>()))),
            );
            while !under_way.is_empty() && random.random_bool(0.6) {
                let statement = under_way.swap_remove(random.random_range(0..under_way.len()));
                if random.random_bool(0.8) {
                    execute(&mut server, &statement);
                }
            }
        }
        under_way.iter().for_each(|statement| execute(&mut server, statement));
        let left =
            Vec::from_iter(server.tables.iter().map(|table| (table.name.table.as_str(), has_to(table))));
        assert_eq!(left, [("v", true)], "seed {seed}");
    }
}
