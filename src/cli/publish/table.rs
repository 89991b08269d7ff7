//! The options of `publish` that create the target or change its columns.

use super::{Args, platform};
use crate::author::Session;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::submit::Submission;
use crate::loader::{Adjustment, Design, Field, Target, evolve};
use clap::builder::NonEmptyStringValueParser as Text;

const HEADING: &str = "New and changed tables";

#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct Table {
    /// If the target is missing, create it from the source's columns with this sorting key, such as 'day, id'.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), conflicts_with = "candidate", help_heading = HEADING)]
    order_by: Option<String>,
    /// The partition key of a new target, such as 'toYYYYMM(day)'.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), requires = "order_by", conflicts_with = "candidate", help_heading = HEADING)]
    pub partition_by: Option<String>,
    /// The engine of a new target, such as 'ReplacingMergeTree(version)'. Defaults to MergeTree. It is replicated as the cluster needs.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), requires = "order_by", conflicts_with = "candidate", help_heading = HEADING)]
    engine: Option<String>,
    /// If the target has no Distributed table, spread the rows by this key and create TARGET_all.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), conflicts_with = "candidate", help_heading = HEADING)]
    pub sharding_key: Option<String>,
    /// Take new columns and wider types from the source, for the target and its Distributed tables.
    #[arg(long, conflicts_with = "candidate", help_heading = HEADING)]
    pub evolve: bool,
}

impl Table {
    /// What tells this request from another. It is empty without these options, so older publications still resume.
    pub(super) fn request(&self) -> Vec<&str> {
        let options = [
            ("--order-by", self.order_by.as_deref()),
            ("--partition-by", self.partition_by.as_deref()),
            ("--engine", self.engine.as_deref()),
            ("--sharding-key", self.sharding_key.as_deref()),
            ("--evolve", self.evolve.then_some("")),
        ];
        options.into_iter().filter_map(|(option, value)| Some([option, value?])).flatten().collect()
    }

    /// Decides the candidate's definition, and shows how it differs from the target's. Writes nothing.
    /// `fields` gives the source's columns, and is awaited only if they matter.
    pub(super) async fn define(
        &self,
        session: &Session,
        target: &mut Target,
        fields: impl AsyncFnOnce(&Target) -> Result<Vec<Field>, Stop>,
    ) -> Result<(), Stop> {
        let design = Design {
            order_by: self.order_by.as_deref(),
            partition_by: self.partition_by.as_deref(),
            engine: self.engine.as_deref(),
            sharding_key: self.sharding_key.as_deref(),
        };
        design.check_complete(session, target)?;
        let (heading, lines) = if target.is_missing() {
            let fields = fields(target).await?;
            design.apply(session, target, &fields).await?;
            ("creates it", fields.iter().map(|it| format!("{} {}", it.name, it.r#type)).collect())
        } else {
            design.check_matches(session, target).await?;
            let fields = if self.evolve { fields(target).await? } else { Vec::new() };
            (
                "changes its columns",
                if self.evolve { evolve(session, target, &fields).await? } else { Vec::new() },
            )
        };
        design.check_sharding_key(session, target).await?;
        if !lines.is_empty() {
            note(&format!("Publishing {} {heading}:\n  {}", target.shown(), lines.join("\n  ")));
        }
        Ok(())
    }

    /// Whether [`complete`] can have anything to do.
    pub(super) fn has_distributed_step(&self) -> bool {
        self.evolve || self.sharding_key.is_some()
    }
}

/// Brings the Distributed tables up to the live target. It goes by the tables alone, so any later run completes what an
/// interrupted one left.
pub(super) async fn complete(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
) -> Result<(), Stop> {
    let target = platform::target(args, submission, session).await?;
    let mut adjustments = Vec::new();
    if args.table.evolve {
        adjustments = Adjustment::new_columns(session, &target).await?;
    }
    if let Some(key) = &args.table.sharding_key {
        adjustments.extend(Adjustment::new_table(session, &target, key).await?);
    }
    adjust(session, &target, &adjustments).await
}

pub(in crate::cli) async fn adjust(
    session: &Session,
    target: &Target,
    adjustments: &[Adjustment],
) -> Result<(), Stop> {
    for adjustment in adjustments {
        adjustment.run(session, target).await?;
        note(&format!("Ran {}", adjustment.sql));
    }
    Ok(())
}
