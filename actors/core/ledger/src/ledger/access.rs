//! Role-based access control: role grants and the scopes that requests require.

use portcullis_domain::access::{Grant, Name, NameKind, Role};
use portcullis_domain::approval::RequestKey;
use portcullis_domain::command::{
    DocumentCommand, ExternalBody, ImageReviewCommand, PlanningCommand, RecoveryCommand, ScanCommand, TargetingCommand,
    VisitCommand,
};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::Event;
use portcullis_domain::id::TerminalId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Announcement;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::StopTarget;

use super::validation::check_reason;
use super::visits::VisitMatch;
use super::{Activation, Decision, Ledger};

/// A longer list of grants would be impractical to review.
const GRANTS_MAX: usize = 10_000;

/// The scope in which a role is required.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// One terminal.
    Terminal(TerminalId),
    /// The whole port.
    Port,
}

impl Ledger {
    /// Returns all grants, sorted by name, with the time and author of each.
    pub fn grants(&self) -> impl Iterator<Item = (&Grant, &Activation)> {
        self.identities.grants().iter()
    }

    /// Returns the number of port-wide administrators.
    pub fn administrator_count(&self) -> usize {
        self.identities
            .grants()
            .keys()
            .filter(|grant| grant.is_port_wide_admin())
            .count()
    }

    /// Returns a grant that gives `name` one of `roles` in `scope`. If `scope` is `None`, a grant at any terminal
    /// matches.
    pub fn grant_for(&self, name: &Name, roles: &[Role], scope: Option<&Scope>) -> Option<&Grant> {
        let covers_scope = |grant: &Grant| match (&grant.terminal, scope) {
            (None, _) | (Some(_), None) => true,
            (Some(granted), Some(Scope::Terminal(terminal))) => granted == terminal,
            (Some(_), Some(Scope::Port)) => false,
        };
        let own_grants = self.identities.grants().keys().filter(|grant| grant.name == *name);
        own_grants
            .into_iter()
            .find(|grant| roles.contains(&grant.role) && covers_scope(grant))
    }

