//! The report for people.

use super::report::{ReplicaView, Report, Step, Verdict};
use crate::presentation::label::shown;
use crate::presentation::note::{Level, Note};
use crate::presentation::text::{columns, wrapped};
use publication_protocol::types::text::amount;

const WIDTH: usize = 110;
const SHOWN: usize = 8;

/// What needs attention, and the verdict.
pub fn summary(report: &Report) -> String {
    let passed = amount(report.checks.iter().filter(|check| check.level == Level::Ok).count(), "check");
    let replicas = amount(report.replicas.len(), "replica");
    format!(
        "{}{}{passed} passed on {replicas}. --verbose lists them.\n{}",
        title(report),
        findings(report),
        ending(report)
    )
}

/// Those that need attention, without their rules.
pub(in crate::cli) fn findings(report: &Report) -> String {
    report
        .checks
        .iter()
        .filter(|check| check.level != Level::Ok)
        .map(|note| note.without_rule(WIDTH))
        .collect()
}

fn title(report: &Report) -> String {
    let names = report.cluster_name.as_ref().zip(report.control_database.as_ref());
    let names = names.map(|(name, database)| format!(": cluster {name}, control database {database}"));
    format!("{}{}\n", report.cluster, names.unwrap_or_default())
}

/// The whole screen.
pub fn table(report: &Report) -> String {
    let mut out = title(report);
    if !report.replicas.is_empty() {
        out.push_str("\nReplicas\n");
        out.push_str(&columns("  ", &rows_of_replicas(&report.replicas)));
    }
    let (good, found): (Vec<&Note>, Vec<&Note>) =
        report.checks.iter().partition(|check| check.level == Level::Ok);
    out.push_str("\nFindings\n");
    if found.is_empty() {
        out.push_str("  none\n");
    }
    found.iter().for_each(|note| out.push_str(&note.shown(WIDTH)));
    if !good.is_empty() {
        out.push_str("\nPassed checks\n");
        let row = |note: &&Note| {
            [note.rule.to_owned(), shown(note.check.unwrap_or_default()).to_owned(), note.message.clone()]
        };
        out.push_str(&columns("  ", &good.iter().map(row).collect::<Vec<_>>()));
    }
    out + &ending(report)
}

fn ending(report: &Report) -> String {
    let mut out = String::new();
    if !report.unchecked.is_empty() {
        let skipped: Vec<&str> = report.unchecked.iter().map(|check| shown(check)).collect();
        let what = format!("Skipped because of the findings: {}.", skipped.join(", "));
        out.push('\n');
        out.push_str(&wrapped("", &what, WIDTH));
    }
    if let Some(steps) = &report.self_test {
        out.push_str("\nSelf-test statements, each sent once, in this order\n");
        steps.iter().for_each(|step| out.push_str(&ran(step)));
    }
    out.push_str(&format!("\n{}\n", closing(report)));
    out
}

fn closing(report: &Report) -> String {
    let text = match report.verdict {
        Verdict::Healthy if report.checks.iter().all(|check| check.level == Level::Ok) => {
            "Healthy: nothing blocks publications."
        }
        Verdict::Healthy => "Healthy: nothing blocks publications. WARN findings may delay them.",
        Verdict::Blocked => "Blocked: fix the BLOCK findings.",
        Verdict::Waiting => "Waiting: the WAIT findings may clear without any action.",
        Verdict::Unknown => "Could not tell: the UNKNOWN findings show what could not be read.",
    };
    let written = if report.self_test.as_ref().is_some_and(|steps| !steps.is_empty()) {
        "Only the self-test's scratch tables were written."
    } else {
        "Nothing was written."
    };
    format!("{text} {written} (exit code {})", report.verdict.exit_code())
}

fn ran(step: &Step) -> String {
    let mut text = wrapped("  ", &step.sql, WIDTH);
    text.push_str(&format!("      on {}: {}\n", step.sent_to, step.outcome));
    text
}

fn rows_of_replicas(replicas: &[ReplicaView]) -> Vec<[String; 6]> {
    let heading =
        ["REPLICA", "ENDPOINT", "SERVER", "VERSION", "CONTROL DB", "KEEPER ROOT"].map(str::to_owned);
    let row = |replica: &ReplicaView| {
        let or_dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
        [
            replica.replica.clone(),
            replica.endpoint.clone(),
            short(&or_dash(&replica.server)),
            or_dash(&replica.version),
            or_dash(&replica.control_database),
            short(&or_dash(&replica.control_table)),
        ]
    };
    std::iter::once(heading).chain(replicas.iter().map(row)).collect()
}

/// As far as eyes compare it.
fn short(id: &str) -> String {
    let long = id.len() > 2 * SHOWN && !id.contains(' ');
    if long { format!("{}…", id.chars().take(SHOWN).collect::<String>()) } else { id.to_owned() }
}
