//! `publication-operator adjudicate`: shows the evidence, asks, and creates the PublicationVerdict that names it. The
//! operator reads everything afresh before the verdict takes effect (J-1).

use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::inspect::report::{self, Report};
use super::inspect::{At, Cluster, Found, find, screen};
use super::named::table_of;
use super::output::{Format, for_people, note, put, tell};
use super::shared::SharedOptions;
use super::target::TableArgs;
use crate::api::{Decision, LocalClusterRef, PublicationVerdict, PublicationVerdictSpec};
use crate::cli::confirm;
use crate::presentation::text::screen as lines;
use clap::{Args as ClapArgs, ValueEnum};
use kube::api::PostParams;
use kube::{Api, Client, ResourceExt};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::record::VersionedRow;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::takeover::{self, Takeover};
use serde::Serialize;
use std::collections::BTreeMap;
use std::io::stdout;
use std::process::ExitCode;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    #[command(flatten)]
    at: At,
    #[command(flatten)]
    table: TableArgs,
    /// The decision. All but Rebound need a table. See docs/operations/verdicts.md for what each one requires.
    #[arg(long, value_enum)]
    decision: Word,
    /// The fenced table name to clear (NameCleared only).
    #[arg(long, required_if_eq("decision", "NameCleared"))]
    name: Option<String>,
    /// Why you made this decision. Stored in the PublicationVerdict.
    #[arg(long)]
    reason: String,
    /// Skip the confirmation and decide on the current evidence.
    #[arg(yes_option())]
    yes: bool,
    /// Skip the confirmation if the evidence still has this digest, as printed by `inspect`.
    #[arg(long)]
    evidence_digest: Option<String>,
    /// Output format. json and yaml never prompt, and need --evidence-digest.
    #[arg(output_option())]
    output: Format,
}

/// As in the manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum Word {
    /// Every replica serves the new table.
    Committed,
    /// No replica serves the new table. In phase PREPARED, this releases the Keeper record.
    NotApplied,
    /// No delayed statement can rename the fenced table any more.
    NameCleared,
    /// Replicas were permanently replaced, added or removed.
    Rebound,
    /// The tables are unchanged, but ClickHouse prints their definitions differently.
    Rebaselined,
}

impl Word {
    pub fn decision(self) -> Decision {
        match self {
            Self::Committed => Decision::Committed,
            Self::NotApplied => Decision::NotApplied,
            Self::NameCleared => Decision::NameCleared,
            Self::Rebound => Decision::Rebound,
            Self::Rebaselined => Decision::Rebaselined,
        }
    }
}

/// What is decided on, as it was shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Basis {
    /// Database, target and operation; none = the cluster alone.
    pub stored: Option<(String, String, String)>,
    pub evidence: String,
    pub inventory: Option<String>,
}

/// What is decided on, and what came of it.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Answer {
    /// The record as it was looked at.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "slot")]
    pub stored: Option<Report>,
    /// The control table's binding, where no record is named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<BindingView>,
    /// What the decision does.
    pub consequence: &'static str,
    /// Namespace of the PublicationVerdict.
    pub namespace: String,
    /// Its name; none = it was not created.
    pub verdict: Option<String>,
    /// Its spec.
    pub spec: PublicationVerdictSpec,
}

/// The control table's binding row, beside the replicas of now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BindingView {
    /// Namespace and name of the PublicationCluster.
    pub cluster: String,
    /// `_version` of the row.
    pub version: u64,
    /// Its payload.
    pub bound: String,
    /// Servers of now, by replica.
    #[serde(rename = "members")]
    pub replicas: BTreeMap<String, String>,
}

/// Whether a person has decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Consent {
    /// At a terminal, or not at all.
    Ask,
    /// On the evidence as it is.
    Given,
    /// Why not.
    Withheld(String),
}

/// Nothing is decided for anybody: a program names the evidence that was looked at.
pub fn consent(form: Format, yes: bool, seen: Option<&str>, now: &str) -> Consent {
    match seen {
        Some(seen) if seen == now => Consent::Given,
        Some(_) => Consent::Withheld(format!("the evidence has changed, and its digest is now {now}. Review it again")),
        None if form != Format::Table => Consent::Withheld(
            "-o json and -o yaml never prompt. Pass the digest of the evidence that you reviewed with --evidence-digest".to_owned(),
        ),
        None if yes => Consent::Given,
        None => Consent::Ask,
    }
}

