use super::index::Index;
use super::index::Reach::{Decades, NextEntry};
use super::nodes::{Entry, HostResult, Nodes};
use publication_protocol::observation::queue::{HostResult as Judged, host_result};

const TEXT: &str = "version: 5\nquery: EXCHANGE TABLES d.`it\\'s` AND d.u ON CLUSTER main\n\
    hosts: ['ch%2D0%2Esvc:9000','%3A%3A1:9001']\ninitiator: a:9000\nsettings: log_comment = 'ours'\n";

/// Entry `n` was created by transaction `10 n`.
fn entry(number: i64, token: &str) -> Entry {
    Entry {
        name: format!("query-{number:010}"),
        created: 10 * number,
        created_s: 7,
        children: 2,
        token: token.to_owned(),
        text: TEXT.to_owned(),
    }
}

fn nodes(changed: i64, entries: impl IntoIterator<Item = Entry>) -> Nodes {
    Nodes { changes: 0, changed, entries: entries.into_iter().collect(), results: Vec::new() }
}

fn foreign(numbers: impl IntoIterator<Item = i64>) -> impl Iterator<Item = Entry> {
    numbers.into_iter().map(|number| entry(number, ""))
}

fn index() -> Index {
    Index::of(&nodes(1250, [entry(3, "ours"), entry(47, "ours"), entry(60, "other"), entry(125, "")]))
        .unwrap()
}

// proves: N-8, D-3
#[test]
fn a_read_covers_every_known_entry_of_the_token_and_the_newest() {
    assert_eq!(index().to_read(&["ours"], Decades(1)), [0, 4, 12, 13]);
    let window = nodes(1380, foreign(125..=137).chain([entry(138, "ours")]));
    assert_eq!(index().after(&window, Decades(1)).unwrap().to_read(&["ours"], Decades(1)), [0, 4, 13, 14]);
    assert!(Index::of(&nodes(1, [])).is_none());
    assert!(Index::of(&nodes(10, [Entry { name: "query--000000001".into(), ..entry(1, "") }])).is_none());
}

// proves: N-8, D-3
#[test]
fn a_read_that_may_have_missed_an_entry_is_not_used() {
    let used = |changed, entries: Vec<Entry>| index().after(&nodes(changed, entries), Decades(1)).is_some();
    assert!(used(1250, foreign([125]).collect()), "nothing has changed");
    assert!(used(1260, foreign(125..=127).collect()), "one more was created during the read");
    assert!(!used(1400, foreign(125..=139).collect()), "there is an entry beyond the window");
    assert!(!used(1390, foreign(125..=139).collect()), "there may be one, of the same transaction");
    assert!(!used(1270, foreign([125, 127]).collect()), "the read missed the one between");
    assert!(!used(1265, foreign(125..=126).collect()), "a deletion hides what was created before it");
    assert!(!used(1260, foreign([126]).collect()), "the newest entry is gone");
    assert!(
        !used(1250, vec![Entry { created_s: 8, ..entry(125, "") }]),
        "a restored Keeper used its number again"
    );
    assert!(!used(1251, vec![Entry { created: 1251, ..entry(125, "") }]), "the same, within a second");
    assert!(!used(0, foreign(125..=126).collect()), "this Keeper does not track changes");
    let after_deletion = Index::of(&nodes(1255, foreign([125]))).unwrap();
    assert!(after_deletion.after(&nodes(1255, foreign([125])), Decades(1)).is_some());
    assert!(
        after_deletion.after(&nodes(1250, foreign([125])), Decades(1)).is_none(),
        "a restore undid the deletion"
    );
}

// proves: N-8, D-3
#[test]
fn a_read_of_the_next_entry_is_not_used_if_there_may_be_a_second() {
    assert_eq!(index().to_read(&["ours"], NextEntry), [3, 47, 125, 126]);
    let used = |changed, changes| {
        index().after(&Nodes { changes, ..nodes(changed, foreign(125..=126)) }, NextEntry).is_some()
    };
    assert!(used(1260, 1));
    assert!(!used(1270, 2), "a later entry");
    assert!(!used(1260, 2), "another entry of the same transaction");
    assert!(!used(1260, 0), "this Keeper does not count changes");
}

fn judged(entry: Entry, results: &[(&str, &str, u8)]) -> Option<Vec<Judged>> {
    let result = |(host, code, has_message): &(&str, &str, u8)| {
        let (host, code) = ((*host).to_owned(), (*code).to_owned());
        HostResult { entry: entry.name.clone(), host, code, has_message: *has_message != 0 }
    };
    let results = results.iter().map(result).collect();
    let rows = Nodes { results, ..nodes(0, [entry]) }.rows("main", &["ours"])?;
    Some(
        rows.iter()
            .map(|row| host_result(row.status.as_deref(), row.exception_code, row.exception_text))
            .collect(),
    )
}

// proves: N-8, E, E-1
#[test]
fn nodes_give_the_rows_of_the_system_table() {
    let rows = nodes(0, [entry(1, "ours"), entry(2, "other")]).rows("main", &["ours"]).unwrap();
    let hosts: Vec<_> = rows.iter().map(|row| (row.host.as_deref().unwrap(), row.port.unwrap())).collect();
    assert_eq!(hosts, [("ch-0.svc", 9000), ("::1", 9001)]);
    assert_eq!(rows[0].query, "EXCHANGE TABLES d.`it's` AND d.u ON CLUSTER main");
    for (code, has_message, result) in [
        ("0", 0, Judged::TerminalSuccess),
        ("60", 1, Judged::TerminalFailure(60)),
        ("0", 1, Judged::Unknown),
        ("60", 0, Judged::Unknown),
    ] {
        let found = judged(entry(1, "ours"), &[("%3A%3A1:9001", code, has_message)]);
        assert_eq!(found, Some(vec![Judged::InProgress, result]));
    }
}

// proves: N-8, J-1
#[test]
fn an_unusual_entry_is_left_to_the_system_table() {
    for (from, to) in [
        ("EXCHANGE", "SHRED"),
        ("CLUSTER main", "CLUSTER other"),
        ("\\'", "\\x27"),
        ("%3A%3A1:9001", "ch%2D0%2Esvc:9000"),
        ("%3A%3A1:9001", "%3:9001"),
        (":9001", ":x"),
        ("hosts: ", "guests: "),
    ] {
        assert_eq!(judged(Entry { text: TEXT.replace(from, to), ..entry(1, "ours") }, &[]), None, "{to}");
    }
    assert_eq!(judged(Entry { children: 1, ..entry(1, "ours") }, &[]), None);
    for result in [("stranger:9000", "0", 0), ("%3A%3A1:9001", "", 0), ("%3A%3A1:9001", "65536", 1)] {
        assert_eq!(judged(entry(1, "ours"), &[result]), None, "{result:?}");
    }
}
