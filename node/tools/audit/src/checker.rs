//! Per-entry checks shared by period and case packs: invariants, referenced files and report counts.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::Timestamp;
use portcullis_domain::scans::FIRST_SCAN_PASS;
use portcullis_domain::visit::Closure;
use portcullis_ledger::audit::Audit;
use portcullis_ledger::{DrawVerifiedLeaf, Ledger};

use crate::attachment::{Attachment, AttachmentKind, OmissionReason, digest_of_file};
use crate::gateways::GatewaySignatures;
use crate::pack::{AttachmentContent, Pack};
use crate::readings::DeviceKeys;
use crate::report::{FileCount, Report, Tally};

/// Capacity of the cache of checked files. Thousands of entries can reference the same document.
const MAX_CACHED_FILES: usize = 1 << 16;

/// Decodes an entry. If it records a random draw (the sampling of a container for a control), also verifies the draw's
/// proof.
pub(crate) fn decode_and_verify_leaf(bytes: &[u8]) -> Result<DrawVerifiedLeaf, String> {
    DrawVerifiedLeaf::new(from_bytes(bytes).map_err(|error| format!("it cannot be read: {error}"))?)
}

/// Returns a short description of an event, for error messages.
pub(crate) fn event_label(event: &Event) -> String {
    match event.subjects().inspections.as_slice() {
        [inspection] => format!("{}, {inspection}", event.kind()),
        _ => event.kind().to_owned(),
    }
}

pub(crate) struct EntryChecker<'a> {
    pack: &'a Pack,
    invariants: Audit,
    keys: DeviceKeys,
    gateways: GatewaySignatures,
    checked_files: BTreeSet<Attachment>,
    file_counts: BTreeMap<(AttachmentKind, Option<OmissionReason>), u64>,
    signed_readings: u64,
    /// Notes for the auditor. Maps each note's text to the first entry that caused it and to its number of occurrences.
    notes: BTreeMap<&'static str, (u64, u64)>,
    last_entry_at: Timestamp,
    draw_key_count: u64,
    total_tally: Tally,
    scope_tally: Tally,
}

impl<'a> EntryChecker<'a> {
    pub(crate) fn new(pack: &'a Pack, invariants: Audit) -> Self {
        Self {
            pack,
            invariants,
            keys: DeviceKeys::default(),
            gateways: GatewaySignatures::default(),
            checked_files: BTreeSet::new(),
            file_counts: BTreeMap::new(),
            signed_readings: 0,
            notes: BTreeMap::new(),
            last_entry_at: Timestamp::default(),
            draw_key_count: 0,
            total_tally: Tally::default(),
            scope_tally: Tally::default(),
        }
    }

    /// Checks an entry. `ledger_of` returns the ledger in `state` as it was before the entry, and `rederive` then
    /// applies the entry to `state`.
    pub(crate) fn check_entry<S>(
        &mut self,
        (entry, in_scope): (u64, bool),
        verified_leaf: DrawVerifiedLeaf,
        state: &mut S,
        ledger_of: fn(&S) -> &Ledger,
        rederive: impl FnOnce(&mut S, DrawVerifiedLeaf) -> Result<(), String>,
    ) -> Result<(), String> {
        let leaf = verified_leaf.leaf();
        self.invariants.check_verified_entry(entry, &verified_leaf);
        let file_check = self.check_files(leaf, in_scope, ledger_of(state));
        let (mut total_tally, mut scope_tally) = (self.total_tally, self.scope_tally);
        total_tally.add(leaf);
        if in_scope {
            scope_tally.add(leaf);
        }
        self.record_notes(entry, leaf, ledger_of(state));
        rederive(state, verified_leaf)?;
        if let Some(violation) = self.invariants.violations().first() {
            let message = violation
                .what
                .split_once(": ")
                .map_or(&*violation.what, |(_, message)| message);
            return Err(message.to_owned());
        }
        file_check?;
        (self.total_tally, self.scope_tally) = (total_tally, scope_tally);
        Ok(())
    }

    fn check_files(&mut self, leaf: &Leaf, in_scope: bool, ledger_before: &Ledger) -> Result<(), String> {
        let event = &leaf.event;
        if let Event::LaneDefined { spec } = event {
            self.keys.register_lane(spec);
        }
        let attachments = (in_scope || event.policy().is_some()).then(|| Attachment::referenced_by(event));
        for attachment in attachments.into_iter().flatten() {
            let omitted = if !attachment.kind.is_included_in(self.pack.manifest()) {
                Some(OmissionReason::LeftOut)
            } else if self.checked_files.contains(&attachment) && attachment.kind != AttachmentKind::Readings {
                continue;
            } else {
                self.check_file(attachment, event, ledger_before)?
            };
            *self.file_counts.entry((attachment.kind, omitted)).or_default() += 1;
        }
        let has_newly_signed_readings =
            !matches!(event, Event::ScanRecorded { .. }) || is_new_live_scan(event, ledger_before);
        for range in event
            .evidence()
            .iter()
            .filter(|_| has_newly_signed_readings)
            .filter_map(|evidence| evidence.readings.as_ref())
        {
            self.keys.expire_previous_key(&range.device);
        }
        self.gateways.check_entry(self.pack, leaf, in_scope)
    }

