//! Writes the report of `diff` for people.

use crate::cli::output::columns;
use crate::diff::{Report, RowReport, SideReport, TableReport, Verdict};
use publication_protocol::types::text::printable;
use std::collections::BTreeMap;

const VALUE_BYTES_MAX: usize = 48;
/// A row that only one side has shows its key, and further columns up to this many.
const COLUMNS_MAX: usize = 8;
const CONTEXT_MAX: usize = 3;

pub(super) fn report(report: &Report) -> String {
    // Among several tables, one that is simply equal gets one line.
    let is_brief = |it: &&TableReport| {
        report.tables.len() > 1 && it.verdict == Verdict::Equal && it.new_rows == 0 && remarks(it).is_empty()
    };
    let (brief, others): (Vec<_>, Vec<_>) = report.tables.iter().partition(is_brief);
    let mut blocks = Vec::from_iter((!brief.is_empty()).then(|| equal(&brief)));
    blocks.extend(others.into_iter().map(table));
    blocks.extend(report.rollups.iter().map(super::rollups::rollup));
    if !report.not_compared.is_empty() {
        let each = Vec::from_iter(
            report.not_compared.iter().map(|(name, engine)| format!("{} ({engine})", name_of(name))),
        );
        blocks.push(format!("Not compared, because they store no rows: {}.\n", each.join(", ")));
    }
    let verdicts =
        report.tables.iter().map(|it| it.verdict).chain(report.rollups.iter().map(|it| it.verdict));
    if verdicts.clone().count() > 1 {
        let count = |verdict| verdicts.clone().filter(|it| *it == verdict).count();
        let [equal, different, unknown] =
            [Verdict::Equal, Verdict::Different, Verdict::CouldNotTell].map(count);
        blocks.push(format!("{equal} equal, {different} different, {unknown} could not tell.\n"));
    }
    blocks.join("\n")
}

fn equal(tables: &[&TableReport]) -> String {
    let lines = tables.iter().map(|table| {
        let servers = table.sides().map(|it| it.servers.join(", "));
        let other =
            if servers.left == servers.right { String::new() } else { format!(" and on {}", servers.right) };
        [
            table.right.table.clone(),
            rows(table.right.rows.unwrap_or(0)),
            format!("on {}{other}", servers.left),
        ]
    });
    format!("Equal:\n{}", columns("  ", &Vec::from_iter(lines)))
}

/// A name comes from a server, and must not begin a line of its own.
fn name_of(name: &str) -> String {
    printable(name, 1_000)
}

fn rows(count: u64) -> String {
    format!("{count} row{}", if count == 1 { "" } else { "s" })
}

pub(in crate::cli) fn table(table: &TableReport) -> String {
    let verdict = match table.verdict {
        Verdict::Equal if table.new_rows > 0 => {
            format!("Equal, apart from {} that only the right side has", rows(table.new_rows))
        }
        Verdict::Equal => "Equal".to_owned(),
        Verdict::Different => format!("Different: {}", differences(table).join(". ")),
        Verdict::CouldNotTell => "Could not tell".to_owned(),
    };
    let side = |label: &str, side: &SideReport| {
        let state = if side.missing { "missing".to_owned() } else { side.rows.map(rows).unwrap_or_default() };
        let servers =
            if side.servers.is_empty() { String::new() } else { format!("on {}", side.servers.join(", ")) };
        [label.to_owned(), side.table.clone(), state, servers]
    };
    let mut text =
        format!("{verdict}.\n{}", columns("  ", &[side("left", &table.left), side("right", &table.right)]));
    for line in remarks(table) {
        text += &format!("  {}\n", printable(&line, 4_000));
    }
    if !table.rows.is_empty() {
        text += &format!("\n{}", columns("  ", &Vec::from_iter(table.rows.iter().map(|it| row(table, it)))));
    }
    text
}

fn differences(table: &TableReport) -> Vec<String> {
    let mut all = Vec::from_iter(counts(table));
    for (label, side) in [("left", &table.right), ("right", &table.left)] {
        all.extend(side.missing.then(|| format!("only the {label} side has the table")));
    }
    for (label, side) in [("left", &table.left), ("right", &table.right)]
        .into_iter()
        .filter(|(_, it)| !it.own_columns.is_empty())
    {
        let only = if all.is_empty() { "only" } else { "Only" };
        let names = name_of(&side.own_columns.join(", "));
        all.push(format!(
            "{only} the {label} side has the column{} {names}",
            if side.own_columns.len() == 1 { "" } else { "s" }
        ));
    }
    all
}

fn counts(table: &TableReport) -> Option<String> {
    let kinds =
        [(table.only_left, "only left"), (table.only_right, "only right"), (table.changed, "changed")];
    let at_least = if table.at_least { "at least " } else { "" };
    let each = kinds
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, kind)| format!("{at_least}{} {kind}", rows(*count)));
    Some(Vec::from_iter(each).join(", ")).filter(|it| !it.is_empty())
}

