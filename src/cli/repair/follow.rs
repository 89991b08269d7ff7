//! Follows a repair from its verdict to its end. Only the Keeper record says that it is done.

use super::Args;
use super::report::End;
use super::subject::Subject;
use crate::api::{
    ClusterPublication, ConditionType, Outcome, PublicationCluster, PublicationVerdict, repair_blocked,
};
use crate::cli::failure::Failure;
use crate::cli::output::note;
use crate::cluster_access::owner;
use crate::cluster_access::repair::repair_status;
use crate::presentation::text::causes;
use crate::wait::Wait;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Api, ResourceExt};
use publication_protocol::record::{Direction, Ending, StoredRecord};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use publication_protocol::types::rule::Rule;
use std::time::{Duration, Instant};

/// How long the publication gets to show an end that the record has already.
const STATUS_WITHIN: Duration = Duration::from_secs(10);

enum Seen {
    /// What is going on.
    Running(String),
    Ended(End),
}

struct Following<'a> {
    subject: &'a Subject,
    /// The record that the verdict was made on.
    before: &'a StoredRecord,
    verdict: &'a str,
    direction: Direction,
    applied: bool,
    ended_at: Option<Instant>,
    kept_as: Option<String>,
}

/// Returns the end, and the name of the new table after a revert. Progress goes to standard error.
pub(super) async fn follow(
    subject: &Subject,
    before: &StoredRecord,
    verdict: &str,
    args: &Args,
) -> (End, Option<String>) {
    let direction = args.direction();
    let mut following =
        Following { subject, before, verdict, direction, applied: false, ended_at: None, kept_as: None };
    let (mut last, mut wait) = ("the operator has not answered".to_owned(), Wait::every_ms(500));
    let to_the_end = async {
        loop {
            let now = match following.look().await {
                Ok(Seen::Ended(end)) => return end,
                Ok(Seen::Running(now)) => now,
                Err(error) => format!("cannot see the repair, retrying: {}", causes(error.as_ref())),
            };
            if now != last {
                note(&format!("  {now}"));
                last = now;
            }
            wait.pause().await;
        }
    };
    let end = tokio::time::timeout(args.timeout, to_the_end).await;
    (end.unwrap_or(End::NotFinished(last)), following.kept_as)
}

impl Following<'_> {
    async fn look(&mut self) -> Result<Seen, Failure> {
        if !self.applied
            && let Some(seen) = self.unapplied().await?
        {
            return Ok(seen);
        }
        self.applied = true;
        let stored = self.subject.cluster.record(&self.subject.stored).await?;
        let extension = &stored.record.extension;
        let publication = self.publication().await;
        if stored.record.operation == self.before.record.operation && stored.record.phase == Phase::Abandoned
        {
            self.kept_as = repair_status(extension).and_then(|repair| repair.new_table);
        }
        if let Some(ending) = self.ending(&stored) {
            let recent = self.ended_at.get_or_insert_with(Instant::now).elapsed() < STATUS_WITHIN;
            let reverts = self.direction == Direction::Revert;
            return Ok(match publication {
                // A table of a set shows that it failed only when every table is back (S-4).
                Some(table) if reverts && table.is_of_set() && !table.is_finished() => Seen::Running(
                    "this table is reverted; waiting for the other tables of the set".to_owned(),
                ),
                Some(object) if recent && !object.is_finished() => {
                    Seen::Running("waiting for the status".to_owned())
                }
                object => Seen::Ended(match object.and_then(hidden_rows).filter(|_| reverts) {
                    Some(message) => End::RowsHidden(message),
                    None => End::of(ending, self.direction),
                }),
            });
        }
        let blocked = match publication {
            Some(object) => self.blocked(&object),
            None => self.blocked_without_object().await?,
        };
        let proved = extension.repair.as_ref().is_some_and(|repair| repair.proved_ms.is_some());
        Ok(match blocked {
            Some(why) => Seen::Ended(End::Blocked(why)),
            None if proved => Seen::Running("every replica is repaired; cleaning up".to_owned()),
            None => Seen::Running("the verdict is applied; repairing".to_owned()),
        })
    }

    /// None when the verdict is applied.
    async fn unapplied(&self) -> Result<Option<Seen>, Failure> {
        let cluster = &self.subject.cluster;
        let api: Api<PublicationVerdict> = Api::namespaced(cluster.client.clone(), &cluster.namespace());
        let conditions = api.get(self.verdict).await?.status.unwrap_or_default().conditions;
        let said = |condition: &Condition| format!("{}: {}", condition.reason, condition.message);
        Ok(match (find(&conditions, ConditionType::Refused), find(&conditions, ConditionType::Applied)) {
            (Some(refused), _) => Some(Seen::Ended(End::Refused(said(refused)))),
            (None, Some(applied)) if applied.status == "True" => None,
            (None, Some(waiting)) => Some(Seen::Running(format!("the verdict waits: {}", said(waiting)))),
            (None, None) => Some(Seen::Running("waiting for the operator".to_owned())),
        })
    }

    fn ending(&self, StoredRecord { record, .. }: &StoredRecord) -> Option<Ending> {
        let operation = self.before.record.operation;
        match record.phase {
            _ if record.operation != operation => {
                record.payload.recent.iter().rfind(|recent| recent.operation == operation).map(|it| it.ending)
            }
            Phase::Completed => Some(Ending::Completed),
            Phase::Abandoned => Some(Ending::Abandoned),
            Phase::Released => Some(Ending::Released),
            _ => None,
        }
    }

    /// The operation's publication, or its table of a set, if that exists and we may read it.
    async fn publication(&self) -> Option<ClusterPublication> {
        let found = owner::find(&self.subject.cluster.client, &self.before.record.payload.owner).await;
        found.ok()?
    }

    /// The object was Blocked before the verdict too, so only a status of a later record counts.
    fn blocked(&self, object: &ClusterPublication) -> Option<String> {
        let status = object.status.as_ref()?;
        let later =
            u64::try_from(status.authority_version?).is_ok_and(|version| version > self.before.version);
        let error = status.error.as_ref().filter(|_| later && status.outcome == Some(Outcome::Blocked))?;
        Some(format!("{}: {}", error.code, error.message))
    }

    /// What the PublicationCluster says of the target, unless it said the same before the verdict.
    async fn blocked_without_object(&self) -> Result<Option<String>, Failure> {
        let Subject { cluster, stored, .. } = self.subject;
        let api: Api<PublicationCluster> = Api::namespaced(cluster.client.clone(), &cluster.namespace());
        let now = api.get(&cluster.object.name_any()).await?;
        let kind = repair_blocked(&stored.database, &stored.target);
        let [before, now] = [&cluster.object, &now]
            .map(|object| object.status.as_ref()?.conditions.iter().find(|it| it.type_ == kind));
        Ok(now.filter(|now| before != Some(*now)).map(|now| format!("{}: {}", now.reason, now.message)))
    }
}

/// What the status says of rows that were written to partitions before their set was reverted (T-6).
fn hidden_rows(object: ClusterPublication) -> Option<String> {
    let error = object.status?.error?;
    let is_about_them =
        error.code == ErrorCode::OutcomeUnknown.as_str() && error.rule.as_deref() == Some(Rule::T6.id());
    is_about_them.then_some(error.message)
}

fn find(conditions: &[Condition], kind: ConditionType) -> Option<&Condition> {
    conditions.iter().find(|condition| condition.type_ == kind.as_str())
}
