//! Determines which changes a restore may have lost: those found in a newer backup, and any in the period that no
//! backup covers.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use portcullis_consensus::{HistoryReader, StdDisk};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{ClusterId, InspectionNo};
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::recovery::Lost;
use portcullis_domain::sealed_reason;
use portcullis_domain::webhook::WebhookChange;
use portcullis_ledger::Ledger;
use portcullis_server::backup::store::Store;
use portcullis_server::losses;
use serde::Serialize;

use crate::cli::officers::recovery::scan_recovery_steps;
use crate::cli::operators::backup::create_work_dir;
use crate::failure::sanitize_text;
use crate::layout::Layout;
use crate::ownership::Owner;
use crate::time::format_date_time;

/// The changes that a restore has undone. Serialized as the `undone` object of the JSON output.
#[derive(Debug, Default, Serialize)]
pub(super) struct UndoneChanges {
    /// Log time of the restored state.
    restored_until_ms: u64,
    /// Log time after which no backup has any data.
    unknown_after_ms: u64,
    /// The backup that `changes` and `containers` come from.
    newer_backup: Option<String>,
    /// The error that prevented a full comparison with newer backups.
    comparison_error: Option<String>,
    /// Lost changes, in log order.
    changes: Vec<Change>,
    containers: Vec<StoppedContainer>,
    suspended_webhooks: Vec<String>,
    /// Losses for officers to review in the new cluster.
    #[serde(skip)]
    lost: Vec<Lost>,
    /// The operator's next steps for scanners and image verdicts.
    #[serde(skip)]
    scan_steps: Vec<String>,
}

/// An entry of the former cluster's log that the new cluster lacks.
#[derive(Debug, Serialize)]
struct Change {
    entry: u64,
    at_ms: u64,
    kind: &'static str,
    detail: String,
}

/// A container that is stopped in the newer backup, but unknown or at a different stage in the restored state.
#[derive(Debug, Serialize)]
struct StoppedContainer {
    equipment_id: String,
    stage: &'static str,
    restored_stage: Option<&'static str>,
}

impl UndoneChanges {
    /// Compares a data directory restored from `former_cluster` with the backups in `store`, and saves the losses in
    /// that directory for the new cluster. Downloads go to `scratch`.
    ///
    /// An unreadable newer backup is reported but is not an error, since it may be the reason for restoring an older
    /// backup.
    pub(super) async fn find_and_store(
        data_dir: &Path,
        former_cluster: ClusterId,
        store: Option<&Store>,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let restored = HistoryReader::open(Arc::new(StdDisk), data_dir).with_context(|| {
            format!(
                "{} was written, but cannot be read back; check the disk",
                data_dir.display()
            )
        })?;
        let ledger = restored.ledger();
        let mut undone = Self {
            restored_until_ms: ledger.now().0,
            unknown_after_ms: ledger.now().0,
            suspended_webhooks: ledger.webhooks().iter().map(|(name, _)| name.to_string()).collect(),
            scan_steps: scan_recovery_steps(ledger),
            ..Self::default()
        };
        if let Some(store) = store {
            let compared = undone
                .compare_with_newer_backup(&restored, former_cluster, store, scratch)
                .await;
            undone.comparison_error = compared.err().map(|error| format!("{error:#}"));
        }
        let mut lost = std::mem::take(&mut undone.lost);
        let errors = undone.comparison_error.iter();
        lost.extend(errors.map(|reason| Lost::change(format!("a newer backup could not be compared: {reason}"))));
        losses::store(data_dir, lost)
            .with_context(|| format!("storing the list of losses in {}", data_dir.display()))?;
        Owner::for_path(data_dir)
            .map(|owner| owner.chown_root_files(&data_dir.join("meta")))
            .transpose()?;
        Ok(undone)
    }

