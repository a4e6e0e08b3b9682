//! Generates and displays TOTP keys and recovery codes.

use maud::{Markup, html};

use crate::controls::push_percent_encoded;
use crate::language::say;
use crate::qr_code::qr_code;

const BASE32: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const KEY_CHARACTERS: usize = 32;

fn random_base32(length: usize) -> String {
    (0..length)
        .map(|_| char::from(BASE32[usize::from(rand::random::<u8>() % 32)]))
        .collect()
}

fn in_groups_of_four(text: &str, separator: &str) -> String {
    Vec::from_iter(text.as_bytes().chunks(4).map(String::from_utf8_lossy)).join(separator)
}

pub(super) fn generate_recovery_codes() -> Vec<String> {
    (0..10).map(|_| in_groups_of_four(&random_base32(16), "-")).collect()
}

/// Renders a TOTP key as a QR code, text and a hidden field. A rejected form reuses the submitted key, because the
/// phone has already stored it.
pub(super) fn key_field(user: &str, host: &str, submitted_key: &str) -> Markup {
    let key = match submitted_key.len() == KEY_CHARACTERS && submitted_key.bytes().all(|byte| BASE32.contains(&byte)) {
        true => submitted_key.to_owned(),
        false => random_base32(KEY_CHARACTERS),
    };
    html! {
        p { (say!("account-scan")) }
        (qr_code(&key_uri(user, host, &key), &say!("account-qr-code")))
        p.s { (say!("account-type-key")) br; code #totp-key { (in_groups_of_four(&key, " ")) } }
        input type="hidden" name="key" value=(key);
    }
}

/// The label includes the host, because some apps overwrite a key that has the same label.
fn key_uri(user: &str, host: &str, key: &str) -> String {
    // Apps split the label at a colon, even an encoded one.
    let host = host.replace(':', "-");
    let account = Vec::from_iter([user, host.as_str()].into_iter().filter(|part| !part.is_empty())).join("@");
    let mut uri = "otpauth://totp/Portcullis".to_owned();
    if !account.is_empty() {
        uri.push(':');
        push_percent_encoded(&mut uri, &account);
    }
    format!("{uri}?secret={key}&issuer=Portcullis")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_name_cannot_inject_uri_parameters() {
        assert_eq!(
            key_uri("a?secret=B", "", "K"),
            "otpauth://totp/Portcullis:a%3Fsecret%3DB?secret=K&issuer=Portcullis"
        );
    }

    #[test]
    fn label_tells_installations_apart() {
        for (user, host, label) in [
            ("ana", "customs.example", "ana%40customs.example"),
            ("ana", "localhost:7401", "ana%40localhost-7401"),
            ("", "customs.example", "customs.example"),
        ] {
            assert_eq!(
                key_uri(user, host, "K"),
                format!("otpauth://totp/Portcullis:{label}?secret=K&issuer=Portcullis")
            );
        }
    }

    #[test]
    fn submitted_key_is_reused_only_if_valid() {
        let key = random_base32(KEY_CHARACTERS);
        assert!(key_field("ana", "", &key).into_string().contains(&key));
        assert!(!key_field("ana", "", "not-a-key").into_string().contains("not-a-key"));
    }
}
