//! Parses the various N42 energy calibration formats and converts them to the polynomial that interpreters use.
//!
//! In the 2006 edition, a calibration may specify its model and unit. In the 2012 edition, it may list every channel
//! edge. In both, a spectrum may reference a calibration elsewhere in the document.

use std::rc::Rc;

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::finding::FindingCode;

use super::CHANNELS_MAX;
use super::deviations::DeviationPairs;
use super::notes::{FindingCollector, escaped};
use crate::xml::Element;

/// Maximum number of polynomial coefficients.
const COEFFICIENTS_MAX: usize = 16;
/// Highest plausible end of a spectrum. Cargo emits no gamma rays above this, so a larger value suggests a mislabelled
/// calibration.
const MAX_SPECTRUM_END_KEV: f64 = 50_000.0;
/// Lowest plausible end of a spectrum. Weaker photons cannot penetrate a detector's housing.
const MIN_SPECTRUM_END_KEV: f64 = 10.0;
/// Spectra with fewer channels hold only counts in broad energy bands, so their energy range is not checked.
const MIN_CHANNELS_FOR_RANGE_CHECK: usize = 32;

/// An energy calibration as written in the document. All energies are in keV.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum EnergyScale {
    /// The polynomial evaluated at i gives the lower edge of channel i.
    Polynomial(Vec<f64>),
    /// A polynomial in i/n, where n is the number of channels. A fifth coefficient c adds c / (1 + 60 i/n).
    FullRangeFraction(Vec<f64>),
    /// The lower edge of each channel, optionally followed by the upper edge of the last.
    Edges(Vec<f64>),
    /// (channel, energy) points, interpolated linearly.
    Points(Vec<(f64, f64)>),
    /// A base scale with a non-linearity correction.
    Corrected(Rc<EnergyScale>, Rc<DeviationPairs>),
}

/// An energy scale resolved for a specific number of channels.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct ResolvedScale {
    /// Evaluated at i, gives the lower edge of channel i. Empty if the calibration is unknown.
    pub(super) polynomial: Vec<f64>,
    /// The original channel edges, if no polynomial fits them. The counts must then be rebinned to the channels of
    /// `polynomial`.
    pub(super) edges: Option<Vec<f64>>,
}

impl ResolvedScale {
    /// Energy of the lower edge of a channel.
    pub(super) fn energy(&self, channel: usize) -> Option<f64> {
        let energy = evaluate_polynomial(&self.polynomial, channel as f64);
        (!self.polynomial.is_empty() && energy.is_finite()).then_some(energy)
    }

    /// Rebins counts from the original edges to the channels of `polynomial`, if they differ. Preserves the total.
    pub(super) fn rebin(&self, counts: Vec<u32>) -> Vec<u32> {
        let Some(edges) = &self.edges else { return counts };
        let mut counts_below = 0_f64;
        let mut source_bins = edges.iter().zip(edges.iter().skip(1)).zip(&counts).peekable();
        let mut assigned = 0_u64;
        (1..=counts.len())
            .map(|channel| {
                let energy = match channel == counts.len() {
                    true => f64::INFINITY,
                    false => evaluate_polynomial(&self.polynomial, channel as f64),
                };
                while let Some(((_, _), count)) = source_bins.next_if(|((_, high), _)| **high <= energy) {
                    counts_below += f64::from(*count);
                }
                let partial_bin_counts = source_bins.peek().map_or(0.0, |((low, high), count)| {
                    let fraction_below = (energy.min(**high) - **low) / (**high - **low);
                    f64::from(**count) * fraction_below.clamp(0.0, 1.0)
                });
                let cumulative = (counts_below + partial_bin_counts).round() as u64;
                let bin_count = cumulative.saturating_sub(assigned);
                assigned = assigned.max(cumulative);
                u32::try_from(bin_count).unwrap_or(u32::MAX)
            })
            .collect()
    }
}

