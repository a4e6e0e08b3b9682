//! The leader's record of which member runs each service. It lives in memory, for one Raft term.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_proto::v1 as pb;
use tokio::time::Instant;

/// A holder may act for this long after it sent its claim. Long enough to renew the lease across an election.
pub(super) const LEASE_VALIDITY: Duration = Duration::from_secs(12);
/// A lease passes on after this long. The excess over [`LEASE_VALIDITY`] lets a write that has begun finish.
const TAKEOVER_DELAY: Duration = Duration::from_secs(15);
/// Claims arrive every two seconds. A claimant that is silent for this long is not handed a service.
const CLAIMANT_TTL: Duration = Duration::from_secs(6);

pub(super) struct LeaseTable {
    pub(super) term: u64,
    /// Until then, a lease that an earlier leader granted may still be in use.
    former_leases_end_at: Instant,
    services: BTreeMap<i32, ServiceLease>,
}

#[derive(Default)]
struct ServiceLease {
    holder: Option<Holder>,
    /// By member. Includes the holder.
    claimants: BTreeMap<u64, Claimant>,
}

struct Holder {
    member: u64,
    tenure: u64,
    renewed_at: Instant,
}

struct Claimant {
    reachable_folders: u32,
    seen_at: Instant,
}

impl ServiceLease {
    fn expire(&mut self, now: Instant) {
        self.holder.take_if(|holder| now >= holder.renewed_at + TAKEOVER_DELAY);
        self.claimants
            .retain(|_, claimant| now < claimant.seen_at + CLAIMANT_TTL);
    }
}

impl LeaseTable {
    pub(super) fn new(term: u64, now: Instant) -> Self {
        Self {
            term,
            former_leases_end_at: now + TAKEOVER_DELAY,
            services: BTreeMap::new(),
        }
    }

    /// Records a claim or a release, and returns whether the lease is granted.
    ///
    /// A holder that is refused keeps the lease until it releases it or the lease expires, because it may not have
    /// received the refusal.
    pub(super) fn claim(&mut self, claim: &pb::ClaimLeaseRequest, has_other_members: bool, now: Instant) -> bool {
        let (member, tenure, reachable_folders) = (claim.member, claim.tenure, claim.reachable_folders);
        let lease = self.services.entry(claim.service).or_default();
        lease.expire(now);
        if claim.release {
            lease
                .holder
                .take_if(|holder| (holder.member, holder.tenure) == (member, tenure));
            lease.claimants.remove(&member);
            return false;
        }
        let claimant = Claimant {
            reachable_folders,
            seen_at: now,
        };
        lease.claimants.insert(member, claimant);
        let is_free = lease.holder.as_ref().is_none_or(|holder| holder.member == member);
        let excludes_former_leases = claim.holding || !has_other_members || now >= self.former_leases_end_at;
        let reaches_most = lease
            .claimants
            .values()
            .all(|other| other.reachable_folders <= reachable_folders);
        let is_granted = is_free && excludes_former_leases && reaches_most;
        if is_granted {
            lease.holder = Some(Holder {
                member,
                tenure,
                renewed_at: now,
            });
        }
        is_granted
    }

