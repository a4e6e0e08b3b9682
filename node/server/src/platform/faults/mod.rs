//! Fault injection for drills.
//!
//! A node reaches its machine only through its [`Platform`](crate::platform::Platform), so faults are injected there.
//! A device's fault is injected where the device connects. This needs no privileges or external tools, and also works in a container. Each fault is a lease: it ends when it
//! expires, the drill ends or it is cancelled, whichever comes first. No operator has to clean up.
//!
//! | module | purpose |
//! |---|---|
//! | `mod` | tracks active faults and how often they were triggered |
//! | `connections` | delayed or blocked requests to other nodes, and expired certificates |
//! | `disk` | a slow, full or failing disk |
//! | `process` | stalls or terminates the process |

#[allow(clippy::disallowed_methods, reason = "opens real network connections")]
mod connections;
mod disk;
#[allow(clippy::disallowed_methods, reason = "stalls the real process")]
mod process;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_config::FaultAction;
use portcullis_consensus::Consensus;
use portcullis_domain::id::{DeviceId, EntryNo, NodeId};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub use self::process::{PROCESS_FAULT_DELAY, is_supervised};
use crate::clock::WallClock;
use crate::platform::{DiskSpace, DiskSpaceFn};

/// The maximum duration of a fault, unless it is renewed.
pub(crate) const MAX_FAULT_DURATION: Duration = Duration::from_secs(60);

/// The maximum duration of a stall, which cannot be cancelled because the node handles no requests.
pub(crate) const STALL_MAX: Duration = Duration::from_secs(20);
const DRILL_POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_FAULT_HISTORY: usize = 64;

/// The effect of a fault that a node injects into itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FaultEffect {
    /// Blocks outbound traffic to these nodes, or to all nodes if the list is empty.
    CutOff(Vec<NodeId>),
    /// Delays requests to other nodes.
    SlowLink(Duration),
    /// Delays each disk sync.
    SlowDisk(Duration),
    /// Reports the disk as full.
    FullDisk,
    /// Skews the clock by this many milliseconds. Positive is ahead.
    ClockOff(i64),
    /// Freezes the process.
    Stall,
    /// Kills the process. A supervisor must restart it.
    End,
    /// Shuts the process down gracefully, as for an upgrade. A supervisor must restart it.
    Stop,
    /// Fails every disk sync.
    FailingDisk,
    /// Treats the certificates of these nodes as expired, or those of all nodes if the list is empty.
    CertificateOver(Vec<NodeId>),
    /// Kills the process after the caller has deleted the personal data store.
    LoseStore,
    /// Keeps this device from attaching, or reports this installed scanner's folder as unreadable.
    FailedDevice(DeviceId),
}

impl FaultEffect {
    /// Whether some node must inject this effect to carry out the `planned` fault of a drill.
    pub(crate) fn is_part_of(&self, planned: FaultAction) -> bool {
        match (self, planned) {
            (Self::SlowLink(amount), FaultAction::SlowLink(ms))
            | (Self::SlowDisk(amount), FaultAction::SlowDisk(ms)) => amount.as_millis() == u128::from(ms),
            (Self::ClockOff(amount), FaultAction::ClockOff(ms)) => *amount == i64::from(ms),
            // `Mute` (the node cannot reach its peers) and `Deaf` (they cannot reach it) are one-way partitions.
            (Self::CutOff(_), FaultAction::CutOff | FaultAction::Mute | FaultAction::Deaf)
            | (Self::FullDisk, FaultAction::FullDisk)
            | (Self::Stall, FaultAction::Stall)
            | (Self::End, FaultAction::End)
            | (Self::Stop, FaultAction::Stop)
            | (Self::FailingDisk, FaultAction::FailingDisk)
            | (Self::LoseStore, FaultAction::LoseStore)
            | (Self::FailedDevice(_), FaultAction::FailingDevice)
            | (Self::CertificateOver(_), FaultAction::CertificateOver) => true,
            _ => false,
        }
    }
}

/// An injected fault.
#[derive(Debug, Clone)]
pub struct Fault {
    /// The fault's id on this node.
    pub number: u64,
    /// The drill that injected the fault.
    pub drill: EntryNo,
    /// The fault's effect.
    pub harm: FaultEffect,
    /// When the fault expires.
    pub ends: Instant,
    /// The number of operations that the fault has affected.
    pub touched: u64,
}

/// A node's injected faults. Checks are nearly free while no fault is active.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    any_active: AtomicBool,
    last_number: AtomicU64,
    /// The log entry that started the most recently stopped drill.
    stopped_drill: AtomicU64,
    faults: Mutex<Vec<Fault>>,
}

