//! Localization: the user's language and the port's time zone. Each language has a directory of Project Fluent files in
//! `texts`. `say!` and `phrase!` look up a message by key.

mod folders;
mod numbers;

use std::path::Path;
use std::sync::OnceLock;

use axum::extract::{Form, Request};
use axum::http::header::ACCEPT_LANGUAGE;
use axum::http::{Extensions, HeaderMap};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Redirect, Response};
use fluent_bundle::FluentArgs;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use maud::{Markup, html};

use self::folders::Folder;
pub(crate) use self::numbers::number_argument;
use crate::browser::{cookie, is_encrypted, set_cookie_header};
use crate::form::Fields;

const LANGUAGE_COOKIE: &str = "portcullis-language";
/// The language of the node's own texts, and of every message that another language lacks.
const FALLBACK_TAG: &str = "en";

static FOLDERS: OnceLock<Vec<Folder>> = OnceLock::new();

/// Overlays the built-in languages with the files `TAG/*.ftl` in `directory`, for the whole process.
///
/// # Errors
/// Fails with a message that names the file, the line and the remedy. Also fails if a text has already been rendered.
pub fn load_languages(directory: &Path) -> Result<(), String> {
    let folders = folders::load(&folders::read_overlay(directory)?);
    FOLDERS
        .set(folders)
        .map_err(|_| "the languages are already loaded".to_owned())
}

/// Fails if [`load_languages`] would reject a file in `directory`.
pub fn check_languages(directory: &Path) -> Result<(), String> {
    folders::read_overlay(directory).map(drop)
}

/// A language that has a folder of catalogues.
#[derive(Clone, Copy)]
pub(crate) struct Language(&'static Folder);

impl PartialEq for Language {
    fn eq(&self, other: &Self) -> bool {
        self.code() == other.code()
    }
}

impl Language {
    /// Iterates over the languages in the order of their tags.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        FOLDERS.get_or_init(|| folders::load(&[])).iter().map(Self)
    }

    fn fallback() -> Self {
        Self::from_code(FALLBACK_TAG).expect("English is built in")
    }

    /// Returns the language tag used in HTTP and HTML.
    pub(crate) fn code(self) -> &'static str {
        &self.0.tag
    }

    /// Returns the language's native name.
    pub(crate) fn name(self) -> String {
        self.own_text("language-name").unwrap_or_else(|| self.code().to_owned())
    }

    /// Returns a message without arguments, if this language itself has it.
    pub(crate) fn own_text(self, key: &str) -> Option<String> {
        try_format(self, key, &FluentArgs::new())
    }

    /// Iterates over the rest of the key and the text of each own message whose key starts with `prefix`.
    pub(crate) fn texts_with_prefix(self, prefix: String) -> impl Iterator<Item = (&'static str, String)> {
        let folder: &'static Folder = self.0;
        let keys = folder.keys.range(prefix.clone()..);
        keys.map_while(move |key| Some((key, key.strip_prefix(prefix.as_str())?)))
            .filter_map(move |(key, rest)| Some((rest, self.own_text(key)?)))
    }

    /// Translates a sentence that was stored in English, if the language has the `.po` file `name` and that matches.
    pub(crate) fn translate_stored(self, name: &str, sentence: &str) -> Option<String> {
        self.0.stored_sentences.get(name)?.get(sentence)
    }

    pub(crate) fn decimal_mark(self) -> &'static str {
        &self.0.decimal_mark
    }

    pub(crate) fn group_separator(self) -> &'static str {
        &self.0.group_separator
    }

    /// Finds the language with this tag, or else the first one that differs only in its region or script.
    pub(crate) fn from_code(code: &str) -> Option<Self> {
        fn primary(tag: &str) -> &str {
            tag.split('-').next().unwrap_or_default()
        }
        let exact = Self::all().find(|language| language.code().eq_ignore_ascii_case(code));
        exact.or_else(|| Self::all().find(|language| primary(language.code()).eq_ignore_ascii_case(primary(code))))
    }

    pub(crate) fn from_code_or_fallback(code: &str) -> Self {
        Self::from_code(code).unwrap_or_else(Self::fallback)
    }

    /// Runs `action` in this language, outside a request.
    pub(crate) fn scope<T>(self, action: impl FnOnce() -> T) -> T {
        let locale = Locale {
            language: self,
            zone: OnceLock::new(),
        };
        LOCALE.sync_scope(locale, action)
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
        accepted.first().map_or_else(Self::fallback, |(language, _)| *language)
    }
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
    let chosen = Language::from_code_or_fallback(fields.get("language"));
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
    let chosen = LOCALE.try_with(|locale| locale.language);
    chosen.unwrap_or_else(|_| Language::fallback())
}

