//! `rollback --allow-unreachable`: gives the verdict that the rollback's status asks for, and follows it as far as it can go.

use crate::api::{
    ClusterPublication, Decision, LocalClusterRef, Outcome, Phase, PublicationVerdict, PublicationVerdictSpec,
};
use crate::cli::exit::BLOCKED;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::submit::Submission;
use crate::cli::target::Table;
use crate::wait::Wait;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use publication_protocol::types::rule::Rule;
use std::time::Duration;

/// How long a resumed rollback may stay Blocked after its verdict, before the command shows it as it is.
const UNBLOCKS_WITHIN: Duration = Duration::from_secs(60);

pub(super) struct Verdicts<'a> {
    submission: &'a Submission<'a>,
    table: &'a Table,
    /// The evidence digests that this run has given a verdict for.
    given: Vec<String>,
}

impl<'a> Verdicts<'a> {
    /// Asks the API server first, so that a user without the verdict role leaves no rollback behind.
    pub(super) async fn new(submission: &'a Submission<'a>, table: &'a Table) -> Result<Self, Stop> {
        let (verdicts, any) = (Self { submission, table, given: Vec::new() }, "0".repeat(64));
        match verdicts.create(&any, &any, true).await {
            Err(Stop::Refused(why)) => Err(Stop::Refused(format!(
                "--allow-unreachable needs the verdict role in the namespace of PublicationCluster {}: {why}",
                table.cluster
            ))),
            created => created.map(|_| verdicts),
        }
    }

    /// Like [`Submission::follow`], but it also succeeds when only absent replicas lack the restored table.
    pub(super) async fn follow(mut self, object: &ClusterPublication) -> Result<u8, Stop> {
        let (submission, name, mut wait) = (self.submission, object.name_any(), Wait::every_ms(500));
        let unblocked = async {
            while self.attend(&name).await?.is_some_and(|outcome| outcome == Outcome::Blocked) {
                wait.pause().await;
            }
            Ok(())
        };
        let unblocked = async { tokio::time::timeout(UNBLOCKS_WITHIN, unblocked).await.unwrap_or(Ok(())) };
        submission.unless_interrupted(unblocked).await?;
        let object = self.rollbacks().get(&name).await?;
        let refused = async {
            loop {
                if let Err(Stop::Refused(why)) = self.attend(&name).await {
                    return Stop::Refused(why);
                }
                wait.pause().await;
            }
        };
        let code = tokio::select! {
            code = submission.follow(&object) => code?,
            stop = refused => return Err(stop),
        };
        if code != BLOCKED {
            return Ok(code);
        }
        let status = self.rollbacks().get(&name).await?.status.unwrap_or_default();
        match status.error.as_ref().filter(|_| status.is_in(Phase::InProgress)) {
            Some(error) if error.rule.as_deref() == Some(Rule::X4.id()) => {
                note(&format!("Rolled back on every replica that responds: {}.", error.message));
                Ok(0)
            }
            // The absent replica has just come back, and the rollback has ended.
            _ if status.outcome == Some(Outcome::Succeeded) => Ok(0),
            _ => Ok(code),
        }
    }

    /// Gives a verdict if the rollback waits for one, and then returns its outcome.
    async fn attend(&mut self, name: &str) -> Result<Option<Outcome>, Stop> {
        let status = self.rollbacks().get(name).await?.status.unwrap_or_default();
        let waits = status.error.as_ref().filter(|error| error.rule.as_deref() == Some(Rule::X4.id()));
        let Some(error) = waits.filter(|_| !status.is_in(Phase::InProgress)) else { return Ok(None) };
        let Some((operation, evidence)) = status.operation_id.as_ref().zip(status.evidence_digest.as_ref())
        else {
            let remedy = error.remedy.as_deref().unwrap_or_default();
            return Err(Stop::Refused(format!(
                "{}\n{remedy} To cancel it, delete ClusterPublication {name}.",
                error.message
            )));
        };
        if !self.given.contains(evidence) {
            let verdict = self.create(operation, evidence, false).await?;
            note(&format!(
                "{}\nCreated PublicationVerdict {verdict}, which lets the rollback start.",
                error.message
            ));
            self.given.push(evidence.clone());
        }
        Ok(status.outcome)
    }

    async fn create(&self, operation: &str, evidence: &str, dry_run: bool) -> Result<String, Stop> {
        let cluster = self.table.cluster_ref();
        let namespace = cluster.namespace_or(self.submission.namespace());
        let spec = PublicationVerdictSpec {
            cluster_ref: LocalClusterRef { name: cluster.name.clone() },
            database: Some(self.table.database.clone()),
            target: Some(self.table.target.clone()),
            operation_id: Some(operation.to_owned()),
            decision: Decision::AllowUnreachable,
            name: None,
            inventory_digest: None,
            evidence_digest: evidence.to_owned(),
            reason: "rollback --allow-unreachable".to_owned(),
        };
        let api: Api<PublicationVerdict> = Api::namespaced(self.submission.client().clone(), namespace);
        let verdict = PublicationVerdict::unnamed(spec);
        let created = api.create(&PostParams { dry_run, ..PostParams::default() }, &verdict).await?;
        Ok(format!("{namespace}/{}", created.name_any()))
    }

    fn rollbacks(&self) -> Api<ClusterPublication> {
        self.submission.api()
    }
}
