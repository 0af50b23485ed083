//! The way to a cluster from other machines.

use serde::{Deserialize, Serialize};

/// The API of one member of a cluster, as other machines reach it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterAddress {
    /// Its address, for example `https://bao-1:8200`.
    pub api: String,
    /// Its certificate (PEM). `None` if a known authority signed it, or without TLS.
    pub certificate: Option<String>,
}

impl ClusterAddress {
    /// Keeps only the certificates of a PEM file, which may also hold the private key.
    pub fn new(api: String, pem: Option<&str>) -> Self {
        let mut is_inside = false;
        let mut is_of_certificate = |line: &&str| {
            let starts = line.starts_with("-----BEGIN CERTIFICATE-----");
            let is_kept = is_inside || starts;
            is_inside = is_kept && !line.starts_with("-----END ");
            is_kept
        };
        let keep = |pem: &str| {
            let lines = pem.split_inclusive('\n');
            lines.filter(&mut is_of_certificate).collect()
        };
        Self {
            api,
            certificate: pem.map(keep),
        }
    }
}

/// Returns `host:port` of a cluster address, which may be a URL.
pub fn strip_scheme(address: &str) -> &str {
    let rest = address.rsplit("://").next().unwrap_or_default();
    rest.trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_key_beside_the_certificate_stays_on_its_machine() {
        let block = |kind: &str| format!("-----BEGIN {kind}-----\n{kind}\n-----END {kind}-----\n");
        let [key, certificate] = ["PRIVATE KEY", "CERTIFICATE"].map(block);
        let pem = format!("{key}{certificate}# a note\n{key}{certificate}");
        let address = ClusterAddress::new("https://bao-1:8200".to_owned(), Some(&pem));
        assert_eq!(address.certificate, Some(certificate.repeat(2)));
    }
}
