//! Secrets and CAs, read by GET when needed, never listed, watched or kept.

use super::discovery;
use crate::api::{CaRefKind, PublicationCluster};
use crate::clickhouse::{
    ClientCertificate, Connection, ConnectionError, ConnectionSpec, Endpoint, Timeouts, TlsError, TlsMaterial,
};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{Api, Client, ResourceExt};
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::Deadlines;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeMap;
use std::time::Duration;
use tracing::instrument::WithSubscriber;
use tracing::subscriber::NoSubscriber;

/// Who reads Secrets and CAs, and what to tell when that is not allowed.
#[derive(Clone, Copy)]
struct Reader<'a> {
    client: &'a Client,
    namespace: &'a str,
    denied: &'static str,
}

/// Whose rights read a Secret.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Asker {
    Operator,
    /// Whoever runs a command.
    Caller,
}

const CHECK_USER: &str = "access.checkUser.secretRef";
const OPERATOR_DENIED: &str = "the operator's role does not allow it (chart value secrets.namespaces)";
const CALLER_DENIED: &str =
    "your kubeconfig does not allow it; ask the platform, or let them run the command";

/// Makes the connection of one pass, from what the platform listed and nothing else.
pub(crate) async fn connect(client: &Client, cluster: &PublicationCluster) -> Result<Connection, Finding> {
    Ok(connect_as(client, cluster, OPERATOR_DENIED, discovery::known(cluster)).await?.0)
}

/// The same, to the replicas that the servers list now. Under `discovery` it has the row of each endpoint.
pub(crate) async fn connect_afresh(
    client: &Client,
    cluster: &PublicationCluster,
) -> Result<(Connection, Vec<ClusterRow>), Finding> {
    connect_as(client, cluster, OPERATOR_DENIED, Vec::new()).await
}

/// The same with the rights of whoever runs a command.
pub(crate) async fn connect_as_caller(
    client: &Client,
    cluster: &PublicationCluster,
) -> Result<Connection, Finding> {
    Ok(connect_as(client, cluster, CALLER_DENIED, Vec::new()).await?.0)
}

/// The ClickHouse user, with the rights of whoever runs a command.
pub(crate) async fn user_as_caller(client: &Client, cluster: &PublicationCluster) -> Result<String, Finding> {
    let namespace = cluster.namespace().unwrap_or_default();
    let reader = Reader { client, namespace: &namespace, denied: CALLER_DENIED };
    let secret = reader.secret(&cluster.spec.auth.secret_ref.name, "auth.secretRef").await?;
    text(&secret, "username", "auth.secretRef")
}

/// The user and the password in a Secret that this field of the cluster names.
pub(crate) async fn login_as_caller(
    client: &Client,
    cluster: &PublicationCluster,
    secret: &str,
    field: &str,
) -> Result<(String, String), Finding> {
    let namespace = cluster.namespace().unwrap_or_default();
    Reader { client, namespace: &namespace, denied: CALLER_DENIED }.login(secret, field).await
}

/// The name of a `checkUser`, with the rights of whoever runs a command.
pub(crate) async fn check_user_as_caller(
    client: &Client,
    cluster: &PublicationCluster,
    secret: &str,
) -> Result<String, Finding> {
    Ok(login_as_caller(client, cluster, secret, CHECK_USER).await?.0)
}

/// a connection as the user of this Secret, who must not be the operator's.
pub(crate) async fn connect_check_user(
    client: &Client,
    cluster: &PublicationCluster,
    secret: &str,
    asker: Asker,
) -> Result<Connection, Finding> {
    let why = "SQL checks need a user that can only read";
    connect_other(client, cluster, (secret, asker), (Rule::R3, CHECK_USER, why)).await
}

/// Y-1: the same for the user that copies rows.
pub(crate) async fn connect_rebuild_user(
    client: &Client,
    cluster: &PublicationCluster,
    secret: &str,
    asker: Asker,
) -> Result<Connection, Finding> {
    let why = "an author's defaults must not run with its rights, so create another";
    connect_other(client, cluster, (secret, asker), (Rule::Y1, "access.rebuildUser.secretRef", why)).await
}

async fn connect_other(
    client: &Client,
    cluster: &PublicationCluster,
    (secret, asker): (&str, Asker),
    (rule, field, why): (Rule, &str, &str),
) -> Result<Connection, Finding> {
    let namespace = cluster.namespace().unwrap_or_default();
    let denied = match asker {
        Asker::Operator => OPERATOR_DENIED,
        Asker::Caller => CALLER_DENIED,
    };
    let reader = Reader { client, namespace: &namespace, denied };
    let login = reader.login(secret, field).await?;
    if login.0 == reader.login(&cluster.spec.auth.secret_ref.name, "auth.secretRef").await?.0 {
        let message = format!("{field}: is the operator's own user; {why}");
        return Err(rule.blocks(ErrorCode::CredentialsInvalid, message));
    }
    Ok(connect_with(reader, cluster, login, discovery::known(cluster)).await?.0)
}

