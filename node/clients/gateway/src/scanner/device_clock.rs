//! Measures how far a device's clock is from the gateway's, by comparing the times that it states with their arrival.
//!
//! A time in the future proves that the clock is ahead. A time in the past may be a backlog, so it counts only if the
//! lag stays the same while time passes, is that of another device, or is a whole number of hours.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use portcullis_command::output::print_stderr;
use portcullis_command::time;
use portcullis_domain::scan::{PassTiming, TimeSpan};
use portcullis_scans::health::PassTime;

use super::groups::ScanGroup;
use super::listing::{Entry, Fingerprint, fingerprint_of};
use super::request::portal_record;
use super::settings::Scanner;
use crate::state::replace_file;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
/// Smaller offsets are left to the lane's matching window.
const OFFSET_MIN_MS: i64 = 20_000;
/// A device that writes one record for each truck may take this long to do so.
const WRITE_DELAY_MAX_MS: i64 = 90_000;
/// Two measurements of one offset differ by at most this, through polling and caching.
const JITTER_MS: i64 = 8_000;
/// Offsets that differ by at most this count as those of one clock.
const DELAY_DIFFERENCE_MAX_MS: i64 = 30_000;
/// An offset is steady after this many equal measurements over the time below.
const STEADY_COUNT: u32 = 3;
const STEADY_LOG_MS: i64 = 15_000;
const STEADY_RECORDS_MS: i64 = MINUTE_MS;
/// An offset also applies to records this much older than its first measurement, such as a pass that was under way.
const BACKDATING_MS: i64 = 2 * MINUTE_MS;
/// Every time zone is a multiple of this from UTC, and at most `ZONE_HOURS_MAX` away.
const ZONE_STEP_MS: i64 = 15 * MINUTE_MS;
const ZONE_HOURS_MAX: i64 = 14;
const POLL_PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TimeSource {
    /// A portal's log, which gets a line every few seconds.
    PortalLog,
    Record,
    ModificationTime,
}

/// A time on the device's clock, and the times of the files in which it arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stamp {
    source: TimeSource,
    stated_ms: i64,
    /// The device's clock may have shown up to this much more, if it writes no seconds.
    resolution_ms: i64,
    modified_ms: i64,
    /// The time from the first file's modification to the last file's arrival. A late copy that keeps its modification
    /// time is therefore not mistaken for a slow clock.
    transfer_ms: i64,
}

/// Consecutive measurements that agree.
#[derive(Debug, Clone, Copy)]
struct Streak {
    first_stated_ms: i64,
    first_offset_ms: i64,
    max_offset_ms: i64,
    count: u32,
}

/// The clock of one folder's device.
#[derive(Debug, Default)]
pub(super) struct DeviceClock {
    /// Replaces the gateway's clock in simulations.
    pub(super) simulated_now_ms: Option<u64>,
    /// Stores `offset_ms`, `valid_from_ms` and `mapping` for the backlog after a restart.
    file: Option<PathBuf>,
    /// Positive if the device is ahead.
    offset_ms: i64,
    /// The earliest stated time to which the offset applies.
    valid_from_ms: i64,
    streak: Option<Streak>,
    /// Identifies the mapping, and so the time zone, with which the offset was measured.
    mapping: Fingerprint,
    polled_at: Option<Instant>,
    /// False in the first poll and after a pause, when files have arrived at unknown times.
    is_following: bool,
    was_on_time: bool,
    has_portal_log: bool,
    has_stated_times: bool,
    /// Whether the latest record was late for a reason other than the clock.
    has_backlog: bool,
    /// The latest corrected time among the records of earlier polls.
    previous_record_ms: Option<i64>,
    /// The offset and its uncertainty for each pending scan, fixed when the scan is first seen.
    corrections: BTreeMap<Vec<Fingerprint>, (i64, TimeSpan)>,
}

impl Stamp {
    pub(super) fn of_log_line(stated_ms: u64, log: &Entry) -> Self {
        Self {
            source: TimeSource::PortalLog,
            stated_ms: clamp_time(stated_ms),
            resolution_ms: 0,
            modified_ms: clamp_time(log.corrected_mtime_ms),
            transfer_ms: clamp_time(log.changed_ms.saturating_sub(log.modified_ms)),
        }
    }

