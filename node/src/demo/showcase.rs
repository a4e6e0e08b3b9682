//! Example cases that populate every console page in an open-ended demo. They are visits from the simulated port's plan
//! that arrive early, and are scanned and assessed like any other.

use std::cmp::Reverse;
use std::sync::Arc;

use anyhow::Context;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::manifest::{Manifest, Party, PartyDetails, PartyRole, Personal};
use portcullis_domain::policy::Policy;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortPlan, Shielding, SourceKind, Visit};
use portcullis_wire::policy::encode_policy;

use super::policy::IMAGE_REVIEW_RULE;
use super::vessels::{AT_SEA_CONTAINERS, VesselReporter, documents_at_sea, with_vessel_call};
use crate::cli::{DemoArgs, Sensors};
use crate::simulated_port::{
    Nodes, SimulatedPort, WatchedEvent, announce, announcement, demo_context, with_party_names,
};

/// Demos with fewer containers have no showcase.
const CONTAINERS_MIN: u32 = 20;
/// How much lower the review thresholds are in the shadow policy, which is evaluated alongside the active policy but
/// decides nothing. In milli-decibans, the log-odds unit of threat scores.
const SHADOW_THRESHOLD_OFFSET: i32 = 4_000;

const FRUIT_IMPORTER: &str = "Lindqvarn Fruit Import AB";
const FRUIT_ORIGINS: [&str; 4] = ["CO", "CR", "EC", "PA"];
/// A variant spelling of a name on `WATCH_LIST`.
const LISTED_IMPORTER: &str = "Sarwenko Shipping Group";
const WATCH_LIST: &str = "Name,Type,Aliases,Reason,Address,Country,Registration number
Zarvenko Shipping LLC,company,Brellik Marine,undervaluation,\"12 Tern Quay, Limassol\",CY,HE90417733
Oxhollow Chemicals FZE,company,,precursor diversion,\"Unit 7, Petrel Park, Sharjah\",AE,FZ55102894
Quillon Star,vessel,,tip-off,,,
";
const SAFETY_INSTRUCTION: &str = "Do not open the container. Keep people 30 m away, and have the truck parked in isolation bay R1. \
    Call the radiation protection officer on extension 555. (An example: each port sets its own instruction.)";

/// The example cases. A case is omitted if the port's plan has no suitable visit.
pub(super) struct Showcase {
    /// Visits that arrive immediately, with party names filled in.
    early_arrivals: Vec<Visit>,
    /// Visits that arrive after `early_arrivals`. Their scans wait for an image analyst.
    for_image_review: Vec<Visit>,
    /// Container number of the early visit that is put on hold.
    held_container: Option<String>,
    /// A visit that arrives once the user puts its container on hold.
    tip_off: Option<Visit>,
    /// A visit that is on hold and never arrives.
    held_before_arrival: Option<Visit>,
    /// Visits on vessels that are still days from the port.
    at_sea: Vec<Visit>,
    /// `None` if the demo has a fixed number of containers.
    reporter: Option<VesselReporter>,
    /// Whether the other containers come by the same vessels as the example cases, and not by a port file's.
    shares_vessels: bool,
}

impl Showcase {
    /// Returns whether the demo has a showcase. A user's port and an `--until-done` demo must follow their plans exactly, and the example
    /// cases need all sensors.
    pub(super) fn is_enabled(args: &DemoArgs) -> bool {
        args.file.is_none()
            && !args.until_done
            && args.sensors == Sensors::All
            && args.containers.is_none_or(|count| count >= CONTAINERS_MIN)
    }

