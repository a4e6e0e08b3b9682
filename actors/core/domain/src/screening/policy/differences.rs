//! The policy section that sets the response when a new report differs from earlier documents.

use std::str::FromStr;

use super::Policy;
use crate::base::codec::canonical;
use crate::base::finding::FindingCode;
use crate::base::id::InvalidId;

/// The response to a difference. Holds, watch lists and rules are always checked against the new data, whatever the
/// response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Response {
    /// Only record a finding.
    Note,
    /// Record a finding, and repeat scoring and selection unless a lane or an officer has already handled the
    /// container. From cluster version 8, a changed load is also scanned again, and a refused document is awaited.
    SelectAgain,
    /// An officer has to release the container. If it has left, an alarm is raised.
    Stop,
}

canonical!(enum Response { 1 => Note, 2 => SelectAgain, 3 => Stop });

impl Response {
    /// Returns the name used in policy files and the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl FromStr for Response {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let mut all = [Self::Note, Self::SelectAgain, Self::Stop].into_iter();
        all.find(|response| response.as_str() == text)
            .ok_or_else(|| InvalidId::new("response", text, "expected note, select_again or stop"))
    }
}

macro_rules! differences {
    ($($tag:literal $variant:ident $name:literal $default:ident $code:ident $doc:literal;)*) => {
        /// A kind of difference between a report and earlier documents.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Difference {
            $(#[doc = $doc] $variant,)*
        }

        canonical!(enum Difference { $($tag => $variant),* });

        impl Difference {
            /// Every kind, in order.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The key in policy files and the API.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// Returns the response used unless the policy overrides it.
            pub fn default_response(self) -> Response {
                match self { $(Self::$variant => Response::$default,)* }
            }

            /// Returns the code of the finding that records this difference.
            pub fn code(self) -> FindingCode {
                match self { $(Self::$variant => FindingCode::$code,)* }
            }
        }
    };
}

differences! {
    1 Seal "seal" SelectAgain SealChanged "A seal that no earlier document or examination had.";
    2 Mass "mass" SelectAgain MassChanged "A mass that differs by more than 10 %.";
    3 Correction "correction" Note GoodsCorrected "Another subheading of the same HS heading, or another spelling.";
    4 Route "route" Note RouteChanged "Another destination or outbound vessel, or an export that leaves by land.";
    5 Undischarged "undischarged" Note RouteChanged "A departing container that is missing from its discharge report.";
    6 Refused "refused" SelectAgain DocumentRefused "A document that names the container was refused.";
    7 Load "load" Stop MassChanged "A mass that differs by more than 10 % and 5 t.";
    8 Empty "empty" Stop ManifestDiffers "Declared empty, but full or heavy according to some document.";
    9 Goods "goods" Stop ManifestDiffers "Goods of another HS heading or description.";
    10 DangerousGoods "dangerous_goods" Stop ManifestDiffers "A UN number that was not declared.";
    11 Diversion "diversion" Stop RouteChanged "A transhipment that leaves by land.";
    12 Visit "visit" Stop RouteChanged "A move or voyage that does not fit this visit.";
    13 MissingGateIn "missing_gate_in" Stop RouteChanged "A manifested export has no gate-in yet. The gate-in resolves this, not an officer.";
    14 Reloaded "reloaded" Stop MassChanged "A new seal, and a mass that differs by more than 10 %. It needs cluster version 6.";
    15 Bill "bill" SelectAgain RouteChanged "Another master bill after a scan or a decision. It needs cluster version 8.";
}

impl FromStr for Difference {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        Self::ALL
            .iter()
            .copied()
            .find(|kind| kind.as_str() == text)
            .ok_or_else(|| {
                let known = Vec::from_iter(Self::ALL.iter().map(|kind| kind.as_str())).join(", ");
                InvalidId::new("difference", text, format!("expected one of {known}"))
            })
    }
}

impl Policy {
    /// Returns the response to a kind of difference, if the policy sets one.
    pub fn response_to(&self, difference: Difference) -> Option<Response> {
        let configured = self.differences.iter().find(|(kind, _)| *kind == difference);
        configured.map(|(_, response)| *response)
    }
}
