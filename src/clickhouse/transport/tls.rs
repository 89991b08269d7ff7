//! TLS towards the servers: own certificate authority, optional client certificate, `ring`, no global state.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use std::fmt;
use std::sync::Arc;

/// The platform's TLS material, PEM.
#[derive(Clone, Default)]
pub struct TlsMaterial {
    /// Certificate authorities; then the only ones that are trusted. None = the public roots.
    pub ca_pem: Option<Vec<u8>>,
    /// Certificate chain and key of the operator.
    pub client: Option<ClientCertificate>,
}

/// The operator's own certificate, PEM.
#[derive(Clone)]
pub struct ClientCertificate {
    /// Chain, leaf first.
    pub chain_pem: Vec<u8>,
    /// Private key.
    pub key_pem: Vec<u8>,
}

impl fmt::Debug for TlsMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsMaterial")
            .field("own_ca", &self.ca_pem.is_some())
            .field("client_certificate", &self.client.is_some())
            .finish()
    }
}

impl fmt::Debug for ClientCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientCertificate(..)")
    }
}

/// What is wrong with the material. Says where, never what was in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// Not a PEM bundle with at least one certificate.
    #[error("the bundle has no usable PEM certificate; store the CA certificates as PEM")]
    Ca,
    /// No PEM chain, no PEM key, or a pair that does not fit.
    #[error("the certificate and key are not a matching PEM pair; store the chain and its key as PEM")]
    ClientCertificate,
    /// The crypto provider lacks what TLS 1.2 or 1.3 need.
    #[error("TLS cannot be set up")]
    Provider,
}

/// Builds the client's configuration.
pub(crate) fn client_config(material: &TlsMaterial) -> Result<ClientConfig, TlsError> {
    #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds far sooner than aws-lc")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let listed = material.ca_pem.as_deref().map(|pem| certificates(pem).ok_or(TlsError::Ca)).transpose()?;
    let roots = Arc::new(roots(listed.as_deref())?);
    let usual = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider)).build();
    let verifier = Verifier { usual: usual.map_err(|_| TlsError::Ca)?, listed: listed.unwrap_or_default() };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|_| TlsError::Provider)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some(client) = &material.client else { return Ok(builder.with_no_client_auth()) };
    let chain = certificates(&client.chain_pem).ok_or(TlsError::ClientCertificate)?;
    let key = PrivateKeyDer::from_pem_slice(&client.key_pem).map_err(|_| TlsError::ClientCertificate)?;
    builder.with_client_auth_cert(chain, key).map_err(|_| TlsError::ClientCertificate)
}

/// Verifies a server as usual, and also accepts one whose own certificate is a listed authority.
///
/// `openssl req -x509` makes such a certificate, with `CA:TRUE` and often without the host's name. The name is not checked,
/// because whoever has the key of a trusted authority can issue a certificate for any name.
#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    listed: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        match self.usual.verify_server_cert(own, intermediates, name, ocsp_response, now) {
            // A certificate gets this error only after its dates have passed their check.
            Err(rustls::Error::InvalidCertificate(CertificateError::Other(error)))
                if matches!(error.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
                    && self.listed.contains(own) =>
            {
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

fn roots(listed: Option<&[CertificateDer<'static>]>) -> Result<RootCertStore, TlsError> {
    let mut store = RootCertStore::empty();
    match listed {
        None => store.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
        Some(listed) => {
            for certificate in listed {
                store.add(certificate.clone()).map_err(|_| TlsError::Ca)?;
            }
        }
    }
    Ok(store)
}

/// All certificates of a bundle; none when one is malformed or there is none.
fn certificates(pem: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    let all: Vec<_> = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
    (!all.is_empty()).then_some(all)
}
