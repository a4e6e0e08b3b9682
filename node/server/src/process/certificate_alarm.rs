//! Raises an alarm before a certificate expires. Each node watches its own certificates, its CA's, and those that its
//! clients present.

use std::time::{Duration, SystemTime};

use portcullis_consensus::Consensus;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_identity::{Identity, Validity};
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use crate::alarms;

const MAX_NOTICE: Duration = Duration::from_secs(30 * 24 * 3600);
/// `setup` and cert-manager renew a certificate when a third of its lifetime is left. The alarm starts slightly later,
/// so that a renewal that works raises none.
const NOTICE_SHARE_OF_LIFETIME: f64 = 0.32;
/// An alarm's detail retains a limited number of causes, and one that it has dropped would be raised again.
const MAX_CAUSES: usize = 5;

/// A certificate's holder, and its validity.
type Certificate = (String, Validity);

#[allow(
    clippy::disallowed_methods,
    reason = "TLS checks certificates against the system clock"
)]
pub(super) async fn watch(identity: Identity, node: NodeId, consensus: Consensus, stop: CancellationToken) {
    let change =
        move |ledger: &Ledger| alarm_change(ledger, node, &expiring(certificates(&identity), SystemTime::now()));
    alarms::watch_own(consensus, stop, change).await;
}

fn certificates(identity: &Identity) -> Vec<Certificate> {
    let mut certificates = vec![(identity.name().to_string(), identity.validity())];
    certificates.extend(
        identity
            .web_validity()
            .map(|web| ("tls.web_certificate".to_owned(), web)),
    );
    // The other nodes raise their own alarms.
    let clients = identity.client_validities().into_iter();
    let clients = clients.filter(|(name, _)| name.node().is_none());
    certificates.extend(clients.map(|(name, validity)| (name.to_string(), validity)));
    certificates
}

/// Returns the certificates whose renewal is overdue, earliest expiry first.
fn expiring(mut certificates: Vec<Certificate>, now: SystemTime) -> Vec<Certificate> {
    certificates.retain(|(_, validity)| {
        let lifetime = validity.ends.duration_since(validity.starts).unwrap_or_default();
        now + MAX_NOTICE.min(lifetime.mul_f64(NOTICE_SHARE_OF_LIFETIME)) >= validity.ends
    });
    certificates.sort_by_key(|(_, validity)| validity.ends);
    certificates.truncate(MAX_CAUSES);
    certificates
}

fn alarm_change(ledger: &Ledger, node: NodeId, expiring: &[Certificate]) -> Option<ClusterCommand> {
    let alarm = AlarmKey::Certificate(node);
    if expiring.is_empty() {
        let is_raised = ledger.alarms().is_raised(&alarm);
        return is_raised.then_some(ClusterCommand::ClearAlarm { alarm });
    }
    if ledger.alarms().is_full() {
        return None;
    }
    let mut causes = expiring.iter().map(|(holder, validity)| {
        let ends = jiff::Timestamp::try_from(validity.ends).unwrap_or(jiff::Timestamp::MAX);
        let date = ends.strftime("%F").to_string();
        match &validity.authority {
            Some(authority) => detail!("authority-expires", authority, date),
            None => detail!("certificate-expires", holder, date),
        }
    });
    let cause = causes.find(|cause| ledger.is_new_alarm_cause(&alarm, cause))?;
    // The causes of renewed certificates accumulate. Start again before they leave no room for the current ones.
    let is_crowded = ledger
        .alarms()
        .get(&alarm)
        .is_some_and(|known| known.returned_at.is_none() && known.causes().len() >= 2 * MAX_CAUSES);
    Some(match is_crowded {
        true => ClusterCommand::ClearAlarm { alarm },
        false => ClusterCommand::raise_alarm(alarm, cause),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_reported(lifetime_h: u64, left_h: u64) -> bool {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let validity = Validity {
            starts: SystemTime::UNIX_EPOCH,
            ends: SystemTime::UNIX_EPOCH + hours(lifetime_h),
            authority: None,
        };
        let now = validity.ends - hours(left_h);
        !expiring(vec![("node/2".to_owned(), validity)], now).is_empty()
    }

    #[test]
    fn a_certificate_is_reported_in_its_last_30_days() {
        assert!(!is_reported(360 * 24, 31 * 24));
        assert!(is_reported(360 * 24, 30 * 24));
        assert!(is_reported(360 * 24, 0));
    }

    #[test]
    fn a_certificate_is_not_reported_before_its_renewal_is_overdue() {
        assert!(!is_reported(90 * 24, 29 * 24));
        assert!(is_reported(90 * 24, 28 * 24));
        assert!(!is_reported(24, 8));
        assert!(is_reported(24, 7));
    }
}
