//! Input that is known to be missing, such as the correction of a refused document (from cluster version 8).
//!
//! A visit records the start, the expiry and the end of each wait as a finding, so a closed visit and an audit pack
//! show it too. The finding's field names the input.

use strum::IntoEnumIterator as _;

use crate::base::detail::{Detail, Value};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::Timestamp;
use crate::freight::declarations::declares_goods;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;
use crate::screening::inspection::{Inspection, Stage};

/// What a visit can wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum AwaitedInput {
    /// A manifest or list, after one was refused or could not be cancelled.
    Manifest,
    /// A customs declaration, after one was refused.
    Declaration,
    /// The correction of a refused file whose kind is unknown.
    File,
    /// A declaration of the manifest's goods that the present declarations omit.
    OmittedGoods,
    /// The master of a house bill, because it may be a mistyped number of this visit's bill.
    HouseBill,
    /// A partner agency's answer.
    PartnerAnswer,
}

impl AwaitedInput {
    /// Returns the input that replaces a refused document. Plans and moves declare no goods, so nothing waits for them.
    pub fn after_refusal_of(kind: Option<DocumentKind>) -> Option<Self> {
        match kind {
            Some(DocumentKind::Plan) => None,
            Some(DocumentKind::CargoManifest | DocumentKind::List) => Some(Self::Manifest),
            Some(DocumentKind::Declaration) => Some(Self::Declaration),
            None => Some(Self::File),
        }
    }

    /// Returns whether `document` can be the correction of the refused one.
    pub fn is_supplied_by(self, document: &Manifest) -> bool {
        let states_load = declares_goods(document) || document.empty;
        match (self, DocumentKind::of(document)) {
            (Self::Manifest, DocumentKind::CargoManifest | DocumentKind::List)
            | (Self::Declaration, DocumentKind::Declaration) => states_load,
            // A list without goods counts, unlike a terminal's routine message.
            (Self::File, DocumentKind::Plan) => {
                let mut formats = document.document.iter().map(|source| &source.format);
                formats.any(|format| DocumentKind::from_format(format) == DocumentKind::List)
            }
            (Self::File, _) => states_load,
            _ => false,
        }
    }

    /// Returns whether the input concerns the parties, rather than the goods.
    pub(crate) fn concerns_parties(self) -> bool {
        matches!(self, Self::HouseBill | Self::PartnerAnswer)
    }

    pub(crate) fn detail(self) -> Detail {
        match self {
            Self::Manifest => detail!("awaited-manifest"),
            Self::Declaration => detail!("awaited-declaration"),
            Self::File => detail!("awaited-file"),
            Self::OmittedGoods => detail!("awaited-omitted-goods"),
            Self::HouseBill => detail!("awaited-house-bill"),
            Self::PartnerAnswer => detail!("awaited-partner-answer"),
        }
    }

    /// Returns the finding that records a change of the wait at `now`. `code` is one of the three codes of a wait.
    pub fn finding(self, code: FindingCode, now: Timestamp) -> Finding {
        let detail = detail!("awaited-input", at_ms = now.0, input = self.detail());
        Finding::typed(code, <&str>::from(self), detail)
    }
}

/// A wait that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenWait {
    /// What is awaited.
    pub input: AwaitedInput,
    /// When it began, or `None` once it is overdue.
    pub since: Option<Timestamp>,
}

impl Inspection {
    /// Returns the waits that have not ended, including those that an officer has released the container without.
    pub fn open_waits(&self) -> impl Iterator<Item = OpenWait> {
        let has_waited = self.findings.iter().any(|item| item.code == FindingCode::InputAwaited);
        let inputs = has_waited.then(AwaitedInput::iter).into_iter().flatten();
        inputs.filter_map(|input| self.open_wait(input))
    }

    /// Returns the wait for `input`, unless it has ended.
    pub fn open_wait(&self, input: AwaitedInput) -> Option<OpenWait> {
        let is_step = |item: &&Finding| item.code.records_wait() && item.field == <&str>::from(input);
        let latest = self.findings.iter().rfind(is_step)?;
        let at_ms = latest.facts.as_ref().and_then(|facts| facts.get("at_ms"));
        let since = at_ms.and_then(Value::as_number).map(Timestamp);
        (latest.code != FindingCode::InputReceived).then(|| OpenWait {
            input,
            since: since.filter(|_| latest.code == FindingCode::InputAwaited),
        })
    }

    /// Returns whether the wait for the input of this name is open, and has not been overridden by a release.
    pub fn still_waits_for(&self, name: &str) -> bool {
        self.stage != Stage::Released && self.open_waits().any(|wait| <&str>::from(wait.input) == name)
    }

    /// Returns a number that identifies the open wait that `document` would end, if there is one.
    pub fn wait_ended_by(&self, document: &Manifest) -> Option<usize> {
        let starts = self
            .findings
            .iter()
            .filter(|item| item.code == FindingCode::InputAwaited);
        let mut waits = self.open_waits();
        waits
            .any(|wait| wait.input.is_supplied_by(document))
            .then(|| starts.count())
    }

    /// Whether any wait for an input is open.
    pub fn awaits_input(&self) -> bool {
        self.open_waits().next().is_some()
    }
}