/// Runs the command.
pub(super) fn main(args: &Args) -> ExitCode {
    let table = || table_of(args.table.written(), &args.at.access, args.at.namespace.as_ref());
    let names = match args.table.is_given().then(table).transpose() {
        Ok(names) => names,
        Err(code) => return code,
    };
    match block_on(adjudicate(args, names.as_ref())) {
        Ok(None) => ExitCode::SUCCESS,
        Ok(Some(why)) => {
            eprintln!("not confirmed: no verdict was created{why}");
            ExitCode::FAILURE
        }
        Err(error) => could_not_tell(&error),
    }
}

/// None = a verdict was created; otherwise why there is none.
async fn adjudicate(args: &Args, names: Option<&(String, String)>) -> Result<Option<String>, Failure> {
    let at = args.at.completed(names.map(|(database, target)| (database.as_str(), target.as_str()))).await?;
    let cluster = Cluster::open(&at).await?;
    let (basis, mut answer) = look(args, &cluster, names).await?;
    if args.decision == Word::Rebound {
        let seen = cluster.binding().await?;
        if Takeover::of(&seen.binding.row, agreed(&seen.inventory)?).is_some() {
            note(&format!("warning: {}.", takeover::WARNING));
        }
    }
    let table = args.output == Format::Table;
    if table {
        put(&for_people(&lines(&shown(&answer))))?;
    }
    let withheld = match consent(args.output, args.yes, args.evidence_digest.as_deref(), &basis.evidence) {
        Consent::Given => None,
        Consent::Withheld(why) => Some(format!(": {why}")),
        Consent::Ask => (!confirmed(&answer.spec, answer.consequence).await?).then(String::new),
    };
    if withheld.is_none() {
        let verdict = PublicationVerdict::unnamed(answer.spec.clone());
        answer.verdict = Some(create(&cluster.client, &answer.namespace, &verdict).await?);
    }
    if !table {
        tell(&answer, args.output, shown)?;
    } else if let Some(made) = &answer.verdict {
        put(&for_people(&format!(
            "\npublicationverdict/{made} created. The operator checks the evidence again before it applies the verdict:\n  \
             kubectl -n {} get publicationverdict {made}\n",
            answer.namespace
        )))?;
    }
    Ok(withheld)
}

/// The evidence, for people.
pub fn shown(answer: &Answer) -> String {
    let stored = answer.stored.as_ref().map(screen::table);
    let binding = answer.binding.as_ref().map(|binding| {
        let mut shown =
            format!("{}: binding row of the control table, version {}\n", binding.cluster, binding.version);
        shown.push_str(&format!("  bound    {}\n", binding.bound));
        for (replica, server) in &binding.replicas {
            shown.push_str(&format!("  replica  {replica} {server}\n"));
        }
        shown
    });
    stored.or(binding).unwrap_or_default()
}

async fn look(
    args: &Args,
    cluster: &Cluster,
    names: Option<&(String, String)>,
) -> Result<(Basis, Answer), Failure> {
    let answer = |basis: Basis, stored: Option<Report>, binding| {
        let namespace = cluster.namespace();
        let spec = spec(args, cluster, &basis)?;
        let phase = stored.as_ref().and_then(|report| Some(report.stored.as_ref()?.phase.as_str()));
        let consequence = consequence(args.decision, phase);
        Ok((basis, Answer { stored, binding, consequence, namespace, verdict: None, spec }))
    };
    let Some((database, target)) = names else {
        if args.decision != Word::Rebound {
            return Err("DATABASE.TABLE is required for every decision except Rebound".into());
        }
        let seen = cluster.binding().await?;
        let inventory = agreed(&seen.inventory)?;
        let binding = Some(binding_view(&cluster.name(), &seen.binding, inventory));
        let inventory = Some(inventory.digest().to_string());
        return answer(Basis { stored: None, evidence: seen.digest().to_string(), inventory }, None, binding);
    };
    let found = find(cluster, database, target).await?;
    let report = report::of(cluster.name(), database, target, &found);
    let Found::StoredRecord(seen) = found else {
        let shown = screen::table(&report);
        return Err(
            format!("there is nothing to decide, because this table has no Keeper record.\n{shown}").into()
        );
    };
    let inventory = match args.decision {
        Word::Rebound => Some(agreed(&seen.inventory)?.digest().to_string()),
        _ => None,
    };
    let operation = seen.stored.record.operation.to_string();
    let stored = Some((database.clone(), target.clone(), operation));
    answer(Basis { stored, evidence: seen.digest().to_string(), inventory }, Some(report), None)
}

