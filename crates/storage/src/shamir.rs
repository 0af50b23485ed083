//! Shamir's secret sharing over the field of AES, as OpenBao's package `shamir` does it.

use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use itertools::Itertools;
use zeroize::Zeroizing;

/// Bytes that are wiped from memory.
pub type Secret = Zeroizing<Vec<u8>>;

/// Combines all shares into the secret: the values of the polynomials at 0.
///
/// A share ends with its x coordinate, which differs from those of the others. The only share of a
/// seal with one share is the secret itself. Too few shares return another secret.
pub fn combine_shares(shares: &[Secret]) -> Option<Secret> {
    if let [only] = shares {
        return Some(only.clone());
    }
    let mut coordinates = Vec::new();
    for share in shares {
        let x = *share.last()?;
        if x == 0 || coordinates.contains(&x) || share.len() != shares[0].len() {
            return None;
        }
        coordinates.push(x);
    }
    let weight = |own: &u8| {
        let others = coordinates.iter().filter(|x| *x != own);
        let fraction = |(above, below), x: &u8| (multiply(above, *x), multiply(below, x ^ own));
        let (above, below) = others.fold((1, 1), fraction);
        divide(above, below)
    };
    let weights: Vec<u8> = coordinates.iter().map(weight).collect();
    let length = shares.first()?.len() - 1;
    let secret = (0..length).map(|index| {
        let terms = shares.iter().zip(&weights);
        terms.fold(0, |sum, (share, weight)| {
            sum ^ multiply(share[index], *weight)
        })
    });
    Some(Zeroizing::new(secret.collect()))
}

/// True if every `threshold` of these different shares give the same secret.
pub fn belong_together(shares: &[Secret], threshold: usize) -> bool {
    let Some((base, rest)) = shares.split_at_checked(threshold.saturating_sub(1)) else {
        return true;
    };
    let combine = |last| combine_shares(&[base, std::slice::from_ref(last)].concat());
    rest.is_empty() || matches!(rest.iter().map(combine).all_equal_value(), Ok(Some(_)))
}

/// Splits a secret into shares, all of which are needed. Returns `None` without random bytes.
pub fn split_secret(secret: &[u8], shares: u8) -> Option<Vec<Secret>> {
    if shares <= 1 {
        return Some(vec![Zeroizing::new(secret.to_vec())]);
    }
    // The polynomials without their value at 0: a row for each power of x.
    let mut powers = Vec::new();
    for _ in 1..shares {
        let mut row = Zeroizing::new(vec![0; secret.len()]);
        SystemRandom::new().fill(&mut row).ok()?;
        powers.push(row);
    }
    let share = |x: u8| {
        let value = |(index, byte): (usize, &u8)| {
            let rest = powers.iter().rev();
            byte ^ rest.fold(0, |sum, row| multiply(sum ^ row[index], x))
        };
        let values = secret.iter().enumerate().map(value);
        Zeroizing::new(values.chain([x]).collect())
    };
    Some((1..=shares).map(share).collect())
}

/// Multiplies in the finite field of AES, in constant time.
fn multiply(left: u8, right: u8) -> u8 {
    let (mut product, mut left) = (0, left);
    for bit in 0..8 {
        product ^= left & 0_u8.wrapping_sub(right >> bit & 1);
        left = left << 1 ^ (0x1b & 0_u8.wrapping_sub(left >> 7));
    }
    product
}

/// Divides in the same field: the inverse is the 254th power.
fn divide(left: u8, right: u8) -> u8 {
    let inverse = (0..254).fold(1, |power, _| multiply(power, right));
    multiply(left, inverse)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shares_together_return_the_secret() {
        let secret: Vec<u8> = (0..32).collect();
        for count in [1, 2, 3, 5, 255] {
            let mut shares = split_secret(&secret, count).unwrap();
            assert_eq!(shares.len(), usize::from(count));
            shares.reverse();
            assert_eq!(combine_shares(&shares).unwrap().as_slice(), secret);
            if count > 1 {
                shares.pop();
                assert_ne!(combine_shares(&shares).unwrap().as_slice(), secret);
                shares.push(shares[0].clone());
                assert_eq!(combine_shares(&shares), None, "one of them twice");
            }
        }
        assert_eq!(combine_shares(&[]), None);
    }

    #[test]
    fn more_shares_than_needed_return_the_secret() {
        // Values of the polynomial 7 + 9x.
        let share = |x: u8| Zeroizing::new(vec![7 ^ multiply(9, x), x]);
        let shares: Vec<Secret> = [1, 200, 30].map(share).to_vec();
        assert_eq!(combine_shares(&shares).unwrap().as_slice(), [7]);
        assert_eq!(combine_shares(&shares[1..]).unwrap().as_slice(), [7]);
    }
}
