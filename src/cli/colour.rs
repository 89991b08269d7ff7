//! Colour on a terminal. A word gets one where it stands as a whole cell; the text itself is the same with and without.

use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use std::io::IsTerminal;

const GREEN: Style = AnsiColor::Green.on_default();
const RED: Style = AnsiColor::Red.on_default();
const YELLOW: Style = AnsiColor::Yellow.on_default();
const DIMMED: Style = Style::new().dimmed();
const BOLD: Style = Style::new().bold();

fn styled(style: Style, text: &str) -> String {
    format!("{style}{text}{style:#}")
}

/// Cells of two columns are at least so far apart.
const GAP: &str = "  ";
const GOOD: [&str; 5] = ["Succeeded", "Committed", "Retired", "Cleaned", "TerminalSuccess"];
const BAD: [&str; 7] = [
    "Failed",
    "Blocked",
    "TerminalFailure",
    "PartialTerminal",
    "FailedUnchanged",
    "OutcomeUnknown",
    "CleanupBlocked",
];
const OPEN: [&str; 5] = ["Pending", "Unknown", "Unobserved", "InProgress", "PartialInProgress"];
/// Weights of findings, which begin their line.
const LEVELS: [(&str, Style); 4] = [("BLOCK", RED), ("UNKNOWN", RED), ("WAIT", YELLOW), ("WARN", YELLOW)];

/// How the line of a verdict begins.
const VERDICTS: [(&str, Style); 7] = [
    ("HOLDS:", GREEN),
    ("Healthy:", GREEN),
    ("Admissible:", GREEN),
    ("REFUSED:", RED),
    ("Blocked:", RED),
    ("DRIFTED:", YELLOW),
    ("Waiting:", YELLOW),
];

/// Standard output is a terminal that draws, and the environment (`NO_COLOR`, `CLICOLOR`) allows colour.
pub fn wanted() -> bool {
    draws() && AutoStream::choice(&std::io::stdout()) != ColorChoice::Never
}

/// Standard output is a terminal on which the cursor can be moved.
pub(crate) fn draws() -> bool {
    std::io::stdout().is_terminal() && std::env::var_os("TERM").is_none_or(|kind| kind != "dumb")
}

/// Every line, painted.
pub fn painted(text: &str) -> String {
    text.split_inclusive('\n').map(line).collect()
}

fn line(line: &str) -> String {
    let text = line.trim_end_matches('\n');
    let end = &line[text.len()..];
    let body = text.trim_start();
    if text.starts_with("# ") || text.starts_with("## ") {
        return format!("{}{end}", styled(BOLD, text));
    }
    let indent = &text[..text.len() - body.len()];
    if !indent.is_empty() && is_heading(body) {
        return format!("{indent}{}{end}", styled(DIMMED, body));
    }
    let first = body.split(' ').next().unwrap_or_default();
    let begins = if indent.is_empty() { &VERDICTS[..] } else { &LEVELS[..] };
    if let Some((_, style)) = begins.iter().find(|(word, _)| *word == first) {
        return format!("{indent}{}{}{end}", styled(*style, first), &body[first.len()..]);
    }
    format!("{indent}{}{end}", cells(body))
}

/// Names of columns.
fn is_heading(body: &str) -> bool {
    let name = |cell: &str| cell.chars().any(char::is_alphabetic) && !cell.chars().any(char::is_lowercase);
    body.contains(GAP) && body.split(GAP).map(str::trim).filter(|cell| !cell.is_empty()).all(name)
}

fn cells(body: &str) -> String {
    let painted = body.split(GAP).map(|part| {
        let cell = part.trim_start();
        let word = cell.split(' ').next().unwrap_or_default();
        // A cell may say why in brackets.
        match style(word).filter(|_| cell == word || cell[word.len()..].starts_with(" (")) {
            Some(style) => {
                format!("{}{}{}", &part[..part.len() - cell.len()], styled(style, word), &cell[word.len()..])
            }
            None => part.to_owned(),
        }
    });
    painted.collect::<Vec<_>>().join(GAP)
}

fn style(word: &str) -> Option<Style> {
    let among = |words: &[&str], style| words.contains(&word).then_some(style);
    among(&GOOD, GREEN).or_else(|| among(&BAD, RED)).or_else(|| among(&OPEN, YELLOW))
}