impl EnergyScale {
    /// Parses a 2006 `Calibration`. Returns `None` if it is invalid or is not an energy calibration.
    pub(super) fn parse_2006(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        let is_energy = |kind: &str| kind.is_empty() || kind.eq_ignore_ascii_case("Energy");
        if !calibration.attribute("Type").is_none_or(is_energy) {
            return None;
        }
        let kev_per_unit = match calibration.attribute("EnergyUnits") {
            None | Some("") => 1.0,
            Some(unit) if unit.eq_ignore_ascii_case("keV") => 1.0,
            Some(unit) if unit.eq_ignore_ascii_case("eV") => 0.001,
            Some(unit) if unit.eq_ignore_ascii_case("MeV") => 1_000.0,
            Some(unit) => {
                notes.add(FindingCode::CalibrationOdd, "EnergyUnits", || {
                    detail!("n42-energy-unit-unknown", unit = escaped(&shortened(unit)))
                });
                1.0
            }
        };
        if let Some(equation) = calibration.child("Equation")
            && let Some(coefficients) = equation.child("Coefficients")
        {
            let text = match coefficients.trimmed_text() {
                "" => coefficients.attribute("Subequation").unwrap_or_default(),
                text => text,
            };
            let model = equation.attribute("Model").unwrap_or_default();
            let form = equation.attribute("Form").unwrap_or_default().to_ascii_lowercase();
            let model_is = |name: &str| model.eq_ignore_ascii_case(name);
            let lists_edges = model_is("LowerChannelEdge")
                || model_is("LowerBinEdge")
                || (model_is("Other") && form.contains("lower edge"));
            let mut values = match lists_edges {
                true => parse_edges(text, coefficients.name, notes),
                false => parse_polynomial(text, coefficients.name, notes),
            }?;
            values.iter_mut().for_each(|value| *value *= kev_per_unit);
            return Some(match lists_edges {
                true => Self::Edges(values),
                false if model_is("FullRangeFraction") => Self::FullRangeFraction(values),
                false => {
                    if !(model.is_empty() || model_is("Polynomial")) {
                        notes.add(FindingCode::CalibrationOdd, "Model", || {
                            detail!("n42-calibration-model-unknown", model = escaped(&shortened(model)))
                        });
                    }
                    Self::Polynomial(values)
                }
            });
        }
        let points = parse_points(calibration.child("ArrayXY")?);
        let mut points: Vec<(f64, f64)> = points
            .map(|(channel, energy)| (channel, energy * kev_per_unit))
            .collect();
        points.sort_by(|a, b| a.0.total_cmp(&b.0));
        points.dedup_by(|next, before| next.0 <= before.0);
        if let [(channel, energy)] = points.as_slice()
            && *channel > 0.0
        {
            // A single point defines a linear scale through the origin.
            return Some(Self::Polynomial(vec![0.0, energy / channel]));
        }
        if points.len() < 2 {
            report_unreadable(notes, "ArrayXY");
            return None;
        }
        Some(Self::Points(points))
    }

    /// Parses a 2012 `EnergyCalibration`.
    pub(super) fn parse_2012(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        let scale = match calibration.child("CoefficientValues") {
            Some(values) => Self::Polynomial(parse_polynomial(&values.text, values.name, notes)?),
            None => {
                let values = calibration.child("EnergyBoundaryValues")?;
                Self::Edges(parse_edges(&values.text, values.name, notes)?)
            }
        };
        Some(match DeviationPairs::parse_2012(calibration, notes) {
            Some(deviations) => Self::Corrected(Rc::new(scale), Rc::new(deviations)),
            None => scale,
        })
    }