    fn of(group: &ScanGroup) -> Self {
        let first = group
            .entries()
            .min_by_key(|entry| entry.modified_ms)
            .unwrap_or(&group.primary);
        let changed_ms = group
            .entries()
            .map(|entry| entry.changed_ms)
            .fold(first.changed_ms, u64::max);
        let part = group.log_part.as_ref().map(|part| &part.source);
        let record = part.map_or(&group.record, |part| &part.record);
        let end_of_pass = || {
            let time = PassTime::read(&portal_record(group)?)?;
            Some(time.start_ms? + u64::from(time.duration_ms))
        };
        let length_ms = record.span.after_ms;
        let (source, stated_ms, resolution_ms) = match record.captured_at_ms.or_else(end_of_pass) {
            Some(at) if part.is_some_and(|part| part.is_pass()) => {
                (TimeSource::PortalLog, at + u64::from(length_ms), 0)
            }
            Some(at) => (TimeSource::Record, at, length_ms.into()),
            None => (TimeSource::ModificationTime, first.corrected_mtime_ms, 0),
        };
        Self {
            source,
            resolution_ms,
            transfer_ms: clamp_time(changed_ms.saturating_sub(first.modified_ms)),
            ..Self::of_log_line(stated_ms, first)
        }
    }

    /// Returns whether a measured offset is more than a correct clock would show.
    fn is_significant(self, measured_ms: i64) -> bool {
        let lag_max_ms = if self.source == TimeSource::PortalLog {
            OFFSET_MIN_MS
        } else {
            WRITE_DELAY_MAX_MS
        };
        !(-lag_max_ms - self.resolution_ms..=OFFSET_MIN_MS).contains(&measured_ms)
    }

    /// Returns whether a clock with `offset_ms` could have stated this time at most `delay_ms` before `at_ms`.
    fn fits(self, offset_ms: i64, at_ms: i64, delay_ms: i64) -> bool {
        (-JITTER_MS..=delay_ms + self.resolution_ms).contains(&(at_ms + offset_ms - self.stated_ms))
    }
}

/// Limits a time from a file, so that sums of times cannot overflow.
fn clamp_time(ms: u64) -> i64 {
    ms.min(1 << 60).cast_signed()
}

fn round_to(ms: i64, step_ms: i64) -> i64 {
    (ms + step_ms / 2).div_euclid(step_ms) * step_ms
}

impl DeviceClock {
    /// Continues with the offset in `file`. If that is missing or damaged, the offset is measured again.
    pub(super) fn open(file: PathBuf) -> Self {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let (offset_ms, valid_from_ms, mapping) = serde_json::from_str(&text).unwrap_or_default();
        Self {
            file: Some(file),
            mapping,
            offset_ms,
            valid_from_ms,
            ..Self::default()
        }
    }

    /// Measures the offset from one poll's new records and log lines, and sets it in all pending scans.
    pub(super) fn correct(&mut self, groups: &mut [ScanGroup], log_lines: Vec<Stamp>, scanner: &Scanner) {
        if !scanner.correct_clock {
            return;
        }
        let now_ms = clamp_time(self.simulated_now_ms.unwrap_or_else(time::now));
        if self.polled_at.is_none() {
            let mapping = fingerprint_of(&format!("{:?}", scanner.mapping));
            if std::mem::replace(&mut self.mapping, mapping) != mapping {
                self.offset_ms = 0;
            }
        }
        self.is_following = self
            .polled_at
            .replace(Instant::now())
            .is_some_and(|at| at.elapsed() <= POLL_PAUSE_MAX || self.simulated_now_ms.is_some());
        self.has_portal_log |= !log_lines.is_empty();
        let mut known = std::mem::take(&mut self.corrections);
        let new = groups.iter().filter(|group| !known.contains_key(&group.fingerprints()));
        let new = Vec::from_iter(new.map(|group| (group, Stamp::of(group))));
        let stamps = Vec::from_iter(new.iter().map(|(_, stamp)| *stamp).chain(log_lines));
        // An image may arrive before its record, and its modification time may come from another clock.
        let is_stated = |stamp: &Stamp| stamp.source != TimeSource::ModificationTime;
        self.has_stated_times |= scanner.expects_records() || stamps.iter().any(is_stated);
        let latest = stamps
            .into_iter()
            .filter(|stamp| is_stated(stamp) == self.has_stated_times)
            .max_by_key(|stamp| stamp.stated_ms);

        let mut offsets = scanner.clock_offsets.lock().unwrap_or_else(PoisonError::into_inner);
        offsets.remove(&scanner.name);
        let peers = Vec::from_iter(offsets.values().copied().filter(|(ms, _)| *ms != 0));
        let previous_ms = self.offset_ms;
        if let Some(latest) = latest {
            self.observe(latest, now_ms, &peers);
        }
        offsets.insert(scanner.name.clone(), (self.offset_ms, self.has_portal_log));
        drop(offsets);
        if self.offset_ms != previous_ms {
            self.report_and_save(&scanner.name);
        }

        let mut latest_record_ms = None;
        for (group, stamp) in new {
            let offset_ms = self.offset_of(stamp, latest, now_ms);
            let mut doubt = self.uncertainty(offset_ms, (group, stamp), now_ms, &peers);
            if is_stated(&stamp) {
                doubt.after_ms = doubt
                    .after_ms
                    .max(self.backward_step_ms(offset_ms, (group, stamp), now_ms));
                latest_record_ms = latest_record_ms.max(Some(stamp.stated_ms - offset_ms));
            }
            known.insert(group.fingerprints(), (offset_ms, doubt));
        }
        self.previous_record_ms = latest_record_ms.max(self.previous_record_ms).min(Some(now_ms));
        for group in groups {
            let (offset_ms, doubt) = known.get(&group.fingerprints()).copied().unwrap_or_default();
            self.corrections.insert(group.fingerprints(), (offset_ms, doubt));
            let span = &mut group.record.span;
            span.before_ms = span.before_ms.saturating_add(doubt.before_ms);
            span.after_ms = span.after_ms.saturating_add(doubt.after_ms);
            group.clock_offset_ms = offset_ms;
        }
    }