    async fn compare_with_newer_backup(
        &mut self,
        restored: &HistoryReader,
        former_cluster: ClusterId,
        store: &Store,
        scratch: &Path,
    ) -> anyhow::Result<()> {
        let work_dir = create_work_dir(scratch)?;
        let Some((id, newer)) = store
            .download_log_after(former_cluster, restored, work_dir.path())
            .await?
        else {
            return Ok(());
        };
        self.newer_backup = Some(id);
        self.lost = lost_holds(restored.ledger(), newer.ledger());
        for (case, restored_stage) in lost_stops(restored.ledger(), newer.ledger()) {
            self.lost.extend(match case.stage {
                Stage::Held | Stage::Seized => Some(Lost::hold(case.equipment.clone())),
                _ if case.targeting.hold.is_some() => Some(Lost::hold(case.equipment.clone())),
                // The only blocker is a hold that `lost_holds` already lists. Add no second entry, because lifting that
                // hold must be enough to release the container.
                _ if newer.ledger().release_blockers(case) == [Blocker::Stop] => None,
                // `Lost::Review` would wrongly suggest that the container was only waiting for an analyst.
                _ if !case.image_reviews.is_empty() && !case.awaits_only_analyst() => {
                    Some(Lost::hold(case.equipment.clone()))
                }
                _ => Some(Lost::Review(case.equipment.clone())),
            });
            self.containers.push(StoppedContainer {
                equipment_id: case.equipment.to_string(),
                stage: case.stage.as_str(),
                restored_stage: restored_stage.map(Stage::as_str),
            });
        }
        for leaf in newer.leaves(restored.head().0) {
            let (entry, bytes) = leaf?;
            let leaf: Leaf = from_bytes(&bytes).with_context(|| format!("decoding entry {entry}"))?;
            let Some(detail) = describe_critical_event(&leaf.event) else {
                continue;
            };
            // `lost_holds` already lists the holds that were still in force.
            if !matches!(leaf.event, Event::HoldPlaced { .. } | Event::StopPlaced { .. }) {
                self.lost
                    .push(Lost::change(format!("{}: {detail}", format_date_time(leaf.at.0))));
            }
            self.changes.push(Change {
                entry,
                at_ms: leaf.at.0,
                kind: leaf.event.kind(),
                detail,
            });
        }
        self.unknown_after_ms = newer.ledger().now().0;
        Ok(())
    }

    /// Returns the operator's steps for redoing the lost changes.
    pub(super) fn recovery_steps(&self) -> Vec<String> {
        let mut steps = Vec::new();
        if let Some(reason) = &self.comparison_error {
            steps.push(format!(
                "Newer backups could not be checked for undone changes: {reason}."
            ));
        }
        let since = format_date_time(self.unknown_after_ms);
        steps.push(format!(
            "Releases are frozen. Holds, referrals and seizures after {since} are lost. EDI gateways report the containers that \
             they had stopped; add those that customs and other agencies know of: `portcullis recovery report`."
        ));
        steps.extend_from_slice(&self.scan_steps);
        steps.push("List what may be lost with `portcullis recovery show`, and place the holds with `portcullis recovery hold`.".to_owned());
        steps.push(format!(
            "Repeat every `portcullis privacy erase`, legal hold, rule, watch-list import and webhook change after {since}."
        ));
        steps.extend(self.suspended_webhooks.iter().map(|name| {
            format!(
                "Webhook {name} is suspended. Resume it at once, so that its receiver learns of the freeze: `portcullis webhook replay {name}`."
            )
        }));
        steps.push("Two officers end the freeze: `portcullis recovery confirm --reason REASON`.".to_owned());
        steps
    }

    /// Renders the changes known to be lost, or returns `None` if there are none.
    pub(super) fn render(&self, layout: Layout) -> Option<String> {
        let containers = self.containers.iter().map(|item| {
            let restored = match item.restored_stage {
                Some("released") => "released, but frozen",
                stage => stage.unwrap_or("unknown"),
            };
            format!("{} was {}, and is now {restored}", item.equipment_id, item.stage)
        });
        let changes = self
            .changes
            .iter()
            .map(|item| format!("{}: {}", format_date_time(item.at_ms), item.detail));
        let lines: Vec<String> = containers.chain(changes).map(|line| sanitize_text(&line)).collect();
        let title = format!("Undone, according to backup {}", self.newer_backup.as_ref()?);
        (!lines.is_empty()).then(|| layout.section(&title, |layout| layout.bullets(&lines)))
    }
}

