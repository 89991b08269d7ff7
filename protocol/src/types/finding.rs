//! What stands against an operation, as a person is told it.

use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::risk::Risk;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// Longest message of a finding; what a status shows of it is shorter.
const MESSAGE_BYTES_MAX: usize = 4_096;

/// What a finding does to an admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Shown, and nothing is held back by it.
    Warn,
    /// It may pass by itself: looked at again with backoff.
    Wait,
    /// Somebody must change something.
    Block,
}

/// One reason why an operation is not admitted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Finding {
    /// Waits or blocks.
    pub severity: Severity,
    /// Public code.
    pub code: ErrorCode,
    /// The rule that is not met.
    pub rule: &'static str,
    /// What was found, on which replica. Names, numbers and codes only.
    pub message: String,
    /// What a person does, where the page of the code does not say it of this; see [`crate::types::remedies`].
    pub remedy: Option<&'static str>,
    /// What it is about, where its code and its rule do not say.
    pub cause: Option<FindingCause>,
    /// The risks that the author can accept in order to get past it.
    pub risks: BTreeSet<Risk>,
    /// What the operator retries, if the message ends by saying that it does. A command does not retry, and words that itself.
    pub retried: Option<Box<str>>,
}

impl Finding {
    /// Messages hold names that servers gave, and a name can be anything: they are kept in one bounded, printable line.
    pub fn new(severity: Severity, code: ErrorCode, rule: &'static str, message: impl Into<String>) -> Self {
        let message = printable(&message.into(), MESSAGE_BYTES_MAX);
        Self {
            severity,
            code,
            rule,
            message,
            remedy: None,
            cause: None,
            risks: BTreeSet::new(),
            retried: None,
        }
    }

    /// With what a person does about it. That replaces a cause, and the cause's remedy.
    pub fn remedied(self, remedy: impl Into<Option<&'static str>>) -> Self {
        Self { remedy: remedy.into(), cause: None, ..self }
    }

    /// With a cause and its remedy. Without a cause it stays as it is.
    pub(crate) fn because(self, cause: impl Into<Option<FindingCause>>) -> Self {
        let Some(cause) = cause.into() else { return self };
        Self { remedy: Some(cause.remedy()), cause: Some(cause), ..self }
    }

    /// Says that the operator tries again. A finding that `inspect` can return must say it in this way.
    pub(crate) fn retrying(self) -> Self {
        Self { message: format!("{}; retrying", self.message), retried: Some(self.message.into()), ..self }
    }

    /// With a risk that its message or its remedy offers.
    pub(crate) fn unless_accepted(mut self, risk: impl Into<Option<Risk>>) -> Self {
        self.risks.extend(risk.into());
        self
    }

    /// With the remedy, the cause and the risks of the finding that it retells.
    pub(crate) fn retelling(self, other: &Self) -> Self {
        Self { remedy: other.remedy, cause: other.cause, risks: other.risks.clone(), ..self }
    }

    /// A finding that somebody must act on.
    pub fn block(code: ErrorCode, rule: &'static str, message: impl Into<String>) -> Self {
        Self::new(Severity::Block, code, rule, message)
    }

    /// A finding that may pass by itself.
    pub fn wait(code: ErrorCode, rule: &'static str, message: impl Into<String>) -> Self {
        Self::new(Severity::Wait, code, rule, message)
    }

    /// A finding that holds nothing back.
    pub fn warn(code: ErrorCode, rule: &'static str, message: impl Into<String>) -> Self {
        Self::new(Severity::Warn, code, rule, message)
    }
}
