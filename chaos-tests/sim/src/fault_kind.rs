//! The table of fault kinds. Plans pick from it at random, and the `fault` module implements each kind.

macro_rules! kinds {
    ($($family:ident $family_name:literal { $($kind:ident $name:literal $description:literal)* })*) => {
        /// The part of the system that a fault affects. Each family has a module in `fault`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Family {
            $($family,)*
        }

        impl Family {
            /// Returns the name used in reports.
            pub(crate) fn name(self) -> &'static str {
                match self { $(Family::$family => $family_name,)* }
            }
        }

        /// A kind of fault.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Kind {
            $($(#[doc = $description] $kind,)*)*
        }

        impl Kind {
            /// Every kind.
            pub(crate) const ALL: &[Kind] = &[$($(Kind::$kind,)*)*];

            /// Returns the name used in plans and tables.
            pub(crate) fn name(self) -> &'static str {
                match self { $($(Kind::$kind => $name,)*)* }
            }

            /// Returns a one-line description.
            pub(crate) fn description(self) -> &'static str {
                match self { $($(Kind::$kind => $description,)*)* }
            }

            pub(crate) fn family(self) -> Family {
                match self { $($(Kind::$kind => Family::$family,)*)* }
            }
        }
    };
}

kinds! {
    Process "process" {
        KillLeader "kill-leader" "kill -9 of the leader"
        KillFollower "kill-follower" "kill -9 of a follower"
        KillMajority "kill-majority" "kill -9 of a majority at once"
        KillAll "kill-all" "kill -9 of every node at once"
        PowerLeader "power-leader" "the leader loses power and its unsynced writes"
        PowerFollower "power-follower" "a follower loses power"
        PowerMajority "power-majority" "a majority loses power at once"
        PowerAll "power-all" "every node loses power at once"
        RestartStorm "restart-storm" "a node is killed repeatedly, faster than it can start"
        LongAbsence "long-absence" "a node stays offline long enough to be declared down"
        RestartInOrder "restart-in-order" "a node restarts gracefully"
        RollingRestart "rolling-restart" "all nodes restart gracefully, one at a time"
        DiesAtWrite "dies-at-write" "the power fails between two calls to the disk"
        DiesWhileStarting "dies-while-starting" "the power fails again while a node starts"
    }
    Network "network" {
        CutLeader "cut-leader" "the leader is isolated from the other nodes"
        CutFollower "cut-follower" "a follower is isolated from the other nodes"
        Split "split" "the nodes are partitioned into two groups"
        CutAll "cut-all" "all nodes are isolated from each other"
        Ring "ring" "each node reaches its neighbours only"
        DeafLeader "deaf-leader" "the leader can send but not receive"
        MuteLeader "mute-leader" "the leader can receive but not send"
        DeafFollower "deaf-follower" "a follower can send but not receive"
        Flapping "flapping" "a link breaks and comes back several times a second"
        Held "held" "a node's messages are held back, then delivered in a burst"
        SlowLinks "slow-links" "messages between all nodes take a tenth of a second and more"
        SlowNode "slow-node" "messages to and from one node take up to half a second"
        LowBandwidth "low-bandwidth" "the links between one node and the others carry 0.25 to 2 Mbit/s"
        Loss "loss" "some messages are lost, which breaks their connections"
        ClientsCut "clients-cut" "clients and devices cannot reach a node"
        AllClientsCut "all-clients-cut" "clients and devices cannot reach any node"
    }
    Disk "disk" {
        WriteFails "write-fails" "a write to the disk fails"
        SyncFails "sync-fails" "every sync of the disk fails"
        SyncFailsOnce "sync-fails-once" "a single sync fails, and a retry would succeed"
        FolderSyncFails "folder-sync-fails" "a directory sync fails"
        ReadFails "read-fails" "a read of the disk fails"
        DiskFull "disk-full" "the disk is full"
        SlowDisk "slow-disk" "syncs take up to a third of a second"
        StalledDisk "stalled-disk" "a sync takes seconds"
        IndexLost "index-lost" "the index store is missing at the next start"
        Leftovers "leftovers" "half-written files are found at the next start"
        LogDamaged "log-damaged" "the Raft log has a flipped bit, and the node has to be replaced"
        StoreLost "store-lost" "the personal data store is gone at the next start"
        SnapshotDamaged "snapshot-damaged" "the newest snapshot has a flipped bit"
    }
    Clock "clock" {
        ClockAhead "clock-ahead" "a node's clock jumps an hour ahead"
        ClockBehind "clock-behind" "a node's clock jumps an hour back"
        ClockSteps "clock-steps" "a node's clock jumps back and forth by seconds"
        ClockDrifts "clock-drifts" "a node's clock runs 10% fast"
        LeaderClock "leader-clock" "the leader's clock jumps by seconds or minutes"
    }
    Membership "membership" {
        Replace "replace" "a node is permanently lost and replaced by a new one"
        RemoveLeader "remove-leader" "the leader is removed, and a new node joins"
        Join "join" "a node joins"
        TwoOperators "two-operators" "two operators remove two nodes at once, and two join"
        Wiped "wiped" "a node comes back under its id with an empty disk"
        FoundedTwice "founded-twice" "an operator tries to bootstrap the cluster again"
        HandOver "hand-over" "leadership is transferred repeatedly"
        Drain "drain" "a node is drained and undrained"
        ForcedSnapshot "forced-snapshot" "all nodes take a snapshot now"
    }
}
