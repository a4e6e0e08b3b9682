//! Per-entry checks shared by period and case packs: invariants, referenced files and report counts.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::audit::Audit;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::Timestamp;
use portcullis_domain::ledger::{Ledger, Proved};
use portcullis_domain::scans::FIRST_SCAN_PASS;

use crate::attachment::{Attachment, Kind, Omission};
use crate::gateways::GatewaySignatures;
use crate::pack::{Content, Pack};
use crate::readings::DeviceKeys;
use crate::report::{FileCount, Report, Tally};

/// Capacity of the cache of checked files. Thousands of entries can reference the same document.
const REMEMBERED: usize = 1 << 16;

/// Decodes an entry and verifies its random draw.
pub(crate) fn read_leaf(bytes: &[u8]) -> Result<Proved, String> {
    Proved::new(from_bytes(bytes).map_err(|error| format!("it cannot be read: {error}"))?)
}

/// Returns a short description of an event, for error messages.
pub(crate) fn label(event: &Event) -> String {
    match event.subjects().inspections.as_slice() {
        [inspection] => format!("{}, {inspection}", event.kind()),
        _ => event.kind().to_owned(),
    }
}

pub(crate) struct Checker<'a> {
    pack: &'a Pack,
    invariants: Audit,
    keys: DeviceKeys,
    gateways: GatewaySignatures,
    checked: BTreeSet<Attachment>,
    files: BTreeMap<(Kind, Option<Omission>), u64>,
    signed_readings: u64,
    /// The first entry and the number of occurrences, by note text.
    notes: BTreeMap<&'static str, (u64, u64)>,
    now: Timestamp,
    draw_keys: u64,
    all: Tally,
    in_scope: Tally,
}

impl<'a> Checker<'a> {
    pub(crate) fn new(pack: &'a Pack, invariants: Audit) -> Self {
        Self {
            pack,
            invariants,
            keys: DeviceKeys::default(),
            gateways: GatewaySignatures::default(),
            checked: BTreeSet::new(),
            files: BTreeMap::new(),
            signed_readings: 0,
            notes: BTreeMap::new(),
            now: Timestamp::default(),
            draw_keys: 0,
            all: Tally::default(),
            in_scope: Tally::default(),
        }
    }

    /// Checks an entry. `ledger_of` returns the ledger in `state` as it was before the entry, and `rederive` then
    /// applies the entry to `state`.
    pub(crate) fn follow<S>(
        &mut self,
        (entry, in_scope): (u64, bool),
        proved: Proved,
        state: &mut S,
        before: fn(&S) -> &Ledger,
        rederive: impl FnOnce(&mut S, Proved) -> Result<(), String>,
    ) -> Result<(), String> {
        let leaf = proved.leaf();
        self.invariants.follow_proved(entry, &proved);
        let files = self.check_files(leaf, in_scope, before(state));
        let (mut all, mut scope) = (self.all, self.in_scope);
        all.add(leaf);
        if in_scope {
            scope.add(leaf);
        }
        self.note(entry, leaf, before(state));
        rederive(state, proved)?;
        if let Some(breach) = self.invariants.breaches().first() {
            let what = breach.what.split_once(": ").map_or(&*breach.what, |(_, what)| what);
            return Err(what.to_owned());
        }
        files?;
        (self.all, self.in_scope) = (all, scope);
        Ok(())
    }

    fn check_files(&mut self, leaf: &Leaf, in_scope: bool, before: &Ledger) -> Result<(), String> {
        let event = &leaf.event;
        if let Event::LaneDefined { spec } = event {
            self.keys.define(spec);
        }
        let named = (in_scope || event.policy().is_some()).then(|| Attachment::of(event));
        for attachment in named.into_iter().flatten() {
            let omitted = if !attachment.kind.is_in(self.pack.manifest()) {
                Some(Omission::LeftOut)
            } else if self.checked.contains(&attachment) && attachment.kind != Kind::Readings {
                continue;
            } else {
                self.check_file(attachment, event, before)?
            };
            *self.files.entry((attachment.kind, omitted)).or_default() += 1;
        }
        let is_signed = !matches!(event, Event::ScanRecorded { .. }) || is_new_live_scan(event, before);
        for range in event
            .evidence()
            .iter()
            .filter(|_| is_signed)
            .filter_map(|one| one.readings.as_ref())
        {
            self.keys.used(&range.device);
        }
        self.gateways.follow(self.pack, leaf, in_scope)
    }

