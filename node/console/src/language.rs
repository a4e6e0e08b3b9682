//! Localization: the user's language and the port's time zone. Each language has a directory of Project Fluent files in
//! `texts`. `say!` and `phrase!` look up a message by key.

use std::sync::{LazyLock, OnceLock};

use axum::extract::{Form, Request};
use axum::http::header::ACCEPT_LANGUAGE;
use axum::http::{Extensions, HeaderMap};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Redirect, Response};
use fluent_bundle::concurrent::FluentBundle;
use fluent_bundle::{FluentArgs, FluentResource, FluentValue};
use jiff::tz::TimeZone;
use maud::{Markup, html};

use crate::browser::{cookie, is_encrypted, set_cookie_header};
use crate::form::Fields;

const LANGUAGE_COOKIE: &str = "portcullis-language";

/// A supported UI language.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    English,
    German,
}

impl Language {
    pub(crate) const ALL: [Self; 2] = [Self::English, Self::German];

    /// Returns the language tag used in HTTP and HTML.
    pub(crate) fn code(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::German => "de",
        }
    }

    /// Returns the language's native name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::English => "English",
            Self::German => "Deutsch",
        }
    }

    pub(crate) fn decimal_mark(self) -> &'static str {
        match self {
            Self::English => ".",
            Self::German => ",",
        }
    }

    pub(crate) fn from_code(code: &str) -> Option<Self> {
        let primary = code.split('-').next().unwrap_or_default();
        Self::ALL
            .into_iter()
            .find(|language| language.code().eq_ignore_ascii_case(primary))
    }

    /// Selects the language from the cookie, falling back to the best match in `Accept-Language`.
    fn negotiate(headers: &HeaderMap) -> Self {
        if let Some(chosen) = cookie(headers, LANGUAGE_COOKIE).and_then(Self::from_code) {
            return chosen;
        }
        let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|accepted| accepted.to_str().ok());
        let mut accepted: Vec<_> = accepted
            .unwrap_or_default()
            .split(',')
            .filter_map(|entry| {
                let (code, weight) = entry.split_once(";q=").unwrap_or((entry, "1"));
                Some((Self::from_code(code.trim())?, weight.trim().parse::<f32>().ok()?))
            })
            .filter(|(_, weight)| *weight > 0.0)
            .collect();
        accepted.sort_by(|(_, weight), (_, other_weight)| other_weight.total_cmp(weight));
        accepted.first().map_or(Self::English, |(language, _)| *language)
    }

    /// The language's Fluent files, joined.
    fn fluent_source(self) -> &'static str {
        macro_rules! files {
            ($code:literal) => {
                concat!(
                    include_str!(concat!("../texts/", $code, "/shift.ftl")),
                    include_str!(concat!("../texts/", $code, "/air.ftl")),
                    include_str!(concat!("../texts/", $code, "/help.ftl")),
                    include_str!(concat!("../texts/", $code, "/case.ftl")),
                    include_str!(concat!("../texts/", $code, "/desk.ftl")),
                    include_str!(concat!("../texts/", $code, "/uploads.ftl")),
                    include_str!(concat!("../texts/", $code, "/jobs.ftl")),
                    include_str!(concat!("../texts/", $code, "/mail.ftl")),
                    include_str!(concat!("../texts/", $code, "/pilot.ftl")),
                    include_str!(concat!("../texts/", $code, "/reports.ftl")),
                    include_str!(concat!("../texts/", $code, "/people.ftl")),
                    include_str!(concat!("../texts/", $code, "/today.ftl")),
                    include_str!(concat!("../texts/", $code, "/gatehouse.ftl")),
                    include_str!(concat!("../texts/", $code, "/recovery.ftl")),
                    include_str!(concat!("../texts/", $code, "/viewer.ftl")),
                )
            };
        }
        match self {
            Self::English => files!("en"),
            // The node sends details in English, so only other languages have files for them.
            Self::German => concat!(
                files!("de"),
                include_str!("../texts/de/details.ftl"),
                include_str!("../texts/de/matches.ftl"),
                include_str!("../texts/de/report-texts.ftl")
            ),
        }
    }

    fn bundle(self) -> &'static Bundle {
        static BUNDLES: LazyLock<[Bundle; 2]> = LazyLock::new(|| Language::ALL.map(load_bundle));
        &BUNDLES[self as usize]
    }
}

