//! Adds the finding about vague goods descriptions to announcements and amendments, so that rules can test it.

use portcullis_detectors::manifest::VagueGoods;
use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::FINDINGS_MAX;

pub(crate) fn note(vague: &VagueGoods, body: &mut ExternalBody) {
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
    if DocumentKind::of(manifest) == DocumentKind::Plan {
        return;
    }
    for finding in vague.findings(manifest) {
        // A sender must not hide it behind findings of its own. These two change what happens, and so stay.
        let stays = [FindingCode::TextUnread, FindingCode::Simulated];
        let spare = findings.iter().rposition(|one| !stays.contains(&one.code));
        match spare.filter(|_| findings.len() == FINDINGS_MAX) {
            Some(at) => findings[at] = finding,
            None if findings.len() < FINDINGS_MAX => findings.push(finding),
            None => {}
        }
    }
}
