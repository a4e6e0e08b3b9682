//! SVG charts of raw readings: spectra, ion drift times, axle loads and magnetic fields.
//!
//! The CSS classes of the lines are `k0` for the grid, `k1` for the measurement, `k2` for the background that it is
//! compared with, and `k3` for dashed markers.

use std::fmt::Write as _;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use crate::formatting::format_one_decimal;
use crate::language::say;

/// Bounds of the plot area in the spectrum and count rate charts.
const LEFT: f64 = 34.0;
const RIGHT: f64 = 476.0;
const TOP: f64 = 18.0;
const BOTTOM: f64 = 168.0;

/// Returns SVG path data for a line through `points`.
fn line_path(points: impl IntoIterator<Item = (f64, f64)>) -> String {
    let mut path = String::new();
    for (index, (x, y)) in points.into_iter().enumerate() {
        let command = if index == 0 { 'M' } else { 'L' };
        // Writing to a `String` cannot fail.
        let _ = write!(path, "{command}{x:.1} {y:.1}");
    }
    path
}

/// Renders the spectrum, if the detectors provide one, and the count rate during the container's pass through the lane.
pub(crate) fn radiation(contents: &[Content]) -> Option<Markup> {
    let (mut pass, mut background) = (Vec::new(), Vec::new());
    for content in contents {
        match content {
            Content::Radiation(sample) => pass.push(sample),
            Content::RadiationBackground(sample) => background.push(sample),
            _ => {}
        }
    }
    let charts = [spectrum(&pass, &background), count_rate(&pass, &background)];
    charts.iter().any(Option::is_some).then(|| html! {
        div.charts { @for chart in charts.iter().flatten() { div { (chart) } } }
        p.s.m { (legend_item("k1", &say!("key-container"))) " " (legend_item("k2", &say!("key-empty-lane"))) " " (say!("counts-a-second")) }
    })
}

/// Plots gamma counts per second over time. Returns `None` for a single measurement.
fn count_rate(pass: &[&pb::RadiationSample], background: &[&pb::RadiationSample]) -> Option<Markup> {
    /// Leaves room for the labels of high rates.
    const PLOT_LEFT: f64 = LEFT + 14.0;
    let seconds =
        |samples: &[&pb::RadiationSample]| -> f64 { samples.iter().map(|item| item.real_time_us as f64 / 1e6).sum() };
    let rate = |samples: &[&pb::RadiationSample]| {
        let detectors = samples.iter().flat_map(|sample| &sample.detectors);
        let gamma = detectors.filter(|item| item.kind() == pb::RadiationKind::Gamma);
        let counts: f64 = gamma.map(|item| item.counts as f64).sum();
        (seconds(samples) > 0.0).then(|| counts / seconds(samples))
    };
    let mut steps = Vec::new();
    let mut end = 0.0;
    // Downsample to about one point per pixel.
    for samples in pass.chunks(pass.len().div_ceil(400).max(1)) {
        let begin = end;
        end += seconds(samples);
        steps.extend(rate(samples).map(|rate| [(begin, rate), (end, rate)]));
    }
    let background_rate = rate(background);
    let max_rate = steps
        .iter()
        .map(|step| step[0].1)
        .chain(background_rate)
        .fold(0.0, f64::max);
    if steps.len() < 2 || max_rate <= 0.0 {
        return None;
    }
    let to_point = |(second, rate): (f64, f64)| {
        (
            PLOT_LEFT + second / end * (RIGHT - PLOT_LEFT),
            BOTTOM - rate / max_rate * (BOTTOM - TOP),
        )
    };
    let horizontal_line = |rate: f64| line_path([to_point((0.0, rate)), to_point((end, rate))]);
    Some(html! {
        svg viewBox="0 0 480 190" role="img" aria-label=(say!("count-rate-shows")) {
            @for rate in [0.0, max_rate / 2.0, max_rate] {
                path class="k0" d=(horizontal_line(rate)) {}
                text x=(PLOT_LEFT - 5.0) y=(format!("{:.1}", to_point((0.0, rate)).1 + 4.0)) text-anchor="end" { (format!("{rate:.0}")) }
            }
            @if let Some(background_rate) = background_rate { path class="k2" d=(horizontal_line(background_rate)) {} }
            path class="k1" d=(line_path(steps.iter().flatten().copied().map(to_point))) {}
            text x=(PLOT_LEFT) y="183" { "0" }
            text x=(RIGHT) y="183" text-anchor="end" { (format!("{end:.0} s")) }
        }
    })
}

