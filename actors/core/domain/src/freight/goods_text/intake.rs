//! Prepares a manifest's descriptions for the log: copies their codes into the fields, and takes out their contacts.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::GoodsText;
use super::contacts::{Contact, PLACEHOLDER};
use crate::base::codec::to_bytes;
use crate::base::detail::Value;
use crate::base::finding::{Finding, FindingCode};
use crate::base::text::Text;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{
    DESCRIPTION_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyDetails, PartyRole, Personal,
    TEXT_MAX,
};
use crate::freight::references::references_in;

const FIELD: &str = "goods.description";
/// The part of a 64 KiB log entry that a manifest may fill. The rest is for findings.
const MANIFEST_BYTES_MAX: usize = 56 * 1024;
/// The most codes that a finding lists.
const LISTED_CODES_MAX: usize = 20;

/// Copies the codes in a manifest's descriptions into its items, and replaces contacts with parties, which the log
/// stores only as hashes. `salt` returns a random salt for each party. Adds findings that give the codes' source.
pub fn apply(manifest: &mut PackedManifest, findings: &mut Vec<Finding>, salt: impl FnMut() -> [u8; 16]) {
    let texts = read_descriptions(manifest);
    if texts.is_empty() && !has_long_description(manifest) {
        return;
    }
    let added = add_codes(manifest, &texts);
    if manifest.goods.iter().all(|item| !item.commodity_code.is_empty()) {
        findings.retain(|finding| finding.to_detail().id() != "declaration-commodity-code-missing");
    }
    added.into_iter().for_each(|finding| finding.add_to(findings));
    let contacts = remove_contacts(manifest, &texts);
    add_remarks(manifest, contacts, findings, salt);
    let is_too_large = |manifest: &PackedManifest| to_bytes(&manifest.clone().sealed()).len() > MANIFEST_BYTES_MAX;
    if is_too_large(manifest) {
        let mut seen = BTreeSet::new();
        for item in &mut manifest.goods {
            if !seen.insert(item.description.clone())
                && (!item.commodity_code.is_empty() || item.dangerous_goods.is_some())
            {
                item.description = Text::default();
            }
        }
        if is_too_large(manifest) {
            cut_long_descriptions(manifest, findings);
        }
    }
}

/// Returns whether [`apply`] may change the manifest.
pub(crate) fn has_work(manifest: &PackedManifest) -> bool {
    has_long_description(manifest) || !read_descriptions(manifest).is_empty()
}

/// Returns the manifest with its descriptions' codes in the fields. Documents from before cluster version 7 lack them.
pub(crate) fn with_codes(manifest: &Manifest) -> Cow<'_, Manifest> {
    let (mut manifest, texts) = (Cow::Borrowed(manifest), read_descriptions(manifest));
    if !texts.is_empty() {
        add_codes(manifest.to_mut(), &texts);
    }
    manifest
}

/// Reads each distinct description, and returns those with a code or contact.
fn read_descriptions(manifest: &Manifest) -> BTreeMap<Text, GoodsText> {
    let distinct = BTreeSet::from_iter(manifest.goods.iter().map(|item| &item.description));
    let texts = distinct
        .into_iter()
        .map(|description| (description.clone(), GoodsText::read(description)));
    texts
        .filter(|(_, text)| text.commodity_codes.len() + text.un_numbers.len() + text.contacts.len() > 0)
        .collect()
}