impl Faults {
    /// Every read of the node's clock may take this lock, so a holder must neither log nor call other components.
    fn faults(&self) -> MutexGuard<'_, Vec<Fault>> {
        self.inner.faults.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Injects a fault if `number` is 0, and otherwise renews that fault. Returns the fault's number, or `None` if the
    /// fault to renew has already ended.
    pub(crate) fn inject_or_renew(
        &self,
        number: u64,
        drill: EntryNo,
        effect: FaultEffect,
        duration: Duration,
    ) -> Option<u64> {
        let now = Instant::now();
        let mut faults = self.faults();
        let expires_at = now + duration;
        if number != 0 {
            let existing = faults
                .iter_mut()
                .find(|fault| fault.number == number && fault.drill == drill && fault.ends > now)?;
            existing.ends = expires_at;
            return Some(number);
        }
        let number = self.inner.last_number.fetch_add(1, Ordering::Relaxed) + 1;
        if faults.len() == MAX_FAULT_HISTORY {
            faults.remove(0);
        }
        faults.push(Fault {
            number,
            drill,
            touched: 0,
            harm: effect.clone(),
            ends: expires_at,
        });
        self.inner.any_active.store(true, Ordering::Release);
        drop(faults);
        tracing::warn!(harm = ?effect, seconds = duration.as_secs_f64(), %drill, "drill: injecting a fault into this node");
        match effect {
            FaultEffect::Stall => {
                let faults = self.clone();
                process::stall(duration, move || faults.record_trigger(number));
            }
            FaultEffect::End | FaultEffect::LoseStore => process::kill(),
            FaultEffect::Stop => process::stop(),
            _ => {}
        }
        Some(number)
    }

    fn record_trigger(&self, number: u64) {
        let mut faults = self.faults();
        let fault = faults.iter_mut().find(|fault| fault.number == number);
        fault.into_iter().for_each(|fault| fault.touched += 1);
    }

    /// Ends all faults and marks `drill` as stopped, so that it injects no more. Returns the number of faults ended.
    pub(crate) fn stop_drill(&self, drill: Option<EntryNo>) -> u32 {
        if let Some(drill) = drill {
            self.inner.stopped_drill.store(drill.0, Ordering::Release);
        }
        self.end_all_except(None)
    }

    /// Whether `drill` was stopped on this node.
    pub fn is_stopped(&self, drill: EntryNo) -> bool {
        // The initial value 0 never matches a drill, because a drill is identified by the log entry that started it,
        // and entry 0 always bootstraps the cluster.
        self.inner.stopped_drill.load(Ordering::Acquire) == drill.0
    }

