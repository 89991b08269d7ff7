//! A receipt that somebody changed is refused, also by one who can make its digests fit again.
#![allow(clippy::unwrap_used)]

use crate::receipts::contents::{completed, partial, receipt_of};
use crate::support::build::{TARGET, server};
use publication_protocol::receipt::{Document, Flaw, Look, verify};
use publication_protocol::types::phase::Phase::{self, Completed, Dispatching, Prepared, Released};
use serde_json::{Value, json};

type Tamper = fn(&mut Value);

fn replica(n: u32) -> String {
    server(n).to_string()
}

/// Changed by somebody who can make the digests fit again.
fn tampered(document: &Document, tamper: Tamper) -> Vec<Flaw> {
    let mut json = serde_json::to_value(document).unwrap();
    tamper(&mut json);
    match Document::parse(&json.to_string()) {
        Ok(changed) => {
            assert_ne!(&changed, document, "nothing was changed");
            assert!(!verify(&changed).is_empty(), "the digests alone show it");
            verify(&changed.sealed())
        }
        Err(flaw) => vec![flaw],
    }
}

fn steps(json: &mut Value) -> &mut Vec<Value> {
    json["account"]["dispatches"].as_array_mut().unwrap()
}

fn looks(json: &mut Value) -> &mut Vec<Value> {
    json["history"].as_array_mut().unwrap()
}

/// Everything here has digests that fit: it is refused for what it tells.
// proves: H-1, G-1, G-3, D-4, D-6, E-1, B-7, B-8, A-5, A-6, A-8
#[test]
fn a_tampered_receipt_is_refused_by_name_although_its_digests_fit() {
    let cases: [(&str, &str, Tamper); 34] = [
        ("the last step is gone", "EpochMissing", |j| drop(steps(j).pop())),
        ("a step in the middle is gone", "EpochMissing", |j| drop(steps(j).remove(1))),
        ("a step is gone, and counted so", "StepMissing", |j| {
            steps(j).pop();
            j["account"]["epoch"] = json!(2);
        }),
        ("no step is left", "PhaseContradicted", |j| {
            steps(j).clear();
            j["account"]["epoch"] = json!(0);
        }),
        ("cleaned up before published", "ActionOrder", |j| {
            steps(j)[0]["action"] = json!("retire");
            steps(j)[1]["action"] = json!("publish");
        }),
        ("dropped before retired", "NameNotGiven", |j| {
            steps(j).swap(1, 2);
            steps(j)[1]["epoch"] = json!(2);
            steps(j)[2]["epoch"] = json!(3);
        }),
        ("published twice", "ActionOrder", |j| steps(j)[1]["action"] = json!("publish")),
        ("another table was published", "NameNotGiven", |j| steps(j)[0]["from"] = json!("t__pub_2")),
        ("the target itself was dropped", "NameNotGiven", |j| steps(j)[2]["from"] = json!("t")),
        ("another table was dropped", "NameNotGiven", |j| steps(j)[2]["from"] = json!("t__retired_0")),
        ("one token for two dispatches", "TokenRepeated", |j| {
            steps(j)[1]["tokenDigest"] = steps(j)[0]["tokenDigest"].clone();
        }),
        ("one entry for two dispatches", "EntryRepeated", |j| {
            steps(j)[1]["entry"] = steps(j)[0]["entry"].clone();
        }),
        ("the publication's result is gone", "ResultMissing", |j| steps(j)[0]["result"] = Value::Null),
        ("the retire's result is gone", "ResultMissing", |j| steps(j)[1]["result"] = Value::Null),
        ("an entry is gone", "ResultWithoutEntry", |j| steps(j)[0]["entry"] = Value::Null),
        ("a host's result is gone", "ResultIncomplete", |j| {
            steps(j)[0]["result"]["codes"].as_object_mut().unwrap().remove(&replica(2));
        }),
        ("a stranger's result", "ResultIncomplete", |j| {
            steps(j)[0]["result"]["codes"][replica(9)] = json!(0);
        }),
        ("it says released", "PhaseContradicted", |j| j["account"]["phase"] = json!("RELEASED")),
        ("it says abandoned", "VerdictMissing", |j| j["account"]["phase"] = json!("ABANDONED")),
        ("a verdict that nobody can give", "VerdictUnknown", |j| {
            let digest = j["account"]["operation"].clone();
            let verdict = json!({"uid": "u", "decision": "Retried", "evidence": digest, "atMs": 1});
            j["account"]["verdicts"] = json!([verdict]);
        }),
        ("a verdict that led elsewhere", "VerdictContradicted", |j| {
            let digest = j["account"]["operation"].clone();
            let verdict = json!({"uid": "u", "decision": "NotApplied", "evidence": digest, "atMs": 1});
            j["account"]["verdicts"] = json!([verdict]);
        }),
        ("another candidate's name", "NamesInvalid", |j| j["account"]["names"]["candidate"] = json!("x")),
        ("another host", "InventoryMismatch", |j| j["account"]["members"][0]["host"] = json!("h9")),
        ("a member is gone", "InventoryMismatch", |j| {
            j["account"]["members"].as_array_mut().unwrap().pop();
        }),
        ("other rows", "RowCountOutside", |j| j["account"]["rowCount"] = json!(11)),
        ("it replaced itself", "SameGeneration", |j| {
            j["account"]["predecessor"] = j["account"]["desired"].clone();
        }),
        ("a member has another table", "IdentityContradicted", |j| {
            j["observed"]["members"][0]["after"] = j["observed"]["members"][0]["before"].clone();
        }),
        ("a member still has the old table", "NotPublished", |j| {
            j["observed"]["members"][0]["state"] = json!("Pending");
            j["observed"]["members"][0]["after"] = j["observed"]["members"][0]["before"].clone();
        }),
        ("a member is not told of", "IdentitiesMissing", |j| {
            j["observed"]["members"].as_array_mut().unwrap().pop();
        }),
        ("nobody is told of", "IdentitiesMissing", |j| j["observed"] = Value::Null),
        ("the history ends early", "HistoryMissing", |j| drop(looks(j).pop())),
        ("cleaned up before published, in the history", "ImpossibleOrder", |j| {
            let phase = looks(j)[1]["phase"].take();
            looks(j)[1]["phase"] = looks(j)[3]["phase"].take();
            looks(j)[3]["phase"] = phase;
        }),
        ("dispatched before prepared", "TimeOrder", |j| steps(j)[0]["atMs"] = json!(1)),
        ("a class that the table does not have", "ClassificationUnknown", |j| {
            looks(j)[2]["classification"] = json!("Fine");
        }),
    ];
    let document = completed();
    for (what, name, tamper) in cases {
        let flaws = tampered(&document, tamper);
        assert!(flaws.iter().any(|flaw| flaw.name == name), "{what}: {flaws:?}");
    }
}

