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

use crate::browser::{cookie, is_encrypted, keep};
use crate::form::Fields;

const CHOSEN: &str = "portcullis-language";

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

    pub(crate) fn of_code(code: &str) -> Option<Self> {
        let primary = code.split('-').next().unwrap_or_default();
        Self::ALL
            .into_iter()
            .find(|one| one.code().eq_ignore_ascii_case(primary))
    }

    /// Selects the language from the cookie, falling back to the best match in `Accept-Language`.
    fn asked(headers: &HeaderMap) -> Self {
        if let Some(chosen) = cookie(headers, CHOSEN).and_then(Self::of_code) {
            return chosen;
        }
        let liked = headers.get(ACCEPT_LANGUAGE).and_then(|liked| liked.to_str().ok());
        let mut liked: Vec<_> = liked
            .unwrap_or_default()
            .split(',')
            .filter_map(|one| {
                let (code, weight) = one.split_once(";q=").unwrap_or((one, "1"));
                Some((Self::of_code(code.trim())?, weight.trim().parse::<f32>().ok()?))
            })
            .collect();
        liked.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        liked.first().map_or(Self::English, |(language, _)| *language)
    }

    /// The language's Fluent files, joined.
    fn source(self) -> &'static str {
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
                    include_str!(concat!("../texts/", $code, "/pilot.ftl")),
                    include_str!(concat!("../texts/", $code, "/reports.ftl")),
                    include_str!(concat!("../texts/", $code, "/people.ftl")),
                    include_str!(concat!("../texts/", $code, "/today.ftl")),
                    include_str!(concat!("../texts/", $code, "/recovery.ftl")),
                    include_str!(concat!("../texts/", $code, "/viewer.ftl")),
                )
            };
        }
        match self {
            Self::English => files!("en"),
            Self::German => files!("de"),
        }
    }

    fn texts(self) -> &'static Texts {
        static TEXTS: LazyLock<[Texts; 2]> = LazyLock::new(|| Language::ALL.map(load));
        &TEXTS[self as usize]
    }
}

type Texts = FluentBundle<FluentResource>;

fn load(language: Language) -> Texts {
    let code = language.code().parse().unwrap_or_default();
    let mut texts = FluentBundle::new_concurrent(vec![code]);
    // Interpolated names need no bidi isolation, and the isolation marks would end up in copied text.
    texts.set_use_isolating(false);
    texts.set_formatter(Some(|value, _| match value {
        FluentValue::Number(count) => Some(number(count.value as u64)),
        _ => None,
    }));
    // Parse errors are ignored here. A test checks that there are none.
    let source = FluentResource::try_new(language.source().to_owned()).unwrap_or_else(|(readable, _)| readable);
    texts.add_resource_overriding(source);
    texts
}

/// The locale of the current request.
struct Reader {
    language: Language,
    /// The port's time zone, set from the node's status before rendering.
    zone: OnceLock<TimeZone>,
}

tokio::task_local! {
    static READER: Reader;
}

/// Middleware that sets the locale for the duration of a request.
pub(crate) async fn speak(request: Request, next: Next) -> Response {
    let reader = Reader {
        language: Language::asked(request.headers()),
        zone: OnceLock::new(),
    };
    READER.scope(reader, next.run(request)).await
}

/// Stores the selected language in a cookie and redirects back to the previous page.
pub(crate) async fn choose(about: Extensions, Form(sent): Form<Vec<(String, String)>>) -> Response {
    const YEAR: &str = "; Max-Age=31536000";
    let sent = Fields(sent);
    let chosen = Language::of_code(sent.get("language")).unwrap_or(Language::English);
    let (name, cookie) = keep(CHOSEN, chosen.code(), is_encrypted(&about));
    ([(name, cookie + YEAR)], Redirect::to(own_page(sent.get("back")))).into_response()
}

/// Returns `address` if it is a local path, and `/` otherwise. Prevents open redirects.
pub(crate) fn own_page(address: &str) -> &str {
    let ours = address
        .strip_prefix('/')
        .is_some_and(|rest| !rest.starts_with(['/', '\\']) && address.bytes().all(|byte| byte.is_ascii_graphic()));
    if ours { address } else { "/" }
}

/// Returns the current request's language.
pub(crate) fn language() -> Language {
    READER.try_with(|reader| reader.language).unwrap_or(Language::English)
}

/// Formats an integer with the thousands separator of the user's language.
pub(crate) fn number(value: u64) -> String {
    let between = match language() {
        Language::English => ',',
        Language::German => '.',
    };
    let digits = value.to_string();
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(between);
        }
        text.push(digit);
    }
    text
}

