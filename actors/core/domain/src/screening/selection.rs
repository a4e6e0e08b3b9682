//! Selection: which controls (document check, scan or examination) a container gets, why, and with what probability.

mod budget;
pub mod draw;
mod indicator;
mod state;

pub use self::budget::{Budget, DailyCounts, RISK_WINDOW_LEN};
pub use self::draw::Draw;
pub use self::indicator::Indicator;
pub use self::indicator::risk_with_indicators;
pub use self::state::Targeting;
pub use crate::screening::policy::{CERTAIN_PPM, SelectionPolicy, TraderHistory};

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{Digest, EntryNo, InspectionNo, ListName, Principal, RuleNo, Timestamp};
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Modality, Weights};

/// The maximum number of watch-list hits recorded per inspection. Further hits are dropped, since the first already
/// triggers a review.
pub const HITS_MAX: usize = 64;
/// Marks the optional indicators. They precede a flag or an `Option`, which starts with 0 or 1.
const INDICATORS_TAG: u8 = 0x80;

/// A container's strictest control. Variants are ordered by increasing strictness.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Channel {
    /// Release based on the documents and on the passive sensors, which measure every container.
    Release,
    /// An officer checks the documents.
    DocumentCheck,
    /// A scan in a lane.
    Scan,
    /// A physical examination.
    Examination,
}

canonical!(enum Channel { 1 => Release, 2 => DocumentCheck, 3 => Scan, 4 => Examination });

impl Channel {
    /// All channels, in ascending order.
    pub const ALL: [Self; 4] = [Self::Release, Self::DocumentCheck, Self::Scan, Self::Examination];

    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The controls of a container. They are independent: a scan does not replace a document check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Controls {
    /// An officer checks the documents.
    pub review: bool,
    /// A scan with the sensors that the policy requires.
    pub scan: bool,
    /// A physical examination.
    pub examine: bool,
    /// Additional sensors for the scan, in ascending order.
    pub sensors: Vec<Modality>,
}

canonical!(struct Controls { review, scan, examine, sensors });

impl Controls {
    /// Returns only the control that corresponds to `channel`.
    pub fn for_channel(channel: Channel) -> Self {
        Self {
            review: channel == Channel::DocumentCheck,
            scan: channel == Channel::Scan,
            examine: channel == Channel::Examination,
            sensors: Vec::new(),
        }
    }

    /// Returns the channel of the strictest control.
    pub fn channel(&self) -> Channel {
        match self {
            Self { examine: true, .. } => Channel::Examination,
            Self { scan: true, .. } => Channel::Scan,
            Self { review: true, .. } => Channel::DocumentCheck,
            _ => Channel::Release,
        }
    }

    /// Adds further controls.
    pub fn add(&mut self, other: &Self) {
        self.review |= other.review;
        self.scan |= other.scan;
        self.examine |= other.examine;
        self.sensors.extend(&other.sensors);
        self.sensors.sort_unstable();
        self.sensors.dedup();
    }
}

/// A watch-list match. The declared and listed names are in the personal data store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListHit {
    /// The list.
    pub list: ListName,
    /// The digest of the list's files.
    pub version: Digest,
    /// The salted hash that refers to the stored record of the matched value and list entry.
    pub record: Digest,
    /// The similarity, in thousandths.
    pub score: u32,
    /// The version of the matcher.
    pub matcher: u32,
    /// True if an identifier matched exactly, which leads to a scan and a review. False for a name match, which leads
    /// only to a review.
    pub exact: bool,
}

canonical!(struct ListHit { list, version, record, score, matcher, exact });

