//! TLS that trusts one certificate, whatever names and issuer it has.
//!
//! The Linux packages of OpenBao make a certificate without a host name, which no client would
//! accept. On the server's own machine its file tells which certificate is right.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, OtherError, SignatureScheme};

use super::tls::NO_IDENTITY;

/// Returns a TLS configuration for the server with this certificate (PEM, its own first).
///
/// `identity` has the certificates and the key of the client.
pub(super) fn trust_only(pem: &[u8], identity: Option<&[u8]>) -> Result<ClientConfig, String> {
    let certificate = CertificateDer::from_pem_slice(pem);
    let certificate = certificate.map_err(|error| format!("its certificate: {error}"))?;
    let provider = super::client::create_provider();
    let verifier = OnlyCertificate {
        certificate,
        algorithms: provider.signature_verification_algorithms,
    };
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some(pem) = identity else {
        return Ok(config.with_no_client_auth());
    };
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let both = chain.ok().zip(PrivateKeyDer::from_pem_slice(pem).ok());
    let config = both.and_then(|(chain, key)| config.with_client_auth_cert(chain, key).ok());
    config.ok_or_else(|| NO_IDENTITY.to_owned())
}

/// Accepts a server that has the private key of this certificate.
#[derive(Debug)]
struct OnlyCertificate {
    certificate: CertificateDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
}

type Verified<T> = Result<T, rustls::Error>;

impl ServerCertVerifier for OnlyCertificate {
    fn verify_server_cert(
        &self,
        found: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Verified<ServerCertVerified> {
        if *found == self.certificate {
            return Ok(ServerCertVerified::assertion());
        }
        let why = "it is not the one in `tls_cert_file`: reload the server if that file is new";
        let why = OtherError(Arc::new(io::Error::other(why)));
        Err(CertificateError::Other(why).into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verified<HandshakeSignatureValid> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verified<HandshakeSignatureValid> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
