//! `baoctl join`.

use std::path::Path;

use super::paths::check_readable;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::ClusterAddress;
use baoctl_checks::context::RunInputs;

/// Make the server of this machine a member of a cluster on other machines
///
/// The server must have no data. It gets that of the cluster, which serves clients all the while, and
/// becomes a voter after some seconds.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Check this server, and the cluster from here; changes nothing
  baoctl join https://bao-1:8200 --keys-file keys.json --dry-run

  baoctl join https://bao-1:8200 --keys-file keys.json")]
pub struct Args {
    /// API of an unsealed member, for example `https://bao-1:8200`
    address: String,
    /// Certificate of that member (PEM), if no known authority signed it: a file, or its text
    #[arg(long, value_name = "FILE|PEM")]
    certificate: Option<String>,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

/// Returns the address of a cluster, with the certificate of a file or a text.
pub(super) fn read_address(api: String, certificate: Option<String>) -> Result<ClusterAddress> {
    let read = |given: String| -> Result<String> {
        if given.contains("-----BEGIN") {
            return Ok(given);
        }
        let file = check_readable("--certificate", Path::new(&given))?;
        Ok(baoctl_core::files::read_saved_text(&file)?)
    };
    let pem = certificate.map(read).transpose()?;
    Ok(ClusterAddress::new(api, pem.as_deref()))
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        cluster_address: Some(read_address(args.address, args.certificate)?),
        ..RunInputs::default()
    };
    args.start.on_host()?.start(RunKind::Join, inputs).await
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEM: &str = "-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----\r\n";

    fn read(bytes: &[u8]) -> Result<Option<String>> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        let path = file.path().display().to_string();
        Ok(read_address("https://bao-1:8200".to_owned(), Some(path))?.certificate)
    }

    fn in_utf_16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn certificate_after_a_byte_order_mark_is_kept() {
        let marked = format!("\u{feff}{PEM}");
        for bytes in [marked.as_bytes(), &in_utf_16(&marked)] {
            assert_eq!(read(bytes).unwrap().unwrap(), PEM);
        }
    }

    #[test]
    fn certificate_in_another_encoding_is_refused_with_that_cause() {
        for bytes in [in_utf_16(PEM), [b"\xfc\n", PEM.as_bytes()].concat()] {
            let error = read(&bytes).unwrap_err().message;
            assert!(error.contains("no text in UTF-8"), "{error}");
        }
    }
}