type Bundle = FluentBundle<FluentResource>;

fn load_bundle(language: Language) -> Bundle {
    let code = language.code().parse().unwrap_or_default();
    let mut bundle = FluentBundle::new_concurrent(vec![code]);
    // Interpolated names need no bidi isolation, and the isolation marks would end up in copied text.
    bundle.set_use_isolating(false);
    bundle.set_formatter(Some(|value, _| match value {
        FluentValue::Number(count) => Some(format_number(count.value as u64)),
        _ => None,
    }));
    // Parse errors are ignored here. A test checks that there are none.
    let source = FluentResource::try_new(language.fluent_source().to_owned()).unwrap_or_else(|(partial, _)| partial);
    bundle.add_resource_overriding(source);
    bundle
}

/// The locale of the current request.
struct Locale {
    language: Language,
    /// The port's time zone, set from the node's status before rendering.
    zone: OnceLock<TimeZone>,
}

tokio::task_local! {
    static LOCALE: Locale;
}

/// Middleware that sets the locale for the duration of a request.
pub(crate) async fn with_locale(request: Request, next: Next) -> Response {
    let locale = Locale {
        language: Language::negotiate(request.headers()),
        zone: OnceLock::new(),
    };
    LOCALE.scope(locale, next.run(request)).await
}

/// Stores the selected language in a cookie and redirects back to the previous page.
pub(crate) async fn set_language(extensions: Extensions, Form(fields): Form<Vec<(String, String)>>) -> Response {
    const MAX_AGE_ONE_YEAR: &str = "; Max-Age=31536000";
    let fields = Fields(fields);
    let chosen = Language::from_code(fields.get("language")).unwrap_or(Language::English);
    let (name, cookie) = set_cookie_header(LANGUAGE_COOKIE, chosen.code(), is_encrypted(&extensions));
    (
        [(name, cookie + MAX_AGE_ONE_YEAR)],
        Redirect::to(safe_redirect_path(fields.get("back"))),
    )
        .into_response()
}

/// Returns `address` if it is a local path, and `/` otherwise. Prevents open redirects.
pub(crate) fn safe_redirect_path(address: &str) -> &str {
    let is_local = address
        .strip_prefix('/')
        .is_some_and(|rest| !rest.starts_with(['/', '\\']) && address.bytes().all(|byte| byte.is_ascii_graphic()));
    if is_local { address } else { "/" }
}

/// Returns the current request's language.
pub(crate) fn language() -> Language {
    LOCALE.try_with(|locale| locale.language).unwrap_or(Language::English)
}

/// Formats an integer with the thousands separator of the user's language.
pub(crate) fn format_number(value: u64) -> String {
    let separator = match language() {
        Language::English => ',',
        Language::German => '.',
    };
    let digits = value.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(separator);
        }
        text.push(digit);
    }
    text
}

/// Sets the port's time zone for the current request. An unknown zone falls back to UTC.
pub(crate) fn set_time_zone(zone: &str) {
    let zone = TimeZone::get(zone).unwrap_or(TimeZone::UTC);
    let _ = LOCALE.try_with(|locale| locale.zone.set(zone));
}

/// Returns the port's time zone, or UTC if it has not been set.
pub(crate) fn port_time_zone() -> TimeZone {
    let zone = LOCALE.try_with(|locale| locale.zone.get().cloned());
    zone.ok().flatten().unwrap_or(TimeZone::UTC)
}

/// An argument for a message's placeholder.
pub(crate) enum Part {
    Number(u64),
    Text(String),
    Markup(Markup),
}

macro_rules! parts {
    ($($kind:ty => $part:ident $convert:expr;)*) => {
        $(impl From<$kind> for Part {
            fn from(value: $kind) -> Self {
                Self::$part(($convert)(value))
            }
        })*
    };
}

