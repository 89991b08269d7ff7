//! Loads a candidate from a file. The file becomes a query over `input()`, and is then loaded like any other query.
//!
//! The client finds where each row begins and ends, and numbers it by its line. ClickHouse parses the values, and tests each
//! before it stores it.

mod block;
mod delimited;
mod fields;
mod guess;
mod header;
mod json;
mod lines;
mod locale;
mod new_header;
mod parquet;
mod stream;
mod text;
mod title;
mod unix_time;
mod upload;
mod values;

use crate::author::{Error, Result, Session};
pub(crate) use upload::Upload;
pub(super) use values::misfit;

use super::definition::settings_of_a_copy;
use super::target::Column;
use super::{Query, Target};
use header::Header;
use locale::ReadAhead;
use std::path::PathBuf;
use std::sync::Arc;
use stream::{Content, Meter};
use upload::Rows;
use values::Field;

/// A file, and what the author says about it. Where an option is None, a file that depends on it is refused, unless its values leave no doubt.
#[derive(Debug, Clone)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct File {
    /// `-` is standard input.
    pub path: PathBuf,
    /// Backslash escapes as in TSV, or else quotes as in CSV.
    pub escapes: Option<bool>,
    pub decimal_comma: Option<bool>,
    pub day_first: Option<bool>,
    /// The separator of the date that has shown the order. Dates with another separator may have another order.
    pub date_separator: Option<char>,
    /// For a column, or else for all others: the decimal places of its unit of Unix time, such as 3 for milliseconds.
    pub unix_times: Vec<(Option<String>, u32)>,
    /// For a new table, it also says that the next line is the header.
    pub skip_lines: Option<u64>,
    pub ignored: Vec<String>,
    /// The words that stand for NULL between delimiters.
    pub nulls: Vec<String>,
    /// Whether the spaces around text without quotes belong to it.
    pub keeps_spaces: Option<bool>,
    /// The author gave the least number of rows, which a pipe that ends early would miss.
    pub has_least_rows: bool,
}

/// What the beginning of a file says about the rest.
struct Layout {
    /// ClickHouse's name for it.
    format: &'static str,
    fields: Vec<Field>,
    /// Its writer may use a decimal comma, and then 1.234 is more than a thousand.
    may_group_digits: bool,
    rows: Box<dyn Rows>,
}

/// A file whose format is known.
pub(crate) struct Opened {
    file: File,
    meter: Arc<Meter>,
    content: Content<parquet::Parquet>,
}

impl File {
    pub(crate) async fn open(self, session: &Session) -> Result<Opened> {
        let meter = Arc::new(Meter::default());
        let content = in_thread({
            let (path, meter) = (self.path.clone(), meter.clone());
            move || stream::open(&path, &meter)
        });
        let content = match content.await? {
            Content::Parquet(data) => Content::Parquet(parquet::open(session, data).await?),
            Content::Text(lines) => Content::Text(lines),
        };
        Ok(Opened { file: self, meter, content })
    }

    fn guess_columns(&self, header: Header) -> Result<Vec<(String, guess::Guess)>> {
        let lines = self.again(self.skip_lines.unwrap_or(0))?;
        if is_json(&lines) {
            return json::guess(lines);
        }
        let names = new_header::choose(lines, self)?;
        delimited::guess(self.again(names.line - 1)?, &names.fields, self, header)
    }

    /// Opens the text once more, after so many lines.
    fn again(&self, skipped: u64) -> Result<lines::Lines> {
        let again = self.path.is_file().then(|| stream::open(&self.path, &Arc::default())).transpose()?;
        let Some(Content::Text(mut lines)) = again else {
            return Err(refused(
                "the types of a new table come from all rows, and a pipe cannot be read twice. Save it as a file, or create the table first",
            ));
        };
        lines.skip(skipped)?;
        Ok(lines)
    }