    pub(super) fn choose(plan: &PortPlan) -> Self {
        let mut pool: Vec<&Visit> = plan.visits().iter().filter(|visit| is_clear_example(visit)).collect();
        // Removes the highest-scoring visit from the pool. A score of `None` excludes a visit.
        let mut take_best = |importer: Option<&str>, score: &dyn Fn(&Visit) -> Option<u64>| {
            let scores = pool
                .iter()
                .enumerate()
                .filter_map(|(index, visit)| Some((score(visit)?, Reverse(index))));
            let (_, Reverse(index)) = scores.max()?;
            let mut visit = with_party_names(pool.remove(index), importer);
            visit.ready_after_ms = 0;
            Some(visit)
        };
        let narcotics_score = |visit: &Visit| {
            Some(concealed_mass_g(visit, ThreatFamily::Narcotics)? * if is_fruit(visit) { 10 } else { 1 })
        };
        // All eligible visits score the same, so the earliest in the plan is taken.
        let compliant_score = |visit: &Visit, eligible: bool| (eligible && visit.truth.is_compliant()).then_some(0);
        let tip_off = take_best(Some(FRUIT_IMPORTER), &narcotics_score);
        let held = take_best(None, &|visit| {
            concealed_mass_g(visit, ThreatFamily::Weapons).filter(|_| !visit.announcement.manifest.empty)
        });
        let early_arrivals = [
            take_best(None, &unshielded_source_cps),
            take_best(Some(FRUIT_IMPORTER), &narcotics_score),
            held.clone(),
            take_best(None, &|visit| {
                concealed_mass_g(visit, ThreatFamily::Undeclared).filter(|_| has_dangerous_goods(visit))
            }),
            take_best(Some(LISTED_IMPORTER), &|visit| {
                compliant_score(visit, has_dangerous_goods(visit))
            })
            .map(with_importer_details),
            take_best(Some(FRUIT_IMPORTER), &|visit| compliant_score(visit, is_fruit(visit))),
            take_best(Some(FRUIT_IMPORTER), &|visit| compliant_score(visit, is_fruit(visit))),
        ];
        let held_before_arrival = take_best(None, &|visit| Some(visit.index.into()));
        let late_laden_score =
            |visit: &Visit| compliant_score(visit, !visit.announcement.manifest.empty).map(|_| visit.index.into());
        let is_laden = |visit: &Visit| !visit.announcement.manifest.empty;
        let for_image_review = [
            None,
            None,
            Some(ThreatFamily::People),
            None,
            None,
            Some(ThreatFamily::Narcotics),
        ]
        .map(|threat| {
            take_best(None, &|visit| match threat {
                Some(family) => concealed_mass_g(visit, family).filter(|_| is_laden(visit)).map(|_| 0),
                None => compliant_score(visit, is_laden(visit)),
            })
        });
        Self {
            for_image_review: for_image_review.into_iter().flatten().collect(),
            at_sea: Vec::from_iter((0..AT_SEA_CONTAINERS).filter_map(|_| take_best(None, &late_laden_score))),
            reporter: None,
            shares_vessels: false,
            early_arrivals: early_arrivals.into_iter().flatten().collect(),
            held_container: held.map(|visit| visit.equipment.to_string()),
            tip_off,
            held_before_arrival,
        }
    }

    /// Sends the documents of the vessels at sea, and starts reporting the discharge of the other containers.
    pub(super) fn start_vessels(&mut self, port: &Arc<SimulatedPort>, shares_vessels: bool) {
        self.shares_vessels = shares_vessels;
        let documents = documents_at_sea(&self.at_sea, port.plan.options().starts_at);
        let early = self.visits().map(|visit| visit.equipment.to_string()).collect();
        self.reporter = Some(VesselReporter::start(port.clone(), documents, early));
    }

    /// Returns the example cases that arrive at once.
    pub(super) fn first_arrivals(&self) -> Vec<Visit> {
        [&self.early_arrivals[..], &self.for_image_review].concat()
    }

    /// Returns the positions in the plan of all visits that the showcase uses.
    pub(super) fn taken(&self) -> Vec<u32> {
        self.visits().chain(&self.at_sea).map(|visit| visit.index).collect()
    }

    fn visits(&self) -> impl Iterator<Item = &Visit> {
        self.early_arrivals
            .iter()
            .chain(&self.for_image_review)
            .chain(&self.tip_off)
            .chain(&self.held_before_arrival)
    }

    pub(super) fn contains(&self, equipment: &str) -> bool {
        self.visits().any(|visit| visit.equipment.as_str() == equipment)
    }

    /// The container that arrives when it is put on hold.
    pub(super) fn tip_off_container(&self) -> Option<&str> {
        self.tip_off.as_ref().map(|visit| visit.equipment.as_str())
    }

