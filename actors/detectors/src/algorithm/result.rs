//! What an external algorithm returns, or why it did not.

use std::fmt;

/// The regions of one result that are kept: those with the highest scores.
pub const REGIONS_MAX: usize = 8;

/// A valid result.
#[derive(Debug, Clone, PartialEq)]
pub struct Output {
    /// Finite, on the model's own scale; higher is more suspicious.
    pub score: f64,
    /// Highest score first; at most [`REGIONS_MAX`].
    pub regions: Vec<Region>,
}

/// A rectangle inside the image, in pixels of its strips.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Region {
    /// Column, row, width and height.
    pub bounds: [u32; 4],
    /// Finite, on the model's own scale.
    pub score: f64,
}

/// Why there is no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The class of the failure.
    pub cause: Cause,
    /// What happened, for a person. It goes into the decision log, so it never has a token.
    pub detail: String,
}

/// The classes of [`Failure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// No server is configured for the model.
    NotConfigured,
    /// The connection failed or was lost.
    Unreachable,
    /// The server did not answer in time.
    Timeout,
    /// Too many requests were waiting.
    Overloaded,
    /// The server refused the token, or the token file is unusable.
    Unauthorized,
    /// The server does not have this version of the model, or another model answered.
    WrongModel,
    /// The readings do not make an input that the model takes.
    BadInput,
    /// The server reported an error.
    ServerError,
    /// The response has no finite score, or malformed regions.
    BadOutput,
}

impl Cause {
    /// The word in findings and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotConfigured => "not_configured",
            Self::Unreachable => "unreachable",
            Self::Timeout => "timeout",
            Self::Overloaded => "overloaded",
            Self::Unauthorized => "unauthorized",
            Self::WrongModel => "wrong_model",
            Self::BadInput => "bad_input",
            Self::ServerError => "server_error",
            Self::BadOutput => "bad_output",
        }
    }

    /// A failure of this class.
    pub fn because(self, detail: impl Into<String>) -> Failure {
        Failure {
            cause: self,
            detail: detail.into(),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.cause.as_str(), self.detail)
    }
}

impl std::error::Error for Failure {}
