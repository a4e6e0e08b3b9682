//! Builds the sections of the KPI report, including the definition of each metric.

mod breakdowns;
mod metrics;

use self::breakdowns::{daily, directions, lanes, sensors, sources, vessel_calls};
use self::metrics::{costs, counts, misses, outcomes, throughput, times};
use super::costs::CostRates;
use super::tally::Tally;
use crate::document::{Chart, ChartKind, Section};

const FALSE_ALARMS_DEFINITION: &str = "Scanned containers whose evidence called for a review or an examination, of all scanned containers \
                            that were released with nothing found.";
const AVAILABILITY_DEFINITION: &str = "Seconds in which a lane was open and a node ran it, of the seconds in which it existed. A failed \
                            device counts only once the lane is closed. The interval reflects the variation between days.";
pub(super) const HIT_RATE_DEFINITION: &str = "Containers with a find, of those with an examination record.";

fn section(id: &str, title: &str, label: &str, notes: &[&str]) -> Section {
    Section {
        id: id.to_owned(),
        title: title.to_owned(),
        label: label.to_owned(),
        notes: notes.iter().map(ToString::to_string).collect(),
        ..Section::default()
    }
}

fn chart(kind: ChartKind, columns: &[&str]) -> Option<Chart> {
    let columns = columns.iter().map(ToString::to_string).collect();
    Some(Chart { kind, columns })
}

pub(super) fn sections(tallies: &[Tally], rates: Option<&CostRates>) -> Vec<Section> {
    let mut sections = vec![
        outcomes(tallies),
        misses(tallies),
        throughput(tallies),
        times(tallies),
        costs(tallies, rates),
        counts(tallies),
    ];
    for table in [daily, lanes, sources, sensors, directions, vessel_calls] {
        for (tally, suffix) in tallies.iter().zip(["", "_compared"]) {
            let mut section = table(tally);
            section.id.push_str(suffix);
            if tallies.len() > 1 {
                section.title = format!("{} ({})", section.title, tally.scope.title);
            }
            sections.push(section);
        }
    }
    sections
}
