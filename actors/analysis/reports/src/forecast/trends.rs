//! Detects combinations of goods and route whose find rate has risen.
//!
//! For each combination and recent window, a one-sided Fisher's exact test compares the window with the preceding
//! history. Tarone's method (Biometrics 46, 1990) bounds the family-wise error rate by applying a Bonferroni correction
//! over only the tests with enough data to reach significance.

use std::collections::BTreeMap;

use libm::{exp, lgamma};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::Timestamp;

use crate::facts::{Country, Facts};
use crate::period::DAY_MS;
use crate::stats::Rate;
use crate::texts::verbatim;

/// Upper bound on the probability of reporting a rise when there is none.
pub(super) const FAMILYWISE_ERROR_RATE: f64 = 0.01;
/// Lengths of the recent windows. The longest must fit in the [`Counts::find_days`] bitmask.
pub(super) const WINDOW_DAYS: [u64; 3] = [7, 14, 28];
/// Minimum number of distinct days with a find, so that a single multi-container consignment does not look like a
/// trend.
pub(super) const FIND_DAYS_MIN: u32 = 3;
const RISES_MAX: usize = 10;

/// A goods category, identified by an HS code prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Goods {
    Heading(u16),
    Chapter(u16),
}

/// A goods category on a route. `None` matches any country.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    goods: Goods,
    origin: Option<Country>,
    dispatch: Option<Country>,
}

/// `(HS heading, country of origin, country of dispatch)`.
type DeclarationKey = (u16, Option<Country>, Option<Country>);

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    all: Rate,
    recent: [Rate; WINDOW_DAYS.len()],
    /// Bit `n` is set if there was a find in a container announced `n` days ago.
    find_days: u32,
}

/// Find counts for scanned or examined containers, grouped by declared goods and route.
pub(super) struct Trends {
    now: Timestamp,
    by_declaration: BTreeMap<DeclarationKey, Counts>,
    pub(super) overall: Rate,
}

/// A statistically significant increase in a find rate.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rise {
    pub(super) pattern: Pattern,
    pub(super) days: u64,
    pub(super) recent: Rate,
    pub(super) before: Rate,
    /// The p-value, corrected for multiple testing.
    pub(super) p_value: f64,
}

impl Pattern {
    /// Returns every pattern that matches a declaration.
    fn covering((heading, origin, dispatch): DeclarationKey) -> impl Iterator<Item = Self> {
        let both = origin.and(dispatch).map(|_| (origin, dispatch));
        let routes = [origin.map(|_| (origin, None)), dispatch.map(|_| (None, dispatch)), both];
        routes.into_iter().flatten().flat_map(move |(origin, dispatch)| {
            [Goods::Heading(heading), Goods::Chapter(heading / 100)].map(|goods| Self {
                goods,
                origin,
                dispatch,
            })
        })
    }

    fn covers(self, (heading, origin, dispatch): DeclarationKey) -> bool {
        (self.goods == Goods::Heading(heading) || self.goods == Goods::Chapter(heading / 100))
            && (self.origin.is_none() || self.origin == origin)
            && (self.dispatch.is_none() || self.dispatch == dispatch)
    }

    pub(super) fn matches(self, row: &Facts) -> bool {
        row.heading
            .is_some_and(|heading| self.covers((heading, row.origin, row.dispatch)))
    }

    fn hs_prefix(self) -> String {
        match self.goods {
            Goods::Heading(heading) => format!("{heading:04}"),
            Goods::Chapter(chapter) => format!("{chapter:02}"),
        }
    }

    /// Returns a name for the proposed targeting rule, such as `hs0803-from-ec-via-co`.
    pub(super) fn rule_name(self) -> String {
        let (origin, dispatch) = (
            format_country("-from-", self.origin, ""),
            format_country("-via-", self.dispatch, ""),
        );
        format!("hs{}{origin}{dispatch}", self.hs_prefix()).to_ascii_lowercase()
    }

    pub(super) fn title(self) -> Detail {
        let mut goods = verbatim(format!("HS {}", self.hs_prefix()));
        if let Some(country) = self.origin {
            goods = detail!("report-route-origin", goods, country = country.as_str());
        }
        if let Some(country) = self.dispatch {
            goods = detail!("report-route-dispatch", goods, country = country.as_str());
        }
        goods
    }

    /// Returns the targeting rule's condition. The declared values need no escaping, because they contain only digits
    /// and uppercase letters.
    pub(super) fn rule_condition(self) -> String {
        let origin = format_country(" && g.origin == '", self.origin, "'");
        let dispatch = format_country(" && container.dispatch_country == '", self.dispatch, "'");
        format!(
            "goods.exists(g, g.hs_code.startsWith('{}'){origin}){dispatch}",
            self.hs_prefix()
        )
    }
}

fn format_country(prefix: &str, country: Option<Country>, suffix: &str) -> String {
    country.map_or_else(String::new, |country| format!("{prefix}{}{suffix}", country.as_str()))
}

