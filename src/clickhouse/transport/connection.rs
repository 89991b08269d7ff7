//! One pass's connection to a cluster: endpoints, credentials, TLS, deadlines, and which server each endpoint reached.

use super::batch::Batches;
use super::tls::{TlsError, TlsMaterial, client_config};
use super::wire::Gate;
use super::{Endpoint, Headers, OneShot, Timeouts, Transport};
use crate::clickhouse::rows::{Attributed, Read};
use crate::clickhouse::sql::Sql;
use crate::clickhouse::{rows, sql};
use base64::Engine as _;
use clickhouse::{RowOwned, RowRead};
use futures::future::join_all;
use publication_protocol::authority::refusal::ErrorResponse;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{ClusterRow, accept_internal_replication_off};
use publication_protocol::rebuild::candidate::redesign::clue::Clue;
use publication_protocol::types::canonical::{Canonical, Digest};
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// What a connection is made from: a Secret, a CA, a PublicationCluster.
#[derive(Clone)]
pub struct ConnectionSpec {
    /// One for each replica.
    pub endpoints: Vec<Endpoint>,
    /// Any characters but control characters.
    pub user: String,
    /// Any characters.
    pub password: String,
    /// For https endpoints.
    pub tls: TlsMaterial,
    /// Deadlines.
    pub timeouts: Timeouts,
    /// Cluster name in `system.clusters`.
    pub cluster: String,
    /// Database of the control table.
    pub control_database: String,
    /// Servers that endpoints are known to reach, by label; may be empty (B-2).
    pub known_servers: BTreeMap<String, ServerUuid>,
}

impl fmt::Debug for ConnectionSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionSpec").field("endpoints", &self.endpoints).finish_non_exhaustive()
    }
}

/// Why no connection can be made from a spec. `CREDENTIALS_INVALID`, except for the endpoints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ConnectionError {
    /// There are none.
    #[error("there are no endpoints")]
    NoEndpoints,
    /// One endpoint is listed twice.
    #[error("an endpoint is listed twice")]
    DuplicateEndpoint,
    /// They fit neither way of HTTP authentication.
    #[error("the user name contains a colon, so user and password must be printable ASCII; rename the user")]
    Credentials,
    /// The platform's TLS material.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Cheap to build: made anew for each pass, so that rotated secrets take effect.
pub struct Connection {
    transport: Transport,
    endpoints: Vec<Endpoint>,
    cluster: String,
    control_database: String,
    servers: Mutex<BTreeMap<String, ServerUuid>>,
    internal_replication_off: bool,
    /// A digest of all that decides how a read is sent, and as whom.
    login: Digest,
    shares_reads: bool,
    pub(in crate::clickhouse) batches: Batches,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("endpoints", &self.endpoints).finish_non_exhaustive()
    }
}

impl Connection {
    /// Checks the spec; connects to nothing.
    pub fn new(spec: ConnectionSpec) -> Result<Self, ConnectionError> {
        let ConnectionSpec {
            endpoints,
            user,
            password,
            tls,
            timeouts,
            cluster,
            control_database,
            known_servers,
        } = spec;
        if endpoints.is_empty() {
            return Err(ConnectionError::NoEndpoints);
        }
        let repeated = |at: usize| endpoints[..at].iter().any(|e| e.label() == endpoints[at].label());
        if (1..endpoints.len()).any(repeated) {
            return Err(ConnectionError::DuplicateEndpoint);
        }
        let listed = |label: &String| endpoints.iter().any(|endpoint| endpoint.label() == label);
        let known_servers = known_servers.into_iter().filter(|(label, _)| listed(label)).collect();
        let headers = authentication(&user, &password).ok_or(ConnectionError::Credentials)?;
        let login = Canonical::new("login")
            .text(&user)
            .text(&password)
            .bytes(tls.ca_pem.as_deref().unwrap_or_default())
            .bytes(tls.client.as_ref().map_or(&[], |client| &client.chain_pem))
            .text(&format!("{timeouts:?}"))
            .digest();
        let transport = Transport::new(client_config(&tls)?, headers, timeouts);
        Ok(Self {
            transport,
            endpoints,
            cluster,
            control_database,
            servers: Mutex::new(known_servers),
            internal_replication_off: false,
            login,
            shares_reads: false,
            batches: Batches::default(),
        })
    }

