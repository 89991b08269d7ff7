//! `publication-operator explain WORD`: the page of an error code, or the line of a rule, of a cause or of a reason,
//! offline.

use super::exit::{COULD_NOT_TELL, USAGE, ended};
use super::output::{Format, tell};
use super::shared::SharedOptions;
use super::{printed, risks, rules, words};
use crate::presentation::pages::{self, closest, meaning, page};
use crate::presentation::text::columns;
use clap::Args as ClapArgs;
use publication_protocol::types::code::ErrorCode;
use serde::Serialize;
use std::process::ExitCode;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    /// An error code (`status.error.code`), a cause (`status.cause`), a condition reason, a risk of --accept, or a rule such as B-7.
    /// Omit it to list all codes, causes, reasons and risks.
    code: Option<String>,
    #[arg(output_option())]
    output: Format,
}

/// A code, a rule or a word, and what there is to say of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Topic {
    /// `PARTIAL_TERMINAL`, `B-7`, `WorkerStopped`.
    pub name: &'static str,
    /// In one sentence.
    pub meaning: String,
    /// For people; a list leaves it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<String>,
}

/// Prints; what does not exist is a wrong command line.
pub(super) fn main(args: &Args) -> ExitCode {
    let shown = |topic: &Topic| topic.page.clone().unwrap_or_default();
    let told = match args.code.as_deref().map(explain) {
        None => tell(&list(), args.output, |topics| table(topics)),
        Some(Ok(topic)) => tell(&topic, args.output, shown),
        Some(Err(error)) => {
            eprintln!("error: {}", printed::as_called(&error));
            return ExitCode::from(USAGE);
        }
    };
    ended(told, ExitCode::from(COULD_NOT_TELL))
}

/// The page of a code, or the line of a rule or of a word.
pub fn explain(name: &str) -> Result<Topic, String> {
    if let Some(code) = pages::find(name) {
        let page = Some(page(code).to_owned());
        return Ok(Topic { name: code.as_str(), meaning: meaning(code), page });
    }
    if let Some(rule) = rules::find(name) {
        let page = Some(rules::shown(&rule));
        return Ok(Topic { name: rule.id, meaning: rule.demands.replace('`', ""), page });
    }
    if let Some(word) = all_words().find(|word| word.name.eq_ignore_ascii_case(name.trim())) {
        let page = Some(words::shown(&word));
        return Ok(Topic { name: word.name, meaning: words::sentence(word.meaning), page });
    }
    let known = all_words().map(|word| word.name);
    let known = ErrorCode::ALL.iter().map(|code| code.as_str()).chain(known);
    let near: Vec<&str> = rules::near(name).into_iter().chain(closest(name, known)).collect();
    let hint = if near.is_empty() {
        "`publication-operator explain` lists the codes, causes, reasons and risks, and docs/reference/rules.md lists the rules".to_owned()
    } else {
        format!("did you mean {}?", near.join(", "))
    };
    Err(format!("{name:?} is not an error code, rule, cause, reason or risk; {hint}"))
}

/// All codes, then all words, with their meaning.
pub fn list() -> Vec<Topic> {
    let codes = ErrorCode::ALL.iter().map(|code| (code.as_str(), meaning(*code)));
    let words = all_words().map(|word| (word.name, words::sentence(word.meaning)));
    codes.chain(words).map(|(name, meaning)| Topic { name, meaning, page: None }).collect()
}

fn all_words() -> impl Iterator<Item = words::Word> {
    words::all().into_iter().chain(risks::all())
}

/// A line for each.
pub fn table(topics: &[Topic]) -> String {
    let rows: Vec<_> = topics.iter().map(|topic| [topic.name.to_owned(), topic.meaning.clone()]).collect();
    columns("", &rows)
}
