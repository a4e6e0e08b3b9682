//! Extracts gas hazards from remarks and handling instructions before that text is sealed or dropped.

use std::collections::BTreeSet;

use portcullis_domain::air::{gas_hazards_in, keep_gas_remarks};
use portcullis_domain::command::{DocumentCommand, ExternalBody, ExternalCommand};
use portcullis_domain::version::Rule;
use portcullis_edifact::ScreeningText;

use super::read::Document;
use crate::services::Core;

fn hazards_in(texts: &[ScreeningText]) -> BTreeSet<u16> {
    texts.iter().flat_map(|text| gas_hazards_in(&text.value)).collect()
}

impl Core {
    fn gas_remarks_enabled(&self) -> bool {
        self.consensus
            .peek(|ledger| ledger.is_rule_active(Rule::GasRemarksAreKept))
    }

    /// Records the gas hazards in each container's manifest. Text in a message header applies to all containers of the
    /// message.
    pub(super) fn record_document_gas_hazards(&self, document: &mut Document) {
        if !self.gas_remarks_enabled() {
            return;
        }
        for message in &mut document.messages {
            let shared = hazards_in(&message.asides);
            for item in &mut message.items {
                let content = match &mut item.command {
                    Some(DocumentCommand::Declare { announcement, .. }) => &mut announcement.manifest,
                    Some(DocumentCommand::Report(command)) => &mut command.report.content,
                    _ => continue,
                };
                keep_gas_remarks(content, &hazards_in(&item.asides) | &shared);
            }
        }
    }

    /// Records the gas hazards of documents that the client parsed itself and submitted as commands.
    pub(in crate::services) fn record_command_gas_hazards(&self, commands: &mut [ExternalCommand]) {
        if !self.gas_remarks_enabled() {
            return;
        }
        for command in commands {
            match &mut command.body {
                ExternalBody::Announce(announcement) => keep_gas_remarks(&mut announcement.manifest, []),
                ExternalBody::Amend {
                    declaration: Some(declaration),
                    ..
                } => keep_gas_remarks(declaration, []),
                _ => {}
            }
        }
    }
}
