//! Password rules (NIST SP 800-63B, 3.1.1.2) and Argon2id hashes.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use argon2::{Algorithm, Argon2, Params, Version};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use portcullis_consensus::Blocking;
use portcullis_domain::detail;
use portcullis_personal::to_nfc;
use portcullis_wire::status;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tonic::{Code, Status};

/// The minimum for a password that is one of two factors.
const CHARACTERS_MIN: usize = 8;
const CHARACTERS_MAX: usize = 256;
/// The cost that OWASP's Password Storage Cheat Sheet recommends.
const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
/// Bounds the memory and CPU that logins can take away from container screening.
const CONCURRENT_HASHES: usize = 2;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(3);

/// Common choices in several languages. A password is rejected if it is one of these words, even when the word is
/// repeated, disguised as [`fold`] describes, or surrounded by digits and punctuation.
const COMMON_WORDS: &str = "\
    password passwort kennwort motdepasse contrasena clave senha palavrapasse wachtwoord parola sifre haslo \
    katasandi matkhau nenosiri mima пароль كلمةالسر كلمةالمرور secret geheim secreto segredo rahasia welcome \
    willkommen bienvenue bienvenido bemvindo benvenuto welkom karibu letmein changeme default login access hello \
    hallo bonjour salut hola ciao merhaba marhaba привет مرحبا iloveyou ichliebedich jetaime teamo tequiero euteamo \
    tiamo woaini love amour amor liebe habibi sunshine soleil princess princesse princesa prinzessin schatz doudou \
    chouchou mariposa estrella chocolate chocolat butterfly family famille familia freedom football fussball fußball \
    futbol futebol soccer baseball basketball liverpool chelsea arsenal barcelona realmadrid marseille flamengo \
    benfica superman batman spiderman starwars pokemon whatever trustno dragon monkey master shadow michael jennifer \
    jessica charlie mohamed mohammed muhammad jesus bismillah summer sommer winter spring autumn hiver printemps \
    verano invierno computer ordinateur internet google samsung windows test pass user guest root admin \
    administrator administrateur administrador usuario utilisateur qwerty qwertz azerty abc abcd asdf portcullis \
    customs zoll zollamt douane douanes aduana aduanas alfandega dogana officer container conteneur contenedor \
    scanner terminal port porto puerto harbour hafen";
/// Digits, the alphabet, and walks over number pads and QWERTY, QWERTZ, AZERTY and Russian keyboards. Every part of one
/// is a pattern, in either direction.
const SEQUENCES: &str = "\
    012345678901234567890 ٠١٢٣٤٥٦٧٨٩٠ abcdefghijklmnopqrstuvwxyz 147258369 741852963 789456123 159753 a1b2c3d4e5f6 \
    !@#$%^&*()_+ !\"§$%&/()= &é\"'(-è_çà)= qwertyuiopasdfghjklzxcvbnm qwertzuiopasdfghjklyxcvbnm \
    qwertzuiopüasdfghjklöä azertyuiopqsdfghjklmwxcvbn йцукенгшщзхъфывапролджэячсмитьбю 1qaz2wsx3edc4rfv5tgb6yhn7ujm \
    1qay2wsx3edc4rfv5tgb6zhn7ujm 1aqw2zsx3edc4rfv5tgb6yhn qazwsxedcrfvtgbyhnujm qaywsxedcrfvtgbzhnujm \
    aqwzsxedcrfvtgbyhn zaq12wsxcde34rfv zaq1xsw2cde3vfr4 1q2w3e4r5t6y7u8i9o0p 1q2w3e4r5t6z7u8i9o0p \
    1a2z3e4r5t6y7u8i9o0p q1w2e3r4t5y6u7i8o9p0 q1w2e3r4t5z6u7i8o9p0 a1z2e3r4t5y6u7i8o9p0 123qweasdzxc 123qweasdyxc \
    123azeqsdwxc 1234qwerasdfzxcv 1234qwerasdfyxcv 1234azerqsdfwxcv";
/// Shorter matches occur by chance.
const PATTERN_CHARACTERS_MIN: usize = 3;
/// One below the minimum length, so that a random password may contain a short pattern.
const EFFECTIVE_LENGTH_MIN: usize = CHARACTERS_MIN - 1;

