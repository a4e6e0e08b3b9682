//! The cluster version that a command needs.

use super::{
    ActorBody, ActorCommand, ClusterCommand, CommandBody, DocumentCommand, ExternalBody, ExternalCommand, ScanCommand,
};
use crate::base::codec::{Canonical, Reader, to_bytes};
use crate::base::finding::{Finding, FindingCode};
use crate::base::version::Version;
use crate::freight::goods_text::intake;
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::chart_key::ChartKey;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Evidence, Modality};

impl CommandBody {
    /// Returns the cluster version that a binary must support to decode this command. Ignores typed details
    /// and accented names, which are costly to find.
    ///
    /// A node halts at a logged command that it cannot decode, so the command must not be written while such a node
    /// could be a member; see `Ledger::check_command_supported`.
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
        let by_content = by_content.max(self.has_background_rate().then_some(Version::V8));
        by_kind.max(by_content.unwrap_or(Version::V1))
    }

    /// Whether any principal in the command has an accented letter, which needs cluster version 7. Decoding the command
    /// reaches every nested one. Actors' commands name nobody.
    pub fn has_accented_name(&self) -> bool {
        if matches!(self, Self::Actor(_)) {
            return false;
        }
        let bytes = to_bytes(self);
        let mut reader = Reader::new(&bytes);
        <Self as Canonical>::take(&mut reader).is_ok() && reader.has_accented_name
    }

    fn variant_version(&self) -> Version {
        match self {
            Self::External(command) => command.body.first_version(),
            Self::Actor(command) => command.body.first_version(),
            Self::Cluster(command) => command.first_version(),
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

    fn has_background_rate(&self) -> bool {
        match self {
            Self::Actor(ActorCommand {
                body: ActorBody::RecordPass { scan, .. },
                ..
            })
            | Self::External(ExternalCommand {
                body: ExternalBody::Scan(ScanCommand::Record { scan, .. } | ScanCommand::Receive { scan, .. }),
                ..
            }) => scan.background_rate.is_some(),
            _ => false,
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
}

fn needs_version_4(declaration: &PackedManifest) -> bool {
    let mut roles = declaration.parties().into_iter().map(|party| party.role);
    !declaration.routing().is_empty() || roles.any(|role| role.for_version(Version::V3) != role)
}
