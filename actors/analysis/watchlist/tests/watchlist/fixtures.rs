//! Small files in each format, and a seeded random number generator.

use std::io::{Cursor, Write as _};

pub(crate) const OFAC_CSV: &str = "\
1,\"ZARVENKO SHIPPING LLC\",-0- ,\"ALPHA] [BETA\",-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,\"Website www.z1.example; \
Registration ID HE 143000 (Cyprus); alt. Tax ID No. 7700-123 issued 01 Jan 2020; SWIFT/BIC ZARVCY2N; a.k.a. 'ZARVO'.\"\r\n\
2,\"TOLVANE, Mirko\",\"individual\",\"ALPHA\",-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,-0- ,\"DOB 01 Jan 1970; Passport X1234567 (Utopia).\"\r\n\
3,\"QUILLON STAR\",\"vessel\",\"BETA\",-0- ,\"9ZZZ7\",\"Tug\",-0- ,-0- ,-0- ,-0- ,\"Vessel Registration Identification IMO 9000003.\"\r\n\u{1a}";

pub(crate) const OFAC_ALIASES: &str =
    "1,10,\"aka\",\"BRELLIK MARINE\",-0- \r\n3,11,\"fka\",\"QUILLON MOON\",-0- \r\n\u{1a}";

pub(crate) const OFAC_XML: &str = r#"<?xml version="1.0"?><sdnList xmlns="urn:example">
<publshInformation><Publish_Date>03/04/2026</Publish_Date><Record_Count>1</Record_Count></publshInformation>
<sdnEntry><uid>2</uid><firstName>Mirko</firstName><lastName>TOLVANE</lastName><sdnType>Individual</sdnType>
<programList><program>ALPHA</program></programList>
<idList><id><idType>Passport</idType><idNumber>X1234567</idNumber></id><id><idType>Gender</idType><idNumber>MALE</idNumber></id></idList>
<akaList><aka><category>weak</category><lastName>Tolvo</lastName></aka></akaList></sdnEntry></sdnList>"#;

pub(crate) const UN_XML: &str = r#"<CONSOLIDATED_LIST dateGenerated="2026-03-04T00:00:09.554Z"><INDIVIDUALS><INDIVIDUAL>
<FIRST_NAME>MIRKO</FIRST_NAME><SECOND_NAME>TOLVANE</SECOND_NAME><UN_LIST_TYPE>ALPHA</UN_LIST_TYPE><REFERENCE_NUMBER>XXi.001</REFERENCE_NUMBER>
<INDIVIDUAL_ALIAS><QUALITY/><ALIAS_NAME/></INDIVIDUAL_ALIAS>
<INDIVIDUAL_ALIAS><QUALITY>Low</QUALITY><ALIAS_NAME>Tolvo (birth name)</ALIAS_NAME></INDIVIDUAL_ALIAS>
<INDIVIDUAL_DOCUMENT><TYPE_OF_DOCUMENT>Passport</TYPE_OF_DOCUMENT><NUMBER>Utopian passport No. X1234567</NUMBER></INDIVIDUAL_DOCUMENT>
</INDIVIDUAL></INDIVIDUALS><ENTITIES><ENTITY><FIRST_NAME>ZARVENKO &amp; SONS</FIRST_NAME><REFERENCE_NUMBER>XXe.001</REFERENCE_NUMBER>
<COMMENTS1>IMO Number: 5000001.</COMMENTS1></ENTITY></ENTITIES></CONSOLIDATED_LIST>"#;

pub(crate) const EU_XML: &str = r#"<export xmlns="urn:example" generationDate="2026-03-04T17:44:28.283+02:00">
<sanctionEntity euReferenceNumber="EU.1.1" logicalId="1"><regulation programme="ALPHA"/><subjectType code="enterprise"/>
<nameAlias wholeName="ООО Зарвенко" strong="true"/><nameAlias wholeName="Zarvo" strong="false"/>
<identification identificationTypeCode="regnumber" number="12-3456"/></sanctionEntity></export>"#;

pub(crate) const EU_CSV: &str = "\u{feff}fileGenerationDate;Entity_LogicalId;Entity_EU_ReferenceNumber;Entity_SubjectType;\
Entity_Regulation_Programme;NameAlias_WholeName;Identification_Number;Identification_TypeCode\n\
04/03/2026;1;EU.1.1;E;ALPHA;ООО Зарвенко;;\n04/03/2026;1;EU.1.1;E;ALPHA;Zarvo;;\n04/03/2026;1;EU.1.1;E;ALPHA;;12-3456;regnumber\n";

pub(crate) const OPEN_SANCTIONS: &str = r#""id","schema","name","aliases","identifiers","program_ids","dataset","last_seen"
"NK-1","Vessel","Quillon Star","Quillon Moon;""Quillon; Sun""","IMO9000003;12345678","ALPHA;BETA","Test","2026-03-04T02:54:48"
"#;

