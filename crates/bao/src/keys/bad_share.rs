//! Names the shares that cannot be right, and never shows one.

use super::{Keys, decode_share};
use baoctl_storage::shamir::{Secret, belong_together};

/// The cure for shares of several servers or rotations.
const ONE_SET: &str = "Give only the set that is valid, which after a rotation is the newer one";

impl Keys {
    /// Names a share that cannot be right, by its number. `threshold` is 0 if it is not known.
    pub fn find_bad_share(&self, threshold: u32) -> Option<String> {
        let (mut numbers, mut shares, of) = (Vec::new(), Vec::new(), self.shares.len());
        for (number, share) in (1..).zip(&self.shares) {
            let problem = match decode_share(share) {
                None => "is neither hex nor base64: give it as `bao operator init` printed it",
                Some(bytes) if bytes.len() >= 44 && bytes.is_ascii() => {
                    "is in base64 twice, as in the `data` of a Secret: decode it with `base64 -d`, or give all that \
                     `kubectl get secret NAME -o yaml` prints"
                }
                Some(bytes) if bytes.len() > 100 => {
                    "is encrypted with PGP: its holder decrypts it with `base64 -d | gpg -dq`"
                }
                Some(bytes) if threshold > 1 && bytes.len() == 32 => {
                    "does not have the length of a share of this server, but that of a single key: if the keys were \
                     rotated, give the new shares"
                }
                Some(bytes) if threshold > 1 && bytes.len() != 33 => {
                    "does not have the length of a share of this server: 44 characters, or 66 in hex"
                }
                Some(bytes) => {
                    if !shares.contains(&bytes) {
                        numbers.push(number);
                        shares.push(bytes);
                    }
                    continue;
                }
            };
            return Some(format!("unseal share {number} of {of} {problem}"));
        }
        let threshold = threshold as usize;
        // A single key has no coordinate after its 32 bytes.
        if threshold == 1 && shares.len() > 1 && shares.iter().any(|it| it.len() == 32) {
            return Some(format!(
                "there are {} different unseal shares, but this snapshot or server has a single one. {ONE_SET}",
                shares.len()
            ));
        }
        if threshold < 2 || belong_together(&shares, threshold) {
            return None;
        }
        // One wrong share spoils each threshold below the number of shares.
        if let Some(own) = (threshold..shares.len()).find(|it| belong_together(&shares, *it)) {
            return Some(format!(
                "the {} unseal shares belong together, but not to this snapshot or server: their threshold is {own}, \
                 and it needs {threshold}. Give the shares that were valid for it",
                shares.len()
            ));
        }
        let is_stray = |index: &usize| {
            let others = [&shares[..*index], &shares[index + 1..]].concat();
            others.len() > threshold && belong_together(&others, threshold)
        };
        if let Some(index) = (0..shares.len()).find(is_stray) {
            return Some(format!(
                "unseal share {} does not belong to the others: correct it, or leave it out",
                numbers[index]
            ));
        }
        Some(match find_second_set(&shares, threshold) {
            Some(start) => format!(
                "the unseal shares are two sets: 1 to {}, and {} to {of}. {ONE_SET}",
                numbers[start] - 1,
                numbers[start]
            ),
            None => format!(
                "the {} unseal shares do not belong together: one is mistyped, or they are of another server or rotation. \
                 With {} or more, baoctl can tell a single wrong one",
                shares.len(),
                threshold + 2
            ),
        })
    }
}

/// Returns the index at which a second set begins, if the shares before or from it belong together.
///
/// Only more shares than the threshold show that. The other set may have another threshold.
fn find_second_set(shares: &[Secret], threshold: usize) -> Option<usize> {
    let is_set = |shares: &[Secret]| shares.len() > threshold && belong_together(shares, threshold);
    let mut starts = 1..shares.len();
    let last = starts.clone().find(|it| is_set(&shares[*it..]));
    last.or_else(|| starts.rfind(|it| is_set(&shares[..*it])))
}
