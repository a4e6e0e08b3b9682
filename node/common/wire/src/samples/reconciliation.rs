//! Sample events for deliveries, standing permits, reports and withdrawals.

use portcullis_domain::event::Event;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::visit::Cause;

use super::{SECRET, announcement, equipment};

/// Returns the sample events. Only the first is encoded identically for every audience.
pub(crate) fn reconciliation_events() -> Vec<Event> {
    let (inspection, terminal) = (InspectionNo(9), || announcement().terminal);
    let cause = || Cause::List("ofac".parse().unwrap());
    let report = Report {
        kind: ReportKind::GateOut,
        terminal: terminal(),
        content: announcement().manifest.sealed(),
        remark: SECRET.to_owned(),
    };
    let reported = |repeats_selection| Event::Reported {
        inspection: Some(inspection),
        equipment: equipment(),
        report: report.clone().into(),
        selects_again: repeats_selection,
    };
    let removed = |stage| Event::CauseRemoved {
        inspection,
        equipment: equipment(),
        cause: cause(),
        controls: None,
        stage,
    };
    vec![
        Event::DeliveryConfirmed {
            terminal: terminal(),
            log_size: Some(3),
        },
        Event::StandingPermitSet {
            from: terminal(),
            to: "T2".parse().unwrap(),
            within_ms: Some(60_000),
            reason: SECRET.to_owned(),
        },
        reported(false),
        reported(true),
        Event::WithdrawalRequested {
            cause: cause(),
            reason: SECRET.to_owned(),
            ends: Timestamp(9_000),
        },
        Event::CauseWithdrawn {
            cause: cause(),
            first: "person/ben".parse().unwrap(),
            reason: SECRET.to_owned(),
        },
        removed(None),
        removed(Some(Stage::Released)),
    ]
}
