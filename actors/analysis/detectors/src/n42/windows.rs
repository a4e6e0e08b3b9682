//! Parses gross counts: either one total per interval, or one count per energy window. Windows may overlap.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::{EnergyWindow, WINDOWS_MAX};

use super::counts;
use super::notes::{FindingCollector, escaped};
use super::values::shortened;
use super::{DetectorKind, dedup};
use crate::xml::Element;

/// Maximum number of values in one `CountData` element.
const VALUES_MAX: usize = 1024;

/// The `(start, end)` of each energy window in keV, in the same order as the counts.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct WindowRanges(Vec<(f64, f64)>);

impl WindowRanges {
    /// Parses a 2012 `EnergyWindows` element. Returns `None` unless every window has an end energy that is above its
    /// start.
    pub(super) fn parse_2012(element: &Element<'_>) -> Option<Self> {
        let parse_list = |name| parse_energies_kev(element.text_at(&[name])?, None);
        Self::new(
            parse_list("WindowStartEnergyValues")?,
            parse_list("WindowEndEnergyValues")?,
        )
    }

    /// Parses the windows of a 2006 gross counts element, from its children or attributes. Returns `None` if they are
    /// absent, and `Some(None)` if they are invalid.
    pub(super) fn parse_2006(counts: &Element<'_>) -> Option<Option<Self>> {
        let parse_list = |name| match counts.child(name) {
            Some(edge) => Some(parse_energies_kev(&edge.text, edge.attribute("Units"))),
            None => Some(parse_energies_kev(
                counts.attribute(name)?,
                counts.attribute("WindowUnits"),
            )),
        };
        let edges = parse_list("WindowStart")?.zip(parse_list("WindowEnd").flatten());
        Some(edges.and_then(|(starts, ends)| Self::new(starts, ends)))
    }

    fn new(starts: Vec<f64>, ends: Vec<f64>) -> Option<Self> {
        let starts = starts.into_iter().map(|start| start.max(0.0));
        let valid = starts.len() == ends.len() && starts.clone().zip(&ends).all(|(start, end)| start < *end);
        valid.then(|| Self(starts.zip(ends).collect()))
    }
}

/// Parses a list of energies and converts them to keV. Returns `None` for an unknown unit or an invalid number.
fn parse_energies_kev(text: &str, unit: Option<&str>) -> Option<Vec<f64>> {
    let kev_per_unit = match unit.map(str::to_ascii_lowercase).as_deref() {
        None | Some("" | "kev") => 1.0,
        Some("ev") => 0.001,
        Some("mev") => 1_000.0,
        Some(_) => return None,
    };
    let energy = |value: &str| Some(kev_per_unit * value.parse::<f64>().ok()?).filter(|energy| energy.is_finite());
    text.split_ascii_whitespace().take(VALUES_MAX + 1).map(energy).collect()
}

/// Gross counts of one detector over one interval, as the document states them.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct GrossCounts {
    /// Counts that were given without a window.
    total: Option<u64>,
    /// Counts in windows of known range, which may overlap.
    ranged: Vec<WindowCounts>,
    /// Counts in windows of unknown range.
    unranged: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct WindowCounts {
    start: f64,
    end: f64,
    counts: u64,
}

impl GrossCounts {
    fn from_total(total: u64) -> Self {
        Self {
            total: Some(total),
            ..Self::default()
        }
    }

    /// Returns whether the counts are split into energy windows.
    pub(super) fn has_windows(&self) -> bool {
        !self.ranged.is_empty() || !self.unranged.is_empty()
    }

    /// Merges `other`, which covers the same interval, if it only adds new windows or a missing total. Returns whether
    /// it was merged.
    pub(super) fn merge(&mut self, other: &Self) -> bool {
        let is_duplicate = |new: &WindowCounts| {
            self.ranged
                .iter()
                .any(|old| (old.start, old.end) == (new.start, new.end))
        };
        let compatible = self.ranged.len() + other.ranged.len() <= 2 * WINDOWS_MAX
            && (self.total.is_none() || other.total.is_none())
            && (self.unranged.is_empty() || other.unranged.is_empty())
            && !other.ranged.iter().any(is_duplicate);
        if compatible {
            self.total = self.total.or(other.total);
            self.ranged.extend(&other.ranged);
            self.unranged.extend(&other.unranged);
        }
        compatible
    }

