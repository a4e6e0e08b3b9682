//! `[limits]`: timeouts, rate limits and queue sizes.

use std::time::Duration;

use crate::convert::Millis;
use crate::macros::section;
use crate::table::TIMER_MAX_MS;

/// A longer queue would be unbounded in practice.
const QUEUE_MAX: i64 = 65_536;

section! {
    pub(super) static LIMITS = "[limits]",
        "Timeouts, rate limits and queue sizes. Every queue is bounded. A client that hits a limit gets an error and may \
         retry.";

    // The raw form of the table, as serde reads and writes it.
    struct LimitsShape;

    /// Timeouts, rate limits and queue sizes.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct LimitsSection {
        /// Maximum gRPC message size, in bytes.
        pub message_bytes: usize {
            Integer(65_536, 67_108_864), Value("4194304"),
            "Maximum gRPC message size in bytes. 4 MiB matches the usual default of gRPC clients in all languages.",
        }
        /// Call timeout, unless the client sets an earlier deadline.
        pub call: Duration as call_ms in Millis {
            Integer(10, 600_000), Value("10000"),
            "Call timeout in milliseconds, if the client set no deadline or a later one. 10 s covers several leader \
             failovers.",
        }
        /// Timeout of a call-up, in port time.
        pub call_up: Duration as call_up_ms in Millis {
            Integer(60_000, 7_200_000), Value("300000"),
            "Time for a truck to reach its lane after a call-up, in milliseconds of the port's clock. The lane then \
             calls another, and the container is called again after 5 minutes, doubling up to 320. It keeps its waiting \
             time three times. Behind an occupied lane, or while trucks come late, a call-up lasts up to six times as \
             long.",
        }
        /// Idle timeout of streams.
        pub stream_idle: Duration as stream_idle_ms in Millis {
            Integer(100, TIMER_MAX_MS), Value("30000"),
            "Idle timeout of streams in milliseconds. Disconnects a client that stops reading events or raw readings, \
             and a device whose lane stops accepting its messages. A silent device is always disconnected after 5 s.",
        }
        /// Maximum number of commands in flight.
        pub proposals: usize {
            Integer(1, QUEUE_MAX), Value("16384"),
            "Maximum number of commands in flight; a command counts once more for each 4 KiB of its size. Beyond it, \
             unary calls are told to retry and streams get backpressure. The default lets a stream of batches keep the \
             log busy while it waits for disks.",
        }
        /// Maximum number of queued messages per actor.
        pub mailbox: usize {
            Integer(1, QUEUE_MAX), Value("256"),
            "Maximum number of queued messages per actor. The default exceeds the evidence steps of a whole pass \
             (240), so a full mailbox indicates a stuck actor.",
        }
        /// Maximum number of event streams on this node.
        pub watchers: usize {
            Integer(1, QUEUE_MAX), Value("256"),
            "Maximum number of event streams on this node. Each holds a position and a buffer; 256 consoles and \
             systems are enough for a large port.",
        }
        /// Maximum number of devices attached to this node.
        pub attached_devices: usize {
            Integer(1, QUEUE_MAX), Value("1024"),
            "Maximum number of devices attached to this node. The default allows 32 lanes of 32 devices on one node.",
        }
        /// Rate limit per authenticated identity.
        pub calls_per_second: u32 {
            Integer(10, 1_000_000), Value("500"),
            "Rate limit per client identity on this node, in calls per second; applies with mTLS. Stream messages \
             are not counted, and a denied call counts as many calls. The busiest port announces three containers a \
             second.",
        }
        /// Connection limit per authenticated identity.
        pub connections_each: usize {
            Integer(1, QUEUE_MAX), Value("128"),
            "Connection limit per client identity on this node; applies with mTLS. Most clients need one. An \
             address without a certificate may have eight times as many, because browsers share addresses.",
        }
        /// Number of reads by one identity within ten minutes that raises a security alarm.
        pub bulk_reads: u32 {
            Integer(1, 1_000_000), Value("500"),
            "Number of cases and raw readings that one person may read on this node within ten minutes before a \
             security alarm is raised; for a system, only raw readings count. No read is refused. A working officer \
             reads fewer than 100.",
        }
    }
}
