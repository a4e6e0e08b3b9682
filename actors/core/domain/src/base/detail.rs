//! The specifics of a finding, alarm or refusal, as a message id with typed arguments.
//!
//! Rules read the id and the arguments. Sentences are rendered from the catalogues in `texts/`, for display only. See
//! `docs/adr/details.md`.

mod catalogue;
pub(crate) mod encoding;
pub mod legacy;
mod value;

use std::fmt;
use std::sync::Arc;

pub use self::catalogue::Catalogue;
#[doc(hidden)]
pub use self::value::{Argument, DisplayArgument, ToValue};
pub use self::value::{Number, Value};
use crate::base::text::Text;

/// Maximum nesting of details and lists, which bounds the decoder's recursion.
const DEPTH_MAX: usize = 12;
/// Maximum length of an id, an argument's name or a number, and maximum number of arguments. Each is stored in a byte.
const SHORT_MAX: usize = u8::MAX as usize;

/// Builds a [`Detail`] from a catalogue id and named arguments: `detail!("alarm-unknown", alarm = key, count)`.
///
/// Arguments are borrowed. Integers, flags, details, [`Value`]s and options of these keep their type. Anything else is
/// stored as its `Display` text, so pass only names, keywords and quoted input that way, never a phrase. A float
/// needs [`Value::fixed`].
#[macro_export]
macro_rules! detail {
    (@value $name:ident) => { $crate::detail!(@value $name $name) };
    (@value $name:ident $value:expr) => {{
        #[allow(unused_imports, reason = "only arguments without a type of their own need it")]
        use $crate::detail::DisplayArgument as _;
        $crate::detail::Argument(&$value).value()
    }};
    ($id:literal $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::detail::Detail::new($id)$(.with(stringify!($name), $crate::detail!(@value $name $($value)?)))*
    };
}

/// A message id with typed arguments, or a verbatim text. `Display` renders it in English. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Detail(Arc<Content>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Content {
    Typed { id: Text, arguments: Vec<(Text, Value)> },
    Verbatim(String),
}

impl Detail {
    /// Creates a detail without arguments. Prefer [`detail!`](crate::detail!), which a test checks against the
    /// catalogues.
    pub fn new(id: &'static str) -> Self {
        assert!(is_name(id), "{id:?} is not a valid message id");
        let (id, arguments) = (Text::new_static(id), Vec::new());
        Self(Arc::new(Content::Typed { id, arguments }))
    }

    /// Adds an argument. One that is nested too deeply to decode is stored as text.
    #[must_use]
    pub fn with(mut self, name: &'static str, mut value: Value) -> Self {
        if value.depth() >= DEPTH_MAX {
            value = Value::Text(legacy::value_text(&value).into());
        }
        if let Content::Typed { arguments, .. } = Arc::make_mut(&mut self.0) {
            assert!(is_name(name) && arguments.len() < SHORT_MAX, "cannot add {name:?}");
            arguments.push((Text::new_static(name), value));
        }
        self
    }

    /// Creates a detail from untrusted parts. Returns `None` if a name is malformed or a limit is exceeded.
    pub fn from_parts(id: &str, arguments: Vec<(Text, Value)>) -> Option<Self> {
        let is_valid = |(name, value): &(Text, Value)| is_name(name) && value.depth() < DEPTH_MAX;
        let is_valid = is_name(id) && arguments.len() <= SHORT_MAX && arguments.iter().all(is_valid);
        is_valid.then(|| {
            Self(Arc::new(Content::Typed {
                id: id.into(),
                arguments,
            }))
        })
    }

    /// Wraps a text that has no message id: a caller's own words, or a detail stored before cluster version 7.
    pub fn verbatim(text: impl Into<String>) -> Self {
        Self(Arc::new(Content::Verbatim(text.into())))
    }

    /// Returns the message for a phrase that a file reader's public error stores as a string, such as "rows". A phrase
    /// without a `reader-phrase-` message is quoted. For display only.
    pub fn from_phrase(phrase: &str) -> Self {
        let id = Catalogue::english().find_id("reader-phrase-", phrase);
        id.map_or_else(|| crate::detail!("reader-quote", quote = phrase), Self::new)
    }

    /// Returns the English text of a message without arguments. [`Self::from_phrase`] is the inverse.
    pub fn to_phrase(&self) -> &'static str {
        Catalogue::english().fixed_text(self)
    }

    /// Combines the text and `facts` fields of a finding, alarm, refusal or event.
    pub fn from_fields(text: &str, facts: Option<&Self>) -> Self {
        facts.cloned().unwrap_or_else(|| Self::verbatim(text))
    }

    /// Returns the English text and the `facts` field, which is `None` for a verbatim text.
    pub fn into_fields(self) -> (String, Option<Self>) {
        match self.as_verbatim() {
            Some(text) => (text.to_owned(), None),
            None => (self.to_string(), Some(self)),
        }
    }

    /// Returns the message id, which is empty for a verbatim text.
    pub fn id(&self) -> &str {
        match &*self.0 {
            Content::Typed { id, .. } => id,
            Content::Verbatim(_) => "",
        }
    }

    /// Returns the text, if this detail has no message id.
    pub fn as_verbatim(&self) -> Option<&str> {
        match &*self.0 {
            Content::Typed { .. } => None,
            Content::Verbatim(text) => Some(text),
        }
    }

    /// Returns the names and values of the arguments.
    pub fn arguments(&self) -> &[(Text, Value)] {
        match &*self.0 {
            Content::Typed { arguments, .. } => arguments,
            Content::Verbatim(_) => &[],
        }
    }

    /// Looks up an argument.
    pub fn get(&self, name: &str) -> Option<&Value> {
        let mut arguments = self.arguments().iter();
        arguments.find_map(|(candidate, value)| (candidate == name).then_some(value))
    }

    /// Returns this detail, or the first one nested in it, that has the message id `id`.
    pub fn find(&self, id: &str) -> Option<&Self> {
        self.find_by(&|detail| detail.id() == id)
    }

    /// Returns whether `part` is this detail or nested in it.
    pub fn contains(&self, part: &Self) -> bool {
        self.find_by(&|detail| detail == part).is_some()
    }

    fn find_by(&self, matches: &dyn Fn(&Self) -> bool) -> Option<&Self> {
        if matches(self) {
            return Some(self);
        }
        self.arguments().iter().find_map(|(_, value)| value.find_by(matches))
    }

    /// Returns whether both details state the same, also if one of them was stored before cluster version 7.
    pub fn is_same_as(&self, other: &Self) -> bool {
        match (self.as_verbatim(), other.as_verbatim()) {
            (None, None) => self == other,
            _ => legacy::text(self) == legacy::text(other),
        }
    }

    /// Cuts each text at the first character boundary from `len` bytes on. The first `len` bytes of the sentence do not
    /// change.
    pub fn shorten_texts(&mut self, len: usize) {
        match Arc::make_mut(&mut self.0) {
            Content::Typed { arguments, .. } => arguments.iter_mut().for_each(|(_, value)| value.shorten_texts(len)),
            Content::Verbatim(text) => text.truncate(boundary_from(text, len)),
        }
    }

    fn depth(&self) -> usize {
        let depths = self.arguments().iter().map(|(_, value)| value.depth());
        1 + depths.max().unwrap_or(0)
    }
}

impl fmt::Display for Detail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&Catalogue::english().render(self))
    }
}

fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=SHORT_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn boundary_from(text: &str, len: usize) -> usize {
    (len..text.len())
        .find(|at| text.is_char_boundary(*at))
        .unwrap_or(text.len())
}

#[cfg(test)]
mod tests;
