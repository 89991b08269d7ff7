//! The options of `publish` that say how a file is written.

use super::terms::Terms;
use crate::cli::failure::Stop;
use crate::cli::submit::Rows;
use crate::loader::File;
use clap::{ArgGroup, Args};
use serde_json::json;
use sha2::{Digest, Sha256};
use std::io::{self, BufRead, BufReader};
use std::path::Path;

const HEADING: &str = "How the file is written (only with --file)";

#[derive(Debug, Args)]
#[group(skip)]
#[command(group = ArgGroup::new("spelling").multiple(true).conflicts_with_all(["candidate", "query", "query_file"])
    .args(["skip_lines", "ignore_column", "decimal_mark", "date_order", "unix_time", "dialect", "null", "keep_spaces", "trim_spaces"]))]
pub(super) struct Spelling {
    /// Skip this many lines above the header. Needed only if the header is in doubt; 0 says that line 1 is the header.
    #[arg(long, value_name = "N", help_heading = HEADING)]
    skip_lines: Option<u64>,
    /// Leave out this column of the file. Repeatable.
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    ignore_column: Vec<String>,
    /// What begins the fraction of a number. Needed for 12,5, and for 1.234 unless commas separate the fields.
    #[arg(long, value_name = "MARK", value_parser = ["point", "comma"], help_heading = HEADING)]
    decimal_mark: Option<String>,
    /// Whether the day or the month is first in a date that ends in the year.
    #[arg(long, value_name = "ORDER", value_parser = ["dmy", "mdy"], help_heading = HEADING)]
    date_order: Option<String>,
    /// Read numbers in date and time columns as Unix times in this unit: s, ms, us or ns. Repeatable with COLUMN.
    #[arg(long, value_name = "[COLUMN=]UNIT", value_parser = unix_time, help_heading = HEADING)]
    unix_time: Vec<(Option<String>, u32)>,
    /// Whether fields between tabs have quotes (csv) or backslash escapes (tsv).
    #[arg(long, value_parser = ["csv", "tsv"], help_heading = HEADING)]
    dialect: Option<String>,
    /// A word that stands for NULL in CSV or TSV, such as NULL or NA. Repeatable.
    #[arg(long, value_name = "WORD", help_heading = HEADING)]
    null: Vec<String>,
    /// Keep the spaces around text that has no quotes in CSV.
    #[arg(long, help_heading = HEADING)]
    keep_spaces: bool,
    /// Drop the spaces around text that has no quotes in CSV.
    #[arg(long, conflicts_with = "keep_spaces", help_heading = HEADING)]
    trim_spaces: bool,
}

pub(super) fn cannot_evolve() -> Stop {
    Stop::Refused(
        "--evolve: a file takes its types from the target. Change the columns first, with ALTER TABLE or with --query and --evolve".to_owned(),
    )
}

impl Spelling {
    pub(super) fn of(&self, path: &Path, terms: &Terms) -> File {
        let is = |option: &Option<String>, value: &str| option.as_ref().map(|option| option == value);
        let rows = terms.rows(Rows::default());
        File {
            path: path.to_owned(),
            escapes: is(&self.dialect, "tsv"),
            decimal_comma: is(&self.decimal_mark, "comma"),
            day_first: is(&self.date_order, "dmy"),
            date_separator: None,
            unix_times: self.unix_time.clone(),
            skip_lines: self.skip_lines,
            ignored: self.ignore_column.clone(),
            nulls: self.null.clone(),
            keeps_spaces: (self.keep_spaces || self.trim_spaces).then_some(self.keep_spaces),
            has_least_rows: rows.exact.or(rows.min).is_some(),
        }
    }

    /// What tells this request from another. A run that may resume an earlier one must have the same file. A pipe cannot be
    /// read twice, so its rows are no part of it, as with a query.
    pub(super) fn request(&self, path: &Path, may_resume: bool) -> String {
        let Self {
            skip_lines,
            ignore_column,
            decimal_mark,
            date_order,
            unix_time,
            dialect,
            null,
            keep_spaces,
            // Without it, the same file gives the same rows or is refused.
            trim_spaces: _,
        } = self;
        let content = (may_resume && path.is_file()).then(|| digest(path).ok());
        let mut request = json!([
            path.to_string_lossy(),
            skip_lines,
            ignore_column,
            decimal_mark,
            date_order,
            dialect,
            content
        ]);
        // The digest names stored publications, so an option joins it only when it is set.
        if !null.is_empty() || *keep_spaces {
            request = json!([request, null, keep_spaces]);
        }
        if !unix_time.is_empty() {
            request = json!([request, unix_time]);
        }
        request.to_string()
    }
}

/// The column, if one is named, and the decimal places of the unit.
fn unix_time(text: &str) -> Result<(Option<String>, u32), &'static str> {
    let (column, unit) = text.rsplit_once('=').map_or((None, text), |(column, unit)| (Some(column), unit));
    let places = match unit {
        "s" => 0,
        "ms" => 3,
        "us" => 6,
        "ns" => 9,
        _ => return Err("write s, ms, us or ns, or one column's unit such as created=ms"),
    };
    Ok((column.map(str::to_owned), places))
}

fn digest(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut digest) = (BufReader::new(std::fs::File::open(path)?), Sha256::new());
    while let read @ [_, ..] = file.fill_buf()? {
        let length = read.len();
        digest.update(read);
        file.consume(length);
    }
    Ok(digest.finalize().to_vec())
}