/// Refuses a new password that is too short, too long or easily guessed.
pub(super) fn check_strength(password: &str, user: &str) -> Result<(), Status> {
    let lower = to_nfc(password).to_lowercase();
    let detail = if !(CHARACTERS_MIN..=CHARACTERS_MAX).contains(&lower.chars().count()) {
        detail!("password-length", min = CHARACTERS_MIN, max = CHARACTERS_MAX)
    } else if is_guessable(&lower, &user.to_lowercase()) {
        detail!("password-guessable")
    } else {
        return Ok(());
    };
    Err(status::denied_typed(Code::InvalidArgument, "WEAK_PASSWORD", &detail))
}

/// Expects both arguments in lower case.
fn is_guessable(password: &str, user: &str) -> bool {
    let letters = |text: &str| Vec::from_iter(text.chars().map(fold).filter(|c| c.is_alphanumeric()));
    let mut words = Vec::from_iter(COMMON_WORDS.split(' ').map(letters));
    words.push(letters(user));
    words.retain(|word| !word.is_empty());
    let is_repeated_word = |text: &str| {
        let text = letters(text);
        !text.is_empty()
            && words
                .iter()
                .any(|word| text.chunks(word.len()).all(|chunk| chunk == word.as_slice()))
    };
    BTreeSet::from_iter(password.chars()).len() <= 4
        || is_repeated_word(password)
        || is_repeated_word(password.trim_matches(|c: char| !c.is_alphabetic()))
        || is_mostly_patterns(&Vec::from_iter(password.chars()), &words)
}

/// Removes common accents, and maps look-alikes such as `0` and `o` to one letter.
fn fold(c: char) -> char {
    match c {
        '4' | '@' | 'à'..='å' => 'a',
        'ç' => 'c',
        '3' | 'è'..='ë' => 'e',
        '1' | '!' | 'l' | 'ì'..='ï' => 'i',
        'ñ' => 'n',
        '0' | 'ò'..='ö' => 'o',
        '5' | '$' | 'ş' => 's',
        '7' => 't',
        'ù'..='ü' => 'u',
        _ => c,
    }
}

/// Whether a password is too short when a word or a sequence counts as two characters, and a repeat as one.
fn is_mostly_patterns(password: &[char], words: &[Vec<char>]) -> bool {
    let folded = Vec::from_iter(password.iter().copied().map(fold));
    let (mut position, mut effective_length) = (0_usize, 0_usize);
    while position < password.len() && effective_length < EFFECTIVE_LENGTH_MIN {
        let rest = &password[position..];
        let repeat_length = (0..position)
            .map(|start| password[start..].iter().zip(rest).take_while(|(a, b)| a == b).count())
            .fold(0, usize::max);
        let pattern_length = words
            .iter()
            .filter(|word| folded[position..].starts_with(word.as_slice()))
            .map(Vec::len)
            .fold(sequence_length(rest), usize::max);
        let (length, weight) = if repeat_length >= pattern_length.max(PATTERN_CHARACTERS_MIN) {
            (repeat_length, 1)
        } else if pattern_length >= PATTERN_CHARACTERS_MIN {
            (pattern_length, 2)
        } else {
            (1, 1)
        };
        position += length;
        effective_length += weight;
    }
    effective_length < EFFECTIVE_LENGTH_MIN
}

/// Returns how many characters at the start of `text` follow one of the [`SEQUENCES`].
fn sequence_length(text: &[char]) -> usize {
    let is_sequence = |part: &[char]| {
        let (forward, backward) = (String::from_iter(part), String::from_iter(part.iter().rev()));
        SEQUENCES
            .split(' ')
            .any(|sequence| sequence.contains(forward.as_str()) || sequence.contains(backward.as_str()))
    };
    (1..=text.len())
        .take_while(|length| is_sequence(&text[..*length]))
        .count()
}

/// An Argon2id hash with its cost parameters, so that a later release can raise them.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct PasswordHash {
    memory_kib: u32,
    passes: u32,
    salt: [u8; 16],
    hash: [u8; 32],
}

impl PasswordHash {
    /// Matches no password, and takes as long to check as a real one.
    pub(super) fn random() -> Self {
        Self {
            memory_kib: MEMORY_KIB,
            passes: PASSES,
            salt: rand::random(),
            hash: rand::random(),
        }
    }