/// Plots counts per second by energy, for the container and the empty lane.
fn spectrum(pass: &[&pb::RadiationSample], background: &[&pb::RadiationSample]) -> Option<Markup> {
    const BIN_WIDTH_KEV: f64 = 24.0;
    const MAX_ENERGY_KEV: f64 = 3_000.0;
    const NUCLIDE_LINES: [(f64, &str); 5] = [
        (609.0, "Bi-214"),
        (662.0, "Cs-137"),
        (1_173.0, "Co-60"),
        (1_461.0, "K-40"),
        (2_615.0, "Tl-208"),
    ];
    let spectrum = |samples: &[&pb::RadiationSample]| {
        let mut bins = vec![0.0_f64; (MAX_ENERGY_KEV / BIN_WIDTH_KEV) as usize];
        let mut seconds = 0.0;
        for sample in samples {
            seconds += sample.real_time_us as f64 / 1e6;
            for spectrum in sample
                .detectors
                .iter()
                .filter_map(|detector| detector.spectrum.as_ref())
            {
                let coefficients = spectrum.calibration_kev.iter().rev();
                let channel_start_in_bins = |channel: usize| {
                    coefficients
                        .clone()
                        .fold(0.0, |sum, coefficient| sum * channel as f64 + coefficient)
                        / BIN_WIDTH_KEV
                };
                for (channel, counts) in spectrum.counts.iter().enumerate().filter(|(_, counts)| **counts > 0) {
                    // Spread each channel over the bins that it overlaps. Otherwise wide channels would leave gaps
                    // between bins.
                    let (low, high) = (channel_start_in_bins(channel), channel_start_in_bins(channel + 1));
                    let overlapped = bins.iter_mut().enumerate().skip(low.max(0.0) as usize);
                    for (index, bin) in overlapped.take_while(|(index, _)| high > low && (*index as f64) < high) {
                        *bin +=
                            f64::from(*counts) * (high.min(index as f64 + 1.0) - low.max(index as f64)) / (high - low);
                    }
                }
            }
        }
        let has_counts = seconds > 0.0 && bins.iter().any(|bin| *bin > 0.0);
        has_counts.then(|| bins.into_iter().map(|bin| bin / seconds).collect::<Vec<_>>())
    };
    let (container, empty_lane) = (spectrum(pass)?, spectrum(background));
    let x = |energy: f64| LEFT + energy / MAX_ENERGY_KEV * (RIGHT - LEFT);
    // The logarithmic y axis spans five decades, ending at the power of ten above the highest bin.
    let max_exponent = container.iter().copied().fold(1.0, f64::max).log10().ceil() as i32;
    let y = |rate: f64| TOP + (f64::from(max_exponent) - rate.log10()).clamp(0.0, 5.0) / 5.0 * (BOTTOM - TOP);
    let step_path = |bins: &[f64]| {
        let corners = bins.iter().enumerate();
        line_path(corners.flat_map(|(index, rate)| {
            [
                (x(index as f64 * BIN_WIDTH_KEV), y(*rate)),
                (x((index + 1) as f64 * BIN_WIDTH_KEV), y(*rate)),
            ]
        }))
    };
    Some(html! {
        svg viewBox="0 0 480 190" role="img" aria-label=(say!("spectrum-shows")) {
            @for power in max_exponent - 4..=max_exponent {
                @let rate = 10.0_f64.powi(power);
                path class="k0" d=(format!("M{LEFT} {:.1}H{RIGHT}", y(rate))) {}
                text x="29" y=(format!("{:.1}", y(rate) + 4.0)) text-anchor="end" { @if (-2..4).contains(&power) { (rate) } @else { "1e" (power) } }
            }
            @for (energy, name) in NUCLIDE_LINES {
                path class="k3" d=(format!("M{:.1} {TOP}V{BOTTOM}", x(energy))) {}
                text x=(format!("{:.1}", x(energy))) y="13" text-anchor=(if name == "Bi-214" { "end" } else if name == "Cs-137" { "start" } else { "middle" }) { (name) }
            }
            @if let Some(empty_lane) = &empty_lane { path class="k2" d=(step_path(empty_lane)) {} }
            path class="k1" d=(step_path(&container)) {}
            @for energy in [0.0, 1_000.0, 2_000.0, 3_000.0] { text x=(format!("{:.1}", x(energy))) y="183" text-anchor=(if energy > 2_500.0 { "end" } else { "middle" }) { (energy) @if energy > 2_500.0 { " keV" } } }
        }
    })
}

fn legend_item(class: &str, name: &str) -> Markup {
    html! { span.key { svg width="14" height="8" aria-hidden="true" { path class=(class) d="M0 4H14" {} } (name) } }
}

