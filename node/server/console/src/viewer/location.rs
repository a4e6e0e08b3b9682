//! Reads where a container is in an image from the findings of its evidence.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::detail_value::Kind;

/// The last part of an outline whose container has its front at the right.
pub(super) const MIRRORED: &str = ",mirrored";

fn find<'a>(evidence: &'a pb::Evidence, code: &str) -> Option<&'a pb::Finding> {
    let mut findings = evidence.findings.iter().filter_map(|item| item.finding.as_ref());
    findings.find(|item| item.code == code)
}

/// Returns the id of the message that says which of the containers in the image belongs to the case.
pub(crate) fn shared_image_message(evidence: &pb::Evidence) -> Option<&str> {
    let finding = find(evidence, "SHARED_IMAGE")?;
    Some(match &finding.facts {
        Some(facts) => facts.id.as_str(),
        None => legacy::shared_image_message(&finding.detail),
    })
}

/// Returns the container's outline in a form that can be passed in a URL: `left,top,right,bottom` in the scanner's
/// pixels, optionally followed by [`MIRRORED`]. It is empty if no container was located.
pub(crate) fn container_outline(evidence: &pb::Evidence) -> String {
    let located = find(evidence, "CONTAINER_LOCATED").and_then(|finding| match &finding.facts {
        Some(facts) => corners_and_mirroring(facts),
        None => legacy::corners_and_mirroring(&finding.detail),
    });
    let (corners, is_mirrored) = located.unwrap_or_default();
    corners + if is_mirrored { MIRRORED } else { "" }
}

fn corners_and_mirroring(facts: &pb::Detail) -> Option<(String, bool)> {
    let argument = |name: &str| {
        let argument = facts.arguments.iter().find(|argument| argument.name == name)?;
        argument.value.as_ref()?.kind.as_ref()
    };
    let [left, top, right, bottom] = ["left_px", "top_px", "right_px", "bottom_px"].map(|name| match argument(name)? {
        Kind::Number(number) => Some(number.as_str()),
        _ => None,
    });
    let is_mirrored = matches!(argument("mirrored"), Some(Kind::Detail(_)));
    Some(([left?, top?, right?, bottom?].join(","), is_mirrored))
}

/// Parses the sentences of cluster versions 1 to 6. The console depends only on the API, so these parsers cannot live
/// with the domain's.
mod legacy {
    pub(super) fn shared_image_message(text: &str) -> &'static str {
        match text {
            "this container is the left one" => "image-shared-left",
            "this container is the right one" => "image-shared-right",
            _ => "image-shared-order-unknown",
        }
    }

    pub(super) fn corners_and_mirroring(text: &str) -> Option<(String, bool)> {
        let (corners, rest) = text.split_once("(pixels ")?.1.split_once(')')?;
        Some((corners.replace(" to ", ","), rest.contains("front at the right")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evidence(code: &str, text: &str, facts: Option<pb::Detail>) -> pb::Evidence {
        let finding = Some(pb::Finding {
            code: code.to_owned(),
            detail: text.to_owned(),
            facts,
            ..Default::default()
        });
        pb::Evidence {
            findings: vec![pb::NotedFinding { sample: 0, finding }],
            ..Default::default()
        }
    }

    fn message(id: &str, arguments: Vec<(&str, Kind)>) -> pb::Detail {
        let arguments = arguments.into_iter().map(|(name, kind)| pb::DetailArgument {
            name: name.to_owned(),
            value: Some(pb::DetailValue { kind: Some(kind) }),
        });
        pb::Detail {
            id: id.to_owned(),
            arguments: arguments.collect(),
        }
    }

    #[test]
    fn reads_the_outline_from_facts_or_old_text() {
        let edges = [("left_px", 399), ("top_px", 60), ("right_px", 1008), ("bottom_px", 297)];
        let mut arguments = Vec::from(edges.map(|(name, edge)| (name, Kind::Number(edge.to_string()))));
        arguments.push(("mirrored", Kind::Detail(message("image-front-at-right", Vec::new()))));
        for (text, facts) in [
            ("6.1 m container (pixels 399,60 to 1008,297), front at the right", None),
            ("", Some(message("image-container-located", arguments))),
        ] {
            let outline = container_outline(&evidence("CONTAINER_LOCATED", text, facts));
            assert_eq!(outline, "399,60,1008,297,mirrored");
        }
    }

    #[test]
    fn facts_decide_which_container_is_meant() {
        let facts = message("image-shared-left", Vec::new());
        let shared = evidence("SHARED_IMAGE", "this container is the right one", Some(facts));
        assert_eq!(shared_image_message(&shared), Some("image-shared-left"));
    }
}