/// Returns the `lang` attribute for an untranslated text from the node, if it differs from the page's.
pub(crate) fn untranslated_tag() -> Option<&'static str> {
    (language().code() != FALLBACK_TAG).then_some(FALLBACK_TAG)
}

/// Formats an integer with the thousands separator of the user's language.
pub(crate) fn format_number(value: u64) -> String {
    let separator = language().group_separator();
    let digits = value.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push_str(separator);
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

/// Returns the message for an API code in the user's language or else in English, if there is one. The API itself
/// describes codes in English.
pub(crate) fn translate_code(kind: &str, code: &str, subject: &str) -> Option<String> {
    let mut args = FluentArgs::new();
    args.set("about", subject);
    format_or_fall_back(&format!("{kind}-{code}"), &args)
}

/// The case-insensitive inverse of [`translate_code`].
pub(crate) fn code_for_text(kind: &str, text: &str) -> Option<&'static str> {
    let mut texts = language().texts_with_prefix(format!("{kind}-"));
    texts
        .find(|(_, message)| message.to_lowercase() == text.to_lowercase())
        .map(|(code, _)| code)
}

fn format(key: &str, args: &FluentArgs) -> String {
    format_or_fall_back(key, args).unwrap_or_else(|| key.to_owned())
}

fn format_or_fall_back(key: &str, args: &FluentArgs) -> Option<String> {
    try_format(language(), key, args).or_else(|| Some(Language::fallback().0.format_partly(key, args)?.0))
}

