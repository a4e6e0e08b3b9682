//! Version compatibility: the cluster version that a command needs, and how it is downgraded for older nodes.

use std::sync::Arc;

use super::{
    ActorBody, ActorCommand, ClusterCommand, CommandBody, DocumentCommand, ExternalBody, ExternalCommand, Revision,
    ScanCommand, TargetingCommand, VisitCommand,
};
use crate::auth::session::Login;
use crate::base::codec::{Canonical, Reader, to_bytes};
use crate::base::detail::legacy;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::SampleNo;
use crate::base::version::Version;
use crate::cluster::job::{JobChange, JobUpdate};
use crate::freight::goods_text::intake;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{FINDINGS_MAX, Manifest, TEXT_MAX};
use crate::screening::chart_key::ChartKey;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Evidence, Modality, SampleFinding};
use crate::sensing::reading::SCORE_INTERPRETER;
use crate::sensing::scan::VehicleClues;

impl CommandBody {
    /// Returns the cluster version that a binary must support to decode this command. Typed details do not count,
    /// because [`Self::downgrade_to`] can always replace them. Nor do accented names, which are costly to find.
    ///
    /// A node halts at a logged command that it cannot decode, so the command must not be written while such a node
    /// could be a member; see [`Ledger::check_command_supported`](crate::ledger::Ledger::check_command_supported).
    pub fn required_version(&self) -> Version {
        let by_kind = self.variant_version();
        let by_findings = self.finding_codes().map(FindingCode::min_version).max();
        let by_policy = self.policy().map(|policy| policy.min_version());
        let by_lane = match self {
            Self::External(ExternalCommand {
                body: ExternalBody::DefineLane(spec),
                ..
            }) => spec.modalities().into_iter().map(Modality::min_version).max(),
            _ => None,
        };
        let declaration = match self {
            Self::External(command) => match &command.body {
                ExternalBody::Announce(announcement)
                | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => Some(&announcement.manifest),
                ExternalBody::Amend { declaration, .. } => declaration.as_ref(),
                _ => None,
            },
            _ => None,
        };
        let by_text = declaration
            .filter(|manifest| manifest.has_long_description())
            .map(|manifest| match intake::has_long_description(manifest) {
                true => Version::V7,
                false => Version::V3,
            });
        let by_content = by_findings.max(by_policy).max(by_lane).max(by_text);
        let by_content = by_content.max(
            declaration
                .filter(|manifest| needs_version_4(manifest))
                .map(|_| Version::V4),
        );
        let by_content = by_content.max(
            declaration
                .filter(|manifest| manifest.has_details())
                .map(|_| Version::V5),
        );
        let v6_declaration =
            declaration.filter(|manifest| manifest.has_manifest_format() || manifest.is_consolidated());
        let by_content = by_content.max(v6_declaration.map(|_| Version::V6));
        let spans_containers = declaration.filter(|manifest| manifest.spans_containers());
        let by_content = by_content.max(spans_containers.map(|_| Version::V7));
        let by_content = by_content.max(self.has_custom_sensor_kind().then_some(Version::V3));
        let by_content = by_content.max(self.has_gases().then_some(Version::V5));
        let by_content = by_content.max(self.has_version_7_record().then_some(Version::V7));
        by_kind.max(by_content.unwrap_or(Version::V1))
    }

    /// Whether any principal in the command has an accented letter, which needs cluster version 7. Decoding the command
    /// reaches every nested one. Actors' commands name nobody.
    pub(crate) fn has_accented_name(&self) -> bool {
        if matches!(self, Self::Actor(_)) {
            return false;
        }
        let bytes = to_bytes(self);
        let mut reader = Reader::new(&bytes);
        <Self as Canonical>::take(&mut reader).is_ok() && reader.has_accented_name
    }

