//! docs/operations/recovery.md names a way out of every code and every cause, and
//! each row has a test that leaves the stop by it: named by a comment `way out: CODE Cause` above the test.
#![allow(clippy::panic, clippy::unwrap_used)]

use publication_protocol::observation::queue::QueueDoubt;
use publication_protocol::strategy::exchange::classify::{Cause, CleanupBlock};
use publication_protocol::types::code::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

const PAGE: &str = include_str!("../../docs/operations/recovery.md");
const MANUAL_STEPS: [&str; 4] = [
    include_str!("../../docs/operations/verdicts.md"),
    include_str!("../../docs/operations/replicas.md"),
    include_str!("../../docs/operations/control-table.md"),
    include_str!("../../docs/operations/restores.md"),
];

const DOUBTS: [QueueDoubt; 8] = [
    QueueDoubt::NotFound,
    QueueDoubt::SeveralEntries,
    QueueDoubt::EntryChanged,
    QueueDoubt::QueryChanged,
    QueueDoubt::ForeignStatement,
    QueueDoubt::Hosts,
    QueueDoubt::Status,
    QueueDoubt::Unreadable,
];

/// A new cause does not compile before it is in the list below.
fn causes() -> Vec<Cause> {
    use Cause as C;
    let others =
        [C::MemberUnknown, C::MemberAhead, C::MemberUnobserved, C::InventoryDrift, C::PendingAfterSuccess];
    for cause in others {
        match cause {
            C::Queue(_) | C::MemberUnknown | C::MemberAhead | C::MemberUnobserved => {}
            C::InventoryDrift | C::PendingAfterSuccess => {}
        }
    }
    DOUBTS.map(Cause::Queue).into_iter().chain(others).collect()
}

/// Rows of the table of ways out: codes, causes, and what to do.
fn rows() -> Vec<[String; 3]> {
    let (_, section) = PAGE.split_once("## Find the procedure\n").unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    let rows = section.lines().filter_map(|line| line.strip_prefix("| ")?.strip_suffix(" |"));
    let rows = rows.filter(|row| !row.starts_with("code |"));
    rows.map(|row| {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let [codes, causes, way] = cells.as_slice() else { panic!("three cells: {row}") };
        [codes, causes, way].map(|cell| (*cell).to_owned())
    })
    .collect()
}

/// Words in backticks.
fn words(cell: &str) -> BTreeSet<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

fn causes_of(code: &str) -> BTreeSet<String> {
    let rows = rows();
    let of = rows.iter().filter(|row| words(&row[0]).contains(code));
    of.flat_map(|row| words(&row[1]).into_iter().map(str::to_owned).collect::<Vec<_>>()).collect()
}

// proves: F-3
#[test]
fn every_cause_has_a_way_out() {
    let unknown = causes_of("OUTCOME_UNKNOWN");
    for cause in causes() {
        assert!(unknown.contains(cause.as_str()), "OUTCOME_UNKNOWN {}", cause.as_str());
    }
    let blocked = causes_of("CLEANUP_BLOCKED");
    assert!(blocked.contains("OUTCOME_UNKNOWN"), "a cause of evidence is left as there");
    let own = [CleanupBlock::DropFailed, CleanupBlock::MemberPending, CleanupBlock::EpochLimit];
    for block in own {
        assert!(blocked.contains(block.as_str()), "CLEANUP_BLOCKED {}", block.as_str());
    }
    let unsafe_identity = causes_of(CleanupBlock::UnsafeIdentity.code().as_str());
    assert!(unsafe_identity.contains(CleanupBlock::UnsafeIdentity.as_str()));
}

/// What is given after a dispatch, or by a record, has a row of its own; before a dispatch one section serves all.
#[test]
fn every_code_that_stops_something_has_a_row() {
    use ErrorCode as E;
    let rows = rows();
    let named: BTreeSet<&str> = rows.iter().flat_map(|row| words(&row[0])).collect();
    let known: BTreeSet<&str> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    let strangers: Vec<&&str> =
        named.iter().filter(|word| **word != "Refused" && !known.contains(**word)).collect();
    assert!(strangers.is_empty(), "no such code: {strangers:?}");
    for code in [
        E::PartialTerminal,
        E::FailedUnchanged,
        E::OutcomeUnknown,
        E::CleanupBlocked,
        E::UnsafeCleanupIdentity,
        E::AuthorityLost,
        E::AuthorityMalformed,
        E::AuthorityUnavailable,
        E::CasOutcomeUnknown,
        E::FenceLimit,
        E::VerdictStale,
        E::InternalInvariant,
    ] {
        assert!(named.contains(code.as_str()), "{code}");
    }
    assert!(rows.iter().any(|row| row[0].starts_with("any other")), "and the rest");
}