    fn check_file(
        &mut self,
        attachment: Attachment,
        event: &Event,
        before: &Ledger,
    ) -> Result<Option<Omission>, String> {
        if self.checked.len() >= REMEMBERED {
            self.checked.clear();
        }
        self.checked.insert(attachment);
        let bytes = match self.pack.content(attachment)? {
            Content::Omitted(why) => return Ok(Some(why)),
            Content::Present { bytes, .. } => bytes,
        };
        let (no, pass) = match *event {
            Event::EvidenceRecorded { inspection, pass, .. } => (inspection, Some(pass)),
            Event::EvidenceAfterConclusion { inspection, .. } => (inspection, None),
            Event::ScanRecorded { inspection, .. } if is_new_live_scan(event, before) => (inspection, None),
            _ => return Ok(None),
        };
        let case = match (before.inspection(no), event) {
            (Some(case), _) => (no, &case.equipment, case.passes),
            (None, Event::ScanRecorded { equipment, .. }) => (no, equipment, FIRST_SCAN_PASS),
            (None, _) => return Err(format!("{no} is not open")),
        };
        // Evidence from an external algorithm repeats the reading range of its sensor.
        let evidence = event.evidence().iter().filter(|one| one.digest == attachment.digest);
        let mut ranges: Vec<_> = evidence.filter_map(|one| one.readings.as_ref()).collect();
        ranges.dedup();
        for range in ranges {
            self.signed_readings += self.keys.check(&bytes, range, case, pass)?;
        }
        Ok(None)
    }

    fn note(&mut self, entry: u64, leaf: &Leaf, before: &Ledger) {
        let mut note = |what| self.notes.entry(what).or_insert((entry, 0)).1 += 1;
        if leaf.at < std::mem::replace(&mut self.now, leaf.at) {
            note("Log time went back, as it does after a wrong clock");
        }
        if before.may_be_one_person(leaf) {
            note("One person can have logged in as both officers of a four-eyes ruling");
        }
        match leaf.event {
            Event::Ruled { first: None, .. } => note("One officer made an emergency ruling that normally takes two"),
            Event::LeftUnreleased { .. } => note("A container left without a release"),
            Event::Departed { inspection, .. }
                if (before.inspection(inspection)).is_some_and(|case| before.awaits_removal_order(case)) =>
            {
                note("A seized container left, and nobody had authorized its removal")
            }
            Event::VisitClosed { cleared: false, .. } => note("A visit was closed without a release"),
            Event::CauseWithdrawn { .. } => note("A find or a watch list was withdrawn, with all that it had stopped"),
            Event::Restored { .. } => {
                note("The cluster was restored from a backup; entries after that backup are lost")
            }
            Event::RecoveryConfirmed {
                ref accepted,
                first: Some(_),
                ..
            } if !accepted.is_empty() => {
                note("Two officers ended the freeze after a restore, and accepted open entries")
            }
            Event::DrawKeySet { .. } => {
                self.draw_keys += 1;
                if self.draw_keys > 1 {
                    note("The key of the random draw was replaced");
                }
            }
            _ => {}
        }
    }

    /// Returns whether any entry so far references this file, ignoring its extension. Exact for up to
    /// [`MAX_CACHED_FILES`] files.
    pub(crate) fn names(&self, kind: Kind, file: &str) -> bool {
        let digest = file.split_once('.').and_then(|(digest, _)| digest.parse().ok());
        digest.is_some_and(|digest| self.checked.contains(&Attachment { kind, digest }))
    }

    pub(crate) fn finish(self, report: &mut Report) {
        (report.checked, report.in_scope) = (self.all, self.in_scope);
        report.signed_readings = self.signed_readings;
        let files = self.files.into_iter();
        report.files = files
            .map(|((kind, omitted), count)| FileCount { kind, omitted, count })
            .collect();
        let notes = self.notes.into_iter().map(|(what, (entry, count))| match count {
            1 => format!("{what} (entry {entry})."),
            _ => format!("{what} ({count} times, first at entry {entry})."),
        });
        report.notes.extend(notes);
        self.gateways.finish(report);
    }
}

/// Returns whether a scan has signed readings that have not been checked yet. Installed scanners do not sign readings,
/// and a reanalysis references readings that were already logged.
fn is_new_live_scan(event: &Event, before: &Ledger) -> bool {
    matches!(event, Event::ScanRecorded { inspection, scan, .. }
        if scan.origin.scanner().is_none() && before.inspection(*inspection).is_none_or(|case| case.scan(scan.id).is_none()))
}
