//! An officer's self-declared name on a node without authentication. It is stored in a cookie, so that a case is
//! reserved and signed under the same name.

use std::sync::OnceLock;

use axum::extract::Request;
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use maud::{Markup, html};

use crate::browser::{cookie, set_cookie_header};
use crate::language::say;

const COOKIE: &str = "portcullis-officer";
/// The longest principal that the API accepts.
const MAX_NAME_BYTES: usize = 64;

tokio::task_local! {
    static ENTERED_NAME: OnceLock<String>;
}

/// Returns whether the API accepts `text` as a principal.
pub(crate) fn is_valid_principal(text: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Converts an entered name to a principal: `José Müller` becomes `Jose.Muller`.
pub(crate) fn to_principal(name: &str) -> String {
    Vec::from_iter(any_ascii::any_ascii(name).split_whitespace()).join(".")
}

/// Returns the name in the cookie, or an empty string if it is missing or invalid.
pub(super) fn name_from_cookie(headers: &HeaderMap) -> String {
    let decoded = cookie(headers, COOKIE).and_then(|value| URL_SAFE_NO_PAD.decode(value).ok());
    let name = decoded.and_then(|bytes| String::from_utf8(bytes).ok());
    name.filter(|name| is_valid_principal(name)).unwrap_or_default()
}

/// Sets the name cookie on the response to the current request.
pub(crate) fn remember(name: &str) {
    if is_valid_principal(name) {
        let _ = ENTERED_NAME.try_with(|slot| slot.set(name.to_owned()));
    }
}

/// Middleware that sets the cookie for [`remember`].
pub(crate) async fn cookie_middleware(request: Request, next: Next) -> Response {
    let respond = async {
        let mut response = next.run(request).await;
        if let Some(name) = ENTERED_NAME.with(|slot| slot.get().cloned()) {
            let (header, value) = set_cookie_header(COOKIE, &URL_SAFE_NO_PAD.encode(name), false);
            if let Ok(value) = value.parse() {
                response.headers_mut().append(header, value);
            }
        }
        response
    };
    ENTERED_NAME.scope(OnceLock::new(), respond).await
}

/// The form field for the name.
pub(super) fn field(name: &str) -> Markup {
    html! {
        label.name {
            span { (say!("your-name")) }
            input name="officer" value=(name) autocomplete="username" maxlength=(MAX_NAME_BYTES) required;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_spaces_and_accents_becomes_a_principal() {
        assert_eq!(to_principal(" José  Müller "), "Jose.Muller");
        assert_eq!(to_principal("person/ana"), "person/ana");
    }

    #[test]
    fn invalid_cookie_is_ignored() {
        let read = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("cookie", format!("{COOKIE}={value}").parse().unwrap());
            name_from_cookie(&headers)
        };
        assert_eq!(read(&URL_SAFE_NO_PAD.encode("ana;b")), "ana;b");
        for other in ["two words", &"x".repeat(65), "\u{0}"] {
            assert_eq!(read(&URL_SAFE_NO_PAD.encode(other)), "");
        }
        assert_eq!(read("!"), "");
    }
}
