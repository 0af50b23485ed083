//! Makes a Raft TLS keyring, with which the members of one cluster know each other.
//!
//! A server makes one if its store has none, but then waits for a whole election timeout.
//! Source: `GenerateTLSKey` and `setTLSKeyring` in `physical/raft/streamlayer.go` of OpenBao, which
//! takes only the curve P-521.

use std::io::Write;
use std::time::Duration;

use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use crypto_bigint::U576;
use jiff::Timestamp;
use p521::ecdsa::{DerSignature, SigningKey};
use uuid::Uuid;
use x509_cert::builder::profile::BuilderProfile;
use x509_cert::builder::{self, Builder, CertificateBuilder};
use x509_cert::der::asn1::Ia5String;
use x509_cert::der::oid::db::rfc5280::{ID_KP_CLIENT_AUTH, ID_KP_SERVER_AUTH};
use x509_cert::der::{DateTime, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages, SubjectAltName,
};
use x509_cert::ext::{Extension, ToExtension};
use x509_cert::name::Name;
use x509_cert::spki::SubjectPublicKeyInfoRef;
use x509_cert::time::{Time, Validity};
use x509_cert::{SubjectPublicKeyInfo, TbsCertificate};
use zeroize::Zeroizing;

use super::barrier::Barrier;
use super::snapshot::RAFT_TLS;

/// The length of a number of the curve.
const NUMBER_BYTES: usize = 66;
/// Room for the keyring and its tag, so that no copy of the key is left by a larger allocation.
const CAPACITY: usize = 4096;

/// Returns a new keyring as a server stores it. Its leader replaces the key after a day, like its own.
pub fn make_raft_tls(barrier: &Barrier) -> Option<Vec<u8>> {
    barrier.encrypt_entry(RAFT_TLS, make_keyring()?).ok()
}

/// Returns a new keyring in plain text.
fn make_keyring() -> Option<Vec<u8>> {
    let mut secret = Zeroizing::new([0; NUMBER_BYTES]);
    SystemRandom::new().fill(&mut *secret).ok()?;
    // 521 bits.
    secret[0] &= 1;
    let key = SigningKey::from_slice(&*secret).ok()?;
    let (id, now) = (format!("raft-{}", Uuid::new_v4()), Timestamp::now());
    let certificate = base64_simd::STANDARD.encode_to_string(certify(&key, &id).ok()?);
    let point = key.verifying_key().to_sec1_point(false);
    let numbers = [&point.x()?[..], &point.y()?[..], &secret[..]].map(format_decimal);
    let [x, y, d] = numbers.each_ref().map(|it| it.as_str());
    let mut text = Vec::with_capacity(CAPACITY);
    // The numbers are too long for `serde_json`.
    let written = write!(
        text,
        r#"{{"active_key_id":"{id}","keys":[{{"id":"{id}","key_type":"p521","created_time":"{now}",
        "cluster_cert":"{certificate}","cluster_key_params":{{"type":"p521","x":{x},"y":{y},"d":{d}}}}}]}}"#
    );
    written.ok().map(|()| text)
}

fn format_decimal(number: &[u8]) -> Zeroizing<String> {
    let mut padded = Zeroizing::new([0; U576::BYTES]);
    padded[U576::BYTES - NUMBER_BYTES..].copy_from_slice(number);
    Zeroizing::new(U576::from_be_slice(&*padded).to_string_radix_vartime(10))
}

/// Returns a certificate that the key has signed itself. It is valid whatever the members' clocks say.
fn certify(key: &SigningKey, host: &str) -> builder::Result<Vec<u8>> {
    let profile = MemberProfile {
        name: format!("CN={host}").parse()?,
        host: Ia5String::new(host)?,
    };
    let since = DateTime::from_unix_duration(Duration::ZERO)?;
    let validity = Validity::new(since.into(), Time::INFINITY);
    let public = SubjectPublicKeyInfo::from_key(key.verifying_key())?;
    let certificate = CertificateBuilder::new(profile, 1_u8.into(), validity, public)?;
    Ok(certificate.build::<_, DerSignature>(key)?.to_der()?)
}

/// The certificate of a member: server, client and its own authority.
struct MemberProfile {
    name: Name,
    host: Ia5String,
}

impl BuilderProfile for MemberProfile {
    fn get_issuer(&self, subject: &Name) -> Name {
        subject.clone()
    }

    fn get_subject(&self) -> Name {
        self.name.clone()
    }

    fn build_extensions(
        &self,
        _: SubjectPublicKeyInfoRef<'_>,
        _: SubjectPublicKeyInfoRef<'_>,
        _: &TbsCertificate,
    ) -> builder::Result<Vec<Extension>> {
        let authority = BasicConstraints {
            ca: true,
            path_len_constraint: None,
        };
        let usage = KeyUsage(KeyUsages::DigitalSignature | KeyUsages::KeyCertSign);
        let roles = ExtendedKeyUsage(vec![ID_KP_SERVER_AUTH, ID_KP_CLIENT_AUTH]);
        let hosts = SubjectAltName(vec![GeneralName::DnsName(self.host.clone())]);
        Ok(vec![
            authority.to_extension(&self.name, &[])?,
            usage.to_extension(&self.name, &[])?,
            roles.to_extension(&self.name, &[])?,
            hosts.to_extension(&self.name, &[])?,
        ])
    }
}