    fn variant_version(&self) -> Version {
        use {ActorBody as A, ClusterCommand as C, DocumentCommand as D, ExternalBody as E, VisitCommand as V};
        match self {
            Self::External(ExternalCommand {
                body:
                    E::Document(D::RememberColumns(_))
                    | E::Targeting(TargetingCommand::ChangeScanWaiver { .. })
                    | E::Targeting(TargetingCommand::OrderScans { .. }),
                ..
            }) => Version::V7,
            Self::External(ExternalCommand {
                body: E::Targeting(super::TargetingCommand::SetOfficeName(_)),
                ..
            }) => Version::V7,
            Self::External(ExternalCommand {
                body: E::User(command), ..
            }) if command.needs_version_7() => Version::V7,
            Self::External(ExternalCommand {
                body: E::Targeting(TargetingCommand::RecordExamination { examination, .. }),
                ..
            }) if examination.needs_version_7() => Version::V7,
            Self::External(ExternalCommand {
                body: E::ConfigureMail { .. } | E::PutInstallation { .. } | E::RequestCertificate { .. },
                ..
            })
            | Self::Cluster(C::RecordMailSent { .. }) => Version::V7,
            Self::Cluster(C::Select { inputs, .. }) if !inputs.indicators.is_empty() => Version::V7,
            Self::External(ExternalCommand {
                body: E::Scan(ScanCommand::Install { .. } | ScanCommand::Receive { .. }),
                ..
            })
            | Self::Actor(ActorCommand {
                body:
                    A::Advise { .. }
                    | A::RecordPass { .. }
                    | A::OpenVisit { .. }
                    | A::ReanalyseScan { .. }
                    | A::CompleteRescan { .. },
                ..
            })
            | Self::Cluster(C::ScannerHeartbeat { .. }) => Version::V6,
            Self::External(ExternalCommand {
                body: E::Scan(ScanCommand::Record { scan, .. }),
                ..
            }) if scan.needs_version_6() => Version::V6,
            Self::External(ExternalCommand {
                body: E::Rollout(super::RolloutCommand::RecordResults(_)),
                ..
            }) => Version::V6,
            Self::External(ExternalCommand {
                body:
                    E::Announce(_)
                    | E::Adjudicate { .. }
                    | E::ReportDeparture { .. }
                    | E::OpenLane { .. }
                    | E::CloseLane { .. }
                    | E::DefineLane(_)
                    | E::AddPolicy(_)
                    | E::ActivatePolicy { .. }
                    | E::AdoptPolicy { .. }
                    | E::AddNode { .. }
                    | E::DrainNode { .. }
                    | E::UndrainNode { .. }
                    | E::RemoveNode { .. }
                    | E::ResetChart { .. }
                    | E::AddModel(_),
                ..
            })
            | Self::Actor(ActorCommand {
                body:
                    A::Profile { .. }
                    | A::Enqueue { .. }
                    | A::Assign { .. }
                    | A::Claim { .. }
                    | A::StartPass { .. }
                    | A::RecordEvidence { .. }
                    | A::Abort { .. }
                    | A::Conclude { .. },
                ..
            })
            | Self::Cluster(
                C::Found { .. }
                | C::NodeUp { .. }
                | C::NodeDown { .. }
                | C::Place { .. }
                | C::HandOver { .. }
                | C::ActivateVersion { .. }
                | C::Enrol { .. }
                | C::Restore { .. },
            ) => Version::V1,
            Self::External(ExternalCommand { body: E::User(_), .. }) => Version::V6,
            Self::Cluster(C::ExpireHouseBills { .. }) => Version::V6,
            // Allowed at any version, because the node that restores a backup is the new cluster's only member.
            Self::Cluster(C::RestoreFrozen { .. }) => Version::V1,
            Self::External(ExternalCommand {
                body:
                    E::Job(JobChange::Update {
                        update: JobUpdate::SuccessWithStore(_),
                        ..
                    }),
                ..
            }) => Version::V7,
            Self::External(ExternalCommand { body: E::Job(_), .. }) => Version::V6,
            Self::External(ExternalCommand {
                body: E::Recovery(_), ..
            }) => Version::V5,
            Self::Actor(ActorCommand {
                body: A::LookAgain { .. },
                ..
            })
            | Self::External(ExternalCommand {
                body:
                    E::Amend { .. }
                    | E::Withdraw { .. }
                    | E::RecordExit { .. }
                    | E::SetRetention { .. }
                    | E::RemoveLane { .. }
                    | E::SwitchLane { .. }
                    | E::BeginDrill { .. }
                    | E::EndDrill { .. }
                    | E::MarkDrill { .. }
                    | E::ApproveDrill { .. }
                    | E::SetDrillRules { .. }
                    | E::MakeLoginLink { .. }
                    | E::UseSession { .. }
                    | E::EndSessions { .. }
                    | E::Decide { .. }
                    | E::Reserve { .. },
                ..
            })
            | Self::Cluster(C::DeleteReadings { .. }) => Version::V2,
            Self::External(ExternalCommand {
                body: E::AcknowledgeAlarm { alarm, .. } | E::ShelveAlarm { alarm, .. },
                ..
            })
            | Self::Cluster(C::RaiseAlarm { alarm, .. } | C::ClearAlarm { alarm }) => alarm.min_version(),
            Self::External(ExternalCommand {
                body: E::GrantRole { grant, .. } | E::RevokeRole { grant, .. },
                ..
            }) => grant.role.min_version(),
            Self::External(ExternalCommand {
                body:
                    E::Visit(
                        V::ChangeCall(_)
                        | V::SetStandingPermit { .. }
                        | V::WithdrawCause { .. }
                        | V::ConfirmDelivery { .. }
                        | V::RecordAir { .. },
                    )
                    | E::Document(
                        D::Report(_)
                        | D::CancelBills { .. }
                        | D::Refuse { .. }
                        | D::Declare {
                            revision: Revision::Change,
                            ..
                        },
                    ),
                ..
            })
            | Self::External(ExternalCommand {
                body: E::AddStandby { .. },
                ..
            })
            | Self::Cluster(C::NoteBill { .. }) => Version::V5,
            Self::External(ExternalCommand {
                body: E::Visit(_) | E::Document(DocumentCommand::GateOut { .. } | DocumentCommand::Restow(_)),
                ..
            }) => Version::V4,
            Self::External(ExternalCommand {
                body: E::ImageReview(_) | E::Targeting(TargetingCommand::Reject { .. }) | E::Scan(_),
                ..
            })
            | Self::Cluster(C::ReanalyseScan { .. } | C::LapseVisit { .. } | C::Allocation(_)) => Version::V5,
            Self::External(ExternalCommand {
                body: E::Targeting(TargetingCommand::AddRule(spec)),
                ..
            }) => spec.condition.min_version().max(Version::V3),
            Self::External(ExternalCommand {
                body: E::BeginSession { login, .. },
                ..
            }) => match login {
                Login::Link(_) | Login::Provider(_) => Version::V2,
                Login::Account(_) => Version::V3,
            },
            Self::External(ExternalCommand {
                body:
                    E::BindAccount { .. }
                    | E::AuthorizeRemoval { .. }
                    | E::SetCopies { .. }
                    | E::RetireLogKey { .. }
                    | E::Document(_)
                    | E::Targeting(_)
                    | E::Webhook { .. }
                    | E::Rollout(_),
                ..
            })
            | Self::Cluster(
                C::SetZone { .. }
                | C::Select { .. }
                | C::SetDrawKey { .. }
                | C::SetLogKey { .. }
                | C::ChargeShare { .. }
                | C::ExpirePersonalData { .. }
                | C::AdvanceWebhooks { .. }
                | C::SuspendWebhook { .. }
                | C::CompareShadow { .. }
                | C::RecordFairness { .. }
                | C::AssessCanary { .. },
            ) => Version::V3,
            Self::External(ExternalCommand {
                body: E::FinishUpgrade { version },
                ..
            }) => (*version).max(Version::V2),
        }
    }

