//! Chooses the shares and the token among the labelled values of a text.

use itertools::Itertools;
use secrecy::SecretString;
use zeroize::Zeroizing;

use super::{Labelled, is_share_shaped, is_token_shaped};
use crate::keys::decode_share;

/// Words of a label of shares, besides numbers. One of the first four is in it.
const SHARE_WORDS: [&str; 14] = [
    "key", "keys", "share", "shares", "unseal", "recovery", "master", "b", "base", "hex", "bao",
    "openbao", "vault", "export",
];
/// Words of a label that has something else than the token itself.
const NO_TOKEN_WORDS: [&str; 6] = ["accessor", "ttl", "file", "path", "duration", "policies"];

impl Labelled {
    pub(super) fn has(&self, words: &[&str]) -> bool {
        self.label.iter().any(|it| words.contains(&it.as_str()))
    }

    /// True if its label names shares and nothing else.
    pub(super) fn is_named_share(&self) -> bool {
        let is_known = |it: &String| SHARE_WORDS.contains(&it.as_str());
        self.has(&SHARE_WORDS[..4]) && self.label.iter().all(is_known)
    }

    /// True for the bytes of one share of several: other secrets hardly have that length.
    pub(super) fn is_one_of_several(&self) -> bool {
        self.decode().is_some_and(|it| it.len() == 33)
    }

    pub(super) fn decode(&self) -> Option<Zeroizing<Vec<u8>>> {
        decode_share(&self.value.as_str().into())
    }
}

pub(super) fn choose_shares(values: &[Labelled]) -> Result<Vec<SecretString>, String> {
    let has_named = values.iter().any(Labelled::is_named_share);
    let is_share = |it: &&Labelled| {
        let is_shaped = !it.has(&["token"]) && is_share_shaped(&it.value);
        it.is_named_share() && !is_token_shaped(&it.value)
            || is_shaped && (!has_named || it.is_one_of_several())
    };
    let mut shares: Vec<&Labelled> = values.iter().filter(is_share).collect();
    // Recovery keys become the unseal keys when a seal is migrated to Shamir.
    prefer(&mut shares, |it| !it.has(&["recovery"]));
    check_one_set(&shares)?;
    // Servers print each share in base64 and in hex.
    prefer(&mut shares, |it| {
        it.is_named_share() && it.has(&["b", "base"])
    });
    Ok(shares.iter().map(|it| it.value.as_str().into()).collect())
}

fn prefer(shares: &mut Vec<&Labelled>, is_preferred: fn(&&Labelled) -> bool) {
    if shares.iter().any(is_preferred) {
        shares.retain(is_preferred);
    }
}

/// Refuses shares whose numbers begin again, as when the output of a rotation was appended.
///
/// The newest set need not be the right one: a snapshot needs the shares of its time.
fn check_one_set(shares: &[&Labelled]) -> Result<(), String> {
    let mut firsts: Vec<&Labelled> = Vec::new();
    for share in shares
        .iter()
        .filter(|it| it.is_first && it.is_named_share())
    {
        let is_later =
            |it: &&Labelled| it.lines.end() < share.lines.start() && it.decode() != share.decode();
        if share.decode().is_some() && firsts.iter().all(is_later) {
            firsts.push(share);
        }
    }
    let [first, .., last] = firsts[..] else {
        return Ok(());
    };
    let ends = shares.iter().map(|it| it.lines.end());
    let end = ends.filter(|it| *it < last.lines.start()).max();
    Err(format!(
        "it has {} sets of unseal shares, which begin in lines {}. Give only the one that is valid. After a rotation that \
         is the last: --keys-command 'sed {},{}d FILE'",
        firsts.len(),
        firsts.iter().map(|it| it.lines.start()).join(" and "),
        first.lines.start(),
        end.unwrap_or(first.lines.end())
    ))
}

/// Returns the root token, or else another one; empty without any.
pub(super) fn choose_token(values: &[Labelled]) -> &str {
    let rank = |it: &Labelled| {
        let is_ours = |word: &String| {
            ["initial", "root", "token"].contains(&word.as_str())
                || SHARE_WORDS[10..].contains(&word.as_str())
        };
        let is_named = it.has(&["token"]) && it.label.iter().all(is_ours);
        let is_shaped = is_token_shaped(&it.value) && !it.has(&NO_TOKEN_WORDS);
        (is_named || is_shaped).then(|| (!it.has(&["root"]), !is_named))
    };
    let tokens = values.iter().filter_map(|it| Some((rank(it)?, it)));
    let first = tokens.min_by_key(|it| it.0);
    first.map_or("", |it| it.1.value.as_str())
}
