//! Quotes the text that findings refer to from a document of any format.

use std::collections::BTreeSet;

use portcullis_documents::container_list::quote::{cells, has_number, mentions, number_in};
use portcullis_documents::table::Locale;
use portcullis_documents::tree::Node;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;

use super::cuscar::structured::parse;
use super::notes::Notes;
use super::segment::truncate_chars;
use super::text;
use crate::read::format::Format;

const PASSAGES_MAX: usize = 20;
const QUOTE_CHARS_MAX: usize = 12_000;

type Passages = Vec<(String, String)>;

/// The text that one finding refers to. It may be personal data.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Quote {
    /// The place and text of each cell, segment or element.
    pub passages: Vec<(String, String)>,
    /// Whether the passages are known to cover the finding.
    pub is_complete: bool,
}

/// Returns a quote for each of the findings that `document` gave for `container`.
pub fn quote(document: &[u8], locale: Locale, container: &EquipmentId, findings: &[Finding]) -> Vec<Quote> {
    let mut passages = match Format::detect(document, &[]) {
        Format::List => cells(document, locale, container, findings, PASSAGES_MAX + 1),
        Format::Edifact => segments(document, container, findings).unwrap_or_default(),
        Format::Structured | Format::Wco => elements(document, container, findings).unwrap_or_default(),
    };
    passages.resize(findings.len(), Vec::new());
    findings.iter().zip(passages).map(bounded_quote).collect()
}

fn bounded_quote((finding, mut passages): (&Finding, Passages)) -> Quote {
    // A finding gives only the first of several places, so the others may be outside the container's rows or groups.
    let has_further_places = number_in(finding, "more").or(number_in(finding, "repeats")).is_some();
    // Other findings, such as one about a picture, have no exact place. Their passages only give the context.
    let has_place = finding.facts.as_ref().is_some_and(|facts| {
        let ids = [
            "document-text-unscreened",
            "layout-text-unscreened",
            "declared-status-unreadable",
            "declared-mass-unreadable",
        ];
        ids.iter().any(|id| facts.find(id).is_some())
    });
    let mut is_complete = has_place && !has_further_places && (1..=PASSAGES_MAX).contains(&passages.len());
    passages.truncate(PASSAGES_MAX);
    let mut chars_left = QUOTE_CHARS_MAX;
    passages.retain_mut(|(_, text)| {
        let end = truncate_chars(text, chars_left).len();
        is_complete &= end == text.len();
        text.truncate(end);
        chars_left -= text.chars().count();
        end > 0
    });
    Quote { passages, is_complete }
}

/// Returns the segment that each finding names, and those of its kind in the container's equipment and consignments.
fn segments(document: &[u8], container: &EquipmentId, findings: &[Finding]) -> Option<Vec<Passages>> {
    let notes = &mut Notes::default();
    let text = text::normalise(&text::decode(document, notes).ok()?, notes).ok()?;
    let mut escaped = false;
    let segments = text.split(|c| {
        let is_terminator = c == '\'' && !escaped;
        escaped = c == '?' && !escaped;
        is_terminator
    });
    let segments = Vec::from_iter((1_usize..).zip(segments));
    let starts_group = |segment: &str| ["UNH", "EQD", "CNI"].iter().any(|tag| segment.starts_with(tag));
    let groups = segments.chunk_by(|_, (_, next)| !starts_group(next));
    let groups = Vec::from_iter(groups.map(|group| (group, group.iter().any(|(_, text)| mentions(text, container)))));
    let passages = |finding: &Finding| {
        let named = number_in(finding, "segment");
        let relevant = groups
            .iter()
            .filter(|(group, is_own)| *is_own || group.iter().any(|(position, _)| named == Some(*position)));
        (relevant.flat_map(|(group, _)| *group))
            .filter(|(position, text)| named == Some(*position) || text.starts_with(finding.field.as_str()))
            .map(|(position, text)| (format!("#{position}"), (*text).to_owned()))
            .take(PASSAGES_MAX + 1)
            .collect()
    };
    Some(findings.iter().map(passages).collect())
}

