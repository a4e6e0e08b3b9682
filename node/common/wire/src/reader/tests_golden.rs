//! Pins what each kind of reader sees of each event. After an intended change, `PORTCULLIS_BLESS=1` rewrites the file.

use portcullis_domain::event::{Actor, Leaf};
use portcullis_domain::id::{CommandNo, Digest, EntryNo};
use prost::Message as _;

use super::*;
use crate::samples;

/// Returns how much the reader gets, and the start of the digest of the whole encoding.
fn view(reader: &Reader, leaf: &Leaf) -> String {
    let inspections = leaf.event.subjects().inspections;
    let custody = Vec::from_iter(inspections.iter().map(|no| (*no, Custody::Own)));
    let event = reader.encode_event(EntryNo(7), leaf, &custody);
    let parts = match (event.kind.as_str(), &event.details, event.redacted) {
        ("withheld", ..) => "nothing",
        (_, None, _) => "summary",
        (_, _, Some(true)) => "part",
        _ => "whole",
    };
    format!("{parts}:{}", &Digest::of(&event.encode_to_vec()).to_string()[..8])
}

#[test]
fn every_event_keeps_its_encoding_for_every_reader() {
    let status_only = Reader {
        status_only: true,
        ..Audience::Logistics.into()
    };
    let one_terminal = Reader {
        terminals: Some(BTreeSet::from(["T1".parse().unwrap()])),
        ..status_only.clone()
    };
    let readers = [
        Audience::Customs.into(),
        Audience::Logistics.into(),
        status_only,
        one_terminal,
    ];
    let mut lines = BTreeSet::new();
    for event in samples::events() {
        let leaf = Leaf {
            number: CommandNo(3),
            at: Timestamp(5),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        let views = readers.each_ref().map(|reader| view(reader, &leaf));
        lines.insert(format!("{} {}\n", leaf.event.kind(), views.join(" ")));
    }
    let actual = "# event customs operator system system-of-one-terminal\n".to_owned() + &String::from_iter(lines);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/events.txt");
    if std::env::var_os("PORTCULLIS_BLESS").is_some() {
        std::fs::write(path, &actual).unwrap();
    }
    let golden = std::fs::read_to_string(path).unwrap();
    let changed = Vec::from_iter(actual.lines().filter(|line| !golden.contains(line)));
    assert!(actual == golden, "{path} differs; new or changed: {changed:#?}");
}
