//! TLS as the variables of `bao` set it: `BAO_CACERT`, `BAO_CLIENT_CERT` and the others.

use std::error::Error;
use std::io;
use std::path::Path;

use reqwest::{Certificate, ClientBuilder, Identity};
use zeroize::Zeroizing;

use super::Transport;
use super::pinned::trust_only;
use crate::read_variable;
use baoctl_core::files::{self, MAX_TEXT_BYTES};

/// The next step if a listener wants a certificate of its clients.
pub const CLIENT_CERTIFICATE_HINT: &str = "name a client certificate and its key in \
    BAO_CLIENT_CERT and BAO_CLIENT_KEY. `sudo` keeps them with --preserve-env=BAO_CLIENT_CERT,BAO_CLIENT_KEY";

/// Returns the error of TLS among the causes of a failed call.
pub(super) fn find_failure(error: &reqwest::Error) -> Option<&rustls::Error> {
    // The source of an I/O error leaves out the error that it wraps.
    let mut causes = std::iter::successors(error.source(), |&it| match it.downcast_ref() {
        Some(wrapper) => io::Error::get_ref(wrapper).map(|it| it as &dyn Error),
        None => it.source(),
    });
    causes.find_map(|it| it.downcast_ref())
}

/// Says what the operator can do about a failed handshake.
pub(super) const fn describe_cure(failure: &rustls::Error) -> &'static str {
    use rustls::AlertDescription::{
        BadCertificate, CertificateExpired, CertificateRequired, UnknownCA,
    };
    match failure {
        rustls::Error::AlertReceived(
            BadCertificate | CertificateExpired | CertificateRequired | UnknownCA,
        ) => CLIENT_CERTIFICATE_HINT,
        rustls::Error::InvalidCertificate(_) => {
            "name the CA of its certificate in BAO_CACERT. If that certificate is new or has expired, let the server \
             reload a valid one (SIGHUP)"
        }
        rustls::Error::InvalidMessage(_) => {
            "its listener speaks no TLS: restart the server, if its configuration has TLS by now"
        }
        _ => {
            "let its listener accept TLS 1.2 or 1.3, with OpenBao's default ciphers and key exchanges"
        }
    }
}

/// True if a variable names a client certificate.
pub fn has_client_certificate() -> bool {
    read_variable("CLIENT_CERT").is_some()
}

/// Sets whom a client trusts, and its own certificate.
///
/// The server's own certificate, where it is known, needs no CA and is always checked.
pub(super) fn configure(
    mut builder: ClientBuilder,
    transport: &Transport,
) -> Result<ClientBuilder, String> {
    let identity = read_identity()?;
    if let Some(pem) = &transport.certificate {
        let config = trust_only(pem, identity.as_ref().map(|it| it.as_slice()))?;
        return Ok(builder.tls_backend_preconfigured(config));
    }
    if let Some(pem) = identity {
        let identity = Identity::from_pem(&pem).map_err(|_| NO_IDENTITY.to_owned())?;
        builder = builder.identity(identity);
    }
    let skips = read_variable("SKIP_VERIFY").map(|(_, it)| it.to_ascii_lowercase());
    if matches!(skips.as_deref(), Some("1" | "t" | "true")) {
        return Ok(builder.tls_danger_accept_invalid_certs(true));
    }
    let mut authorities = Vec::new();
    for pem in transport.ca_pem.iter().chain(&read_authorities()?) {
        let bundle = Certificate::from_pem_bundle(pem);
        authorities.extend(bundle.map_err(|error| format!("a CA certificate: {error}"))?);
    }
    // The shell's CA may be that of another server.
    Ok(if transport.ca_pem.is_none() {
        builder.tls_certs_merge(authorities)
    } else {
        builder.tls_certs_only(authorities)
    })
}

/// The error of files that are no certificate with its key.
pub(super) const NO_IDENTITY: &str =
    "BAO_CLIENT_CERT and BAO_CLIENT_KEY must name a certificate and its unencrypted key, in PEM";

/// Reads the client's certificate and key, as one text.
fn read_identity() -> Result<Option<Zeroizing<Vec<u8>>>, String> {
    match ["CLIENT_CERT", "CLIENT_KEY"].map(read_variable) {
        [None, None] => Ok(None),
        [Some(certificate), Some(key)] => {
            let key = Zeroizing::new(read_named(&key)?);
            let both = [&read_named(&certificate)?[..], b"\n", &key].concat();
            Ok(Some(Zeroizing::new(both)))
        }
        _ => Err(NO_IDENTITY.to_owned()),
    }
}

fn read_authorities() -> Result<Vec<Vec<u8>>, String> {
    if let Some(file) = read_variable("CACERT") {
        return Ok(vec![read_named(&file)?]);
    }
    if let Some((_, text)) = read_variable("CACERT_BYTES") {
        return Ok(vec![text.into_bytes()]);
    }
    let Some((name, directory)) = read_variable("CAPATH") else {
        return Ok(Vec::new());
    };
    let entries = std::fs::read_dir(&directory);
    let entries = entries.map_err(|error| format!("{name}: cannot list {directory}: {error}"))?;
    let paths = entries.flatten().map(|it| it.path());
    let files = paths.filter(|it| it.is_file());
    files.map(|it| read_file(&name, &it)).collect()
}

fn read_named((name, path): &(String, String)) -> Result<Vec<u8>, String> {
    read_file(name, Path::new(path))
}

fn read_file(variable: &str, path: &Path) -> Result<Vec<u8>, String> {
    files::read_limited(path, MAX_TEXT_BYTES).map_err(|error| format!("{variable}: {error}"))
}
