//! Renders the release conditions that a container has not yet met.

use portcullis_proto::v1;

use crate::layout::Layout;

/// Renders one bullet per unmet condition, with the next step and who can resolve it.
pub(super) fn render(entries: &[v1::GateEntry], layout: Layout) -> String {
    let line = |entry: &v1::GateEntry| {
        let mut line = format!("{} {}", entry.description, entry.next_step);
        if !entry.closed_by.is_empty() {
            line = format!("{line} To be resolved by: {}.", entry.closed_by.replace('_', " "));
        }
        if entry.emergency_overrides {
            line.push_str(" An emergency release (--alone) overrides it.");
        }
        line
    };
    layout.bullets(&entries.iter().map(line).collect::<Vec<_>>())
}
