//! The verifiable random draw: ECVRF-EDWARDS25519-SHA512-TAI of RFC 9381.
//!
//! Each key and input yield exactly one output, which is unpredictable without the secret key and verifiable with the
//! public key.

use std::collections::BTreeMap;
use std::fmt;

use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::scalar::clamp_integer;
use curve25519_dalek::traits::VartimeMultiscalarMul as _;
use curve25519_dalek::{EdwardsPoint, Scalar};
use sha2::{Digest as _, Sha512};
use vrf_rfc9381::ec::edwards25519::tai::EdVrfEdwards25519TaiSecretKey;
use vrf_rfc9381::{Proof as _, Prover as _};

use super::{CERTAIN_PPM, Channel, SelectionPolicy};
use crate::base::codec::canonical;
use crate::base::id::InspectionNo;
use crate::freight::equipment::EquipmentId;

/// The `suite_string` of RFC 9381, section 5.5.
const SUITE: u8 = 3;
/// Bounds [`VerifiedDraws`], in which a draw stays if it is never proposed. The oldest visits are evicted first.
const CACHED_DRAWS_MAX: usize = 4096;

/// The domain separators of the RFC's hashes.
#[derive(Clone, Copy)]
enum HashPurpose {
    EncodeToCurve = 1,
    Challenge = 2,
    Output = 3,
}

/// A public key.
pub type PublicKey = [u8; 32];
/// A proof, `pi` in RFC 9381.
pub type Proof = [u8; 80];

/// The secret key of the draw.
#[derive(Clone)]
pub struct SecretKey(pub [u8; 32]);

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey")
    }
}

impl SecretKey {
    /// Derives the public key as in RFC 8032.
    pub fn public(&self) -> PublicKey {
        let hash = Sha512::digest(self.0);
        EdwardsPoint::mul_base_clamped(std::array::from_fn(|at| hash[at]))
            .compress()
            .0
    }

    /// Computes the proof for `input`.
    pub fn prove(&self, input: &[u8]) -> Proof {
        let key = EdVrfEdwards25519TaiSecretKey::from_slice(&self.0).expect("any 32 bytes are a key");
        let proof = key
            .prove(input)
            .expect("hashing to the curve fails with probability 2^-256");
        proof.encode_to_pi().try_into().expect("a proof has 80 bytes")
    }

    /// Returns a function that makes the draw of a container's visit. The result needs no verification, because a
    /// proof that was computed with the secret key is always valid.
    pub fn prover(&self) -> impl Fn(&EquipmentId, InspectionNo) -> VerifiedDraw + Clone + use<> {
        let (key, prove) = (self.public(), self.prover_with_output());
        move |equipment: &EquipmentId, visit: InspectionNo| {
            let (proof, output) = prove(&input(equipment, visit));
            VerifiedDraw {
                equipment: equipment.clone(),
                draw: Draw::from_output(key, visit, proof, &output),
            }
        }
    }

    /// Returns a function that computes the same proofs as [`Self::prove`], each with the output that [`verify`] returns.
    ///
    /// Follows section 5.1. Unlike the library, it derives the public key once and compresses points together. All
    /// arithmetic on the secret scalar `x` and the nonce `k` must take constant time.
    fn prover_with_output(&self) -> impl Fn(&[u8]) -> (Proof, [u8; 64]) + Clone + use<> {
        let (key, expanded): (PublicKey, [u8; 64]) = (self.public(), Sha512::digest(self.0).into());
        let x = Scalar::from_bytes_mod_order(clamp_integer(std::array::from_fn(|at| expanded[at])));
        move |input: &[u8]| {
            let h = encode_to_curve(&key, input).expect("hashing to the curve fails with probability 2^-256");
            let encoded_h = h.compress();
            let nonce = Sha512::new_with_prefix(&expanded[32..]).chain_update(encoded_h.0);
            let nonce: [u8; 64] = nonce.finalize().into();
            let k = Scalar::from_bytes_mod_order_wide(&nonce);
            let gamma = x * h;
            let [gamma, u, v, output] =
                EdwardsPoint::compress_batch(&[gamma, EdwardsPoint::mul_base(&k), k * h, gamma.mul_by_cofactor()]);
            let challenge = hash(HashPurpose::Challenge, &[&key, &encoded_h.0, &gamma.0, &u.0, &v.0]);
            let c = Scalar::from(u128::from_le_bytes(std::array::from_fn(|at| challenge[at])));
            let mut proof = [0_u8; 80];
            proof[..32].copy_from_slice(&gamma.0);
            proof[32..48].copy_from_slice(&challenge[..16]);
            proof[48..].copy_from_slice((k + c * x).as_bytes());
            (proof, hash(HashPurpose::Output, &[&output.0]))
        }
    }
}

