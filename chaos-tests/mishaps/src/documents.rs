//! Writes a bill of lading as a list, a CUSCAR, an IFCSUM or an ASYCUDA manifest, with the habits of its story.

use encoding_rs::{WINDOWS_1252, WINDOWS_1256};

use crate::story::changes::Change;
use crate::story::paperwork::{Format, Habit, Language, Paper};
use crate::story::{Cargo, GOODS_KG, HELD_BILL, LISTED_PARTY, SUSPECT, Story, TARGETED_COUNTRY, container_number};
use crate::traffic::Record;

pub(crate) const TARGETED_CODE: &str = "240220";
pub(crate) const TARGETED_WORD: &str = "cigarettes";
/// Added to a truck's id for each further container of its bill.
const NEXT_CONTAINER: usize = 2_000;
const TRANSPORT: &str = "TDT+20+042W+1+++++9000015:146::EXAMPLE STAR'";
const OPENINGS: [&str; 6] = [
    "SAID TO CONTAIN",
    "SHIPPER'S LOAD, STOW AND COUNT",
    "1X40HC STC 200 PACKAGES OF",
    "FREIGHT PREPAID",
    "NO WOOD PACKING MATERIAL",
    "INVOICE NO 240220",
];
const CLOSINGS: [&str; 7] = [
    "FREIGHT COLLECT",
    "THIS SHIPMENT CONTAINS NO SOLID WOOD PACKING",
    "PO NO. 24022071",
    "TEL: +44 20 7946 0123",
    "14 DAYS FREE TIME AT DESTINATION",
    "NON HAZARDOUS",
    "CLEAN ON BOARD",
];
/// For each language: the header, the label of a total, coffee, Vietnam and the targeted country.
#[rustfmt::skip]
const WORDS: [[&str; 5]; 6] = [
    ["Container;Size type;B/L;Consignee;Country of export;HS code;Description;Gross weight (kg)", "Grand total", "Green coffee", "Vietnam", "Indonesia"],
    ["N° Conteneur;Type;Connaissement;Destinataire;Pays d'expédition;Code SH;Désignation;Poids brut (kg)", "Total général", "Café vert", "Viêt Nam", "Indonésie"],
    ["Contenedor;Tipo;Conocimiento de embarque;Consignatario;País de procedencia;Partida arancelaria;Descripción;Peso bruto (kg)", "Suma", "Café verde", "Vietnam", "Indonesia"],
    ["Contêiner;Tipo;Conhecimento;Consignatário;País de procedência;NCM;Descrição;Peso bruto (kg)", "Total geral", "Café em grão", "Vietnã", "Indonésia"],
    ["Containernummer;Typ;Konnossement;Empfänger;Versendungsland;Warennummer;Warenbeschreibung;Bruttogewicht (kg)", "Insgesamt", "Grüner Kaffee", "Vietnam", "Indonesien"],
    ["رقم الحاوية;نوع الحاوية;رقم البوليصة;المرسل إليه;بلد التصدير;البند الجمركي;وصف البضاعة;الوزن القائم (كغ)", "المجموع", "بن أخضر", "فيتنام", "إندونيسيا"],
];

struct Bill<'a> {
    story: &'a Story,
    /// The number of its message.
    serial: usize,
    number: String,
    /// Only a house bill has a master, and it has no containers.
    master: Option<String>,
    containers: Vec<String>,
    consignee: &'static str,
    country: &'static str,
    description: String,
    /// Empty if the description has it.
    code: &'static str,
    kg: usize,
    /// Only stories with a change have seals.
    seal: Option<&'static str>,
    is_transhipment: bool,
    is_replacement: bool,
}

pub(crate) fn render(story: &Story, format: Format, record: &Record) -> Vec<u8> {
    let bill = |language| Bill::new(story, record, language);
    if let Some(change) = story
        .change
        .filter(|_| matches!(record.paper, Paper::Change | Paper::Correction))
    {
        let master = Record {
            paper: Paper::Master,
            ..record.clone()
        };
        return Bill::new(story, &master, Language::English)
            .report(change, record.paper)
            .into();
    }
    match format {
        Format::List(language) if record.paper == Paper::Master => bill(language).list(language),
        // A list's rows need containers, so the forwarder sends a message.
        Format::List(_) | Format::Cuscar => bill(Language::English).edifact(Format::Cuscar).into(),
        Format::Ifcsum => bill(Language::English).edifact(format).into(),
        Format::Asycuda => bill(Language::English).asycuda().into(),
    }
}

/// Ends an EDIFACT message, and puts it into an interchange.
fn interchange(message: &str) -> String {
    let segments = message.matches('\'').count() - message.matches("?'").count() + 1;
    format!("UNB+UNOC:3+EXAMPLELINE+CUSTOMS+260301:0800+1'{message}UNT+{segments}+1'UNZ+1+1'")
}

fn element(name: &str, content: impl std::fmt::Display) -> String {
    format!("<{name}>{content}</{name}>")
}

