//! The table of fault kinds. A plan draws from it, and `fault` injects each kind.

macro_rules! kinds {
    ($($family:ident $family_name:literal { $($kind:ident $name:literal $what:literal)* })*) => {
        /// The part of the system that a fault affects. Each family has a module in `fault`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Family {
            $($family,)*
        }

        impl Family {
            /// The name in reports.
            pub(crate) fn name(self) -> &'static str {
                match self { $(Family::$family => $family_name,)* }
            }
        }

        /// A kind of fault.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Kind {
            $($(#[doc = $what] $kind,)*)*
        }

        impl Kind {
            /// Every kind.
            pub(crate) const ALL: &[Kind] = &[$($(Kind::$kind,)*)*];

            /// The word in plans and tables.
            pub(crate) fn name(self) -> &'static str {
                match self { $($(Kind::$kind => $name,)*)* }
            }

            /// What happens.
            pub(crate) fn what(self) -> &'static str {
                match self { $($(Kind::$kind => $what,)*)* }
            }

            /// The family that it belongs to.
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
        PowerLeader "power-leader" "the leader loses its power, and what its disk had not synced"
        PowerFollower "power-follower" "a follower loses its power"
        PowerMajority "power-majority" "a majority loses its power at once"
        PowerAll "power-all" "every node loses its power at once"
        RestartStorm "restart-storm" "a node is killed over and over, sooner than it starts"
        LongAbsence "long-absence" "a node stays away for longer than the cluster waits for it"
        RestartInOrder "restart-in-order" "a node is asked to stop, and starts again"
        RollingRestart "rolling-restart" "all nodes are asked to stop and start again, one after the other"
        DiesAtWrite "dies-at-write" "the power fails between two calls to the disk"
        DiesWhileStarting "dies-while-starting" "the power fails again while a node starts"
    }
    Network "network" {
        CutLeader "cut-leader" "nobody reaches the leader"
        CutFollower "cut-follower" "nobody reaches a follower"
        Split "split" "the nodes fall into two parts"
        CutAll "cut-all" "no node reaches another"
        Ring "ring" "each node reaches its neighbours only"
        DeafLeader "deaf-leader" "the leader is heard and hears nobody"
        MuteLeader "mute-leader" "the leader hears and is not heard"
        DeafFollower "deaf-follower" "a follower is heard and hears nobody"
        Flapping "flapping" "a link breaks and comes back several times a second"
        Held "held" "messages of a node are held back, and come all at once"
        SlowLinks "slow-links" "messages between all nodes take a tenth of a second and more"
        SlowNode "slow-node" "messages to and from one node take up to half a second"
        LowBandwidth "low-bandwidth" "the links between one node and the others carry 0.25 to 2 Mbit/s"
        Loss "loss" "some messages are lost, and with them their connections"
        ClientsCut "clients-cut" "clients and devices do not reach a node"
        AllClientsCut "all-clients-cut" "clients and devices reach no node"
    }
    Disk "disk" {
        WriteFails "write-fails" "a write to the disk fails"
        SyncFails "sync-fails" "every sync of the disk fails"
        SyncFailsOnce "sync-fails-once" "one sync fails, the next one would not"
        FolderSyncFails "folder-sync-fails" "a sync of a folder fails"
        ReadFails "read-fails" "a read of the disk fails"
        DiskFull "disk-full" "the disk is full"
        SlowDisk "slow-disk" "syncs take up to a third of a second"
        StalledDisk "stalled-disk" "a sync takes seconds"
        IndexLost "index-lost" "the store of indexes is gone at the next start"
        Leftovers "leftovers" "half-written files are found at the next start"
        LogDamaged "log-damaged" "the Raft log has a flipped bit, and the node has to be replaced"
        StoreLost "store-lost" "the personal data store is gone at the next start"
        SnapshotDamaged "snapshot-damaged" "the newest snapshot has a flipped bit"
    }
    Clock "clock" {
        ClockAhead "clock-ahead" "a node's clock jumps an hour ahead"
        ClockBehind "clock-behind" "a node's clock jumps an hour back"
        ClockSteps "clock-steps" "a node's clock jumps to and fro by seconds"
        ClockDrifts "clock-drifts" "a node's clock runs a tenth too fast"
        LeaderClock "leader-clock" "the leader's clock jumps by seconds or minutes"
    }
    Membership "membership" {
        Replace "replace" "a node is lost for good and replaced by a new one"
        RemoveLeader "remove-leader" "the leader is removed, and a new node joins"
        Join "join" "a node joins"
        TwoOperators "two-operators" "two operators remove two nodes at once, and two join"
        Wiped "wiped" "a node comes back under its id with an empty disk"
        FoundedTwice "founded-twice" "somebody founds the cluster again"
        HandOver "hand-over" "leadership is handed to and fro"
        Drain "drain" "a node is drained and put back"
        ForcedSnapshot "forced-snapshot" "all nodes take a snapshot now"
    }
}
