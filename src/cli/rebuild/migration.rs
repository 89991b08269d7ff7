//! Reads the file of `--definition`, which may be a migration of goose or dbmate.

use crate::cli::failure::Stop;
use crate::cli::publish;
use std::path::Path;

const ONE_CREATE: &str = "the Up section of a migration must come first, and be one CREATE TABLE";
const VARIABLES: &str = "the variables of goose's ENVSUB are not replaced; write their values into the file";

pub(super) fn read(file: &Path) -> Result<String, Stop> {
    let text = publish::read("--definition", file)?;
    up_section(&text).map_err(|why| Stop::Refused(format!("--definition: {why}")))
}

/// Any other file stays as it is. Only the end is cut off, so that an error names the right line.
fn up_section(text: &str) -> Result<String, &'static str> {
    let is_up = |line: &str| is_marker(line, &["+goose", "up"]) || is_marker(line, &["migrate:up"]);
    let is_down = |line: &str| is_marker(line, &["+goose", "down"]) || is_marker(line, &["migrate:down"]);
    match text.lines().filter(|line| is_up(line)).count() {
        0 => return Ok(text.to_owned()),
        1 => {}
        _ => return Err(ONE_CREATE),
    }
    let mut lines = Vec::from_iter(text.split_inclusive('\n').take_while(|line| !is_down(line)));
    while lines.last().is_some_and(|line| line.trim().is_empty() || line.trim_start().starts_with("--")) {
        lines.pop();
    }
    let section = lines.concat();
    let statement = after_comments(&section);
    let creates = begins_with(statement, &["create", "table"])
        || begins_with(statement, &["create", "or", "replace", "table"]);
    if !creates || !lines.iter().any(|line| is_up(line)) {
        return Err(ONE_CREATE);
    }
    // The table's name is ignored, so it may have variables.
    let (name, body) = statement.split_once('(').ok_or(ONE_CREATE)?;
    if name.contains(';') {
        return Err(ONE_CREATE);
    }
    if body.contains("${") && lines.iter().any(|line| is_marker(line, &["+goose", "envsub", "on"])) {
        return Err(VARIABLES);
    }
    Ok(section)
}

fn is_marker(line: &str, words: &[&str]) -> bool {
    line.trim_start().strip_prefix("--").is_some_and(|comment| begins_with(comment, words))
}

fn begins_with(text: &str, words: &[&str]) -> bool {
    let mut found = text.split_whitespace();
    words.iter().all(|word| found.next().is_some_and(|it| it.eq_ignore_ascii_case(word)))
}

fn after_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let end = match text.get(..2) {
            Some("--") => "\n",
            Some("/*") => "*/",
            _ => return text,
        };
        text = text.split_once(end).map_or("", |(_, rest)| rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CREATE: &str = "CREATE TABLE IF NOT EXISTS ${DB}.t (\n  id UInt64 COMMENT '-- migrate:down'\n) engine=MergeTree() order by id;\n";

    /// The first three follow the layouts of migrations in chapsuk/miga, LangWatch and measure-sh/measure.
    #[test]
    fn a_migration_ends_with_the_statement_of_its_up_section() {
        for (before, after) in [
            ("-- +goose Up\n", "\n-- +goose Down\nDROP TABLE IF EXISTS t;\n"),
            (
                "-- +goose Up\n-- +goose ENVSUB ON\n-- +goose StatementBegin\n\n-- Rows (raw)\n",
                "-- +goose StatementEnd\n\n-- +goose Down\n-- +goose StatementBegin\nDROP TABLE t;\n-- +goose StatementEnd\n",
            ),
            ("-- migrate:up\n\n", "\n-- migrate:down\n\nDROP TABLE IF EXISTS t;"),
            ("--migrate:up transaction:false\r\n/* a; b */\r\n", "--migrate:down transaction:false\r\n"),
            ("-- +goose NO TRANSACTION\n-- +goose up\n", ""),
            ("", ""),
        ] {
            assert_eq!(up_section(&format!("{before}{CREATE}{after}")), Ok(format!("{before}{CREATE}")));
        }
    }

    #[test]
    fn a_migration_that_does_something_else_is_refused() {
        for text in [
            format!("-- migrate:up\nDROP TABLE t;\n-- migrate:down\n{CREATE}"),
            format!("-- migrate:up\n-- migrate:down\n{CREATE}"),
            format!("-- migrate:up\n{CREATE}-- migrate:down\n-- migrate:up\n{CREATE}"),
            format!("-- +goose Up\nDROP TABLE t;\n{CREATE}"),
            format!("-- +goose Up\nCREATE TABLE u AS t;\n{CREATE}"),
            format!("-- +goose Down\n{CREATE}-- +goose Up\n{CREATE}"),
        ] {
            assert_eq!(up_section(&text), Err(ONE_CREATE), "{text}");
        }
        let text = "-- +goose Up\n-- +goose ENVSUB ON\nCREATE TABLE t (region String DEFAULT '${REGION}')";
        assert_eq!(up_section(text), Err(VARIABLES));
    }
}