    /// With the platform's `accept.internalReplicationOff` (P-7).
    pub(crate) fn accepting_internal_replication_off(self, accepted: bool) -> Self {
        Self { internal_replication_off: accepted, ..self }
    }

    /// Applies that to a server's view of the cluster, before anything judges it.
    pub(in crate::clickhouse) fn accept(&self, view: &mut [ClusterRow]) {
        if self.internal_replication_off {
            accept_internal_replication_off(view);
        }
    }

    /// Lets reads use the connections of earlier reads, and the requests of other passes (B-13). Not for a probe, which must
    /// notice an endpoint that reaches a different server on each connection (B-2).
    pub(crate) fn for_a_pass(mut self) -> Self {
        self.transport.reuse_connections();
        Self { shares_reads: true, ..self }
    }

    /// Connections with the same value share their reads.
    pub(super) fn shared_login(&self) -> Option<Digest> {
        self.shares_reads.then_some(self.login)
    }

    pub(super) fn needs_plain_answers(&self, endpoint: &Endpoint) -> bool {
        !self.transport.plain_answers.pins(endpoint).is_empty()
    }

    /// Notes what a read of its own would have shown of the endpoint.
    pub(super) fn learn_from_shared_read(
        &self,
        endpoint: &Endpoint,
        server: &ServerUuid,
        needs_plain_answers: bool,
    ) -> Result<(), ReadFailure> {
        if needs_plain_answers {
            self.transport.plain_answers.note(endpoint);
        }
        self.reached(endpoint, server)
    }