fn remarks(table: &TableReport) -> Vec<String> {
    let label = if table.verdict == Verdict::Different { "Could not tell" } else { "Cause" };
    let mut lines = Vec::from_iter(
        table.could_not_tell.iter().map(|why| format!("{label}: {}.", why.trim_end_matches('.'))),
    );
    let has_rows = counts(table).is_some();
    if table.verdict == Verdict::CouldNotTell {
        lines.extend(counts(table).map(|it| format!("Found: {it}.")));
    }
    if table.verdict == Verdict::Different
        && !has_rows
        && table.left.rows.is_some()
        && table.could_not_tell.is_empty()
    {
        lines.push("The other columns are equal. --ignore-column leaves one out.".to_owned());
    }
    if table.changed > 0 {
        let each = Vec::from_iter(
            table.changed_columns.iter().map(|(name, count)| format!("{name} in {}", rows(*count))),
        );
        let paired = if table.key.is_empty() {
            String::new()
        } else {
            format!(" Rows are paired by {}.", table.key.join(", "))
        };
        lines.push(format!("Changed: {}.{paired}", each.join(", ")));
    } else if table.key.is_empty() && table.only_left > 0 && (table.only_right > 0 || table.new_rows > 0) {
        lines.push(
            "The sorting keys differ, so a changed row counts once on each side. --key pairs them."
                .to_owned(),
        );
    }
    if table.verdict != Verdict::Equal && table.new_rows > 0 {
        lines.push(format!("Allowed: {} that only the right side has.", rows(table.new_rows)));
    }
    if !table.ignored_columns.is_empty() {
        lines.push(format!("Not compared: the values of {}.", table.ignored_columns.join(", ")));
    }
    let (left, right) = (table.left.rows_expiring, table.right.rows_expiring);
    if left + right > 0 {
        lines.push(format!(
            "Not compared: {} on the left and {right} on the right, which both TTLs expire within the hour.",
            rows(left)
        ));
    }
    let written = match table.sides().map(|it| it.written).both() {
        [true, true] => Some("Both sides were"),
        [true, false] => Some("The left side was"),
        [false, true] => Some("The right side was"),
        [false, false] => None,
    };
    let advice = if table.verdict == Verdict::Equal {
        ""
    } else {
        " To compare only rows that no longer change, use --where."
    };
    lines.extend(written.map(|sides| format!("{sides} written to meanwhile.{advice}")));
    lines.extend(table.notes.iter().cloned());
    lines
}

fn row(table: &TableReport, row: &RowReport) -> [String; 2] {
    let times = if row.times > 1 { format!(", {} times", row.times) } else { String::new() };
    let listed = |names: &[&String], values: &BTreeMap<String, String>| {
        let each = names.iter().map(|name| {
            format!("{name} = {}", printable(values.get(*name).map_or("", String::as_str), VALUE_BYTES_MAX))
        });
        Vec::from_iter(each).join(", ")
    };
    let mut names =
        Vec::from_iter(table.key.iter().chain(table.columns.iter().filter(|it| !table.key.contains(it))));
    match (&row.left, &row.right) {
        (Some(left), Some(right)) => {
            // Without a unique key, some unchanged columns say which row it is.
            names.retain(|it| !row.changed_columns.contains(it));
            let own = if table.key.is_empty() { names.len().min(CONTEXT_MAX) } else { table.key.len() };
            let (key, others) = names.split_at(own.min(names.len()));
            let context = match others.len().min(CONTEXT_MAX) {
                count if count == 0 || table.key_is_unique || table.key.is_empty() => String::new(),
                count => format!(" ({})", listed(&others[..count], left)),
            };
            let each = row
                .changed_columns
                .iter()
                .filter_map(|name| Some(format!("{name} {}", change(left.get(name)?, right.get(name)?))));
            [
                format!("changed{times}"),
                format!("{}: {}{context}", listed(key, left), Vec::from_iter(each).join(", ")),
            ]
        }
        (left, right) => {
            let shown = names.len().min(COLUMNS_MAX.max(table.key.len()));
            let values =
                listed(&names[..shown], left.as_ref().or(right.as_ref()).unwrap_or(&BTreeMap::new()));
            let more = if shown < names.len() { ", …" } else { "" };
            [
                format!("only {}{times}", if left.is_some() { "left" } else { "right" }),
                format!("{values}{more}"),
            ]
        }
    }
}

/// Long values are shown from shortly before their first difference.
fn change(left: &str, right: &str) -> String {
    if left == right {
        return format!("{} differs further on", printable(left, VALUE_BYTES_MAX));
    }
    let same = left.chars().zip(right.chars()).take_while(|(a, b)| a == b).count();
    let skipped = if left.len().max(right.len()) > VALUE_BYTES_MAX {
        same.saturating_sub(VALUE_BYTES_MAX / 4)
    } else {
        0
    };
    let [left, right] = [left, right].map(|text| {
        let rest =
            String::from_iter((skipped > 0).then_some('…').into_iter().chain(text.chars().skip(skipped)));
        printable(&rest, VALUE_BYTES_MAX)
    });
    format!("{left} → {right}")
}