    /// Whether the command names a custom sensor kind outside a policy or lane definition.
    fn has_custom_sensor_kind(&self) -> bool {
        match self {
            Self::Actor(ActorCommand {
                body: ActorBody::RecordEvidence { evidence, .. },
                ..
            }) => evidence.iter().any(|item| item.modality.custom_name().is_some()),
            Self::External(ExternalCommand {
                body: ExternalBody::ResetChart { chart, .. },
                ..
            }) => matches!(chart, ChartKey::Algorithm(_)),
            _ => false,
        }
    }

    fn has_gases(&self) -> bool {
        match self {
            Self::Actor(ActorCommand {
                body: ActorBody::RecordEvidence { evidence, .. },
                ..
            }) => evidence.iter().any(|item| !item.gases.is_empty()),
            _ => false,
        }
    }

    /// Whether a scan, analysis or report in the command needs cluster version 7. Earlier versions did not check the
    /// finding codes of these commands, so older codes must not count.
    fn has_version_7_record(&self) -> bool {
        let is_new = |finding: &Finding| finding.code.min_version() == Version::V7;
        let has_new_finding = |evidence: &[Evidence]| {
            evidence
                .iter()
                .flat_map(|item| &item.findings)
                .any(|item| is_new(&item.finding))
        };
        match self {
            Self::Actor(ActorCommand {
                body: ActorBody::RecordPass { scan, .. },
                ..
            }) if scan.origin.scanner().is_none() => true,
            Self::Actor(ActorCommand {
                body: ActorBody::RecordPass { scan, analysis, .. },
                ..
            })
            | Self::External(ExternalCommand {
                body: ExternalBody::Scan(ScanCommand::Record { scan, analysis, .. }),
                ..
            }) => scan.needs_version_7() || has_new_finding(&analysis.evidence),
            Self::Actor(ActorCommand {
                body: ActorBody::ReanalyseScan { analysis, .. },
                ..
            })
            | Self::Cluster(ClusterCommand::ReanalyseScan { analysis, .. }) => has_new_finding(&analysis.evidence),
            Self::Cluster(ClusterCommand::AssessCanary { evidence, .. }) => has_new_finding(evidence),
            Self::External(command) => match &command.body {
                ExternalBody::Scan(ScanCommand::Receive { scan, .. }) => scan.needs_version_7(),
                ExternalBody::Document(DocumentCommand::Report(report)) => report.findings.iter().any(is_new),
                _ => false,
            },
            _ => false,
        }
    }