    /// Returns when the device wrote a stamp, on the gateway's clock.
    fn written_ms(&self, stamp: Stamp, now_ms: i64) -> i64 {
        match self.is_following && self.simulated_now_ms.is_none() {
            true => now_ms - stamp.transfer_ms,
            false => stamp.modified_ms.min(now_ms),
        }
    }

    fn observe(&mut self, stamp: Stamp, now_ms: i64, peers: &[(i64, bool)]) {
        let apparent_ms = stamp.stated_ms - now_ms;
        let written_ms = self.written_ms(stamp, now_ms);
        let measured_ms = stamp.stated_ms - written_ms;
        if apparent_ms <= OFFSET_MIN_MS && measured_ms > OFFSET_MIN_MS {
            // Either the modification time is wrong, or this is the backlog of a clock that is ahead.
            if !stamp.fits(self.offset_ms, written_ms, WRITE_DELAY_MAX_MS) {
                self.offset_ms = 0;
            }
            return;
        }
        if !self.is_following {
            // An old record from a fast clock can look punctual.
            let may_be_old = self.offset_ms > 0 && stamp.source != TimeSource::PortalLog;
            if !stamp.is_significant(apparent_ms) && !may_be_old {
                self.offset_ms = 0;
            }
            return;
        }
        let streak = self.extend_streak(stamp, measured_ms);
        let (is_log, is_off) = (stamp.source == TimeSource::PortalLog, stamp.is_significant(measured_ms));
        let steady_ms = if is_log {
            STEADY_LOG_MS
        } else {
            STEADY_RECORDS_MS + 2 * stamp.resolution_ms
        };
        let is_steady = is_off && streak.count >= STEADY_COUNT && stamp.stated_ms - streak.first_stated_ms >= steady_ms;
        let zone_ms = round_to(measured_ms, ZONE_STEP_MS);
        // A clock that has been right only jumps with daylight saving time.
        let hours_max = if self.was_on_time { 1 } else { ZONE_HOURS_MAX };
        self.was_on_time |= !is_off;
        let is_whole_hours = zone_ms % HOUR_MS == 0 && zone_ms.abs() <= hours_max * HOUR_MS;
        let is_zone = is_off
            && zone_ms != 0
            && stamp.resolution_ms <= MINUTE_MS
            && stamp.fits(zone_ms, written_ms, JITTER_MS)
            && (is_steady || (is_whole_hours && !self.has_backlog));
        // A portal's own measurement is more exact than that of any other device.
        let may_share = stamp.is_significant(apparent_ms) && !(is_log && is_steady);
        let delay_ms = if is_log {
            DELAY_DIFFERENCE_MAX_MS
        } else {
            WRITE_DELAY_MAX_MS
        };
        let fitting = peers
            .iter()
            .filter(|(ms, _)| may_share && [now_ms, written_ms].iter().any(|at| stamp.fits(*ms, *at, delay_ms)));
        let shared = fitting.max_by_key(|(_, is_from_log)| *is_from_log).map(|(ms, _)| *ms);
        let found = is_zone
            .then_some(zone_ms)
            .or(shared)
            .or(is_steady.then_some(streak.max_offset_ms));
        self.has_backlog = is_off && found.is_none();
        match found {
            Some(ms) if (ms - self.offset_ms).abs() > JITTER_MS => {
                (self.offset_ms, self.valid_from_ms) = (ms, streak.first_stated_ms - BACKDATING_MS);
            }
            // A late record does not refute the offset, but an early one does.
            None if !is_off || measured_ms > self.offset_ms + DELAY_DIFFERENCE_MAX_MS + stamp.resolution_ms => {
                self.offset_ms = 0
            }
            _ => {}
        }
    }