    /// Ends all faults except those of the drill `except`. Returns the number of faults ended.
    pub(crate) fn end_all_except(&self, except: Option<EntryNo>) -> u32 {
        let now = Instant::now();
        let mut faults = self.faults();
        let ended = faults
            .iter_mut()
            .filter(|fault| fault.ends > now && Some(fault.drill) != except);
        let count = ended.map(|fault| fault.ends = now).count();
        drop(faults);
        if count > 0 {
            tracing::warn!(count, "drill: removed the injected faults from this node");
        }
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    /// Ends the faults of drills that have finished according to the ledger, until `stop` is cancelled.
    pub(crate) async fn clear_finished_drills(self, consensus: Consensus, stop: CancellationToken) {
        while tokio::time::timeout(DRILL_POLL_INTERVAL, stop.cancelled())
            .await
            .is_err()
        {
            if self.any_active() {
                let drill = consensus.with_ledger(|ledger| ledger.drill(ledger.now()).map(|drill| drill.entry));
                self.end_all_except(drill);
            }
        }
    }

    /// Whether any fault is active.
    pub(crate) fn any_active(&self) -> bool {
        if !self.inner.any_active.load(Ordering::Acquire) {
            return false;
        }
        let now = Instant::now();
        let faults = self.faults();
        let any = faults.iter().any(|fault| fault.ends > now);
        // Store while holding the lock, or a concurrently injected fault could be missed.
        self.inner.any_active.store(any, Ordering::Release);
        any
    }

    /// Returns the active and recent faults, oldest first.
    pub fn list(&self) -> Vec<Fault> {
        self.faults().clone()
    }

    /// Returns the result of `select` for the first active fault that it matches, and counts that fault as triggered.
    fn trigger<T>(&self, select: impl Fn(&FaultEffect) -> Option<T>) -> Option<T> {
        if !self.any_active() {
            return None;
        }
        let now = Instant::now();
        let mut faults = self.faults();
        faults.iter_mut().filter(|fault| fault.ends > now).find_map(|fault| {
            let found = select(&fault.harm)?;
            fault.touched += 1;
            Some(found)
        })
    }

    /// Wraps a clock so that drills can skew it.
    pub(crate) fn wrap_clock(&self, clock: WallClock) -> WallClock {
        let faults = self.clone();
        Arc::new(move || {
            let skew_ms = faults.trigger(|effect| match effect {
                FaultEffect::ClockOff(skew_ms) => Some(*skew_ms),
                _ => None,
            });
            clock().saturating_add_signed(skew_ms.unwrap_or(0))
        })
    }

    /// Wraps a disk space function so that drills can report the disk as full.
    pub(crate) fn wrap_disk_space(&self, real_space: DiskSpaceFn) -> DiskSpaceFn {
        let faults = self.clone();
        Arc::new(move |dir: &Path| {
            let space = real_space(dir);
            match faults.is_disk_full() {
                true => DiskSpace { free: 0, ..space },
                false => space,
            }
        })
    }

    /// Whether a drill has made this device or installed scanner fail.
    pub(crate) fn has_failed(&self, device: &DeviceId) -> bool {
        self.trigger(|effect| matches!(effect, FaultEffect::FailedDevice(failed) if failed == device).then_some(()))
            .is_some()
    }

    fn is_disk_full(&self) -> bool {
        self.trigger(|effect| (*effect == FaultEffect::FullDisk).then_some(()))
            .is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRILL: EntryNo = EntryNo(7);
    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn clock_skew_lasts_until_it_expires_or_is_cancelled() {
        let faults = Faults::default();
        let wall = faults.wrap_clock(Arc::new(|| 100_000));
        let number = faults
            .inject_or_renew(0, DRILL, FaultEffect::ClockOff(-5_000), SECOND)
            .unwrap();
        assert_eq!(wall(), 95_000);
        tokio::time::advance(SECOND / 2).await;
        assert_eq!(
            faults.inject_or_renew(number, DRILL, FaultEffect::ClockOff(-5_000), SECOND),
            Some(number)
        );
        tokio::time::advance(SECOND / 2 + SECOND / 4).await;
        assert_eq!(wall(), 95_000, "the fault was renewed");
        tokio::time::advance(SECOND).await;
        assert_eq!(wall(), 100_000);
        assert_eq!(
            faults.inject_or_renew(number, DRILL, FaultEffect::ClockOff(-5_000), SECOND),
            None,
            "an expired fault cannot be renewed"
        );

        faults.inject_or_renew(0, DRILL, FaultEffect::ClockOff(1), SECOND);
        assert_eq!((faults.end_all_except(Some(DRILL)), wall()), (0, 100_001));
        assert_eq!((faults.end_all_except(None), wall()), (1, 100_000));
        let trigger_counts: Vec<u64> = faults.list().iter().map(|fault| fault.touched).collect();
        assert_eq!(trigger_counts, [2, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_named_device_fails_and_only_until_the_lease_ends() {
        let faults = Faults::default();
        let [x_ray, portal] = ["x-ray", "portal"].map(|name| DeviceId::new(name).unwrap());
        faults.inject_or_renew(0, DRILL, FaultEffect::FailedDevice(x_ray.clone()), SECOND);
        assert!(faults.has_failed(&x_ray) && !faults.has_failed(&portal));
        tokio::time::advance(SECOND).await;
        assert!(!faults.has_failed(&x_ray));
    }

    /// Counts the log lines, and those that were written while the faults were locked.
    struct LockWitness(Faults, Arc<Mutex<(u32, u32)>>);

    impl<S: tracing::Subscriber> tracing_subscriber::Layer<S> for LockWitness {
        fn on_event(&self, _: &tracing::Event<'_>, _: tracing_subscriber::layer::Context<'_, S>) {
            let mut counts = self.1.lock().unwrap();
            counts.0 += 1;
            counts.1 += u32::from(self.0.inner.faults.try_lock().is_err());
        }
    }

    #[tokio::test]
    async fn overlapping_faults_log_nothing_while_the_clock_is_locked() {
        use tracing_subscriber::layer::SubscriberExt as _;
        let (faults, counts) = (Faults::default(), Arc::default());
        let subscriber = tracing_subscriber::registry().with(LockWitness(faults.clone(), Arc::clone(&counts)));
        tracing::subscriber::with_default(subscriber, || {
            // Another test may have been the first to reach these log statements, without a subscriber.
            tracing::callsite::rebuild_interest_cache();
            faults.inject_or_renew(0, DRILL, FaultEffect::SlowDisk(SECOND), MAX_FAULT_DURATION);
            faults.inject_or_renew(0, DRILL, FaultEffect::SlowLink(SECOND), MAX_FAULT_DURATION);
            assert_eq!(faults.stop_drill(Some(DRILL)), 2);
        });
        let (lines, lines_under_lock) = *counts.lock().unwrap();
        assert!(lines > 0 && lines_under_lock == 0, "{lines_under_lock} of {lines}");
    }

    #[tokio::test]
    async fn full_disk_fault_reports_no_free_space() {
        let faults = Faults::default();
        let half = DiskSpace { free: 5, total: 10 };
        let space = faults.wrap_disk_space(Arc::new(move |_| half));
        assert_eq!(space(Path::new("/")), half);
        faults.inject_or_renew(0, DRILL, FaultEffect::FullDisk, SECOND);
        assert_eq!(space(Path::new("/")), DiskSpace { free: 0, total: 10 });
    }
}