    /// Returns the scopes of a request. The caller needs the role in all of them.
    ///
    /// An empty result means that a grant at any terminal suffices. This applies to exits, which a gate must be able to
    /// report for any container, and to unknown targets, which the ledger refuses later.
    pub fn scopes_of(&self, body: &ExternalBody) -> Vec<Scope> {
        let container_terminal = |equipment| self.open_inspection(equipment).map(|case| &case.terminal);
        let lane_terminal = |lane| self.lane(lane).map(|lane| &lane.spec.terminal);
        let scanner_terminal = |id| self.scanner(id).map(|scanner| &scanner.spec.terminal);
        let terminals = match body {
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
                let open = self.open_inspection(&announcement.equipment);
                let affected = open.filter(|open| {
                    !open.is_unannounced() && !self.is_bound_for_announcing_terminal(open, announcement)
                });
                let affected = affected.filter(|open| {
                    open.terminal == announcement.terminal || !self.bypasses_open_visit(open, announcement)
                });
                [Some(&announcement.terminal), affected.map(|open| &open.terminal)]
            }
            ExternalBody::Visit(VisitCommand::RecordArrival {
                equipment, terminal, ..
            }) => {
                let open = self.open_inspection(equipment);
                let affected = open.filter(|open| !self.is_permitted_destination(open, terminal));
                [Some(terminal), affected.map(|open| &open.terminal)]
            }
            // A stop is an agency's hold on a container or bill of lading.
            ExternalBody::Visit(VisitCommand::PlaceStop { key, .. } | VisitCommand::LiftStop { key, .. })
            | ExternalBody::Targeting(TargetingCommand::Reject {
                request: RequestKey::LiftStop(key),
                ..
            }) => match &key.target {
                StopTarget::Container(equipment) if container_terminal(equipment).is_some() => {
                    [container_terminal(equipment), None]
                }
                _ => return vec![Scope::Port],
            },
            ExternalBody::Amend {
                equipment, amendment, ..
            } => [container_terminal(equipment), amendment.terminal.as_ref()],
            ExternalBody::Scan(ScanCommand::Define(spec) | ScanCommand::Install { spec, .. }) => {
                [Some(&spec.terminal), scanner_terminal(&spec.id)]
            }
            ExternalBody::Scan(ScanCommand::Remove(id)) => [scanner_terminal(id), None],
            ExternalBody::Targeting(TargetingCommand::Reject {
                request: RequestKey::Action(action),
                ..
            }) => {
                let approval = TargetingCommand::Approve {
                    action: action.clone(),
                    reason: String::new(),
                    closed: None,
                };
                return self.scopes_of(&ExternalBody::Targeting(approval));
            }
            ExternalBody::ImageReview(
                ImageReviewCommand::Read { review, .. } | ImageReviewCommand::Arbitrate { review, .. },
            ) => [
                self.open_review(*review)
                    .and_then(|open| open.review.task.terminal.as_ref()),
                None,
            ],
            // The ledger does not retain the terminal of an ended visit, so the request handler checks the terminal of
            // each result instead.
            ExternalBody::Rollout(portcullis_domain::command::RolloutCommand::RecordResults(_)) => [None, None],
            ExternalBody::Targeting(TargetingCommand::ChangeScanWaiver { change, .. }) => {
                [self.waiver_terms(change).map(|terms| &terms.terminal), None]
            }
            ExternalBody::Targeting(TargetingCommand::ChangeDeviceDuty { device, .. }) => {
                let lane = self.measuring_device(device).map(|device| device.lane);
                [lane.and_then(lane_terminal), None]
            }
            ExternalBody::Visit(VisitCommand::RetractExit { inspection, .. }) => {
                [self.terminal_of_exit(*inspection), None]
            }
            ExternalBody::ImageReview(_) => [None, None],
            ExternalBody::DefineLane(spec) => [Some(&spec.terminal), lane_terminal(spec.id)],
            ExternalBody::Adjudicate { inspection, .. }
            | ExternalBody::Decide { inspection, .. }
            | ExternalBody::AuthorizeRemoval { inspection, .. }
            | ExternalBody::Visit(
                VisitCommand::PermitMove { inspection, .. }
                | VisitCommand::CancelPermit { inspection, .. }
                | VisitCommand::ReportNqr { inspection, .. }
                | VisitCommand::RecordAir { inspection, .. }
                | VisitCommand::Close { inspection, .. },
            )
            | ExternalBody::Reserve { inspection, .. } => {
                [self.inspection(*inspection).map(|case| &case.terminal), None]
            }
            ExternalBody::ReportDeparture { equipment } | ExternalBody::Withdraw { equipment, .. } => {
                [container_terminal(equipment), None]
            }
            ExternalBody::OpenLane { lane }
            | ExternalBody::CloseLane { lane }
            | ExternalBody::SwitchLane { lane, .. }
            | ExternalBody::Planning(PlanningCommand::ChangeCalendar { lane, .. })
            | ExternalBody::RemoveLane { lane } => [lane_terminal(*lane), None],
            ExternalBody::Planning(PlanningCommand::SetServiceStandard { terminal, .. }) => [Some(terminal), None],
            ExternalBody::Targeting(
                TargetingCommand::Refer { inspection, .. }
                | TargetingCommand::RecordExamination { inspection, .. }
                | TargetingCommand::AddPhoto { inspection, .. }
                | TargetingCommand::AddNote { inspection, .. }
                | TargetingCommand::RetractNote { inspection, .. }
                | TargetingCommand::Reassign { inspection, .. }
                | TargetingCommand::Approve {
                    action: Action::Waive { inspection } | Action::ReverseSeizure { inspection },
                    ..
                },
            ) => [self.inspection(*inspection).map(|case| &case.terminal), None],
            // An unannounced container has no known terminal, so a hold on it requires a port-wide grant.
            ExternalBody::Targeting(
                TargetingCommand::PlaceHold { equipment, .. }
                | TargetingCommand::Approve {
                    action: Action::LiftHold { equipment },
                    ..
                },
            ) if container_terminal(equipment).is_some() => [container_terminal(equipment), None],
            ExternalBody::Visit(VisitCommand::ChangeCall(change)) => [Some(&change.terminal), change.to.as_ref()],
            ExternalBody::Visit(VisitCommand::SetStandingPermit { from, to, .. }) => [Some(from), Some(to)],
            ExternalBody::Document(DocumentCommand::Report(command)) => [Some(&command.report.terminal), None],
            ExternalBody::Visit(VisitCommand::ConfirmDelivery { terminal, .. })
            | ExternalBody::Document(
                DocumentCommand::Begin { terminal, .. } | DocumentCommand::Refuse { terminal, .. },
            ) => [Some(terminal), None],
            ExternalBody::Document(
                DocumentCommand::Cancel { equipment, .. } | DocumentCommand::CancelBills { equipment, .. },
            ) => [container_terminal(equipment), self.terminal_of_open_exit(equipment)],
            ExternalBody::Recovery(RecoveryCommand::Report {
                terminal: Some(terminal),
                ..
            }) => [Some(terminal), None],
            ExternalBody::Document(_) => [None, None],
            ExternalBody::RecordExit { .. } | ExternalBody::Visit(VisitCommand::RecordExit { .. }) => [None, None],
            _ => return vec![Scope::Port],
        };
        let mut scopes = Vec::from_iter(terminals.into_iter().flatten().cloned().map(Scope::Terminal));
        if let ExternalBody::Document(command) = body {
            scopes.extend(self.bill_cargo_scope(command));
        }
        scopes
    }

    /// Returns whether a container is bound for the announcing terminal: it was rebooked ("rolled") onto another
    /// vessel, starts a later visit, moves under a permit, or is discharged there.
    fn is_bound_for_announcing_terminal(&self, open_case: &Inspection, announcement: &Announcement) -> bool {
        let manifest = &announcement.manifest;
        let reports_arrival = manifest.routing().arrived.is_some() && DocumentKind::of(manifest) == DocumentKind::Plan;
        // Require a matching vessel call, so that a mistyped number cannot take over another terminal's container.
        let is_discharged = || {
            self.is_first_discharge(open_case, manifest.routing.arrived)
                && open_case.routing().same_call(&manifest.routing) == Some(true)
        };
        match self.match_announcement_to_visit(open_case, announcement) {
            VisitMatch::Later => true,
            VisitMatch::Rolled => !open_case.was_physically_present(),
            VisitMatch::Same => {
                reports_arrival && (self.is_permitted_destination(open_case, &announcement.terminal) || is_discharged())
            }
        }
    }

    pub(super) fn grant_role(&self, grant: Grant, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        if !matches!(grant.name.kind, NameKind::System | NameKind::Person) {
            let detail = detail!("grant-for-machine");
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "grant.name", detail));
        }
        if self.identities.grants().contains_key(&grant) {
            return Decision::no_change(Answer::Done);
        }
        // Names without accents may differ only in case, as they always could.
        let is_look_alike = |known: &&Name| {
            (known.has_accents() || grant.name.has_accents())
                && known.kind == grant.name.kind
                && known.id != grant.name.id
                && known.looks_like(&grant.name)
        };
        if let Some(known) = self
            .identities
            .grants()
            .keys()
            .map(|known| &known.name)
            .find(is_look_alike)
        {
            let detail = detail!("name-look-alike", name = grant.name, existing = known);
            return Err(Refusal::typed(RefusalReason::UserExists, "name", detail));
        }
        if self.identities.grants().len() >= GRANTS_MAX {
            let detail = detail!("grants-limit", max = GRANTS_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "grant", detail));
        }
        Decision::event(Event::RoleGranted { grant, reason })
    }

    pub(super) fn revoke_role(&self, grant: Grant, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let mut matching = self.identities.grants().keys().filter(|known| grant.covers(known));
        if matching.next().is_none() {
            let port_wide = Grant {
                terminal: None,
                ..grant.clone()
            };
            if self.identities.grants().contains_key(&port_wide) {
                let detail = detail!("grant-is-port-wide", grant = port_wide);
                return Err(Refusal::typed(RefusalReason::InvalidArgument, "grant.terminal", detail));
            }
            return Decision::no_change(Answer::Done);
        }
        let mut admin_grants = self
            .identities
            .grants()
            .keys()
            .filter(|known| known.is_port_wide_admin());
        if self.administrator_count() == 1 && admin_grants.any(|known| grant.covers(known)) {
            let detail = detail!("grant-last-administrator", name = grant.name);
            return Err(Refusal::typed(RefusalReason::LastAdministrator, "grant", detail));
        }
        Decision::event(Event::RoleRevoked { grant, reason })
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{CommandBody, ExternalCommand};
    use portcullis_domain::equipment::EquipmentId;
    use portcullis_domain::id::{LaneId, Principal, RequestId, SourceId};
    use portcullis_domain::lane::LaneSpec;

    use super::*;
    use crate::ledger::testing::{apply, bootstrapped_ledger};

    fn submit(ledger: &mut Ledger, body: ExternalBody) -> Result<(), RefusalReason> {
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new(format!("r{}", ledger.last_command_no().0)).unwrap(),
            principal: Principal::new("person/ana").unwrap(),
            body,
        };
        match apply(ledger, CommandBody::External(command)).refusal() {
            None => Ok(()),
            Some(refusal) => Err(refusal.reason),
        }
    }

    fn grant(name: &str, role: Role, terminal: Option<&str>) -> Grant {
        Grant {
            name: name.parse().unwrap(),
            role,
            terminal: terminal.map(|terminal| terminal.parse().unwrap()),
        }
    }

    fn grant_command(grant: Grant) -> ExternalBody {
        ExternalBody::GrantRole {
            grant,
            reason: "works here".to_owned(),
        }
    }

    #[test]
    fn terminal_grant_does_not_cover_other_terminals_or_the_port() {
        let mut ledger = bootstrapped_ledger();
        submit(
            &mut ledger,
            grant_command(grant("system/tos-1", Role::System, Some("T1"))),
        )
        .unwrap();
        let terminal_system = "system/tos-1".parse().unwrap();
        let is_allowed =
            |roles: &[Role], scope: Option<Scope>| ledger.grant_for(&terminal_system, roles, scope.as_ref()).is_some();
        let terminal_scope = |terminal: &str| Some(Scope::Terminal(terminal.parse().unwrap()));
        assert!(is_allowed(&[Role::System], None) && is_allowed(&[Role::Viewer, Role::System], terminal_scope("T1")));
        assert!(!is_allowed(&[Role::System], terminal_scope("T2")) && !is_allowed(&[Role::System], Some(Scope::Port)));
        assert!(!is_allowed(&[Role::Officer], None));
    }

    #[test]
    fn scopes_include_every_affected_terminal_except_for_exits() {
        let mut ledger = bootstrapped_ledger();
        let lane = |terminal: &str| LaneSpec {
            id: LaneId(1),
            terminal: terminal.parse().unwrap(),
            nodes: Vec::new(),
            devices: Vec::new(),
            usual_pass_s: 60,
            scheduled: false,
        };
        let terminal_scope = |terminal: &str| Scope::Terminal(terminal.parse().unwrap());
        let define = |terminal| ExternalBody::DefineLane(lane(terminal));
        assert_eq!(ledger.scopes_of(&define("T1")), [terminal_scope("T1")]);
        submit(&mut ledger, define("T1")).unwrap();
        assert_eq!(
            ledger.scopes_of(&define("T2")),
            [terminal_scope("T2"), terminal_scope("T1")],
            "moving the lane also affects T1"
        );
        assert_eq!(
            ledger.scopes_of(&ExternalBody::CloseLane { lane: LaneId(1) }),
            [terminal_scope("T1")]
        );
        assert_eq!(ledger.scopes_of(&ExternalBody::CloseLane { lane: LaneId(9) }), []);
        let exit = ExternalBody::RecordExit {
            equipment: EquipmentId::new("MSKU1234565").unwrap(),
            gate: "gate-1".into(),
        };
        assert_eq!(ledger.scopes_of(&exit), []);
        assert_eq!(
            ledger.scopes_of(&grant_command(grant("person/ana", Role::Viewer, None))),
            [Scope::Port]
        );
    }

    #[test]
    fn revoking_without_a_terminal_revokes_at_all_terminals() {
        let mut ledger = bootstrapped_ledger();
        let revoke_command = |grant: Grant| ExternalBody::RevokeRole {
            grant,
            reason: "left".to_owned(),
        };
        let officer_at = |terminal| grant("person/ben", Role::Officer, terminal);
        for terminal in ["T1", "T2", "T3"] {
            submit(&mut ledger, grant_command(officer_at(Some(terminal)))).unwrap();
        }
        submit(&mut ledger, grant_command(grant("person/ben", Role::Viewer, None))).unwrap();
        submit(&mut ledger, revoke_command(officer_at(Some("T2")))).unwrap();
        assert_eq!(ledger.grants().count(), 3);
        submit(&mut ledger, revoke_command(officer_at(None))).unwrap();
        let remaining: Vec<_> = ledger.grants().map(|(grant, _)| grant.role).collect();
        assert_eq!(remaining, [Role::Viewer]);
        // A port-wide grant cannot be revoked at a single terminal.
        let revoke_at_terminal = revoke_command(grant("person/ben", Role::Viewer, Some("T1")));
        assert_eq!(
            submit(&mut ledger, revoke_at_terminal),
            Err(RefusalReason::InvalidArgument)
        );
    }

    #[test]
    fn refuses_to_revoke_the_last_administrator_or_grant_roles_to_machines() {
        let mut ledger = bootstrapped_ledger();
        let (ana, ben) = (
            grant("person/ana", Role::Administrator, None),
            grant("person/ben", Role::Administrator, None),
        );
        let revoke_command = |grant: &Grant| ExternalBody::RevokeRole {
            grant: grant.clone(),
            reason: "left".to_owned(),
        };
        submit(&mut ledger, grant_command(ana.clone())).unwrap();
        assert_eq!(
            submit(&mut ledger, revoke_command(&ana)),
            Err(RefusalReason::LastAdministrator)
        );
        submit(&mut ledger, grant_command(ben.clone())).unwrap();
        submit(&mut ledger, revoke_command(&ana)).unwrap();
        assert_eq!(ledger.grants().map(|(grant, _)| grant).collect::<Vec<_>>(), [&ben]);
        for machine in ["node/1", "device/l1-xray"] {
            let refused = submit(&mut ledger, grant_command(grant(machine, Role::Viewer, None)));
            assert_eq!(refused, Err(RefusalReason::InvalidArgument));
        }
    }
}