    fn derive(&self, password: &str) -> Result<[u8; 32], argon2::Error> {
        let params = Params::new(self.memory_kib, self.passes, 1, None)?;
        let mut hash = [0_u8; 32];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params).hash_password_into(
            password.as_bytes(),
            &self.salt,
            &mut hash,
        )?;
        Ok(hash)
    }
}

/// Hashes passwords on blocking threads, a few at a time.
pub(super) struct PasswordHasher(Arc<Semaphore>);

impl PasswordHasher {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(CONCURRENT_HASHES)))
    }

    pub(super) async fn hash(&self, password: &str) -> Result<PasswordHash, Status> {
        let salted = PasswordHash::random();
        let hash = self.derive(salted, password).await?;
        Ok(PasswordHash { hash, ..salted })
    }

    pub(super) async fn verify(&self, stored: PasswordHash, password: &str) -> Result<bool, Status> {
        let hash = self.derive(stored, password).await?;
        Ok(verify_slices_are_equal(&hash, &stored.hash).is_ok())
    }

    async fn derive(&self, parameters: PasswordHash, password: &str) -> Result<[u8; 32], Status> {
        let Ok(Ok(permit)) = tokio::time::timeout(QUEUE_TIMEOUT, Arc::clone(&self.0).acquire_owned()).await else {
            return Err(status::not_applied(
                "OVERLOADED",
                "too many logins at once; try again",
                QUEUE_TIMEOUT,
            ));
        };
        let password = to_nfc(password);
        let derived = Blocking::Threads.run(move || {
            // The thread holds the permit, because it outlives a cancelled call.
            let _permit = permit;
            parameters
                .derive(&password)
                .map_err(|error| io::Error::other(error.to_string()))
        });
        derived
            .await
            .map_err(|error| status::internal(&format!("cannot hash the password: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guessable_passwords_are_refused_without_composition_rules() {
        for weak in [
            "",
            "kq7-x",
            "Password123!",
            "123456789",
            "abababab",
            "Ana.Berg2026",
            "qwertzuiop",
        ] {
            assert!(check_strength(weak, "ana.berg").is_err(), "{weak}");
        }
        assert!(check_strength(&"crane ".repeat(50), "ana").is_err());
        for good in ["gulls over the quay", "840271956302", "港口的起重机很高大"] {
            assert!(check_strength(good, "ana").is_ok(), "{good}");
        }
    }

    #[test]
    fn sequences_repeats_and_disguised_words_are_refused() {
        for weak in [
            "123456789a",
            "qwer1234",
            "1234qwer!",
            "azertyuiop",
            "poiuytreza",
            "qsdfghjklm1",
            "1qay2wsx",
            "zaq12wsx",
            "!@#$%^&*",
            "١٢٣٤٥٦٧٨٩",
            "kq7-xkq7-x",
            "motdepasse",
            "Mot de passe 2026",
            "Contraseña1",
            "P@$$w0rd2026!",
            "пароль123",
            "adminpassword",
            "douane123abc",
            "anaberg1987",
        ] {
            assert!(check_strength(weak, "ana.berg").is_err(), "{weak}");
        }
        for good in [
            "kq7-xv2m",
            "cranes in the fog",
            "three cranes at low tide",
            "a ferry behind the mole",
            "Möwen über Kai 7 & <8>",
            "summer dragon terminal",
        ] {
            assert!(check_strength(good, "...").is_ok(), "{good}");
        }
    }

    #[tokio::test]
    async fn hashes_are_salted_and_match_either_unicode_form() {
        let hasher = PasswordHasher::new();
        let stored = hasher.hash("m\u{f6}wen am kai").await.unwrap();
        assert!(hasher.verify(stored, "mo\u{308}wen am kai").await.unwrap());
        assert!(!hasher.verify(stored, "mowen am kai").await.unwrap());
        assert_ne!(stored.hash, hasher.hash("m\u{f6}wen am kai").await.unwrap().hash);
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_hasher_refuses_further_work() {
        let hasher = PasswordHasher::new();
        let _busy = hasher.0.acquire_many(CONCURRENT_HASHES as u32).await.unwrap();
        let refused = hasher.verify(PasswordHash::random(), "any").await.unwrap_err();
        assert!(refused.message().contains("too many logins"));
    }
}