    /// Refuses the options that only CSV and TSV can obey.
    fn check_undelimited(&self, format: &str) -> Result<()> {
        let given = [("--dialect", self.escapes.is_some()), ("--null", !self.nulls.is_empty())];
        match given.into_iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(refused(format!(
                "{option} is only for CSV and TSV, but the file is {format}. Leave it out"
            ))),
            None => Ok(()),
        }
    }
}

impl Opened {
    /// The columns for a new target. A text file is read to its end for them, because its last row may be the one with a postcode.
    pub(crate) async fn columns(&self, target: &Target, warn: fn(&str)) -> Result<Vec<super::Field>> {
        let header = Header::new(target, &self.file.ignored);
        if let Content::Parquet(parquet) = &self.content {
            return Ok(parquet.columns().filter(|column| !header.ignores(&column.name)).collect());
        }
        let (file, own_header) = (self.file.clone(), Header::new(target, &self.file.ignored));
        let guesses = in_thread(move || file.guess_columns(own_header)).await?;
        let mut columns = Vec::new();
        for (name, guess) in guesses.into_iter().filter(|(name, _)| !header.ignores(name)) {
            if let Some(doubt) = guess.doubt(&name, &self.file)? {
                warn(&doubt);
            }
            columns.push(super::Field { name, r#type: guess.r#type() });
        }
        Ok(columns)
    }

    /// Reads the header, and matches its columns to the target's.
    pub(crate) async fn check(self, session: &Session, target: &Target) -> Result<Query> {
        let Self { mut file, meter, content } = self;
        let mut header = Header::new(target, &file.ignored);
        let (layout, mut header) = match content {
            Content::Parquet(_) if file.skip_lines > Some(0) => {
                return Err(refused("--skip-lines is only for text, but the file is Parquet. Leave it out"));
            }
            Content::Parquet(parquet) => {
                file.check_undelimited("Parquet")?;
                (parquet.layout(&mut header)?, header)
            }
            Content::Text(mut lines) => {
                let file = file.clone();
                let read = in_thread(move || {
                    if lines.may_be_cut() && !file.has_least_rows {
                        return Err(refused(
                            "a pipe that ends early looks like a complete file. Pass --rows or --min-rows, or compress the data",
                        ));
                    }
                    lines.skip(file.skip_lines.unwrap_or(0))?;
                    let layout = match is_json(&lines) {
                        true => {
                            file.check_undelimited("JSON lines")?;
                            json::layout(lines, &mut header)
                        }
                        false => delimited::layout(lines, &file, &mut header),
                    };
                    Ok((layout?, header))
                });
                read.await?
            }
        };
        header.check_complete(&layout.fields)?;
        let units = unix_time::units(&file, &layout.fields, &header)?;
        let read_ahead = in_thread(move || {
            let rows = ReadAhead::new(layout.rows, &mut file, &mut header.warnings)?;
            Ok((Layout { rows: Box::new(rows), ..layout }, file, header))
        });
        let (layout, file, mut header) = read_ahead.await?;
        let select = values::select(&layout, &file, &units, &mut header.warnings);
        // A time without a zone is one of the target's zone, whatever the user's profile says.
        let zone = settings_of_a_copy(session, target).await?;
        let upload = Upload::new(layout, zone, select.complaints, meter);
        Ok(Query {
            statement: select.statement,
            columns: select.columns,
            values: select.values,
            warnings: header.warnings,
            upload: Some(upload),
        })
    }
}

fn is_json(lines: &lines::Lines) -> bool {
    lines.current().trim_ascii_start().starts_with(b"{")
}

/// Starts work that may wait for a pipe. A runtime would wait for its own blocking threads before the command can end.
fn in_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> impl Future<Output = Result<T>> {
    let (done, result) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || done.send(work()).is_ok());
    async { result.await.unwrap_or_else(|_| Err(refused("the reader stopped"))) }
}

fn refused(why: impl std::fmt::Display) -> Error {
    Error::Refused(format!("--file: {why}"))
}

fn unreadable(error: impl std::fmt::Display) -> Error {
    refused(format!("cannot read it to its end: {error}"))
}