    /// Replaces what [`Self::has_version_7_record`] finds, where an older form exists.
    fn downgrade_record_to(&mut self, version: Version) {
        let downgrade = |finding: &mut Finding| {
            if finding.code.min_version() < Version::V7 {
                return true;
            }
            let is_kept = !finding.code.is_omitted_at(version);
            finding.code = finding.code.downgrade_to(version);
            is_kept
        };
        let (scan, evidence) = match self {
            Self::Actor(ActorCommand {
                body: ActorBody::RecordPass { scan, analysis, .. },
                ..
            })
            | Self::External(ExternalCommand {
                body: ExternalBody::Scan(ScanCommand::Record { scan, analysis, .. }),
                ..
            }) => (Some(scan), Some(&mut analysis.evidence)),
            Self::Actor(ActorCommand {
                body: ActorBody::ReanalyseScan { analysis, .. },
                ..
            })
            | Self::Cluster(ClusterCommand::ReanalyseScan { analysis, .. }) => (None, Some(&mut analysis.evidence)),
            Self::Cluster(ClusterCommand::AssessCanary { evidence, .. }) => (None, Some(evidence)),
            Self::External(ExternalCommand {
                body: ExternalBody::Scan(ScanCommand::Receive { scan, .. }),
                ..
            }) => (Some(scan), None),
            Self::External(ExternalCommand {
                body: ExternalBody::Document(DocumentCommand::Report(report)),
                ..
            }) => return report.findings.retain_mut(downgrade),
            _ => return,
        };
        if let Some(scan) = scan.filter(|scan| scan.needs_version_7()).map(Arc::make_mut) {
            scan.clues = VehicleClues::default();
            scan.copy_clues.sketch = None;
            scan.findings.retain_mut(downgrade);
        }
        for item in evidence.into_iter().flatten() {
            item.findings.retain_mut(|item| downgrade(&mut item.finding));
        }
    }

