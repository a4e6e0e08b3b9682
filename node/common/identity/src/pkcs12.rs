//! Writes PKCS#12 files (RFC 7292), from which browsers import a client certificate.
//!
//! The algorithms are the defaults of OpenSSL 3: PBES2 with PBKDF2 and AES-256-CBC for the key, and HMAC-SHA-256 for the file.

use std::num::NonZeroU32;

use aws_lc_rs::cipher::{AES_256, EncryptionContext, PaddedBlockEncryptingKey, UnboundCipherKey};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::{hmac, pbkdf2};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use yasna::models::ObjectIdentifier;
use yasna::{Tag, construct_der};

/// Iteration count for deriving both the encryption key and the MAC key.
const ITERATIONS: u32 = 100_000;
const SHA256_BLOCK_BYTES: usize = 64;

const PKCS7_DATA: &[u64] = &[1, 2, 840, 113_549, 1, 7, 1];
const SHROUDED_KEY_BAG: &[u64] = &[1, 2, 840, 113_549, 1, 12, 10, 1, 2];
const CERTIFICATE_BAG: &[u64] = &[1, 2, 840, 113_549, 1, 12, 10, 1, 3];
const X509_CERTIFICATE: &[u64] = &[1, 2, 840, 113_549, 1, 9, 22, 1];
const FRIENDLY_NAME: &[u64] = &[1, 2, 840, 113_549, 1, 9, 20];
const LOCAL_KEY_ID: &[u64] = &[1, 2, 840, 113_549, 1, 9, 21];
const PBES2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 13];
const PBKDF2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 12];
const HMAC_WITH_SHA256: &[u64] = &[1, 2, 840, 113_549, 2, 9];
const AES_256_CBC: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 1, 42];
const DIGEST_SHA256: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 1];

/// Converts a PEM-encoded PKCS#8 key and certificate chain to PKCS#12. `label` is the name shown in certificate stores.
///
/// Returns `None` if `pem` lacks the key or the certificate.
pub fn from_pem(pem: &str, label: &str, password: &str) -> Option<Vec<u8>> {
    let key = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).ok()?;
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let chain = chain.ok()?;
    let (leaf, issuers) = chain.split_first()?;

    let label = construct_der(|der| der.write_bmp_string(label));
    let key_id = octets(&digest(&SHA256, leaf).as_ref()[..20]);
    let attributes = set(&[
        sequence(&[oid(FRIENDLY_NAME), set(&[label])]),
        sequence(&[oid(LOCAL_KEY_ID), set(&[key_id])]),
    ]);
    let certificate = |der: &[u8]| explicitly_tagged(&typed_content(X509_CERTIFICATE, der));
    let mut certificates = vec![sequence(&[oid(CERTIFICATE_BAG), certificate(leaf), attributes.clone()])];
    for issuer in issuers {
        certificates.push(sequence(&[oid(CERTIFICATE_BAG), certificate(issuer)]));
    }
    let key = encrypt_key(key.secret_pkcs8_der(), password)?;
    let key = sequence(&[oid(SHROUDED_KEY_BAG), explicitly_tagged(&key), attributes]);
    let authenticated_safe = sequence(&[
        typed_content(PKCS7_DATA, &sequence(&certificates)),
        typed_content(PKCS7_DATA, &sequence(&[key])),
    ]);
    Some(sequence(&[
        integer(3),
        typed_content(PKCS7_DATA, &authenticated_safe),
        mac_data(&authenticated_safe, password),
    ]))
}

/// Returns an `EncryptedPrivateKeyInfo` (RFC 8018, A.4).
fn encrypt_key(pkcs8: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, iv) = (rand::random::<[u8; 16]>(), rand::random::<[u8; 16]>());
    let mut secret = [0; 32];
    let iterations = NonZeroU32::new(ITERATIONS)?;
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        iterations,
        &salt,
        password.as_bytes(),
        &mut secret,
    );
    let cipher = PaddedBlockEncryptingKey::cbc_pkcs7(UnboundCipherKey::new(&AES_256, &secret).ok()?).ok()?;
    let mut encrypted = pkcs8.to_vec();
    cipher
        .less_safe_encrypt(&mut encrypted, EncryptionContext::Iv128(iv.into()))
        .ok()?;

    let derivation = sequence(&[octets(&salt), integer(ITERATIONS), algorithm(HMAC_WITH_SHA256)]);
    let parameters = sequence(&[
        sequence(&[oid(PBKDF2), derivation]),
        sequence(&[oid(AES_256_CBC), octets(&iv)]),
    ]);
    Some(sequence(&[sequence(&[oid(PBES2), parameters]), octets(&encrypted)]))
}

/// Returns the `MacData`. Its key is the first block of the derivation in RFC 7292, B.2, with the purpose ID 3, which
/// selects a MAC key.
fn mac_data(content: &[u8], password: &str) -> Vec<u8> {
    let salt = rand::random::<[u8; 16]>();
    let password: Vec<u8> = password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect();
    let mut input = vec![3_u8; SHA256_BLOCK_BYTES];
    for part in [&salt[..], &password[..]] {
        input.extend(
            part.iter()
                .cycle()
                .take(part.len().next_multiple_of(SHA256_BLOCK_BYTES)),
        );
    }
    let key = (1..ITERATIONS).fold(digest(&SHA256, &input), |hash, _| digest(&SHA256, hash.as_ref()));
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_ref()), content);
    let mac = sequence(&[algorithm(DIGEST_SHA256), octets(mac.as_ref())]);
    sequence(&[mac, octets(&salt), integer(ITERATIONS)])
}

fn typed_content(kind: &[u64], content: &[u8]) -> Vec<u8> {
    sequence(&[oid(kind), explicitly_tagged(&octets(content))])
}

fn algorithm(id: &[u64]) -> Vec<u8> {
    sequence(&[oid(id), construct_der(|der| der.write_null())])
}

fn sequence(items: &[Vec<u8>]) -> Vec<u8> {
    construct_der(|der| der.write_sequence(|list| items.iter().for_each(|item| list.next().write_der(item))))
}

fn set(items: &[Vec<u8>]) -> Vec<u8> {
    construct_der(|der| der.write_set_of(|list| items.iter().for_each(|item| list.next().write_der(item))))
}

fn explicitly_tagged(item: &[u8]) -> Vec<u8> {
    construct_der(|der| der.write_tagged(Tag::context(0), |inner| inner.write_der(item)))
}

fn oid(components: &[u64]) -> Vec<u8> {
    construct_der(|der| der.write_oid(&ObjectIdentifier::from_slice(components)))
}

fn octets(bytes: &[u8]) -> Vec<u8> {
    construct_der(|der| der.write_bytes(bytes))
}

fn integer(value: u32) -> Vec<u8> {
    construct_der(|der| der.write_u32(value))
}
