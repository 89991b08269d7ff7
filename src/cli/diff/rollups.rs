//! Writes what `diff --views` has found for people.

use super::written;
use crate::cli::output::columns;
use crate::diff::{KeysReport, RollupReport, Verdict};
use publication_protocol::rebuild::rollup::Mismatch;
use publication_protocol::types::risk::Risk;
use publication_protocol::types::text::{amount, printable};
use std::collections::BTreeSet;

/// Further groups of keys are only counted.
const LINES_MAX: usize = 20;

pub(super) fn rollup(report: &RollupReport) -> String {
    let (table, views) = (&report.table, report.views.join(", "));
    let mut lines = vec![match report.verdict {
        Verdict::Equal => format!("Equal: {table} has what {views} would give."),
        Verdict::Different => {
            format!("Different: {table} differs from {views} in {}.", keys(&report.differences))
        }
        Verdict::CouldNotTell => format!("Could not tell: {table}."),
    }];
    let label = if report.verdict == Verdict::Different { "Could not tell" } else { "Cause" };
    lines
        .extend(report.could_not_tell.iter().map(|why| format!("  {label}: {}.", why.trim_end_matches('.'))));
    if report.changing_keys > 0 && report.could_not_tell.is_empty() {
        lines.push(format!("  Allowed: {} that changed meanwhile.", amount(report.changing_keys, "key")));
    }
    if !report.history.is_empty() {
        lines.push(format!(
            "  History: {} with rows that the source's TTL has deleted.",
            keys(&report.history)
        ));
    }
    if report.verdict == Verdict::Different && report.looks_up {
        lines.push(
            "  A view reads a dictionary or a further table, which may have changed since the inserts."
                .to_owned(),
        );
    }
    let mut text = String::from_iter(lines.iter().map(|line| printable(line, 4_000) + "\n"));
    if report.verdict == Verdict::Different {
        let heading = ["PARTITION", "KEYS", "DIFFERENCE", "SUCH AS"].map(str::to_owned);
        let rows =
            Vec::from_iter([heading].into_iter().chain(report.differences.iter().take(LINES_MAX).map(row)));
        text += &format!("\n{}", columns("  ", &rows));
        if let Some(rest) = report.differences.get(LINES_MAX..).filter(|rest| !rest.is_empty()) {
            text += &format!("  and {} in other partitions, which -o json lists\n", keys(rest));
        }
        text += &format!("\n{}\n", repair(report));
    }
    text
}

fn keys(groups: &[KeysReport]) -> String {
    amount(groups.iter().map(|group| group.keys).sum::<u64>(), "key")
}

fn row(group: &KeysReport) -> [String; 4] {
    let difference = match group.difference {
        Mismatch::OnlyStored => "only stored",
        Mismatch::OnlyComputed => "only computed",
        Mismatch::Lower => "a higher total is stored",
        Mismatch::Different | Mismatch::Unordered | Mismatch::Expired => "other values are stored",
    };
    let samples = printable(&group.samples.join(", "), 120);
    [printable(&group.partition, 64), group.keys.to_string(), difference.to_owned(), samples]
}

/// The backfill must keep the partitions with history, so it cannot repair the keys in those.
fn repair(report: &RollupReport) -> String {
    let kept = BTreeSet::from_iter(report.history.iter().map(|group| group.partition.as_str()));
    let repaired = report.differences.iter().filter(|group| !kept.contains(group.partition.as_str()));
    let risks = BTreeSet::<Risk>::from_iter(repaired.map(|group| group.difference.risk()));
    if risks.is_empty() {
        return "These partitions also have history, which a backfill would lose. Correct the keys by hand."
            .to_owned();
    }
    let mut command = format!(
        "publication-operator backfill {} --accept {}",
        written(&report.name.database, &report.name.table),
        Vec::from_iter(risks.iter().map(Risk::to_string)).join(",")
    );
    if !kept.is_empty() {
        command += &format!(" --keep-partitions {}", Vec::from_iter(kept).join(","));
    }
    format!(
        "If the views are right, this command gives the table their rows. Add -n with your namespace.\n  {command}"
    )
}
