//! Likelihood ratios for a peak, an absent peak and an instrument alarm.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::reading::TraceAlarm;

use super::library::{IONS, Ion};
use super::spectrum::{AROUND, Peak};

/// Relative standard deviation of a mobility around the instrument's own calibration. Detection windows of +-0.003 to
/// 0.005 cm²/(V s) were stable for months at mobilities of 1.0 to 1.6: J. R. Verkouteren and J. L. Staymates, Forensic
/// Sci. Int. 206 (2011) 190. Half of such a window is taken as one standard deviation.
const AGREEMENT: f64 = 0.002;
/// Relative standard deviation around a published mobility, which varies with temperature, drift gas and calibrant.
const AGREEMENT_UNCALIBRATED: f64 = 0.01;
/// Assumed discount on an uncalibrated ion's log-likelihood ratio, leaving less than 3 dB. Its wide window contains
/// harmless ions in many real samples.
const UNCALIBRATED_SHARE: f64 = 0.2;
/// Maximum distance of a matching peak, in standard deviations.
const FITS: f64 = 3.0;
/// Assumed share of threats that leave a detectable trace on the outside.
const LEAVES_TRACE: f64 = 0.5;
/// Assumed share of compliant containers with traces, by family. Narcotics are common on hands and banknotes, whereas
/// explosives are rare.
const CARRIES_NARCOTICS: f64 = 0.01;
const CARRIES_EXPLOSIVES: f64 = 0.005;
/// Assumed share of swabs with an interfering ion near the target, with and without a preceding blank.
const OTHER_ION: f64 = 0.02;
const OTHER_ION_UNKNOWN: f64 = 0.06;
/// Assumed alarm rates of an instrument that does not report its own.
const TRUE_ALARMS: f64 = 0.8;
const FALSE_ALARMS: f64 = 0.02;
/// Lower reported rates are not credible.
const FALSE_ALARMS_MIN: f64 = 0.000_5;

fn carries(family: ThreatFamily) -> f64 {
    match family {
        ThreatFamily::Explosives => CARRIES_EXPLOSIVES,
        _ => CARRIES_NARCOTICS,
    }
}

fn agreement(ion: &Ion) -> f64 {
    if ion.calibrated {
        AGREEMENT
    } else {
        AGREEMENT_UNCALIBRATED
    }
}

fn trust(ion: &Ion) -> f64 {
    if ion.calibrated { 1.0 } else { UNCALIBRATED_SHARE }
}

/// Returns whether a peak's mobility matches the ion's.
pub(super) fn fits(ion: &Ion, peak: &Peak) -> bool {
    peak.off.abs() <= FITS * agreement(ion)
}

/// Returns the natural-log likelihood ratio for an ion's family if no peak was found.
pub(super) fn nothing_found(ion: &Ion) -> f64 {
    trust(ion) * ((1.0 - LEAVES_TRACE) / (1.0 - carries(ion.family))).ln()
}

/// Returns the natural-log likelihood ratio for an ion's family given a nearby peak, treating the family's ions as
/// equally likely. `has_blank` is true if a blank was analysed first.
pub(super) fn peak_found(ion: &Ion, peak: &Peak, clean: bool) -> f64 {
    let (family, deviations) = (ion.family, peak.off / agreement(ion));
    let ions = IONS.iter().filter(|ion| ion.family == family).count().max(1);
    let as_ion = (-0.5 * deviations * deviations).exp() / (agreement(ion) * std::f64::consts::TAU.sqrt()) / ions as f64;
    let as_other = if clean { OTHER_ION } else { OTHER_ION_UNKNOWN } / (2.0 * AROUND);
    let honest = carries(family) * as_ion + as_other;
    trust(ion) * ((LEAVES_TRACE * as_ion + (1.0 - LEAVES_TRACE) * honest) / honest).ln()
}

/// Returns the natural-log likelihood ratio of an alarm, using the instrument's reported rates or the defaults.
pub(super) fn alarm_raised(family: ThreatFamily, alarm: &TraceAlarm) -> f64 {
    let stated = |ppm: Option<u32>, usual: f64| ppm.map_or(usual, |ppm| f64::from(ppm) / 1e6);
    let false_alarms = stated(alarm.false_alarm_ppm, FALSE_ALARMS).clamp(FALSE_ALARMS_MIN, 1.0);
    // A true alarm rate below the false alarm rate yields no evidence rather than negative evidence.
    let true_alarms = stated(alarm.true_alarm_ppm, TRUE_ALARMS).clamp(false_alarms, 1.0);
    let with = |share: f64| share * true_alarms + (1.0 - share) * false_alarms;
    (with(LEAVES_TRACE) / with(carries(family))).ln()
}
