//! What a run of the command must give, and what it gave.

use crate::database::{Database, WITHIN};
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::process::Child;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expected {
    exit: i32,
    /// This exit code is right too, and then nothing else is checked.
    or: Option<i32>,
    /// The first table has exactly these rows only left, only right, and changed.
    counts: Option<[u64; 3]>,
    /// The first table of `-o json` has these fields.
    table: Option<Value>,
    /// The whole of `-o json` has these fields.
    json: Option<Value>,
    /// The output for people has each of these texts.
    #[serde(default)]
    says: Vec<String>,
    /// The output for people has none of these texts.
    #[serde(default)]
    never: Vec<String>,
}

impl Expected {
    pub async fn check(&self, db: &Database, line: &str) -> Result<()> {
        let counts = self.counts.map(|[left, right, changed]| {
            json!({"onlyLeft": left, "onlyRight": right, "changed": changed, "atLeast": false})
        });
        let of_table = [("/tables/0", &counts), ("/tables/0", &self.table), ("", &self.json)];
        let fields = Vec::from_iter(of_table.iter().filter_map(|(at, it)| Some((*at, it.as_ref()?))));
        if !fields.is_empty() {
            let outcome = db.run(&format!("{line} -o json")).await?;
            if outcome.exit.is_some() && outcome.exit == self.or {
                return Ok(());
            }
            outcome.exits_with(self.exit)?;
            let report = outcome.json()?;
            for (at, wanted) in fields {
                let found = report.pointer(at).unwrap_or(&Value::Null);
                outcome.require(has(found, wanted), &format!("the fields {wanted}"))?;
            }
            if self.says.is_empty() && self.never.is_empty() {
                return Ok(());
            }
        }
        let outcome = db.run(line).await?;
        if outcome.exit.is_some() && outcome.exit == self.or {
            return Ok(());
        }
        outcome.exits_with(self.exit)?;
        for text in &self.says {
            outcome.require(outcome.says(text), &format!("the text {text:?}"))?;
        }
        for text in self.never.iter().chain([&db.password]) {
            outcome.require(!outcome.says(text), &format!("no text {text:?}"))?;
        }
        Ok(())
    }
}

/// An object may have further fields, unless the wanted one is empty. A list has no further items. `null` is a missing field.
pub fn has(found: &Value, wanted: &Value) -> bool {
    match (found, wanted) {
        (Value::Object(_), Value::Object(fields)) if !fields.is_empty() => {
            fields.iter().all(|(name, wanted)| has(&found[name], wanted))
        }
        (Value::Array(found), Value::Array(wanted)) => {
            found.len() == wanted.len() && found.iter().zip(wanted).all(|(found, wanted)| has(found, wanted))
        }
        _ => found == wanted,
    }
}

pub struct Outcome {
    line: String,
    /// It is none if a signal ended the process.
    pub exit: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Outcome {
    pub async fn of(line: &str, child: Child) -> Result<Self> {
        let ended = tokio::time::timeout(WITHIN, child.wait_with_output()).await;
        let output = ended.context(format!("diff {line}"))?.context("wait for diff")?;
        Ok(Self {
            line: line.to_owned(),
            exit: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.stdout).map_err(|_| self.lacks("JSON"))
    }

    pub fn says(&self, text: &str) -> bool {
        self.stdout.contains(text) || self.stderr.contains(text)
    }

    pub fn exits_with(&self, code: i32) -> Result<()> {
        self.require(self.exit == Some(code), &format!("exit code {code}"))
    }

    pub fn require(&self, holds: bool, what: &str) -> Result<()> {
        if holds { Ok(()) } else { Err(self.lacks(what)) }
    }

    fn lacks(&self, what: &str) -> Error {
        let compact = serde_json::from_str::<Value>(&self.stdout).map(|json| json.to_string());
        let stdout = String::from_iter(compact.as_ref().unwrap_or(&self.stdout).chars().take(3000));
        let message =
            format!("expected {what}, found exit code {:?} and\n{stdout}\n{}", self.exit, self.stderr);
        Error::other(format!("diff {}", self.line), message)
    }
}

pub fn require(holds: bool, what: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(Error::other("expected", what)) }
}

/// Fails with every error, so that one does not hide the others.
pub fn all(results: impl IntoIterator<Item = Result<()>>) -> Result<()> {
    let errors = Vec::from_iter(results.into_iter().filter_map(|it| Some(it.err()?.to_string())));
    if errors.is_empty() {
        return Ok(());
    }
    Err(Error::other(format!("{} failed", errors.len()), format!("\n{}", errors.join("\n"))))
}
