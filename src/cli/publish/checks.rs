//! The options that become `spec.checks`.

use crate::cli::failure::Stop;
use clap::{Args, ValueHint};
use serde_json::{Value, json};
use std::path::PathBuf;

pub(in crate::cli) const CHECKS: &str = "Checks, approval and retention";

#[derive(Debug, Args)]
#[group(skip)]
pub(in crate::cli) struct Checks {
    /// Check that these comma-separated columns are a unique key. Repeat it for another key.
    #[arg(long, value_name = "COLUMNS", help_heading = CHECKS)]
    unique: Vec<String>,
    /// Check that these comma-separated columns have no NULL.
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',', help_heading = CHECKS)]
    not_null: Vec<String>,
    /// Check that the table loses at most this share of its rows.
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100), help_heading = CHECKS)]
    max_shrink_percent: Option<u8>,
    /// Check the columns against those of the live table.
    #[arg(long, value_parser = ["Compatible", "Identical"], help_heading = CHECKS)]
    schema: Option<String>,
    /// Check that the replicas of each shard have the same content.
    #[arg(long, help_heading = CHECKS)]
    replicas_agree: bool,
    /// YAML or JSON file with a list of further checks, written as in spec.checks.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = CHECKS)]
    checks_file: Option<PathBuf>,
}

impl Checks {
    /// The columns that checks name, each with its option.
    pub(in crate::cli) fn columns(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let unique = self.unique.iter().flat_map(|key| key.split(',')).map(|column| ("--unique", column));
        unique.chain(self.not_null.iter().map(|column| ("--not-null", column.as_str())))
    }

    pub(in crate::cli) fn list(&self) -> Result<Vec<Value>, Stop> {
        let unique = self.unique.iter().enumerate().map(|(at, key)| {
            let name = if at == 0 { "unique".to_owned() } else { format!("unique-{}", at + 1) };
            json!({"name": name, "unique": key.split(',').collect::<Vec<_>>()})
        });
        let others = [
            (!self.not_null.is_empty()).then(|| json!({"name": "not-null", "notNull": self.not_null})),
            self.max_shrink_percent.map(|percent| json!({"name": "max-shrink", "maxShrinkPercent": percent})),
            self.schema.as_ref().map(|schema| json!({"name": "schema", "schema": schema})),
            self.replicas_agree.then(|| json!({"name": "replicas-agree", "replicasAgree": true})),
        ];
        let mut checks: Vec<Value> = unique.chain(others.into_iter().flatten()).collect();
        if let Some(file) = &self.checks_file {
            let listed: Vec<Value> =
                serde_yaml::from_str(&super::read("--checks-file", file)?).map_err(|error| {
                    Stop::Refused(format!("--checks-file: it must be a list of checks: {error}"))
                })?;
            if listed.is_empty() {
                return Err(Stop::Refused("--checks-file: the file lists no check".to_owned()));
            }
            checks.extend(listed);
        }
        Ok(checks)
    }
}