    /// Reacts to a log event: records an air measurement for the held container, reports discharges, and announces the
    /// tip-off container once it is on hold. Announcing is idempotent.
    pub(super) fn handle_event(&self, event: &WatchedEvent, port: &Arc<SimulatedPort>) {
        if event.kind == "announced"
            && self.held_container.as_ref() == Some(&event.equipment)
            && let [inspection] = event.inspections[..]
        {
            tokio::spawn(measure_air(port.clone(), inspection));
        }
        if let Some(reporter) = self.reporter.as_ref().filter(|_| event.kind == "announced")
            && let Some(visit) = event.equipment.parse().ok().and_then(|id| port.plan.visit(&id))
            && self.at_sea.iter().all(|at_sea| at_sea.index != visit.index)
            && (self.shares_vessels || self.contains(&event.equipment))
        {
            reporter.report_discharge(visit);
        }
        let is_put_on_hold =
            |visit: &&Visit| event.kind == "hold_placed" && visit.equipment.as_str() == event.equipment;
        if let Some(visit) = self
            .tip_off
            .as_ref()
            .filter(is_put_on_hold)
            .filter(|_| event.inspections.is_empty())
        {
            let visit = with_vessel_call(visit.clone(), port.plan.options().starts_at);
            let (port, request) = (port.clone(), announcement(&visit, port.clock.now()));
            tokio::spawn(async move { announce(&port, request, 0).await });
        }
    }

    /// Sets the safety instruction, and adds the watch list, the holds and the shadow policy.
    pub(super) async fn prepare(&self, nodes: &Nodes, active: &Policy) -> anyhow::Result<()> {
        let instruction = pb::SetSafetyInstructionRequest {
            context: Some(demo_context("safety-instruction")),
            text: SAFETY_INSTRUCTION.to_owned(),
        };
        nodes
            .write(&instruction)
            .await
            .context("setting the safety instruction")?;
        let list = pb::ImportWatchlistRequest {
            context: Some(demo_context("watch-list")),
            name: "port-alerts".to_owned(),
            files: vec![pb::WatchlistFile {
                name: "port-alerts.csv".to_owned(),
                content: WATCH_LIST.into(),
            }],
            max_age_days: Some(365),
            ..Default::default()
        };
        nodes.write(&list).await.context("importing the watch list")?;
        let held_before_arrival = self
            .held_before_arrival
            .as_ref()
            .map(|visit| visit.equipment.to_string());
        let holds = [
            (
                self.held_container.clone(),
                "Police tip-off: weapons may be hidden among the cargo.",
            ),
            (
                held_before_arrival,
                "Customs at the port of loading reports a replaced seal. Expected with next week's vessel.",
            ),
        ];
        for (equipment_id, reason) in holds {
            let Some(equipment_id) = equipment_id else { continue };
            let request = pb::PlaceHoldRequest {
                context: Some(demo_context(&format!("hold-{equipment_id}"))),
                equipment_id,
                reason: reason.to_owned(),
                ..Default::default()
            };
            nodes.write(&request).await.context("placing a hold")?;
        }
        start_shadow(nodes, active).await.context("starting the shadow policy")
    }

    /// Adds the targeting rules, including `IMAGE_REVIEW_RULE`, which the policy refers to.
    pub(super) async fn add_rules(&self, nodes: &Nodes, active: &Policy) -> anyhow::Result<()> {
        for rule in self.rules(active) {
            let request = pb::AddRuleRequest {
                context: Some(demo_context(&format!("rule-{}", rule.name))),
                definition: Some(rule),
            };
            nodes.write(&request).await.context("adding a rule")?;
        }
        Ok(())
    }

    fn rules(&self, active: &Policy) -> Vec<pb::RuleDefinition> {
        let scan_rule = |name: &str, expression: String, reason: &str, instructions: &str| pb::RuleDefinition {
            name: name.to_owned(),
            expression,
            action: pb::Channel::Scan.into(),
            reason: reason.to_owned(),
            instructions: instructions.to_owned(),
            ignore_unknown: true,
            ..Default::default()
        };
        let mut rules = vec![scan_rule(
            "fruit-latin-america",
            format!("goods.exists(g, g.hs_code.startsWith(\"08\") && g.origin in {FRUIT_ORIGINS:?})"),
            "Cocaine was found in fruit on this route twice last quarter.",
            "Check the reefer unit, the floor and the pallets behind the first row.",
        )];
        let numbers = Vec::from_iter(self.for_image_review.iter().map(|visit| visit.equipment.as_str()));
        rules.push(scan_rule(
            IMAGE_REVIEW_RULE,
            format!("container.number in {numbers:?}"),
            "An image analyst reads these scans before the release.",
            "",
        ));
        if active.selection.is_some() {
            let numbers: Vec<&str> = self
                .early_arrivals
                .iter()
                .map(|visit| visit.equipment.as_str())
                .collect();
            let expression = format!("container.number in {numbers:?}");
            rules.push(scan_rule(
                "demo-cases",
                expression,
                "The demo scans its prepared cases whatever the budget.",
                "",
            ));
        }
        rules
    }
}

