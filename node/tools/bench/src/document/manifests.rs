//! Generates the same vessel manifest as CUSCAR and as ASYCUDA XML, with one bill per container.

use super::company_name;

/// Descriptions and commodity codes.
pub(crate) const GOODS: [(&str, &str); 4] = [
    ("coffee", "090111"),
    ("toys", "950300"),
    ("ceramic tiles", "690721"),
    ("car tyres", "401110"),
];

/// Returns the importer and exporter of a container. Every fourth container has the same importer.
pub(super) fn traders(number: usize) -> [String; 2] {
    let importer = if number.is_multiple_of(4) { 0 } else { number % 1_999 };
    [importer, 2_000 + number % 499].map(|party| company_name(u32::MAX - party as u32))
}

pub(super) fn cuscar(containers: usize) -> String {
    let equipment = (0..containers).map(|number| format!("EQD+CN+BNCU{number:06}+45G1+++5'"));
    let bills = (0..containers).map(|number| {
        let ([importer, exporter], (goods, code)) = (traders(number), GOODS[number % GOODS.len()]);
        format!(
            "CNI+{}'RFF+BM:BL{number:07}'LOC+35+BR'NAD+CZ+++{exporter}'NAD+CN+++{importer}'GID+1+100'FTX+AAA+++{goods}'\
             MEA+AAE+G+KGM:18000'SGP+BNCU{number:06}'CST++{code}'",
            number + 1
        )
    });
    let body = String::from_iter(equipment.chain(bills));
    format!(
        "UNB+UNOC:3+BENCH+PORT+260301:1200+1'UNH+1+CUSCAR:D:95B:UN'BGM+85+M1+9'TDT+20+12W+1+++++:::MORNING TERN'{body}UNT+{}+1'UNZ+1+1'",
        body.matches('\'').count() + 4
    )
}

pub(super) fn asycuda(containers: usize) -> String {
    let bills = (0..containers).map(|number| {
        let ([importer, exporter], (goods, code)) = (traders(number), GOODS[number % GOODS.len()]);
        format!(
            "<Bol_segment><Bol_id><Bol_reference>BL{number:07}</Bol_reference><Line_number>{}</Line_number>\
             <Bol_nature>23</Bol_nature><Bol_type_code>710</Bol_type_code></Bol_id>\
             <Load_unload_place><Place_of_loading_code>BRSSZ</Place_of_loading_code></Load_unload_place>\
             <Traders_segment><Exporter><Exporter_name>{exporter}</Exporter_name></Exporter>\
             <Consignee><Consignee_name>{importer}</Consignee_name></Consignee></Traders_segment>\
             <ctn_segment><Ctn_reference>BNCU{number:06}</Ctn_reference><Number_of_packages>100</Number_of_packages>\
             <Type_of_container>45G1</Type_of_container><Empty_Full>FCL</Empty_Full><Goods_weight>18000</Goods_weight>\
             <Ctn_goods_description>{goods}</Ctn_goods_description><Ctn_hs_code>{code}</Ctn_hs_code></ctn_segment>\
             <Goods_segment><Number_of_packages>100</Number_of_packages><Gross_mass>18000</Gross_mass>\
             <Goods_description>{goods}</Goods_description></Goods_segment></Bol_segment>\n",
            number + 1
        )
    });
    format!(
        "<Awmds><General_segment><General_segment_id><Customs_office_code>P1</Customs_office_code>\
         <Voyage_number>12W</Voyage_number><Date_of_departure>2026-03-01</Date_of_departure></General_segment_id>\
         <Transport_information><Identity_of_transporter>MORNING TERN</Identity_of_transporter></Transport_information>\
         </General_segment>\n{}</Awmds>",
        String::from_iter(bills)
    )
}

#[cfg(test)]
mod tests {
    use portcullis_edifact::{Action, ReadOptions, read, read_structured};

    use super::*;

    #[test]
    fn both_formats_declare_the_same_cargo() {
        let options = ReadOptions::default();
        let files = [
            read(cuscar(3).as_bytes(), &options, || [0; 16]).unwrap(),
            read_structured(asycuda(3).as_bytes(), None, None, &options, || [0; 16]).unwrap(),
        ];
        let [cuscar_cargo, asycuda_cargo] =
            files.map(|mut file| match file.messages.remove(0).items.remove(2).action {
                Action::Declare(manifest) => (manifest.goods, manifest.parties, manifest.routing.bills),
                other => panic!("{other:?}"),
            });
        assert_eq!(cuscar_cargo, asycuda_cargo);
    }
}