/// Fills empty fields, and adds an item without mass for each further code. A field is never overruled: if the text
/// contradicts it, both codes count.
fn add_codes(manifest: &mut Manifest, texts: &BTreeMap<Text, GoodsText>) -> Vec<Finding> {
    let bills = &manifest.routing.details.goods_bills;
    let mut items = Vec::from_iter(
        (0..)
            .zip(&manifest.goods)
            .map(|(at, item)| (item.clone(), bills.get(at).cloned())),
    );
    let (mut goods, mut found, mut conflict) = (Vec::new(), BTreeSet::new(), None);
    let (mut room, mut is_complete) = (GOODS_ITEMS_MAX.saturating_sub(items.len()), true);
    // A reader gives each of several codes in a field its own item, with the same description.
    for group in items.chunk_by_mut(|(a, a_bill), (b, b_bill)| a.description == b.description && a_bill == b_bill) {
        let mut extras = Vec::new();
        if let Some(text) = texts.get(&group[0].0.description) {
            let mut members = Vec::from_iter(group.iter_mut().map(|(item, _)| item));
            conflict = conflict.or_else(|| conflict_finding(&members, text));
            extras = fill_fields(&mut members, text, &mut found);
            is_complete &= extras.len() <= room;
            extras.truncate(room);
            room -= extras.len();
        }
        goods.extend_from_slice(group);
        goods.extend(extras.into_iter().map(|item| (item, group[0].1.clone())));
    }
    if found.is_empty() {
        return Vec::new();
    }
    manifest.routing.details.goods_bills = goods.iter().filter_map(|(_, bill)| bill.clone()).collect();
    manifest.goods = goods.into_iter().map(|(item, _)| item).collect();
    let more = (found.len() > LISTED_CODES_MAX).then_some("…");
    let listed = Vec::from_iter(found.iter().take(LISTED_CODES_MAX).map(String::as_str).chain(more));
    let source = Finding::typed(
        FindingCode::CodeInText,
        FIELD,
        detail!("goods-codes-in-text", codes = Value::list(", ", &listed)),
    );
    let overflow = (!is_complete).then(|| {
        Finding::typed(
            FindingCode::TextUnread,
            FIELD,
            detail!("goods-too-many-codes", limit = GOODS_ITEMS_MAX),
        )
    });
    [source].into_iter().chain(conflict).chain(overflow).collect()
}

fn agree(code: &str, other: &str, digits: usize) -> bool {
    code.bytes().zip(other.bytes()).take(digits).all(|(a, b)| a == b)
}

fn conflict_finding(items: &[&mut GoodsItem], text: &GoodsText) -> Option<Finding> {
    let written = text.commodity_codes.first()?;
    let is_written = |item: &&mut GoodsItem| {
        text.commodity_codes
            .iter()
            .any(|code| agree(code, &item.commodity_code, 4))
    };
    (!items.iter().any(is_written)).then(|| {
        let detail = detail!(
            "goods-code-conflict",
            declared = items[0].commodity_code.as_str(),
            written = written.as_str()
        );
        Finding::typed(FindingCode::CommodityCodeOdd, FIELD, detail)
    })
}

/// Fills the fields of items that share a description, and returns the extra items. Adds each new code to `found`.
fn fill_fields(items: &mut [&mut GoodsItem], text: &GoodsText, found: &mut BTreeSet<String>) -> Vec<GoodsItem> {
    for item in items.iter_mut().filter(|item| item.commodity_code.len() < 4) {
        let longer = text
            .commodity_codes
            .iter()
            .find(|code| code.starts_with(item.commodity_code.as_str()));
        if let Some(code) = longer.filter(|code| code.len() > item.commodity_code.len()) {
            item.commodity_code = code.as_str().into();
            found.insert(format!("HS {code}"));
        }
    }
    let mut numbers = text.un_numbers.clone();
    numbers.retain(|number| items.iter().all(|item| item.dangerous_goods != Some(*number)));
    found.extend(numbers.iter().map(|number| format!("UN {number:04}")));
    let mut numbers = numbers.into_iter();
    items[0].dangerous_goods = items[0].dangerous_goods.or_else(|| numbers.next());
    // National digits after a declared subheading name no other goods.
    let covers = |known: &str, code: &str| known.starts_with(code) || (known.len() >= 6 && code.starts_with(known));
    let is_new = |code: &&String| !items.iter().any(|item| covers(&item.commodity_code, code));
    let codes = text.commodity_codes.iter().filter(is_new);
    found.extend(codes.clone().map(|code| format!("HS {code}")));
    let main = &*items[0];
    let with_numbers = numbers.map(|number| main.with_further_code(&main.commodity_code, Some(number)));
    codes
        .map(|code| main.with_further_code(code, None))
        .chain(with_numbers)
        .collect()
}

