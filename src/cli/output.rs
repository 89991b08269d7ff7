//! What commands print: for people, or for programs.

use super::colour;
use super::failure::Failure;
use super::printed::as_typed;
use clap::ValueEnum;
use serde::Serialize;
use std::io::{ErrorKind, Write};

pub use crate::presentation::text::{columns, screen};

/// Lets a terminal show the next text in place of its last line.
pub(super) const CLEAR_LINE: &str = "\r\x1b[K";

/// Form of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Format {
    /// Human-readable text.
    #[default]
    Table,
    /// One JSON document.
    Json,
    /// One YAML document.
    Yaml,
}

/// The answer as text. The table is written only when it is wanted.
pub fn render<T: Serialize>(
    answer: &T,
    format: Format,
    table: impl FnOnce(&T) -> String,
) -> Result<String, Box<dyn std::error::Error>> {
    Ok(match format {
        Format::Table => screen(&table(answer)),
        Format::Json => format!("{}\n", serde_json::to_string_pretty(answer)?),
        Format::Yaml => serde_yaml::to_string(answer)?,
    })
}

/// Prints an answer.
pub(super) fn tell<T: Serialize>(
    answer: &T,
    format: Format,
    table: impl FnOnce(&T) -> String,
) -> Result<(), Failure> {
    let text = render(answer, format, table)?;
    put(&if format == Format::Table { for_people(&text) } else { text })?;
    Ok(())
}

/// With commands as this person types them, and coloured where colour is wanted.
pub(super) fn for_people(text: &str) -> String {
    let text = as_typed(text);
    if colour::wanted() { colour::painted(&text) } else { text }
}

/// Writes to standard output and says whether anybody reads there: a reader who has gone (`| head`) is no failure.
pub(super) fn put(text: &str) -> std::io::Result<bool> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error),
    }
}

/// A line on standard error. A closed stream must not stop a cleanup.
pub(super) fn note(text: &str) {
    let _ = std::io::stderr().write_all(screen(&as_typed(text)).as_bytes());
}