    fn extend_streak(&mut self, stamp: Stamp, measured_ms: i64) -> Streak {
        self.streak
            .take_if(|streak| (streak.first_offset_ms - measured_ms).abs() > JITTER_MS + stamp.resolution_ms);
        let streak = self.streak.get_or_insert(Streak {
            first_stated_ms: stamp.stated_ms,
            first_offset_ms: measured_ms,
            max_offset_ms: measured_ms,
            count: 0,
        });
        streak.max_offset_ms = streak.max_offset_ms.max(measured_ms);
        streak.count = streak.count.saturating_add(1);
        *streak
    }

    fn offset_of(&self, stamp: Stamp, latest: Option<Stamp>, now_ms: i64) -> i64 {
        let is_future = |offset_ms: i64| stamp.stated_ms - offset_ms > now_ms + OFFSET_MIN_MS;
        let applies = match stamp.source {
            TimeSource::ModificationTime => stamp.fits(self.offset_ms, now_ms, DELAY_DIFFERENCE_MAX_MS),
            _ => {
                stamp.stated_ms >= self.valid_from_ms
                    && !is_future(self.offset_ms + DELAY_DIFFERENCE_MAX_MS + stamp.resolution_ms)
            }
        };
        if self.offset_ms != 0 && applies {
            return self.offset_ms;
        }
        // An old file whose modification time is far in the future must not become today's scan.
        if !is_future(0) || (!self.is_following && stamp.modified_ms > now_ms + WRITE_DELAY_MAX_MS) {
            return 0;
        }
        // Records that arrived together keep their spacing.
        let reference = latest
            .filter(|latest| latest.source == stamp.source && latest.stated_ms - stamp.stated_ms < HOUR_MS)
            .unwrap_or(stamp);
        reference.stated_ms - self.written_ms(reference, now_ms).max(now_ms - 24 * HOUR_MS)
    }

    /// Returns how far the true time may be from the corrected one.
    fn uncertainty(
        &self,
        offset_ms: i64,
        (group, stamp): (&ScanGroup, Stamp),
        now_ms: i64,
        peers: &[(i64, bool)],
    ) -> TimeSpan {
        // Two devices may both export late, but a portal writes each line at once.
        let is_confirmed = peers.iter().any(|(ms, is_from_log)| {
            (*is_from_log || self.has_portal_log) && (ms - offset_ms).abs() <= DELAY_DIFFERENCE_MAX_MS
        });
        let may_be_delay = offset_ms < 0 && !is_confirmed;
        // Other devices on this clock may stay uncorrected if the offset is small, or the record is part of a backlog.
        let may_differ_from_others =
            offset_ms.abs() <= WRITE_DELAY_MAX_MS || (!self.is_following && stamp.stated_ms <= now_ms + OFFSET_MIN_MS);
        let includes_stated =
            (may_be_delay || may_differ_from_others) && offset_ms.unsigned_abs() <= PassTiming::MAX_MS;
        let stated_ms = if includes_stated { offset_ms } else { 0 };
        // Any other offset was measured from the record's arrival, which may be well after the pass.
        let error_ms = match group.log_part {
            _ if is_confirmed || offset_ms % ZONE_STEP_MS == 0 => 0,
            Some(_) => stamp.resolution_ms,
            None => stamp.resolution_ms + WRITE_DELAY_MAX_MS,
        };
        TimeSpan {
            before_ms: error_ms.max(-stated_ms) as u32,
            after_ms: stated_ms.max(0) as u32,
        }
    }

    /// Returns how far the clock may have been set back, if an unnumbered record is older than the previous one. The
    /// order of their times would give each record to the other's truck.
    fn backward_step_ms(&self, offset_ms: i64, (group, stamp): (&ScanGroup, Stamp), now_ms: i64) -> u32 {
        let corrected_ms = stamp.stated_ms - offset_ms;
        let lag_ms = self.written_ms(stamp, now_ms) - corrected_ms;
        let is_out_of_order = self.previous_record_ms > Some(corrected_ms) && group.record.containers.is_empty();
        // A longer lag is a late record, or takes the record away from both trucks.
        match is_out_of_order && (0..=WRITE_DELAY_MAX_MS).contains(&lag_ms) {
            true => lag_ms as u32,
            false => 0,
        }
    }

    fn report_and_save(&self, name: &str) {
        print_stderr(match self.offset_ms / 1000 {
            0 => format!("{name}: the device's times are no longer corrected."),
            seconds => format!("{name}: the device's clock is off by {seconds:+} s; correct it, or time_zone."),
        });
        let text = serde_json::json!([self.offset_ms, self.valid_from_ms, self.mapping]).to_string();
        if let Some(Err(failure)) = self.file.as_ref().map(|file| replace_file(file, text.as_bytes())) {
            print_stderr(format!("{name}: {failure}"));
        }
    }
}
