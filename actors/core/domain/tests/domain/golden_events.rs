//! Reads the events that the golden files pin. The tests of `portcullis-wire` include this file and use them as samples.

use std::path::Path;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};

/// The events of all `*leaves.hex` files: at least one of every kind.
pub(crate) fn golden_events() -> Vec<Event> {
    // This path works for `portcullis-domain` and `portcullis-wire`, because each is two levels below the workspace
    // root.
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../actors/core/domain/tests/golden");
    let mut files = Vec::from_iter(std::fs::read_dir(directory).unwrap().map(|file| file.unwrap().path()));
    files.retain(|file| file.to_string_lossy().ends_with("leaves.hex"));
    files.sort();
    let mut events = Vec::new();
    for file in files {
        for line in std::fs::read_to_string(file).unwrap().lines() {
            let (_, hex) = line.split_once(' ').expect("a line is a name and hex");
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
            let bytes = Vec::from_iter((0..hex.len()).step_by(2).map(byte));
            events.push(from_bytes::<Leaf>(&bytes).expect("a golden leaf decodes").event);
        }
    }
    events
}
