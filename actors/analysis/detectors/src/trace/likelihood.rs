//! Likelihood ratios for a peak, an absent peak and an instrument alarm.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::reading::TraceAlarm;

use super::library::{Ion, PUBLISHED_IONS};
use super::spectrum::{Peak, SEARCH_RADIUS};

/// Relative standard deviation of a mobility around the instrument's own calibration. Detection windows of +-0.003 to
/// 0.005 cm²/(V s) were stable for months at mobilities of 1.0 to 1.6: J. R. Verkouteren and J. L. Staymates, Forensic
/// Sci. Int. 206 (2011) 190. Half of such a window is taken as one standard deviation.
const CALIBRATED_SIGMA: f64 = 0.002;
/// Relative standard deviation around a published mobility, which varies with temperature, drift gas and calibrant.
const UNCALIBRATED_SIGMA: f64 = 0.01;
/// Assumed multiplier for the log-likelihood ratio of an ion that the device has not calibrated. It keeps the weight
/// below 3 dB, because the wide mobility window of such an ion contains harmless ions in many real samples.
const UNCALIBRATED_DISCOUNT: f64 = 0.2;
/// Maximum distance of a matching peak, in standard deviations.
const MATCH_SIGMAS: f64 = 3.0;
/// Assumed share of threats that leave a detectable trace on the outside.
const THREAT_TRACE_RATE: f64 = 0.5;
/// Assumed share of compliant containers with traces of narcotics, which are common on hands and banknotes.
const NARCOTICS_BACKGROUND_RATE: f64 = 0.01;
/// Assumed share of compliant containers with traces of explosives, which are rare.
const EXPLOSIVES_BACKGROUND_RATE: f64 = 0.005;
/// Assumed share of swabs with an interfering ion near the target's mobility, if a blank (a clean swab) was analysed
/// first.
const INTERFERENT_RATE: f64 = 0.02;
/// Like `INTERFERENT_RATE`, if no blank was analysed first.
const INTERFERENT_RATE_NO_BLANK: f64 = 0.06;
/// Assumed true alarm rate of an instrument that does not report its own.
const DEFAULT_TRUE_ALARM_RATE: f64 = 0.8;
/// Assumed false alarm rate of an instrument that does not report its own.
const DEFAULT_FALSE_ALARM_RATE: f64 = 0.02;
/// Lower reported rates are not credible.
const MIN_FALSE_ALARM_RATE: f64 = 0.000_5;

fn background_rate(family: ThreatFamily) -> f64 {
    match family {
        ThreatFamily::Explosives => EXPLOSIVES_BACKGROUND_RATE,
        _ => NARCOTICS_BACKGROUND_RATE,
    }
}

fn mobility_sigma(ion: &Ion) -> f64 {
    if ion.calibrated {
        CALIBRATED_SIGMA
    } else {
        UNCALIBRATED_SIGMA
    }
}

fn discount(ion: &Ion) -> f64 {
    if ion.calibrated { 1.0 } else { UNCALIBRATED_DISCOUNT }
}

/// Returns whether a peak's mobility matches the ion's.
pub(super) fn is_match(ion: &Ion, peak: &Peak) -> bool {
    peak.offset.abs() <= MATCH_SIGMAS * mobility_sigma(ion)
}

/// Returns the natural-log likelihood ratio for an ion's family if no peak was found.
pub(super) fn no_peak_log_ratio(ion: &Ion) -> f64 {
    discount(ion) * ((1.0 - THREAT_TRACE_RATE) / (1.0 - background_rate(ion.family))).ln()
}

/// Returns the natural-log likelihood ratio for an ion's family given a nearby peak, treating the family's ions as
/// equally likely. `has_blank` is true if a blank was analysed first.
pub(super) fn peak_log_ratio(ion: &Ion, peak: &Peak, has_blank: bool) -> f64 {
    let (family, z_score) = (ion.family, peak.offset / mobility_sigma(ion));
    let family_ion_count = PUBLISHED_IONS.iter().filter(|ion| ion.family == family).count().max(1);
    let ion_density = (-0.5 * z_score * z_score).exp()
        / (mobility_sigma(ion) * std::f64::consts::TAU.sqrt())
        / family_ion_count as f64;
    let interferent_density = if has_blank {
        INTERFERENT_RATE
    } else {
        INTERFERENT_RATE_NO_BLANK
    } / (2.0 * SEARCH_RADIUS);
    let compliant_density = background_rate(family) * ion_density + interferent_density;
    discount(ion)
        * ((THREAT_TRACE_RATE * ion_density + (1.0 - THREAT_TRACE_RATE) * compliant_density) / compliant_density).ln()
}

/// Returns the natural-log likelihood ratio of an alarm, using the instrument's reported rates or the defaults.
pub(super) fn alarm_log_ratio(family: ThreatFamily, alarm: &TraceAlarm) -> f64 {
    let rate_or = |ppm: Option<u32>, fallback: f64| ppm.map_or(fallback, |ppm| f64::from(ppm) / 1e6);
    let false_alarm_rate = rate_or(alarm.false_alarm_ppm, DEFAULT_FALSE_ALARM_RATE).clamp(MIN_FALSE_ALARM_RATE, 1.0);
    // A true alarm rate below the false alarm rate yields no evidence rather than negative evidence.
    let true_alarm_rate = rate_or(alarm.true_alarm_ppm, DEFAULT_TRUE_ALARM_RATE).clamp(false_alarm_rate, 1.0);
    let alarm_rate = |trace_rate: f64| trace_rate * true_alarm_rate + (1.0 - trace_rate) * false_alarm_rate;
    (alarm_rate(THREAT_TRACE_RATE) / alarm_rate(background_rate(family))).ln()
}
