//! Determines whether a message is an original declaration, a correction or a cancellation.

use super::{DeclarationError, excerpt};
use crate::xml::{Element, XmlLocation};

/// The message function of a declaration that lists goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MessageFunction {
    /// A new or retransmitted declaration.
    Original,
    /// Replaces an earlier declaration.
    Correction,
}

impl MessageFunction {
    /// Parses the `FunctionCode` (UN/EDIFACT code list 1225). Some administrations send every follow-up message as a
    /// request (13) and distinguish them by `TypeCode`. A message without a code is an original.
    pub(super) fn parse(root: &Element<'_>) -> Result<Self, DeclarationError> {
        let Some(element) = root.child("FunctionCode") else {
            return Ok(Self::Original);
        };
        let kind = root.text_at(&["TypeCode"]).map(str::to_ascii_uppercase);
        let code = excerpt(element.trimmed_text());
        match (code.parse::<u8>(), kind.as_deref()) {
            // Original, duplicate, copy, retransmission.
            (Ok(9 | 7 | 31 | 35), _) => Ok(Self::Original),
            // Cancellation, deletion, or cancellation before a reissue. The type `INV` is an invalidation.
            (Ok(1 | 3 | 17), _) | (_, Some("INV")) => Err(DeclarationError::Cancellation { code }),
            // Change, replacement, reissue, change in the heading, change in the details.
            (Ok(4 | 5 | 18 | 33 | 36), _) | (_, Some("COR")) => Ok(Self::Correction),
            // Addition.
            (Ok(2), _) => Err(DeclarationError::PartialCorrection),
            _ => Err(DeclarationError::Value {
                element: "FunctionCode",
                place: XmlLocation {
                    path: format!("Declaration/{}", element.name),
                    offset: element.offset,
                },
                why: format!("{code:?} is not 9 (original), 4 or 5 (correction) or 1 (cancellation)"),
            }),
        }
    }
}

/// Returns whether a correction repeats the whole declaration. Applying a partial correction would erase the omitted
/// data.
pub(super) fn is_complete_correction(root: &Element<'_>) -> bool {
    let items: Vec<&Element<'_>> = root
        .children("GoodsShipment")
        .flat_map(|shipment| shipment.children("GovernmentAgencyGoodsItem"))
        .collect();
    let contains_element =
        |parent: &Element<'_>, name: &str| parent.self_and_descendants().any(|element| element.name == name);
    let all_items_contain = |name: &str| items.iter().all(|item| contains_element(item, name));
    let count = root
        .text_at(&["GoodsItemQuantity"])
        .and_then(|count| count.parse().ok());
    // A `Pointer` identifies a changed element. A correction with pointers usually contains only those elements, so
    // require evidence that it is complete.
    let has_pointers = root
        .children("Amendment")
        .any(|amendment| contains_element(amendment, "Pointer"));
    let complete = match has_pointers {
        true => count == Some(items.len()) && all_items_contain("Description") && all_items_contain("Classification"),
        false => {
            let identifies_goods =
                |item: &&Element<'_>| contains_element(item, "Description") || contains_element(item, "Classification");
            count.is_none_or(|count| count <= items.len()) && items.iter().all(identifies_goods)
        }
    };
    complete && !items.is_empty()
}