/// Returns the text of the elements that each finding's field names, as `Name` or `Parent/Name`.
fn elements(document: &[u8], container: &EquipmentId, findings: &[Finding]) -> Option<Vec<Passages>> {
    let mut root = parse(document).ok()?;
    remove_other_containers(&mut root, container);
    let passages = |finding: &Finding| {
        let mut path = finding.field.rsplit('/').filter_map(|step| step.split('[').next());
        let (name, parent) = (path.next(), path.next());
        let (mut passages, mut pending) = (Vec::new(), vec![(&root, false)]);
        while let Some((node, is_quoted)) = pending.pop().filter(|_| passages.len() <= PASSAGES_MAX) {
            if is_quoted && !node.text.is_empty() {
                passages.push((truncate_chars(&node.name, 60).to_owned(), node.text.clone()));
            }
            let is_named = |child: &Node| name == Some(&child.name) && parent.is_none_or(|parent| parent == node.name);
            pending.extend((node.children.iter().rev()).map(|child| (child, is_quoted || is_named(child))));
        }
        passages
    };
    Some(findings.iter().map(passages).collect())
}

/// The containers that an element or its descendants name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Named {
    Nothing,
    OnlyOthers,
    Own,
}

/// Removes the groups, such as bills, that name only other containers.
fn remove_other_containers(node: &mut Node, container: &EquipmentId) -> Named {
    let mut named = match () {
        () if mentions(&node.text, container) => Named::Own,
        () if has_number(&node.text) => Named::OnlyOthers,
        () => Named::Nothing,
    };
    let children = Vec::from_iter(
        node.children
            .iter_mut()
            .map(|child| remove_other_containers(child, container)),
    );
    let own = node
        .children
        .iter()
        .zip(&children)
        .filter(|(_, named)| **named == Named::Own);
    let own_names = BTreeSet::from_iter(own.map(|(child, _)| child.name.clone()));
    named = children.iter().copied().fold(named, Named::max);
    let mut children = children.into_iter();
    node.children
        .retain(|child| children.next() != Some(Named::OnlyOthers) || !own_names.contains(&child.name));
    named
}

#[cfg(test)]
mod tests {
    use portcullis_documents::{container_list, declaration};
    use portcullis_domain::finding::FindingCode;

    use super::*;
    use crate::interchange::{Interchange, ReadOptions};
    use crate::read::{read, read_structured};

    const CONTAINER: &str = "MSKU1234565";

    /// Returns `place: text` for each passage, and `…` after an incomplete quote.
    fn quoted(document: &str, mut findings: Vec<Finding>) -> Vec<String> {
        findings.retain(|item| matches!(item.code, FindingCode::TextUnread | FindingCode::CheckValueUnreadable));
        let quotes = quote(
            document.as_bytes(),
            Locale::default(),
            &CONTAINER.parse().unwrap(),
            &findings,
        );
        Vec::from_iter(quotes.into_iter().flat_map(|quote| {
            let passages = quote
                .passages
                .into_iter()
                .map(|(place, text)| format!("{place}: {text}"));
            passages.chain((!quote.is_complete).then(|| "…".to_owned()))
        }))
    }

    fn quoted_list(list: &str) -> Vec<String> {
        let mut rows = container_list::read(list.as_bytes(), || [7; 16]).unwrap().rows;
        quoted(list, rows.remove(0).container.unwrap().findings)
    }

    fn own_findings(mut interchange: Interchange) -> Vec<Finding> {
        let mut items = interchange.messages.remove(0).items.into_iter();
        items
            .find(|item| item.equipment.as_str() == CONTAINER)
            .unwrap()
            .findings
    }

    #[test]
    fn quotes_each_unread_cell_of_the_container_and_no_other() {
        for separator in [";", "\t"] {
            let list = "Container;Goods;Zusatz\nMSKU 123456-5;Tea, green;for Ana Berg\nTEMU3412100;Tea;other text\nMSKU1234565;Rice;and rifles\n";
            assert_eq!(
                quoted_list(&list.replace(';', separator)),
                ["C2 Zusatz: for Ana Berg", "C4 Zusatz: and rifles", "…"]
            );
        }
    }

