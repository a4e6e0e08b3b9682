//! Raises gamma alarms for portals that cannot identify nuclides, such as those with plastic (PVT) panels, and checks
//! whether the declared goods explain them.
//!
//! - `slice`, `baseline`, `profile`: counts per panel and energy band, compared with the empty lane
//! - `alarm`: the alarm criteria
//! - `goods`, `shape`: attribution of an alarm to the declared goods

mod alarm;
mod baseline;
mod goods;
mod profile;
mod shape;
mod slice;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RadiationSample;

use super::Rate;
use baseline::{Baseline, pass_ends};
use goods::NaturallyRadioactiveGoods;
use profile::{Profile, TotalSeries};
use slice::TimeSlice;
pub(super) use slice::WINDOW_CHANNELS_MAX;

/// The start and the end of a pass count as an empty lane only if the lower of their two count rates is at least this
/// fraction of the higher.
const END_RATE_RATIO_MIN: f64 = 0.75;
/// Part of a pass shows a vehicle if its count rate differs from both the start and the end by more than this fraction.
/// The difference must also be statistically significant.
const VEHICLE_CONTRAST_MIN: f64 = 0.05;

/// Accumulates the gamma counts of a pass and evaluates the alarm criteria.
#[derive(Debug, Clone)]
pub(super) struct GammaMonitor {
    measured_baseline: Option<Baseline>,
    goods: Option<NaturallyRadioactiveGoods>,
    slices: Vec<TimeSlice>,
    /// Running observed and expected counts, based on the measured background.
    total: TotalSeries,
    alarm: Option<Detail>,
}

/// The gamma result for a complete pass.
#[derive(Debug, Clone)]
pub(super) struct GammaVerdict {
    /// A description of the alarm, if there is one.
    pub(super) alarm: Option<Detail>,
    /// `Ok` if the declared goods explain the alarm, `Err` if they do not, and `None` if there is no alarm.
    pub(super) explanation: Option<Result<Detail, Detail>>,
    /// Whether the background was measured, or the pass includes an empty lane before and after the vehicle.
    pub(super) background_known: bool,
    /// Panels that reported zero counts.
    pub(super) dead_panels: Vec<String>,
}

impl GammaMonitor {
    /// Creates a monitor from the measured total background rate, if any, with no declared goods.
    pub(super) fn from_rate(rate: Option<Rate>) -> Self {
        Self::from_parts(rate.map(Baseline::from_rate), None)
    }

    /// Creates a monitor from empty-lane samples. `backgrounds` may be empty.
    pub(super) fn new(backgrounds: &[RadiationSample], manifest: &Manifest) -> Self {
        let slices: Vec<TimeSlice> = backgrounds.iter().map(TimeSlice::from_sample).collect();
        Self::from_parts(
            Baseline::measured(&slices),
            NaturallyRadioactiveGoods::from_manifest(manifest),
        )
    }

    fn from_parts(measured_baseline: Option<Baseline>, goods: Option<NaturallyRadioactiveGoods>) -> Self {
        Self {
            measured_baseline,
            goods,
            slices: Vec::new(),
            total: TotalSeries::default(),
            alarm: None,
        }
    }

    pub(super) fn push(&mut self, sample: &RadiationSample) {
        let slice = TimeSlice::from_sample(sample);
        if slice.panels.is_empty() {
            return;
        }
        if let Some(baseline) = self.measured_baseline.as_ref().filter(|_| self.alarm.is_none()) {
            self.total.push(&slice, baseline);
            self.alarm = alarm::check_last_second(&self.total, baseline);
        }
        self.slices.push(slice);
    }

    /// Returns the alarm raised so far. Only the five-sigma rule (one second of counts, five standard deviations above
    /// the background) applies here, because most criteria need the whole pass.
    pub(super) fn alarm(&self) -> Option<&Detail> {
        self.alarm.as_ref()
    }

    /// Returns whether the background was measured.
    pub(super) fn has_background(&self) -> bool {
        self.measured_baseline.is_some()
    }

    /// Returns whether any declared goods could explain an alarm.
    pub(super) fn has_radioactive_goods(&self) -> bool {
        self.goods.is_some()
    }

    /// Evaluates all criteria on the complete pass.
    pub(super) fn verdict(&self) -> GammaVerdict {
        let background_known = self.measured_baseline.is_some() || shows_empty_lane(&self.slices);
        let Some(baseline) = self
            .measured_baseline
            .clone()
            .or_else(|| Baseline::from_ends(&self.slices))
        else {
            return GammaVerdict {
                alarm: None,
                explanation: None,
                background_known: false,
                dead_panels: Vec::new(),
            };
        };
        let profile = Profile::new(self.slices.clone(), &baseline);
        let alarm = alarm::find(&profile, &baseline).or_else(|| self.alarm.clone());
        let explanation = alarm.as_ref().map(|_| match &self.goods {
            None => Err(detail!("gamma-goods-not-radioactive")),
            Some(_) if !background_known => Err(detail!("gamma-goods-need-background")),
            Some(goods) => goods.explain_alarm(&profile),
        });
        GammaVerdict {
            alarm,
            explanation,
            background_known,
            dead_panels: profile.dead_panels,
        }
    }
}

/// Returns whether the two ends of a pass have similar rates and the middle differs. A constant rate is not enough,
/// because a source could be in view throughout.
fn shows_empty_lane(slices: &[TimeSlice]) -> bool {
    // Counts per second, and the standard deviation of that rate.
    let rate = |slices: &[TimeSlice]| {
        let cps = slices.iter().map(TimeSlice::cps).sum::<f64>() / slices.len() as f64;
        (cps, (cps / slices.iter().map(|slice| slice.real_s).sum::<f64>()).sqrt())
    };
    let Some([first, last]) = pass_ends(slices) else {
        return false;
    };
    let middle = slices.get(first.len()..slices.len() - last.len()).unwrap_or_default();
    let ends = [rate(first), rate(last)];
    // Whether a rate is above (`true`) or below (`false`) that of an end, or `None` if the two are similar.
    let direction = |(cps, sigma): (f64, f64), (end, end_sigma): (f64, f64)| {
        let differs = (cps - end).abs() > (VEHICLE_CONTRAST_MIN * end).max(4.0 * libm::hypot(sigma, end_sigma));
        differs.then_some(cps > end)
    };
    let mut parts = middle.chunks(2 * first.len()).map(rate);
    let [(first_cps, _), (last_cps, _)] = ends;
    first_cps.min(last_cps) >= END_RATE_RATIO_MIN * first_cps.max(last_cps)
        && parts
            .any(|part| matches!(ends.map(|end| direction(part, end)), [Some(before), Some(after)] if before == after))
}

#[cfg(test)]
mod site;
#[cfg(test)]
mod tests;