    /// Resolves the scale for a spectrum with `channels` channels. An implausible calibration is reported as a finding,
    /// and invalid edges give an empty scale.
    pub(super) fn resolve(&self, channels: usize, notes: &mut FindingCollector) -> ResolvedScale {
        let size = channels.max(1) as f64;
        let from_full_range_fraction = |values: &[f64]| -> Vec<f64> {
            let mut scale = 1.0;
            let term = |value: &f64| {
                let term = value / scale;
                scale *= size;
                term
            };
            values.iter().take(4).map(term).collect()
        };
        let from_polynomial = |polynomial| ResolvedScale {
            polynomial,
            edges: None,
        };
        match self {
            Self::Corrected(scale, deviations) => {
                let uncorrected = scale.resolve(channels, notes);
                let edges = uncorrected.edges.clone();
                let edges = edges.or_else(|| (0..=channels).map(|channel| uncorrected.energy(channel)).collect());
                let corrected = |edges: Vec<f64>| edges.into_iter().map(|edge| deviations.corrected(edge)).collect();
                edges.map_or(uncorrected, |edges| fit_edges(corrected(edges), notes))
            }
            Self::Polynomial(values) => {
                let highest = evaluate_polynomial(values, size);
                if channels < MIN_CHANNELS_FOR_RANGE_CHECK
                    || (MIN_SPECTRUM_END_KEV..=MAX_SPECTRUM_END_KEV).contains(&highest)
                {
                    return from_polynomial(values.clone());
                }
                // The model or unit may be mislabelled, so try the likely alternatives.
                let fraction = from_full_range_fraction(values);
                let from_mev: Vec<f64> = values.iter().map(|value| value * 1_000.0).collect();
                for (candidate, label) in [
                    (fraction, detail!("n42-unit-range-fraction")),
                    (from_mev, detail!("n42-unit-mev")),
                ] {
                    if (300.0..=MAX_SPECTRUM_END_KEV).contains(&evaluate_polynomial(&candidate, size)) {
                        notes.add(FindingCode::CalibrationOdd, "Coefficients", || {
                            detail!(
                                "n42-coefficients-reinterpreted",
                                end_kev = Value::fixed(highest, 0),
                                unit = label
                            )
                        });
                        return from_polynomial(candidate);
                    }
                }
                notes.add(FindingCode::CalibrationOdd, "Coefficients", || {
                    detail!(
                        "n42-spectrum-end-implausible",
                        channels,
                        end_kev = Value::fixed(highest, 0)
                    )
                });
                from_polynomial(values.clone())
            }
            Self::FullRangeFraction(values) => match values.get(4) {
                None | Some(0.0) => from_polynomial(from_full_range_fraction(values)),
                Some(fifth_coefficient) => {
                    let edge = |channel: usize| {
                        let range_fraction = channel as f64 / size;
                        let polynomial: Vec<f64> = values.iter().take(4).copied().collect();
                        evaluate_polynomial(&polynomial, range_fraction)
                            + fifth_coefficient / (1.0 + 60.0 * range_fraction)
                    };
                    fit_edges((0..=channels).map(edge).collect(), notes)
                }
            },
            Self::Edges(edges) => {
                let mut edges = edges.clone();
                if edges.len() == channels
                    && let Some(highest) = next_edge(&edges)
                {
                    edges.push(highest);
                }
                if edges.len() != channels + 1 {
                    notes.add(FindingCode::CalibrationOdd, "edges", || {
                        detail!("n42-edges-mismatch", edges = edges.len(), channels)
                    });
                    return ResolvedScale::default();
                }
                fit_edges(edges, notes)
            }
            Self::Points(points) => {
                let mut segment = 0;
                let edge = |channel: usize| {
                    let channel = channel as f64;
                    while segment + 2 < points.len()
                        && points.get(segment + 1).is_some_and(|(next, _)| *next <= channel)
                    {
                        segment += 1;
                    }
                    match points.get(segment..segment + 2) {
                        Some([(low, from), (high, to)]) => from + (to - from) * (channel - low) / (high - low),
                        _ => f64::NAN,
                    }
                };
                fit_edges((0..=channels).map(edge).collect(), notes)
            }
        }
    }
}

