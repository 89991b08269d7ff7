//! Takes one open row as far as it can go now. Each step may be repeated, because the object's name derives from the id.

use super::object::{self, Requested};
use super::reply::{self, BLOCKED, FAILED, SUCCEEDED, WAITING};
use super::spec::{Spec, invalid};
use super::{Served, Table, tables};
use crate::api::ClusterPublicationSpec;
use crate::clickhouse::requests::{Reply, RequestRow, RequestTables};
use crate::kubernetes::scope;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use std::time::Duration;

/// A call that hangs, for example in one namespace's webhook, must not hold up other rows.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// One open row.
pub(super) struct Request<'a> {
    pub(super) served: &'a Served,
    pub(super) row: &'a RequestRow,
    table: &'a Table,
    namespace: &'a str,
    name: String,
}

/// Why a row has no answer from its object yet.
enum Stop {
    /// The row has changed, or could not be read.
    Unread,
    Refused(Finding),
    Api(kube::Error),
}

impl From<kube::Error> for Stop {
    fn from(error: kube::Error) -> Self {
        Self::Api(error)
    }
}

impl<'a> Request<'a> {
    pub(super) fn new(served: &'a Served, row: &'a RequestRow) -> Option<Self> {
        let (table, name) = (served.tables.get(&row.table)?, object::name(&served.reference(), row));
        // The platform may have changed the namespace since the object was created.
        let earlier = row.object_name.strip_suffix(&name).and_then(|rest| rest.strip_suffix('/'));
        let earlier = earlier.filter(|name| scope::namespace(name).is_ok());
        Some(Self { served, row, table, namespace: earlier.unwrap_or(&table.namespace), name })
    }

    /// The version of its object in the cache.
    pub(super) fn cached_version(&self) -> Option<String> {
        Requested::cached_version(&self.served.shared, self.namespace, &self.name)
    }

    /// The answer, and whether it holds until the row or the object changes. `None` if the row must be read again.
    pub(super) async fn answer(&self, server: &RequestTables) -> Option<(Reply, bool)> {
        let unavailable = |why: &str| {
            Rule::W2.waits(
                ErrorCode::EndpointUnavailable,
                format!("the Kubernetes API {why}; the operator tries again"),
            )
        };
        let (outcome, finding) = match tokio::time::timeout(ANSWER_WITHIN, self.advance(server)).await {
            Ok(Ok(reply)) => return Some((reply, true)),
            Ok(Err(Stop::Unread)) => return None,
            Ok(Err(Stop::Refused(finding))) if finding.severity == Severity::Block => (FAILED, finding),
            Ok(Err(Stop::Refused(finding))) => (WAITING, finding),
            Ok(Err(Stop::Api(kube::Error::Api(status)))) if matches!(status.code, 403 | 404) => {
                (BLOCKED, forbidden(&status.message))
            }
            Ok(Err(Stop::Api(_))) => (WAITING, unavailable("has failed")),
            Err(_) => (WAITING, unavailable("does not respond")),
        };
        Some((reply::of_finding(outcome, &finding, &self.row.object_name), false))
    }

    async fn advance(&self, server: &RequestTables) -> Result<Reply, Stop> {
        let shared = &self.served.shared;
        let found = match shared.scope.holds(self.namespace) {
            true => Requested::get(&shared.client, self.namespace, &self.name).await?,
            false => None,
        };
        match found {
            Some(object) => self.follow(server, &object).await,
            None if self.row.object_name.is_empty() => self.create(server).await,
            None => Ok(reply::lost(&self.row.object_name)),
        }
    }

    async fn spec(&self, server: &RequestTables) -> Result<Result<Spec, Finding>, Stop> {
        let text = server.spec(self.row).await.ok().flatten().ok_or(Stop::Unread)?;
        Ok(Spec::parse(&text, &self.served.reference(), &self.name))
    }

    async fn create(&self, server: &RequestTables) -> Result<Reply, Stop> {
        let (served, row) = (self.served, self.row);
        tables::admits_namespace(served, &row.table, self.table).await.map_err(Stop::Refused)?;
        let spec = self.spec(server).await?.map_err(Stop::Refused)?;
        let rule = self.table.entry.and_then(|at| served.cluster.spec.access.get(at)).ok_or(Stop::Unread)?;
        spec.check_databases(rule, &row.table).map_err(Stop::Refused)?;
        if served.shared.stop.is_set() {
            return Err(Stop::Unread);
        }
        match Requested::create(
            &served.shared.client,
            &served.cluster,
            (self.namespace, &self.name),
            row,
            &spec,
        )
        .await
        {
            Ok(()) => Ok(reply::created(format!("{}/{}", self.namespace, self.name))),
            Err(kube::Error::Api(status)) => Err(match status.code {
                400 | 422 => Stop::Refused(invalid(self.without_preamble(&status.message))),
                403 | 404 if row.withdraw => Stop::Refused(forbidden(&status.message)),
                // An earlier create has arrived after all.
                409 => Stop::Unread,
                _ => Stop::Api(kube::Error::Api(status)),
            }),
            Err(error) => Err(error.into()),
        }
    }

    /// The API server's reason, without the object that the client has never heard of.
    fn without_preamble<'m>(&self, message: &'m str) -> &'m str {
        let preambles = [format!("\"{}\" is invalid: ", self.name), "strict decoding error: ".to_owned()];
        preambles.iter().find_map(|preamble| Some(message.split_once(preamble)?.1)).unwrap_or(message)
    }

    async fn follow(&self, server: &RequestTables, object: &Requested) -> Result<Reply, Stop> {
        let row = self.row;
        if !object.is_for(&self.served.cluster, row) {
            let message = format!(
                "id: its object {}/{} exists, and was not created for this request; use another id",
                self.namespace, self.name
            );
            let finding = Rule::W3.blocks(ErrorCode::SpecInvalid, message);
            return Ok(match row.object_name.is_empty() {
                true => reply::of_finding(FAILED, &finding, ""),
                false => reply::lost(&row.object_name),
            });
        }
        if row.withdraw || self.table.entry.is_none() {
            object.withdraw(&self.served.shared.client).await?;
        }
        let mut reply = reply::of_object(object);
        if !object.has_text_of(row) && !self.spec(server).await?.is_ok_and(|spec| spec.is_that_of(object)) {
            return Ok(reply::of_reused_id(&reply));
        }
        if reply.outcome == SUCCEEDED && (row.object_name.is_empty() || object.is_repetition()) {
            // A publication leaves no table under its candidate name, so this one was built afterwards.
            for ClusterPublicationSpec { database, candidate, .. } in object.tables.iter().map(|it| &it.spec)
            {
                if server.has_table(database, candidate).await.map_err(|_| Stop::Unread)? {
                    let message = format!(
                        "id: has already published an earlier {database}.{candidate}; the table that has this name now is not published: rename it, and insert a request with a new id"
                    );
                    let finding = Rule::W3.blocks(ErrorCode::CandidateNameSpent, message);
                    return Ok(reply::of_finding(FAILED, &finding, &reply.object));
                }
            }
        }
        let ended = object.whole.status.as_ref().and_then(|status| status.completion_time.as_ref());
        if let Some(time) = ended.filter(|_| row.object_name.is_empty()) {
            reply.message =
                format!("this id has ended at {}, and is not run again: {}", time.0, reply.message);
        }
        Ok(reply)
    }
}

fn forbidden(why: &str) -> Finding {
    let message = format!(
        "the Kubernetes API refuses the operator; the platform must check its role and the namespace: {why}"
    );
    Rule::W2.blocks(ErrorCode::ReferenceDenied, message)
}
