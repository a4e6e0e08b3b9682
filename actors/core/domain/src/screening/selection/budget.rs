//! The scan budget: an online algorithm that selects the highest-risk containers.
//!
//! Whether to scan a container must be decided on arrival, before the risks of later containers are known. Its risk is
//! ranked within a sliding window, and the top share is scanned. That share adapts to the credit (the budget accrued
//! but not yet spent), so total scans stay close to the budget when risks shift.

use imbl::Vector;

use super::{BudgetCategory, CERTAIN_PPM, Ground, Selection, SelectionPolicy};
use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::Timestamp;

/// The size of the sliding window of recent risks.
pub const RISK_WINDOW_LEN: usize = 2048;

/// While credit is at its limit, each container evicts this many old risks, down to `MIN_RISK_WINDOW_LEN`.
const EVICTION_BATCH: usize = 32;
const MIN_RISK_WINDOW_LEN: usize = 64;
/// The cost of one scan, in credit units.
const SCAN_COST: i64 = CERTAIN_PPM as i64;
/// The credit at which the scanned share doubles.
const DOUBLING_CREDIT: i64 = 3 * SCAN_COST;
/// The cap on both credit and debt.
const CREDIT_LIMIT: i64 = 12 * SCAN_COST;
/// The debt that does not narrow the share for containers with an indicator.
const INDICATOR_OVERDRAFT: i64 = 6 * SCAN_COST;
/// Marks the optional count of ties. It precedes a timestamp, which starts with 0.
const TIED_TAG: u8 = 0x80;
const DAY_MS: u64 = 24 * 3600 * 1000;

/// The state of the budget. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Budget {
    recent: Vector<i32>,
    /// Unspent budget, in millionths of a scan.
    credit: i64,
}

canonical!(struct Budget { recent, credit });

impl Budget {
    /// Returns the probability that a container with this risk is scanned, in millionths. It is 0 or 100 % except at
    /// the cutoff risk.
    pub fn probability_ppm(&self, policy: &SelectionPolicy, risk: i32) -> u32 {
        let unsampled_ppm = i64::from(CERTAIN_PPM.saturating_sub(policy.random_ppm()));
        let risk_budget_ppm = i64::from(policy.budget_ppm.saturating_sub(policy.random_ppm()));
        if risk_budget_ppm >= unsampled_ppm {
            return CERTAIN_PPM;
        }
        // The credit scales the share, but never below an eighth, so the very highest risks are scanned even when the
        // budget is overspent.
        let scanned_share_ppm = risk_budget_ppm * SCAN_COST / unsampled_ppm
            * (DOUBLING_CREDIT + self.credit).max(DOUBLING_CREDIT / 8)
            / DOUBLING_CREDIT;
        // The counts include this container. Riskier containers get the window's scans first, and tied containers split
        // the rest.
        let (mut total, mut riskier_count, mut tied_count) = (1, 0, 1);
        // Iterating over slices lets the compiler vectorise the comparisons.
        for chunk in self.recent.leaves() {
            for other in chunk {
                total += 1;
                riskier_count += i64::from(*other > risk);
                tied_count += i64::from(*other == risk);
            }
        }
        u32::try_from(((scanned_share_ppm * total - riskier_count * SCAN_COST) / tied_count).clamp(0, SCAN_COST))
            .unwrap_or(0)
    }

    /// Like [`Self::probability_ppm`], but a container with an indicator may overdraw the budget. Otherwise a few lucky
    /// draws among ordinary containers would cost it its scan. Later draws repay the debt.
    pub fn probability_for_ppm(&self, policy: &SelectionPolicy, selection: &Selection) -> u32 {
        let mut budget = self.clone();
        if !selection.indicators.is_empty() {
            budget.credit -= self.credit.clamp(-INDICATOR_OVERDRAFT, 0);
        }
        budget.probability_ppm(policy, selection.risk)
    }

    /// Records a new container and credits its share of the budget. Mandatory selections are excluded from the ranking.
    pub fn record_container(&mut self, policy: &SelectionPolicy, risk: i32, category: Option<BudgetCategory>) {
        if category != Some(BudgetCategory::Mandatory) {
            self.recent.push_back(risk);
            if self.recent.len() > RISK_WINDOW_LEN {
                self.recent.pop_front();
            }
        }
        self.credit = (self.credit + i64::from(policy.budget_ppm)).min(CREDIT_LIMIT);
        if self.credit == CREDIT_LIMIT {
            // The budget is going unspent, so risks must have fallen, for example after a change of model. Evict old
            // risks early, or they would outrank every new risk until they leave the window.
            self.recent = self.recent.skip(
                self.recent
                    .len()
                    .saturating_sub(MIN_RISK_WINDOW_LEN)
                    .min(EVICTION_BATCH),
            );
        }
        self.spend(category);
    }

    /// Charges the budget for the scan of an already counted container.
    pub fn spend(&mut self, category: Option<BudgetCategory>) {
        if matches!(category, Some(BudgetCategory::Random | BudgetCategory::Risk)) {
            self.credit = (self.credit - SCAN_COST).max(-CREDIT_LIMIT);
        }
    }
}

