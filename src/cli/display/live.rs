//! The screen of `status --watch` on a terminal: drawn over itself, and never larger than the terminal.

use crate::cli::output::for_people;

/// To the upper left corner, and nothing below the last line.
const HOME: &str = "\x1b[H";
const REST: &str = "\x1b[J";
const LINE_END: &str = "\x1b[K\r\n";

/// Rows and columns; unknown = as many as there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub rows: usize,
    pub columns: usize,
}

impl Size {
    /// Of the terminal at standard output, now.
    pub fn now() -> Self {
        let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok();
        let some = |given: Option<u16>| given.filter(|n| *n > 0).map_or(usize::MAX, usize::from);
        Self { rows: some(size.map(|s| s.ws_row)), columns: some(size.map(|s| s.ws_col)) }
    }
}

/// What fits of the status and of what happened; of the latter the newest. The last line stays.
pub fn fitted(status: &str, happened: &[String], last: &str, size: Size) -> Vec<String> {
    let cut = |line: &str| match line.char_indices().nth(size.columns) {
        Some(_) => line.chars().take(size.columns.saturating_sub(1)).chain(['…']).collect(),
        None => line.to_owned(),
    };
    // One row for the last line, and one below it for the cursor.
    let room = size.rows.saturating_sub(2);
    let mut lines: Vec<String> = status.lines().take(room).map(cut).collect();
    if status.lines().count() > room
        && let Some(line) = lines.last_mut()
    {
        *line = cut("  …");
    }
    let history: Vec<&str> = happened.iter().flat_map(|part| part.lines()).collect();
    // An empty line and the names of the columns come before it.
    let left = room.saturating_sub(lines.len() + 2).min(history.len());
    if left > 0 {
        lines.push(String::new());
        lines.push(cut(super::changes::heading().trim_end()));
        lines.extend(history[history.len() - left..].iter().map(|line| cut(line)));
    }
    lines.push(cut(last));
    lines
}

/// The bytes that draw it.
pub fn frame(lines: &[String]) -> String {
    let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    format!("{HOME}{}{REST}", for_people(&text).replace('\n', LINE_END))
}

/// The bytes that leave everything on the screen at the end.
pub fn left(text: &str) -> String {
    format!("{HOME}{REST}{}", for_people(text))
}