    /// Returns the total without double counting, and the windows to include in the reading.
    pub(super) fn total_and_windows(&self) -> (u64, Vec<EnergyWindow>) {
        let sum = |windows: &[WindowCounts]| windows.iter().map(|window| window.counts).sum::<u64>();
        let widest_coverage = best_disjoint_subset(&self.ranged, |window| window.end - window.start);
        let largest_unranged = self.unranged.iter().copied().max().unwrap_or(0);
        let counts = self.total.unwrap_or(0).max(sum(&widest_coverage)).max(largest_unranged);
        let finest_split = best_disjoint_subset(&self.ranged, |_| 1.0);
        let ranged = if sum(&finest_split) <= counts {
            finest_split
        } else {
            widest_coverage
        };
        let window = |range_kev, counts| EnergyWindow { range_kev, counts };
        let windows: Vec<EnergyWindow> = match ranged.is_empty() {
            true => self.unranged.iter().map(|counts| window(None, *counts)).collect(),
            false => ranged
                .iter()
                .map(|bin| window(Some((bin.start, bin.end)), bin.counts))
                .collect(),
        };
        // A reading allows fewer windows than a document, so merge adjacent windows if necessary.
        let merged = windows.chunks(windows.len().div_ceil(WINDOWS_MAX).max(1)).map(|group| {
            let edges = || Some((group.first()?.range_kev?.0, group.last()?.range_kev?.1));
            window(edges(), group.iter().map(|window| window.counts).sum())
        });
        (counts, merged.collect())
    }
}

/// Returns the non-overlapping subset with the highest total `weight`, in ascending energy order (weighted interval
/// scheduling).
fn best_disjoint_subset(windows: &[WindowCounts], weight: impl Fn(&WindowCounts) -> f64) -> Vec<WindowCounts> {
    let mut windows = windows.to_vec();
    windows.sort_by(|a, b| a.end.total_cmp(&b.end).then(b.start.total_cmp(&a.start)));
    let windows_ending_before = |window: &WindowCounts| windows.partition_point(|other| other.end <= window.start);
    // `best[n]` is the highest total weight achievable with the first `n` windows.
    let mut best = vec![0.0_f64];
    for window in &windows {
        let if_included = best.get(windows_ending_before(window)).copied().unwrap_or(0.0) + weight(window);
        best.push(if_included.max(best.last().copied().unwrap_or(0.0)));
    }
    let mut chosen = Vec::new();
    let mut remaining = windows.len();
    while let Some(window) = remaining.checked_sub(1).and_then(|last| windows.get(last)) {
        if best.get(remaining) > best.get(remaining - 1) {
            chosen.push(*window);
            remaining = windows_ending_before(window);
        } else {
            remaining -= 1;
        }
    }
    chosen.reverse();
    chosen
}

