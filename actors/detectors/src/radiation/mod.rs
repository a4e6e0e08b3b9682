//! Gross gamma and neutron counts of a portal to weights for nuclear material, sample by sample.
//!
//! # What is compared
//! Either nuclear material out of control is in the container, or it is not. Both hypotheses know that
//! - the vehicle shadows the background it stands in, by an unknown share up to about 50 %, and weather
//!   lifts it by a few percent: a multiplier over the expected background, different in each window;
//! - the container may hold something else that radiates: about 4 % of boxes alarm a portal, nearly all from natural
//!   radioactivity in the goods, at up to about twice the background; and rarely a legal or forgotten source (medicine,
//!   gauges, contaminated scrap) of any strength;
//! - neutrons are few and overdispersed: cosmic rays make more of them in heavy cargo ("ship effect"; Kouzes et al.,
//!   Nucl. Instrum. Methods A 587 (2008) 89).
//!
//! Nuclear material may also be too well shielded to be seen at all. Its strength, if seen, is log-uniform.
//!
//! # How
//! When the source passes is unknown. So the likelihood ratio of every window of 1, 4 and 16 samples is *averaged* over
//! all windows, and not the largest taken: its expectation without a source stays 1 however long the pass lasts, and a
//! longer pass buys no evidence. Windows that the pass has not reached yet count as 1.
//!
//! # Alarms
//! A gamma alarm is raised by the five-sigma rule of portal monitors, by one panel, by a peak within the vehicle's shadow, or by
//! the ratio of low to high energies. When the pass has ended, either the declared goods explain it, by intensity, extent and
//! energy, or it weighs at least [`UNEXPLAINED_WEIGHT`]. Gamma counts without an unexplained alarm weigh too little to hold a
//! container.
//!
//! # What limits the weight
//! Gross gamma counts cannot tell nuclear material from natural radioactivity (gross counts of shielded uranium lie
//! between those of shielded and bare potassium), so gamma alone never weighs more than [`GAMMA_CAP`]. Harmless neutron
//! sources are rare, so neutrons may weigh more. Seeing nothing weighs little, because shielding is easy. Gross counts
//! never claim that something was shielded: a low count may be heavy, honest cargo.

mod background;
mod counting;
mod gross;
mod portal;
mod scan;
pub mod spectral;

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{RadiationKind, RadiationSample};

pub use background::{Background, Origin, Rate};
pub use portal::PortalInterpreter;

use crate::interpretation::{WEIGHT_CAP, milli_decibans};
use counting::{Counting, Weighed};
use gross::{Monitor, Verdict};

/// Name and version of this interpreter.
pub const VERSION: &str = "radiation-gross/2";

/// The most that gross gamma counts weigh for nuclear material, milli-decibans.
pub const GAMMA_CAP: i32 = 15_000;

/// The least that a pass weighs with a neutron alarm, or a gamma alarm that nothing explains, milli-decibans.
pub const UNEXPLAINED_WEIGHT: i32 = 13_000;

/// The most that gamma counts weigh without such an alarm.
const QUIET_CAP: i32 = 2_000;

/// How many samples a pass is taken to have if nobody says: 16 s at 4 Hz.
pub const PLANNED_SAMPLES: usize = 64;

/// With less than this share of the time live, counts are too distorted to call the view clear.
const LIVE_SHARE_CLEAR: f64 = 0.5;
/// Evidence of the neutron counts, as a natural log, at which an alarm is noted: 1,000 to 1.
const NEUTRON_ALARM: f64 = 6.9;

/// Counts of all detectors of one kind in one sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Counted {
    counts: u64,
    /// Time in which a detector could count, mean over the detectors, microseconds.
    live_us: u64,
    /// Length of the interval, microseconds.
    real_us: u64,
    detectors: u16,
}

/// What both kinds of detectors counted in one sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SampleCounts {
    gamma: Option<Counted>,
    neutron: Option<Counted>,
}

/// What is known after a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Weight of everything so far, milli-decibans.
    pub weights: Weights,
    /// How well the portal could see. Shielded as long as the vehicle is passing: what has not been before the portal yet
    /// was not seen, however clear the rest is.
    pub ability: Ability,
}

/// Interprets a pass while it happens.
#[derive(Debug, Clone)]
pub struct RadiationInterpreter {
    counting: Counting,
    monitor: Monitor,
    /// A gamma detector has counted something. A portal that has not is dead.
    gamma_counted: bool,
    /// What the gamma counts come to, once the vehicle is through.
    verdict: Option<Verdict>,
}

impl Counted {
    /// What the detectors of one kind counted; none if there is no such detector.
    fn of(sample: &RadiationSample, kind: RadiationKind) -> Option<Self> {
        let of_kind = || sample.detectors.iter().filter(|detector| detector.kind == kind);
        let detectors = u16::try_from(of_kind().count()).unwrap_or(u16::MAX);
        if detectors == 0 {
            return None;
        }
        let live = of_kind()
            .map(|detector| detector.live_time_us)
            .fold(0, u64::saturating_add);
        Some(Self {
            counts: of_kind().map(|detector| detector.counts).fold(0, u64::saturating_add),
            live_us: live / u64::from(detectors),
            real_us: sample.real_time_us,
            detectors,
        })
    }
}

