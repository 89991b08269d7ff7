//! TLS: own authority, client certificate, and failures that are known to have sent nothing.

use super::support::{PASSWORD, Script, Server, USER, answer, raw_row, server_uuid, spec};
use publication_operator::clickhouse::{
    Authority, BootstrapOutcome, ClientCertificate, Connection, ConnectionError, ConnectionSpec,
    DistributedDdl, TlsError, TlsMaterial,
};
use publication_protocol::authority::{Mutation, MutationOutcome, Now};
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Action, CorrelationToken, Random, RootId};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::sync::Arc;

struct Authorities {
    ca: CertifiedIssuer<'static, KeyPair>,
    /// Year in which what it issues ends.
    until: i32,
}

impl Authorities {
    fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        Self { ca, until: 4096 }
    }

    fn pem(&self) -> Vec<u8> {
        self.ca.pem().into_bytes()
    }

    fn issue(&self, name: &str) -> (rcgen::Certificate, KeyPair) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(self.until, 1, 1);
        (params.signed_by(&key, &self.ca).unwrap(), key)
    }

    fn acceptor(&self, name: &str, clients: Option<&Authorities>) -> tokio_rustls::TlsAcceptor {
        let (certificate, key) = self.issue(name);
        #[expect(
            deprecated,
            reason = "ring has no post-quantum key exchange, but builds far sooner than aws-lc"
        )]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap();
        let builder = match clients {
            None => builder.with_no_client_auth(),
            Some(clients) => {
                let mut roots = RootCertStore::empty();
                roots.add(clients.ca.der().clone()).unwrap();
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
                builder.with_client_cert_verifier(verifier.build().unwrap())
            }
        };
        let key = rustls_pki_types::PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let config = builder.with_single_cert(vec![certificate.der().clone()], key).unwrap();
        tokio_rustls::TlsAcceptor::from(Arc::new(config))
    }
}

fn tls_spec(port: u16, ca: &Authorities, client: Option<ClientCertificate>) -> ConnectionSpec {
    let tls = TlsMaterial { ca_pem: Some(ca.pem()), client };
    ConnectionSpec { tls, ..spec(&format!("https://127.0.0.1:{port}")) }
}

async fn bootstrap(spec: ConnectionSpec) -> BootstrapOutcome {
    let connection = Arc::new(Connection::new(spec).unwrap());
    let clock = Arc::new(|| Now { boot_ms: 0, wall_ms: 0 });
    let token = CorrelationToken::draw(Digest::of_bytes(b"o"), Action::Bootstrap, 0, &Random([3; 32]));
    DistributedDdl::new(connection, clock)
        .bootstrap(&server_uuid(), RootId::draw(&Random([1; 32])), &token)
        .await
}

fn success() -> Script {
    Script::KeepAlive(answer("200 OK", "", ""))
}

// proves: C-4
#[tokio::test]
async fn own_authority_is_trusted_and_no_other() {
    let (ours, other) = (Authorities::new(), Authorities::new());
    let server = Server::start_with(success(), Some(ours.acceptor("127.0.0.1", None))).await;
    assert_eq!(bootstrap(tls_spec(server.port, &ours, None)).await, BootstrapOutcome::Answered(None));
    assert_eq!(server.counts(), (1, 1));
    let received = server.received();
    assert!(received.contains(USER) && received.contains(PASSWORD));
    // Another authority, the public roots, another name: refused before a byte of the request is written.
    assert_eq!(bootstrap(tls_spec(server.port, &other, None)).await, BootstrapOutcome::NotSent);
    let public = spec(&format!("https://127.0.0.1:{}", server.port));
    assert_eq!(bootstrap(public).await, BootstrapOutcome::NotSent);
    let misnamed = Server::start_with(success(), Some(ours.acceptor("elsewhere", None))).await;
    assert_eq!(bootstrap(tls_spec(misnamed.port, &ours, None)).await, BootstrapOutcome::NotSent);
    assert_eq!(server.counts().1 + misnamed.counts().1, 1);
    // Plain HTTP on a TLS port, and the other way round.
    assert_ne!(
        bootstrap(spec(&format!("http://127.0.0.1:{}", server.port))).await,
        BootstrapOutcome::Answered(None)
    );
    let plain = Server::start(success()).await;
    assert_eq!(bootstrap(tls_spec(plain.port, &ours, None)).await, BootstrapOutcome::NotSent);
}

/// As `openssl req -x509` makes it: with `CA:TRUE`, and without a name for the host. It gives the PEM and its server.
async fn self_signed(until: i32) -> (Vec<u8>, Server) {
    let (mut params, key) = (CertificateParams::new(Vec::new()).unwrap(), KeyPair::generate().unwrap());
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(until, 1, 1);
    let certificate = params.self_signed(&key).unwrap();
    let key = rustls_pki_types::PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds far sooner than aws-lc")]
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    (certificate.pem().into_bytes(), Server::start_with(success(), Some(Arc::new(config).into())).await)
}