    /// Returns the policy that the command adds, if any.
    fn policy(&self) -> Option<&Policy> {
        match self {
            Self::External(ExternalCommand {
                body: ExternalBody::AddPolicy(policy) | ExternalBody::AdoptPolicy { policy, .. },
                ..
            }) => Some(policy),
            _ => None,
        }
    }

    /// Returns the finding codes in the command's documents, evidence and policy rules.
    fn finding_codes(&self) -> impl Iterator<Item = FindingCode> {
        let (document_findings, sources, policy): (&[Finding], &[Evidence], Option<&Policy>) = match self {
            Self::External(command) => match &command.body {
                ExternalBody::Announce(announcement)
                | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
                    (&announcement.findings, &[], None)
                }
                ExternalBody::Amend { findings, .. } => (findings, &[], None),
                ExternalBody::AddPolicy(policy) | ExternalBody::AdoptPolicy { policy, .. } => {
                    (&[], &[], Some(&**policy))
                }
                _ => (&[], &[], None),
            },
            Self::Actor(command) => match &command.body {
                ActorBody::Profile { evidence, .. } => (&[], std::slice::from_ref(evidence), None),
                ActorBody::RecordEvidence { evidence, .. } => (&[], evidence, None),
                _ => (&[], &[], None),
            },
            Self::Cluster(_) => (&[], &[], None),
        };
        let from_evidence = sources.iter().flat_map(|evidence| &evidence.findings);
        let policy_rules = policy.into_iter().flat_map(|policy| &policy.findings);
        let all_findings = document_findings
            .iter()
            .chain(from_evidence.map(|sample_finding| &sample_finding.finding));
        all_findings
            .map(|finding| finding.code)
            .chain(policy_rules.map(|rule| rule.code))
    }

    /// Downgrades the command's findings, manifest and evidence so that binaries limited to `version` can decode them.
    /// This lets a cluster record the command during an upgrade.
    pub fn downgrade_to(&mut self, version: Version) {
        self.downgrade_content_to(version);
        if version < Version::V7 {
            self.downgrade_record_to(version);
            if let Self::External(command) = self
                && let ExternalBody::Job(JobChange::Update { update, .. }) = &mut command.body
                && matches!(update, JobUpdate::SuccessWithStore(_))
            {
                *update = JobUpdate::Success(None);
            }
            legacy::downgrade(self);
        }
    }

    fn downgrade_content_to(&mut self, version: Version) {
        let downgrade = |finding: &mut Finding| {
            if version < Version::V7 {
                finding.downgrade_unreadable_value();
            }
            finding.code = finding.code.downgrade_to(version);
        };
        let sources = match self {
            Self::External(ExternalCommand {
                body:
                    ExternalBody::Announce(announcement)
                    | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }),
                ..
            }) => {
                downgrade_manifest(version, Some(&mut announcement.manifest), &mut announcement.findings);
                truncate_descriptions(version, Some(&mut announcement.manifest), &mut announcement.findings);
                return announcement.findings.iter_mut().for_each(downgrade);
            }
            Self::External(ExternalCommand {
                body: ExternalBody::Amend {
                    declaration, findings, ..
                },
                ..
            }) => {
                downgrade_manifest(version, declaration.as_mut(), findings);
                truncate_descriptions(version, declaration.as_mut(), findings);
                return findings.iter_mut().for_each(downgrade);
            }
            Self::External(ExternalCommand {
                body: ExternalBody::Document(DocumentCommand::Report(report)),
                ..
            }) => {
                report.report.content.downgrade_shared_masses(version);
                return report.findings.iter_mut().for_each(downgrade);
            }
            Self::Actor(ActorCommand {
                body: ActorBody::Profile { evidence, .. },
                ..
            }) => std::slice::from_mut(evidence),
            Self::Actor(ActorCommand {
                body: ActorBody::RecordEvidence { evidence, .. },
                ..
            }) => evidence.as_mut_slice(),
            _ => return,
        };
        for evidence in sources {
            if version < Version::V5 && !std::mem::take(&mut evidence.gases).is_empty() {
                SCORE_INTERPRETER.clone_into(&mut evidence.interpreter);
                let detail = "the concentrations are in the raw readings only; they need cluster version 5";
                evidence.findings.push(SampleFinding {
                    sample: SampleNo(0),
                    finding: Finding::new(FindingCode::ElementUnused, "gases", detail),
                });
            }
            evidence
                .findings
                .retain(|sample_finding| !sample_finding.finding.code.is_omitted_at(version));
            evidence
                .findings
                .iter_mut()
                .for_each(|sample_finding| downgrade(&mut sample_finding.finding));
        }
    }
}

