//! Talks to ClickHouse over HTTP(S). It implements the traits `ControlTable`, `Catalog` and `Ddl`, through which the protocol
//! reaches the servers.
//!
//! A [`Connection`] is built for each pass. Reads are bounded; mutations and distributed statements go over the
//! one-shot transport (C-4). Nothing here decides or keeps a server's text. Only reads are ever sent again: when a server
//! was running too many queries, or had closed an idle connection.

mod authority;
pub mod catalog;
mod control_table;
pub(crate) mod conversion;
pub(crate) mod ddl;
pub(crate) mod rebuild;
pub(crate) mod records;
pub(crate) mod requests;
pub mod rows;
pub mod scratch;
pub mod sql;
mod stack;
pub mod transport;
mod value_types;
pub(crate) mod workload;

pub use authority::Authority;
pub use catalog::ReplicaCatalog;
pub use catalog::processes::ReplicaProcesses;
pub use ddl::evidence::keeper::{KeeperQueue, Unproven};
pub use ddl::{BootstrapOutcome, DistributedDdl};
pub use transport::connection::{Connection, ConnectionError, ConnectionSpec};
pub use transport::permit::Clock;
pub use transport::tls::{ClientCertificate, TlsError, TlsMaterial};
pub use transport::{Answer, Endpoint, Timeouts};