/// Returns the inspections that are stopped in the newer backup in a way that the restored state lacks, each with its
/// restored stage. This compares stages and unmet release conditions, so it also finds automatic stops, such as
/// conclusions and watch-list hits.
fn lost_stops<'a>(restored: &Ledger, newer: &'a Ledger) -> Vec<(&'a Inspection, Option<Stage>)> {
    let changed = newer.inspections_from(InspectionNo(0)).filter_map(|case| {
        let restored_stage = restored
            .open_inspection(&case.equipment)
            .map(|restored_case| restored_case.stage);
        let stopped = matches!(case.stage, Stage::UnderReview | Stage::Held | Stage::Seized);
        let has_new_blocker = || {
            let restored_blockers = restored
                .open_inspection(&case.equipment)
                .map(|item| restored.release_blockers(item))
                .unwrap_or_default();
            stopped
                && newer
                    .release_blockers(case)
                    .iter()
                    .any(|item| *item != Blocker::Decision && !restored_blockers.contains(item))
        };
        ((restored_stage != Some(case.stage) || has_new_blocker())
            && (stopped || restored_stage == Some(Stage::Released))
            && !case.is_exercise())
        .then_some((&**case, restored_stage))
    });
    changed.collect()
}

/// Returns the holds that are in force only in the newer backup, including holds on unannounced containers and bills.
fn lost_holds(restored: &Ledger, newer: &Ledger) -> Vec<Lost> {
    let holds = |ledger: &Ledger| {
        let customs = ledger
            .container_holds()
            .map(|(equipment, _)| Lost::hold(equipment.clone()));
        BTreeSet::from_iter(customs.chain(ledger.agency_holds().map(|record| Lost::Hold(record.stop.key.clone()))))
    };
    holds(newer).difference(&holds(restored)).cloned().collect()
}

/// Omits a sealed reason, like the note of a hold, because the description enters the new log for good.
fn with_reason(change: String, reason: &str) -> String {
    match sealed_reason::record_of(reason) {
        Some(_) => change,
        None => format!("{change}: {reason}"),
    }
}

/// Describes an event if losing it could release a container, expose or delete personal data, or misdirect webhook
/// deliveries.
fn describe_critical_event(event: &Event) -> Option<String> {
    Some(match event {
        Event::ScansOrdered { containers } => format!(
            "scan orders for {} containers, starting with {}",
            containers.len(),
            containers.first()?
        ),
        Event::HoldPlaced { equipment, .. } => format!("hold on {equipment}"),
        Event::RescanOrdered { equipment, reason, .. } => with_reason(format!("rescan of {equipment}"), reason),
        Event::Selected { equipment, reason, .. } if !reason.is_empty() => {
            with_reason(format!("referral of {equipment}"), reason)
        }
        Event::ImageRead { equipment, reading, .. } if reading.report.verdict != ImageVerdict::Clear => format!(
            "verdict on the image of {equipment}: {}",
            reading.report.verdict.as_str()
        ),
        Event::ScanWaiverRevoked { equipment, .. } => format!("revoked scan waiver of {equipment}"),
        Event::StopPlaced { key, .. } => key.to_string(),
        Event::Adjudicated { equipment, ruling, .. } | Event::Ruled { equipment, ruling, .. }
            if *ruling != Ruling::Release =>
        {
            format!("ruling to {} {equipment}", ruling.as_str())
        }
        Event::ExaminationRecorded {
            equipment, examination, ..
        } if !examination.finds.is_empty() => format!("find in {equipment}"),
        // An empty reason marks a retention expiry, which the new cluster repeats automatically.
        Event::PersonalDataErased { records, reason } if !reason.is_empty() => {
            format!("erasure (records: {}): {reason}", records.len())
        }
        Event::LegalHoldSet {
            inspection,
            held: true,
            reason,
        } => with_reason(format!("legal hold on inspection {}", inspection.0), reason),
        Event::PrivacyRetentionSet { reason, .. } => format!("retention of personal data changed: {reason}"),
        Event::RuleAdded { rule, .. } => format!("targeting rule {} added", rule.0),
        Event::ListImported { list } => format!("watch list {} imported", list.name),
        Event::PolicyActivated { policy } => format!("policy {policy} activated"),
        Event::PolicyAdopted { reason, .. } => format!("policy activated: {reason}"),
        Event::RoleRevoked { grant, .. } => format!("role {} of {} revoked", grant.role, grant.name),
        // The installation lists the revoked certificates.
        Event::InstallationStored { version, .. } => {
            format!("settings or certificates of the installation changed (version {version})")
        }
        Event::MailConfigured { .. } => "e-mail settings changed".to_owned(),
        Event::WebhookChanged { name, change } => match change {
            WebhookChange::Added { .. } => format!("webhook {name} added"),
            WebhookChange::Removed => format!("webhook {name} removed"),
            WebhookChange::SecretRotated { .. } => format!("secret of webhook {name} rotated"),
            WebhookChange::Replayed { .. } | WebhookChange::Suspended => return None,
        },
        _ => return None,
    })
}