impl Trends {
    pub(super) fn new(now: Timestamp) -> Self {
        Self {
            now,
            by_declaration: BTreeMap::new(),
            overall: Rate::default(),
        }
    }

    /// Counts a container if it was examined, or scanned and released.
    pub(super) fn add(&mut self, row: &Facts) {
        let outcome_if_scanned = (row.is_scanned() && row.is_decided()).then_some(false);
        let (Some(found), Some(heading)) = (row.had_threat().or(outcome_if_scanned), row.heading) else {
            return;
        };
        let age_days = self.now.millis_since(row.announced_at) / DAY_MS;
        let counts = self
            .by_declaration
            .entry((heading, row.origin, row.dispatch))
            .or_default();
        self.overall.add(found);
        counts.all.add(found);
        for (recent, _) in counts
            .recent
            .iter_mut()
            .zip(WINDOW_DAYS)
            .filter(|(_, days)| age_days < *days)
        {
            recent.add(found);
            counts.find_days |= u32::from(found) << age_days;
        }
    }

    /// Returns the rises, most significant first, and the number of tests used in the correction. Each rise's
    /// containers are removed before searching for the next, so that a route is not reported again under a broader or
    /// narrower pattern.
    pub(super) fn significant_rises(mut self) -> (Vec<Rise>, usize) {
        let mut min_p_values: Vec<f64> = self
            .candidates()
            .map(|(rise, _)| min_p_value(rise.recent, rise.before))
            .collect();
        min_p_values.sort_unstable_by(f64::total_cmp);
        let count_able_to_reach_significance =
            |test_count: usize| min_p_values.partition_point(|p| *p <= FAMILYWISE_ERROR_RATE / test_count as f64);
        let test_count = (1..)
            .find(|test_count| count_able_to_reach_significance(*test_count) <= *test_count)
            .unwrap_or(1);
        let mut rises = Vec::new();
        while rises.len() < RISES_MAX {
            let eligible = self.candidates().filter(|(_, days)| *days >= FIND_DAYS_MIN);
            let tested = eligible.map(|(rise, _)| Rise {
                p_value: fisher_p_value(rise.recent, rise.before) * test_count as f64,
                ..rise
            });
            let strongest = tested.min_by(|a, b| a.p_value.total_cmp(&b.p_value));
            let Some(rise) = strongest.filter(|rise| rise.p_value <= FAMILYWISE_ERROR_RATE) else {
                break;
            };
            self.by_declaration
                .retain(|declared, _| !rise.pattern.covers(*declared));
            rises.push(rise);
        }
        (rises, test_count)
    }

    /// Returns a candidate rise for each testable pattern and window, with its number of days with a find. The p-values
    /// are not yet computed.
    fn candidates(&self) -> impl Iterator<Item = (Rise, u32)> + use<> {
        let mut patterns = BTreeMap::<Pattern, Counts>::new();
        for (declared, counts) in &self.by_declaration {
            for pattern in Pattern::covering(*declared) {
                let sum = patterns.entry(pattern).or_default();
                sum.all.merge(counts.all);
                sum.find_days |= counts.find_days;
                for (sum, recent) in sum.recent.iter_mut().zip(counts.recent) {
                    sum.merge(recent);
                }
            }
        }
        let tests = patterns.into_iter().flat_map(|(pattern, counts)| {
            counts.recent.into_iter().zip(WINDOW_DAYS).map(move |(recent, days)| {
                let rise = Rise {
                    pattern,
                    days,
                    recent,
                    before: counts.all.without(recent),
                    p_value: 1.0,
                };
                (rise, (counts.find_days & ((1 << days) - 1)).count_ones())
            })
        });
        tests.filter(|(rise, _)| rise.before.total > 0 && rise.recent.events + rise.before.events > 0)
    }
}

/// Returns the probability that exactly `events` of the finds fall in `recent`, if both periods have the same rate.
fn hypergeometric(recent: Rate, before: Rate, events: u64) -> f64 {
    let ln_choose = |n: u64, k: u64| lgamma((n + 1) as f64) - lgamma((k + 1) as f64) - lgamma((n - k + 1) as f64);
    let finds = recent.events + before.events;
    exp(
        ln_choose(recent.total, events) + ln_choose(before.total, finds - events)
            - ln_choose(recent.total + before.total, finds),
    )
}

fn max_events(recent: Rate, before: Rate) -> u64 {
    recent.total.min(recent.events + before.events)
}

/// Returns the one-sided p-value of Fisher's exact test.
pub(super) fn fisher_p_value(recent: Rate, before: Rate) -> f64 {
    let tail = (recent.events..=max_events(recent, before)).map(|events| hypergeometric(recent, before, events));
    tail.sum::<f64>().min(1.0)
}

/// Returns the smallest p-value attainable with these marginal totals.
fn min_p_value(recent: Rate, before: Rate) -> f64 {
    hypergeometric(recent, before, max_events(recent, before))
}