fn needs_version_4(declaration: &PackedManifest) -> bool {
    let mut roles = declaration.parties().into_iter().map(|party| party.role);
    !declaration.routing().is_empty() || roles.any(|role| role.for_version(Version::V3) != role)
}

/// Removes the manifest data that `version` cannot represent: routing details before cluster version 5, and all routing
/// and the newer party roles before version 4.
fn downgrade_manifest(version: Version, mut declaration: Option<&mut PackedManifest>, findings: &mut Vec<Finding>) {
    if let Some(declaration) = declaration.as_mut() {
        declaration.downgrade_shared_masses(version);
    }
    if let Some(declaration) = declaration
        .as_mut()
        .filter(|manifest| version < Version::V5 && manifest.has_details())
    {
        // `routing()` returns the routing without its details.
        declaration.routing = declaration.routing();
    }
    let Some(declaration) = declaration.filter(|manifest| version < Version::V4 && needs_version_4(manifest)) else {
        return;
    };
    for party in &mut declaration.parties {
        party.role = party.role.for_version(version);
    }
    let routing = std::mem::take(&mut declaration.routing);
    if routing.call().is_some() || !routing.bills.is_empty() {
        findings.truncate(FINDINGS_MAX - 1);
        let detail = "vessel, direction and bills of lading were not stored; they need cluster version 4";
        findings.push(Finding::new(FindingCode::ElementUnused, "routing", detail));
    }
}

