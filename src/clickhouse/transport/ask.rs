//! One inner SELECT, asked of replicas in either scope.

use crate::clickhouse::rows::{Attributed, Read};
use crate::clickhouse::sql::{Inner, Sql};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::{RowOwned, RowRead};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;

/// Where to ask.
#[derive(Clone, Copy)]
pub(in crate::clickhouse) enum From<'a> {
    /// One server, about itself.
    Server(&'a Endpoint, &'a ServerUuid),
    /// One server, about every replica of this cluster.
    Cluster(&'a Endpoint, &'a str),
}

impl From<'_> {
    fn sql(&self, inner: &Inner) -> Sql {
        match self {
            Self::Server(..) => inner.here(),
            Self::Cluster(_, cluster) => inner.everywhere(cluster),
        }
    }

    /// The rows; in [`From::Server`] all of them must be that server's.
    pub(in crate::clickhouse) async fn rows<T>(
        self,
        connection: &Connection,
        inner: &Inner,
    ) -> Result<Vec<T>, ReadFailure>
    where
        T: RowOwned + RowRead + Read + Attributed,
    {
        let (Self::Server(endpoint, _) | Self::Cluster(endpoint, _)) = self;
        let rows: Vec<T> = connection.read_any(endpoint, &self.sql(inner)).await?;
        if let Self::Server(_, server) = self {
            let foreign = |row: &T| ServerUuid::parse(row.server()).as_ref() != Some(server);
            if rows.iter().any(foreign) {
                return Err(ReadFailure::WrongServer);
            }
        }
        Ok(rows)
    }
}