/// Returns the valid points of an `ArrayXY`. A second number in a coordinate is its uncertainty, and is ignored.
pub(super) fn parse_points<'e>(array: &'e Element<'_>) -> impl Iterator<Item = (f64, f64)> + 'e {
    let parse_coordinate = |point: &Element<'_>, name: &str| {
        let text = point.text_at(&[name])?.split_ascii_whitespace().next()?;
        text.parse().ok().filter(|value: &f64| value.is_finite())
    };
    let points = array.children("PointXY").take(CHANNELS_MAX + 1);
    points.filter_map(move |point| Some((parse_coordinate(point, "X")?, parse_coordinate(point, "Y")?)))
}

/// Extrapolates the next edge, continuing the trend in channel widths.
fn next_edge(edges: &[f64]) -> Option<f64> {
    let [.., before, last] = edges else { return None };
    let quadratic = edges.iter().rev().nth(2).map(|first| first + 3.0 * (last - before));
    Some(quadratic.filter(|next| next > last).unwrap_or(2.0 * last - before))
}

/// Fits a polynomial through five of the edges. If it misses any edge by more than half a channel, returns a linear
/// scale and keeps the edges for rebinning.
fn fit_edges(edges: Vec<f64>, notes: &mut FindingCollector) -> ResolvedScale {
    let channels = edges.len().saturating_sub(1);
    let rising = edges.iter().zip(edges.iter().skip(1)).all(|(low, high)| low <= high);
    let (Some(first), Some(last)) = (edges.first(), edges.last()) else {
        return ResolvedScale::default();
    };
    if channels == 0 || !rising || !first.is_finite() || !last.is_finite() || first >= last {
        report_unreadable(notes, "edges");
        return ResolvedScale::default();
    }
    let quartile = |part: usize| channels * part / 4;
    let mut nodes: Vec<usize> = (0..=4).map(quartile).collect();
    nodes.dedup();
    let polynomial = interpolate(&nodes, &edges);
    let fits = edges.iter().enumerate().all(|(channel, edge)| {
        let neighbour = edges.get(channel + 1).or_else(|| edges.get(channel.wrapping_sub(1)));
        let width = neighbour.map_or(0.0, |other| (other - edge).abs());
        (evaluate_polynomial(&polynomial, channel as f64) - edge).abs() <= 0.5 * width
    });
    if fits {
        return ResolvedScale {
            polynomial,
            edges: None,
        };
    }
    ResolvedScale {
        polynomial: vec![*first, (last - first) / channels as f64],
        edges: Some(edges),
    }
}

/// Returns the coefficients of the polynomial through the edges at `nodes`, using Newton's divided differences.
fn interpolate(nodes: &[usize], edges: &[f64]) -> Vec<f64> {
    // Normalise x to the unit interval, so that its powers stay small.
    let size = nodes.last().copied().unwrap_or(1).max(1) as f64;
    let x: Vec<f64> = nodes.iter().map(|node| *node as f64 / size).collect();
    let mut differences: Vec<f64> = nodes.iter().filter_map(|node| edges.get(*node).copied()).collect();
    for order in 1..x.len() {
        for index in (order..x.len()).rev() {
            differences[index] = (differences[index] - differences[index - 1]) / (x[index] - x[index - order]);
        }
    }
    let mut coefficients: Vec<f64> = Vec::new();
    for (difference, node) in differences.iter().zip(&x).rev() {
        // Multiply by (x - node) and add the next difference.
        let mut next = vec![0.0; coefficients.len() + 1];
        for (power, coefficient) in coefficients.iter().enumerate() {
            next[power + 1] += coefficient;
            next[power] -= coefficient * node;
        }
        next[0] += difference;
        coefficients = next;
    }
    let mut scale = 1.0;
    for coefficient in &mut coefficients {
        *coefficient /= scale;
        scale *= size;
    }
    coefficients
}

pub(super) fn evaluate_polynomial(polynomial: &[f64], x: f64) -> f64 {
    polynomial.iter().rev().fold(0.0, |sum, term| sum * x + term)
}

