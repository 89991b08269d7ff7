//! Values that `-o json` and `-o yaml` keep for programs, and the plainer words that screens show for them.

use strum::{EnumMessage, EnumString, IntoStaticStr};

/// `serialize` is the released value, `message` the text on a screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumMessage, EnumString, IntoStaticStr)]
#[strum(const_into_str)]
pub(crate) enum Label {
    #[strum(serialize = "facade", message = "control table")]
    ControlTable,
    #[strum(serialize = "members among themselves", message = "replica connections")]
    ReplicaConnections,
    #[strum(serialize = "answers", message = "responds")]
    Responds,
    #[strum(serialize = "not a bound member", message = "not a replica in the Keeper record")]
    NotRecorded,
    #[strum(serialize = "not said", message = "not reported")]
    NotReported,
    #[strum(serialize = "no replicated table", message = "not a replicated table")]
    NotReplicated,
    #[strum(serialize = "desired", message = "new table")]
    NewTable,
    #[strum(serialize = "predecessor", message = "old table")]
    OldTable,
    #[strum(
        serialize = "desired, printed differently",
        message = "new table, definition printed differently"
    )]
    NewTableReprinted,
    #[strum(
        serialize = "predecessor, printed differently",
        message = "old table, definition printed differently"
    )]
    OldTableReprinted,
    #[strum(serialize = "never accounted for", message = "its result was never recorded")]
    NoResult,
}

impl From<Label> for String {
    fn from(label: Label) -> Self {
        label.into_str().to_owned()
    }
}

/// What a screen shows for a value of a report. A value that is not a [`Label`] is shown as it is.
pub(crate) fn shown(value: &str) -> &str {
    value.parse::<Label>().ok().and_then(|label| label.get_message()).unwrap_or(value)
}
