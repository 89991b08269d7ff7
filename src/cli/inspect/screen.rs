//! The report for people.

use super::report::{Report, StoredRecord};
use super::unknown::WithoutRecord;
use crate::presentation::label::shown;
use crate::presentation::text::columns;
use std::fmt::Write;

/// The whole screen.
pub fn table(report: &Report) -> String {
    let mut out = format!("{}.{} on {}\n", report.database, report.target, report.cluster);
    if let Some(stored) = &report.stored {
        sections(&mut out, stored);
    }
    if let Some(found) = &report.without_record {
        without_record(&mut out, report, found);
    }
    out
}

fn without_record(out: &mut String, report: &Report, found: &WithoutRecord) {
    let who = if found.silent.is_empty() { "any replica" } else { "any replica that responds" };
    if found.unknown {
        let what = if found.no_database {
            format!("no database {}", report.database)
        } else {
            "no such table".to_owned()
        };
        out.push_str(&format!(
            "\nThere is {what} on {who}, and no Keeper record. Check the spelling of the name.\n"
        ));
    } else {
        out.push_str(
            "\nThis table has no Keeper record. Either it was never published, or the record and its fenced names were lost \
             (AUTHORITY_LOST). The table on each replica:\n",
        );
        let rows: Vec<[String; 2]> =
            found.tables.iter().map(|(replica, what)| [replica.clone(), shown(what).to_owned()]).collect();
        out.push_str(&columns("  ", &rows));
    }
    if !found.silent.is_empty() {
        out.push_str(&format!("  no response from {}\n", found.silent.join(", ")));
    }
}

fn sections(out: &mut String, stored: &StoredRecord) {
    out.push_str("\nKeeper record\n");
    let pairs = [
        ("phase", stored.phase.clone()),
        ("operation", stored.operation.clone()),
        ("version", format!("{}, epoch {}", stored.version, stored.epoch)),
        ("requested by", stored.owner.clone()),
        ("candidate", stored.candidate.clone()),
        ("old table", stored.predecessor.clone().unwrap_or_else(|| "none: the target did not exist".into())),
        ("new table", stored.desired.clone()),
    ];
    out.push_str(&columns("  ", &pairs.map(|(name, value)| [name.to_owned(), value])));
    replicas(out, stored);
    dispatches(out, stored);
    fences(out, stored);
    if !stored.recent.is_empty() {
        out.push_str("\nEarlier operations, newest first\n");
        let rows: Vec<[String; 4]> = stored
            .recent
            .iter()
            .rev()
            .map(|r| {
                [short(&r.operation), r.ending.clone(), r.candidate.clone(), format!("version {}", r.version)]
            })
            .collect();
        out.push_str(&columns("  ", &rows));
    }
    if !stored.verdicts.is_empty() {
        out.push_str("\nApplied verdicts\n");
        stored.verdicts.iter().for_each(|v| line(out, v));
    }
    out.push_str("\nEvidence\n");
    let mut pairs = vec![["digest".to_owned(), stored.evidence_digest.clone()]];
    pairs.push(["inventory".to_owned(), stored.inventory_digest.clone()]);
    if stored.inventory_now.as_ref() != Some(&stored.inventory_digest) {
        let now = stored
            .inventory_now
            .clone()
            .unwrap_or_else(|| "none: the replicas do not report one consistent cluster".into());
        pairs.push(["inventory now".to_owned(), now]);
    }
    out.push_str(&columns("  ", &pairs));
}

fn replicas(out: &mut String, stored: &StoredRecord) {
    out.push_str("\nReplicas\n");
    for replica in &stored.replicas {
        line(out, &format!("{}: {}", replica.replica, shown(&replica.state)));
        let rows: Vec<[String; 2]> =
            replica.tables.iter().map(|(name, what)| [name.clone(), shown(what).to_owned()]).collect();
        out.push_str(&columns("      ", &rows));
    }
    if let Some(drift) = &stored.drift {
        line(out, &format!("! {drift}"));
    }
}

fn dispatches(out: &mut String, stored: &StoredRecord) {
    out.push_str("\nStatements\n");
    if stored.dispatches.is_empty() {
        line(out, "none was sent");
    }
    for sent in &stored.dispatches {
        let to = sent.to.as_deref().map(|to| format!(" -> {to}")).unwrap_or_default();
        let entry = sent.entry.as_deref().unwrap_or("no DDL queue entry recorded");
        line(out, &format!("{} {} {}{to}", sent.epoch, sent.action, sent.from));
        line(out, &format!("    {entry}, {}", shown(&sent.result)));
        let rows: Vec<[String; 2]> =
            sent.hosts.iter().map(|(host, result)| [host.clone(), result.clone()]).collect();
        out.push_str(&columns("      ", &rows));
    }
}

fn fences(out: &mut String, stored: &StoredRecord) {
    if stored.fences.is_empty() {
        return;
    }
    out.push_str("\nFenced names (a delayed statement could still rename these tables)\n");
    for fence in &stored.fences {
        line(out, &format!("{}: epoch {} of operation {}", fence.name, fence.epoch, fence.operation));
        if fence.queue.is_empty() {
            line(out, "    its entry is not in the DDL queue");
        }
        fence.queue.iter().for_each(|row| line(out, &format!("    {row}")));
    }
}

fn line(out: &mut String, text: &str) {
    // Writing to a String never fails.
    let _ = writeln!(out, "  {text}");
}

fn short(operation: &str) -> String {
    operation.chars().take(12).collect()
}
