//! The release gate: what is open before a container can be released.

use portcullis_proto::v1;

use crate::layout::Layout;

/// One bullet for each entry: what is open, the next step, and who can close it.
pub(super) fn text(entries: &[v1::GateEntry], layout: Layout) -> String {
    let line = |entry: &v1::GateEntry| {
        let mut line = format!("{} {}", entry.description, entry.next_step);
        if !entry.closed_by.is_empty() {
            line = format!("{line} Closed by: {}.", entry.closed_by.replace('_', " "));
        }
        if entry.emergency_overrides {
            line.push_str(" An emergency release (--alone) overrides it.");
        }
        line
    };
    layout.bullets(&entries.iter().map(line).collect::<Vec<_>>())
}
