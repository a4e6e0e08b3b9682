//! Installs a story's policy, lanes, watch list, hold and waiver.

use anyhow::{Context as _, Error, Result};
use portcullis_config::{policy_from_toml, shipped_models};
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::command::{
    ExternalBody, ImageReviewCommand, RolloutCommand, ScanCommand, TargetingCommand, VisitCommand,
};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, LaneId, Timestamp};
use portcullis_domain::model::Model;
use portcullis_domain::placement::{ActorKey, FUSION_SHARDS};
use portcullis_domain::policy::{Policy, Requirement};
use portcullis_domain::scan::ScannerSpec;
use portcullis_domain::scan_waiver::{WaiverChange, WaiverTerms};
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::{ListVersion, RuleSpec};
use portcullis_domain::version::Version;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

use crate::documents::{TARGETED_CODE, TARGETED_WORD};
use crate::mishap::Source;
use crate::story::{Feature, HELD_BILL, START_MS, Story, TARGETED_COUNTRY};
use crate::traffic::TRIAL_LANE;

pub(super) const TERMINAL: &str = "east";
pub(super) const ANALYST: &str = "ana";
pub(super) const LIST: &str = "own";
pub(super) const DRAW_KEY: SecretKey = SecretKey([9; 32]);
/// Stands for any record in the personal data store.
pub(super) const STORED: Digest = Digest([7; 32]);
const POLICY: &str = include_str!("../../../../cluster-config/policies/x-ray-only.toml");

/// Returns the policy that `setup` activates.
pub(crate) fn setup_policy() -> Result<Policy> {
    Ok(policy_from_toml(POLICY)?)
}

/// Returns the ledger that the stories under `policy` start from, and that policy's models.
pub(super) fn bootstrap(version: Version, policy: Policy) -> Result<(Ledger, LearnedModels)> {
    let mut driver = LedgerDriver::streaming(Timestamp(START_MS), 0);
    driver
        .bootstrap(build::CLUSTER, Policy::initial(), version)
        .map_err(Error::msg)?;
    driver.install_lanes([]).map_err(Error::msg)?;
    driver.set_draw_key(&DRAW_KEY, STORED).map_err(Error::msg)?;
    let find_model = |digest| shipped_models().into_iter().find(|bytes| Digest::of(bytes) == digest);
    if let Some(digest) = policy.image_model {
        let model = find_model(digest).context("the policy's image model is not shipped")?;
        driver
            .send_external("admin", ExternalBody::AddModel(Model::new(model)?))
            .map_err(Error::msg)?;
    }
    let models = LearnedModels::for_policy(&policy, |digest| LearnedModel::read(find_model(*digest)?).ok());
    if policy != Policy::initial() {
        driver.activate_policy(policy).map_err(Error::msg)?;
    }
    Ok((driver.ledger, models))
}

pub(crate) fn sensor_of(source: Source) -> Modality {
    match source {
        Source::Manifest => Modality::Manifest,
        Source::Portal => Modality::Radiation,
        Source::Camera => Modality::Ocr,
        Source::Scale => Modality::Weighbridge,
        Source::Xray | Source::Image => Modality::Radiography,
    }
}

fn policy(story: &Story, mut policy: Policy) -> Policy {
    policy.name = "mishaps".to_owned();
    policy.selection = story.has(Feature::Selective).then(|| SelectionPolicy::with_budget(0));
    policy.image_review.take_if(|_| !story.has(Feature::Analysts));
    let requires_portal = policy.required.iter().any(|item| item.modality == Modality::Radiation);
    if story.has(Feature::PortalRequired) && !requires_portal {
        policy.required.insert(
            0,
            Requirement {
                modality: Modality::Radiation,
                ..policy.required[0].clone()
            },
        );
    }
    policy
}

fn add_rule(name: &str, source: String, action: Channel) -> Result<ExternalBody> {
    let rule = RuleSpec {
        name: name.parse()?,
        condition: portcullis_rules::compile(&source)?,
        source,
        action,
        sensors: Vec::new(),
        // A document check would hide that a targeted code was not read.
        review_unknown: action == Channel::Scan,
        urgency: Default::default(),
        owner: ANALYST.parse()?,
        from: None,
        until: None,
        note: STORED,
    };
    Ok(ExternalBody::Targeting(TargetingCommand::AddRule(rule.into())))
}

