//! The `repair` command finishes or reverts an interrupted swap. It shows the evidence and the statements, asks for
//! confirmation, creates a PublicationVerdict and follows it. It sends no statement itself: the operator does, after it has read
//! everything again. Rule Q-1.

mod follow;
mod report;
mod subject;

use super::access::Access;
use super::adjudicate::{Consent, consent, create};
use super::confirm;
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::inspect::{self, Found};
use super::output::{Format, for_people, note, put, tell};
use super::shared::{SharedOptions, duration};
use crate::api::{ClusterRef, Decision, LocalClusterRef, PublicationVerdict, PublicationVerdictSpec};
use crate::presentation::text::screen;
use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args as ClapArgs};
use kube::ResourceExt;
use publication_protocol::driver::repair;
use publication_protocol::record::Direction;
use publication_protocol::verdict::Inspection;
use report::{Answer, End};
use std::io::stdout;
use std::process::ExitCode;
use std::time::Duration;
use subject::Subject;

/// For `after_help`.
pub(super) const EXIT_CODES: &str = "Exit code: 0 repaired, 1 refused, not confirmed or rows hidden, 2 not finished yet, 3 could not tell, 4 Blocked. See docs/operations/recovery.md.";

#[derive(Debug, ClapArgs)]
#[command(group = ArgGroup::new("direction").required(true), group = ArgGroup::new("subject").required(true))]
pub(super) struct Args {
    /// DATABASE.TABLE, or the name of a ClusterPublication, or that of a PublicationSet for its first blocked table.
    #[arg(group = "subject")]
    name: Option<String>,
    /// Make every replica serve the new table, then clean up as usual.
    #[arg(long, group = "direction")]
    finish: bool,
    /// Make every replica serve the old table. The publication fails, and the new table is kept.
    #[arg(long, group = "direction")]
    revert: bool,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    /// Database of the table. Needed only if either name has a dot.
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// The table's name without its database.
    #[arg(long, group = "subject", requires = "database", hide = true)]
    target: Option<String>,
    /// Namespace of the ClusterPublication, or of --cluster. Defaults to the namespace of the kubeconfig context.
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Why you repair it this way. Stored in the PublicationVerdict.
    #[arg(long, default_value = "ordered with the repair command", value_parser = NonEmptyStringValueParser::new())]
    reason: String,
    /// Skip the confirmation, unless there is a warning about the new table.
    #[arg(yes_option())]
    yes: bool,
    /// Skip the confirmation if the evidence still has this digest.
    #[arg(long)]
    evidence_digest: Option<String>,
    #[arg(timeout_option(), value_parser = duration, default_value = "5m")]
    timeout: Duration,
    /// Output format. json and yaml never prompt: without --evidence-digest they only show the repair.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

impl Args {
    fn direction(&self) -> Direction {
        if self.finish { Direction::Finish } else { Direction::Revert }
    }
}

pub(super) fn main(args: &Args) -> ExitCode {
    let ended = block_on(repair(args));
    ended.map_or_else(|error| could_not_tell(&error), ExitCode::from)
}

async fn repair(args: &Args) -> Result<u8, Failure> {
    let subject = Subject::of(args).await?;
    let mut answer = Answer::new(args.direction());
    let seen = preview(args, &subject, &mut answer).await?;
    let for_a_person = args.output == Format::Table;
    if for_a_person {
        put(&for_people(&screen(&report::preview(&answer))))?;
    }
    let end = match seen {
        Ok(seen) => order(args, &subject, &seen, &mut answer).await?,
        Err(refused) => refused,
    };
    let code = end.exit_code();
    answer.end = Some(end);
    if for_a_person && code != 0 {
        note(&report::ending(&answer));
    } else {
        tell(&answer, args.output, report::ending)?;
    }
    Ok(code)
}

/// Fills in the evidence and the statements. Returns what a verdict would rest on, or why it would be refused.
async fn preview(
    args: &Args,
    subject: &Subject,
    answer: &mut Answer,
) -> Result<Result<Inspection, End>, Failure> {
    let seen = match subject.look().await {
        Ok(found) => found,
        Err(finding) => return Ok(Err(End::refused(&finding))),
    };
    let (found, stored) = (Found::StoredRecord(Box::new(seen.clone())), &subject.stored);
    let evidence = inspect::report::of(subject.cluster.name(), &stored.database, &stored.target, &found);
    answer.evidence = Some(evidence);
    match subject.is_held_by(&seen.stored.record).and_then(|()| repair::plan(&seen, args.direction())) {
        Ok(plan) => answer.show(&plan, &seen.stored.record)?,
        Err(finding) => return Ok(Err(End::refused(&finding))),
    }
    if args.finish {
        let differences = repair::differences(stored, &seen, &subject.cluster.catalog()).await;
        answer.warnings = differences.iter().map(report::told).collect();
    }
    Ok(Ok(seen))
}

async fn order(
    args: &Args,
    subject: &Subject,
    seen: &Inspection,
    answer: &mut Answer,
) -> Result<End, Failure> {
    let evidence = seen.digest().to_string();
    if let Some(why) = withheld(args, &evidence, answer).await {
        return Ok(End::NotConfirmed(why));
    }
    let spec = PublicationVerdictSpec {
        cluster_ref: LocalClusterRef { name: subject.cluster.object.name_any() },
        database: Some(subject.stored.database.clone()),
        target: Some(subject.stored.target.clone()),
        operation_id: Some(seen.stored.record.operation.to_string()),
        decision: if args.finish { Decision::Finish } else { Decision::Revert },
        name: None,
        inventory_digest: None,
        evidence_digest: evidence,
        reason: args.reason.clone(),
    };
    let namespace = subject.cluster.namespace();
    let name = create(&subject.cluster.client, &namespace, &PublicationVerdict::unnamed(spec)).await?;
    note(&format!(
        "Created PublicationVerdict {namespace}/{name}. The repair continues if you stop watching."
    ));
    answer.verdict = Some(format!("{namespace}/{name}"));
    let (end, kept_as) = follow::follow(subject, &seen.stored, &name, args).await;
    answer.new_table_kept_as = kept_as;
    Ok(end)
}

/// Why the person has not agreed. A verdict overrides the checks of Q-2, so --yes is no consent to what nobody has read.
async fn withheld(args: &Args, evidence: &str, answer: &Answer) -> Option<String> {
    match consent(args.output, args.yes, args.evidence_digest.as_deref(), evidence) {
        Consent::Withheld(why) => Some(why),
        Consent::Given if args.evidence_digest.is_none() && !answer.warnings.is_empty() => Some(format!(
            "there are warnings about the new table. To finish all the same, leave out --yes or pass --evidence-digest {evidence}"
        )),
        Consent::Given => None,
        Consent::Ask => {
            let word = args.direction().as_str().to_lowercase();
            let question = format!("\nType \"{word}\" to confirm: ");
            let instead = format!("Pass --yes or --evidence-digest {evidence}");
            match confirm::answer(stdout(), args.output, &question, &instead).await {
                Ok(typed) => {
                    (!typed.eq_ignore_ascii_case(&word)).then(|| format!("you did not type \"{word}\""))
                }
                Err(why) => Some(why),
            }
        }
    }
}