/// Parses the text of a `CountData` element. `windows` is `None` if the element refers to no windows, and `Some(None)`
/// if they are undefined or invalid. `time_us` converts a rate to counts.
pub(super) fn parse_counts(
    text: &str,
    kind: DetectorKind,
    windows: Option<Option<&WindowRanges>>,
    time_us: Option<u64>,
    notes: &mut FindingCollector,
) -> Result<GrossCounts, String> {
    let text = text.trim();
    if let Some(rate) = text.to_ascii_lowercase().strip_suffix("cps") {
        let rate: Option<f64> = rate.trim().parse().ok().filter(|rate| (0.0..=1e9).contains(rate));
        let (Some(rate), Some(time_us)) = (rate, time_us) else {
            return Err(format!("{:?} is not a rate with a known duration", shortened(text)));
        };
        notes.add(FindingCode::ValueSpelling, "CountData", || {
            detail!("n42-counts-from-rate", text = escaped(&shortened(text)))
        });
        return Ok(GrossCounts::from_total((rate * time_us as f64 / 1e6).round() as u64));
    }
    let mut values = Vec::new();
    let parsed = counts::parse_channels(text, false, Some(&mut values), VALUES_MAX).ok();
    let parsed = parsed
        .filter(|parsed| parsed.len > 0)
        .ok_or_else(|| format!("{:?} is not a list of counts", shortened(text)))?;
    let mut values: Vec<u64> = values.into_iter().map(u64::from).collect();
    if let Some(WindowRanges(ranges)) = windows.flatten().filter(|windows| windows.0.len() == values.len()) {
        let ranged = ranges.iter().zip(values);
        return Ok(GrossCounts {
            ranged: ranged
                .map(|(&(start, end), counts)| WindowCounts { start, end, counts })
                .collect(),
            ..GrossCounts::default()
        });
    }
    if parsed.len == 1 {
        return Ok(GrossCounts::from_total(parsed.total));
    }
    // Unless they refer to energy windows, the values of a neutron detector are those of its counter tubes.
    if kind == DetectorKind::Neutron && windows.is_none() {
        dedup::report_duplicate(notes, "CountData", || detail!("n42-tubes-summed", count = parsed.len));
        return Ok(GrossCounts::from_total(parsed.total));
    }
    dedup::report_duplicate(notes, "CountData", || {
        let values = parsed.len;
        detail!("n42-energy-windows-undefined", count = values)
    });
    // A value that is half the sum of all values equals the sum of the others, so it is their total.
    let total = values.iter().position(|counts| 2 * counts == parsed.total);
    let total = total.filter(|_| parsed.len > 2).map(|index| values.remove(index));
    Ok(GrossCounts {
        total,
        ranged: Vec::new(),
        unranged: values,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_total(text: &str, kind: DetectorKind, windows: Option<Option<&WindowRanges>>) -> Result<u64, String> {
        let parsed = parse_counts(
            text,
            kind,
            windows,
            Some(2_000_000),
            &mut FindingCollector::new(Vec::new()),
        );
        parsed.map(|gross| gross.total_and_windows().0)
    }

    fn parse_windows(text: &str, windows: Option<&WindowRanges>) -> Vec<(Option<(f64, f64)>, u64)> {
        let parsed = parse_counts(
            text,
            DetectorKind::Gamma,
            Some(windows),
            None,
            &mut FindingCollector::new(Vec::new()),
        );
        let (_, windows) = parsed.unwrap().total_and_windows();
        windows.iter().map(|window| (window.range_kev, window.counts)).collect()
    }

    #[test]
    fn selects_finest_disjoint_windows_in_ascending_order() {
        let windows = WindowRanges(vec![(0.0, 3_000.0), (400.0, 3_000.0), (0.0, 400.0)]);
        assert_eq!(
            parse_windows("500 200 300", Some(&windows)),
            [(Some((0.0, 400.0)), 300), (Some((400.0, 3_000.0)), 200)]
        );
        assert_eq!(parse_windows("500 300 200", None), [(None, 300), (None, 200)]);
    }

    #[test]
    fn merges_windows_above_the_limit() {
        let many = WindowRanges((0..64).map(|index| (f64::from(index), f64::from(index + 1))).collect());
        let windows = parse_windows(&"3 ".repeat(64), Some(&many));
        assert_eq!((windows.len(), windows[1]), (WINDOWS_MAX, (Some((2.0, 4.0)), 6)));
    }

    #[test]
    fn overlapping_windows_are_not_added() {
        let windows = WindowRanges(vec![(0.0, 3_000.0), (0.0, 400.0), (400.0, 3_000.0), (1_000.0, 2_000.0)]);
        assert_eq!(
            parse_total("500 300 200 90", DetectorKind::Gamma, Some(Some(&windows))),
            Ok(500)
        );
        let parts = WindowRanges(vec![(0.0, 400.0), (300.0, 900.0), (900.0, 3_000.0)]);
        assert_eq!(
            parse_total("300 250 100", DetectorKind::Gamma, Some(Some(&parts))),
            Ok(350)
        );
        assert_eq!(
            parse_total("300 250", DetectorKind::Gamma, Some(Some(&parts))),
            Ok(300),
            "ranges are ignored unless there is one value per window"
        );
    }

    #[test]
    fn values_without_windows_are_summed_only_for_neutrons() {
        assert_eq!(parse_total("100 20", DetectorKind::Gamma, None), Ok(100));
        assert_eq!(parse_total("100 20", DetectorKind::Gamma, Some(None)), Ok(100));
        assert_eq!(parse_total("2 0 1", DetectorKind::Neutron, None), Ok(3));
        assert_eq!(parse_total(" 7 ", DetectorKind::Gamma, None), Ok(7));
    }

    #[test]
    fn converts_rate_to_counts_if_duration_is_known() {
        assert_eq!(parse_total("1.5 cps", DetectorKind::Neutron, None), Ok(3));
        assert!(
            parse_counts(
                "1.5 cps",
                DetectorKind::Neutron,
                None,
                None,
                &mut FindingCollector::new(Vec::new())
            )
            .is_err()
        );
        for text in ["x", "-1 cps", "nan cps", "1 -2"] {
            assert!(parse_total(text, DetectorKind::Neutron, None).is_err(), "{text}");
        }
    }
}
