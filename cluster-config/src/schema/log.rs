//! `[log]`: diagnostic logging.

use tracing_subscriber::EnvFilter;

use crate::convert::{Convert, Plain};
use crate::macros::section;
use crate::validator::Validator;

section! {
    pub(super) static LOG = "[log]", "The node's diagnostic logging to stderr. Not the decision log.";

    // The raw form of the table, as serde reads and writes it.
    struct LogShape;

    /// Diagnostic logging settings.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct LogSection {
        /// The output format.
        pub format: LogFormat {
            Word(&["text", "json"]), Value("\"text\""),
            "`text` for people, `json` for log collectors.",
        }
        /// Log levels by target, in the syntax of `tracing_subscriber::EnvFilter`.
        pub filter: String {
            Text, Value("\"info\""),
            "A log level, or targets with levels such as `info,portcullis_consensus=debug`. At info, a container \
             produces a few lines. The `openraft` library logs nothing unless it is named.",
        }
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

impl Convert<LogFormat> for Plain {
    type Written = String;

    fn read(word: &String) -> LogFormat {
        // Schema validation has already rejected any other value.
        match word.as_str() {
            "json" => LogFormat::Json,
            _ => LogFormat::Text,
        }
    }

    fn write(format: &LogFormat) -> String {
        match format {
            LogFormat::Text => "text".to_owned(),
            LogFormat::Json => "json".to_owned(),
        }
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &LogShape) -> LogSection {
    // The node uses the same parser at startup.
    if let Err(error) = EnvFilter::try_new(&shape.filter) {
        validator.reject(
            "log.filter",
            format!("{error}; expected a level, or targets with levels such as info,portcullis_consensus=debug"),
        );
    }
    shape.to_section()
}
