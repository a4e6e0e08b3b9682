//! Gamma alarms of a portal that identifies no nuclide, such as one of plastic (PVT) panels, and whether goods explain them.
//!
//! - `slice`, `baseline`, `profile`: counts by panel and energy band, against those of the empty lane
//! - `alarm`: the tests that raise an alarm
//! - `goods`, `shape`: whether the declared goods account for it

mod alarm;
mod baseline;
mod goods;
mod profile;
mod shape;
mod slice;

use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RadiationSample;

use super::Rate;
use baseline::{Baseline, ends};
use goods::NaturalGoods;
use profile::{Profile, Total};
use slice::Slice;
pub(super) use slice::WINDOW_CHANNELS_MAX;

/// The two ends of a pass show the empty lane only if the lower has at least this share of the rate of the higher.
const ENDS_AGREE: f64 = 0.75;
/// A vehicle is seen between them if the rate there differs from both by this share, and by more than chance.
const VEHICLE_SEEN: f64 = 0.05;

/// Watches the gamma counts of a pass.
#[derive(Debug, Clone)]
pub(super) struct Monitor {
    measured: Option<Baseline>,
    goods: Option<NaturalGoods>,
    slices: Vec<Slice>,
    /// The pass so far against the measured background.
    total: Total,
    alarm: Option<String>,
}

/// What a whole pass comes to.
#[derive(Debug, Clone)]
pub(super) struct Verdict {
    /// Why the portal alarms, if it does.
    pub(super) alarm: Option<String>,
    /// How the declared goods explain the alarm, or why they do not; none without an alarm.
    pub(super) explanation: Option<Result<String, String>>,
    /// The background was measured, or the pass shows the empty lane before and after a vehicle.
    pub(super) background_known: bool,
    /// Panels that counted nothing.
    pub(super) dead_panels: Vec<String>,
}

impl Monitor {
    /// With the measured rate of all panels together, if there is one, and no declared goods.
    pub(super) fn of_rate(rate: Option<Rate>) -> Self {
        Self::with(rate.map(Baseline::of_rate), None)
    }

    /// With samples of the empty lane, which may be none.
    pub(super) fn new(backgrounds: &[RadiationSample], manifest: &Manifest) -> Self {
        let slices: Vec<Slice> = backgrounds.iter().map(Slice::of).collect();
        Self::with(Baseline::measured(&slices), NaturalGoods::declared(manifest))
    }

    fn with(measured: Option<Baseline>, goods: Option<NaturalGoods>) -> Self {
        Self {
            measured,
            goods,
            slices: Vec::new(),
            total: Total::default(),
            alarm: None,
        }
    }

    pub(super) fn push(&mut self, sample: &RadiationSample) {
        let slice = Slice::of(sample);
        if slice.panels.is_empty() {
            return;
        }
        if let Some(baseline) = self.measured.as_ref().filter(|_| self.alarm.is_none()) {
            self.total.push(&slice, baseline);
            self.alarm = alarm::latest(&self.total, baseline);
        }
        self.slices.push(slice);
    }

    /// The alarm so far. Most tests need the whole pass: this is the five-sigma rule alone.
    pub(super) fn alarm(&self) -> Option<&str> {
        self.alarm.as_deref()
    }

    /// Whether the background was measured.
    pub(super) fn has_background(&self) -> bool {
        self.measured.is_some()
    }

    /// Whether goods are declared that might explain an alarm.
    pub(super) fn has_natural_goods(&self) -> bool {
        self.goods.is_some()
    }

    /// Judges the whole pass.
    pub(super) fn verdict(&self) -> Verdict {
        let background_known = self.measured.is_some() || shows_empty_lane(&self.slices);
        let Some(baseline) = self.measured.clone().or_else(|| Baseline::from_ends(&self.slices)) else {
            return Verdict {
                alarm: None,
                explanation: None,
                background_known: false,
                dead_panels: Vec::new(),
            };
        };
        let profile = Profile::new(self.slices.clone(), &baseline);
        let alarm = alarm::find(&profile, &baseline).or_else(|| self.alarm.clone());
        let explanation = alarm.as_ref().map(|_| match &self.goods {
            None => Err("none of the declared goods is known to be naturally radioactive".to_owned()),
            Some(_) if !background_known => {
                Err("the alarm cannot be attributed to the declared goods without a background".to_owned())
            }
            Some(goods) => goods.explain(&profile),
        });
        Verdict {
            alarm,
            explanation,
            background_known,
            dead_panels: profile.dead,
        }
    }
}

/// Whether both ends of a pass are alike and its middle is not. A steady rate may as well be a source that never leaves.
fn shows_empty_lane(slices: &[Slice]) -> bool {
    // Counts a second, and their standard deviation.
    let rate = |slices: &[Slice]| {
        let cps = slices.iter().map(Slice::cps).sum::<f64>() / slices.len() as f64;
        (cps, (cps / slices.iter().map(|slice| slice.real_s).sum::<f64>()).sqrt())
    };
    let Some([first, last]) = ends(slices) else {
        return false;
    };
    let middle = slices.get(first.len()..slices.len() - last.len()).unwrap_or_default();
    let ends = [rate(first), rate(last)];
    let side = |(cps, sigma): (f64, f64), (end, end_sigma): (f64, f64)| {
        let differs = (cps - end).abs() > (VEHICLE_SEEN * end).max(4.0 * libm::hypot(sigma, end_sigma));
        differs.then_some(cps > end)
    };
    let mut parts = middle.chunks(2 * first.len()).map(rate);
    let [(one, _), (other, _)] = ends;
    one.min(other) >= ENDS_AGREE * one.max(other)
        && parts.any(|part| matches!(ends.map(|end| side(part, end)), [Some(before), Some(after)] if before == after))
}

#[cfg(test)]
mod site;
#[cfg(test)]
mod tests;
