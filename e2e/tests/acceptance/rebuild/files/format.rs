//! What a case file can say.

use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CaseFile {
    /// A version of ClickHouse that cannot create the schema.
    pub not_on: Option<String>,
    #[serde(default)]
    pub grants: Vec<GrantsOption>,
    /// The rebuild treats a table of a million rows like one of a billion.
    #[serde(default)]
    pub small_thresholds: bool,
    pub steps: Vec<Step>,
}

/// An option of the command `grants`.
#[derive(Deserialize, PartialEq)]
pub enum GrantsOption {
    #[serde(rename = "--backfill")]
    Backfill,
    #[serde(rename = "--rebuild-creates")]
    RebuildCreates,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Step {
    /// Statements, each of which ends with `;` at the end of a line.
    Sql(String),
    /// The settings of all later statements, until the next such step.
    Settings(BTreeMap<String, String>),
    /// Creates a TableRebuild with this spec. An earlier one is deleted first.
    Rebuild(Map<String, Value>),
    /// Replaces these fields of the spec.
    Change(Map<String, Value>),
    /// Lets the rebuild run. It stands still during all other steps.
    Expect(Expectation),
    /// Two queries must give the same rows, in any order.
    Rows { of: String, equal: String },
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Expectation {
    pub status: State,
    /// The error of the status has each of these texts.
    #[serde(default)]
    pub error: Vec<String>,
    #[serde(default)]
    pub not_in_error: Vec<String>,
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The status has each of these texts in its JSON.
    #[serde(default)]
    pub has: Vec<String>,
    #[serde(default)]
    pub lacks: Vec<String>,
    /// The rebuild has not begun to copy, and has sent no ALTER of the target.
    #[serde(default)]
    pub untouched: bool,
    pub meanwhile: Option<Meanwhile>,
}

/// An outcome, or the phase in which a rebuild with `cutover: Manual` waits.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
pub enum State {
    CaughtUp,
    Succeeded,
    Blocked,
    Failed,
}

/// What a client does while the rebuild runs.
#[derive(Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Meanwhile {
    /// The statements run between the INSERT of this chunk and its proof, or at the end of a copy with fewer chunks.
    Once { after_chunk: usize, sql: String },
    /// In this statement and in later steps, `{n}` is how often it has succeeded.
    Repeatedly { every_milliseconds: u64, sql: String },
}

impl CaseFile {
    pub fn read(path: &Path) -> Result<Self> {
        let name = path.display().to_string();
        let text = std::fs::read_to_string(path).context(&name)?;
        // Read directly from YAML, each step would need a tag such as `!sql`.
        let document: Value = serde_yaml::from_str(&text).context(&name)?;
        let file: Self = serde_json::from_value(document).context(&name)?;
        file.mistake().map_or(Ok(file), |mistake| Err(Error::other(name, mistake)))
    }

    /// Finds what would let the file pass without testing what it says.
    fn mistake(&self) -> Option<&'static str> {
        let is_rebuild = |step: &Step| matches!(step, Step::Rebuild(_));
        let has_expectation = |steps: &[Step]| steps.iter().any(|step| matches!(step, Step::Expect(_)));
        if !has_expectation(&self.steps) || !self.steps.split(is_rebuild).skip(1).all(has_expectation) {
            return Some(
                "an `expect` step must follow each `rebuild` step, because only that runs the rebuild",
            );
        }
        let is_tested = |version: &String| [Lane::V24_8, Lane::V25_8].iter().any(|it| it.name() == version);
        if !self.not_on.iter().all(is_tested) {
            return Some("`notOn` is \"24.8\" or \"25.8\"");
        }
        None
    }
}

impl State {
    pub fn of(status: &Value) -> Option<Self> {
        let is_caught_up = status["phase"] == "CaughtUp" && status["error"].is_null();
        Self::deserialize(&status["outcome"]).ok().or(is_caught_up.then_some(Self::CaughtUp))
    }
}
