//! Fictional company names for the numbered parties of the simulator.

use portcullis_domain::manifest::{Manifest, PartyRole, Personal};
use portcullis_simulator::Visit;

const SURNAMES: [&str; 24] = [
    "Aldervik",
    "Brenholm",
    "Corvassa",
    "Dunmarrow",
    "Elstrand",
    "Fennimark",
    "Gravesund",
    "Halvorne",
    "Istravel",
    "Jorvanta",
    "Kestrand",
    "Lowenmark",
    "Marrowby",
    "Norvelde",
    "Ostermoor",
    "Pellworth",
    "Quenmore",
    "Rauhfeld",
    "Stavrholt",
    "Tolvane",
    "Ulmenried",
    "Varnhoff",
    "Wexcombe",
    "Yarrowden",
];
const IMPORTER_SUFFIXES: [&str; 5] = [
    "Trading GmbH",
    "Imports Ltd",
    "Wholesale BV",
    "Distribution SA",
    "Supplies Oy",
];

/// Returns a copy of `visit` with party numbers replaced by names. A number always maps to the same name. `importer`,
/// if given, overrides the importer's name.
pub fn with_party_names(visit: &Visit, importer: Option<&str>) -> Visit {
    let mut manifest = Manifest::clone(&visit.announcement.manifest);
    for party in &mut manifest.parties {
        // An `Open` identity holds the name in plain text.
        if let Personal::Open { value, .. } = &mut party.identity {
            let name_override = importer.filter(|_| party.role == PartyRole::Importer);
            *value = name_override.map_or_else(|| company_name(party.role, value), str::to_owned);
        }
    }
    let mut visit = visit.clone();
    visit.announcement.manifest = manifest.into();
    visit
}

fn company_name(role: PartyRole, code: &str) -> String {
    let number: usize = code.trim_start_matches(char::is_alphabetic).parse().unwrap_or(0);
    let suffix = match role {
        PartyRole::Carrier => "Container Line",
        PartyRole::Declarant | PartyRole::Agent => "Customs Brokers",
        _ => IMPORTER_SUFFIXES[number / SURNAMES.len() % IMPORTER_SUFFIXES.len()],
    };
    format!("{} {suffix}", SURNAMES[number % SURNAMES.len()])
}