impl<'a> Bill<'a> {
    fn new(story: &'a Story, record: &Record, language: Language) -> Self {
        let (truck, is_house) = (record.truck, record.paper != Paper::Master);
        let shown = (record.paper == Paper::House || !story.has_habit(Habit::HouseBills)).then_some(truck.cargo);
        let (goods, mut code) = match shown {
            Some(Cargo::TargetedCode) => ("Filter kings", TARGETED_CODE),
            Some(Cargo::TargetedWord) => ("Green coffee and cigarettes", "090111"),
            _ if truck.cargo == Cargo::Tiles => ("Ceramic tiles", "690721"),
            _ => (WORDS[language as usize][2], "090111"),
        };
        let mut text = goods.to_owned();
        for habit in &story.habits {
            text = match *habit {
                Habit::StockPhrases(choice) => format!("{} {text} {}", OPENINGS[choice % 6], CLOSINGS[choice % 7]),
                Habit::CodeInText(choice) => {
                    let (label, mark) = [
                        ("HS CODE ", ""),
                        ("H.S. CODE: ", "."),
                        ("HARMONIZED CODE-", ""),
                        ("HTS# ", " "),
                    ][choice];
                    let (heading, rest) = std::mem::take(&mut code).split_at(4);
                    format!("{text} {label}{heading}{mark}{rest}")
                }
                Habit::MarkedMaster if shown.is_none() && !is_house && story.format != Some(Format::Asycuda) => {
                    format!("CONSOLIDATED CARGO AS PER HOUSE BILLS {text}")
                }
                Habit::LongDescription => "FREIGHT PAYABLE AT DESTINATION. SHIPPED ON BOARD. ".repeat(38) + &text,
                _ => text,
            };
        }
        let ordinary = |paper: Paper| format!("EXLU{}{:07}", 5 + paper as usize, truck.id);
        let mut ids = Vec::from_iter((0..story.containers_per_bill()).map(|index| truck.id + index * NEXT_CONTAINER));
        if let Some(partner) = story.bill_partner().filter(|_| truck.id == SUSPECT) {
            ids[1] = partner;
        }
        Self {
            story,
            serial: record.serial + record.paper as usize,
            number: if shown == Some(Cargo::HeldBill) {
                HELD_BILL.to_owned()
            } else {
                ordinary(record.paper)
            },
            master: is_house.then(|| ordinary(Paper::Master)),
            kg: ids.len() * GOODS_KG / (1 + usize::from(is_house)),
            // The truck's container comes last, where a total's row could be added to it.
            containers: ids
                .into_iter()
                .rev()
                .filter(|_| !is_house)
                .map(container_number)
                .collect(),
            consignee: if shown == Some(Cargo::ListedParty) {
                LISTED_PARTY
            } else {
                "Example Roasters Ltd"
            },
            country: if truck.is_targeted { TARGETED_COUNTRY } else { "VN" },
            description: text,
            code,
            seal: story.change.map(|_| "EX480112"),
            is_transhipment: story.change_of(truck.id) == Some(Change::Transhipment),
            is_replacement: false,
        }
    }

    /// Writes the document that reports a change of this bill's load.
    fn report(mut self, change: Change, paper: Paper) -> String {
        self.is_replacement = change != Change::NextLoad;
        match change {
            Change::SealReplaced => self.seal = Some("EX917305"),
            Change::MassAdded => self.kg += self.kg / 4,
            Change::NextLoad => (self.serial, self.number) = (self.serial + NEXT_CONTAINER, "EXLU88246013".to_owned()),
            Change::SealDamaged => {
                let (container, seal) = (&self.containers[0], self.seal.unwrap_or_default());
                return interchange(&format!(
                    "UNH+1+COARRI:D:95B:UN'BGM+98+D1+9'{TRANSPORT}EQD+CN+{container}+45G1:102:5++3+5'SEL+{seal}+CA+2'"
                ));
            }
            Change::AmendmentRefused | Change::AmendmentCorrected | Change::Transhipment => {}
        }
        let mut text = self.edifact(Format::Cuscar);
        if matches!(change, Change::AmendmentRefused | Change::AmendmentCorrected) && paper == Paper::Change {
            text.truncate(text.len() * 3 / 4);
        }
        text
    }

    /// Splits the description into lines of 35 characters if that is a habit, and otherwise of the format's `width`.
    fn lines(&self, width: usize) -> Vec<String> {
        if self.story.has_habit(Habit::CutLines) {
            return Vec::from_iter(self.description.chars())
                .chunks(35)
                .map(String::from_iter)
                .collect();
        }
        let width = if self.story.has_habit(Habit::WrappedLines) {
            35
        } else {
            width
        };
        let mut lines = Vec::<String>::new();
        for word in self.description.split(' ') {
            match lines.last_mut().filter(|line| line.len() + word.len() < width) {
                Some(line) => line.extend([" ", word]),
                None => lines.push(word.to_owned()),
            }
        }
        lines
    }

