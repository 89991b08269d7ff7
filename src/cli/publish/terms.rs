//! The options of `publish` that become spec fields: rows, checks, approval and retention.

use super::{CHECKS, Checks};
use crate::api::{DistributeBy, PublicationRisk, Retain};
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::risks;
use crate::cli::shared::duration;
use crate::cli::submit::{Rows, Spec};
use crate::loader::{Candidate, Held, Loaded, Target};
use clap::builder::TypedValueParser;
use clap::{ArgGroup, Args};
use publication_protocol::admission::partitions::shown;
use publication_protocol::types::text::amount;
use std::collections::BTreeSet;
use std::time::Duration;
use strum::VariantNames;

const ROWS: &str = "Rows";
const PARTITIONS: &str = "Partitions";
/// A month of days.
const MAX_PARTITIONS: u16 = 31;
/// Stands in `spec.partitions` while the request is checked, until the load shows the real ids.
const FROM_DATA: &str = "from-data";

#[derive(Debug, Args)]
#[group(skip)]
#[command(group = ArgGroup::new("expectation").multiple(true).args(["rows", "min_rows", "max_rows"]))]
pub(super) struct Terms {
    /// The exact number of rows. With a query, it defaults to the number that was loaded.
    #[arg(long, value_name = "N", conflicts_with_all = ["min_rows", "max_rows"], help_heading = ROWS)]
    rows: Option<u64>,
    /// The least number of rows. With a query, only `--min-rows 0` or `--rows 0` allows an empty result.
    #[arg(long, value_name = "N", help_heading = ROWS)]
    min_rows: Option<u64>,
    /// The greatest number of rows.
    #[arg(long, value_name = "N", help_heading = ROWS)]
    max_rows: Option<u64>,
    /// Allow a shard that has rows now to become empty.
    #[arg(long, help_heading = ROWS)]
    allow_empty_shards: bool,
    /// A Distributed table over the target. The operator verifies that each row is on the shard that it selects.
    #[arg(long, value_name = "NAME", help_heading = ROWS)]
    pub distribute_by: Option<String>,
    /// Replace only this partition, given by its id, such as 202611. Repeat it, or separate ids with commas.
    #[arg(long, value_name = "ID", value_delimiter = ',', help_heading = PARTITIONS)]
    partition: Vec<String>,
    /// Like --partition, for a partition that is emptied if the candidate has no rows in it.
    #[arg(long, value_name = "ID", value_delimiter = ',', help_heading = PARTITIONS)]
    empty_partition: Vec<String>,
    /// Replace exactly the partitions that the load has rows for. One row is enough to replace its whole partition.
    #[arg(long, conflicts_with_all = ["candidate", "partition", "empty_partition"], help_heading = PARTITIONS)]
    pub partitions_from_data: bool,
    /// With --partitions-from-data, refuse a load with more partitions than this. Defaults to 31.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256), requires = "partitions_from_data", conflicts_with_all = ["candidate", "partition", "empty_partition"], help_heading = PARTITIONS)]
    max_partitions: Option<u16>,
    #[command(flatten)]
    pub checks: Checks,
    /// When a person must approve the publication.
    #[arg(long, value_name = "WHEN", value_parser = ["None", "Required", "OnWarning"], help_heading = CHECKS)]
    approval: Option<String>,
    /// A risk that would otherwise block the publication.
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = risks::parser(PublicationRisk::VARIANTS).try_map(|risk| risk.parse::<PublicationRisk>()), help_heading = CHECKS)]
    accept: Vec<PublicationRisk>,
    /// Keep the replaced table for a rollback this long, such as 7d; 0 drops it. By default it stays for a day, or until the next publication.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = CHECKS)]
    retain: Option<Duration>,
}

impl Terms {
    pub(super) fn spec(&self) -> Result<Spec, Stop> {
        let mut partitions = self.partitions();
        partitions.extend(self.partitions_from_data.then_some(FROM_DATA));
        Ok(Spec {
            rows: Some(self.rows(Rows::default())),
            distribute_by: self.distribute_by.clone().map(|table| DistributeBy { table }),
            partitions: partitions.into_iter().map(str::to_owned).collect(),
            empty_partitions: self.empty_partition.clone(),
            checks: self.checks.list()?,
            approval: self.approval.clone(),
            accept: self.accept.clone(),
            retain: self.retain.map(Retain::of),
            ..Spec::default()
        })
    }

    /// The partitions that the options list.
    pub(super) fn partitions(&self) -> BTreeSet<&str> {
        self.partition.iter().chain(&self.empty_partition).map(String::as_str).collect()
    }

    pub(super) fn is_partial(&self) -> bool {
        self.partitions_from_data || !self.partitions().is_empty()
    }