/// Parses polynomial coefficients. The schema requires three, but devices write two to five.
fn parse_polynomial(text: &str, field: &str, notes: &mut FindingCollector) -> Option<Vec<f64>> {
    let values = parse_numbers(text, COEFFICIENTS_MAX, field, notes)?;
    if values.len() != 3 {
        notes.add(FindingCode::CalibrationOdd, field, || {
            detail!("n42-coefficient-count", count = values.len())
        });
    }
    Some(values)
}

fn parse_edges(text: &str, field: &str, notes: &mut FindingCollector) -> Option<Vec<f64>> {
    parse_numbers(text, CHANNELS_MAX + 1, field, notes)
}

/// Parses up to `max_len` whitespace-separated numbers. Decimal commas and comma separators are accepted with a
/// finding.
pub(super) fn parse_numbers(text: &str, max_len: usize, field: &str, notes: &mut FindingCollector) -> Option<Vec<f64>> {
    let read = |text: &str, is_separator: fn(char) -> bool| -> Option<Vec<f64>> {
        text.split(is_separator)
            .filter(|token| !token.is_empty())
            .take(max_len + 1)
            .map(|number| number.parse().ok().filter(|value: &f64| value.is_finite()))
            .collect()
    };
    let is_space = |c: char| c.is_ascii_whitespace();
    let is_list_separator = |c: char| c.is_ascii_whitespace() || c == ',' || c == ';';
    let mut values = read(text, is_space);
    if values.is_none() && text.len() <= 64 * max_len {
        let tokens = || text.split_ascii_whitespace();
        let has_decimal_commas =
            tokens().count() > 1 && tokens().all(|token| token.matches(',').count() <= 1 && !token.ends_with(','));
        values = match has_decimal_commas {
            true => read(&text.replace(',', "."), is_space),
            false => read(text, is_list_separator),
        };
        if values.is_some() {
            notes.add(FindingCode::ValueSpelling, field, || detail!("n42-numbers-with-commas"));
        }
    }
    let values = values.filter(|values| (1..=max_len).contains(&values.len()));
    if values.is_none() {
        report_unreadable(notes, field);
    }
    values
}

fn report_unreadable(notes: &mut FindingCollector, field: &str) {
    notes.add(FindingCode::CalibrationOdd, field, || {
        detail!("n42-calibration-unreadable")
    });
}

