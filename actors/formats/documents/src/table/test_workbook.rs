//! Writes small workbooks for tests.

use std::io::Write as _;

use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};

pub(crate) fn zip(members: &[(String, String)]) -> Vec<u8> {
    let (mut archive, mut directory) = (Vec::new(), Vec::new());
    let le_u32 = |number: usize| (number as u32).to_le_bytes();
    for (name, content) in members {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(content.as_bytes()).unwrap();
        let packed = encoder.finish().unwrap();
        let mut crc = Crc::new();
        crc.update(content.as_bytes());
        let sizes = [crc.sum() as usize, packed.len(), content.len(), name.len()].map(le_u32);
        let header = [b"\x14\0\0\0\x08\0\0\0\x21\0", sizes.as_flattened()].concat();
        let name = name.as_bytes();
        directory.extend([b"PK\x01\x02\x14\0", &header[..], &[0; 10], &le_u32(archive.len()), name].concat());
        archive.extend([b"PK\x03\x04", &header[..], name, &packed].concat());
    }
    let end = [0, members.len() * 0x1_0001, directory.len(), archive.len()].map(le_u32);
    [&archive[..], &directory, b"PK\x05\x06", end.as_flattened(), &[0; 2]].concat()
}

/// Builds a workbook from the row XML of each sheet. Shared string 0 is "Name", and style 1 is a date.
pub(crate) fn workbook(sheets: &[&str]) -> Vec<u8> {
    let sheets = Vec::from_iter(sheets.iter().map(|rows| format!("<sheetData>{rows}</sheetData>")));
    workbook_with_parts(&sheets, &[], &[])
}

/// Builds a workbook from the full XML content of each sheet. `hidden` lists 1-based sheet numbers, and `parts` adds
/// or replaces archive entries. Style 2 displays tonnes, and style 3 displays kilograms as tonnes.
pub(crate) fn workbook_with_parts(sheets: &[String], hidden: &[usize], parts: &[(&str, &str)]) -> Vec<u8> {
    const RELS_NS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let per_sheet = |text: &dyn Fn(usize) -> String| (1..=sheets.len()).map(text).collect::<String>();
    let state = |n| if hidden.contains(&n) { "hidden" } else { "visible" };
    let sheet_list = per_sheet(&|n| format!("<sheet name='S{n}' sheetId='{n}' state='{}' r:id='r{n}'/>", state(n)));
    let relationships =
        per_sheet(&|n| format!("<Relationship Id='r{n}' Type='{RELS_NS}/worksheet' Target='worksheets/{n}.xml'/>"));
    let main = format!("<Relationship Id='r' Type='{RELS_NS}/officeDocument' Target='xl/workbook.xml'/>");
    let styles = "<styleSheet><numFmts><numFmt numFmtId='164' formatCode='0.0&quot; t&quot;'/>\
        <numFmt numFmtId='165' formatCode='0.0,\\ \\t'/></numFmts>\
        <cellXfs><xf numFmtId='0'/><xf numFmtId='14'/><xf numFmtId='164'/><xf numFmtId='165'/></cellXfs></styleSheet>";
    let mut members = Vec::from(
        [
            ("_rels/.rels", format!("<Relationships>{main}</Relationships>")),
            (
                "xl/workbook.xml",
                format!("<workbook xmlns:r='{RELS_NS}'><sheets>{sheet_list}</sheets></workbook>"),
            ),
            (
                "xl/_rels/workbook.xml.rels",
                format!("<Relationships>{relationships}</Relationships>"),
            ),
            ("xl/sharedStrings.xml", "<sst><si><t>Name</t></si></sst>".to_owned()),
            ("xl/styles.xml", styles.to_owned()),
        ]
        .map(|(name, content)| (name.to_owned(), content.replace('\'', "\""))),
    );
    for (rows, n) in sheets.iter().zip(1..) {
        let content = format!("<worksheet>{rows}</worksheet>");
        members.push((format!("xl/worksheets/{n}.xml"), content.replace('\'', "\"")));
    }
    members.retain(|(name, _)| parts.iter().all(|(replacement, _)| name != replacement));
    members.extend(
        parts
            .iter()
            .map(|(name, content)| ((*name).to_owned(), (*content).to_owned())),
    );
    zip(&members)
}