parts! {
    u64 => Number std::convert::identity;
    u32 => Number u64::from;
    usize => Number |count| count as u64;
    String => Text std::convert::identity;
    &str => Text str::to_owned;
    &String => Text String::clone;
    Markup => Markup std::convert::identity;
}

/// Fluent produces only plain text, so `format_html` passes it each HTML argument as an index between two of these
/// delimiters, and substitutes the HTML afterwards. No message contains this private-use character.
const ARG_DELIMITER: char = '\u{E000}';

/// Formats a message as plain text.
pub(crate) fn format_text(key: &str, parts: Vec<(&'static str, Part)>) -> String {
    let mut args = FluentArgs::new();
    for (name, part) in parts {
        match part {
            Part::Number(count) => args.set(name, count),
            Part::Text(text) => args.set(name, text),
            Part::Markup(markup) => args.set(name, markup.into_string()),
        }
    }
    format(key, &args)
}

/// Formats a message as HTML. Markup arguments are inserted as is, and text arguments are escaped.
pub(crate) fn format_html(key: &str, parts: Vec<(&'static str, Part)>) -> Markup {
    let (mut args, mut fragments) = (FluentArgs::new(), Vec::new());
    for (name, part) in parts {
        let fragment = match part {
            Part::Number(count) => {
                args.set(name, count);
                continue;
            }
            Part::Text(text) => html! { (text) },
            Part::Markup(markup) => markup,
        };
        args.set(name, format!("{ARG_DELIMITER}{}{ARG_DELIMITER}", fragments.len()));
        fragments.push(fragment);
    }
    let text = format(key, &args);
    html! {
        @for (position, piece) in text.split(ARG_DELIMITER).enumerate() {
            @if position % 2 == 0 { (piece) }
            @else if let Some(part) = piece.parse().ok().and_then(|index: usize| fragments.get(index)) { (part) }
        }
    }
}

/// Returns the message for an API code in the user's language, if there is one. The API itself describes codes in
/// English.
pub(crate) fn translate_code(kind: &str, code: &str, subject: &str) -> Option<String> {
    let mut args = FluentArgs::new();
    args.set("about", subject);
    try_format(language(), &format!("{kind}-{code}"), &args)
}

/// The case-insensitive inverse of [`translate_code`].
pub(crate) fn code_for_text(kind: &str, text: &str) -> Option<&'static str> {
    let lines = language().fluent_source().lines();
    let mut texts = lines.filter_map(|line| line.strip_prefix(kind)?.strip_prefix('-')?.split_once(" = "));
    texts
        .find(|(_, message)| message.to_lowercase() == text.to_lowercase())
        .map(|(code, _)| code)
}

fn format(key: &str, args: &FluentArgs) -> String {
    let translated = try_format(language(), key, args);
    translated
        .or_else(|| try_format(Language::English, key, args))
        .unwrap_or_else(|| key.to_owned())
}

pub(crate) fn try_format(language: Language, key: &str, args: &FluentArgs) -> Option<String> {
    let bundle = language.bundle();
    let pattern = bundle.get_message(key)?.value()?;
    Some(bundle.format_pattern(pattern, Some(args), &mut Vec::new()).into_owned())
}

/// Formats the message `$key` in the user's language, with named arguments.
macro_rules! say {
    ($key:literal $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::language::format_text($key, vec![$((stringify!($name), $crate::language::Part::from($value))),*])
    };
}

/// Like `say!`, but returns HTML and accepts markup arguments.
macro_rules! phrase {
    ($key:literal $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::language::format_html($key, vec![$((stringify!($name), $crate::language::Part::from($value))),*])
    };
}

pub(crate) use {phrase, say};

#[cfg(test)]
pub(crate) fn in_german<T>(action: impl FnOnce() -> T) -> T {
    let locale = Locale {
        language: Language::German,
        zone: OnceLock::from(TimeZone::get("Europe/Berlin").unwrap()),
    };
    LOCALE.sync_scope(locale, action)
}

/// Finds an internal term in `text` for which `docs/glossary.md` has a user-facing word. Ignores Fluent variables and
/// selectors.
#[cfg(test)]
pub(crate) fn internal_term(text: &str) -> Option<&'static str> {
    // Word prefixes. A trailing space requires a whole-word match.
    const TERMS: &str = "adjudicat|adrift|announc|conclude|conclusion|db |deciban|decibel|engine |honest|innocent|ledger|\
        proposal|release gate|ruling|second look|stands |tier|unannounced";
    let words = text.split(|character: char| !character.is_alphanumeric() && !matches!(character, '$' | '['));
    let words = format!(" {} ", Vec::from_iter(words).join(" ").to_lowercase());
    TERMS.split('|').find(|term| words.contains(&format!(" {term}")))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};
    use std::path::PathBuf;

    use axum::http::HeaderValue;

    use super::*;

    /// Key prefixes of the messages that translate API codes.
    const CODE_PREFIXES: [&str; 13] = [
        "meaning-",
        "detail-",
        "gas-",
        "recovery-detail-",
        "scan-flaw-",
        "substance-",
        "condition-field-",
        "finding-",
        "refusal-",
        "event-",
        "alarm-",
        "chart-",
        "gate-",
    ];

    /// Maps each message key to the names of its variables.
    fn message_variables(source: &str) -> BTreeMap<String, BTreeSet<String>> {
        let parsed = FluentResource::try_new(source.to_owned());
        if let Err((_, errors)) = &parsed {
            panic!("{errors:?}");
        }
        let mut variables_by_key: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut current_key = String::new();
        for line in source.lines().filter(|line| !line.starts_with('#')) {
            if let Some((name, _)) = line
                .split_once(" =")
                .filter(|_| line.starts_with(|c: char| c.is_ascii_lowercase()))
            {
                current_key = name.to_owned();
                assert!(
                    variables_by_key.insert(current_key.clone(), BTreeSet::new()).is_none(),
                    "{current_key} is defined twice"
                );
            }
            for part in line.split('$').skip(1) {
                let name = part
                    .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
                    .next()
                    .unwrap();
                variables_by_key.get_mut(&current_key).unwrap().insert(name.to_owned());
            }
        }
        variables_by_key
    }

    fn files_under(path: PathBuf) -> Vec<PathBuf> {
        match std::fs::read_dir(&path) {
            Ok(entries) => entries.flat_map(|entry| files_under(entry.unwrap().path())).collect(),
            Err(_) => vec![path],
        }
    }

    #[test]
    fn all_messages_are_translated_and_used() {
        let english = message_variables(Language::English.fluent_source());
        let is_code_key = |name: &str| CODE_PREFIXES.iter().any(|start| name.starts_with(start));
        let mut german = message_variables(Language::German.fluent_source());
        german.retain(|name, _| !is_code_key(name) || english.contains_key(name));
        assert_eq!(german, english);
        let sources = files_under(concat!(env!("CARGO_MANIFEST_DIR"), "/src").into()).into_iter();
        let read_file = |file| std::fs::read_to_string(file).unwrap();
        let sources: Vec<_> = sources
            .map(|file| {
                read_file(file)
                    .split("#[cfg(test)]\nmod tests")
                    .next()
                    .unwrap()
                    .to_owned()
            })
            .collect();
        let mut used = BTreeMap::new();
        for source in &sources {
            for start in ["say!(", "phrase!("] {
                for call in source.split(start).skip(1) {
                    let call = call.trim_start();
                    if let Some(rest) = call.strip_prefix('"') {
                        let (name, rest) = rest.split_once('"').unwrap();
                        // A comma after the key means that the call has arguments.
                        let has_args = rest.starts_with(',');
                        *used.entry(name.to_owned()).or_insert(false) |= has_args;
                    }
                }
            }
        }
        for (name, has_args) in &used {
            let text = english.get(name).unwrap_or_else(|| panic!("missing message {name}"));
            assert_eq!(*has_args, !text.is_empty(), "argument mismatch for {name}");
        }
        let unused: Vec<_> = english
            .keys()
            .filter(|name| !used.contains_key(*name) && !is_code_key(name))
            .collect();
        assert!(unused.is_empty(), "{unused:?}");
    }

    #[test]
    fn german_details_use_english_ids_and_arguments() {
        let files = files_under(concat!(env!("CARGO_MANIFEST_DIR"), "/../../actors/domain/texts/en").into());
        let english = String::from_iter(files.iter().map(|file| std::fs::read_to_string(file).unwrap()));
        let english = BTreeMap::from_iter(english.lines().filter_map(|line| line.split_once(" = ")));
        let german = concat!(
            include_str!("../texts/de/details.ftl"),
            include_str!("../texts/de/matches.ftl")
        );
        for (key, names) in message_variables(german) {
            let sentence = key.strip_prefix("detail-").and_then(|id| english.get(id));
            let sentence = sentence.unwrap_or_else(|| panic!("{key} has no English sentence"));
            for name in names {
                assert!(
                    sentence.contains(&format!("{{ ${name} }}")),
                    "{key} has no argument {name}"
                );
            }
        }
    }

    #[test]
    fn negotiates_language_from_cookie_then_header() {
        let negotiate = |accepts: &'static str, cookie: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_LANGUAGE, HeaderValue::from_static(accepts));
            headers.insert("cookie", HeaderValue::from_static(cookie));
            Language::negotiate(&headers)
        };
        assert_eq!(negotiate("fr-FR, de-AT;q=0.8, en;q=0.7", ""), Language::German);
        assert_eq!(negotiate("fr, de;q=0", ""), Language::English);
        assert_eq!(negotiate("en-GB,de;q=0.9", ""), Language::English);
        assert_eq!(negotiate("de", "portcullis-language=en"), Language::English);
        assert_eq!(negotiate("fr, ;q=x, *", "portcullis-language=xx"), Language::English);
    }

    #[test]
    fn rejects_open_redirects() {
        assert_eq!(safe_redirect_path("/case/7"), "/case/7");
        for other in [
            "https://evil.example",
            "//evil.example",
            "/\\evil.example",
            "",
            "/a b",
            "/a\r\nx",
        ] {
            assert_eq!(safe_redirect_path(other), "/", "{other}");
        }
    }

    #[test]
    fn escapes_text_arguments_and_localizes_numbers() {
        let input = format!("<b>{ARG_DELIMITER}0{ARG_DELIMITER}</b>");
        let rendered = phrase!(
            "decided-to",
            who = html! { b { "ana" } },
            ruling = "release",
            reason = input
        )
        .into_string();
        assert!(
            rendered.contains("<b>ana</b>") && rendered.contains("&lt;b&gt;"),
            "{rendered}"
        );
        assert_eq!(rendered.matches("ana").count(), 1);
        assert_eq!(say!("log-entries", count = 1_234_u64), "1,234 entries");
        assert_eq!(in_german(|| say!("log-entries", count = 1_234_u64)), "1.234 Einträge");
    }

    #[test]
    fn english_texts_have_no_internal_terms() {
        assert_eq!(internal_term("Rulings by officers"), Some("ruling"));
        assert_eq!(internal_term("above { $decibels } dB."), Some("db "));
        assert_eq!(internal_term("[announced] You would { $ruling } at the frontier"), None);
        for line in Language::English
            .fluent_source()
            .lines()
            .filter(|line| !line.starts_with('#'))
        {
            let text = line.split_once(" =").map_or(line, |(_, text)| text);
            assert_eq!(internal_term(text), None, "see docs/glossary.md: {line}");
        }
    }

    #[test]
    fn german_terms_for_seal_and_find_are_consistent() {
        let all = Language::German.fluent_source().to_lowercase();
        for other in ["siegel", "plombe", "mit befund", "ohne befund", "beschaubefund"] {
            assert!(!all.contains(other), "{other}: write Verschluss or Fund");
        }
    }
}
