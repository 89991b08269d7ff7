//! What a status says of a statement that does not progress: the cause, the whole of it in one line, each replica's
//! part.

use crate::api::{MESSAGE_BYTES_MAX, Reason};
use crate::kubernetes::conditions::cut;
use publication_protocol::driver::Report;
use publication_protocol::driver::diagnose::{Stuck, StuckCause};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::identity::ServerUuid;

/// What an unknown or blocked class rests on, else why the statement does not progress, or what a rebuild must do first.
pub(crate) fn cause(report: &Report) -> Option<&'static str> {
    let of_rebuild =
        || report.findings.first()?.cause.filter(|it| FindingCause::IN_STATUS.contains(it)).map(Into::into);
    let stuck = stuck_cause(report).map(StuckCause::as_str);
    report.class.and_then(Classification::cause).or(stuck).or_else(of_rebuild)
}

fn stuck_cause(report: &Report) -> Option<&StuckCause> {
    report.stuck.as_ref().and_then(Stuck::cause)
}

/// Reason and message of the conditions, where no error has one.
pub(crate) fn reason(report: &Report) -> Option<(Reason, String)> {
    let stuck = report.stuck.as_ref()?;
    let inventory = report.stored.as_ref().map(|stored| &stored.record.payload.inventory);
    Some((stuck_cause(report)?.into(), inventory.map_or_else(|| stuck.message(), |it| stuck.message_in(it))))
}

/// One replica's part.
pub(crate) fn line(report: &Report, server: &ServerUuid) -> Option<String> {
    let waited = report.stuck.as_ref()?.of(server)?;
    Some(cut(&waited.line(), MESSAGE_BYTES_MAX))
}
