//! Assigns containers to groups and compares the groups' rates, stratified by risk.

use std::collections::BTreeMap;
use std::fmt;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use crate::facts::{Country, Facts};
use crate::stats::{PooledRatio, Rate};
use crate::texts::{keyword, verbatim};

/// Width of a risk band, in milli-decibans. Risks within a band count as equal, as their odds differ by at most 6 %.
/// Selection is a step function of risk, so wider bands would mistake a difference in risk for a disparity.
const RISK_BAND_WIDTH: i32 = 250;
/// `(minimum previous visits, row ID)` for each trader size class.
const TRADER_SIZES: [(u32, &str); 4] = [(0, "new"), (1, "small"), (10, "medium"), (100, "large")];

/// A comparison group. Every container belongs to exactly one group of each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    /// The origin of the main goods, if it is declared.
    Origin(Option<Country>),
    /// The trader size class, from 0 to 3. `None` if the policy logs no trader history.
    TraderSize(Option<u8>),
    /// The HS chapter of the main goods, if it is declared.
    Goods(Option<u16>),
}

impl Group {
    pub(super) fn for_container(facts: &Facts) -> [Self; 3] {
        let visits = facts
            .selection
            .filter(|selection| selection.risk.is_some())
            .map(|selection| selection.visits);
        let size = visits.map(|visits| {
            TRADER_SIZES[1..]
                .iter()
                .map(|(min_visits, ..)| u8::from(visits >= *min_visits))
                .sum()
        });
        [
            Self::Origin(facts.origin),
            Self::TraderSize(size),
            Self::Goods(facts.heading.map(|heading| heading / 100)),
        ]
    }

    /// Returns the kind of group, which is also its report section ID.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Origin(_) => "origin",
            Self::TraderSize(_) => "trader_size",
            Self::Goods(_) => "goods",
        }
    }

    /// Returns the group's name in a table that mixes kinds of groups.
    pub(super) fn title(self) -> Detail {
        let name = keyword(self.id_and_label().0);
        match self {
            Self::Origin(_) => detail!("report-group-origin", name),
            Self::TraderSize(_) => detail!("report-group-trader-size", name),
            Self::Goods(_) => detail!("report-group-goods", name),
        }
    }

    /// Returns the group's row ID and label within its section.
    pub(super) fn id_and_label(self) -> (String, Detail) {
        match self {
            Self::Origin(Some(country)) => (country.as_str().to_owned(), verbatim(country.as_str())),
            Self::Goods(Some(chapter)) => (format!("{chapter:02}"), verbatim(format!("HS {chapter:02}"))),
            Self::TraderSize(Some(size)) => {
                let (_, id) = TRADER_SIZES[usize::from(size).min(TRADER_SIZES.len() - 1)];
                let title = match size {
                    0 => detail!("report-trader-new"),
                    1 => detail!("report-trader-small"),
                    2 => detail!("report-trader-medium"),
                    _ => detail!("report-trader-large"),
                };
                (id.to_owned(), title)
            }
            Self::TraderSize(None) => ("unknown".to_owned(), detail!("report-no-history-logged")),
            Self::Origin(None) | Self::Goods(None) => ("unknown".to_owned(), detail!("report-not-declared")),
        }
    }
}

/// Formats as, for example, `origin CN`, `trader size small` or `goods 84`.
impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind().replace('_', " "), self.id_and_label().0)
    }
}

/// `N` rates per group and stratum. A stratum is a set of containers of equal risk, keyed by `(policy, risk band,
/// selected by risk)`.
///
/// "Selected by risk" splits a band that contains a selection threshold into the parts below and above it. Scores
/// derived from goods codes are discrete, so a whole HS chapter can lie just above the threshold. Without the split,
/// that chapter would appear to be selected more often than the rest of its band.
#[derive(Debug)]
pub(super) struct Strata<const N: usize>(BTreeMap<(u32, i32, bool), Stratum<N>>);

#[derive(Debug)]
struct Stratum<const N: usize> {
    all: [Rate; N],
    groups: BTreeMap<Group, [Rate; N]>,
}

/// A group's rate, and its ratio to that of all other containers at equal risk.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Contrast {
    pub(super) raw_rate: Rate,
    pub(super) ratio: PooledRatio,
}

impl Contrast {
    /// Merges in the counts from other strata.
    pub(super) fn merge(&mut self, other: &Self) {
        self.raw_rate.merge(other.raw_rate);
        self.ratio.merge(&other.ratio);
    }
}

impl<const N: usize> Strata<N> {
    pub(super) fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Adds a container to each rate whose entry in `events` is `Some`.
    pub(super) fn add(&mut self, facts: &Facts, events: [Option<bool>; N]) {
        let policy = facts.selection.map_or(0, |selection| selection.policy);
        let risk = facts
            .selection
            .and_then(|selection| selection.risk)
            .unwrap_or(facts.manifest_risk);
        let stratum = self
            .0
            .entry((policy, risk.div_euclid(RISK_BAND_WIDTH), facts.selected_by_risk))
            .or_insert_with(|| Stratum {
                all: [Rate::default(); N],
                groups: BTreeMap::new(),
            });
        let add_events = |rates: &mut [Rate; N]| {
            for (rate, event) in rates.iter_mut().zip(events) {
                event.into_iter().for_each(|event| rate.add(event));
            }
        };
        add_events(&mut stratum.all);
        for group in Group::for_container(facts) {
            add_events(stratum.groups.entry(group).or_insert([Rate::default(); N]));
        }
    }

    pub(super) fn contrasts(&self) -> BTreeMap<Group, [Contrast; N]> {
        let mut contrasts = BTreeMap::new();
        for stratum in self.0.values() {
            for (group, rates) in &stratum.groups {
                let group_contrasts = contrasts.entry(*group).or_insert([Contrast::default(); N]);
                for ((contrast, group_rate), all) in group_contrasts.iter_mut().zip(rates).zip(stratum.all) {
                    contrast.raw_rate.merge(*group_rate);
                    contrast.ratio.add(*group_rate, all.without(*group_rate));
                }
            }
        }
        contrasts
    }
}
