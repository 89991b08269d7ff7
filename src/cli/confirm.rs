//! Asks a person before a command changes anything.

use super::output::Format;
use std::io::{self, IsTerminal, Write};

/// Passes if the person types yes. `instead` says how to consent without a terminal.
pub(super) async fn yes(to: impl Write, output: Format, question: &str, instead: &str) -> Result<(), String> {
    if answer(to, output, question, instead).await? == "yes" {
        Ok(())
    } else {
        Err("you did not type yes".to_owned())
    }
}

/// The line that the person types. It is empty if the terminal has closed.
pub(super) async fn answer(
    mut to: impl Write,
    output: Format,
    question: &str,
    instead: &str,
) -> Result<String, String> {
    if output != Format::Table || !io::stdin().is_terminal() {
        return Err(format!("there is no terminal to confirm on. {instead}"));
    }
    write!(to, "{question}").and_then(|()| to.flush()).map_err(|error| format!("cannot ask: {error}"))?;
    // A thread of its own, which neither a signal nor the end of the program waits for.
    let (sender, typed) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || sender.send(io::stdin().lines().next().and_then(Result::ok)));
    Ok(typed.await.ok().flatten().unwrap_or_default().trim().to_owned())
}