pub(super) fn install(driver: &mut LedgerDriver, story: &Story) -> Result<()> {
    let policy = policy(
        story,
        Policy::clone(driver.ledger.policy().context("no policy is active")?.1),
    )
    .into();
    let mut send = |body| driver.send_external_from("setup", ANALYST, body).map_err(Error::msg);
    send(ExternalBody::AdoptPolicy {
        policy,
        reason: String::new(),
    })?;
    if !story.live_devices.is_empty() {
        let sensors = Vec::from_iter(story.live_devices.iter().copied().map(sensor_of));
        send(ExternalBody::DefineLane(build::lane(LaneId(1), TERMINAL, &sensors)))?;
    }
    for lane in story.lanes() {
        for source in Source::DEVICES
            .into_iter()
            .filter(|device| !story.live_devices.contains(device))
        {
            send(ExternalBody::Scan(ScanCommand::Install {
                spec: ScannerSpec {
                    id: source.scanner(lane).parse()?,
                    terminal: TERMINAL.parse()?,
                    public_key: None,
                    quiet_ms: 0,
                },
                lane: Some(LaneId(lane)),
                sensors: vec![sensor_of(source)],
                offset_ms: None,
                window_ms: None,
            }))?;
        }
    }
    if story.has(Feature::TrialLane) {
        let (lane, reason) = (LaneId(TRIAL_LANE), "trial".to_owned());
        send(ExternalBody::Rollout(RolloutCommand::SetLaneMode {
            lane,
            observe_only: true,
            reason,
        }))?;
    }
    if story.has(Feature::Selective) {
        send(add_rule(
            "targeted",
            format!("container.dispatch_country == '{TARGETED_COUNTRY}'"),
            Channel::Scan,
        )?)?;
    }
    if story.format.is_some() {
        let test = format!("g.hs_code.startsWith('{TARGETED_CODE}') || g.description.contains('{TARGETED_WORD}')");
        send(add_rule(
            "goods",
            format!("goods.exists(g, {test})"),
            Channel::Examination,
        )?)?;
    }
    let list = ListVersion {
        name: LIST.parse()?,
        version: STORED,
        record: STORED,
        entries: 1,
        max_age_days: 7,
    };
    send(ExternalBody::Targeting(TargetingCommand::ImportList(list)))?;
    let key = StopKey {
        target: StopTarget::Bill(HELD_BILL.parse()?),
        agency: Agency::Police,
    };
    send(ExternalBody::Visit(VisitCommand::PlaceStop { key, note: STORED }))?;
    send(ExternalBody::ImageReview(ImageReviewCommand::StartDuty {
        terminals: Vec::new(),
    }))?;
    let actors = story
        .lanes()
        .map(|lane| ActorKey::Lane(LaneId(lane)))
        .chain([ActorKey::Scheduler(TERMINAL.parse()?)]);
    for place in build::placements(actors).skip(FUSION_SHARDS.into()) {
        driver.send_as_leader(place).map_err(Error::msg)?;
    }
    if story.has(Feature::ScanWaiver) {
        waive_scans(driver)?;
    }
    Ok(())
}

/// Lets two officers waive the scans of the whole terminal.
fn waive_scans(driver: &mut LedgerDriver) -> Result<()> {
    let sign = |driver: &mut LedgerDriver, officer, change| {
        let reason = "the X-ray is down".to_owned();
        let body = ExternalBody::Targeting(TargetingCommand::ChangeScanWaiver { change, reason });
        driver.send_external_from("setup", officer, body).map_err(Error::msg)
    };
    let terms = WaiverTerms {
        terminal: TERMINAL.parse()?,
        containers: None,
        hours: 8,
    };
    sign(driver, "ben", WaiverChange::Propose(terms))?;
    let (id, _) = driver.ledger.scan_waivers().next().context("no waiver was proposed")?;
    sign(driver, "cora", WaiverChange::Confirm(id))?;
    Ok(())
}