/// Plots ion intensity by drift time for the sample and the blank swab, with positive ions above negative ions.
pub(crate) fn trace(contents: &[Content]) -> Option<Markup> {
    let spectra: Vec<(&pb::IonMobility, &pb::DriftSpectrum)> = contents
        .iter()
        .filter_map(|reading| match reading {
            Content::IonMobility(reading) => Some((reading, reading.spectrum.as_ref()?)),
            _ => None,
        })
        .collect();
    let end_time_ns = |spectrum: &pb::DriftSpectrum| {
        spectrum.start_ns as f64 + spectrum.intensities.len() as f64 * f64::from(spectrum.step_ns)
    };
    let max_time_ns = spectra
        .iter()
        .map(|(_, spectrum)| end_time_ns(spectrum))
        .fold(0.0, f64::max);
    let max_intensity = spectra
        .iter()
        .flat_map(|(_, spectrum)| &spectrum.intensities)
        .copied()
        .max()?;
    if max_time_ns <= 0.0 || max_intensity == 0 {
        return None;
    }
    let spectrum_path = |polarity: pb::Polarity, purpose: pb::SwabPurpose, baseline_y: f64| {
        let matching = spectra
            .iter()
            .find(|(reading, _)| reading.polarity() == polarity && reading.purpose() == purpose);
        matching.map(|(_, spectrum)| {
            // Downsample to about one point per pixel.
            let stride = spectrum.intensities.len().div_ceil(470).max(1);
            let points = spectrum.intensities.chunks(stride).enumerate().map(|(index, chunk)| {
                let time = spectrum.start_ns as f64 + (index * stride) as f64 * f64::from(spectrum.step_ns);
                let relative_height = f64::from(chunk.iter().copied().max().unwrap_or(0)) / f64::from(max_intensity);
                // Square-root scaling makes small peaks visible.
                (
                    8.0 + time / max_time_ns * 468.0,
                    baseline_y - relative_height.sqrt() * 70.0,
                )
            });
            line_path(points)
        })
    };
    Some(html! {
        svg viewBox="0 0 480 190" role="img" aria-label=(say!("drift-times-show")) {
            @for (polarity, baseline_y, name) in [(pb::Polarity::Positive, 88.0, say!("positive-ions")), (pb::Polarity::Negative, 168.0, say!("negative-ions"))] {
                path class="k0" d=(format!("M8 {}H476", baseline_y + 1.0)) {}
                text x="476" y=(baseline_y - 60.0) text-anchor="end" { (name) }
                @if let Some(path) = spectrum_path(polarity, pb::SwabPurpose::Blank, baseline_y) { path class="k2" d=(path) {} }
                @if let Some(path) = spectrum_path(polarity, pb::SwabPurpose::Sample, baseline_y) { path class="k1" d=(path) {} }
            }
            text x="8" y="183" { "0" }
            text x="476" y="183" text-anchor="end" { (format!("{:.0} ms", max_time_ns / 1e6)) }
        }
        p.s.m { (legend_item("k1", &say!("key-swab"))) " " (legend_item("k2", &say!("key-clean-swab"))) " " (say!("ions-by-drift-time")) }
    })
}

/// Plots the load on each axle.
pub(crate) fn weighbridge(contents: &[Content]) -> Option<Markup> {
    let weighing = contents.iter().find_map(|content| match content {
        Content::Weighing(weighing) => Some(weighing),
        _ => None,
    })?;
    let tonnes = |kilograms: f64| format_one_decimal(kilograms / 1000.0);
    let width = 300.0 / weighing.axles_kg.len().max(1) as f64;
    Some(html! {
        @if !weighing.axles_kg.is_empty() {
            svg viewBox="0 0 310 96" role="img" aria-label=(say!("axles-show")) {
                @for (index, axle) in weighing.axles_kg.iter().enumerate() {
                    @let (x, bar_height) = (width * (index as f64 + 0.5), f64::from(*axle).min(14_000.0) / 14_000.0 * 54.0);
                    rect class="f1" x=(format!("{:.1}", x - 11.0)) y=(format!("{:.1}", 72.0 - bar_height)) width="22" height=(format!("{bar_height:.1}")) {}
                    text class="i" x=(format!("{x:.1}")) y=(format!("{:.1}", 67.0 - bar_height)) text-anchor="middle" { (tonnes(f64::from(*axle))) }
                    circle class="k2" cx=(format!("{x:.1}")) cy="80" r="6" {}
                }
                path class="k0" d="M4 72H306" {}
            }
        }
        p.s.m {
            (tonnes(weighing.gross_mass_kg as f64)) " t"
            @if let Some(vehicle) = weighing.vehicle_mass_kg { ", " (say!("of-them-the-vehicle", tonnes = tonnes(vehicle as f64))) }
        }
    })
}