/// Returns whether `key` is a valid public key that is not of small order.
pub fn is_public_key(key: &PublicKey) -> bool {
    large_order_point(key).is_some()
}

/// Returns the VRF input for a visit (`alpha` in RFC 9381). Amending the container's documents cannot change it.
pub fn input(equipment: &EquipmentId, visit: InspectionNo) -> Vec<u8> {
    format!("portcullis.draw.v1 {equipment} {}", visit.0).into_bytes()
}

/// Verifies the proof and returns the VRF output (`beta` in RFC 9381).
///
/// Follows section 5.3. Every replica verifies every draw, and all operands are public, so this uses variable-time
/// arithmetic, which the library does not offer.
pub fn verify(key: &PublicKey, input: &[u8], proof: &Proof) -> Option<[u8; 64]> {
    let (encoded_gamma, challenge) = (CompressedEdwardsY(*proof.first_chunk()?), &proof[32..48]);
    let c = Scalar::from(u128::from_le_bytes(challenge.try_into().ok()?));
    let s = Option::<Scalar>::from(Scalar::from_canonical_bytes(*proof.last_chunk()?))?;
    let (y, gamma, h) = (
        large_order_point(key)?,
        encoded_gamma.decompress()?,
        encode_to_curve(key, input)?,
    );
    // Negating `c` instead of the points would give another result for a point outside the prime-order subgroup.
    let u = EdwardsPoint::vartime_double_scalar_mul_basepoint(&c, &-y, &s);
    let v = EdwardsPoint::vartime_multiscalar_mul([s, c], [h, -gamma]);
    let [y, h, gamma, u, v, output] = EdwardsPoint::compress_batch(&[y, h, gamma, u, v, gamma.mul_by_cofactor()]);
    let expected = hash(HashPurpose::Challenge, &[&y.0, &h.0, &gamma.0, &u.0, &v.0]);
    (gamma == encoded_gamma && expected.starts_with(challenge)).then(|| hash(HashPurpose::Output, &[&output.0]))
}

/// Hashes `input` to a point by try-and-increment (section 5.4.1.1).
fn encode_to_curve(key: &PublicKey, input: &[u8]) -> Option<EdwardsPoint> {
    (0..u8::MAX).find_map(|counter| {
        let candidate = hash(HashPurpose::EncodeToCurve, &[key, input, &[counter]]);
        Some(large_order_point(candidate.first_chunk()?)?.mul_by_cofactor())
    })
}

fn large_order_point(bytes: &[u8; 32]) -> Option<EdwardsPoint> {
    CompressedEdwardsY(*bytes)
        .decompress()
        .filter(|point| !point.is_small_order())
}

fn hash(purpose: HashPurpose, parts: &[&[u8]]) -> [u8; 64] {
    let mut hasher = Sha512::new_with_prefix([SUITE, purpose as u8]);
    parts.iter().for_each(|part| hasher.update(part));
    hasher.chain_update([0]).finalize().into()
}

/// The draw of one visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draw {
    /// The key that was active.
    pub key: PublicKey,
    /// The inspection that the draw was made for. This is the original inspection if the container was withdrawn and
    /// announced again.
    pub visit: InspectionNo,
    /// The proof.
    pub proof: Proof,
    /// The random value for sampling: bytes 0 to 7 of the output, big-endian, modulo one million.
    pub lot: u32,
    /// The tie-breaker for equal risks, derived in the same way from bytes 8 to 15.
    pub tie: u32,
}

canonical!(struct Draw { key, visit, proof, lot, tie });

impl Draw {
    /// Derives the draw from a proof. Returns `None` if the proof is invalid.
    pub fn from_proof(key: PublicKey, equipment: &EquipmentId, visit: InspectionNo, proof: Proof) -> Option<Self> {
        let output = verify(&key, &input(equipment, visit), &proof)?;
        Some(Self::from_output(key, visit, proof, &output))
    }

    fn from_output(key: PublicKey, visit: InspectionNo, proof: Proof, output: &[u8; 64]) -> Self {
        let uniform = |start: usize| {
            let number = u64::from_be_bytes(std::array::from_fn(|at| output[start + at]));
            u32::try_from(number % u64::from(CERTAIN_PPM)).unwrap_or(0)
        };
        Self {
            key,
            visit,
            proof,
            lot: uniform(0),
            tie: uniform(8),
        }
    }
}

