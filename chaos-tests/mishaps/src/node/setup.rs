//! Installs a story's policy, lanes, watch list and hold.

use anyhow::{Context as _, Error, Result};
use portcullis_config::{policy_from_toml, shipped_models};
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::command::{
    ExternalBody, ImageReviewCommand, RolloutCommand, ScanCommand, TargetingCommand, VisitCommand,
};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, LaneId, Timestamp};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::model::Model;
use portcullis_domain::placement::{ActorKey, FUSION_SHARDS};
use portcullis_domain::policy::{Policy, Requirement};
use portcullis_domain::scan::ScannerSpec;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::{BinaryOp, Condition, Expr, Field, ListVersion, RuleSpec};
use portcullis_domain::version::Version;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};
use portcullis_driver::{LedgerDriver, build};

use crate::files::{HELD_BILL, TARGETED_COUNTRY};
use crate::mishap::Source;
use crate::story::{Feature, START_MS, Story};
use crate::traffic::TRIAL_LANE;

pub(super) const TERMINAL: &str = "east";
pub(super) const ANALYST: &str = "ana";
pub(super) const LIST: &str = "own";
pub(super) const DRAW_KEY: SecretKey = SecretKey([9; 32]);
/// Stands for any record in the personal data store.
pub(super) const STORED: Digest = Digest([7; 32]);
const POLICY: &str = include_str!("../../../../cluster-config/policies/x-ray-only.toml");

/// Returns the ledger that every story starts from, and its policy's models.
pub(super) fn bootstrap(version: Version) -> Result<(Ledger, LearnedModels)> {
    let (mut driver, policy) = (
        LedgerDriver::streaming(Timestamp(START_MS), 0),
        policy_from_toml(POLICY)?,
    );
    driver
        .bootstrap(build::CLUSTER, Policy::initial(), version)
        .map_err(Error::msg)?;
    driver.install_lanes([]).map_err(Error::msg)?;
    driver.set_draw_key(&DRAW_KEY, STORED).map_err(Error::msg)?;
    let model = shipped_models()
        .into_iter()
        .find(|bytes| Some(Digest::of(bytes)) == policy.image_model);
    let model = model.context("the policy's image model is not shipped")?;
    driver
        .send_external("admin", ExternalBody::AddModel(Model::new(model)?))
        .map_err(Error::msg)?;
    let models = LearnedModels::for_policy(&policy, |_| LearnedModel::read(model).ok());
    driver.activate_policy(policy).map_err(Error::msg)?;
    Ok((driver.ledger, models))
}

fn policy(story: &Story, mut policy: Policy) -> Policy {
    policy.name = "mishaps".to_owned();
    policy.selection = story.has(Feature::Selective).then(|| SelectionPolicy::with_budget(0));
    policy.image_review.take_if(|_| !story.has(Feature::Analysts));
    if story.has(Feature::PortalRequired) {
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
    for lane in story.lanes() {
        let sensors = [
            Modality::Radiation,
            Modality::Ocr,
            Modality::Weighbridge,
            Modality::Radiography,
        ];
        for (source, sensor) in Source::DEVICES.into_iter().zip(sensors) {
            send(ExternalBody::Scan(ScanCommand::Install {
                spec: ScannerSpec {
                    id: source.scanner(lane).parse()?,
                    terminal: TERMINAL.parse()?,
                    public_key: None,
                    quiet_ms: 0,
                },
                lane: Some(LaneId(lane)),
                sensors: vec![sensor],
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
        let (field, country) = (
            Expr::Field(Field::DispatchCountry),
            Expr::String(TARGETED_COUNTRY.to_owned()),
        );
        let rule = RuleSpec {
            name: "targeted".parse()?,
            source: format!("container.dispatch_country == '{TARGETED_COUNTRY}'"),
            condition: Condition::new(Expr::Binary(BinaryOp::Equal, field.into(), country.into()))
                .ok()
                .context("invalid rule")?,
            action: Channel::Scan,
            sensors: Vec::new(),
            review_unknown: true,
            owner: ANALYST.parse()?,
            from: None,
            until: None,
            note: STORED,
        };
        send(ExternalBody::Targeting(TargetingCommand::AddRule(rule.into())))?;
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
    Ok(())
}
