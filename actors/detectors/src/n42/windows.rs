//! Parses gross counts: either one total per interval, or one count per energy window. Windows may overlap.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::{EnergyWindow, WINDOWS_MAX};

use super::counts;
use super::notes::Notes;
use super::values::shortened;
use super::{DetectorKind, once};
use crate::xml::Element;

/// Maximum number of values in one `CountData` element.
const VALUES_MAX: usize = 1024;

/// The `(start, end)` of each energy window in keV, in the same order as the counts.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Windows(Vec<(f64, f64)>);

impl Windows {
    /// Parses a 2012 `EnergyWindows` element. Returns `None` unless every start has a higher end.
    pub(super) fn of_2012(element: &Element<'_>) -> Option<Self> {
        let list = |name| energies(element.text_at(&[name])?, None);
        Self::new(list("WindowStartEnergyValues")?, list("WindowEndEnergyValues")?)
    }

    /// Parses the windows of a 2006 gross counts element, from its children or attributes. Returns `None` if they are
    /// absent, and `Some(None)` if they are invalid.
    pub(super) fn of_2006(counts: &Element<'_>) -> Option<Option<Self>> {
        let list = |name| match counts.child(name) {
            Some(edge) => Some(energies(&edge.text, edge.attribute("Units"))),
            None => Some(energies(counts.attribute(name)?, counts.attribute("WindowUnits"))),
        };
        let edges = list("WindowStart")?.zip(list("WindowEnd").flatten());
        Some(edges.and_then(|(starts, ends)| Self::new(starts, ends)))
    }

    fn new(starts: Vec<f64>, ends: Vec<f64>) -> Option<Self> {
        let starts = starts.into_iter().map(|start| start.max(0.0));
        let sound = starts.len() == ends.len() && starts.clone().zip(&ends).all(|(start, end)| start < *end);
        sound.then(|| Self(starts.zip(ends).collect()))
    }
}

/// Parses a list of energies and converts them to keV. Returns `None` for an unknown unit or an invalid number.
fn energies(text: &str, unit: Option<&str>) -> Option<Vec<f64>> {
    let kev = match unit.map(str::to_ascii_lowercase).as_deref() {
        None | Some("" | "kev") => 1.0,
        Some("ev") => 0.001,
        Some("mev") => 1_000.0,
        Some(_) => return None,
    };
    let energy = |value: &str| Some(kev * value.parse::<f64>().ok()?).filter(|energy| energy.is_finite());
    text.split_ascii_whitespace().take(VALUES_MAX + 1).map(energy).collect()
}

/// Gross counts of one detector over one interval, as the document states them.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Gross {
    /// Counts that were given without a window.
    total: Option<u64>,
    /// Counts in windows of known range, which may overlap.
    ranged: Vec<Ranged>,
    /// Counts in windows of unknown range.
    unranged: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Ranged {
    start: f64,
    end: f64,
    counts: u64,
}

