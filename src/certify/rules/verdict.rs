//! The result of one feature, and of a whole run.

use super::feature::Feature;
use crate::author::{ELSEWHERE, Error};
use crate::clickhouse::transport::error::ServerError;
use publication_protocol::types::server_error::{ACCESS_DENIED, READONLY, SETTING_CONSTRAINT_VIOLATION};
use serde::Serialize;
use std::fmt;

/// A step gives the verdict with which it ends its feature. A feature whose steps all succeed has passed.
pub(crate) type Step<T = ()> = Result<T, Verdict>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, strum::Display)]
#[serde(tag = "result")]
pub(crate) enum Verdict {
    Passed,
    /// The cluster or the login is not set up for the feature.
    Skipped {
        reason: String,
    },
    Failed {
        differences: Vec<Difference>,
    },
    CouldNotTell {
        reason: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Difference {
    /// It is absent if the difference is in the operator's status, whose message names the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    pub expected: String,
    pub found: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let on = self.server.as_ref().map(|server| format!("on {server}: ")).unwrap_or_default();
        write!(f, "{on}expected {}, found {}", self.expected, self.found)
    }
}

impl Verdict {
    pub(crate) fn skipped(reason: impl Into<String>) -> Self {
        Self::Skipped { reason: reason.into() }
    }

    pub(crate) fn unknown(reason: impl Into<String>) -> Self {
        Self::CouldNotTell { reason: reason.into() }
    }

    pub(crate) fn failed(expected: impl Into<String>, found: impl Into<String>) -> Self {
        let difference = Difference { server: None, expected: expected.into(), found: found.into() };
        Self::Failed { differences: vec![difference] }
    }

    pub(crate) fn unless_any(differences: Vec<Difference>) -> Step {
        if differences.is_empty() { Ok(()) } else { Err(Self::Failed { differences }) }
    }

    /// One line for each reason or difference.
    pub(crate) fn details(&self) -> Vec<String> {
        match self {
            Self::Passed => Vec::new(),
            Self::Skipped { reason } | Self::CouldNotTell { reason } => vec![reason.clone()],
            Self::Failed { differences } => differences.iter().map(Difference::to_string).collect(),
        }
    }
}

/// The code of ClickHouse's error, if it is one.
pub(crate) fn code(error: &Error) -> Option<u32> {
    match error {
        Error::Refused(why) | Error::Unavailable(why) => ServerError::find(why).map(|it| it.code),
        Error::Elsewhere => None,
    }
}

/// One of the command's own statements has failed, perhaps by the login's profile. That says nothing about the feature.
impl From<Error> for Verdict {
    fn from(error: Error) -> Self {
        let is_forbidden =
            matches!(code(&error), Some(ACCESS_DENIED | READONLY | SETTING_CONSTRAINT_VIOLATION));
        match error {
            Error::Refused(why) if is_forbidden => {
                Self::skipped(format!("your login may not do this: {why}"))
            }
            Error::Refused(why) | Error::Unavailable(why) => Self::unknown(why),
            Error::Elsewhere => Self::unknown(ELSEWHERE),
        }
    }
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Tried {
    pub feature: Feature,
    #[serde(flatten)]
    pub verdict: Verdict,
    pub seconds: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) enum Conclusion {
    Passed,
    Failed,
    CouldNotTell,
}

impl Conclusion {
    /// A failure outweighs what could not be told. A run that has published nothing, or has left something behind, does not pass.
    pub(crate) fn of(results: &[Tried], is_clean: bool) -> Self {
        let any = |is: fn(&Tried) -> bool| results.iter().any(is);
        let has_published = any(|it| it.verdict == Verdict::Passed && !it.feature.is_a_refusal());
        if any(|it| matches!(it.verdict, Verdict::Failed { .. })) {
            Self::Failed
        } else if has_published && is_clean && !any(|it| matches!(it.verdict, Verdict::CouldNotTell { .. })) {
            Self::Passed
        } else {
            Self::CouldNotTell
        }
    }

    pub(crate) fn exit_code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Failed => 1,
            Self::CouldNotTell => 3,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clean_run_with_a_publication_and_no_doubt_gives_0() {
        let (passed, skipped) = (Verdict::Passed, Verdict::skipped("x"));
        let (failed, unknown) = (Verdict::failed("a", "b"), Verdict::unknown("x"));
        for (first, check, is_clean, code) in [
            (&passed, &skipped, true, 0),
            (&passed, &passed, false, 3),
            (&skipped, &passed, true, 3),
            (&passed, &unknown, true, 3),
            (&unknown, &failed, false, 1),
        ] {
            let results = [(Feature::First, first), (Feature::Check, check)]
                .map(|(feature, verdict)| Tried { feature, verdict: verdict.clone(), seconds: 0 });
            assert_eq!(Conclusion::of(&results, is_clean).exit_code(), code, "{results:?}");
        }
    }
}