async fn connect_as(
    client: &Client,
    cluster: &PublicationCluster,
    denied: &'static str,
    known: Vec<ClusterRow>,
) -> Result<(Connection, Vec<ClusterRow>), Finding> {
    let namespace = cluster.namespace().unwrap_or_default();
    let reader = Reader { client, namespace: &namespace, denied };
    let login = reader.login(&cluster.spec.auth.secret_ref.name, "auth.secretRef").await?;
    connect_with(reader, cluster, login, known).await
}

/// Discovers the replicas if none are `known`.
async fn connect_with(
    reader: Reader<'_>,
    cluster: &PublicationCluster,
    (user, password): (String, String),
    known: Vec<ClusterRow>,
) -> Result<(Connection, Vec<ClusterRow>), Finding> {
    let spec = &cluster.spec;
    let mut tls = TlsMaterial::default();
    if let Some(refs) = &spec.tls {
        if let Some(ca) = &refs.ca_ref {
            tls.ca_pem = Some(reader.authority(ca.kind, &ca.name, &ca.key).await?);
        }
        if let Some(pair) = &refs.client_certificate_ref {
            let field = "tls.clientCertificateRef";
            let pair = reader.secret(&pair.name, field).await?;
            let chain_pem = bytes(&pair, "tls.crt", field)?;
            tls.client = Some(ClientCertificate { chain_pem, key_pem: bytes(&pair, "tls.key", field)? });
        }
    }
    let open = |endpoints: Vec<Endpoint>| {
        let send_deadline = Duration::from_millis(deadlines(cluster).send_deadline_ms());
        Connection::new(ConnectionSpec {
            endpoints,
            user: user.clone(),
            password: password.clone(),
            tls: tls.clone(),
            timeouts: Timeouts::with_send_deadline(send_deadline),
            cluster: spec.cluster_name.clone(),
            control_database: spec.control_database.clone(),
            known_servers: BTreeMap::new(),
        })
        .map(|it| it.accepting_internal_replication_off(cluster.spec.accept.internal_replication_off))
        .map_err(|error| refused(&error))
    };
    let rows = match &cluster.spec.discovery {
        Some(asked) if known.is_empty() => discovery::discover(cluster, asked, open).await?,
        Some(_) => known,
        None => Vec::new(),
    };
    Ok((open(discovery::endpoints(cluster, &rows)?)?, rows))
}

/// The field of the spec that a connection cannot be made from.
fn refused(error: &ConnectionError) -> Finding {
    let (code, field) = match error {
        ConnectionError::NoEndpoints | ConnectionError::DuplicateEndpoint => {
            (ErrorCode::SpecInvalid, "members")
        }
        ConnectionError::Credentials => (ErrorCode::CredentialsInvalid, "auth.secretRef"),
        ConnectionError::Tls(TlsError::Ca) => (ErrorCode::CredentialsInvalid, "tls.caRef"),
        ConnectionError::Tls(TlsError::ClientCertificate) => {
            (ErrorCode::CredentialsInvalid, "tls.clientCertificateRef")
        }
        ConnectionError::Tls(TlsError::Provider) => (ErrorCode::CredentialsInvalid, "tls"),
    };
    Rule::Api.blocks(code, format!("{field}: {error}"))
}

/// M: the cluster's deadlines.
pub(crate) fn deadlines(cluster: &PublicationCluster) -> Deadlines {
    let seconds = u64::try_from(cluster.spec.statement_timeout_seconds).unwrap_or(180);
    Deadlines { statement_timeout_ms: seconds * 1000 }
}

/// The client logs an answer that does not decode, and it may be a Secret's.
async fn quietly<F: Future>(call: F) -> F::Output {
    call.with_subscriber(NoSubscriber::new()).await
}