impl Gross {
    fn of_total(total: u64) -> Self {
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
    pub(super) fn absorb(&mut self, other: &Self) -> bool {
        let known = |new: &Ranged| {
            self.ranged
                .iter()
                .any(|old| (old.start, old.end) == (new.start, new.end))
        };
        let fits = self.ranged.len() + other.ranged.len() <= 2 * WINDOWS_MAX
            && (self.total.is_none() || other.total.is_none())
            && (self.unranged.is_empty() || other.unranged.is_empty())
            && !other.ranged.iter().any(known);
        if fits {
            self.total = self.total.or(other.total);
            self.ranged.extend(&other.ranged);
            self.unranged.extend(&other.unranged);
        }
        fits
    }

    /// Returns the total without double counting, and the windows to include in the reading.
    pub(super) fn resolved(&self) -> (u64, Vec<EnergyWindow>) {
        let sum = |windows: &[Ranged]| windows.iter().map(|window| window.counts).sum::<u64>();
        let widest = disjoint(&self.ranged, |window| window.end - window.start);
        let greatest = self.unranged.iter().copied().max().unwrap_or(0);
        let counts = self.total.unwrap_or(0).max(sum(&widest)).max(greatest);
        let finest = disjoint(&self.ranged, |_| 1.0);
        let ranged = if sum(&finest) <= counts { finest } else { widest };
        let window = |range_kev, counts| EnergyWindow { range_kev, counts };
        let windows: Vec<EnergyWindow> = match ranged.is_empty() {
            true => self.unranged.iter().map(|counts| window(None, *counts)).collect(),
            false => ranged
                .iter()
                .map(|one| window(Some((one.start, one.end)), one.counts))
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
fn disjoint(windows: &[Ranged], worth: impl Fn(&Ranged) -> f64) -> Vec<Ranged> {
    let mut windows = windows.to_vec();
    windows.sort_by(|a, b| a.end.total_cmp(&b.end).then(b.start.total_cmp(&a.start)));
    let below = |window: &Ranged| windows.partition_point(|other| other.end <= window.start);
    // `best[n]` is the highest total weight achievable with the first `n` windows.
    let mut best = vec![0.0_f64];
    for window in &windows {
        let with = best.get(below(window)).copied().unwrap_or(0.0) + worth(window);
        best.push(with.max(best.last().copied().unwrap_or(0.0)));
    }
    let mut chosen = Vec::new();
    let mut left = windows.len();
    while let Some(window) = left.checked_sub(1).and_then(|last| windows.get(last)) {
        if best.get(left) > best.get(left - 1) {
            chosen.push(*window);
            left = below(window);
        } else {
            left -= 1;
        }
    }
    chosen.reverse();
    chosen
}

/// Parses the text of a `CountData` element. `windows` is `None` if the element refers to no windows, and `Some(None)`
/// if they are undefined or invalid. `time_us` converts a rate to counts.
pub(super) fn counts(
    text: &str,
    kind: DetectorKind,
    windows: Option<Option<&Windows>>,
    time_us: Option<u64>,
    notes: &mut Notes,
) -> Result<Gross, String> {
    let text = text.trim();
    if let Some(rate) = text.to_ascii_lowercase().strip_suffix("cps") {
        let rate: Option<f64> = rate.trim().parse().ok().filter(|rate| (0.0..=1e9).contains(rate));
        let (Some(rate), Some(time_us)) = (rate, time_us) else {
            return Err(format!("{:?} is not a rate with a known duration", shortened(text)));
        };
        notes.add(FindingCode::ValueSpelling, "CountData", || {
            format!("{:?} is a rate; counts were calculated from it", shortened(text))
        });
        return Ok(Gross::of_total((rate * time_us as f64 / 1e6).round() as u64));
    }
    let mut values = Vec::new();
    let read = counts::channels(text, false, Some(&mut values), VALUES_MAX).ok();
    let read = read
        .filter(|read| read.len > 0)
        .ok_or_else(|| format!("{:?} is not a list of counts", shortened(text)))?;
    let mut values: Vec<u64> = values.into_iter().map(u64::from).collect();
    if let Some(Windows(ranges)) = windows.flatten().filter(|windows| windows.0.len() == values.len()) {
        let ranged = ranges.iter().zip(values);
        return Ok(Gross {
            ranged: ranged
                .map(|(&(start, end), counts)| Ranged { start, end, counts })
                .collect(),
            ..Gross::default()
        });
    }
    if read.len == 1 {
        return Ok(Gross::of_total(read.total));
    }
    // Multiple neutron values are per tube, not per energy window.
    if kind == DetectorKind::Neutron && windows.is_none() {
        once::note(notes, "CountData", || {
            format!("{} per-tube values were summed", read.len)
        });
        return Ok(Gross::of_total(read.total));
    }
    once::note(notes, "CountData", || {
        let values = read.len;
        format!("{values} values belong to undefined energy windows; the largest was used as their total")
    });
    let total = values.iter().position(|counts| 2 * counts == read.total);
    let total = total.filter(|_| read.len > 2).map(|at| values.remove(at));
    Ok(Gross {
        total,
        ranged: Vec::new(),
        unranged: values,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str, kind: DetectorKind, windows: Option<Option<&Windows>>) -> Result<u64, String> {
        let read = counts(text, kind, windows, Some(2_000_000), &mut Notes::new(Vec::new()));
        read.map(|gross| gross.resolved().0)
    }

    fn windows_of(text: &str, windows: Option<&Windows>) -> Vec<(Option<(f64, f64)>, u64)> {
        let read = counts(
            text,
            DetectorKind::Gamma,
            Some(windows),
            None,
            &mut Notes::new(Vec::new()),
        );
        let (_, windows) = read.unwrap().resolved();
        windows.iter().map(|window| (window.range_kev, window.counts)).collect()
    }

    #[test]
    fn the_finest_windows_without_overlap_are_passed_on_lowest_first() {
        let windows = Windows(vec![(0.0, 3_000.0), (400.0, 3_000.0), (0.0, 400.0)]);
        assert_eq!(
            windows_of("500 200 300", Some(&windows)),
            [(Some((0.0, 400.0)), 300), (Some((400.0, 3_000.0)), 200)]
        );
        assert_eq!(windows_of("500 300 200", None), [(None, 300), (None, 200)]);
    }

    #[test]
    fn more_windows_than_a_reading_carries_are_merged() {
        let many = Windows((0..64).map(|at| (f64::from(at), f64::from(at + 1))).collect());
        let windows = windows_of(&"3 ".repeat(64), Some(&many));
        assert_eq!((windows.len(), windows[1]), (WINDOWS_MAX, (Some((2.0, 4.0)), 6)));
    }

    #[test]
    fn overlapping_windows_are_not_added() {
        let windows = Windows(vec![(0.0, 3_000.0), (0.0, 400.0), (400.0, 3_000.0), (1_000.0, 2_000.0)]);
        assert_eq!(of("500 300 200 90", DetectorKind::Gamma, Some(Some(&windows))), Ok(500));
        let parts = Windows(vec![(0.0, 400.0), (300.0, 900.0), (900.0, 3_000.0)]);
        assert_eq!(of("300 250 100", DetectorKind::Gamma, Some(Some(&parts))), Ok(350));
        assert_eq!(
            of("300 250", DetectorKind::Gamma, Some(Some(&parts))),
            Ok(300),
            "ranges are ignored unless there is one value per window"
        );
    }

    #[test]
    fn without_windows_only_neutrons_have_tubes() {
        assert_eq!(of("100 20", DetectorKind::Gamma, None), Ok(100));
        assert_eq!(of("100 20", DetectorKind::Gamma, Some(None)), Ok(100));
        assert_eq!(of("2 0 1", DetectorKind::Neutron, None), Ok(3));
        assert_eq!(of(" 7 ", DetectorKind::Gamma, None), Ok(7));
    }

    #[test]
    fn a_rate_becomes_counts_where_its_time_is_known() {
        assert_eq!(of("1.5 cps", DetectorKind::Neutron, None), Ok(3));
        assert!(
            counts(
                "1.5 cps",
                DetectorKind::Neutron,
                None,
                None,
                &mut Notes::new(Vec::new())
            )
            .is_err()
        );
        for text in ["x", "-1 cps", "nan cps", "1 -2"] {
            assert!(of(text, DetectorKind::Neutron, None).is_err(), "{text}");
        }
    }
}