/// Daily selection counts under a policy that scans only selected containers, excluding exercises.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DailyCounts {
    /// Midnight UTC.
    pub start: Timestamp,
    /// Containers that took part in the draw.
    pub containers: u64,
    /// The accrued budget, in millionths of a scan.
    pub budget_ppm: u64,
    /// Containers selected at random.
    pub random: u64,
    /// Containers selected with the rest of the budget, including `tied`.
    pub risk: u64,
    /// Containers that were drawn among equal risks.
    pub tied: u64,
    /// Containers scanned or examined on top of the budget.
    pub mandatory: u64,
}

impl Canonical for DailyCounts {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(TIED_TAG, &self.tied, out);
        self.start.put(out);
        self.containers.put(out);
        self.budget_ppm.put(out);
        self.random.put(out);
        self.risk.put(out);
        self.mandatory.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            tied: take_tagged(TIED_TAG, "tied", from)?,
            start: Canonical::take(from)?,
            containers: Canonical::take(from)?,
            budget_ppm: Canonical::take(from)?,
            random: Canonical::take(from)?,
            risk: Canonical::take(from)?,
            mandatory: Canonical::take(from)?,
        })
    }
}

impl DailyCounts {
    /// Returns zeroed counts for the day that contains `at`.
    pub fn for_day(at: Timestamp) -> Self {
        Self {
            start: Timestamp(at.0 - at.0 % DAY_MS),
            ..Self::default()
        }
    }

    /// Whether mandatory selections alone exceed the budget.
    pub fn is_over_budget(&self) -> bool {
        self.mandatory.saturating_mul(CERTAIN_PPM.into()) > self.budget_ppm
    }

    /// Counts a selection in its category of the budget.
    pub fn add(&mut self, selection: &Selection) {
        match selection.budget_category() {
            Some(BudgetCategory::Random) => self.random += 1,
            Some(BudgetCategory::Risk) => {
                self.risk += 1;
                self.tied += u64::from(selection.grounds.contains(&Ground::Tie));
            }
            Some(BudgetCategory::Mandatory) => self.mandatory += 1,
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::draw::sampled_channel;
    use super::*;
    use crate::base::id::Digest;

    fn uniform(stream: u8, number: u32) -> u32 {
        let digest = Digest::of(&[&[stream], &number.to_be_bytes()[..]].concat()).0;
        u32::from_be_bytes(std::array::from_fn(|at| digest[at])) % CERTAIN_PPM
    }

    /// Returns the risks of the containers selected by risk, and the total number of scans.
    fn simulate_day(budget_ppm: u32, risk_of: fn(u32) -> i32) -> (Vec<i32>, u32) {
        let (policy, mut budget) = (SelectionPolicy::with_budget(budget_ppm), Budget::default());
        let (mut chosen, mut scans) = (Vec::new(), 0);
        for number in 0..4000 {
            let risk = risk_of(number);
            let category = match sampled_channel(&policy, uniform(0, number)) {
                Some(_) => Some(BudgetCategory::Random),
                None => (uniform(1, number) < budget.probability_ppm(&policy, risk)).then_some(BudgetCategory::Risk),
            };
            chosen.extend((category == Some(BudgetCategory::Risk)).then_some(risk));
            scans += u32::from(category.is_some());
            budget.record_container(&policy, risk, category);
        }
        (chosen, scans)
    }

    #[test]
    fn scan_count_is_within_ten_percent_of_budget() {
        let risks: [fn(u32) -> i32; 3] = [
            |n| uniform(2, n).cast_signed(),
            |_| 0,
            |n| uniform(2, n).cast_signed() % 3,
        ];
        for budget_ppm in [20_000, 50_000, 100_000, 600_000, CERTAIN_PPM] {
            for risk_of in risks {
                let (expected, (_, scans)) = (budget_ppm / 250, simulate_day(budget_ppm, risk_of));
                assert!(
                    10 * scans.abs_diff(expected) <= expected,
                    "{scans} scans for {expected}"
                );
            }
        }
    }

    #[test]
    fn every_risk_in_the_window_is_ranked_once() {
        let (policy, mut budget) = (SelectionPolicy::with_budget(50_000), Budget::default());
        for risk in 0..7000 {
            // The last containers spend nothing, which evicts old risks early.
            let category = (risk < 6000).then_some(BudgetCategory::Risk);
            budget.record_container(&policy, risk, category);
            assert!(budget.recent.leaves().flatten().eq(&budget.recent));
        }
    }

    #[test]
    fn the_budget_is_still_spent_after_all_risks_fall() {
        let (_, scans) = simulate_day(100_000, |n| {
            uniform(2, n).cast_signed() - if n < 2500 { 0 } else { 2_000_000 }
        });
        assert!((360..=440).contains(&scans), "{scans}");
    }

    #[test]
    fn the_budget_goes_to_the_highest_risks() {
        let (chosen, _) = simulate_day(50_000, |n| uniform(2, n).cast_signed());
        let in_top_tenth = chosen.iter().filter(|risk| **risk >= 900_000).count();
        assert!(
            100 * in_top_tenth >= 95 * chosen.len(),
            "{in_top_tenth} of {}",
            chosen.len()
        );
    }
}