/// One reason for a control.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ground {
    /// The policy has no selection section, or had none when the container was queued, so every container is scanned.
    Everything,
    /// A targeting rule matches.
    Rule(RuleNo),
    /// A targeting rule has no result, for instance because a field is missing.
    RuleUnknown(RuleNo),
    /// A watch list matches.
    List(ListHit),
    /// A name or a watch list could not be read, so the lists were not checked.
    Unscreened,
    /// The container is on hold.
    Hold,
    /// The random draw selected this channel.
    Random(Channel),
    /// The risk reaches the policy's threshold for this channel.
    Risk(Channel),
    /// The risk ranks high enough to be covered by the scan budget.
    Budget,
    /// A document finding prevents release, or the manifest alone reaches an examination threshold.
    Manifest,
    /// An officer referred the container to this channel.
    Referral(Channel),
    /// Carried over from this earlier, withdrawn announcement.
    Carried(InspectionNo),
    /// The watch list of this partner agency could not be queried. This ground requires no control. It is the only
    /// ground that can be removed, which happens when the query succeeds.
    NotChecked(ListName),
    /// The scan budget covers only some containers of this risk, and the draw picked this one. It is not part of the
    /// random sample, because its chance depended on its risk. Before cluster version 7, this was [`Self::Budget`].
    Tie,
    /// The office's list in this log entry ordered a scan.
    Order(EntryNo),
    /// Like [`Self::Carried`], for a scan that was ordered on a suspicion, such as by a rule or a referral. From
    /// cluster version 7.
    CarriedSuspicion(InspectionNo),
}

impl Ground {
    /// Whether this is no suspicion.
    pub fn is_routine(&self) -> bool {
        use Ground::{Budget, Carried, Everything, NotChecked, Order, Random, Tie};
        matches!(
            self,
            Everything | Order(_) | Budget | Tie | Random(_) | Carried(_) | NotChecked(_)
        )
    }
}

canonical!(enum Ground {
    1 => Everything, 2 => Rule(rule), 3 => RuleUnknown(rule), 4 => List(hit), 5 => Unscreened, 6 => Hold,
    7 => Random(channel), 8 => Risk(channel), 9 => Budget, 10 => Manifest, 11 => Referral(channel), 12 => Carried(inspection),
    13 => NotChecked(partner), 14 => Tie, 15 => Order(entry), 16 => CarriedSuspicion(inspection)
});

/// How a scan or an examination counts against the budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BudgetCategory {
    /// Drawn at random: part of the budget.
    Random,
    /// Among the highest risks, or drawn among equal ones: the rest of the budget.
    Risk,
    /// Required regardless of the budget, and not counted against it.
    Mandatory,
}

/// A container's selection, accumulated since its announcement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    /// The controls.
    pub controls: Controls,
    /// The sensors that every container must pass. They cannot be waived.
    pub passive: Vec<Modality>,
    /// The reasons, oldest first.
    pub grounds: Vec<Ground>,
    /// The risk, in milli-decibans above the base rate: see [`manifest_risk`] and [`SelectionPolicy::history_weight`].
    /// It includes the indicators.
    pub risk: i32,
    /// The published indicators that applied when the container was last ranked.
    pub indicators: Vec<Indicator>,
    /// The trader's history that is part of the risk.
    pub history: TraderHistory,
    /// The random draw; `None` if the policy scans every container.
    pub draw: Option<Draw>,
    /// The probability of being selected for a scan, as it stood before the random draw, in millionths.
    pub scan_ppm: u32,
    /// The probability of being selected for an examination, as it stood before the random draw, in millionths.
    pub examine_ppm: u32,
    /// The policy that was active at the latest change.
    pub policy: Digest,
}

impl Canonical for Selection {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(INDICATORS_TAG, &self.indicators, out);
        self.controls.put(out);
        self.passive.put(out);
        self.grounds.put(out);
        self.risk.put(out);
        self.history.put(out);
        self.draw.put(out);
        self.scan_ppm.put(out);
        self.examine_ppm.put(out);
        self.policy.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            indicators: take_tagged(INDICATORS_TAG, "indicators", from)?,
            controls: Canonical::take(from)?,
            passive: Canonical::take(from)?,
            grounds: Canonical::take(from)?,
            risk: Canonical::take(from)?,
            history: Canonical::take(from)?,
            draw: Canonical::take(from)?,
            scan_ppm: Canonical::take(from)?,
            examine_ppm: Canonical::take(from)?,
            policy: Canonical::take(from)?,
        })
    }
}

impl Selection {
    /// Returns the channel of the strictest control.
    pub fn channel(&self) -> Channel {
        self.controls.channel()
    }

    /// Whether the container has to pass a lane.
    pub fn needs_lane(&self) -> bool {
        self.controls.scan || !self.passive.is_empty()
    }

    /// Returns the channel selected by the random draw, if any.
    pub fn drawn_channel(&self) -> Option<Channel> {
        let channels = self.grounds.iter().filter_map(|ground| match ground {
            Ground::Random(channel) => Some(*channel),
            _ => None,
        });
        channels.max()
    }

