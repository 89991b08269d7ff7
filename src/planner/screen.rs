//! The report for people.

use super::report::{Generation, RecordView, ReplicaView, Report, Verdict};
use super::shards::Shards;
use crate::presentation::text::columns;
use publication_protocol::types::identity::{Action, PARTITION_INFIX};

const WIDTH: usize = 110;
const UUID_SHOWN: usize = 8;

/// The whole screen.
pub fn table(report: &Report) -> String {
    let mut out = String::new();
    let mut line = |text: String| {
        out.push_str(text.trim_end());
        out.push('\n');
    };
    let partial =
        report.candidate.as_ref().zip(report.target.as_ref()).is_some_and(|(c, t)| is_partial(c, t));
    if let (Some(candidate), Some(target)) = (&report.candidate, &report.target) {
        let cluster = report.cluster.as_deref().unwrap_or("an unknown cluster");
        line(format!("{} on {cluster}", report.publication));
        let rows = report.rows.as_ref().map(|rows| format!(", rows: {rows}")).unwrap_or_default();
        let becomes = match (report.verdict == Verdict::Done, partial) {
            (false, false) => "becomes",
            (true, false) => "became",
            (false, true) => "replaces partitions of",
            (true, true) => "replaced partitions of",
        };
        line(format!("  {candidate} {becomes} {target}{rows}"));
    } else {
        line(format!("{}: no valid ClusterPublication found", report.publication));
    }
    if let Some(operation) = &report.operation {
        line(format!("  operation {}", short(operation)));
    }
    if let Some(stored) = &report.stored {
        let partial = if stored.partial { " (not every replica could read it)" } else { "" };
        line(format!("  Keeper record {}{partial}", record_line(stored)));
    }
    if !report.replicas.is_empty() {
        line(
            "\nReplicas (tables as UUID / definition digest; rows and health are the candidate's)".to_owned(),
        );
        line(columns("  ", &rows_of_replicas(&report.replicas, &report.shards)));
    }
    line(format!("{}\nFindings", report.audit.screen()));
    if report.findings.is_empty() {
        line("  none".to_owned());
    }
    for note in &report.findings {
        line(note.shown(WIDTH));
    }
    if !report.statements.is_empty() {
        line("\nStatements that would run, in this order (the first is never retried)".to_owned());
        let rows: Vec<[String; 2]> =
            report.statements.iter().map(|s| [s.step.to_owned(), s.sql.clone()]).collect();
        line(columns("  ", &rows));
        if partial && !report.shards.is_empty() {
            line("  Each REPLACE is sent once for each shard. Before 26.8, a Replicated database gets one and passes it on.".to_owned());
        }
        if report.statements.iter().any(|statement| statement.step == Action::Drop.as_str()) {
            let (old, new) = if partial { ("candidate", "partitions") } else { ("old table", "table") };
            line(format!(
                "  The operator drops the {old} only after it has verified that every replica serves the new {new}."
            ));
        }
    }
    line(format!("\n{}", closing(report.verdict)));
    out
}

pub(super) fn closing(verdict: Verdict) -> String {
    let text = match verdict {
        Verdict::Admissible => "Admissible: nothing blocks this publication.",
        Verdict::Done => "Done already: this publication has finished and would not run again.",
        Verdict::Blocked => "Blocked: fix the BLOCK findings before you publish.",
        Verdict::Waiting => "Waiting: if you apply it now, it starts when the WAIT findings clear.",
        Verdict::Unknown => "Could not tell: the UNKNOWN findings show what could not be read.",
    };
    format!("{text} Nothing was written. (exit code {})", verdict.exit_code())
}

fn record_line(stored: &RecordView) -> String {
    let (Some(operation), Some(owner), Some(phase), Some(version)) =
        (&stored.operation, &stored.owner, &stored.phase, stored.version)
    else {
        return if stored.standing == "free" {
            "free, never used".to_owned()
        } else {
            stored.standing.to_owned()
        };
    };
    let whose = format!("{owner} (operation {}), {phase}, version {version}", short(operation));
    match stored.standing {
        "free" => format!("free; last used by {whose}"),
        "held" => format!("held by {whose}"),
        "underWay" => format!("held by this publication: {whose}"),
        standing => format!("{standing}: {whose}"),
    }
}

fn rows_of_replicas(replicas: &[ReplicaView], shards: &Shards) -> Vec<[String; 6]> {
    let heading = ["REPLICA", "VERSION", "TARGET", "CANDIDATE", "ROWS", "HEALTH"];
    let row = |replica: &ReplicaView| {
        [
            shards.name_of(replica),
            replica.version.clone().unwrap_or_else(dash),
            generation(replica.target.as_ref()),
            generation(replica.candidate.as_ref()),
            replica.rows.map_or_else(dash, |rows| rows.to_string()),
            replica.health.clone(),
        ]
    };
    std::iter::once(heading.map(str::to_owned)).chain(replicas.iter().map(row)).collect()
}

/// UUID and digest, as far as eyes compare them.
fn generation(found: Option<&Generation>) -> String {
    match found {
        None => dash(),
        Some(Generation { is, digest: Some(digest) }) => {
            format!("{}… / {}", is.chars().take(UUID_SHOWN).collect::<String>(), short(digest))
        }
        Some(Generation { is, digest: None }) => is.clone(),
    }
}

fn short(digest: &str) -> String {
    digest.chars().take(12).collect()
}

fn dash() -> String {
    "-".to_owned()
}

/// T-1: whether the candidate replaces only partitions. Both names have their database, or neither has.
pub(crate) fn is_partial(candidate: &str, target: &str) -> bool {
    candidate.strip_prefix(target).is_some_and(|suffix| suffix.starts_with(PARTITION_INFIX))
}