impl Reader<'_> {
    /// User and password.
    async fn login(&self, name: &str, field: &str) -> Result<(String, String), Finding> {
        let secret = self.secret(name, field).await?;
        Ok((text(&secret, "username", field)?, text(&secret, "password", field)?))
    }

    async fn secret(&self, name: &str, field: &str) -> Result<BTreeMap<String, ByteString>, Finding> {
        let api: Api<Secret> = Api::namespaced(self.client.clone(), self.namespace);
        let found =
            quietly(api.get_opt(name)).await.map_err(|e| self.unreadable(&e, "Secret", name, field))?;
        let found = found.ok_or_else(|| self.missing("Secret", name, field))?;
        Ok(found.data.unwrap_or_default())
    }

    async fn authority(&self, kind: CaRefKind, name: &str, key: &str) -> Result<Vec<u8>, Finding> {
        const FIELD: &str = "tls.caRef";
        match kind {
            CaRefKind::Secret => bytes(&self.secret(name, FIELD).await?, key, FIELD),
            CaRefKind::ConfigMap => {
                let api: Api<ConfigMap> = Api::namespaced(self.client.clone(), self.namespace);
                let found = quietly(api.get_opt(name)).await;
                let found = found.map_err(|e| self.unreadable(&e, "ConfigMap", name, FIELD))?;
                let found = found.ok_or_else(|| self.missing("ConfigMap", name, FIELD))?;
                let pem = found.data.unwrap_or_default().remove(key).ok_or_else(|| no_key(key, FIELD))?;
                Ok(pem.into_bytes())
            }
        }
    }

    fn missing(&self, kind: &str, name: &str, field: &str) -> Finding {
        let message = format!("{field}: {kind} {}/{name} does not exist; create it", self.namespace);
        Rule::Api.blocks(ErrorCode::ReferenceNotFound, message)
    }

    fn unreadable(&self, error: &kube::Error, kind: &str, name: &str, field: &str) -> Finding {
        let message = format!("{field}: {kind} {}/{name} cannot be read", self.namespace);
        match error {
            kube::Error::Api(status) if status.code == 403 => {
                Rule::Api.blocks(ErrorCode::ReferenceDenied, format!("{message}; {}", self.denied))
            }
            _ => Rule::Api.waits(ErrorCode::ReferenceNotFound, message),
        }
    }
}

fn bytes(data: &BTreeMap<String, ByteString>, key: &str, field: &str) -> Result<Vec<u8>, Finding> {
    data.get(key).map(|value| value.0.clone()).ok_or_else(|| no_key(key, field))
}

fn text(data: &BTreeMap<String, ByteString>, key: &str, field: &str) -> Result<String, Finding> {
    let malformed = || {
        let message =
            format!("{field}: the key {key} is not text; store it as UTF-8 without control characters");
        Rule::Api.blocks(ErrorCode::CredentialsInvalid, message)
    };
    let value = String::from_utf8(bytes(data, key, field)?).map_err(|_| malformed())?;
    if value.chars().any(char::is_control) { Err(malformed()) } else { Ok(value) }
}

fn no_key(key: &str, field: &str) -> Finding {
    Rule::Api.blocks(ErrorCode::CredentialsInvalid, format!("{field}: the key {key} is missing; add it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said<T>(result: Result<T, Finding>) -> Result<(), String> {
        result.map(|_| ()).map_err(|finding| format!("{} {}", finding.code, finding.message))
    }

    #[test]
    fn a_secret_needs_its_keys_as_text() {
        let data = |value: &[u8]| BTreeMap::from([("password".to_owned(), ByteString(value.to_vec()))]);
        let password = |value: &[u8]| said(text(&data(value), "password", "auth.secretRef"));
        for fine in ["a@^b/", "пароль", " space ", ""] {
            assert_eq!(password(fine.as_bytes()), Ok(()), "{fine}");
        }
        let not_text = "CREDENTIALS_INVALID auth.secretRef: the key password is not text; store it as UTF-8 without control characters";
        for binary in [&b"\xff\xfe\x00"[..], b"a\0b", b"from echo\n", b"\x7f"] {
            assert_eq!(password(binary), Err(not_text.to_owned()), "{binary:?}");
        }
        assert_eq!(
            said(text(&data(b"x"), "username", "auth.secretRef")),
            Err("CREDENTIALS_INVALID auth.secretRef: the key username is missing; add it".to_owned())
        );
        assert_eq!(
            said(bytes(&BTreeMap::new(), "tls.key", "tls.clientCertificateRef")),
            Err("CREDENTIALS_INVALID tls.clientCertificateRef: the key tls.key is missing; add it".to_owned())
        );
    }

    #[test]
    fn what_a_connection_cannot_be_made_from_is_named_by_its_field() {
        let inputs = [
            (ConnectionError::NoEndpoints, "SPEC_INVALID members: there are no endpoints"),
            (ConnectionError::DuplicateEndpoint, "SPEC_INVALID members: an endpoint is listed twice"),
            (
                ConnectionError::Credentials,
                "CREDENTIALS_INVALID auth.secretRef: the user name contains a colon, so user and password must be printable ASCII; rename the user",
            ),
            (
                ConnectionError::Tls(TlsError::Ca),
                "CREDENTIALS_INVALID tls.caRef: the bundle has no usable PEM certificate; store the CA certificates as PEM",
            ),
            (
                ConnectionError::Tls(TlsError::ClientCertificate),
                "CREDENTIALS_INVALID tls.clientCertificateRef: the certificate and key are not a matching PEM pair; store the chain and its key as PEM",
            ),
            (ConnectionError::Tls(TlsError::Provider), "CREDENTIALS_INVALID tls: TLS cannot be set up"),
        ];
        for (error, words) in inputs {
            assert_eq!(said::<()>(Err(refused(&error))), Err(words.to_owned()));
        }
    }
}