/// Whoever is on call must not be asked to type SQL for what the operator can do.
#[test]
fn the_runbook_begins_with_repair_and_has_no_sql() {
    let first = PAGE.split("```sh\n").nth(1).unwrap();
    assert!(first.starts_with("publication-operator repair "), "{first}");
    assert!(!PAGE.contains("```sql"));
}

/// A block without a name is run by nobody (see e2e/tests/acceptance/recovery/page.rs).
#[test]
fn every_command_has_a_name_or_a_reason_why_it_is_not_run() {
    let pages = PAGE.to_owned() + &MANUAL_STEPS.concat();
    let lines: Vec<&str> = pages.lines().collect();
    let is_command = |line: &str| matches!(line, "```sh" | "```sql");
    let is_marker = |line: &str| line.starts_with("<!-- command: ") || line.starts_with("<!-- not run: ");
    let unmarked: Vec<_> = lines.windows(3).filter(|w| is_command(w[1]) && !is_marker(w[0])).collect();
    assert!(unmarked.is_empty(), "{unmarked:?}");
}

/// What the rows are about: `CODE Cause`, or the code alone.
fn stops(rows: &[[String; 3]]) -> BTreeSet<String> {
    let known: BTreeSet<&str> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    let mut stops = BTreeSet::new();
    for [codes, causes, _] in rows {
        let (mut named, causes) = (words(codes), words(causes));
        named.retain(|word| known.contains(word));
        if named.is_empty() {
            named.insert(codes);
        }
        for code in named {
            match causes.len() {
                0 => stops.extend([code.to_owned()]),
                _ => stops.extend(causes.iter().map(|cause| format!("{code} {cause}"))),
            }
        }
    }
    stops
}

/// By stop, the tests whose comment names it, with their file.
fn tests_of_stops() -> BTreeMap<String, Vec<String>> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for folder in ["protocol/tests", "e2e/tests/acceptance"] {
        for path in crate::checkout::rust_files(folder) {
            let text = std::fs::read_to_string(&path).unwrap();
            for (stop, test) in named(&text) {
                found.entry(stop).or_default().push(format!("{}: {test}", path.display()));
            }
        }
    }
    found
}

/// Each comment speaks of the function below it, which must be one that runs.
fn named(text: &str) -> Vec<(String, String)> {
    const BELOW: usize = 6;
    let lines: Vec<&str> = text.lines().collect();
    let mut found = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(stops) = line.strip_prefix("// way out: ") else { continue };
        let below = &lines[at + 1..lines.len().min(at + BELOW)];
        let test =
            below.iter().find_map(|line| line.split_once("fn ")?.1.split_once('(')).map(|(name, _)| name);
        let test = test.unwrap_or_else(|| panic!("no test below: {line}"));
        let runs = below.contains(&"#[test]") || text.contains(&format!("Box::pin({test}(s))"));
        assert!(runs, "{test} is no test, and no case");
        found.extend(stops.split(", ").map(|stop| (stop.to_owned(), test.to_owned())));
    }
    found
}

// proves: J-2
#[test]
fn every_row_has_a_test_that_leaves_by_it() {
    let (stops, tests) = (stops(&rows()), tests_of_stops());
    let without: Vec<&String> = stops.iter().filter(|stop| !tests.contains_key(*stop)).collect();
    assert!(without.is_empty(), "rows of docs/operations/recovery.md without a test: {without:?}");
    let strangers: Vec<_> = tests.iter().filter(|(stop, _)| !stops.contains(*stop)).collect();
    assert!(strangers.is_empty(), "no such row in docs/operations/recovery.md: {strangers:?}");
    assert!(stops.len() >= 32, "{stops:?}");
}

#[test]
fn a_row_is_read_with_all_that_it_names() {
    let row = |code: &str, cause: &str| [code.to_owned(), cause.to_owned(), String::new()];
    let rows = [
        row("`OUTCOME_UNKNOWN`", "`EntryNotFound`, `QueueHosts`"),
        row("`FENCE_LIMIT`, `CAS_CONFLICT`", ""),
        row("`VERDICT_STALE` (a verdict's `Refused`)", ""),
        row("any other", ""),
    ];
    let read: Vec<String> = stops(&rows).into_iter().collect();
    let wanted = [
        "CAS_CONFLICT",
        "FENCE_LIMIT",
        "OUTCOME_UNKNOWN EntryNotFound",
        "OUTCOME_UNKNOWN QueueHosts",
        "VERDICT_STALE",
        "any other",
    ];
    assert_eq!(read, wanted);
    let text = "// way out: A b, C\n// proves: J-2\n#[test]\nfn it() {}\n";
    assert_eq!(named(text), [("A b".into(), "it".into()), ("C".into(), "it".into())]);
}
