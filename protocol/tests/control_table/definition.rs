//! B-5: a control table or a binding row that is not what the operator made, on one replica: code, replica and words.

use publication_protocol::authority::control_table::{
    ControlTableBinding, ControlTableDecision, ControlTableFact, ControlTableMemory, FoundControlTable,
    decide,
};
use publication_protocol::record::RawRow;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Random, RootId};
use publication_protocol::types::limits::RECORD_BYTES_MAX;
use publication_protocol::types::remedies::{
    CONTROL_TABLE_FOREIGN, CONTROL_TABLE_KEPT, CONTROL_TABLE_SCHEMA,
};

fn root(byte: u8) -> RootId {
    RootId::draw(&Random([byte; 32]))
}

fn memory(root: Option<RootId>, was_ready: bool) -> ControlTableMemory {
    ControlTableMemory { root, was_ready }
}

/// Two replicas with one control table.
fn whole() -> Vec<ControlTableFact> {
    let table = FoundControlTable { database: "p".into(), root: Some(root(1)), schema_matches: true };
    ["m1", "m2"]
        .map(|replica| ControlTableFact { replica: replica.into(), tables: vec![table.clone()] })
        .to_vec()
}

fn refused(decision: ControlTableDecision) -> String {
    let ControlTableDecision::Blocked(finding) = decision else { return format!("{decision:?}") };
    // Its rows are the records of publications.
    let kept = finding
        .remedy
        .is_some_and(|r| [CONTROL_TABLE_KEPT, CONTROL_TABLE_SCHEMA, CONTROL_TABLE_FOREIGN].contains(&r));
    assert!(
        kept && (finding.remedy != Some(CONTROL_TABLE_FOREIGN)
            || finding.message.contains("the status shows"))
    );
    format!("{} ({}) {}", finding.code, finding.rule, finding.message)
}

type Change = fn(&mut Vec<ControlTableFact>);

// proves: B-5
#[test]
fn a_control_table_that_differs_on_one_member_is_refused_with_the_member() {
    let inputs: [(Change, &str); 5] = [
        (
            |facts| facts[1].tables[0].schema_matches = false,
            "CAPABILITY_MISSING (B-5) m2: publication_authority has a different schema than this operator expects; run the operator version that created it",
        ),
        (
            |facts| facts[1].tables[0].root = Some(root(2)),
            "CAPABILITY_MISSING (B-5) m2: publication_authority has the Keeper root 02020202020202020202020202020202, but {known} 01010101010101010101010101010101; one of them belongs to another cluster",
        ),
        (
            |facts| (facts[1].tables[0].root, facts[1].tables[0].schema_matches) = (None, false),
            "CAPABILITY_MISSING (B-5) m2: publication_authority has a Keeper root that the operator did not create; rename the table",
        ),
        (
            |facts| facts[1].tables[0].database = "elsewhere".into(),
            "CAPABILITY_MISSING (B-5) m2: publication_authority exists in database elsewhere, not in controlDatabase p; a PublicationCluster with that controlDatabase owns it",
        ),
        (
            |facts| {
                let again = facts[1].tables[0].clone();
                facts[1].tables.push(again);
            },
            "CAPABILITY_MISSING (B-5) m2 has 2 tables named publication_authority; only the one in controlDatabase p is allowed",
        ),
    ];
    for (change, expected) in inputs {
        let mut facts = whole();
        change(&mut facts);
        for known in [memory(Some(root(1)), true), memory(Some(root(1)), false), memory(None, false)] {
            let of = if known.root.is_some() { "the status shows" } else { "another replica has" };
            assert_eq!(refused(decide("p", &facts, known)), expected.replace("{known}", of));
        }
    }
}

/// The live control table must not be called foreign because the status shows a root that no replica has (any more).
// proves: B-5, B-6
#[test]
fn a_facade_is_foreign_only_beside_the_one_that_the_status_shows() {
    let remedy = |facts: &[ControlTableFact], known| match decide("p", facts, known) {
        ControlTableDecision::Blocked(finding) => finding.remedy,
        other => panic!("{other:?}"),
    };
    let mut facts = whole();
    assert_eq!(remedy(&facts, memory(Some(root(2)), true)), Some(CONTROL_TABLE_KEPT));
    facts[0].tables.clear();
    assert_eq!(remedy(&facts, memory(Some(root(2)), true)), Some(CONTROL_TABLE_KEPT));
    let mut facts = whole();
    facts[1].tables[0].root = Some(root(2));
    assert_eq!(remedy(&facts, memory(Some(root(1)), true)), Some(CONTROL_TABLE_FOREIGN));
    assert_eq!(remedy(&facts, memory(None, false)), Some(CONTROL_TABLE_KEPT));
}

/// A partial bootstrap: absent on one replica, somebody else's on another.
// proves: B-5, B-6, S12
#[test]
fn a_partial_facade_with_a_mismatch_is_filled_nowhere() {
    let table = |root| FoundControlTable { database: "p".into(), root: Some(root), schema_matches: true };
    let has =
        |replica: &str, tables: Vec<FoundControlTable>| ControlTableFact { replica: replica.into(), tables };
    let facts = [has("m1", vec![table(root(1))]), has("m2", vec![]), has("m3", vec![table(root(2))])];
    for (known, whose) in [
        (memory(None, false), "another replica has"),
        (memory(Some(root(1)), false), "the status shows"),
        (memory(Some(root(1)), true), "the status shows"),
    ] {
        let expected = format!(
            "CAPABILITY_MISSING (B-5) m3: publication_authority has the Keeper root {}, but {whose} {}; one of them belongs to another cluster",
            root(2),
            root(1)
        );
        assert_eq!(refused(decide("p", &facts, known)), expected);
    }
    // Without the mismatch the same state is filled.
    assert_eq!(decide("p", &facts[..2], memory(None, false)), ControlTableDecision::Create(root(1)));
}

// proves: B-5, C-9
#[test]
fn a_binding_row_that_cannot_be_read_is_malformed_and_nobody_elses() {
    let binding = ControlTableBinding { schema: 1, cluster: "main".into(), servers: vec![] };
    let sealed = |payload: String| RawRow {
        payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
        payload,
        ..binding.encode()
    };
    assert_eq!(binding.matches(&binding.encode()), Ok(()));
    let payload = binding.encode().payload;
    let inputs = [
        (
            RawRow { payload_sha256: "0".repeat(64), ..binding.encode() },
            "payload_sha256 does not match the payload",
        ),
        (sealed("?".into()), "payload is malformed"),
        (sealed(payload.replace("\"schema\":1", "\"more\":1,\"schema\":1")), "payload is malformed"),
        (sealed(payload.replace("\"schema\":1,", "")), "schema is malformed"),
        (
            sealed(payload.replace("\"schema\":1", "\"more\":1,\"schema\":3")),
            "schema version 3 is not known to this operator (it knows 1 and 2); upgrade the operator",
        ),
        (sealed(" ".repeat(RECORD_BYTES_MAX)), "payload is malformed"),
        (sealed(" ".repeat(RECORD_BYTES_MAX + 1)), "the payload has 65537 bytes, at most 65536 allowed"),
    ];
    for (row, why) in inputs {
        let finding = binding.matches(&row).expect_err(why);
        let message = format!(
            "the control table's binding row (target_key facade): {why}; the operator never overwrites it, see docs/operations/recovery.md"
        );
        assert_eq!((finding.code, finding.message), (ErrorCode::AuthorityMalformed, message));
    }
}
