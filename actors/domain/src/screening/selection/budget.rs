//! The scan budget: an online choice of the highest risks.
//!
//! A container is selected when it arrives, without knowing the rest of the day. Its risk is ranked among the recent ones, and the
//! top share is scanned. That share follows the unspent budget, so that the total stays close to it when risks shift.

use imbl::Vector;

use super::{Basis, CERTAIN_PPM, SelectionPolicy};
use crate::base::codec::canonical;
use crate::base::id::Timestamp;

/// How many recent risks a container is ranked among.
pub const WINDOW: usize = 2048;
/// While the budget goes unspent, each container pushes this many old risks out, down to the smallest window.
const FORGOTTEN_AT_ONCE: usize = 32;
const WINDOW_MIN: usize = 64;
/// One scan, in the unit of the credit.
const SCAN: i64 = CERTAIN_PPM as i64;
/// With this much credit the share doubles.
const DOUBLING: i64 = 3 * SCAN;
/// Credit and debt beyond this are forgotten.
const CREDIT_LIMIT: i64 = 12 * SCAN;
const DAY_MS: u64 = 24 * 3600 * 1000;

/// The state of the budget. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Budget {
    recent: Vector<i32>,
    /// Millionths of a scan that were earned and not spent.
    credit: i64,
}

canonical!(struct Budget { recent, credit });

impl Budget {
    /// The probability, in millionths, that the budget pays for a scan of this risk. It is 0 or 1 but for the risk at the boundary.
    pub fn probability_ppm(&self, policy: &SelectionPolicy, risk: i32) -> u32 {
        let rest = i64::from(CERTAIN_PPM.saturating_sub(policy.random_ppm()));
        let for_risk = i64::from(policy.budget_ppm.saturating_sub(policy.random_ppm()));
        if for_risk >= rest {
            return CERTAIN_PPM;
        }
        // Even in debt, the very highest risks are scanned.
        let share = for_risk * SCAN / rest * (DOUBLING + self.credit).max(DOUBLING / 8) / DOUBLING;
        let (mut all, mut above, mut equal) = (1, 0, 1);
        for other in &self.recent {
            all += 1;
            above += i64::from(*other > risk);
            equal += i64::from(*other == risk);
        }
        u32::try_from(((share * all - above * SCAN) / equal).clamp(0, SCAN)).unwrap_or(0)
    }

    /// Counts a new container, which earns its share of the budget. A mandatory selection does not compete for it.
    pub fn count(&mut self, policy: &SelectionPolicy, risk: i32, basis: Option<Basis>) {
        if basis != Some(Basis::Mandatory) {
            self.recent.push_back(risk);
            if self.recent.len() > WINDOW {
                self.recent.pop_front();
            }
        }
        self.credit = (self.credit + i64::from(policy.budget_ppm)).min(CREDIT_LIMIT);
        if self.credit == CREDIT_LIMIT {
            // Risks have fallen, as after a change of model: the old ones would outrank every new one until they age out.
            self.recent = self
                .recent
                .skip(self.recent.len().saturating_sub(WINDOW_MIN).min(FORGOTTEN_AT_ONCE));
        }
        self.spend(basis);
    }

    /// Pays for the scan of a container that was counted before.
    pub fn spend(&mut self, basis: Option<Basis>) {
        if matches!(basis, Some(Basis::Random | Basis::Risk)) {
            self.credit = (self.credit - SCAN).max(-CREDIT_LIMIT);
        }
    }
}

/// The selections of one day under a selective policy, without exercises.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Day {
    /// Midnight UTC.
    pub start: Timestamp,
    /// Containers that had their draw.
    pub containers: u64,
    /// The budget that they earned, in millionths of a scan.
    pub budget_ppm: u64,
    /// Those that were drawn at random.
    pub random: u64,
    /// Those that the budget went to.
    pub risk: u64,
    /// Those that are scanned or examined on top of the budget.
    pub mandatory: u64,
}

canonical!(struct Day { start, containers, budget_ppm, random, risk, mandatory });

impl Day {
    /// The empty day that a time is in.
    pub fn of(at: Timestamp) -> Self {
        Self {
            start: Timestamp(at.0 - at.0 % DAY_MS),
            ..Self::default()
        }
    }

    /// Whether mandatory selections alone exceed the budget.
    pub fn is_exceeded(&self) -> bool {
        self.mandatory.saturating_mul(CERTAIN_PPM.into()) > self.budget_ppm
    }

    pub(crate) fn add(&mut self, basis: Option<Basis>) {
        match basis {
            Some(Basis::Random) => self.random += 1,
            Some(Basis::Risk) => self.risk += 1,
            Some(Basis::Mandatory) => self.mandatory += 1,
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::draw::sample;
    use super::*;
    use crate::base::id::Digest;

    fn uniform(stream: u8, number: u32) -> u32 {
        let digest = Digest::of(&[&[stream], &number.to_be_bytes()[..]].concat()).0;
        u32::from_be_bytes(std::array::from_fn(|at| digest[at])) % CERTAIN_PPM
    }

    /// The risks that the budget went to, and the number of all scans.
    fn day(budget_ppm: u32, risk_of: fn(u32) -> i32) -> (Vec<i32>, u32) {
        let (policy, mut budget) = (SelectionPolicy::with_budget(budget_ppm), Budget::default());
        let (mut chosen, mut scans) = (Vec::new(), 0);
        for number in 0..4000 {
            let risk = risk_of(number);
            let basis = match sample(&policy, uniform(0, number)) {
                Some(_) => Some(Basis::Random),
                None => (uniform(1, number) < budget.probability_ppm(&policy, risk)).then_some(Basis::Risk),
            };
            chosen.extend((basis == Some(Basis::Risk)).then_some(risk));
            scans += u32::from(basis.is_some());
            budget.count(&policy, risk, basis);
        }
        (chosen, scans)
    }

    #[test]
    fn the_scanned_share_is_within_a_tenth_of_the_budget_for_distinct_equal_and_tied_risks() {
        let risks: [fn(u32) -> i32; 3] = [
            |n| uniform(2, n).cast_signed(),
            |_| 0,
            |n| uniform(2, n).cast_signed() % 3,
        ];
        for budget_ppm in [20_000, 50_000, 100_000, 600_000, CERTAIN_PPM] {
            for risk_of in risks {
                let (wanted, (_, scans)) = (budget_ppm / 250, day(budget_ppm, risk_of));
                assert!(10 * scans.abs_diff(wanted) <= wanted, "{scans} scans for {wanted}");
            }
        }
    }

    #[test]
    fn the_budget_is_still_spent_after_all_risks_fall() {
        let (_, scans) = day(100_000, |n| {
            uniform(2, n).cast_signed() - if n < 2500 { 0 } else { 2_000_000 }
        });
        assert!((360..=440).contains(&scans), "{scans}");
    }

    #[test]
    fn the_budget_goes_to_the_highest_risks() {
        let (chosen, _) = day(50_000, |n| uniform(2, n).cast_signed());
        let in_top_tenth = chosen.iter().filter(|risk| **risk >= 900_000).count();
        assert!(
            100 * in_top_tenth >= 95 * chosen.len(),
            "{in_top_tenth} of {}",
            chosen.len()
        );
    }
}
