//! Test fixture: a port with two lanes. The passive lane has only a radiation portal, and the scanning lane also has an
//! X-ray scanner. Nothing runs in the background: tests send the commands of the actors and the selector themselves.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use portcullis_domain::codec::{Canonical, from_bytes, to_bytes};
use portcullis_domain::command::{ActorBody, ClusterCommand, ExternalBody, TargetingCommand};
use portcullis_domain::detail::legacy::downgraded;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::evidence::{Evidence, Modality, ThreatFamily};
use portcullis_domain::examination::{Examination, Find, Method};
use portcullis_domain::id::{CommandNo, Digest, EntryNo, InspectionNo, LaneId};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::{Policy, Requirement, Scope, Tier};
use portcullis_domain::rebuilding::rebuild;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{Channel, SelectionInputs, SelectionPolicy};
use portcullis_domain::targeting::{Action, BinaryOp, Condition, Expr, Field, RuleSpec};
use portcullis_domain::version::{Rule, Version};
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

/// The key from which each visit's random value for sampling is derived.
pub(crate) const DRAW_SECRET: SecretKey = SecretKey([9; 32]);
pub(crate) const PASSIVE_LANE: LaneId = LaneId(1);
pub(crate) const SCANNING_LANE: LaneId = LaneId(2);
/// A placeholder for the digest of a stored note.
pub(crate) const NOTE: Digest = Digest([0x77; 32]);

pub(crate) type CommandResult = Result<Answer, RefusalReason>;

/// Wraps `LedgerDriver` with lookup by container number, officer actions and a final consistency check.
pub(crate) struct Port(LedgerDriver);

impl Deref for Port {
    type Target = LedgerDriver;

    fn deref(&self) -> &LedgerDriver {
        &self.0
    }
}

impl DerefMut for Port {
    fn deref_mut(&mut self) -> &mut LedgerDriver {
        &mut self.0
    }
}

pub(crate) fn refusal_reason(refusal: Refusal) -> RefusalReason {
    refusal.reason
}

pub(crate) fn id(text: &str) -> EquipmentId {
    text.parse().unwrap()
}

pub(crate) fn policy(selection: Option<SelectionPolicy>) -> Policy {
    let required = |modality| Requirement {
        modality,
        scope: Scope::Every,
        degraded_is_enough: true,
        otherwise: Tier::Review,
    };
    Policy {
        required: vec![required(Modality::Radiation), required(Modality::Radiography)],
        selection,
        ..Policy::initial()
    }
}

/// Returns a rule for the containers from `country`.
pub(crate) fn rule_for(country: &str, action: Channel) -> RuleSpec {
    let (field, text) = (Expr::Field(Field::DispatchCountry), Expr::String(country.to_owned()));
    RuleSpec {
        name: format!("from-{country}").parse().unwrap(),
        source: format!("container.dispatch_country == '{country}'"),
        condition: Condition::new(Expr::Binary(BinaryOp::Equal, field.into(), text.into())).unwrap(),
        action,
        sensors: Vec::new(),
        review_unknown: true,
        urgency: Default::default(),
        owner: "analyst".parse().unwrap(),
        from: None,
        until: None,
        note: NOTE,
    }
}

impl Port {
    pub(crate) fn at_version(version: Version, selection: Option<SelectionPolicy>) -> Self {
        let mut driver = LedgerDriver::at_version(version);
        let passive = build::lane(PASSIVE_LANE, "north", &[Modality::Radiation]);
        let scanning = build::lane(SCANNING_LANE, "north", &[Modality::Radiation, Modality::Radiography]);
        driver.install_lanes([passive, scanning]).unwrap();
        driver.activate_policy(policy(selection)).unwrap();
        driver.set_draw_key(&DRAW_SECRET, Digest([0x55; 32])).unwrap();
        Self(driver)
    }

    /// Creates a port that selects no containers by risk or at random.
    pub(crate) fn without_budget(version: Version) -> Self {
        Self::at_version(version, Some(SelectionPolicy::with_budget(0)))
    }

    /// Advances log time. The ledger's clock moves only with a command, so this sends one that clears an unused alarm.
    pub(crate) fn wait(&mut self, ms: u64) {
        self.now.0 += ms;
        let alarm = portcullis_domain::alarm::AlarmKey::Fairness;
        self.cluster(ClusterCommand::ClearAlarm { alarm }).unwrap();
    }

    pub(crate) fn cluster(&mut self, command: ClusterCommand) -> CommandResult {
        self.0.send_as_leader(command).map_err(refusal_reason)
    }

    pub(crate) fn external(&mut self, principal: &str, body: ExternalBody) -> CommandResult {
        self.0.send_external(principal, body).map_err(refusal_reason)
    }

    pub(crate) fn targeting(&mut self, principal: &str, command: TargetingCommand) -> CommandResult {
        self.external(principal, ExternalBody::Targeting(command))
    }

    pub(crate) fn actor(&mut self, key: ActorKey, body: ActorBody) -> CommandResult {
        self.0.send_as_actor(key, body).map_err(refusal_reason)
    }

    pub(crate) fn adopt(&mut self, policy: Policy) {
        self.0.activate_policy(policy).unwrap();
    }