// proves: F-1
#[test]
fn a_stalled_receipt_is_classified_again() {
    let world = partial();
    let document = receipt_of(&world);
    let cases: [(&str, &str, Tamper); 4] = [
        ("nothing happened", "ClassificationContradicted", |j| {
            j["observed"]["classification"] = json!("FailedUnchanged");
        }),
        ("it went well", "ClassificationContradicted", |j| {
            let after = j["observed"]["members"][0]["after"].clone();
            j["observed"]["members"][1]["state"] = json!("Committed");
            j["observed"]["members"][1]["after"] = after;
        }),
        ("completed", "NotPublished", |j| j["account"]["phase"] = json!("COMPLETED")),
        ("a state that no member has", "IdentityContradicted", |j| {
            j["observed"]["members"][1]["state"] = json!("Fine");
        }),
    ];
    for (what, name, tamper) in cases {
        let flaws = tampered(&document, tamper);
        assert!(flaws.iter().any(|flaw| flaw.name == name), "{what}: {flaws:?}");
    }
}

/// The flaws of a receipt that lists no verdict, if these versions are its history.
fn with_history(mut document: Document, versions: &[(u64, Phase)]) -> Vec<&'static str> {
    let last = document.history.pop().unwrap();
    document.history =
        versions.iter().map(|&(version, phase)| Look { version, phase, ..last.clone() }).collect();
    document.record_version = versions.last().unwrap().0;
    verify(&document.sealed()).iter().map(|flaw| flaw.name).collect()
}

