//! Validates ID tokens and extracts the user's name.
//!
//! The token comes directly from the identity provider over an authenticated connection, so its signature is not
//! verified (OpenID Connect Core 3.1.3.7, step 6). The issuer, audience, expiry and nonce are checked.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use portcullis_domain::access::{Name, NameKind};
use serde_json::Value;

/// Allowed clock skew, in seconds.
const LEEWAY_S: u64 = 60;

/// The values that an ID token is validated against.
#[derive(Debug)]
pub(super) struct ExpectedClaims<'a> {
    pub(super) issuer: &'a str,
    pub(super) client: &'a str,
    /// The nonce of the authorization request. Empty in the device flow, which has none.
    pub(super) nonce: &'a str,
    /// The current Unix time, in seconds.
    pub(super) now_s: u64,
}

/// Validates an ID token and returns its claims.
///
/// # Errors
/// Fails if the token is malformed, has expired or does not match `expected`.
pub(super) fn validate_id_token(token: &str, expected: &ExpectedClaims<'_>) -> Result<Value, String> {
    let payload = token
        .split('.')
        .nth(1)
        .and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
    let claims: Option<Value> = payload.and_then(|payload| serde_json::from_slice(&payload).ok());
    let claims = claims.ok_or("its ID token cannot be read")?;
    let text = |claim: &str| claims[claim].as_str().unwrap_or_default();
    if text("iss") != expected.issuer {
        return Err(format!(
            "its ID token is from {:?}, and login.issuer is {:?}",
            text("iss"),
            expected.issuer
        ));
    }
    let audience = &claims["aud"];
    let audience_matches = audience.as_str() == Some(expected.client)
        || audience
            .as_array()
            .is_some_and(|all| all.iter().any(|entry| entry == expected.client));
    let authorized_party = claims["azp"].as_str();
    if !audience_matches || authorized_party.is_some_and(|authorized_party| authorized_party != expected.client) {
        return Err("its ID token is for another client".to_owned());
    }
    let expires_at = claims["exp"].as_f64().unwrap_or_default();
    if expires_at + (LEEWAY_S as f64) < expected.now_s as f64 {
        return Err("its ID token has expired; compare the clocks of the provider and the node".to_owned());
    }
    if !expected.nonce.is_empty() && text("nonce") != expected.nonce {
        return Err("its ID token belongs to another login".to_owned());
    }
    Ok(claims)
}

/// Parses the value of `claim` as a person's name.
///
/// # Errors
/// Fails if the claim is missing or is not a valid name.
pub(super) fn person_name(claims: &Value, claim: &str) -> Result<Name, String> {
    let id = claims[claim].as_str().ok_or_else(|| {
        format!(
            "it did not return {claim:?}; configure it to send that claim to this client, or set login.claim to \
         another claim"
        )
    })?;
    Name::new(NameKind::Person, id).map_err(|error| format!("{claim} is not a valid name: {error}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn name_from_token(claims: &Value, nonce: &str) -> Result<String, String> {
        let token = format!("e30.{}.sig", URL_SAFE_NO_PAD.encode(claims.to_string()));
        let expected = ExpectedClaims {
            issuer: "https://login.example",
            client: "portcullis",
            nonce,
            now_s: 1_000_000,
        };
        let claims = validate_id_token(&token, &expected)?;
        person_name(&claims, "preferred_username").map(|name| name.to_string())
    }

    #[test]
    fn tokens_with_invalid_claims_are_rejected() {
        let good = json!({
            "iss": "https://login.example", "aud": ["other", "portcullis"], "exp": 1_000_030, "nonce": "n-1",
            "preferred_username": "ana@port.example",
        });
        assert_eq!(name_from_token(&good, "n-1").unwrap(), "person/ana@port.example");
        for (claim, value, expected) in [
            ("iss", json!("https://evil.example"), "is from"),
            ("aud", json!("other"), "another client"),
            ("azp", json!("other"), "another client"),
            ("exp", json!(999_000), "has expired"),
            ("exp", json!(null), "has expired"),
            ("nonce", json!("n-2"), "another login"),
            ("preferred_username", json!(null), "login.claim"),
            ("preferred_username", json!("Ana Lopez"), "not a valid name"),
        ] {
            let mut invalid = good.clone();
            invalid[claim] = value;
            let error = name_from_token(&invalid, "n-1").unwrap_err();
            assert!(error.contains(expected), "{claim}: {error}");
        }
        assert!(
            validate_id_token(
                "no token",
                &ExpectedClaims {
                    issuer: "",
                    client: "",
                    nonce: "",
                    now_s: 0
                }
            )
            .is_err()
        );
    }
}
