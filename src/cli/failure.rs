//! These errors end a command before it has an answer.

use crate::presentation::text::causes;

pub(super) type Failure = Box<dyn std::error::Error>;

/// Why a command ends without an outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Stop {
    /// The same command would be refused again.
    Refused(String),
    /// A repeat may succeed.
    Unknown(String),
}

impl From<Failure> for Stop {
    fn from(error: Failure) -> Self {
        Self::Unknown(causes(error.as_ref()))
    }
}

impl From<Stop> for Failure {
    fn from((Stop::Refused(why) | Stop::Unknown(why)): Stop) -> Self {
        why.into()
    }
}

impl From<kube::Error> for Stop {
    fn from(error: kube::Error) -> Self {
        match &error {
            kube::Error::Api(status) if matches!(status.code, 400 | 403 | 404 | 413 | 422) => {
                Self::Refused(format!("the API server refused the request: {}", status.message))
            }
            _ => Self::Unknown(format!("the request to the API server failed: {}", causes(&error))),
        }
    }
}