/// Returns `None` if `language` lacks the message, or if its translation uses an unknown placeholder.
pub(crate) fn try_format(language: Language, key: &str, args: &FluentArgs) -> Option<String> {
    language.0.format(key, args)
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

/// Formats a date in digits, such as `2026-01-05` or `05/01/2026`.
pub(crate) fn format_date(date: Date) -> String {
    let [year, month, day] = ["%Y", "%m", "%d"].map(|field| date.strftime(field).to_string());
    say!("date-numeric", year = year, month = month, day = day)
}

#[cfg(test)]
pub(crate) fn in_german<T>(action: impl FnOnce() -> T) -> T {
    Language::from_code("de").unwrap().scope(|| {
        set_time_zone("Europe/Berlin");
        action()
    })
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
    use fluent_bundle::FluentResource;

    use super::*;

    /// Key prefixes of the messages that translate API codes.
    const CODE_PREFIXES: [&str; 15] = [
        "country-name-",
        "unchecked-",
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

    /// Joins the Fluent files of a built-in language.
    fn fluent_source(tag: &str) -> String {
        let files = folders::BUILT_IN.iter();
        let files = files.filter(|(path, _)| path.starts_with(&format!("{tag}/")) && path.ends_with(".ftl"));
        String::from_iter(files.flat_map(|&(_, source)| [source, "\n"]))
    }

    /// Maps each message key to the names of its variables.
    fn message_variables(source: &str) -> BTreeMap<String, BTreeSet<String>> {
        let mut variables_by_key: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut current_key = None;
        for line in source.lines().filter(|line| !line.starts_with('#')) {
            if let Some(key) = folders::message_key(line) {
                let earlier = variables_by_key.insert(key.to_owned(), BTreeSet::new());
                assert!(earlier.is_none(), "{key} is defined twice");
                current_key = Some(key);
            } else if line.starts_with('-') {
                // The variables of a term are its own parameters.
                current_key = None;
            }
            let Some(key) = current_key else { continue };
            for part in line.split('$').skip(1) {
                let name = part.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next();
                variables_by_key.get_mut(key).unwrap().insert(name.unwrap().to_owned());
            }
        }
        variables_by_key
    }

    fn is_code_key(name: &str) -> bool {
        CODE_PREFIXES.iter().any(|start| name.starts_with(start))
    }

    fn files_under(path: PathBuf) -> Vec<PathBuf> {
        match std::fs::read_dir(&path) {
            Ok(entries) => entries.flat_map(|entry| files_under(entry.unwrap().path())).collect(),
            Err(_) => vec![path],
        }
    }

    #[test]
    fn every_catalogue_is_valid_and_has_no_unknown_terms() {
        for (path, source) in folders::BUILT_IN.iter().filter(|(path, _)| path.ends_with(".ftl")) {
            if let Err((_, errors)) = FluentResource::try_new((*source).to_owned()) {
                panic!("{path}: {errors:?}");
            }
        }
        for language in Language::all() {
            for (key, names) in message_variables(&fluent_source(language.code())) {
                let mut args = FluentArgs::new();
                for name in names {
                    args.set(name, 2);
                }
                assert!(
                    try_format(language, &key, &args).is_some(),
                    "{}: {key}",
                    language.code()
                );
            }
        }
    }

    #[test]
    fn every_language_has_all_messages_with_the_placeholders_of_english() {
        let english = message_variables(&fluent_source("en"));
        let actors = PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../actors"));
        let files = ["core/domain", "analysis/reports"].map(|name| files_under(actors.join(name).join("texts/en")));
        let details = files.concat().into_iter();
        let details = details.map(|file| std::fs::read_to_string(file).unwrap() + "\n");
        let details = message_variables(&String::from_iter(details));
        let mut problems = Vec::new();
        for tag in Language::all().map(Language::code) {
            let own = message_variables(&fluent_source(tag));
            // Other languages use the checks' labels instead of `unchecked-*`.
            let is_missing = |key: &&String| !own.contains_key(*key) && !key.starts_with("unchecked-");
            problems.extend(
                english
                    .keys()
                    .filter(is_missing)
                    .map(|key| format!("{tag}: {key} is missing")),
            );
            for (key, names) in &own {
                let agrees = match (english.get(key), key.strip_prefix("detail-")) {
                    (Some(expected), _) => names == expected,
                    (None, Some(id)) => details.get(id) == Some(names),
                    (None, None) => {
                        (is_code_key(key) || key == "language-note") && names.iter().all(|name| name == "about")
                    }
                };
                if !agrees {
                    problems.push(format!("{tag}: {key} is unknown, or has other placeholders in English"));
                }
            }
        }
        assert!(problems.is_empty(), "{problems:#?}");
    }

    #[test]
    fn every_other_language_names_every_kind_of_event() {
        for tag in Language::all().map(Language::code).filter(|tag| *tag != "en") {
            let own = message_variables(&fluent_source(tag));
            let kinds = portcullis_proto::EVENT_KINDS.iter();
            let missing = Vec::from_iter(kinds.filter(|kind| !own.contains_key(&format!("event-{kind}"))));
            assert!(missing.is_empty(), "{tag}: {missing:?}");
        }
    }

    #[test]
    fn all_messages_exist_and_are_used() {
        let english = message_variables(&fluent_source("en"));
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
            .filter(|name| !["language-name", "number-decimal-mark", "number-group-separator"].contains(&name.as_str()))
            .collect();
        assert!(unused.is_empty(), "{unused:?}");
    }

    #[test]
    fn numbers_and_notes_follow_the_language() {
        let in_language = |tag: &str| Language::from_code(tag).unwrap().scope(|| format_number(19_000));
        assert_eq!(
            ["en", "de", "fr", "es"].map(in_language),
            ["19,000", "19.000", "19\u{202f}000", "19\u{202f}000"]
        );
        let has_note = |tag: &str| Language::from_code(tag).unwrap().own_text("language-note").is_some();
        assert_eq!(["en", "fr", "es"].map(has_note), [false, true, true]);
    }

    #[test]
    fn negotiates_language_from_cookie_then_header() {
        let negotiate = |accepts: &'static str, cookie: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_LANGUAGE, HeaderValue::from_static(accepts));
            headers.insert("cookie", HeaderValue::from_static(cookie));
            Language::negotiate(&headers).code()
        };
        assert_eq!(negotiate("it-IT, de-AT;q=0.8, en;q=0.7", ""), "de");
        assert_eq!(negotiate("fr-SN, en;q=0.7", ""), "fr");
        assert_eq!(negotiate("it, de;q=0", ""), "en");
        assert_eq!(negotiate("en-GB,de;q=0.9", ""), "en");
        assert_eq!(negotiate("de", "portcullis-language=en"), "en");
        assert_eq!(negotiate("it, ;q=x, *", "portcullis-language=xx"), "en");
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
        for line in fluent_source("en").lines().filter(|line| !line.starts_with('#')) {
            let text = line.split_once(" =").map_or(line, |(_, text)| text);
            assert_eq!(internal_term(text), None, "see docs/glossary.md: {line}");
        }
    }

    #[test]
    fn german_terms_for_seal_and_find_are_consistent() {
        let all = fluent_source("de").to_lowercase();
        for other in ["siegel", "plombe", "mit befund", "ohne befund", "beschaubefund"] {
            assert!(!all.contains(other), "{other}: write Verschluss or Fund");
        }
    }
}