    pub(crate) fn case(&self, container: &str) -> Arc<Inspection> {
        Arc::clone(self.ledger.open_inspection(&id(container)).unwrap())
    }

    pub(crate) fn stage(&self, container: &str) -> Stage {
        self.case(container).stage
    }

    /// Returns the minimal manifest needed for selection. It includes goods in versions whose release gate requires
    /// them.
    fn manifest(&self, country: &str) -> Manifest {
        let coffee = GoodsItem {
            commodity_code: "090111".into(),
            ..GoodsItem::default()
        };
        Manifest {
            dispatch_country: country.into(),
            goods: Vec::from_iter(self.ledger.is_rule_active(Rule::ReleasesAreGated).then_some(coffee)),
            ..Manifest::default()
        }
    }

    pub(crate) fn announce_only(&mut self, container: &str, country: &str) {
        let announcement = build::announcement(id(container), "north", self.manifest(country));
        self.0.announce(announcement).unwrap();
    }

    pub(crate) fn announce(&mut self, container: &str, country: &str) -> Stage {
        self.announce_only(container, country);
        self.profile_and_select(container)
    }

    pub(crate) fn amend(&mut self, container: &str, country: &str) -> CommandResult {
        let amend = ExternalBody::Amend {
            equipment: id(container),
            amendment: Amendment::default(),
            declaration: Some(self.manifest(country).into()),
            replaces: None,
            findings: Vec::new(),
        };
        self.external("tos", amend)
    }

    pub(crate) fn withdraw(&mut self, container: &str) -> CommandResult {
        let (equipment, reason) = (id(container), "rolled over".to_owned());
        self.external("tos", ExternalBody::Withdraw { equipment, reason })
    }

    pub(crate) fn depart(&mut self, container: &str) -> CommandResult {
        self.external(
            "tos",
            ExternalBody::ReportDeparture {
                equipment: id(container),
            },
        )
    }

    pub(crate) fn profile(&mut self, container: &str) {
        let case = self.case(container);
        if case.stage == Stage::Announced {
            // Goods from Colombia get a higher risk weight, but not high enough to cause a review.
            let weight = if case.manifest.dispatch_country == "CO" {
                6000
            } else {
                -1000
            };
            self.0
                .record_manifest_weights(case.no, build::narcotics_weights(weight))
                .unwrap();
        }
    }

    pub(crate) fn select(&mut self, container: &str, inputs: SelectionInputs) -> Stage {
        self.run_selection(container, inputs);
        self.stage(container)
    }

    /// Like `select`, for a selection that may end the visit.
    pub(crate) fn run_selection(&mut self, container: &str, inputs: SelectionInputs) {
        self.0.select(self.case(container).no, &DRAW_SECRET, inputs).unwrap();
    }

    /// Profiles the container and runs selection, as the fusion engine and the selector would.
    pub(crate) fn profile_and_select(&mut self, container: &str) -> Stage {
        self.profile(container);
        self.select(container, SelectionInputs::default())
    }

    /// Runs a clean pass on `lane` and concludes the inspection.
    pub(crate) fn pass(&mut self, container: &str, lane: LaneId) -> Result<Stage, RefusalReason> {
        self.pass_with(container, lane, |_| {})
    }

    /// Like `pass`, but first applies `change` to each piece of evidence.
    pub(crate) fn pass_with(
        &mut self,
        container: &str,
        lane: LaneId,
        change: impl Fn(&mut Evidence),
    ) -> Result<Stage, RefusalReason> {
        let inspection = self.case(container).no;
        self.start_pass(inspection, lane).map_err(refusal_reason)?;
        let mut evidence = self.sensor_evidence(lane, build::narcotics_weights(-1000));
        evidence.iter_mut().for_each(change);
        self.finish_pass(inspection, lane, evidence).map_err(refusal_reason)?;
        self.conclude(inspection).map_err(refusal_reason)?;
        Ok(self.stage(container))
    }

    pub(crate) fn add_rule(&mut self, country: &str, action: Channel) -> CommandResult {
        self.targeting("analyst", TargetingCommand::AddRule(rule_for(country, action).into()))
    }

    pub(crate) fn hold(&mut self, container: &str) -> CommandResult {
        self.targeting(
            "ana",
            TargetingCommand::PlaceHold {
                equipment: id(container),
                note: NOTE,
            },
        )
    }

