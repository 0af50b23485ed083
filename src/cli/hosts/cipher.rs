//! Encrypts one secret for the process at the other end of a pipe.
//!
//! `sudo` may record both directions of that pipe. So both ends make an X25519 key that only their
//! memory has, and the record stays unreadable. `ssh` has authenticated the other end.

use std::io::{self, BufRead, Write};

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::rand::SystemRandom;
use zeroize::Zeroizing;

/// The longest line: keys of 1 MiB in hex, with room to spare.
const MAX_LINE: u64 = 4 << 20;

/// Waits for the receiver's public key, then sends an own one and the encrypted secret.
pub(super) fn send(secret: &[u8], mut from: impl BufRead, mut to: impl Write) -> io::Result<()> {
    let receiver = read_line(&mut from)?;
    let (private, sender) = generate_key()?;
    let key = agree(private, &receiver, [&sender, &receiver])?;
    // Allocated at once: a buffer that grows leaves copies in memory.
    let size = secret.len() + CHACHA20_POLY1305.tag_len();
    let mut text = Zeroizing::new(Vec::with_capacity(size));
    text.extend_from_slice(secret);
    let sealed = key.seal_in_place_append_tag(only_nonce(), Aad::empty(), &mut *text);
    sealed.map_err(describe_failure)?;
    write_line(&mut to, &sender)?;
    write_line(&mut to, &text)
}

/// Sends a public key, and decrypts the answer.
pub(super) fn receive(
    mut from: impl BufRead,
    mut to: impl Write,
) -> io::Result<Zeroizing<Vec<u8>>> {
    let (private, receiver) = generate_key()?;
    write_line(&mut to, &receiver)?;
    let sender = read_line(&mut from)?;
    let key = agree(private, &sender, [&sender, &receiver])?;
    let mut text = Zeroizing::new(read_line(&mut from)?);
    let opened = key.open_in_place(only_nonce(), Aad::empty(), &mut text);
    let length = opened.map_err(describe_failure)?.len();
    text.truncate(length);
    Ok(text)
}

fn generate_key() -> io::Result<(EphemeralPrivateKey, Vec<u8>)> {
    let private = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new());
    let private = private.map_err(describe_failure)?;
    let public = private.compute_public_key().map_err(describe_failure)?;
    Ok((private, public.as_ref().to_vec()))
}

fn agree(own: EphemeralPrivateKey, other: &[u8], both: [&[u8]; 2]) -> io::Result<LessSafeKey> {
    let derive = |shared: &[u8]| {
        let extracted = Salt::new(HKDF_SHA256, b"baoctl transfer").extract(shared);
        let expanded = extracted.expand(&both, &CHACHA20_POLY1305);
        expanded.map(|it| LessSafeKey::new(UnboundKey::from(it)))
    };
    let other = UnparsedPublicKey::new(&X25519, other);
    agree_ephemeral(own, other, Unspecified, derive).map_err(describe_failure)
}

/// Each key encrypts a single message.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn describe_failure(_: Unspecified) -> io::Error {
    io::Error::other("the encrypted transfer is damaged")
}

fn write_line(to: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    writeln!(to, "{}", hex::encode(bytes))?;
    to.flush()
}

fn read_line(from: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = String::new();
    if io::Read::take(from, MAX_LINE).read_line(&mut line)? == 0 {
        return Err(io::Error::other("the other end has sent nothing"));
    }
    hex::decode(line.trim()).map_err(|_| io::Error::other("the other end has sent other text"))
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    #[test]
    fn secret_arrives_and_its_record_opens_for_no_other_receiver() {
        let secret = b"s.canary";
        let ((key_from, key_to), (text_from, mut text_to)) =
            (io::pipe().unwrap(), io::pipe().unwrap());
        let receiver = std::thread::spawn(|| receive(BufReader::new(text_from), key_to));
        let mut record = Vec::new();
        send(secret, BufReader::new(key_from), &mut record).unwrap();
        text_to.write_all(&record).unwrap();
        assert_eq!(**receiver.join().unwrap().unwrap(), *secret);
        assert!(!String::from_utf8_lossy(&record).contains(&hex::encode(secret)));
        assert!(receive(&record[..], io::sink()).is_err());
    }
}
