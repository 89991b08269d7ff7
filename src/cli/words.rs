//! docs/reference/status.md and the causes of docs/operations/troubleshooting.md, inside the binary: what a status says and is no error code.

use crate::presentation::pages::{find as code, plain};
use publication_protocol::types::code::ErrorCode;

const PAGES: [&str; 2] = [
    include_str!("../../docs/reference/status.md"),
    include_str!("../../docs/operations/troubleshooting.md"),
];
/// What the rows of docs/operations/troubleshooting.md are about.
const STUCK: &str = "`status.cause` of a statement that does not progress";

/// One line of a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// As in the status.
    pub name: &'static str,
    /// Fields, conditions or error codes.
    pub stands_in: &'static str,
    /// What it says.
    pub meaning: &'static str,
    /// What a person does.
    pub remedy: &'static str,
}

/// Every word, in the pages' order.
pub fn all() -> Vec<Word> {
    PAGES.into_iter().flat_map(of_page).collect()
}

pub(super) fn of_page(page: &'static str) -> impl Iterator<Item = Word> {
    page.lines().filter_map(row)
}

fn row(line: &'static str) -> Option<Word> {
    let cells: Vec<&str> = line.strip_prefix('|')?.strip_suffix('|')?.split('|').map(str::trim).collect();
    let name = cells.first()?.strip_prefix('`')?.strip_suffix('`').filter(|name| !name.contains('.'))?;
    let (stands_in, meaning, remedy) = match cells.as_slice() {
        [_, stands_in, meaning, remedy] => (*stands_in, *meaning, *remedy),
        [_, meaning, remedy] => (STUCK, *meaning, *remedy),
        _ => return None,
    };
    Some(Word { name, stands_in, meaning, remedy })
}

/// A word for people.
pub fn shown(word: &Word) -> String {
    let mut text = format!("# {}\n\n{}\n", word.name, sentence(word.meaning));
    text.push_str(&format!("\nAppears in: {}\n", bare(word.stands_in)));
    text.push_str(&format!("\nWhat to do: {}\n", sentence(word.remedy)));
    let codes: Vec<ErrorCode> =
        word.stands_in.split('`').filter(|part| part.contains('_')).filter_map(code).collect();
    if !codes.is_empty() {
        text.push_str("\nMore:\n");
        codes.iter().for_each(|code| text.push_str(&format!("  publication-operator explain {code}\n")));
    }
    text
}

/// A cell of the table as a sentence.
pub(crate) fn sentence(cell: &str) -> String {
    let text = bare(cell);
    let first = text.chars().next().map(|c| c.to_uppercase().collect::<String>()).unwrap_or_default();
    format!("{first}{}.", text.chars().skip(1).collect::<String>())
}

fn bare(cell: &str) -> String {
    plain(cell).replace('`', "")
}
