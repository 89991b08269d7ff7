//! Shows in one line on a terminal how far a load, or other long work, has come.

use crate::cli::display::changes::seconds;
use crate::cli::output::CLEAR_LINE;
use crate::loader::{Candidate, Progress, Upload};
use crate::wait::Wait;
use publication_protocol::types::text::amount;
use std::convert::Infallible;
use std::io::{IsTerminal, Write};

/// Removes the line, however the load ends.
pub(in crate::cli) struct Line;

impl Drop for Line {
    fn drop(&mut self) {
        draw("");
    }
}

/// Runs until it is dropped. Without a terminal it asks nothing and prints nothing.
pub(in crate::cli) async fn redraw(every_ms: u64, text: impl AsyncFn(&Wait) -> String) -> Infallible {
    if !std::io::stderr().is_terminal() {
        std::future::pending::<()>().await;
    }
    let (_line, mut wait) = (Line, Wait::every_ms(every_ms));
    loop {
        wait.pause().await;
        draw(&text(&wait).await);
    }
}

pub(super) async fn show(candidate: &Candidate<'_>, upload: Option<&Upload>) -> Infallible {
    let line = async |wait: &Wait| {
        let read = match upload {
            Some(upload) => bar(upload.progress()),
            None => candidate.progress().await.map(|progress| describe(&progress)).unwrap_or_default(),
        };
        format!("  {}{read}", seconds(wait.elapsed()))
    };
    redraw(500, line).await
}

fn describe(progress: &Progress) -> String {
    let percent = progress.read_rows.saturating_mul(100).checked_div(progress.total_rows_approx);
    let percent = percent.map(|percent| format!(", {}%", percent.min(100))).unwrap_or_default();
    format!(", read {}, {} MiB{percent}", amount(progress.read_rows, "row"), progress.read_bytes >> 20)
}

fn bar((read, size): (u64, Option<u64>)) -> String {
    let Some(size) = size else { return format!(", read {} MiB", read >> 20) };
    let percent = read.saturating_mul(100).checked_div(size).unwrap_or(100).min(100);
    let done = "#".repeat(percent as usize / 5);
    format!(" [{done:.<20}] {percent}% of {} MiB", size >> 20)
}

pub(in crate::cli) fn draw(text: &str) {
    let _ = write!(std::io::stderr(), "{CLEAR_LINE}{text}");
}