    /// Returns how the selection counts against the budget, or `None` without a scan or examination.
    pub fn budget_category(&self) -> Option<BudgetCategory> {
        if self.drawn_channel().is_some() {
            Some(BudgetCategory::Random)
        } else if self.grounds.contains(&Ground::Budget) || self.grounds.contains(&Ground::Tie) {
            Some(BudgetCategory::Risk)
        } else {
            (self.channel() >= Channel::Scan).then_some(BudgetCategory::Mandatory)
        }
    }

    /// The rules that match.
    pub fn rules(&self) -> impl Iterator<Item = RuleNo> {
        self.grounds.iter().filter_map(|ground| match ground {
            Ground::Rule(rule) => Some(*rule),
            _ => None,
        })
    }

    /// The watch-list hits.
    pub fn hits(&self) -> impl Iterator<Item = &ListHit> {
        self.grounds.iter().filter_map(|ground| match ground {
            Ground::List(hit) => Some(hit),
            _ => None,
        })
    }

    /// Returns the partners whose check is outstanding.
    pub fn unchecked_partners(&self) -> impl Iterator<Item = &ListName> {
        self.grounds.iter().filter_map(|ground| match ground {
            Ground::NotChecked(partner) => Some(partner),
            _ => None,
        })
    }

    /// Returns the inputs that an auditor needs to reproduce the selection.
    pub fn inputs(&self) -> SelectionInputs {
        SelectionInputs {
            proof: self.draw.as_ref().map(|draw| draw.proof),
            history: self.history,
            indicators: self.indicators.clone(),
            hits: self.hits().cloned().collect(),
            unscreened: self.grounds.contains(&Ground::Unscreened),
            unchecked: self.unchecked_partners().cloned().collect(),
        }
    }

    /// Whether this asks for at most a scan, and for no reason that is a suspicion.
    pub fn is_routine(&self) -> bool {
        !self.controls.review && !self.controls.examine && self.grounds.iter().all(Ground::is_routine)
    }

    /// Whether an order for scans is among the grounds.
    pub fn has_order(&self) -> bool {
        self.grounds.iter().any(|ground| matches!(ground, Ground::Order(_)))
    }
}

/// The inputs of a selection that are computed outside the ledger, because they need the parties' names or the secret
/// key of the random draw.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SelectionInputs {
    /// The proof of the draw, if the container needs one.
    pub proof: Option<draw::Proof>,
    /// The trader's history.
    pub history: TraderHistory,
    /// Watch-list hits that are not dismissed.
    pub hits: Vec<ListHit>,
    /// A name or a list could not be read.
    pub unscreened: bool,
    /// The partners that could not be queried. All others have responded.
    pub unchecked: Vec<ListName>,
    /// The published indicators that apply. Needs cluster version 7.
    pub indicators: Vec<Indicator>,
}

impl Canonical for SelectionInputs {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(INDICATORS_TAG, &self.indicators, out);
        self.proof.put(out);
        self.history.put(out);
        self.hits.put(out);
        self.unscreened.put(out);
        self.unchecked.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            indicators: take_tagged(INDICATORS_TAG, "indicators", from)?,
            proof: Canonical::take(from)?,
            history: Canonical::take(from)?,
            hits: Canonical::take(from)?,
            unscreened: Canonical::take(from)?,
            unchecked: Canonical::take(from)?,
        })
    }
}

/// An officer's order that a container must not leave. It belongs to the container number, so it stays in force if the
/// announcement is withdrawn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    /// The officer.
    pub by: Principal,
    /// When it was placed.
    pub at: Timestamp,
    /// The log entry that placed it.
    pub entry: EntryNo,
    /// The salted hash that refers to the officer's note.
    pub note: Digest,
}

canonical!(struct Hold { by, at, entry, note });

/// Computes a manifest's risk from its largest weight, or from the sum of its weights if none is positive.
pub fn manifest_risk(policy: &Policy, weights: Weights) -> i32 {
    let strongest = weights.0.into_iter().max().unwrap_or(0);
    let risk: i64 = match strongest > 0 {
        true => strongest.into(),
        false => weights.0.into_iter().map(i64::from).sum(),
    };
    i32::try_from(risk * i64::from(policy.coefficient_permille(Modality::Manifest)) / 1000).unwrap_or(0)
}