impl SampleCounts {
    fn of(sample: &RadiationSample) -> Self {
        Self {
            gamma: Counted::of(sample, RadiationKind::Gamma),
            neutron: Counted::of(sample, RadiationKind::Neutron),
        }
    }
}

impl RadiationInterpreter {
    /// Starts a pass of which only the summed background is known, and no declared goods. Without a background it is looked
    /// for in the quiet ends of the pass, which costs certainty and is a finding. `planned` is how many samples the pass is
    /// expected to have; more may come.
    pub fn new(background: Option<Background>, planned: usize) -> Self {
        let measured = background.filter(|background| background.origin == Origin::Measured);
        Self {
            counting: Counting::new(background, planned, Weighed::Both),
            monitor: Monitor::of_rate(measured.and_then(|background| background.gamma)),
            gamma_counted: false,
            verdict: None,
        }
    }

    /// Starts a pass with samples of the empty portal, which may be none, so that each panel and energy window is compared with
    /// its own background. The manifest says which goods may explain an alarm.
    pub fn with_backgrounds(backgrounds: &[RadiationSample], manifest: &Manifest, planned: usize) -> Self {
        Self {
            monitor: Monitor::new(backgrounds, manifest),
            ..Self::new(Background::measured(backgrounds), planned)
        }
    }

    /// The vehicle is through: what is known now is about all of it.
    pub fn finish(&mut self) -> Progress {
        let mut verdict = self.monitor.verdict();
        if let Some(explanation @ Ok(_)) = &mut verdict.explanation
            && self.neutron_alarm().is_some()
        {
            *explanation = Err("natural radioactivity does not explain the neutrons".to_owned());
        }
        self.verdict = Some(verdict);
        self.progress()
    }

    /// Takes the next sample and says what everything so far weighs.
    pub fn push(&mut self, sample: &RadiationSample) -> Progress {
        let counts = SampleCounts::of(sample);
        self.gamma_counted |= counts.gamma.is_some_and(|gamma| gamma.counts > 0);
        self.counting.push(counts);
        self.monitor.push(sample);
        self.progress()
    }

    /// What everything so far weighs.
    pub fn progress(&self) -> Progress {
        let neutron = self.counting.view.neutron.as_ref();
        let neutron = neutron.map_or(0, |scan| milli_decibans(scan.log_ratio(), -WEIGHT_CAP, WEIGHT_CAP));
        let weight = (self.gamma_weight() + neutron).clamp(self.weight_floor(), WEIGHT_CAP);
        Progress {
            weights: Weights::ZERO.with(ThreatFamily::Nuclear, weight),
            ability: match &self.verdict {
                None => Ability::Shielded,
                Some(_) if !self.gamma_counted => Ability::Shielded,
                Some(verdict) if self.saw_clearly(verdict) => Ability::Clear,
                Some(_) => Ability::Degraded,
            },
        }
    }

    fn gamma_weight(&self) -> i32 {
        let background_known = self.verdict.as_ref().is_none_or(|verdict| verdict.background_known);
        let (low, high) = match self.verdict.as_ref().map(|verdict| &verdict.explanation) {
            // Goods that radiate are no sign of nuclear material, and may mask some.
            Some(Some(Ok(_))) => (0, 0),
            Some(Some(Err(_))) => (UNEXPLAINED_WEIGHT, GAMMA_CAP),
            None if self.monitor.alarm().is_some() && !self.monitor.has_natural_goods() => (0, GAMMA_CAP),
            Some(None) if !background_known => (0, 0),
            Some(None) | None => (-WEIGHT_CAP, QUIET_CAP),
        };
        let scan = self.counting.view.gamma.as_ref();
        milli_decibans(scan.map_or(0.0, |scan| scan.log_ratio()), low, high)
    }

    /// Quiet neutrons do not outweigh a gamma alarm, nor the reverse, and a guessed background does not speak for innocence.
    fn weight_floor(&self) -> i32 {
        match &self.verdict {
            Some(verdict) if matches!(verdict.explanation, Some(Err(_))) || self.neutron_alarm().is_some() => {
                UNEXPLAINED_WEIGHT
            }
            Some(verdict) if verdict.background_known => -WEIGHT_CAP,
            None if self.monitor.has_background() => -WEIGHT_CAP,
            Some(_) | None => 0,
        }
    }

    fn saw_clearly(&self, verdict: &Verdict) -> bool {
        let view = &self.counting.view;
        view.live_share_min >= LIVE_SHARE_CLEAR
            && view.gamma_seen
            && view.gamma.is_some()
            && view.neutron.is_some() == view.neutron_seen
            && self.neutrons_borrowed().is_none()
            && verdict.background_known
            && verdict.dead_panels.is_empty()
    }

