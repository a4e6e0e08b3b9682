//! After a restore or failover, reports the containers that the former cluster had stopped to the new cluster.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use portcullis_command::failure::{Exit, Failure};
use portcullis_command::output::remark;
use portcullis_proto::v1;
use serde_json::json;

use super::outbox::Outbox;
use super::partners::Scope;
use super::stops::Kind;
use super::{Gateway, context};
use crate::fence::Site;

/// Matches the API's limit.
const CONTAINERS_MAX: usize = 1_000;
/// The number of container numbers that fit in the text of a recovery entry.
const NAMED_MAX: usize = 8;

/// Tracks this process's reports to the current cluster.
#[derive(Default)]
pub(super) struct Reporter {
    cluster: String,
    /// Terminals whose reporting is finished.
    finished: BTreeSet<String>,
    /// `(partner, container)` pairs that the cluster rejected. They are not retried, since that could raise a security
    /// alarm.
    rejected: BTreeSet<(String, String)>,
}

/// Sends a report. Returns `Ok(Some(reason))` for a permanent rejection, and an error for a retryable failure.
pub(super) async fn send(site: &Site, request: v1::ReportStoppedRequest) -> Result<Option<String>, Failure> {
    let context = context("recovery");
    let request = v1::ReportStoppedRequest { context, ..request };
    match site.cluster.ask_if_supported(&request).await {
        Ok(Some(_)) => Ok(None),
        Ok(None) => Ok(Some("its nodes are older than 0.5.0".to_owned())),
        Err(failure) if failure.exit == Exit::Unreachable || failure.reason.as_deref() == Some("OVERLOADED") => {
            Err(failure)
        }
        Err(failure) => Ok(Some(failure.what)),
    }
}

impl Reporter {
    /// Reports all stops except scan selections, and then unblocks inbox processing.
    pub(super) async fn report_all(
        &mut self,
        gateway: &Gateway<'_>,
        site: &Site,
        recovery: &v1::GetRecoveryResponse,
    ) -> Result<(), Failure> {
        if self.cluster != site.id {
            *self = Self {
                cluster: site.id.clone(),
                ..Self::default()
            };
        }
        // Maps each terminal to whether any of its records covers the former cluster.
        let (mut terminals, mut failed) = (BTreeMap::new(), BTreeSet::new());
        for outbox in &gateway.outboxes {
            let terminal = outbox.borrow().partner.terminal.clone();
            // One partner's full disk must not block the others. The status sync reports this failure later.
            if outbox.borrow_mut().follow(recovery).is_err() {
                failed.insert(terminal);
                continue;
            }
            self.report(gateway, site, outbox, |_, kind| kind > Kind::Scan).await?;
            let outbox = outbox.borrow();
            if outbox.stops().unreported().any(|(_, kind)| kind > Kind::Scan) {
                failed.insert(terminal);
            } else if outbox.partner.statuses == Scope::Terminal {
                *terminals.entry(terminal).or_default() |= outbox.stops().knows_former;
            }
        }
        for (terminal, knows_former) in terminals {
            if recovery.frozen && !failed.contains(&terminal) && !self.finished.contains(&terminal) {
                finish(gateway, site, &terminal, knows_former).await?;
                self.finished.insert(terminal);
            }
        }
        gateway.reported_to.replace(site.id.clone());
        Ok(())
    }

    /// Reports a partner's unreported stops that match `is_due`. Returns whether the cluster accepted any.
    pub(super) async fn report(
        &mut self,
        gateway: &Gateway<'_>,
        site: &Site,
        outbox: &RefCell<Outbox>,
        is_due: impl Fn(&str, Kind) -> bool,
    ) -> Result<bool, Failure> {
        let partner = outbox.borrow().partner.clone();
        let key = |container: &str| (partner.name.clone(), container.to_owned());
        let stopped = |(container, kind): (&String, Kind)| {
            (is_due(container, kind) && !self.rejected.contains(&key(container))).then(|| v1::StoppedContainer {
                equipment_id: container.clone(),
                review_only: kind < Kind::Detained && !outbox.borrow().stops().is_examination(container),
            })
        };
        let due = Vec::from_iter(outbox.borrow().stops().unreported().filter_map(stopped));
        let mut taken = false;
        for chunk in due.chunks(CONTAINERS_MAX) {
            let request = v1::ReportStoppedRequest {
                terminal: partner.terminal.clone(),
                containers: chunk.to_vec(),
                more: true,
                ..Default::default()
            };
            let containers = Vec::from_iter(chunk.iter().map(|one| one.equipment_id.as_str()));
            let list = containers.join(", ");
            let (result, detail) = match send(site, request).await? {
                None => {
                    outbox.borrow_mut().mark_reported(&containers)?;
                    taken = true;
                    ("stops_reported", format!("the former cluster had stopped {list}"))
                }
                Some(why) => {
                    self.rejected.extend(containers.iter().map(|container| key(container)));
                    let detail = format!(
                        "the former cluster had stopped {list}, and this one rejects the report ({why}). Correct that \
                         and restart the gateway, or have officers place and lift a hold on each that may leave"
                    );
                    ("stops_kept", detail)
                }
            };
            gateway.report(&partner.name, "", result, &detail, json!({ "containers": containers }))?;
        }
        Ok(taken)
    }
}

/// Returns a single notice for all lost scan selections, or an empty string if there are none. Holding each container
/// would stop ordinary cargo.
fn lost_scans(gateway: &Gateway<'_>, terminal: &str) -> String {
    let mut containers = BTreeSet::new();
    let outboxes = gateway.outboxes.iter().map(RefCell::borrow);
    for outbox in outboxes.filter(|outbox| outbox.partner.terminal == terminal) {
        containers.extend(outbox.stops().unreported().map(|(container, _)| container.clone()));
    }
    match containers.len() {
        0 => String::new(),
        count => format!(
            "Selections for a scan at {terminal} may be lost ({count}, including {}). Keep the gateway running: it \
             reports each container that would be released unscanned.",
            Vec::from_iter(containers.into_iter().take(NAMED_MAX)).join(", ")
        ),
    }
}

/// Marks a terminal's report as complete. Only warns if the state directory is new, because an empty report would
/// mislead officers.
async fn finish(gateway: &Gateway<'_>, site: &Site, terminal: &str, knows_former: bool) -> Result<(), Failure> {
    let request = v1::ReportStoppedRequest {
        terminal: terminal.to_owned(),
        lost: lost_scans(gateway, terminal),
        ..Default::default()
    };
    let problem = match knows_former {
        true => send(site, request).await?,
        false => Some("the state directory has no record from before the restore".to_owned()),
    };
    remark(match problem {
        None => format!("The cluster is frozen: {terminal} gets no release until two officers confirm the recovery."),
        Some(why) => format!(
            "The cluster is frozen, and the stops at {terminal} cannot be reported: {why}. Correct that and restart \
             the gateway, or have an officer enter the terminal's own list with `portcullis recovery report`."
        ),
    });
    Ok(())
}