fn shortened(text: &str) -> String {
    text.chars().take(40).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve_with_findings(scale: &EnergyScale, channels: usize) -> (ResolvedScale, Vec<FindingCode>) {
        let mut notes = FindingCollector::new(Vec::new());
        let resolved = scale.resolve(channels, &mut notes);
        (resolved, notes.finish().iter().map(|finding| finding.code).collect())
    }

    fn assert_energies(scale: &ResolvedScale, energies: &[(usize, f64)]) {
        for (channel, expected) in energies {
            let actual = scale.energy(*channel).unwrap();
            assert!(
                (actual - expected).abs() < 1e-6 * expected.max(1.0),
                "channel {channel}: {actual}, {expected}"
            );
        }
    }

    #[test]
    fn full_range_fraction_is_scaled_by_channel_count() {
        let (scale, notes) = resolve_with_findings(&EnergyScale::FullRangeFraction(vec![-4.0, 3_000.0, 40.0]), 1_024);
        assert_energies(&scale, &[(0, -4.0), (512, 1_506.0), (1_024, 3_036.0)]);
        assert_eq!((scale.edges, notes), (None, vec![]));
        // The fifth term matters only at low energies.
        let (scale, _) = resolve_with_findings(&EnergyScale::FullRangeFraction(vec![0.0, 3_000.0, 0.0, 0.0, 6.0]), 64);
        assert_energies(&scale, &[(0, 6.0)]);
        let (scale, _) = resolve_with_findings(
            &EnergyScale::FullRangeFraction(vec![0.0, 3_000.0, 0.0, 0.0, 30.0]),
            1_024,
        );
        assert!((scale.edges.unwrap()[512] - (1_500.0 + 30.0 / 31.0)).abs() < 1e-9);
    }

    #[test]
    fn listed_edges_become_a_polynomial_where_one_fits() {
        let quadratic_edges: Vec<f64> = (0..=256)
            .map(|channel| 20.0 + 0.045 * f64::from(channel * channel))
            .collect();
        for edges in [&quadratic_edges[..], &quadratic_edges[..256]] {
            let (scale, notes) = resolve_with_findings(&EnergyScale::Edges(edges.to_vec()), 256);
            assert_energies(&scale, &[(0, 20.0), (100, 470.0), (200, 1_820.0)]);
            assert_eq!((scale.edges, notes), (None, vec![]));
        }
        assert_eq!(
            resolve_with_findings(&EnergyScale::Edges(quadratic_edges), 100).1,
            [FindingCode::CalibrationOdd]
        );
        let falling = EnergyScale::Edges(vec![0.0, 10.0, 5.0]);
        assert_eq!(
            resolve_with_findings(&falling, 2),
            (ResolvedScale::default(), vec![FindingCode::CalibrationOdd])
        );
    }

    #[test]
    fn irregular_edges_are_rebinned_preserving_total() {
        // Narrow channels up to 100 keV, wide ones above.
        let edges: Vec<f64> = (0..=40)
            .map(|channel| {
                if channel <= 20 {
                    5.0 * f64::from(channel)
                } else {
                    100.0 * f64::from(channel - 19)
                }
            })
            .collect();
        let (scale, _) = resolve_with_findings(&EnergyScale::Edges(edges), 40);
        assert_energies(&scale, &[(0, 0.0), (40, 2_100.0)]);
        let mut counts = vec![0; 40];
        counts[30] = 1_000;
        let rebinned = scale.rebin(counts);
        assert_eq!(rebinned.iter().sum::<u32>(), 1_000);
        // From 1,100 to 1,200 keV, in channels of 52.5 keV.
        assert_eq!(rebinned[19..24], [0, 25, 525, 450, 0]);
    }

    #[test]
    fn implausible_scale_is_reinterpreted_and_reported() {
        for (values, highest) in [(vec![0.0, 3_000.0, 0.0], 3_000.0), (vec![0.0, 0.003, 0.0], 3_072.0)] {
            let (scale, notes) = resolve_with_findings(&EnergyScale::Polynomial(values), 1_024);
            assert_energies(&scale, &[(1_024, highest)]);
            assert_eq!(notes, [FindingCode::CalibrationOdd]);
        }
        let (valid, notes) = resolve_with_findings(&EnergyScale::Polynomial(vec![0.0, 3.0, 0.0]), 1_024);
        assert_energies(&valid, &[(100, 300.0)]);
        assert_eq!(notes, []);
    }

    #[test]
    fn points_are_interpolated_linearly() {
        let (scale, _) = resolve_with_findings(&EnergyScale::Points(vec![(0.0, 0.0), (512.0, 1_500.0)]), 1_024);
        assert_energies(&scale, &[(512, 1_500.0), (1_024, 3_000.0)]);
    }

    #[test]
    fn accepts_decimal_commas_and_comma_separators() {
        for (text, expected) in [
            ("0 3 0", Some(vec![0.0, 3.0, 0.0])),
            ("0,5 3,02 0", Some(vec![0.5, 3.02, 0.0])),
            ("0, 3, 0", Some(vec![0.0, 3.0, 0.0])),
            ("0,3,0", Some(vec![0.0, 3.0, 0.0])),
            ("0 x", None),
            ("", None),
            ("nan 1", None),
        ] {
            assert_eq!(
                parse_numbers(text, 16, "x", &mut FindingCollector::new(Vec::new())),
                expected,
                "{text}"
            );
        }
    }
}