    fn neutron_alarm(&self) -> Option<String> {
        let scan = self.counting.view.neutron.as_ref()?;
        (scan.evidence() > NEUTRON_ALARM).then(|| scan.highest())
    }

    /// The background in use.
    pub fn background(&self) -> Option<&Background> {
        self.counting.background.as_ref()
    }

    /// Neutrons a second without a source, if the pass had to tell them beside a measured background of gamma rays.
    fn neutrons_borrowed(&self) -> Option<f64> {
        let measured = self.background()?.origin == Origin::Measured;
        self.counting.neutrons_from_pass().filter(|_| measured)
    }

    /// What casts doubt on the weights, or explains them.
    pub fn findings(&self) -> Vec<Finding> {
        let view = &self.counting.view;
        let mut findings = Vec::new();
        let mut note = |code, field: &str, detail: String| {
            findings.push(Finding::new(code, field, detail));
        };
        // Which end is the quieter one, and whether there is any, is known once the vehicle is through.
        let passed = self.verdict.is_some();
        let unknown = self.verdict.as_ref().is_some_and(|verdict| !verdict.background_known);
        match self.background().filter(|_| passed && !unknown) {
            None if passed => note(
                FindingCode::BackgroundMissing,
                "background",
                "no background was measured, and the pass has no empty-lane samples".to_owned(),
            ),
            Some(Background {
                origin: Origin::Pass,
                gamma,
                ..
            }) => note(
                FindingCode::BackgroundFromPass,
                "background",
                format!(
                    "estimated from the quieter end of the pass: {:.0} gamma counts/s",
                    gamma.map_or(0.0, |rate| rate.cps)
                ),
            ),
            _ => {}
        }
        if let Some(cps) = self.neutrons_borrowed().filter(|_| passed) {
            note(FindingCode::BackgroundFromPass, "neutron", neutrons_from_pass(cps));
        }
        if view.samples > 0 && !view.neutron_seen {
            note(
                FindingCode::NeutronsAbsent,
                "neutron",
                "no neutron counts were received".to_owned(),
            );
        }
        if passed && view.neutron_seen && view.neutron.is_none() && self.background().is_some() {
            let detail = "neutrons were counted, but the neutron background is unknown".to_owned();
            note(FindingCode::BackgroundMissing, "neutron", detail);
        }
        if view.samples > 0 && !view.gamma_seen {
            note(
                FindingCode::DetectorSilent,
                "gamma",
                "no gamma counts were received".to_owned(),
            );
        }
        if let Some((found, wanted)) = view.detectors_differ {
            note(
                FindingCode::DetectorSilent,
                "detectors",
                format!("{found} detectors reported counts; the background covers {wanted} and was scaled"),
            );
        }
        if let Some(name) = self.verdict.as_ref().and_then(|verdict| verdict.dead_panels.first()) {
            note(
                FindingCode::DetectorSilent,
                "panel",
                format!("panel {name:.40} reported no counts"),
            );
        }
        if view.live_share_min < 0.9 {
            note(
                FindingCode::DeadTimeHigh,
                "live_time",
                format!("live time was {:.0} % of a sample", view.live_share_min * 100.0),
            );
        }
        if let Some(share) = view.gamma.as_ref().and_then(|scan| scan.suppression()) {
            note(
                FindingCode::BackgroundSuppressed,
                "gamma",
                format!("counts fell to {:.0} % of the background", share * 100.0),
            );
        }
        findings.extend(self.alarms());
        findings
    }

    /// The alarms so far and, once the vehicle is through, whether the gamma alarm is explained.
    fn alarms(&self) -> Vec<Finding> {
        let verdict = self.verdict.as_ref();
        let gamma = verdict.map_or(self.monitor.alarm(), |verdict| verdict.alarm.as_deref());
        let explanation = verdict.and_then(|verdict| verdict.explanation.as_ref());
        let conclusion = gamma.zip(explanation).map(|(alarm, explanation)| match explanation {
            Ok(how) => Finding::new(FindingCode::NaturalExplained, "commodity_code", how.as_str()),
            Err(why) => Finding::new(FindingCode::GammaUnexplained, "gamma", format!("{alarm}: {why}")),
        });
        let gamma = gamma.map(|alarm| Finding::new(FindingCode::GammaAlarm, "gamma", alarm));
        let neutron = self
            .neutron_alarm()
            .map(|alarm| Finding::new(FindingCode::NeutronAlarm, "neutron", alarm));
        [gamma, conclusion, neutron].into_iter().flatten().collect()
    }
}

/// Where a background of neutrons comes from that was not measured.
fn neutrons_from_pass(cps: f64) -> String {
    format!("estimated from the quieter end of the pass: {cps:.1} neutrons/s")
}

#[cfg(test)]
mod quiet_passes;
#[cfg(test)]
mod tests;