/// Sets the port's time zone for the current request. An unknown zone falls back to UTC.
pub(crate) fn at(zone: &str) {
    let zone = TimeZone::get(zone).unwrap_or(TimeZone::UTC);
    let _ = READER.try_with(|reader| reader.zone.set(zone));
}

/// Returns the port's time zone, or UTC if it has not been set.
pub(crate) fn zone() -> TimeZone {
    let zone = READER.try_with(|reader| reader.zone.get().cloned());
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

/// Delimits argument indices in a formatted message. No message contains this private-use character.
const PLACE: char = '\u{E000}';

/// Formats a message as plain text.
pub(crate) fn text(key: &str, parts: Vec<(&'static str, Part)>) -> String {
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
pub(crate) fn fill(key: &str, parts: Vec<(&'static str, Part)>) -> Markup {
    let (mut args, mut placed) = (FluentArgs::new(), Vec::new());
    for (name, part) in parts {
        let shown = match part {
            Part::Number(count) => {
                args.set(name, count);
                continue;
            }
            Part::Text(text) => html! { (text) },
            Part::Markup(markup) => markup,
        };
        args.set(name, format!("{PLACE}{}{PLACE}", placed.len()));
        placed.push(shown);
    }
    let text = format(key, &args);
    html! {
        @for (at, piece) in text.split(PLACE).enumerate() {
            @if at % 2 == 0 { (piece) }
            @else if let Some(part) = piece.parse().ok().and_then(|place: usize| placed.get(place)) { (part) }
        }
    }
}

/// Returns the message for an API code in the user's language, if there is one. The API itself describes codes in
/// English.
pub(crate) fn of_code(kind: &str, code: &str, about: &str) -> Option<String> {
    let mut args = FluentArgs::new();
    args.set("about", about);
    found(language(), &format!("{kind}-{code}"), &args)
}

/// The case-insensitive inverse of [`translate_code`].
pub(crate) fn code_of(kind: &str, text: &str) -> Option<&'static str> {
    let lines = language().source().lines();
    let mut texts = lines.filter_map(|line| line.strip_prefix(kind)?.strip_prefix('-')?.split_once(" = "));
    texts
        .find(|(_, own)| own.to_lowercase() == text.to_lowercase())
        .map(|(code, _)| code)
}

fn format(key: &str, args: &FluentArgs) -> String {
    let own = found(language(), key, args);
    own.or_else(|| found(Language::English, key, args))
        .unwrap_or_else(|| key.to_owned())
}

fn found(language: Language, key: &str, args: &FluentArgs) -> Option<String> {
    let texts = language.texts();
    let pattern = texts.get_message(key)?.value()?;
    Some(texts.format_pattern(pattern, Some(args), &mut Vec::new()).into_owned())
}

/// Formats the message `$key` in the user's language, with named arguments.
macro_rules! say {
    ($key:literal $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::language::text($key, vec![$((stringify!($name), $crate::language::Part::from($value))),*])
    };
}

/// Like `say!`, but returns HTML and accepts markup arguments.
macro_rules! phrase {
    ($key:literal $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::language::fill($key, vec![$((stringify!($name), $crate::language::Part::from($value))),*])
    };
}

pub(crate) use {phrase, say};

#[cfg(test)]
pub(crate) fn in_german<T>(act: impl FnOnce() -> T) -> T {
    let reader = Reader {
        language: Language::German,
        zone: OnceLock::from(TimeZone::get("Europe/Berlin").unwrap()),
    };
    READER.sync_scope(reader, act)
}

/// Finds an internal term in `text` for which `docs/glossary.md` has a user-facing word. Ignores Fluent variables and
/// selectors.
#[cfg(test)]
pub(crate) fn internal_term(text: &str) -> Option<&'static str> {
    // Word prefixes. A trailing space requires a whole-word match.
    const TERMS: &str = "adjudicat|adrift|announc|conclude|conclusion|db |deciban|decibel|engine |honest|innocent|ledger|\
        proposal|release gate|ruling|second look|stands |tier|unannounced";
    let words = text.split(|sign: char| !sign.is_alphanumeric() && !matches!(sign, '$' | '['));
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
    const OF_CODES: [&str; 11] = [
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
    fn names(source: &str) -> BTreeMap<String, BTreeSet<String>> {
        let read = FluentResource::try_new(source.to_owned());
        if let Err((_, errors)) = &read {
            panic!("{errors:?}");
        }
        let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut last = String::new();
        for line in source.lines().filter(|line| !line.starts_with('#')) {
            if let Some((name, _)) = line
                .split_once(" =")
                .filter(|_| line.starts_with(|c: char| c.is_ascii_lowercase()))
            {
                last = name.to_owned();
                assert!(
                    texts.insert(last.clone(), BTreeSet::new()).is_none(),
                    "{last} is defined twice"
                );
            }
            for part in line.split('$').skip(1) {
                let name = part
                    .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
                    .next()
                    .unwrap();
                texts.get_mut(&last).unwrap().insert(name.to_owned());
            }
        }
        texts
    }

    fn files_under(path: PathBuf) -> Vec<PathBuf> {
        match std::fs::read_dir(&path) {
            Ok(entries) => entries.flat_map(|entry| files_under(entry.unwrap().path())).collect(),
            Err(_) => vec![path],
        }
    }

    #[test]
    fn every_language_has_every_text_and_every_text_is_used() {
        let english = names(Language::English.source());
        let of_code = |name: &str| OF_CODES.iter().any(|start| name.starts_with(start));
        let mut german = names(Language::German.source());
        german.retain(|name, _| !of_code(name) || english.contains_key(name));
        assert_eq!(german, english);
        let sources = files_under(concat!(env!("CARGO_MANIFEST_DIR"), "/src").into()).into_iter();
        let written = |file| std::fs::read_to_string(file).unwrap();
        let sources: Vec<_> = sources
            .map(|file| {
                written(file)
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
                        let parts = rest.starts_with(',');
                        *used.entry(name.to_owned()).or_insert(false) |= parts;
                    }
                }
            }
        }
        for (name, parts) in &used {
            let text = english.get(name).unwrap_or_else(|| panic!("missing message {name}"));
            assert_eq!(*parts, !text.is_empty(), "argument mismatch for {name}");
        }
        let unused: Vec<_> = english
            .keys()
            .filter(|name| !used.contains_key(*name) && !of_code(name))
            .collect();
        assert!(unused.is_empty(), "{unused:?}");
    }

    #[test]
    fn a_browser_gets_the_language_that_it_likes_best_and_a_person_the_chosen_one() {
        let asked = |accepts: &'static str, cookie: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_LANGUAGE, HeaderValue::from_static(accepts));
            headers.insert("cookie", HeaderValue::from_static(cookie));
            Language::asked(&headers)
        };
        assert_eq!(asked("fr-FR, de-AT;q=0.8, en;q=0.7", ""), Language::German);
        assert_eq!(asked("en-GB,de;q=0.9", ""), Language::English);
        assert_eq!(asked("de", "portcullis-language=en"), Language::English);
        assert_eq!(asked("fr, ;q=x, *", "portcullis-language=xx"), Language::English);
    }

    #[test]
    fn nobody_is_sent_elsewhere() {
        assert_eq!(own_page("/case/7"), "/case/7");
        for other in [
            "https://evil.example",
            "//evil.example",
            "/\\evil.example",
            "",
            "/a b",
            "/a\r\nx",
        ] {
            assert_eq!(own_page(other), "/", "{other}");
        }
    }

    #[test]
    fn what_people_typed_stays_text_and_numbers_are_written_as_in_the_language() {
        let typed = format!("<b>{PLACE}0{PLACE}</b>");
        let shown = phrase!(
            "decided-to",
            who = html! { b { "ana" } },
            ruling = "release",
            reason = typed
        )
        .into_string();
        assert!(shown.contains("<b>ana</b>") && shown.contains("&lt;b&gt;"), "{shown}");
        assert_eq!(shown.matches("ana").count(), 1);
        assert_eq!(say!("log-entries", count = 1_234_u64), "1,234 entries");
        assert_eq!(in_german(|| say!("log-entries", count = 1_234_u64)), "1.234 Einträge");
    }

    #[test]
    fn english_texts_have_no_internal_terms() {
        assert_eq!(internal_term("Rulings by officers"), Some("ruling"));
        assert_eq!(internal_term("above { $decibels } dB."), Some("db "));
        assert_eq!(internal_term("[announced] You would { $ruling } at the frontier"), None);
        for line in Language::English.source().lines().filter(|line| !line.starts_with('#')) {
            let text = line.split_once(" =").map_or(line, |(_, text)| text);
            assert_eq!(internal_term(text), None, "see docs/glossary.md: {line}");
        }
    }

    #[test]
    fn german_has_one_word_for_a_seal_and_one_for_a_find() {
        let all = format!(
            "{}{}",
            Language::German.source(),
            include_str!("../texts/de/reports.po")
        )
        .to_lowercase();
        for other in ["siegel", "plombe", "mit befund", "ohne befund", "beschaubefund"] {
            assert!(!all.contains(other), "{other}: write Verschluss or Fund");
        }
    }
}
