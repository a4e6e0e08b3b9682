//! Adapts the shipped policy for a demo with prepared cases, and for a port file.

use portcullis_client::call;
use portcullis_config::all_detectors_policy;
use portcullis_domain::device_duty::DutyChange;
use portcullis_domain::evidence::Modality;
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::policy::{Policy, Requirement, Tier};
use portcullis_proto::v1 as pb;
use portcullis_wire::device_duty::encode_duty_change;
use portcullis_wire::policy::encode_policy;

use super::timetable::PortTimetable;
use crate::simulated_port::{CALL_TIMEOUT, Nodes, demo_context};

/// The targeting rule that selects the scans for the demo user to review.
pub(super) const IMAGE_REVIEW_RULE: &str = "scans-to-read";
/// Share of scans, beyond those that `IMAGE_REVIEW_RULE` selects, that go to image review in a demo that runs until
/// stopped. It amounts to about two scans a minute.
const IMAGE_REVIEW_PPM: u32 = 50_000;

/// Enables image review, and requires only X-ray evidence, so that a scan supplied by the user is assessed without
/// other sensors.
pub(super) fn for_interactive_demo(mut policy: Policy, endless: bool) -> anyhow::Result<Policy> {
    "demo".clone_into(&mut policy.name);
    policy
        .required
        .retain(|requirement| requirement.modality == Modality::Radiography);
    policy.image_review = Some(ImageReviewPolicy {
        share_ppm: if endless { IMAGE_REVIEW_PPM } else { 0 },
        rules: vec![IMAGE_REVIEW_RULE.parse()?],
        // The limits are long because the port clock runs faster than real time.
        timeout_s: 3 * 3_600,
        overdue_s: 24 * 3_600,
        ..ImageReviewPolicy::default()
    });
    Ok(policy)
}

/// Requires the sensors that a port file names. Containers are scanned twice only if a lane is built for that. Drift is
/// not watched, because the baseline was learned on lanes with every sensor.
pub(super) fn for_port_file(policy: Policy, timetable: &PortTimetable) -> Policy {
    let required = timetable.required_sensors().map(|(modality, scope)| Requirement {
        modality,
        scope,
        degraded_is_enough: true,
        otherwise: Tier::Review,
    });
    let look_again = policy.look_again.filter(|rescan| {
        let mut lanes = timetable.file.lanes.iter();
        lanes.any(|lane| lane.sensors.contains(&rescan.with) && !lane.sensors.contains(&rescan.makes_up_for))
    });
    Policy {
        name: "port-file".to_owned(),
        required: required.collect(),
        look_again,
        watch: None,
        ..policy
    }
}

/// Makes a device optional, because the user's own files rarely come from every sensor.
pub(super) async fn make_optional(nodes: &Nodes, device: &str) -> anyhow::Result<()> {
    let reason = "users bring their own files";
    let request = pb::ChangeDeviceDutyRequest {
        context: Some(demo_context(&format!("optional-{device}"))),
        change: Some(encode_duty_change(&device.parse()?, DutyChange::MakeOptional, reason)),
    };
    Ok(nodes.write(&request).await?)
}

/// Activates a policy that requires all sensors, as the detector fault drills expect. Returns `false` without a change
/// if `demo_policy` is no longer active.
pub(super) async fn require_all_sensors(nodes: &Nodes, demo_policy: Policy) -> anyhow::Result<bool> {
    let active = call(&nodes.nth(0), &pb::GetPolicyRequest::default(), CALL_TIMEOUT)
        .await?
        .record;
    if active.is_none_or(|active| active.sha256[..] != demo_policy.digest().0) {
        return Ok(false);
    }
    let policy = Policy {
        name: "demo-all-sensors".to_owned(),
        required: all_detectors_policy()?.required,
        ..demo_policy
    };
    let request = pb::ActivatePolicyRequest {
        context: Some(demo_context("all-sensors")),
        policy: Some(encode_policy(&policy)),
        reason: "a drill tests the lanes".to_owned(),
    };
    nodes.write(&request).await?;
    Ok(true)
}