#[tokio::test]
async fn a_self_signed_server_is_trusted_while_its_own_certificate_is_listed_and_valid() {
    let ((own, server), (other, _), (old, expired)) =
        (self_signed(4096).await, self_signed(4096).await, self_signed(2001).await);
    for (pem, port, outcome) in [
        (own, server.port, BootstrapOutcome::Answered(None)),
        (other, server.port, BootstrapOutcome::NotSent),
        (old, expired.port, BootstrapOutcome::NotSent),
    ] {
        let tls = TlsMaterial { ca_pem: Some(pem), client: None };
        assert_eq!(
            bootstrap(ConnectionSpec { tls, ..spec(&format!("https://127.0.0.1:{port}")) }).await,
            outcome
        );
    }
}

// proves: B-2
#[tokio::test]
async fn a_read_says_what_is_wrong_with_tls() {
    let (ours, other) = (Authorities::new(), Authorities::new());
    let server = Server::start_with(success(), Some(ours.acceptor("127.0.0.1", None))).await;
    let misnamed = Server::start_with(success(), Some(ours.acceptor("elsewhere", None))).await;
    let strict = Server::start_with(success(), Some(ours.acceptor("127.0.0.1", Some(&other)))).await;
    let old = Authorities { until: 2001, ..Authorities::new() };
    let expired = Server::start_with(success(), Some(old.acceptor("127.0.0.1", None))).await;
    let plain = Server::start(Script::Greet(answer("400 Bad Request", "", ""))).await;
    for (spec, expected) in [
        (tls_spec(server.port, &other, None), Silence::Certificate),
        (tls_spec(misnamed.port, &ours, None), Silence::Certificate),
        (tls_spec(expired.port, &old, None), Silence::CertificateTime),
        (tls_spec(strict.port, &ours, None), Silence::Handshake),
        (tls_spec(plain.port, &ours, None), Silence::NotTls),
        (spec(&format!("http://127.0.0.1:{}", server.port)), Silence::OnlyTls),
    ] {
        let connection = Arc::new(Connection::new(spec).unwrap());
        let read = Authority::new(connection).read_all("k").await;
        assert_eq!(read.failures[0].1, ReadFailure::NoAnswer(expected), "{read:?}");
    }
}

// proves: C-4, C-5
#[tokio::test]
async fn a_client_certificate_is_shown() {
    let (ours, clients) = (Authorities::new(), Authorities::new());
    let (certificate, key) = clients.issue("operator");
    let client = ClientCertificate {
        chain_pem: certificate.pem().into_bytes(),
        key_pem: key.serialize_pem().into_bytes(),
    };
    let server = Server::start_with(success(), Some(ours.acceptor("127.0.0.1", Some(&clients)))).await;
    let with = tls_spec(server.port, &ours, Some(client));
    assert_eq!(bootstrap(with).await, BootstrapOutcome::Answered(None));
    assert_eq!(server.counts(), (1, 1));
    // TLS 1.3 learns of a refused client only after it has written: unknown, and still one connection.
    let without = Arc::new(Connection::new(tls_spec(server.port, &ours, None)).unwrap());
    let answer = Authority::new(without).mutate(&server_uuid(), &Mutation::Insert(raw_row("{}"))).await;
    assert_eq!((answer.outcome, answer.transport_calls), (MutationOutcome::Unknown, 1));
    assert_eq!(server.counts(), (2, 1));
}

#[test]
fn malformed_material_is_refused_before_any_connection() {
    let ours = Authorities::new();
    let (certificate, key) = ours.issue("operator");
    let pem = |text: String| text.into_bytes();
    let with = |ca_pem: Option<Vec<u8>>, client: Option<ClientCertificate>| {
        let tls = TlsMaterial { ca_pem, client };
        Connection::new(ConnectionSpec { tls, ..spec("https://h:1") }).map(|_| ()).unwrap_err()
    };
    for ca in ["", "text", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
        assert_eq!(with(Some(ca.into()), None), ConnectionError::Tls(TlsError::Ca), "{ca}");
    }
    let foreign = KeyPair::generate().unwrap();
    for (chain_pem, key_pem) in [
        (vec![], pem(key.serialize_pem())),
        (pem(certificate.pem()), vec![]),
        (pem(certificate.pem()), pem(foreign.serialize_pem())),
    ] {
        let client = ClientCertificate { chain_pem, key_pem };
        let error = with(Some(ours.pem()), Some(client));
        assert_eq!(error, ConnectionError::Tls(TlsError::ClientCertificate));
    }
}