    /// Refuses a target whose partitions cannot be replaced. `has_new_key` is for one that is missing.
    pub(super) fn check_partitions(&self, target: &Target, has_new_key: bool) -> Result<(), Stop> {
        let shown = target.shown();
        if self.partitions_from_data
            && !(if target.is_missing() { has_new_key } else { target.has_partition_key() })
        {
            return Err(Stop::Refused(format!(
                "--partitions-from-data: {shown} has no partition key, so the load would replace all of its rows. Leave the option out, or give a new table --partition-by"
            )));
        }
        if self.is_partial() && target.evolves() {
            return Err(Stop::Refused(format!(
                "--evolve cannot change the columns of only some partitions of {shown}. Publish the whole table once, or change it with ALTER TABLE"
            )));
        }
        Ok(())
    }

    /// `spec.partitions` for a loaded candidate.
    pub(super) async fn partitions_of(&self, candidate: &Candidate<'_>) -> Result<Vec<String>, Stop> {
        if !self.partitions_from_data {
            return Ok(self.partitions().into_iter().map(str::to_owned).collect());
        }
        let held = candidate.partitions(&BTreeSet::new()).await?;
        let ids = Vec::from_iter(held.iter().map(|it| it.id.as_str()).collect::<BTreeSet<_>>());
        let most = self.max_partitions.unwrap_or(MAX_PARTITIONS);
        if ids.is_empty() {
            return Err(Stop::Refused(
                "the load has no rows, so --partitions-from-data has no partition to replace. To empty one, pass --empty-partition".to_owned(),
            ));
        }
        if ids.len() > most.into() {
            return Err(Stop::Refused(format!(
                "the load has rows for {}, but --max-partitions allows {most} of these {}. Narrow the source, or raise that limit",
                shown(&ids),
                ids.len()
            )));
        }
        note(&format!("The rows are in {}.", shown(&ids)));
        Ok(ids.into_iter().map(str::to_owned).collect())
    }

    /// T-2: refuses a candidate that the operator would refuse, and says which shard it would empty (P-2).
    pub(super) fn emptied_shard(
        &self,
        listed: &BTreeSet<&str>,
        held: &[Held],
    ) -> Result<Option<String>, Stop> {
        let loaded: BTreeSet<&str> = held.iter().filter(|it| it.new).map(|it| it.id.as_str()).collect();
        let is_needed =
            |id: &str| listed.contains(id) && !self.empty_partition.iter().any(|empty| empty == id);
        let outside: Vec<&str> = loaded.difference(listed).copied().collect();
        let missing: Vec<&str> = listed.difference(&loaded).copied().filter(|id| is_needed(id)).collect();
        let unknown: Vec<&str> =
            listed.iter().copied().filter(|id| held.iter().all(|it| it.id != *id)).collect();
        Err(Stop::Refused(if !outside.is_empty() {
            format!("the query returned rows for {}, which --partition does not list", shown(&outside))
        } else if !missing.is_empty() {
            format!(
                "the load returned no rows for {}. To empty a partition, pass it as --empty-partition",
                shown(&missing)
            )
        } else if !unknown.is_empty() {
            format!("--empty-partition: neither the target nor the query has rows in {}", shown(&unknown))
        } else {
            return Ok(held.iter().find(|it| !it.new && is_needed(&it.id)).map(|it| it.host.clone()));
        }))
    }

    /// `spec.rows` as the options give it, or else `counted`.
    pub(super) fn rows(&self, counted: Rows) -> Rows {
        let allow_empty_shards = self.allow_empty_shards;
        match (self.rows, self.min_rows, self.max_rows) {
            (None, None, None) => Rows { allow_empty_shards, ..counted },
            (exact, min, max) => Rows { exact, min, max, allow_empty_shards },
        }
    }

    /// `spec.rows` for a loaded candidate. Refuses one that the operator would wait for without end.
    pub(super) fn rows_of(&self, loaded: &Loaded) -> Result<Rows, Stop> {
        let count = loaded.rows;
        let unbounded = Rows { allow_empty_shards: self.allow_empty_shards, ..Rows::default() };
        let (least, most) = (self.rows.or(self.min_rows), self.rows.or(self.max_rows));
        let (at_least, at_most) = match self.rows {
            Some(_) => ("--rows asks for", "--rows asks for"),
            None => ("--min-rows asks for", "--max-rows allows"),
        };
        let refusal = match (least, most, &loaded.emptied) {
            (None, ..) if count == 0 && self.empty_partition.is_empty() => {
                "the load returned no rows. To publish an empty table, pass --min-rows 0".to_owned()
            }
            (Some(least), ..) if count < least => {
                format!("the candidate has {}, but {at_least} {least}", amount(count, "row"))
            }
            // Merges may still bring other tables down to the bound.
            (_, Some(most), _) if count > most && loaded.exact => {
                format!("the candidate has {}, but {at_most} {most}", amount(count, "row"))
            }
            (.., Some(server)) if count > 0 && !self.allow_empty_shards => format!(
                "the load returned no rows for the shard of {server}, which has some now. If that is meant, pass --allow-empty-shards"
            ),
            _ if loaded.exact || count == 0 => return Ok(Rows { exact: Some(count), ..unbounded }),
            _ => return Ok(self.rows(Rows { min: Some(1), max: Some(count), ..unbounded })),
        };
        Err(Stop::Refused(refusal))
    }
}
