//! Conversions for the image review section of a policy.

use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::policy::RULES_MAX;
use portcullis_proto::v1 as pb;

use crate::audience::Audience;
use crate::invalid::{self, InvalidField};

pub(super) fn decode(section: pb::PolicyImageReview) -> Result<ImageReviewPolicy, InvalidField> {
    if section.redacted {
        let reason = "this copy lacks its terms of image review; get the policy with a customs role";
        return Err(InvalidField::new("redacted", reason));
    }
    let mut rules = invalid::bounded_list("rules", section.rules, RULES_MAX, |name| invalid::parse("", &name))?;
    rules.sort_unstable();
    Ok(ImageReviewPolicy {
        share_ppm: section.share_ppm,
        score_from: section.score_from_milli_decibans,
        rules,
        second_read_ppm: section.second_read_ppm,
        timeout_s: section.timeout_s,
        overdue_s: section.overdue_s,
        // Whether a released container stays released while an additional image of it is reviewed.
        drive_on: section.drive_on,
    })
}

/// Redacts the section for everyone but customs, because it reveals which images are not reviewed.
pub(super) fn encode(section: &ImageReviewPolicy, audience: Audience) -> pb::PolicyImageReview {
    match audience {
        Audience::Logistics => pb::PolicyImageReview {
            redacted: true,
            ..Default::default()
        },
        Audience::Customs => pb::PolicyImageReview {
            share_ppm: section.share_ppm,
            score_from_milli_decibans: section.score_from,
            rules: section.rules.iter().map(ToString::to_string).collect(),
            second_read_ppm: section.second_read_ppm,
            timeout_s: section.timeout_s,
            overdue_s: section.overdue_s,
            drive_on: section.drive_on,
            redacted: false,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customs_gets_the_whole_section_and_a_redacted_copy_cannot_be_activated() {
        let section = ImageReviewPolicy {
            share_ppm: 54_321,
            score_from: Some(-20_000),
            rules: vec!["reefers".parse().unwrap()],
            second_read_ppm: 7,
            drive_on: true,
            ..Default::default()
        };
        assert_eq!(decode(encode(&section, Audience::Customs)).unwrap(), section);
        let public = encode(&section, Audience::Logistics);
        assert_eq!((public.share_ppm, public.rules.len()), (0, 0));
        assert_eq!(decode(public).unwrap_err().field, "redacted");
    }
}
