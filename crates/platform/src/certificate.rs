//! Finds a host name that a member's certificate is valid for.
//!
//! A port-forward leads to the member whatever the name is, so any valid name is enough. This TLS
//! library refuses a wildcard directly before the last label, as in `*.openbao-internal`, although
//! others accept it.

use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};

/// Returns the first name that the certificate (PEM, the server's own first) is valid for.
///
/// `None` if there is none, or if the certificate cannot be read.
pub fn matching_name<'names>(pem: &[u8], names: &'names [String]) -> Option<&'names str> {
    let certificate = CertificateDer::from_pem_slice(pem).ok()?;
    let certificate = ParsedCertificate::try_from(&certificate).ok()?;
    names.iter().map(String::as_str).find(|name| {
        ServerName::try_from(*name).is_ok_and(|it| verify_server_name(&certificate, &it).is_ok())
    })
}

/// True if a server accepts the certificate for this host: also by a wildcard that this library
/// refuses.
pub fn is_valid_for(pem: &[u8], host: &str) -> bool {
    let wildcard = host.split_once('.').map(|(_, rest)| format!("*.{rest}"));
    matching_name(pem, &[host.to_owned()]).is_some()
        || wildcard.is_some_and(|it| dns_names(pem).contains(&it))
}

/// Returns a host name for each DNS name of the certificate.
pub fn sample_names(pem: &[u8]) -> Vec<String> {
    let names = dns_names(pem).into_iter();
    names.map(|it| it.replace('*', "openbao")).collect()
}

/// Returns the DNS names of the certificate. The library lists them only when it refuses another.
fn dns_names(pem: &[u8]) -> Vec<String> {
    let refusal = CertificateDer::from_pem_slice(pem).ok().and_then(|der| {
        let other = ServerName::try_from("other.invalid").ok()?;
        verify_server_name(&ParsedCertificate::try_from(&der).ok()?, &other).err()
    });
    let Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext {
        presented, ..
    })) = refusal
    else {
        return Vec::new();
    };
    let names = presented.iter();
    names
        .filter_map(|it| it.strip_prefix("DnsName(\"")?.strip_suffix("\")"))
        .map(str::to_ascii_lowercase)
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::certificate::*;

    /// For `*.openbao-internal`, `openbao.internal.example` and 127.0.0.1.
    const CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBnzCCAUWgAwIBAgIUA7Uc980sBXKQhFdH6MET5HH8f0YwCgYIKoZIzj0EAwIw
DTELMAkGA1UEAwwCY2EwHhcNMjYxMTI0MjExNDE0WhcNMzYxMTIxMjExNDE0WjAO
MQwwCgYDVQQDDANiYW8wWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAATUNAitivcH
EzyuNgEo/r7j47TAcA+djObl5qK92FKpStUt5qGjxj0KC8pZ87NRxl5qmPAZVchR
DABBWlrhaVZNo4GBMH8wPQYDVR0RBDYwNIISKi5vcGVuYmFvLWludGVybmFsghhv
cGVuYmFvLmludGVybmFsLmV4YW1wbGWHBH8AAAEwHQYDVR0OBBYEFLk2TgLBCDPM
wW8ZpisevzEzmE8PMB8GA1UdIwQYMBaAFCAMPACpUi4XGkzHk9lqMxhCcRmTMAoG
CCqGSM49BAMCA0gAMEUCIFYsJtfA9SSDhoB2kIA7y0i3q2OAGZ4bN3WVpfw2xYt5
AiEAk2D9IZBfsA13wmblPZNn4kGYOTXAuWOzy6k7nbEvjlw=
-----END CERTIFICATE-----
";

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|it| (*it).to_owned()).collect()
    }

    #[test]
    fn names_are_judged_as_a_joining_server_does() {
        let pem = CERTIFICATE.as_bytes();
        assert!(is_valid_for(pem, "openbao-0.openbao-internal"));
        assert!(is_valid_for(pem, "127.0.0.1"));
        assert!(!is_valid_for(pem, "vault-0.vault-internal"));
        assert_eq!(
            sample_names(pem),
            ["openbao.openbao-internal", "openbao.internal.example"]
        );
    }

    #[test]
    fn finds_name_that_the_certificate_is_valid_for() {
        let name = |list: &[&str]| {
            let list = names(list);
            matching_name(CERTIFICATE.as_bytes(), &list).map(str::to_owned)
        };
        let own = "openbao-0.openbao-internal";
        assert_eq!(name(&[own]), None, "a wildcard before the last label");
        assert_eq!(name(&[own, "localhost", "127.0.0.1"]).unwrap(), "127.0.0.1");
        assert_eq!(
            name(&[own, "openbao.internal.example"]).unwrap(),
            "openbao.internal.example"
        );
        assert_eq!(matching_name(b"no certificate", &names(&[own])), None);
    }
}