/// Truncates goods descriptions before cluster version 3, where the limit is in bytes and older nodes would refuse
/// longer text.
fn truncate_descriptions(version: Version, declaration: Option<&mut PackedManifest>, findings: &mut Vec<Finding>) {
    let Some(declaration) = declaration.filter(|manifest| version < Version::V3 && manifest.has_long_description())
    else {
        return;
    };
    let mut manifest = Manifest::clone(declaration);
    for item in &mut manifest.goods {
        let end = (0..=TEXT_MAX).rev().find(|at| item.description.is_char_boundary(*at));
        item.description = item.description[..end.unwrap_or(0)].into();
    }
    *declaration = manifest.into();
    findings.truncate(FINDINGS_MAX - 1);
    let detail = format!("cut at {TEXT_MAX} bytes; the whole text needs cluster version 3");
    findings.push(Finding::new(FindingCode::ValueUnreadable, "description", detail));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::{
        Digest, Epoch, InspectionNo, PassNo, Principal, RequestId, SampleNo, Sequence, SourceId, TerminalId, Timestamp,
    };
    use crate::cluster::placement::ActorKey;
    use crate::freight::amendment::Amendment;
    use crate::freight::equipment::EquipmentId;
    use crate::freight::manifest::Announcement;
    use crate::sensing::evidence::{Modality, SampleFinding};

    /// Returns an `Announce`, a `Profile` and a `RecordEvidence` command, each containing this finding.
    fn commands_with_finding(code: FindingCode) -> [CommandBody; 3] {
        let finding = Finding::new(code, "GrossMassMeasure", "\"1,5\" was read as 1.5");
        let evidence = Evidence {
            modality: Modality::Radiation,
            readings: None,
            digest: Digest([0; 32]),
            interpreter: String::new(),
            score: None,
            gases: Vec::new(),
            captured_at: Timestamp::ZERO,
            findings: vec![SampleFinding {
                sample: SampleNo(1),
                finding: finding.clone(),
            }],
            steps: Vec::new(),
        };
        let by_actor = |body| {
            CommandBody::Actor(ActorCommand {
                key: ActorKey::Placement,
                epoch: Epoch(1),
                sequence: Sequence(1),
                body,
            })
        };
        let inspection = InspectionNo(1);
        let announcement = Announcement {
            equipment: EquipmentId::new("MSKU1234565").unwrap(),
            terminal: TerminalId::new("T1").unwrap(),
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest: Manifest::default().into(),
            findings: vec![finding],
        };
        [
            CommandBody::External(ExternalCommand {
                source: SourceId::new("tos").unwrap(),
                request: RequestId::new("1").unwrap(),
                principal: Principal::new("tos").unwrap(),
                body: ExternalBody::Announce(announcement),
            }),
            by_actor(ActorBody::Profile {
                inspection,
                evidence: evidence.clone(),
            }),
            by_actor(ActorBody::RecordEvidence {
                inspection,
                pass: PassNo(1),
                evidence: vec![evidence],
                completes_pass: true,
            }),
        ]
    }

    #[test]
    fn new_finding_codes_are_downgraded_for_older_binaries() {
        for code in [FindingCode::ValueSpelling, FindingCode::CountedOnce] {
            for mut command in commands_with_finding(code) {
                let newest = command.clone();
                assert_eq!(command.required_version(), Version::V2);
                command.downgrade_to(Version::V2);
                assert_eq!(command, newest);
                command.downgrade_to(Version::V1);
                assert_eq!(command.required_version(), Version::V1, "{command:?}");
                assert!(
                    format!("{command:?}").contains("was read as 1.5"),
                    "the finding's detail should be preserved"
                );
            }
        }
        for mut command in commands_with_finding(FindingCode::MassZero) {
            let before = command.clone();
            command.downgrade_to(Version::V1);
            assert_eq!(command, before);
        }
    }

    #[test]
    fn downgrading_preserves_request_identity() {
        let identity_bytes = |version: Version| {
            let [mut command, ..] = commands_with_finding(FindingCode::ValueSpelling);
            command.downgrade_to(version);
            let mut bytes = Vec::new();
            if let CommandBody::External(ExternalCommand {
                body: ExternalBody::Announce(announcement),
                ..
            }) = command
            {
                announcement.put_without_parties(&mut bytes);
            }
            bytes
        };
        assert!(!identity_bytes(Version::V1).is_empty());
        assert_eq!(identity_bytes(Version::V1), identity_bytes(Version::V2));
    }

    #[test]
    fn an_amendment_stays_readable_for_older_nodes_until_version_3_is_active() {
        let amend = |letter_count, findings| {
            let goods = vec![crate::freight::manifest::GoodsItem {
                description: "ж".repeat(letter_count).into(),
                ..Default::default()
            }];
            CommandBody::External(ExternalCommand {
                source: SourceId::new("tos").unwrap(),
                request: RequestId::new("1").unwrap(),
                principal: Principal::new("tos").unwrap(),
                body: ExternalBody::Amend {
                    equipment: "MSKU1234565".parse().unwrap(),
                    amendment: Amendment::default(),
                    declaration: Some(
                        Manifest {
                            goods,
                            ..Manifest::default()
                        }
                        .into(),
                    ),
                    replaces: None,
                    findings,
                },
            })
        };
        assert_eq!(
            amend(336, Vec::new()).required_version(),
            Version::V3,
            "a long description alone must trigger the version check"
        );
        let sent = amend(336, vec![Finding::new(FindingCode::ElementUnused, "", "")]);
        let mut command = sent.clone();
        command.downgrade_to(Version::V3);
        assert_eq!((&command, command.required_version()), (&sent, Version::V3));
        command.downgrade_to(Version::V2);
        let truncation_detail = "cut at 512 bytes; the whole text needs cluster version 3";
        let findings = [("", ""), ("description", truncation_detail)]
            .map(|(field, detail)| Finding::new(FindingCode::ValueUnreadable, field, detail));
        assert_eq!(
            (&command, command.required_version()),
            (&amend(256, findings.into()), Version::V2)
        );
    }
}
