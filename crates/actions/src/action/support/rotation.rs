//! The rotation of the unseal or recovery keys on the leader.

use std::sync::Arc;

use super::rolling::await_spokesman;
use crate::action::prelude::*;
use baoctl_bao::{Node, Rotation, RotationCall, rotation_path};

/// The leader, which alone knows of a rotation, and only in its memory.
pub struct Rotator {
    node: Arc<dyn Node>,
    token: SecretString,
    is_recovery: bool,
}

/// Returns the keys that the operator wants.
pub fn key_request(ctx: &Context) -> Result<&KeyRequest> {
    match ctx.request()? {
        Request::Keys(request) => Ok(request),
        _ => bail!("this runbook replaces keys: use `baoctl rotate-keys`"),
    }
}

/// Returns the new shares: those of their private file, of their holders, or of the unseal Secret.
pub async fn find_new_shares(ctx: &Context) -> Result<Keys> {
    let (request, made) = (key_request(ctx)?, ctx.fact::<NewShares>()?);
    let mut sets = ctx.list_all_shares().await?;
    sets.extend(read_keys_file(&request.out));
    let keys = Keys::of_shares(sets.into_iter().flat_map(|it| it.shares).collect());
    let keys = keys.select(&made.fingerprints, ctx.run);
    let (out, needed, found) = (request.out.display(), request.threshold, keys.shares.len());
    if found >= needed as usize {
        return Ok(keys);
    }
    ensure!(
        !request.holders.is_empty(),
        Remedy::OtherKeys,
        "{out} no longer has the new shares: put it back, or give {needed} of them with --keys-file"
    );
    bail!(
        Remedy::OtherKeys,
        "the new shares are in {out}, and {needed} holders must show that they can read theirs ({found} did). Hand the \
         files out; `gpg --decrypt` or `age --decrypt` prints a share. Then resume with the decrypted shares: --ask-keys, or \
         --keys-file"
    )
}

impl Rotator {
    /// Waits for the leader.
    pub async fn find(ctx: &Context) -> Result<Self> {
        let leader = await_spokesman(ctx).await?;
        ensure!(
            ctx.find_leader().await.as_ref() == Some(&leader),
            "{leader} no longer leads, and only the leader rotates keys: repeat `bao operator step-down` until it \
             does, then resume"
        );
        Ok(Self {
            node: ctx.node(&leader)?,
            token: ctx.find_source_keys().await?.token,
            is_recovery: ctx.auto_seal().is_some(),
        })
    }

    /// Reads the rotation in progress. Its nonce is empty if there is none.
    pub async fn read(&self) -> Result<Rotation> {
        let path = rotation_path(self.is_recovery, "init");
        let answer = self.node.read(&self.token, &path).await?;
        let name = self.node.name();
        serde_json::from_value(answer.unwrap_or_default()["data"].take())
            .map_err(|_| Error::refused(format!("{name} does not show the state of the rotation")))
    }

    /// Makes a call.
    pub async fn call(&self, call: RotationCall<'_>, armed: &Armed) -> Result<Rotation> {
        let (node, token) = (&self.node, &self.token);
        let answer = node.rotate_keys(token, self.is_recovery, call, armed);
        Ok(answer.await?)
    }

    /// Starts a rotation, and authorises it with one of these sets. `None` if none is the valid one.
    ///
    /// Nothing takes effect by it. A rotation in progress is cancelled if `is_own` says that this run began it.
    pub async fn start(
        &self,
        request: &KeyRequest,
        sets: &[Keys],
        is_own: bool,
        armed: &Armed,
    ) -> Result<Option<Rotation>> {
        if !self.read().await?.nonce.is_empty() {
            ensure!(
                is_own,
                "another rotation is in progress: finish or cancel it, then resume"
            );
            self.call(RotationCall::Cancel, armed).await?;
        }
        let (shares, threshold) = (request.shares, request.threshold);
        for keys in sets {
            let Some(current) = keys.split_into(self.node.seal_status().await?.t) else {
                continue;
            };
            self.call(RotationCall::Start { shares, threshold }, armed)
                .await?;
            let (nonce, mut answer) = (&self.read().await?.nonce, Ok(Rotation::default()));
            for share in &current {
                let authorize = RotationCall::Authorize { share, nonce };
                answer = self.call(authorize, armed).await;
                if answer.is_err() {
                    break;
                }
            }
            match answer {
                Ok(made) if made.complete => return Ok(Some(made)),
                // Only the server's own verdict on the key counts as one.
                Err(error) if !WRONG_KEY.iter().any(|it| error.to_string().contains(it)) => {
                    return Err(error);
                }
                _ => self.call(RotationCall::Cancel, armed).await?,
            };
        }
        Ok(None)
    }
}

/// The server's words for a key that is not the valid one. Source: `vault/rotate.go`.
const WRONG_KEY: [&str; 4] = [
    "verification failed",
    "failed to compute key",
    "failed to setup unseal key",
    "failed to read root key",
];
