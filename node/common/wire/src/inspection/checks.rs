//! Encodes the checks of a visit.

use portcullis_domain::checks::{Check, CheckKind, CheckState};
use portcullis_domain::explanation::{Cause, Headline, explain};
use portcullis_domain::fusion::Reason;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_proto::v1 as pb;

use crate::audience::Audience;
use crate::detail::encode_detail;

pub(super) fn encode_check(check: &Check) -> pb::Check {
    pb::Check {
        name: check.kind.name().to_owned(),
        state: check.state.as_str().to_owned(),
        reason: match check.state {
            CheckState::NotMade(reason) => reason.as_str().to_owned(),
            _ => String::new(),
        },
        required: check.required,
        lane: check.lane.map(|lane| lane.0),
        source: check.source.as_ref().map(ToString::to_string).unwrap_or_default(),
        evidence: check.evidence.clone(),
        detail: check.detail.to_string(),
        facts: check
            .detail
            .as_verbatim()
            .is_none()
            .then(|| encode_detail(&check.detail)),
    }
}

/// Returns the headline of a verdict that found nothing while a check was not made, and `None` for any other verdict.
pub(super) fn qualified_headline(audience: Audience, tier: Tier, cause: &Cause, checks: &[Check]) -> Option<Headline> {
    let missed = checks
        .iter()
        .filter(|check| matches!(check.state, CheckState::NotMade(_)));
    let not_made = Vec::from_iter(missed.map(|check| check.kind));
    (cause.reason == Reason::NothingAgainst && !not_made.is_empty()).then(|| Headline {
        cause: (audience == Audience::Customs || cause.opaque_percent.is_some()).then(|| cause.clone()),
        not_made: if audience == Audience::Customs {
            not_made
        } else {
            Vec::new()
        },
        ..Headline::from_verdict(tier, cause.clone())
    })
}

/// Adds the checks of `case` to the result of [`super::encode_verdict`]. Identity and parties are left out, because
/// offline screening has neither a lane nor watch lists.
pub fn add_offline_checks(encoded: &mut pb::Inspection, case: &Inspection, policy: &Policy) {
    let mut checks = case.checks(policy);
    checks.retain(|check| !matches!(check.kind, CheckKind::Identity | CheckKind::Parties));
    checks.iter_mut().for_each(|check| check.source = None);
    encoded.checks = checks.iter().map(encode_check).collect();
    if let Some((tier, explanation)) = case.proposed_tier().zip(explain(policy, case))
        && let Some(headline) = qualified_headline(Audience::Customs, tier, &explanation.cause, &checks)
    {
        encoded.explanation.get_or_insert_default().sentence = headline.sentence();
        encoded.headline = Some(super::headline::encode(&headline));
    }
}