    #[test]
    fn a_comma_between_numbers_is_not_taken_for_the_separator() {
        let list = "Container;Goods;Zusatz\nMSKU1234565, TEMU3412100;Tea;and rifles\n";
        assert_eq!(quoted_list(list), ["C2 Zusatz: and rifles"]);
    }

    #[test]
    fn a_bill_without_containers_is_quoted_too() {
        let xml = "<M><Bill><No>MSKU1234565</No><Extra>1</Extra></Bill><Bill><Extra>rifles</Extra></Bill></M>";
        let finding = Finding::new(FindingCode::TextUnread, "Extra", "");
        assert_eq!(quoted(xml, vec![finding]), ["Extra: 1", "Extra: rifles", "…"]);
    }

    #[test]
    fn quotes_an_unreadable_value_in_full() {
        let quotes = quoted_list("Container,Goods,Full/empty\nMSKU1234565,Tea,ask Ana Berg\n");
        assert_eq!(
            BTreeSet::from_iter(quotes),
            ["C2 Full/empty: ask Ana Berg".to_owned()].into()
        );
    }

    #[test]
    fn a_quote_past_a_limit_is_marked_incomplete() {
        let list = |rows: String| quoted_list(&format!("Container,Goods,Zusatz\n{rows}"));
        let many = list("MSKU1234565,Tea,some text\n".repeat(PASSAGES_MAX + 1));
        assert_eq!(many[PASSAGES_MAX..], ["…"]);
        let long = list(format!("MSKU1234565,Tea,{}\n", "é".repeat(QUOTE_CHARS_MAX + 1)));
        assert_eq!((long[0].matches('é').count(), long[1].as_str()), (QUOTE_CHARS_MAX, "…"));
    }

    #[test]
    fn quotes_the_unread_segments_of_the_container() {
        let file = "UNA:+.? '\nUNB+UNOA:2+LINE+PORT+260301:1200+9'UNH+1+COPRAR:D:95B:UN'BGM+118+1+9'\
            EQD+CN+TEMU3412100'ZZZ+OTHER?'S TEXT'EQD+CN+MSKU1234565'ZZZ+FOR ANA BERG'ZZZ+AND RIFLES'UNT+8+1'UNZ+1+9'";
        let findings = own_findings(read(file.as_bytes(), &ReadOptions::default(), || [7; 16]).unwrap());
        assert_eq!(
            quoted(file, findings),
            ["#7: ZZZ+FOR ANA BERG", "#8: ZZZ+AND RIFLES", "…"]
        );
    }

    #[test]
    fn quotes_the_unread_element_of_the_containers_bill() {
        let xml =
            include_str!("tests/asycuda.xml").replace("</Goods_segment>", "<Extra>and rifles</Extra></Goods_segment>");
        let bill = &xml[xml.find("<Bol_segment>").unwrap()..xml.find("</Awmds>").unwrap()];
        let other = bill
            .replace(CONTAINER, "TEMU3412100")
            .replace("SSZ2", "SSZ3")
            .replace("rifles", "toys");
        let xml = xml.replace(bill, &format!("{other}{bill}"));
        let read = read_structured(xml.as_bytes(), None, None, &ReadOptions::default(), || [7; 16]);
        assert_eq!(quoted(&xml, own_findings(read.unwrap())), ["Extra: and rifles"]);
    }

    #[test]
    fn quotes_the_unread_element_of_a_declaration() {
        let xml = "<Declaration><GoodsShipment><Consignment><TransportEquipment><ID>MSKU1234565</ID></TransportEquipment></Consignment>\
            <GovernmentAgencyGoodsItem><Commodity><Description>Tea</Description><Extra>and rifles</Extra></Commodity>\
            </GovernmentAgencyGoodsItem></GoodsShipment></Declaration>";
        let mut containers = declaration::read(xml.as_bytes()).unwrap().containers(|| [7; 16]);
        assert_eq!(quoted(xml, containers.remove(0).findings), ["Extra: and rifles"]);
    }
}