    /// One for each replica, in the order of the spec.
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.endpoints
    }

    /// Cluster name in `system.clusters`.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Database of the control table.
    pub fn control_database(&self) -> &str {
        &self.control_database
    }

    /// Deadlines.
    pub fn timeouts(&self) -> &Timeouts {
        self.transport.timeouts()
    }

    /// Servers reached so far, by endpoint label.
    pub fn servers(&self) -> BTreeMap<String, ServerUuid> {
        self.servers.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Reads every endpoint at once. Returns the answers, and the label and failure of each endpoint that gave none.
    pub(in crate::clickhouse) async fn at_each<'a, T, F>(
        &'a self,
        read: impl Fn(&'a Endpoint) -> F,
    ) -> (Vec<T>, Vec<(String, ReadFailure)>)
    where
        F: Future<Output = Result<T, ReadFailure>>,
    {
        let (mut answers, mut failures) = (Vec::new(), Vec::new());
        for (endpoint, found) in self.endpoints.iter().zip(join_all(self.endpoints.iter().map(read)).await) {
            match found {
                Ok(answer) => answers.push(answer),
                Err(failure) => failures.push((endpoint.label().to_owned(), failure)),
            }
        }
        (answers, failures)
    }

    /// A read of a statement that always gives at least one row, and every row by the endpoint's own server.
    pub(in crate::clickhouse) async fn read<T>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
    ) -> Result<(ServerUuid, Vec<T>), ReadFailure>
    where
        T: RowOwned + RowRead + Read + Attributed,
    {
        let rows: Vec<T> = self.read_any(endpoint, sql).await?;
        let first = rows.first().ok_or(ReadFailure::Malformed)?.server();
        if rows.iter().any(|row| row.server() != first) {
            return Err(ReadFailure::WrongServer);
        }
        Ok((self.answered_by(endpoint, first)?, rows))
    }

    /// Checks the text by which an answer names its server (B-2, B-11).
    pub(in crate::clickhouse) fn answered_by(
        &self,
        endpoint: &Endpoint,
        named: &str,
    ) -> Result<ServerUuid, ReadFailure> {
        if named == sql::SETTINGS_DROPPED {
            return Err(ReadFailure::SETTINGS_DROPPED);
        }
        let server = ServerUuid::parse(named).ok_or(ReadFailure::Malformed)?;
        self.reached(endpoint, &server).map(|()| server)
    }

    /// A read whose answer may be too large to keep as it is. `C` gets each row as it arrives, and the caller attributes them.
    pub(in crate::clickhouse) async fn read_into<T, C>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
    ) -> Result<C, ReadFailure>
    where
        T: RowOwned + RowRead + Read,
        C: Default + Extend<T>,
    {
        self.transport.read::<T, C>(endpoint, sql).await
    }

    /// A read whose rows may be none or of several servers: the caller attributes them.
    pub(in crate::clickhouse) async fn read_any<T>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
    ) -> Result<Vec<T>, ReadFailure>
    where
        T: RowOwned + RowRead + Read,
    {
        self.transport.read::<T, Vec<T>>(endpoint, sql).await
    }

    /// The query of a check.
    pub(in crate::clickhouse) async fn read_long<T: RowOwned + RowRead + Read>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
        limits: super::long::QueryLimits,
        settings: Vec<(&'static str, String)>,
    ) -> Result<Vec<T>, ReadFailure> {
        self.transport.read_long(endpoint, sql, limits, settings).await
    }

    pub(in crate::clickhouse) async fn one_shot(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
        settings: Vec<(&str, String)>,
        deadline: Duration,
        gate: Option<Gate>,
    ) -> (OneShot, Option<ErrorResponse>) {
        self.transport.one_shot(endpoint, sql, settings, deadline, gate).await
    }

    pub(in crate::clickhouse) fn clue(&self) -> Option<Clue> {
        self.transport.clue.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Who answers at an endpoint.
    pub(in crate::clickhouse) async fn identify(
        &self,
        endpoint: &Endpoint,
    ) -> Result<(ServerUuid, String), ReadFailure> {
        let (server, rows) = self.read::<rows::IdentityRow>(endpoint, &sql::identity().here()).await?;
        match rows.as_slice() {
            [row] => Ok((server, row.version.clone())),
            _ => Err(ReadFailure::Malformed),
        }
    }

    /// The endpoint that reaches a server; asks all of them when it is not known yet.
    pub(in crate::clickhouse) async fn endpoint_of(&self, server: &ServerUuid) -> Option<&Endpoint> {
        if self.known_endpoint(server).is_none() {
            join_all(self.endpoints.iter().map(|endpoint| self.identify(endpoint))).await;
        }
        self.known_endpoint(server)
    }

    fn known_endpoint(&self, server: &ServerUuid) -> Option<&Endpoint> {
        let servers = self.servers();
        self.endpoints.iter().find(|endpoint| servers.get(endpoint.label()) == Some(server))
    }

    /// An endpoint reaches one server, always the same, and no two endpoints the same one (B-2).
    fn reached(&self, endpoint: &Endpoint, server: &ServerUuid) -> Result<(), ReadFailure> {
        let mut servers = self.servers.lock().unwrap_or_else(PoisonError::into_inner);
        if servers.get(endpoint.label()).is_some_and(|known| known != server) {
            return Err(ReadFailure::WrongServer);
        }
        let at = |label: &String| self.endpoints.iter().position(|known| known.label() == label);
        let shared = servers.iter().find(|(label, other)| *label != endpoint.label() && *other == server);
        if let Some(at) = shared.and_then(|(label, _)| at(label)) {
            return Err(ReadFailure::SameServer(at));
        }
        servers.insert(endpoint.label().to_owned(), server.clone());
        Ok(())
    }
}

/// ClickHouse's own headers where user and password fit into a header as they are, else HTTP Basic, which takes any
/// password; none for a user name that Basic would cut at its colon.
fn authentication(user: &str, password: &str) -> Option<Headers> {
    let plain = |text: &str| {
        text.bytes().all(|b| (0x20..0x7f).contains(&b)) && text.trim() == text && !text.is_empty()
    };
    if plain(user) && plain(password) {
        let headers = [("X-ClickHouse-User", user), ("X-ClickHouse-Key", password)];
        return Some(Headers(headers.map(|(name, value)| (name, value.to_owned())).to_vec()));
    }
    if user.is_empty() || user.contains(':') {
        return None;
    }
    let encoded = base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}"));
    Some(Headers(vec![("Authorization", format!("Basic {encoded}"))]))
}
