//! the SQL functions, workloads and row policies that some servers have and others lack.

use crate::clickhouse::Connection;
use crate::clickhouse::catalog::survey::Surveyor;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::parse::{Token, tokenize};
use publication_protocol::types::finding::Finding;

/// An object that is in no database.
pub(super) struct Global {
    pub(super) create: String,
    tokens: Vec<Token>,
}

impl Global {
    fn new(create: String) -> Self {
        Self { tokens: tokenize(&create).unwrap_or_default(), create }
    }

    pub(super) fn is_policy(&self) -> bool {
        self.create.starts_with("CREATE ROW POLICY")
    }

    /// The tokens of `CREATE KIND name`, or of `CREATE ROW POLICY name ON database.table`.
    fn head(&self) -> &[Token] {
        self.tokens.get(..if self.is_policy() { 8 } else { 3 }).unwrap_or(&self.tokens)
    }

    /// Whether this is `CREATE WORKLOAD name IN parent`, with that parent.
    fn is_child_of(&self, parent: &Self) -> bool {
        parent.create.starts_with("CREATE WORKLOAD") && self.tokens.get(4) == parent.tokens.get(2)
    }
}

/// Gives each object with a server that lacks it, in an order in which they can be created.
pub(super) async fn lacking(connection: &Connection) -> Result<Vec<(&str, Global)>, Finding> {
    let mut servers = Vec::new();
    for endpoint in connection.endpoints() {
        let creates = match (Surveyor { connection, endpoint }).globals().await {
            // A server without the operator's user counts as empty.
            Err(ReadFailure::Credentials) => Vec::new(),
            read => read.map_err(|failure| read_failure(endpoint.label(), failure))?,
        };
        servers.push((endpoint.label(), Vec::from_iter(creates.into_iter().map(Global::new))));
    }
    let mut found = Vec::new();
    for (server, own) in &servers {
        let mut missing: Vec<&Global> = Vec::new();
        for object in servers.iter().flat_map(|(_, objects)| objects) {
            if !own.iter().chain(missing.iter().copied()).any(|other| other.head() == object.head()) {
                missing.push(object);
            }
        }
        while let Some(at) =
            missing.iter().position(|object| !missing.iter().any(|other| object.is_child_of(other)))
        {
            found.push((*server, Global::new(missing.remove(at).create.clone())));
        }
    }
    Ok(found)
}
