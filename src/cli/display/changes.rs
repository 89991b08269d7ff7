//! What happens while a publication is watched, a line for each change, as the demo tells it.

use super::screen::{error_part, is_checking, place, stuck, stuck_part, warning_part};
use super::view::View;
use crate::api::ReplicaStatus;
use std::time::Duration;

const WIDTHS: [usize; 4] = [8, 15, 23, 9];
/// Notes stand out from the rows.
const NOTES: &str = "            ";
/// Replicas of one line; `status` shows all of them.
const REPLICAS_SHOWN: usize = 4;

/// Names of the columns.
pub fn heading() -> String {
    row(["AFTER", "PHASE", "CLASSIFICATION", "OUTCOME", "CHANGES"].map(str::to_owned))
}

/// What is new at a look.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// One line.
    pub row: String,
    /// The error, or why it does not progress, with what a person does; lines below it.
    pub notes: String,
}

/// None if the look before it said the same.
pub fn change(after: Duration, before: Option<&View>, now: &View) -> Option<Change> {
    let or_dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
    let outcome = now.outcome.map_or("-", Into::into).to_owned();
    let mut news = replicas(before.map_or(&[][..], |view| &view.replicas), &now.replicas);
    let mut notes = String::new();
    if let Some(error) = now.error.as_ref().filter(|_| before.is_none_or(|view| view.error != now.error)) {
        if is_checking(now) {
            news.push("running the checks".to_owned());
        } else if let Some(step) = now.rollup_step() {
            news.push(step.to_owned());
        } else {
            news.push(error.code.clone());
            notes.push_str(&error_part(now));
        }
    }
    if let Some((cause, _)) = stuck(now).filter(|_| before.is_none_or(|view| stuck(view) != stuck(now))) {
        news.push(format!("stuck: {cause}"));
        notes.push_str(&stuck_part(now));
    }
    if now.outcome.is_some() && before.is_none_or(|view| view.outcome != now.outcome) {
        notes.push_str(&warning_part(now));
    }
    let seen = |view: &View| (view.phase.clone(), view.classification.clone(), view.outcome);
    if before.map(seen) == Some(seen(now)) && news.is_empty() {
        return None;
    }
    let cells = [seconds(after), or_dash(&now.phase), or_dash(&now.classification), outcome, news.join(", ")];
    let notes = notes.lines().map(|line| format!("{NOTES}{line}\n")).collect();
    Some(Change { row: row(cells), notes })
}

/// 1.3 s; a long wait in minutes and seconds.
pub fn seconds(duration: Duration) -> String {
    let whole = duration.as_secs();
    if whole < 100 {
        format!("{:.1} s", duration.as_secs_f64())
    } else {
        format!("{} m {:02} s", whole / 60, whole % 60)
    }
}

fn replicas(before: &[ReplicaStatus], now: &[ReplicaStatus]) -> Vec<String> {
    let said = |replica: &ReplicaStatus| (replica.state.clone(), replica.statement.clone());
    let changed = now.iter().filter(|replica| {
        let old = before.iter().find(|old| (old.shard, old.replica) == (replica.shard, replica.replica));
        old.map(said) != Some(said(replica))
    });
    // Commas separate the replicas here.
    let short = |replica: &ReplicaStatus| place(replica).replace(',', "");
    let mut words: Vec<String> = changed
        .map(|replica| match &replica.statement {
            Some(statement) => format!("{} {} {statement}", short(replica), replica.state),
            None => format!("{} {}", short(replica), replica.state),
        })
        .collect();
    if words.len() > REPLICAS_SHOWN {
        let more = words.len() - REPLICAS_SHOWN;
        words.truncate(REPLICAS_SHOWN);
        words.push(format!("{more} more"));
    }
    words
}

fn row([after, phase, classification, outcome, replicas]: [String; 5]) -> String {
    let [a, p, c, o] = WIDTHS;
    let line = format!("  {after:>a$}  {phase:p$}  {classification:c$}  {outcome:o$}  {replicas}");
    format!("{}\n", line.trim_end())
}
