//! Findings as one text: what is found on several replicas names all of them, within a bound.

use super::conditions::{cut, joined};
use crate::api::{ClusterPublicationStatus, ErrorStatus, MESSAGE_BYTES_MAX, Outcome};
use publication_protocol::driver::End;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};

/// The first finding's code, with everything that was found under it. Whole messages only; what does not fit is counted.
pub(crate) fn told(findings: &[Finding], bytes_max: usize) -> Option<(ErrorCode, String)> {
    let first = findings.first()?;
    let mut messages: Vec<&str> = Vec::new();
    for finding in findings.iter().filter(|f| f.code == first.code) {
        if !messages.contains(&finding.message.as_str()) {
            messages.push(&finding.message);
        }
    }
    Some((first.code, joined(&messages, "; ", bytes_max)))
}

/// Whether the object says already what a pass found: this code, and that it has failed, or does not go on by itself.
pub(crate) fn is_said(old: &ClusterPublicationStatus, code: ErrorCode, end: End) -> bool {
    let outcome = match end {
        End::Failed => Some(Outcome::Failed),
        End::Stalled | End::Halted => Some(Outcome::Blocked),
        End::Waiting | End::Gone | End::Succeeded => old.outcome,
    };
    old.outcome == outcome && old.error.as_ref().is_some_and(|error| error.code == code.as_str())
}

/// What a person does about what [`told`] tells, where the code's page does not say it: as many remedies as fit, whole.
pub(crate) fn remedy(findings: &[Finding], bytes_max: usize) -> Option<String> {
    let first = findings.first()?;
    let mut text = first.remedy?.to_owned();
    // The remedy of a warning says that nothing has to be done, which is wrong beside an obstacle.
    let counts = |other: &&Finding| {
        other.code == first.code && (other.severity != Severity::Warn || first.severity == Severity::Warn)
    };
    let more = findings.iter().filter(counts).filter_map(|other| other.remedy);
    for remedy in more {
        if !text.contains(remedy) && text.len() + 1 + remedy.len() <= bytes_max {
            text.push(' ');
            text.push_str(remedy);
        }
    }
    Some(text)
}

/// A finding as `status.error`, with its message and its remedy cut to fit.
pub(crate) fn error_status(finding: &Finding) -> ErrorStatus {
    ErrorStatus {
        code: finding.code.as_str().to_owned(),
        rule: Some(finding.rule.to_owned()),
        message: cut(&finding.message, MESSAGE_BYTES_MAX),
        remedy: finding.remedy.map(|remedy| cut(remedy, MESSAGE_BYTES_MAX)),
        cause: finding.cause.map(|cause| <&str>::from(cause).to_owned()),
        risks: finding.risks.iter().map(ToString::to_string).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::observation::failure::ReadFailure;
    use publication_protocol::observation::unread::read_failures;
    use publication_protocol::types::risk::Risk;

    #[test]
    fn a_status_has_the_cause_and_the_risks_as_fields() {
        let mut finding = read_failures(&[("h1:8443".into(), ReadFailure::KeeperUnavailable)]).unwrap();
        finding.risks.extend([Risk::LostHistory, Risk::LostInserts]);
        let error = error_status(&finding);
        assert_eq!(error.cause.as_deref(), Some("KeeperOutage"));
        assert_eq!(error.risks, ["LostInserts", "LostHistory"]);
    }

    fn on(replica: u32) -> Finding {
        let message = format!("candidate: orders__pub_1 is missing on h{replica}:9000 (replica {replica})");
        Finding::block(ErrorCode::CandidateInvalid, "B-7", message)
    }

    // proves: B-7
    #[test]
    fn every_member_is_named_and_others_are_counted() {
        assert_eq!(told(&[], 256), None);
        let two = told(&[on(1), on(2), on(2)], 256).unwrap().1;
        assert!(two.contains("h1:9000 (replica 1)") && two.ends_with("h2:9000 (replica 2)"), "{two}");
        let many: Vec<Finding> = (1..=64).map(on).collect();
        let text = told(&many, 256).unwrap().1;
        assert!(text.len() <= 256 && text.ends_with("(replica 4); and 60 more"), "{text}");
    }

    /// A message may have 4 KiB: the count stays behind it.
    #[test]
    fn a_first_message_that_is_too_long_leaves_room_for_the_count() {
        let long =
            |n: u32| Finding::block(ErrorCode::CandidateInvalid, "B-7", format!("{n} {}", "x".repeat(900)));
        let text = told(&[long(1), long(2), long(3)], 256).unwrap().1;
        assert!(text.len() <= 256 && text.starts_with("1 x") && text.ends_with("…; and 2 more"), "{text}");
        let alone = told(&[long(1)], 256).unwrap().1;
        assert!(alone.len() <= 256 && alone.ends_with('…'), "{alone}");
    }

    /// Without one of its own, the first finding is left to its page.
    #[test]
    fn remedies_are_told_once_and_whole() {
        let say = |remedy: &'static str| on(1).remedied(remedy);
        assert_eq!(remedy(&[], 256), None);
        assert_eq!(remedy(&[on(1), say("Do this.")], 256), None);
        let several = [say("Do this."), on(2), say("Do this."), say("Do that.")];
        assert_eq!(remedy(&several, 256).as_deref(), Some("Do this. Do that."));
        assert_eq!(remedy(&several, 16).as_deref(), Some("Do this."));
    }

    /// Who watches for warnings hears when it stops, though the reason was told while it waited.
    // proves: F-3
    #[test]
    fn that_something_stops_is_news_though_its_reason_is_not() {
        let error = ErrorStatus { code: "OUTCOME_UNKNOWN".into(), ..Default::default() };
        let says =
            |outcome| ClusterPublicationStatus { outcome, error: Some(error.clone()), ..Default::default() };
        let is_said = |outcome, end| is_said(&says(outcome), ErrorCode::OutcomeUnknown, end);
        assert!(is_said(None, End::Waiting) && !is_said(None, End::Stalled) && !is_said(None, End::Failed));
        let blocked = Some(Outcome::Blocked);
        assert!(
            is_said(blocked, End::Stalled)
                && !is_said(blocked, End::Failed)
                && is_said(blocked, End::Waiting)
        );
    }

    /// Another code is another reason, with another page.
    #[test]
    fn only_one_code_is_told() {
        let other = Finding::wait(ErrorCode::CandidateNotConverged, "B-8", "queue_size = 1");
        let (code, text) = told(&[on(1), other], 256).unwrap();
        assert_eq!((code, text.contains("queue_size")), (ErrorCode::CandidateInvalid, false));
    }
}