fn agreed(inventory: &Result<Inventory, Finding>) -> Result<&Inventory, Failure> {
    inventory.as_ref().map_err(|finding| format!("{}: {}", finding.code.as_str(), finding.message).into())
}

fn spec(args: &Args, cluster: &Cluster, basis: &Basis) -> Result<PublicationVerdictSpec, Failure> {
    if args.decision != Word::NameCleared && args.name.is_some() {
        return Err("--name can only be used with --decision NameCleared".into());
    }
    let part = |at: fn(&(String, String, String)) -> &String| basis.stored.as_ref().map(|s| at(s).clone());
    Ok(PublicationVerdictSpec {
        cluster_ref: LocalClusterRef { name: cluster.object.name_any() },
        database: part(|s| &s.0),
        target: part(|s| &s.1),
        operation_id: part(|s| &s.2),
        decision: args.decision.decision(),
        name: args.name.clone(),
        inventory_digest: basis.inventory.clone(),
        evidence_digest: basis.evidence.clone(),
        reason: args.reason.clone(),
    })
}

/// Rebound without a record.
pub fn binding_view(cluster: &str, binding: &VersionedRow, inventory: &Inventory) -> BindingView {
    let replicas = inventory
        .replicas
        .iter()
        .map(|replica| (inventory.name_of(replica), replica.server_uuid.to_string()));
    BindingView {
        cluster: cluster.to_owned(),
        version: binding.version,
        bound: binding.row.payload.clone(),
        replicas: replicas.collect(),
    }
}

/// What a decision does to a record in this phase.
pub fn consequence(decision: Word, phase: Option<&str>) -> &'static str {
    match decision {
        Word::NotApplied if phase == Some(Phase::Prepared.as_str()) => {
            "releases the Keeper record, for which no statement was sent. Its ClusterPublication will take the record again, so delete that object first if you want it to stop"
        }
        Word::Committed => {
            "ends the operation as published (COMPLETED). The operator does not drop the old table"
        }
        Word::NotApplied => "ends the operation as not applied (ABANDONED). The operator will not retry it",
        Word::NameCleared => "removes the fence from this table name. The operator stops watching the name",
        Word::Rebound => "records the current replicas in place of the earlier ones",
        Word::Rebaselined => "records the table definitions as ClickHouse prints them now",
    }
}

/// What is asked before anything is written.
pub fn question(spec: &PublicationVerdictSpec, consequence: &str) -> String {
    let name = spec.name.as_deref().map(|name| format!(" {name}")).unwrap_or_default();
    format!(
        "\n{}{name} {consequence}.\nType the name of the decision to confirm: ",
        <&str>::from(spec.decision)
    )
}

/// Only the decision's own word, typed at a terminal, is a yes.
async fn confirmed(spec: &PublicationVerdictSpec, consequence: &str) -> Result<bool, Failure> {
    let typed = confirm::answer(
        stdout(),
        Format::Table,
        &question(spec, consequence),
        "Use --evidence-digest or --yes",
    )
    .await?;
    Ok(typed == <&str>::from(spec.decision))
}

/// Creates the verdict, and returns its name.
pub(super) async fn create(
    client: &Client,
    namespace: &str,
    verdict: &PublicationVerdict,
) -> Result<String, Failure> {
    let api: Api<PublicationVerdict> = Api::namespaced(client.clone(), namespace);
    Ok(api.create(&PostParams::default(), verdict).await?.name_any())
}