/// A proof that has yet to be verified, with everything that its verification depends on.
#[derive(Debug, Clone)]
pub struct UnverifiedDraw {
    /// The public key that the proof must verify under.
    pub key: PublicKey,
    /// The container.
    pub equipment: EquipmentId,
    /// Its inspection.
    pub visit: InspectionNo,
    /// The proof.
    pub proof: Proof,
}

impl UnverifiedDraw {
    /// Returns `None` if the proof is invalid.
    pub fn verify(&self) -> Option<VerifiedDraw> {
        Some(VerifiedDraw {
            equipment: self.equipment.clone(),
            draw: Draw::from_proof(self.key, &self.equipment, self.visit, self.proof)?,
        })
    }
}

/// A draw whose proof is valid. It can be obtained only by verifying or proving, and has no encoding, so it never comes
/// from another process.
#[derive(Debug, Clone)]
pub struct VerifiedDraw {
    equipment: EquipmentId,
    draw: Draw,
}

impl VerifiedDraw {
    /// Returns the proof.
    pub fn proof(&self) -> Proof {
        self.draw.proof
    }
}

/// A cache of verification results. It saves time and cannot change a result, because a draw is found only by exactly
/// the key, container, visit and proof that it was verified with.
#[derive(Debug, Default)]
pub struct VerifiedDraws(BTreeMap<InspectionNo, VerifiedDraw>);

impl VerifiedDraws {
    /// Returns the result of verifying `unverified`, if it is known.
    pub fn get(&self, unverified: &UnverifiedDraw) -> Option<&Draw> {
        let VerifiedDraw { equipment, draw } = self.0.get(&unverified.visit)?;
        ((draw.key, equipment, draw.proof) == (unverified.key, &unverified.equipment, unverified.proof)).then_some(draw)
    }

    /// Removes and returns the result of verifying `unverified`, if it is known.
    pub fn take(&mut self, unverified: &UnverifiedDraw) -> Option<VerifiedDraw> {
        self.get(unverified)?;
        self.0.remove(&unverified.visit)
    }
}

impl Extend<VerifiedDraw> for VerifiedDraws {
    fn extend<T: IntoIterator<Item = VerifiedDraw>>(&mut self, draws: T) {
        self.0
            .extend(draws.into_iter().map(|verified| (verified.draw.visit, verified)));
        while self.0.len() > CACHED_DRAWS_MAX {
            self.0.pop_first();
        }
    }
}

/// Returns the channel that `random_value` selects, if any. A container drawn for an examination is also scanned.
pub fn sampled_channel(policy: &SelectionPolicy, random_value: u32) -> Option<Channel> {
    if random_value < policy.random_examination_ppm {
        Some(Channel::Examination)
    } else {
        (random_value < policy.random_ppm()).then_some(Channel::Scan)
    }
}

#[cfg(test)]
mod tests {
    use curve25519_dalek::constants::EIGHT_TORSION;
    use vrf_rfc9381::Verifier as _;
    use vrf_rfc9381::ec::edwards25519::EdVrfProof;
    use vrf_rfc9381::ec::edwards25519::tai::EdVrfEdwards25519TaiPublicKey;

    use super::*;

    fn bytes<const N: usize>(text: &str) -> [u8; N] {
        hex::decode(text).unwrap().try_into().unwrap()
    }

    /// Example 16 of RFC 9381, appendix B.3.
    #[test]
    fn the_rfc_test_vector_is_reproduced() {
        let secret = SecretKey(bytes(
            "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60",
        ));
        let public = bytes("d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a");
        assert_eq!(secret.public(), public);
        let proof = secret.prove(b"");
        assert_eq!(
            hex::encode(&proof[..32]),
            "8657106690b5526245a92b003bb079ccd1a92130477671f6fc01ad16f26f723f"
        );
        assert_eq!(
            hex::encode(&verify(&public, b"", &proof).unwrap()[..32]),
            "90cf1df3b703cce59e2a35b925d411164068269d7b2d29f3301c03dd757876ff"
        );
        assert_eq!(verify(&public, b"other", &proof), None);
    }

    #[test]
    fn the_prover_computes_the_same_proofs_as_the_library() {
        for byte in 0..64 {
            let secret = SecretKey([byte; 32]);
            let prove = secret.prover_with_output();
            for len in [0, 1, 40, 200] {
                let input = vec![byte; len];
                let (proof, output) = prove(&input);
                assert_eq!(proof, secret.prove(&input));
                assert_eq!(verify(&secret.public(), &input, &proof), Some(output));
            }
        }
    }

