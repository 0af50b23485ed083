//! The rotation of the unseal or recovery keys. Source: the server's `vault/rotate.go`.
//!
//! It lives in the memory of the member that led when it began, also after a step-down.

use std::time::Duration;

use baoctl_bao::{Rotation, RotationCall};
use baoctl_checks::context::Keys;
use secrecy::ExposeSecret;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::SHAMIR;
use crate::scripted::server::{Answer, Refusal};
use crate::scripted::world::{KeySet, World};

/// The time in which a follower has only a part of a rotation.
const SETTLE_TIME: Duration = Duration::from_millis(100);

/// A rotation that has not taken effect.
pub struct PendingRotation {
    keys: KeySet,
    nonce: String,
    /// Empty until the current shares have authorised the rotation.
    verification_nonce: String,
    given: Vec<String>,
}

/// The last rotation of unseal keys that took effect.
pub struct LastRotation {
    at: Instant,
    leader: &'static str,
    former: KeySet,
}

fn refuse<T>(why: &'static str) -> Answer<T> {
    Err(Refusal::Status(400, why))
}

impl PendingRotation {
    fn authorize(&mut self, share: &str, current: &KeySet, nonce: String) -> Answer<Rotation> {
        if !self.verification_nonce.is_empty() {
            return refuse("rotation already finished; verification must be performed");
        }
        if self.given.iter().any(|it| it == share) {
            return refuse("given key has already been provided during this rotation");
        }
        self.given.push(share.to_owned());
        if self.given.len() < current.threshold {
            return Ok(Rotation::default());
        }
        if !current.is_opened_by(&std::mem::take(&mut self.given)) {
            return refuse("root key verification failed");
        }
        self.verification_nonce = nonce;
        Ok(Rotation {
            nonce: self.nonce.clone(),
            verification_nonce: self.verification_nonce.clone(),
            complete: true,
            shares: self
                .keys
                .shares
                .iter()
                .map(|it| it.clone().into())
                .collect(),
        })
    }

    /// Returns true if the new keys are verified. A share counts as often as it is given (trap 50).
    fn verify(&mut self, share: &str, next_nonce: String) -> Answer<bool> {
        self.given.push(share.to_owned());
        if self.given.len() < self.keys.threshold {
            return Ok(false);
        }
        if !self.keys.is_opened_by(&std::mem::take(&mut self.given)) {
            self.verification_nonce = next_nonce;
            return refuse("rotation verification failed; incorrect key shares supplied");
        }
        Ok(true)
    }
}

impl World {
    /// Returns the leader, to which a standby forwards these calls.
    fn find_rotator(&self, name: &str, token: &str, is_recovery: bool) -> Answer<&'static str> {
        self.authorised(name, token)?;
        let why = "local node not active but active cluster node not found";
        let leader = self.find_leader().ok_or(Refusal::Status(500, why))?;
        if is_recovery == (self.seal_of_data(leader) == SHAMIR) {
            return refuse("the seal has no such keys");
        }
        Ok(leader)
    }

    /// Answers `GET sys/rotate/…/init`.
    pub fn read_rotation(&self, name: &str, token: &str, is_recovery: bool) -> Answer<Value> {
        let leader = self.find_rotator(name, token, is_recovery)?;
        let rotation = self.process(leader).rotation.as_ref();
        Ok(json!({"data": {
            "started": rotation.is_some(),
            "nonce": rotation.map_or("", |it| &it.nonce),
            "verification_nonce": rotation.map_or("", |it| &it.verification_nonce),
        }}))
    }

    pub fn rotate_keys(
        &mut self,
        name: &str,
        token: &str,
        is_recovery: bool,
        call: RotationCall<'_>,
    ) -> Answer<Rotation> {
        let leader = self.find_rotator(name, token, is_recovery)?;
        let (current, fresh) = (self.keys_of_data(leader), format!("new-{}", self.next()));
        let slot = &mut self.process_mut(leader).rotation;
        let mut answer = Rotation::default();
        match (call, slot.as_mut()) {
            (RotationCall::Cancel, _) => *slot = None,
            (RotationCall::Start { .. }, Some(_)) => return refuse("rotation already in progress"),
            (RotationCall::Start { shares, threshold }, None) => {
                *slot = Some(PendingRotation {
                    keys: KeySet::new(&fresh, shares, threshold),
                    nonce: fresh,
                    verification_nonce: String::new(),
                    given: Vec::new(),
                });
            }
            (_, None) => return refuse("no rotation in progress"),
            (RotationCall::RestartVerification, Some(rotation)) => {
                rotation.given.clear();
                rotation.verification_nonce = fresh;
            }
            (RotationCall::Authorize { share, nonce }, Some(it)) if nonce == it.nonce => {
                answer = it.authorize(share.expose_secret(), &current, fresh)?;
            }
            (RotationCall::Verify { share, nonce }, Some(it))
                if nonce == it.verification_nonce && !nonce.is_empty() =>
            {
                answer.complete = it.verify(share.expose_secret(), fresh)?;
                if let Some(verified) = slot.take_if(|_| answer.complete) {
                    self.put_in_force(leader, verified.keys);
                }
            }
            (RotationCall::Authorize { .. } | RotationCall::Verify { .. }, Some(_)) => {
                return refuse("incorrect nonce supplied");
            }
        }
        Ok(answer)
    }

    /// Replaces the keys. A member that is down keeps the old ones until it is unsealed (trap 51).
    fn put_in_force(&mut self, leader: &'static str, keys: KeySet) {
        let (seal, former) = (self.seal_of_data(leader), self.keys_of_data(leader));
        let (at, name) = (Instant::now(), keys.name.clone());
        self.key_sets.push(keys);
        self.store_seal(leader, &seal, &name);
        self.advance_index(leader);
        self.serving_mut().last_rotation =
            (seal == SHAMIR).then_some(LastRotation { at, leader, former });
        self.elect(at);
    }

    /// Leaves a follower that stops too soon with the new key in the old shape (trap 52).
    pub fn interrupt_rotation(&mut self, name: &str) {
        let has_new_key = self.is_caught_up(name);
        if let Some(serving) = self.serving.as_mut().filter(|_| has_new_key)
            && let Some(LastRotation { at, leader, former }) = &serving.last_rotation
            && *leader != name
            && at.elapsed() < SETTLE_TIME
        {
            let counts = (former.shares.len(), former.threshold);
            serving.stuck.insert(name.to_owned(), counts);
        }
    }

    /// Returns the shares in the file that the run writes.
    pub fn shares_of_file(&self) -> Vec<String> {
        let file = std::fs::File::open(&self.serving().key_file).into_iter();
        let keys = file.flat_map(Keys::read);
        let shares = keys.flat_map(|it| it.shares);
        shares.map(|it| it.expose_secret().to_owned()).collect()
    }

    /// Checks that the keys in force are the old ones, or in the file.
    pub(super) fn audit_keys(&mut self) {
        if let [_, .., newest] = &self.key_sets[..]
            && newest.shares != self.shares_of_file()
        {
            self.violation("the shares in force are stored nowhere");
        }
    }
}