    pub(crate) fn adjudicate(&mut self, container: &str, ruling: Ruling) -> CommandResult {
        let (inspection, reason) = (self.case(container).no, "seen".to_owned());
        self.external(
            "ana",
            ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason,
            },
        )
    }

    /// Submits one officer's release ruling, which may need a second officer's approval. In the command, `alone` marks
    /// an emergency release and `facts` is the case version that the officer saw.
    pub(crate) fn release(&mut self, officer: &str, container: &str, is_emergency: bool) -> CommandResult {
        let decide = ExternalBody::Decide {
            inspection: self.case(container).no,
            ruling: Ruling::Release,
            reason: "checked".to_owned(),
            facts: CommandNo(0),
            alone: is_emergency,
            salt: [7; 16],
        };
        self.external(officer, decide)
    }

    /// Releases a container with one officer, or with two if it takes them.
    pub(crate) fn release_fully(&mut self, container: &str) {
        if self.release("ana", container, false).unwrap() == Answer::AwaitsOfficer {
            self.release("ben", container, false).unwrap();
        }
    }

    pub(crate) fn approve(&mut self, officer: &str, action: &Action) -> CommandResult {
        let (action, reason) = (action.clone(), "agreed".to_owned());
        self.targeting(
            officer,
            TargetingCommand::Approve {
                action,
                reason,
                closed: None,
            },
        )
    }

    pub(crate) fn approve_by_two_officers(&mut self, action: &Action) -> CommandResult {
        self.approve("ana", action)?;
        self.approve("ben", action)
    }

    pub(crate) fn refer(&mut self, container: &str, channel: Channel) -> CommandResult {
        let (inspection, reason) = (self.case(container).no, "odd invoice".to_owned());
        self.targeting(
            "ana",
            TargetingCommand::Refer {
                inspection,
                channel,
                reason,
            },
        )
    }

    pub(crate) fn examine(&mut self, container: &str, has_find: bool) -> CommandResult {
        let record = TargetingCommand::RecordExamination {
            inspection: self.case(container).no,
            examination: examination(has_find),
            correction: None,
            closed: None,
        };
        self.targeting("ana", record)
    }

    pub(crate) fn rebuild_from_log(&self, no: InspectionNo) -> Inspection {
        let entries = (0..).map(EntryNo).zip(self.leaves.iter().cloned());
        rebuild(entries.filter(|(_, leaf)| leaf.event.subjects().inspections.contains(&no))).unwrap()
    }

    /// Compares `values` with their golden file if the cluster runs at `pinned`, the version at which the file was
    /// recorded. At other versions, only checks that the values survive encoding and decoding.
    pub(crate) fn compare_golden<T: Canonical + PartialEq + Debug>(
        &self,
        pinned: Version,
        file: &str,
        values: &[(String, T)],
    ) {
        if self.ledger.version() == pinned.number() {
            return crate::golden::assert_matches_golden(file, values);
        }
        for (name, value) in values {
            assert_eq!(from_bytes(&to_bytes(value)).as_ref(), Ok(value), "{name}");
        }
    }

    /// Asserts that the snapshot, the replayed log and the rebuilt inspections match the ledger, and that each
    /// selection can be re-derived.
    pub(crate) fn assert_consistent(&self) {
        assert_eq!(crate::replay::verify_by_replay(&self.leaves), Ok(()));
        assert_eq!(from_bytes::<Ledger>(&to_bytes(&self.ledger)).as_ref(), Ok(&self.ledger));
        if self.ledger.version() < Version::V7.number() {
            let stored = (self.ledger.clone(), self.leaves.clone());
            assert!(
                to_bytes(&downgraded(&stored)) == to_bytes(&stored),
                "0.6.0 cannot decode a typed detail"
            );
        }
        let mut replayed = Ledger::new();
        // A later document can add findings that were not available to the conclusion.
        let mut findings_at_conclusion = BTreeMap::new();
        for leaf in &self.leaves {
            if let Event::Concluded { inspection, .. } = &leaf.event {
                findings_at_conclusion.insert(*inspection, replayed.inspection(*inspection).unwrap().findings.clone());
            }
            if let Event::Selected {
                inspection,
                selection,
                reason,
                ..
            } = &leaf.event
                && reason.is_empty()
            {
                let rederived = replayed.selection_for(replayed.inspection(*inspection).unwrap(), &selection.inputs());
                assert_eq!(rederived, Ok(Some(leaf.event.clone())));
            }
            replayed.replay(leaf.clone());
        }
        assert_eq!(replayed.daily_selection_stats(), self.ledger.daily_selection_stats());
        for case in self.ledger.inspections_from(InspectionNo(0)) {
            assert_eq!(replayed.inspection(case.no), Some(case));
            assert_eq!(self.rebuild_from_log(case.no), **case);
            if let Some(conclusion) = &case.conclusion {
                let policy = self.ledger.policy_by_digest(&conclusion.policy).unwrap();
                let mut concluded = Inspection::clone(case);
                if let Some(findings) = findings_at_conclusion.remove(&case.no) {
                    concluded.findings = findings;
                }
                let rederived = concluded.compute_verdict(
                    self.ledger.fusion_rule(),
                    policy,
                    &conclusion.evidence,
                    conclusion.at,
                    &[],
                );
                assert_eq!(rederived, conclusion.verdict);
            }
        }
    }
}

pub(crate) fn examination(has_find: bool) -> Examination {
    let find = Find {
        family: ThreatFamily::Narcotics,
        goods: "cocaine".to_owned(),
        quantity: None,
        value: None,
        hiding_place: "floor".to_owned(),
        subcategory: None,
    };
    Examination {
        method: Method::Full,
        examined_at: None,
        minutes: Some(90),
        finds: Vec::from_iter(has_find.then_some(find)),
        new_seal: "C-17".to_owned(),
        notes: Some(NOTE),
        charges: None,
    }
}
