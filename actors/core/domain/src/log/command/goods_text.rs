//! The goods descriptions in a command.

use super::{DocumentCommand, ExternalBody};
use crate::base::finding::Finding;
use crate::freight::equipment::EquipmentId;
use crate::freight::goods_text::intake;
use crate::freight::house_bills;
use crate::freight::manifest::packed::PackedManifest;

impl ExternalBody {
    /// Returns whether `Ledger::read_goods_text` may change the command. This test needs no ledger.
    pub fn has_goods_text_to_read(&mut self) -> bool {
        self.manifest_mut().is_some_and(|(_, manifest, _)| {
            intake::has_work(manifest) || !house_bills::groupage_bills(manifest).is_empty()
        })
    }

    /// Returns the manifest that the command declares or reports, with its container and findings.
    pub fn manifest_mut(&mut self) -> Option<(&EquipmentId, &mut PackedManifest, &mut Vec<Finding>)> {
        match self {
            Self::Announce(announcement) | Self::Document(DocumentCommand::Declare { announcement, .. }) => Some((
                &announcement.equipment,
                &mut announcement.manifest,
                &mut announcement.findings,
            )),
            Self::Amend {
                equipment,
                declaration,
                findings,
                ..
            } => Some((equipment, declaration.as_mut()?, findings)),
            Self::Document(DocumentCommand::Report(command)) => {
                Some((&command.equipment, &mut command.report.content, &mut command.findings))
            }
            _ => None,
        }
    }
}
