//! W-4: what a row says. `Failed` promises that this request leaves every table as it was, unless its code is `LATE_WRITES`. So whatever is not known is `Blocked`.

use super::object::Requested;
use crate::api::{CheckStatus, ClusterPublicationStatus, ConditionType, Outcome, Word};
use crate::clickhouse::requests::Reply;
use kube::ResourceExt;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use publication_protocol::types::text::printable;

pub(super) const SUCCEEDED: &str = "Succeeded";
pub(super) const FAILED: &str = "Failed";
pub(super) const BLOCKED: &str = "Blocked";
pub(super) const WAITING: &str = "";

/// A parser or the API server may quote a whole spec.
const MESSAGE_BYTES_MAX: usize = 1024;
const RUNNING: &str = "the publication is running";

pub(super) fn is_final(reply: &Reply) -> bool {
    [SUCCEEDED, FAILED].contains(&reply.outcome)
}

pub(super) fn of_finding(outcome: &'static str, finding: &Finding, object: &str) -> Reply {
    let message = format!("{} ({})", printable(&finding.message, MESSAGE_BYTES_MAX), finding.rule);
    Reply { outcome, code: finding.code.as_str().to_owned(), message, object: object.to_owned() }
}

pub(super) fn created(object: String) -> Reply {
    Reply { outcome: WAITING, code: String::new(), message: RUNNING.to_owned(), object }
}

pub(super) fn lost(object: &str) -> Reply {
    let message = format!(
        "{object} was removed before its outcome was known, so the table may have changed or may still go live; see `publication-operator inspect`"
    );
    of_finding(BLOCKED, &Rule::W4.blocks(ErrorCode::OutcomeUnknown, message), object)
}

/// What the object's status says.
pub(super) fn of_object(object: &Requested) -> Reply {
    let name = format!("{}/{}", object.namespace(), object.whole.name_any());
    if object.is_abandoned() {
        return lost(&name);
    }
    let Some(status) = object.whole.status.as_ref().filter(crate::api::is_written) else {
        return created(name);
    };
    let condition = |kind: ConditionType| status.conditions.iter().find(|it| it.type_ == kind.as_str());
    let said =
        condition(ConditionType::Ready).map(|ready| ready.message.as_str()).filter(|it| !it.is_empty());
    let mut message = printable(said.unwrap_or(RUNNING), MESSAGE_BYTES_MAX);
    let code = status.error.as_ref().map(|error| error.code.clone()).unwrap_or_default();
    if let Some(remedy) = status.error.as_ref().and_then(|error| error.remedy.as_ref()) {
        message = format!("{message}; {remedy}");
    }
    let mut tables = object.tables.iter().filter_map(|table| table.status.as_ref());
    let outcome = match status.outcome {
        Some(Outcome::Succeeded) => {
            let admitted = condition(ConditionType::Admitted);
            let warned = admitted.filter(|it| it.reason == Word::AdmittedWithWarnings.as_str());
            let checks = tables.flat_map(|table| table.checks.iter().chain(&table.references));
            let checks: Vec<_> = checks.filter(|check| check.result == "Warned").collect();
            if let Some(warning) = warning(warned.map(|it| it.message.as_str()), &checks) {
                message = format!("{message}; warning: {warning}");
            }
            SUCCEEDED
        }
        Some(Outcome::Failed) => {
            // The platform gave up lost records, or verdicts ended the tables of a set differently.
            let changed = tables.any(|table| table.outcome == Some(Outcome::Succeeded));
            if (changed && !status.has_late_writes()) || code == ErrorCode::AuthorityLost.as_str() {
                message = format!("the publication has ended, but a table may have changed: {message}");
                BLOCKED
            } else {
                FAILED
            }
        }
        Some(Outcome::Blocked) | None => {
            let blocked = status.outcome.is_some();
            let is_open = |table: &ClusterPublicationStatus| {
                table.holds_record() && !table.is_in(crate::api::Phase::Completed)
            };
            if (blocked || object.whole.is_called_off()) && tables.any(is_open) {
                message =
                    format!("the statement may have been sent, so the table may still go live: {message}");
            }
            if blocked { BLOCKED } else { WAITING }
        }
    };
    Reply { outcome, code, message, object: name }
}

/// The admission's warnings include those of the checks. They may be cut, or be of only one table of a set, so the checks are named too.
fn warning(of_admission: Option<&str>, checks: &[&CheckStatus]) -> Option<String> {
    let list = |show: fn(&CheckStatus) -> String, separator: &str| {
        let shown: Vec<String> = checks.iter().copied().map(show).collect();
        printable(&shown.join(separator), MESSAGE_BYTES_MAX)
    };
    let of_admission = of_admission.map(|text| printable(text, MESSAGE_BYTES_MAX));
    if checks.is_empty() {
        return of_admission;
    }
    Some(match of_admission {
        Some(text) => format!("{text} (checks that warned: {})", list(|it| it.name.clone(), ", ")),
        None => list(|it| format!("check {}: {}", it.name, it.message.as_ref().unwrap_or(&it.result)), "; "),
    })
}

/// W-3: the row has another spec than its id's object. The first client reads the same row, so it is not `Failed` while the
/// first request runs.
pub(super) fn of_reused_id(first: &Reply) -> Reply {
    let (outcome, fate) = match first.outcome {
        SUCCEEDED => (FAILED, "was published"),
        FAILED if first.code == ErrorCode::LateWrites.as_str() => (FAILED, "was published"),
        FAILED => (FAILED, "has failed"),
        _ => (BLOCKED, "may still go live, unless it is withdrawn in time"),
    };
    let message = format!(
        "id: was already used for another spec, which {fate} ({}); the spec in this row is not published: insert it with a new id",
        first.object
    );
    of_finding(outcome, &Rule::W3.blocks(ErrorCode::SpecInvalid, message), &first.object)
}