pub(crate) const UK_CSV: &str = "Report Date: 04-Mar-2026\n\
Last Updated,Unique ID,Name 6,Name 1,Name 2,Name type,Alias strength,Name non-latin script,Regime Name,Designation Type,\
Address Line 1,Address Country,Passport number,Business registration number (s),IMO number\n\
12/01/2026,EXA1,Zarvo,,,Alias,Low quality a.k.a,,ALPHA,Entity,1 Dock Road,Utopia,,(1) OGRN: 1020001 (2) INN 7700123,\n\
12/01/2026,EXA1,ZARVENKO LLC,,,Primary Name,,Зарвенко,ALPHA,Entity,1 Dock Road,Utopia,,,\n\
12/01/2026,EXA2,TOLVANE,Mirko,Andrev,Primary name,,,ALPHA,Individual,,,X1234567,,\n\
12/01/2026,EXA3,QUILLON STAR,,,Primary Name,,,BETA,Ship,,,,,IMO9000003\n";

pub(crate) const UK_XML: &str = "<Designations><DateGenerated>04/03/2026</DateGenerated><Designation><UniqueID>EXA2</UniqueID>\
<Names><Name><Name6>Tolvo</Name6><NameType>Alias</NameType></Name>\
<Name><Name1>Mirko</Name1><Name6>TOLVANE</Name6><NameType>Primary Name</NameType></Name></Names><RegimeName>ALPHA</RegimeName>\
<IndividualEntityShip>Individual</IndividualEntityShip><IndividualDetails><Individual><PassportDetails><Passport>\
<PassportNumber>X1234567</PassportNumber></Passport></PassportDetails></Individual></IndividualDetails></Designation></Designations>";

pub(crate) const US_CSV: &str = "_id,source,type,programs,name,addresses,alt_names,ids\n\
7,Example List,Entity,ALPHA,Zarvenko LLC,\"1 Dock Road, Santos, BR\",Brellik Marine; Quillon Lines,\
\"Tax ID No., 7700123, BR; Organization Established Date, 1999\"\n\
8,Example List,,,\"Vantrel Company; and any successor, sub-unit, or subsidiary thereof\",,,\n";

pub(crate) const PLAIN_CSV: &str = "Company Name,Vessel,IMO No.,Container number,EORI,AKA,Reason\n\
\"Zärvenko, Sons\",,,,DE 123,Zarvo; Brellik,fraud\n,Quillon Star,IMO 9000003\n,,,fldu 000050-4,,,tip-off\n";

/// Builds an xlsx workbook with one sheet per string. Rows are lines of comma-separated cells.
pub(crate) fn workbook(sheets: &[&str]) -> Vec<u8> {
    let rows = |sheet: &&str| {
        let cell = |(text, column): (&str, char), row: usize| match text.parse::<u32>() {
            Ok(number) => format!(r#"<c r="{column}{row}"><v>{number}</v></c>"#),
            Err(_) => format!(r#"<c r="{column}{row}" t="inlineStr"><is><t>{text}</t></is></c>"#),
        };
        let row = |(line, row): (&str, usize)| {
            let cells = String::from_iter(line.split(',').zip('A'..).map(|text| cell(text, row)));
            format!(r#"<row r="{row}">{cells}</row>"#)
        };
        String::from_iter(sheet.lines().zip(1..).map(row))
    };
    workbook_of_xml(&Vec::from_iter(sheets.iter().map(|sheet| rows(sheet).into_bytes())))
}

pub(crate) fn workbook_of_xml(sheets: &[Vec<u8>]) -> Vec<u8> {
    const RELATIONSHIPS_NS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, content: &[u8]| {
        zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        zip.write_all(content).unwrap();
    };
    let (mut sheet_elements, mut relationships) = (String::new(), String::new());
    for (rows, n) in sheets.iter().zip(1..) {
        sheet_elements += &format!(r#"<sheet name="S{n}" sheetId="{n}" r:id="r{n}"/>"#);
        relationships +=
            &format!(r#"<Relationship Id="r{n}" Type="{RELATIONSHIPS_NS}/worksheet" Target="worksheets/{n}.xml"/>"#);
        let sheet = [b"<worksheet><sheetData>", rows.as_slice(), b"</sheetData></worksheet>"].concat();
        add(&format!("xl/worksheets/{n}.xml"), &sheet);
    }
    add(
        "xl/styles.xml",
        br#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="0000000000"/>
        <numFmt numFmtId="165" formatCode="&quot;BE&quot;0000\.000\.000"/></numFmts>
        <cellXfs><xf numFmtId="0"/><xf numFmtId="164"/><xf numFmtId="165"/><xf numFmtId="14"/><xf numFmtId="4"/></cellXfs></styleSheet>"#,
    );
    let main = format!(r#"<Relationship Id="r" Type="{RELATIONSHIPS_NS}/officeDocument" Target="xl/workbook.xml"/>"#);
    add(
        "_rels/.rels",
        format!("<Relationships>{main}</Relationships>").as_bytes(),
    );
    add(
        "xl/_rels/workbook.xml.rels",
        format!("<Relationships>{relationships}</Relationships>").as_bytes(),
    );
    add(
        "xl/workbook.xml",
        format!(r#"<workbook xmlns:r="{RELATIONSHIPS_NS}"><sheets>{sheet_elements}</sheets></workbook>"#).as_bytes(),
    );
    zip.finish().unwrap().into_inner()
}

/// A xorshift random number generator. The seed must be non-zero.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 16) as usize % bound
    }

    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}