/// Adds an address and a registration number that distinguish the importer from the company on the watch list.
fn with_importer_details(mut visit: Visit) -> Visit {
    let mut manifest = Manifest::clone(&visit.announcement.manifest);
    let details = PartyDetails {
        name: LISTED_IMPORTER,
        address: "Alkenkade 48, Rotterdam",
        country: "NL",
    };
    manifest.parties.retain(|party| party.role != PartyRole::Importer);
    manifest
        .parties
        .extend([details.to_value(), "NL900482716".to_owned()].map(|value| Party {
            role: PartyRole::Importer,
            identity: Personal::Open { salt: [0; 16], value },
        }));
    visit.announcement.manifest = manifest.into();
    visit
}

/// Records an air measurement that shows an undeclared fumigant.
async fn measure_air(port: Arc<SimulatedPort>, inspection: u64) {
    let gas = |gas: &str, ppm, detection_limit| pb::GasReading {
        gas: gas.to_owned(),
        concentration: Some(ppm),
        detection_limit,
        unit: "ppm".to_owned(),
        ..Default::default()
    };
    let request = pb::RecordAirRequest {
        context: Some(demo_context("air")),
        inspection,
        gases: vec![gas("phosphine", 1.4, 0.02), gas("carbon monoxide", 3.0, 1.0)],
        ..Default::default()
    };
    if let Err(status) = port.nodes.write(&request).await {
        tracing::warn!(%status, "the air measurement was not recorded");
    }
}

async fn start_shadow(nodes: &Nodes, active: &Policy) -> Result<(), tonic::Status> {
    let mut candidate = Policy {
        name: "earlier-review".to_owned(),
        ..active.clone()
    };
    for family in &mut candidate.families {
        family.review -= SHADOW_THRESHOLD_OFFSET;
    }
    let proposal = pb::ProposePolicyRequest {
        context: Some(demo_context("candidate")),
        policy: Some(encode_policy(&candidate)),
        evaluation: None,
    };
    nodes.write(&proposal).await?;
    let start = pb::StartRolloutRequest {
        context: Some(demo_context("shadow")),
        sha256: candidate.digest().0.to_vec().into(),
        canary: None,
        reason: "How many more reviews does a lower threshold cost?".to_owned(),
    };
    nodes.write(&start).await
}

/// Returns whether the visit is free of distractions: it has a valid number that matches the one painted on the
/// container, an accurate declared mass and at most one threat.
fn is_clear_example(visit: &Visit) -> bool {
    let truth = &visit.truth;
    visit.equipment.findings().is_empty()
        && truth.painted == visit.equipment
        && !truth.careless_mass
        && truth.families.len() <= 1
}

fn concealed_mass_g(visit: &Visit, family: ThreatFamily) -> Option<u64> {
    let hidden = visit.truth.concealed.iter().find(|item| item.family == family);
    hidden.map(|item| item.mass_g)
}

fn unshielded_source_cps(visit: &Visit) -> Option<u64> {
    concealed_mass_g(visit, ThreatFamily::Nuclear)?;
    let mut sources = visit.truth.sources.iter();
    let source =
        sources.find(|candidate| candidate.kind == SourceKind::Industrial && candidate.shielding == Shielding::None)?;
    Some(source.gamma_cps.into())
}

fn is_fruit(visit: &Visit) -> bool {
    let mut goods = visit.announcement.manifest.goods.iter();
    goods.any(|item| item.commodity_code.starts_with("08") && FRUIT_ORIGINS.contains(&item.origin.as_str()))
}

fn has_dangerous_goods(visit: &Visit) -> bool {
    let mut goods = visit.announcement.manifest.goods.iter();
    goods.any(|item| item.dangerous_goods.is_some()) && visit.truth.sources.is_empty()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_simulator::PortOptions;

    use super::*;
    use crate::simulated_port::TERMINAL;

    #[test]
    fn each_case_uses_a_distinct_container() {
        for seed in [1, 7] {
            let showcase = Showcase::choose(&PortPlan::new(
                seed,
                5_000,
                PortOptions::for_terminal(TERMINAL).unwrap(),
            ));
            let numbers: BTreeSet<_> = showcase.visits().map(|visit| &visit.equipment).collect();
            assert_eq!(numbers.len(), 15, "seed {seed}");
            assert!(
                showcase
                    .early_arrivals
                    .iter()
                    .any(|visit| unshielded_source_cps(visit).is_some())
            );
            assert!(showcase.tip_off.is_some_and(|visit| !visit.truth.is_compliant()));
        }
    }
}