    fn check_file(
        &mut self,
        attachment: Attachment,
        event: &Event,
        ledger_before: &Ledger,
    ) -> Result<Option<OmissionReason>, String> {
        if self.checked_files.len() >= MAX_CACHED_FILES {
            self.checked_files.clear();
        }
        self.checked_files.insert(attachment);
        let bytes = match self.pack.read_attachment(attachment)? {
            AttachmentContent::Omitted(reason) => return Ok(Some(reason)),
            AttachmentContent::Present { bytes, .. } => bytes,
        };
        let (inspection_no, pass) = match *event {
            Event::EvidenceRecorded { inspection, pass, .. } => (inspection, Some(pass)),
            Event::EvidenceAfterConclusion { inspection, .. } => (inspection, None),
            Event::ScanRecorded { inspection, .. } if is_new_live_scan(event, ledger_before) => (inspection, None),
            _ => return Ok(None),
        };
        let case = match (ledger_before.inspection(inspection_no), event) {
            (Some(case), _) => (inspection_no, &case.equipment, case.passes),
            (None, Event::ScanRecorded { equipment, .. }) => (inspection_no, equipment, FIRST_SCAN_PASS),
            (None, _) => return Err(format!("{inspection_no} is not open")),
        };
        // Evidence from an external algorithm has the same reading range as the evidence of the sensor that supplied
        // its input. Remove the duplicates, so that each range is verified once.
        let evidence = event.evidence().iter().filter(|item| item.digest == attachment.digest);
        let mut ranges: Vec<_> = evidence.filter_map(|item| item.readings.as_ref()).collect();
        ranges.dedup();
        for range in ranges {
            self.signed_readings += self.keys.verify_readings(&bytes, range, case, pass)?;
        }
        Ok(None)
    }

    fn record_notes(&mut self, entry: u64, leaf: &Leaf, ledger_before: &Ledger) {
        let mut note = |text| self.notes.entry(text).or_insert((entry, 0)).1 += 1;
        if leaf.at < std::mem::replace(&mut self.last_entry_at, leaf.at) {
            note("Log time went back, as happens when a wrong clock is corrected");
        }
        if ledger_before.may_be_one_person(leaf) {
            note("One person may have logged in as both officers of a four-eyes ruling");
        }
        match leaf.event {
            // `first` is the ruling of the first of two officers.
            Event::Ruled { first: None, .. } => note("One officer made an emergency ruling that normally takes two"),
            Event::LeftUnreleased { .. } => note("A container left without a release"),
            Event::Departed { inspection, .. }
                if (ledger_before.inspection(inspection))
                    .is_some_and(|case| ledger_before.awaits_removal_order(case)) =>
            {
                note("A seized container left, and nobody had authorized its removal")
            }
            // An identified visit only held records, which now belong to their container.
            Event::VisitClosed {
                ref closure,
                cleared: false,
                ..
            } if *closure != Closure::Identified => note("A visit was closed without a release"),
            Event::CauseWithdrawn { .. } => {
                note("A find or a watch list was withdrawn, along with its effect on all containers")
            }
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
                self.draw_key_count += 1;
                if self.draw_key_count > 1 {
                    note("The key of the random draw was replaced");
                }
            }
            _ => {}
        }
    }

    /// Returns whether any entry so far references this file, ignoring its extension. Exact for up to
    /// [`MAX_CACHED_FILES`] files.
    pub(crate) fn is_referenced(&self, kind: AttachmentKind, file: &str) -> bool {
        digest_of_file(file).is_some_and(|digest| self.checked_files.contains(&Attachment { kind, digest }))
    }

    pub(crate) fn finish(self, report: &mut Report) {
        (report.checked, report.in_scope) = (self.total_tally, self.scope_tally);
        report.signed_readings = self.signed_readings;
        let files = self.file_counts.into_iter();
        report.files = files
            .map(|((kind, omitted), count)| FileCount { kind, omitted, count })
            .collect();
        let notes = self.notes.into_iter().map(|(text, (entry, count))| match count {
            1 => format!("{text} (entry {entry})."),
            _ => format!("{text} ({count} times, first at entry {entry})."),
        });
        report.notes.extend(notes);
        self.gateways.finish(report);
    }
}

/// Returns whether a scan has signed readings that have not been checked yet. Installed scanners do not sign readings,
/// and a reanalysis references readings that were already logged.
fn is_new_live_scan(event: &Event, ledger_before: &Ledger) -> bool {
    matches!(event, Event::ScanRecorded { inspection, scan, .. }
        if scan.origin.scanner().is_none() && ledger_before.inspection(*inspection).is_none_or(|case| case.scan(scan.id).is_none()))
}