/// The record of a new attempt lists no verdict of the one before, while the history tells of both.
// proves: H-3, J-3, J-4
#[test]
fn only_an_earlier_attempt_may_have_a_verdict_that_is_not_listed() {
    let flaws = |before: &[(u64, Phase)]| {
        let last = before.last().unwrap().0;
        let rest = [(last + 1, Dispatching), (last + 2, Phase::InProgress), (last + 9, Completed)];
        with_history(completed(), &[before, &rest].concat())
    };
    for possible in [
        &[(1, Released), (2, Released), (3, Prepared)][..],
        &[(1, Released), (2, Released), (6, Prepared)],
        &[(0, Prepared), (1, Prepared), (2, Released), (3, Prepared)],
        // Nobody saw the release.
        &[(0, Prepared), (1, Prepared), (3, Prepared)],
        &[(0, Prepared), (1, Prepared), (2, Dispatching), (4, Prepared)],
    ] {
        assert_eq!(flaws(possible), [""; 0], "{possible:?}");
    }
    for impossible in [
        &[(0, Prepared), (1, Prepared)][..],
        &[(1, Released), (2, Prepared), (3, Prepared)],
        &[(1, Released), (2, Dispatching), (3, Released), (4, Prepared)],
        &[(1, Completed), (2, Released), (3, Prepared)],
    ] {
        assert_eq!(flaws(impossible), ["ImpossibleOrder"], "{impossible:?}");
    }
    // A gap that is too short for a release and a new attempt.
    let short = [(0, Prepared), (1, Prepared), (3, Phase::InProgress), (9, Completed)];
    assert_eq!(with_history(completed(), &short), ["ImpossibleOrder"]);
    // Nobody saw the second PREPARED.
    assert_eq!(with_history(completed(), &[(1, Released), (2, Released), (9, Completed)]), [""; 0]);
}

// proves: H-3, C-12
#[test]
fn only_an_earlier_attempt_may_have_a_dispatch_that_is_not_listed() {
    let is_missed = |versions: &[(u64, Phase)]| {
        let mut document = completed();
        document.account.dispatches.clear();
        (document.account.epoch, document.account.phase) = (0, versions.last().unwrap().1);
        with_history(document, versions).contains(&"StepMissing")
    };
    assert!(!is_missed(&[(1, Dispatching), (2, Released)]));
    assert!(!is_missed(&[(1, Dispatching), (3, Prepared)]), "nobody saw the release");
    assert!(is_missed(&[(3, Prepared), (4, Dispatching)]));
}

/// Whoever does not make the digests fit is told so, whatever was changed.
// proves: A-7
#[test]
fn any_changed_field_breaks_a_digest() {
    let document = completed();
    let json = serde_json::to_value(&document).unwrap();
    let mut changed = 0;
    each_leaf(&json, &mut Vec::new(), &mut |path| {
        let mut copy = json.clone();
        let leaf = path.iter().fold(&mut copy, |at, key| match key.parse::<usize>() {
            Ok(index) if at.is_array() => &mut at[index],
            _ => &mut at[key.as_str()],
        });
        *leaf = match &leaf {
            Value::Number(n) => json!(n.as_u64().unwrap() + 1),
            Value::Bool(b) => json!(!b),
            Value::Null => json!("x"),
            text => json!(format!("{}0", &text.as_str().unwrap()[1..])),
        };
        let refused = match Document::parse(&copy.to_string()) {
            Ok(read) => !verify(&read).is_empty(),
            Err(_) => true,
        };
        assert!(refused, "{path:?}");
        changed += 1;
    });
    assert!(changed > 100, "{changed} fields, target {TARGET}");
}

fn each_leaf(value: &Value, path: &mut Vec<String>, see: &mut impl FnMut(&[String])) {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(key, v)| (key.clone(), v)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(at, v)| (at.to_string(), v)).collect(),
        _ => return see(path),
    };
    for (key, child) in children {
        path.push(key);
        each_leaf(child, path, see);
        path.pop();
    }
}
