//! The calls that the machine asks for, and their results.

use super::{Progress, Publication, Report};
use crate::authority::control_table::ControlTableFact;
use crate::authority::read::AuthorityRead;
use crate::authority::{Mutation, MutationAnswer};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::QueueRow;
use crate::record::VersionedRow;
use crate::types::finding::Finding;
use crate::types::identity::{CorrelationToken, RootId, ServerUuid};

/// The next call. [`super::ClusterPort`] and [`crate::driver::ports::ControlTable`] describe what each one does.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Call {
    /// [`super::ClusterPort::find_tables`].
    FindTables(TableSearch),
    /// [`super::ClusterPort::probe_control_tables`].
    ProbeControlTables,
    /// [`super::ClusterPort::save_root`].
    SaveRoot(Progress, Finding),
    /// [`super::ClusterPort::create`].
    Create(ServerUuid, RootId, CorrelationToken),
    /// [`super::ClusterPort::scan_creates`].
    ScanCreates,
    /// [`super::ClusterPort::scan_entry`].
    ScanEntry(CorrelationToken),
    /// [`super::ClusterPort::scan_all`].
    ScanAll,
    /// [`super::ClusterPort::pause`].
    Pause(u64),
    /// [`super::ClusterPort::list_publications`].
    ListPublications,
    /// [`super::ClusterPort::fail_publication`].
    FailPublication(String, Finding),
    /// [`crate::driver::ports::ControlTable::read_all`].
    ReadRow(String),
    /// [`crate::driver::ports::ControlTable::mutate`].
    Mutate(ServerUuid, Mutation),
    /// [`crate::driver::ports::ControlTable::read_exact`].
    ReadExact(ServerUuid, String),
    /// The pass is over.
    Finish(Box<Report>),
}

/// The result of the last call.
#[derive(Debug, Clone)]
pub enum Input {
    /// Starts the pass.
    Begin,
    /// Answers [`Call::FindTables`].
    Tables(TablesFound),
    /// Answers [`Call::ProbeControlTables`].
    ControlTables(Vec<ControlTableFact>),
    /// Answers [`Call::SaveRoot`] and [`Call::FailPublication`]: whether the API server acknowledged the write.
    StatusWritten(bool),
    /// Answers [`Call::Create`].
    Sent(CreateOutcome),
    /// Answers the three scans.
    Queue(Result<Vec<QueueRow>, ReadFailure>),
    /// Answers [`Call::Pause`].
    Paused,
    /// Answers [`Call::ListPublications`].
    Publications(Option<Vec<Publication>>),
    /// Answers [`Call::ReadRow`].
    Row(AuthorityRead),
    /// Answers [`Call::Mutate`].
    Mutated(MutationAnswer),
    /// Answers [`Call::ReadExact`].
    Exact(Option<(ServerUuid, Option<VersionedRow>)>),
}

/// Tables to look for in one database, whatever their engine.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TableSearch {
    pub database: String,
    /// Exact table names.
    pub names: Vec<String>,
    /// Targets whose retired tables count too.
    pub retired_of: Vec<String>,
}

/// The table names on each replica, or the endpoint that gave no answer.
pub type TablesFound = Result<Vec<(ServerUuid, Vec<String>)>, (String, ReadFailure)>;

/// What the transport knows about a CREATE. Only the DDL queue and the catalogs prove that it ran.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CreateOutcome {
    /// The server answered, with this error code if the answer was an exception.
    Answered(Option<u32>),
    /// No answer arrived.
    Unknown,
    /// No byte was written.
    NotSent,
    /// C-4: the transport did not call exactly once.
    OneShotViolation,
}