    fn list(&self, language: Language) -> Vec<u8> {
        let (
            Self {
                number,
                consignee,
                code,
                kg,
                ..
            },
            has,
        ) = (self, |habit| self.story.has_habit(habit));
        let [header, total, _, ordinary, targeted] = WORDS[language as usize];
        let country = if self.country == TARGETED_COUNTRY {
            targeted
        } else {
            ordinary
        };
        let mass = match language {
            _ if !has(Habit::LocalNumbers) => kg.to_string(),
            // Windows-1256 has no Arabic digits.
            Language::Arabic if !has(Habit::CodePage) => kg
                .to_string()
                .chars()
                .filter_map(|digit| char::from_u32(0x660 + digit.to_digit(10)?))
                .collect(),
            Language::English | Language::Arabic => format!("{},000.00", kg / 1000),
            Language::French => format!("{}\u{a0}000,00", kg / 1000),
            _ => format!("{}.000,00", kg / 1000),
        };
        let (mut text, goods) = (format!("{header}\r\n"), self.lines(usize::MAX).join("\n"));
        for row in self.containers.chunks(1 + usize::from(has(Habit::SharedMass))) {
            let containers = row.join(" / ");
            text += &format!("{containers};45G1;{number};{consignee};{country};{code};\"{goods}\";{mass}\r\n");
        }
        text.extend(has(Habit::TotalRow).then(|| format!(";;;;;;{total};{mass}\r\n")));
        match language {
            _ if !has(Habit::CodePage) => text.into(),
            Language::Arabic => WINDOWS_1256.encode(&text).0.into(),
            _ => WINDOWS_1252.encode(&text).0.into(),
        }
    }

    fn edifact(&self, format: Format) -> String {
        let (
            Self {
                serial,
                number,
                consignee,
                country,
                code,
                kg,
                ..
            },
            is_cuscar,
        ) = (self, format == Format::Cuscar);
        let kind = if is_cuscar {
            "CUSCAR:D:95B:UN'BGM+85"
        } else {
            "IFCSUM:D:99B:UN'BGM+785"
        };
        let (function, status) = (
            if self.is_replacement { 5 } else { 9 },
            if self.is_transhipment { 6 } else { 3 },
        );
        let seal = self.seal.map(|seal| format!("SEL+{seal}+CA'")).unwrap_or_default();
        let mut text = format!("UNH+1+{kind}+M{serial}+{function}'{TRANSPORT}");
        text.extend(
            self.containers
                .iter()
                .map(|id| format!("EQD+CN+{id}+45G1:102:5++{status}+5'{seal}")),
        );
        let references = self
            .master
            .as_ref()
            .map_or("BM".to_owned(), |master| format!("MB:{master}'RFF+BH"));
        text += &format!(
            "CNI+1'RFF+{references}:{number}'LOC+35+{country}'NAD+CN+++{consignee}'GID+1+{}:BG'",
            kg / 60
        );
        text.extend((!is_cuscar && !code.is_empty()).then(|| format!("PIA+5+{code}:HS'")));
        let escape = |line: &String| line.replace('+', "?+").replace(':', "?:").replace('\'', "?'");
        for lines in Vec::from_iter(self.lines(70).iter().map(escape)).chunks(5) {
            text += &format!("FTX+AAA+++{}'", lines.join(":"));
        }
        text += &format!("MEA+AAE+G+KGM:{kg}'");
        text.extend(self.containers.iter().map(|id| format!("SGP+{id}'")));
        text.extend((is_cuscar && !code.is_empty()).then(|| format!("CST++{code}'")));
        interchange(&text)
    }

    fn asycuda(&self) -> String {
        let key = element("Customs_office_code", "XX100")
            + &element("Voyage_number", "042W")
            + &element("Date_of_departure", "2026-02-10");
        let (root, header) = match &self.master {
            Some(master) => (
                "Awbolds",
                element("Master_bol", key + &element("Reference_number", master)),
            ),
            None => ("Awmds", element("General_segment", element("General_segment_id", key))),
        };
        let is_marked = [Habit::HouseBills, Habit::MarkedMaster]
            .iter()
            .all(|habit| self.story.has_habit(*habit));
        let kind = element(
            "Bol_type_code",
            if is_marked && self.master.is_none() { 711 } else { 710 },
        );
        let container = |id| {
            element(
                "ctn_segment",
                element("Ctn_reference", id) + &element("Type_of_container", "45G1"),
            )
        };
        let goods = [
            element("Number_of_packages", self.kg / 60),
            element("Gross_mass", self.kg),
            element("Goods_description", self.lines(usize::MAX).join("\n")),
            element("Goods_hs_code", self.code),
        ];
        let bill = [
            element(
                "Bol_id",
                element("Bol_reference", &self.number) + &element("Bol_nature", 23) + &kind,
            ),
            element(
                "Load_unload_place",
                element("Place_of_loading_code", format!("{}AAA", self.country)),
            ),
            element(
                "Traders_segment",
                element("Consignee", element("Consignee_name", self.consignee)),
            ),
            self.containers.iter().map(container).collect(),
            element("Goods_segment", goods.concat()),
        ];
        element(root, header + &element("Bol_segment", bill.concat()))
    }
}