    #[test]
    fn a_cached_draw_is_found_only_by_what_it_was_verified_with() {
        let (secret, equipment, visit) = (SecretKey([7; 32]), "MSKU1234565".parse().unwrap(), InspectionNo(5));
        let verified = secret.prover()(&equipment, visit);
        let same = UnverifiedDraw {
            key: secret.public(),
            equipment,
            visit,
            proof: verified.proof(),
        };
        let mut cache = VerifiedDraws::default();
        cache.extend([verified]);
        assert_eq!(cache.get(&same), Some(&same.verify().unwrap().draw));
        let mut others: [UnverifiedDraw; 4] = std::array::from_fn(|_| same.clone());
        others[0].key = SecretKey([8; 32]).public();
        others[1].equipment = "TEMU3412100".parse().unwrap();
        others[2].visit = InspectionNo(6);
        others[3].proof[79] ^= 1;
        for other in others {
            assert!(cache.get(&other).is_none() && other.verify().is_none(), "{other:?}");
        }
    }

    #[test]
    fn an_unreduced_scalar_is_refused() {
        let secret = SecretKey([7; 32]);
        let mut proof = secret.prove(b"input");
        // Adds the order of the group, little-endian.
        let order: [u8; 32] = bytes("edd3f55c1a631258d69cf7a2def9de1400000000000000000000000000000010");
        let mut carry = 0;
        for (byte, add) in proof[48..].iter_mut().zip(order) {
            [*byte, carry] = (u16::from(*byte) + u16::from(add) + u16::from(carry)).to_le_bytes();
        }
        assert_eq!(verify(&secret.public(), b"input", &proof), None);
    }

    /// Verifies a proof, and compares the result with that of the library, which releases up to 0.6.0 use.
    fn verify_with_both(key: &PublicKey, input: &[u8], proof: &Proof) -> bool {
        let decoded = EdVrfProof::decode_pi(proof)
            .ok()
            .filter(|decoded| decoded.encode_to_pi() == proof);
        let expected: Option<[u8; 64]> = decoded
            .zip(EdVrfEdwards25519TaiPublicKey::from_slice(key).ok())
            .and_then(|(decoded, key)| key.verify(input, decoded).ok().map(Into::into));
        assert_eq!(verify(key, input, proof), expected);
        expected.is_some()
    }

    #[test]
    fn a_change_to_any_bit_of_the_proof_or_key_is_refused() {
        for bit in 0..640_usize {
            let (secret, input) = (SecretKey([bit.to_le_bytes()[0]; 32]), bit.to_le_bytes());
            let (key, proof) = (secret.public(), secret.prove(&input));
            assert!(verify_with_both(&key, &input, &proof));
            let (mut other_key, mut other_proof) = (key, proof);
            other_key[bit / 8 % 32] ^= 1 << (bit % 8);
            other_proof[bit / 8] ^= 1 << (bit % 8);
            assert!(!verify_with_both(&other_key, &input, &proof));
            assert!(!verify_with_both(&key, &input, &other_proof));
        }
    }

    #[test]
    fn points_outside_the_subgroup_are_judged_as_by_earlier_releases() {
        // The secret 0 gives the keys of small order.
        for (x, is_ever_valid) in [(Scalar::ZERO, false), (Scalar::from(77_u8), true)] {
            let mut valid_count = 0;
            for index in 1..64 {
                let (y, k) = (
                    EdwardsPoint::mul_base(&x) + EIGHT_TORSION[index / 8],
                    Scalar::from(5_u8),
                );
                let key = y.compress().0;
                let h = encode_to_curve(&key, b"").unwrap();
                let points = [
                    y,
                    h,
                    x * h + EIGHT_TORSION[index % 8],
                    EdwardsPoint::mul_base(&k),
                    k * h,
                ]
                .map(|point| point.compress().0);
                let challenge: [u8; 16] = *hash(HashPurpose::Challenge, &[points.as_flattened()])
                    .first_chunk()
                    .unwrap();
                let s = k + Scalar::from(u128::from_le_bytes(challenge)) * x;
                let proof = [&points[2][..], &challenge, s.as_bytes()].concat();
                valid_count += u32::from(verify_with_both(&key, b"", &proof.try_into().unwrap()));
            }
            assert_eq!(valid_count > 0, is_ever_valid);
        }
    }
}