    /// Returns the services that were claimed in this term.
    pub(super) fn list(&mut self, now: Instant) -> Vec<pb::ServiceLease> {
        let mut leases = Vec::new();
        for (service, lease) in &mut self.services {
            lease.expire(now);
            let claimants = lease.claimants.iter().map(|(member, claimant)| pb::LeaseClaimant {
                member: *member,
                reachable_folders: claimant.reachable_folders,
            });
            leases.push(pb::ServiceLease {
                service: *service,
                holder: lease.holder.as_ref().map(|holder| holder.member),
                claimants: claimants.collect(),
            });
        }
        leases
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table of a leader that has other members. Times are seconds since its first request.
    struct Leader(LeaseTable, Instant);

    impl Leader {
        fn new() -> Self {
            let start = Instant::now();
            Self(LeaseTable::new(1, start), start)
        }

        fn grants(&mut self, at_s: u64, claim: pb::ClaimLeaseRequest) -> bool {
            self.0.claim(&claim, true, self.1 + Duration::from_secs(at_s))
        }
    }

    fn claim(member: u64, reachable_folders: u32) -> pb::ClaimLeaseRequest {
        pb::ClaimLeaseRequest {
            service: pb::LeasedService::Worker.into(),
            member,
            reachable_folders,
            ..Default::default()
        }
    }

    fn renewal(member: u64, reachable_folders: u32) -> pb::ClaimLeaseRequest {
        pb::ClaimLeaseRequest {
            holding: true,
            ..claim(member, reachable_folders)
        }
    }

    fn release(member: u64, tenure: u64) -> pb::ClaimLeaseRequest {
        pb::ClaimLeaseRequest {
            release: true,
            tenure,
            ..claim(member, 0)
        }
    }

    #[test]
    fn a_new_leader_confirms_a_holder_at_once_and_otherwise_waits_out_a_lease() {
        let mut leader = Leader::new();
        assert!(!leader.grants(0, claim(2, 1)) && leader.grants(1, renewal(1, 1)));
        assert!(!leader.grants(2, claim(1, 1)), "its lease had lapsed");
        let mut leader = Leader::new();
        assert!(!leader.grants(14, claim(2, 1)) && leader.grants(15, claim(2, 1)));
    }

    #[test]
    fn the_only_member_starts_at_once_even_without_its_folders() {
        let Leader(mut table, start) = Leader::new();
        assert!(table.claim(&claim(1, 0), false, start));
    }

    #[test]
    fn a_silent_holder_is_replaced_only_after_its_lease_has_ended() {
        let mut leader = Leader::new();
        assert!(leader.grants(20, claim(1, 1)) && leader.grants(22, renewal(1, 1)));
        assert!(!leader.grants(22 + LEASE_VALIDITY.as_secs(), claim(2, 1)));
        assert!(leader.grants(37, claim(2, 0)));
        assert!(!leader.grants(38, renewal(1, 0)));
        let listed = leader.0.list(leader.1 + Duration::from_secs(38));
        assert_eq!((listed[0].holder, listed[0].claimants.len()), (Some(2), 2));
    }

    #[test]
    fn a_holder_hands_over_to_a_member_that_reaches_more_folders_once_it_has_stopped() {
        let mut leader = Leader::new();
        assert!(leader.grants(20, claim(1, 0)) && !leader.grants(21, claim(2, 0)));
        assert!(leader.grants(22, renewal(1, 0)), "nobody reaches more");
        assert!(!leader.grants(23, claim(2, 1)) && !leader.grants(24, renewal(1, 0)));
        assert!(!leader.grants(25, claim(2, 1)), "the holder may still be writing");
        leader.grants(25, release(1, 0));
        assert!(!leader.grants(26, claim(1, 0)) && leader.grants(27, claim(2, 1)));
    }

    #[test]
    fn a_silent_claimant_displaces_nobody() {
        let mut leader = Leader::new();
        assert!(leader.grants(20, claim(1, 0)) && !leader.grants(21, claim(2, 1)));
        assert!(leader.grants(27, renewal(1, 0)));
    }

    #[test]
    fn only_the_current_tenure_can_be_released() {
        let mut leader = Leader::new();
        assert!(leader.grants(20, claim(1, 1)));
        leader.grants(21, release(1, 7));
        leader.grants(21, release(3, 0));
        assert!(!leader.grants(22, claim(2, 1)));
    }

    #[test]
    fn each_service_has_its_own_lease() {
        let mut leader = Leader::new();
        let gateway = pb::ClaimLeaseRequest {
            service: pb::LeasedService::EdiGateway.into(),
            ..claim(2, 1)
        };
        assert!(leader.grants(20, claim(1, 1)) && leader.grants(20, gateway));
    }
}
