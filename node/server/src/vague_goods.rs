//! Adds the finding about vague goods descriptions to announcements and amendments, so that targeting rules can match
//! on it.

use portcullis_detectors::manifest::VagueGoods;
use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::document::DocumentKind;

pub(crate) fn add_findings(vague_goods: &VagueGoods, body: &mut ExternalBody) {
    let (manifest, findings) = match body {
        ExternalBody::Announce(announcement)
        | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
            (&announcement.manifest, &mut announcement.findings)
        }
        ExternalBody::Amend {
            declaration: Some(declaration),
            findings,
            ..
        } => (&*declaration, findings),
        _ => return,
    };
    // Skip plans, such as a vessel's stowage plan.
    if DocumentKind::of(manifest) == DocumentKind::Plan {
        return;
    }
    for finding in vague_goods.findings(manifest) {
        finding.add_to(findings);
    }
}