/// Plots each sensor's magnetic field along the container, relative to the Earth's field.
pub(crate) fn magnetometers(contents: &[Content]) -> Option<Markup> {
    let profile = contents.iter().find_map(|content| match content {
        Content::MagneticProfile(profile) => Some(profile),
        _ => None,
    })?;
    let earth_field_pt = [profile.earth_x_pt, profile.earth_y_pt, profile.earth_z_pt]
        .map(|part| f64::from(part).powi(2))
        .iter()
        .sum::<f64>()
        .sqrt();
    let fields = profile.sensors.iter().map(|sensor| {
        sensor
            .field_pt
            .iter()
            .map(|field| *field as f64 - earth_field_pt)
            .collect::<Vec<_>>()
    });
    let fields: Vec<_> = fields.collect();
    let max_deviation = fields.iter().flatten().map(|field| field.abs()).fold(1.0, f64::max);
    let field_path = |field: &Vec<f64>| {
        let stride = field.len().div_ceil(300).max(1);
        let points = field.iter().step_by(stride).enumerate();
        line_path(points.map(|(index, field_pt)| {
            (
                4.0 + (index * stride) as f64 / field.len() as f64 * 302.0,
                58.0 - field_pt / max_deviation * 48.0,
            )
        }))
    };
    Some(html! {
        svg viewBox="0 0 310 124" role="img" aria-label=(say!("field-shows")) {
            path class="k0" d="M4 58H306" {}
            @for field in &fields { path class="k1" d=(field_path(field)) {} }
            text x="4" y="120" { (say!("front")) } text x="306" y="120" text-anchor="end" { (say!("doors")) }
            text x="306" y="12" text-anchor="end" { (format!("±{:.0} nT", max_deviation / 1000.0)) }
        }
    })
}

/// Renders the container number and seal recognized by the camera.
pub(crate) fn camera(contents: &[Content]) -> Option<Markup> {
    let recognition = contents.iter().find_map(|content| match content {
        Content::Recognition(recognition) => Some(recognition),
        _ => None,
    })?;
    let seal = recognition.seal.as_ref().map(|seal| match seal.state() {
        pb::SealState::Intact => say!("seal-closed"),
        pb::SealState::Broken => say!("seal-broken"),
        pb::SealState::Absent => say!("seal-absent"),
        pb::SealState::Unspecified => say!("seal-unseen"),
    });
    Some(html! {
        dl.kv.s {
            dt { (say!("number")) }
            dd {
                @match recognition.candidates.first() {
                    Some(best) => { (crate::formatting::container_number(&best.text)) ", " (say!("sure-to", percent = best.confidence_permille / 10)) }
                    None => (say!("could-not-be-read"))
                }
            }
            @if let Some(state) = seal {
                dt { (say!("seal")) }
                dd { @if let Some(best) = recognition.seal.as_ref().and_then(|seal| seal.candidates.first()) { (best.text) ", " } (state) }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_readings_do_not_panic() {
        let empty = [
            Content::Radiation(pb::RadiationSample::default()),
            Content::IonMobility(pb::IonMobility::default()),
            Content::Weighing(pb::Weighing::default()),
            Content::MagneticProfile(pb::MagneticProfile::default()),
            Content::Recognition(pb::Recognition::default()),
        ];
        assert!(radiation(&empty).is_none() && trace(&empty).is_none());
        assert!(weighbridge(&empty).is_some() && magnetometers(&empty).is_some() && camera(&empty).is_some());
        assert!(magnetometers(&[]).is_none());
    }

    #[test]
    fn spectrum_plots_counts_at_their_energy() {
        let sample = pb::RadiationSample {
            real_time_us: 1_000_000,
            detectors: vec![pb::DetectorCounts {
                spectrum: Some(pb::Spectrum {
                    calibration_kev: vec![0.0, 3.0],
                    counts: (0..1000).map(|channel| u32::from(channel == 487) * 100).collect(),
                }),
                ..pb::DetectorCounts::default()
            }],
        };
        // 1,461 keV falls in the 61st bin.
        let rendered = radiation(&[Content::Radiation(sample)]).unwrap().into_string();
        let x = LEFT + 60.0 * 24.0 / 3_000.0 * (RIGHT - LEFT);
        assert!(rendered.contains(&format!("L{x:.1} ")), "{rendered}");
    }
}
