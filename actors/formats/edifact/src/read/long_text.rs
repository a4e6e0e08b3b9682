//! Divides text that is too long for one field into overlapping pieces, so that all of it is screened.

use portcullis_documents::unread;
use portcullis_domain::manifest::{PartyDetails, PartyRole, TEXT_MAX};

use super::notes::Notes;

/// The longest name that `unread::encode_party` keeps.
const NAME_BYTES_MAX: usize = TEXT_MAX - 4;
/// A name of up to this length is whole in at least one piece.
pub(super) const OVERLAP_BYTES: usize = 100;

/// Splits `text` into pieces of at most `max_bytes`, between words where possible.
pub(super) fn pieces(mut text: &str, max_bytes: usize) -> Vec<&str> {
    debug_assert!(max_bytes > 3 * OVERLAP_BYTES);
    let boundary_before = |text: &str, limit: usize| {
        let mut offsets = (limit - OVERLAP_BYTES..=limit).rev();
        let space = offsets.clone().find(|offset| text.as_bytes()[*offset] == b' ');
        space
            .or_else(|| offsets.find(|offset| text.is_char_boundary(*offset)))
            .unwrap_or(limit)
    };
    let mut pieces = Vec::new();
    while text.len() > max_bytes {
        let end = boundary_before(text, max_bytes);
        pieces.push(&text[..end]);
        text = text[boundary_before(text, end - OVERLAP_BYTES)..].trim_start();
    }
    pieces.push(text);
    pieces
}

pub(super) fn name_only(name: &str) -> PartyDetails<'_> {
    PartyDetails {
        name,
        ..PartyDetails::default()
    }
}

/// Encodes a party. A long remark or address continues in further parties with the role `Other`. A trader's name is
/// matched as a whole, so one that does not fit adds a finding for `field`.
pub(super) fn party_values(
    role: PartyRole,
    party: PartyDetails<'_>,
    field: &str,
    notes: &mut Notes,
) -> Vec<(PartyRole, String)> {
    if party.name.is_empty() {
        return Vec::new();
    }
    let names = pieces(party.name, NAME_BYTES_MAX);
    notes.extend((names.len() > 1 && role != PartyRole::Other).then(|| unread::truncation_finding(field)));
    let (first, is_complete) = unread::encode_party(PartyDetails {
        name: names[0],
        ..party
    });
    let address = if is_complete {
        Vec::new()
    } else {
        pieces(party.address, NAME_BYTES_MAX)
    };
    let rest = names[1..]
        .iter()
        .chain(&address)
        .map(|piece| (PartyRole::Other, name_only(piece).to_value()));
    std::iter::once((role, first)).chain(rest).collect()
}