/// Replaces the contacts in the descriptions, and returns them as the values of parties.
fn remove_contacts(manifest: &mut PackedManifest, texts: &BTreeMap<Text, GoodsText>) -> BTreeSet<String> {
    let (mut values, mut private_keys, mut public_keys) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (description, text) in texts.iter().filter(|(_, text)| !text.contacts.is_empty()) {
        let mut redacted = description.to_string();
        for contact in text.contacts.iter().rev() {
            redacted.replace_range(contact.span.clone(), PLACEHOLDER);
        }
        if redacted.chars().count() > DESCRIPTION_MAX {
            redacted = redacted.replace(PLACEHOLDER, "*");
        }
        private_keys.extend(references_in(description));
        public_keys.extend(references_in(&redacted));
        for item in manifest
            .goods
            .iter_mut()
            .filter(|item| item.description == *description)
        {
            item.description = redacted.as_str().into();
        }
        // A person's numbers are stored with the name, so that erasing the name erases them too.
        for group in text.contacts.chunk_by(|_, next| next.after_name.is_none()) {
            match &group[0].after_name {
                Some(after_name) => values.extend([person_value(group, after_name)]),
                None => values.extend(group.iter().map(|contact| contact.text.clone())),
            }
        }
    }
    if !values.is_empty() {
        // Readers have collected every number in the description as a possible reference.
        let references = &mut manifest.routing.details.references;
        references.retain(|key| !private_keys.contains(key) || public_keys.contains(key));
    }
    values
}

fn person_value(contacts: &[Contact], after_name: &str) -> String {
    let addresses = Vec::from_iter(contacts[1..].iter().map(|contact| contact.text.as_str())).join("; ");
    let address = format!("{after_name}; {addresses}");
    let (name, address) = (contacts[0].text.as_str(), address.trim_matches([' ', ';', ',', '.']));
    PartyDetails {
        name,
        address,
        country: "",
    }
    .to_value()
}

/// Stores texts as parties. Several share a party if they would not fit otherwise.
pub fn add_remarks(
    manifest: &mut PackedManifest,
    texts: BTreeSet<String>,
    findings: &mut Vec<Finding>,
    mut salt: impl FnMut() -> [u8; 16],
) {
    let room = PARTIES_MAX.saturating_sub(manifest.parties.len());
    let (must_share, mut values) = (texts.len() > room, Vec::<String>::new());
    for text in texts {
        let text = if must_share {
            text.replace(|c: char| c.is_ascii_control(), " ")
        } else {
            text
        };
        match values.last_mut() {
            Some(last) if must_share && last.len() + text.len() + 2 <= TEXT_MAX => last.extend(["; ", &text]),
            _ => values.push(text),
        }
    }
    if values.len() > room {
        unread_contact_finding().add_to(findings);
    }
    for value in values.into_iter().take(room) {
        let (role, identity) = (PartyRole::Other, Personal::Open { salt: salt(), value });
        manifest.parties.push(Party { role, identity });
    }
}

/// Returns a finding that makes an officer read the contacts. The sender sees it, so it gives no reason.
pub fn unread_contact_finding() -> Finding {
    Finding::typed(FindingCode::TextUnread, FIELD, detail!("goods-contacts-unread"))
}

/// Returns whether a description has more than [`TEXT_MAX`] characters, which needs cluster version 7.
pub(crate) fn has_long_description(manifest: &PackedManifest) -> bool {
    manifest
        .goods
        .iter()
        .any(|item| item.description.chars().count() > TEXT_MAX)
}

/// Cuts descriptions at [`TEXT_MAX`] characters, with a finding that blocks the release.
pub fn cut_long_descriptions(manifest: &mut PackedManifest, findings: &mut Vec<Finding>) {
    if has_long_description(manifest) {
        for item in &mut manifest.goods {
            item.description = String::from_iter(item.description.chars().take(TEXT_MAX)).into();
        }
        Finding::typed(
            FindingCode::TextUnread,
            FIELD,
            detail!("document-text-too-long", limit = TEXT_MAX),
        )
        .add_to(findings);
    }
}
