//! Recognises the columns of a container list from their headers.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use portcullis_domain::manifest::PartyRole;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// The kind of data in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Column {
    Container,
    SizeType,
    Status,
    Seal,
    Reference,
    Bill,
    HouseBill,
    Goods,
    Remarks,
    HsCode,
    UnNumber,
    Packages,
    Origin,
    /// The country of dispatch.
    Dispatch,
    Gross,
    Net,
    Tare,
    /// Verified gross mass: the certified mass of the container plus its cargo.
    Vgm,
    /// The mass of the container plus its cargo, as reported by a terminal.
    GrossWithTare,
    MassUnit,
    Vessel,
    Imo,
    Voyage,
    VesselAndVoyage,
    Eta,
    Etd,
    Direction,
    LoadingPort,
    DischargePort,
    Party(PartyRole),
    /// Without a role, the address belongs to the preceding party column.
    Address(Option<PartyRole>),
    Country(Option<PartyRole>),
    /// Ignored, because the content cannot affect screening.
    Irrelevant,
    /// A column of numbers or codes that are irrelevant to screening. Words in it that may name a party or goods are
    /// reported as unread.
    IgnoredCodes,
    /// Not recognised. The content is reported as unread.
    Unknown,
}

/// A column's kind and, if the header specifies one, its unit of mass.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct ColumnMeaning {
    pub(super) column: Column,
    pub(super) grams_per_unit: Option<f64>,
}

/// Each entry holds a column, its canonical name in column mapping files, and its space-separated aliases. Aliases are
/// lower-case, without punctuation, units or a suffix such as "number".
const NAMES: [(Column, &str, &str); 34] = [
    (
        Column::Container,
        "container",
        "containers cntr cont ctr cntnr equipment unit box containernummer contenedor conteneur eq eqp equip ctnr",
    ),
    (
        Column::SizeType,
        "size type",
        "iso isotype isosizetype type size containertype containersize containersizetype equipmenttype cntrtype cntrsize conttype sztp typesize eqtype typeiso isocd eqpttype equiptype unittype ctrtype tpsz szty sizetypeiso",
    ),
    (
        Column::Status,
        "full/empty",
        "fe ef fm status empty emptyfull ladenempty loadstatus containerstatus frghtkind freightkind fullmt fclmty",
    ),
    (
        Column::Seal,
        "seal",
        "seals containerseal carrierseal shipperseal customsseal lineseal plombe",
    ),
    (Column::Reference, "reference", "ref"),
    (
        Column::Bill,
        "bill of lading",
        "bl bol bill mbl masterbl masterbill masterbilloflading obl oceanbl seawaybill waybill",
    ),
    (Column::HouseBill, "house bill", "hbl housebl housebilloflading hbol"),
    (
        Column::Goods,
        "goods",
        "description desc goodsdescription goodsdesc descriptionofgoods descofgoods descriptionofcargo descriptionofpackagesandgoods cargo cargodescription cargodesc commodity commoditydescription contents product productdescription itemdescription natureofgoods ware warenbeschreibung",
    ),
    (
        Column::Remarks,
        "remarks",
        "remark rmk rmks note notes comment comments marks marksandnumbers marksnumbers marksnos marksandnos shippingmarks instructions specialinstructions bemerkung",
    ),
    (
        Column::HsCode,
        "HS code",
        "hs hs6 hts hsn commoditycode tariff customstariff",
    ),
    (
        Column::UnNumber,
        "UN number",
        "un undg dangerousgoods hazardun imdgun dgun",
    ),
    (
        Column::Packages,
        "packages",
        "pkgs pkg packs numberofpackages noofpackages noofpkgs packagecount ctns cartons noofcartons pieces pcs colli",
    ),
    (Column::Origin, "origin", "countryoforigin origincountry coo madein"),
    (
        Column::Dispatch,
        "dispatch country",
        "countryofdispatch countryofexport exportcountry",
    ),
    (
        Column::Gross,
        "gross mass",
        "grossweight grosswt grosswgt gross weight wt wgt mass cargoweight cargowt cargogrossweight gw gwt grwt grswt gweight grweight brutto bruttogewicht gewicht",
    ),
    (
        Column::Net,
        "net mass",
        "netweight nettweight netwt netwgt net nett nw nwt ntwt nweight netto nettogewicht",
    ),
    (Column::Tare, "tare", "taremass tareweight tarewt containertare tw tara"),
    (Column::Vgm, "VGM", "verifiedgrossmass vgmweight"),
    (
        Column::GrossWithTare,
        "container gross mass",
        "containergrossweight containergrosswt cntrgrossweight weightincltare grossweightincltare scaleweight",
    ),
    (
        Column::MassUnit,
        "mass unit",
        "weightunit wtunit uom weightuom unitofmeasure units",
    ),
    (Column::Vessel, "vessel", "ship vsl oceanvessel schiff"),
    (Column::Imo, "IMO number", "imo vesselimo lloyds callsign"),
    (Column::Voyage, "voyage", "voy"),
    (
        Column::VesselAndVoyage,
        "vessel/voyage",
        "vesselvoy vslvoy vesselandvoyage",
    ),
    (
        Column::Eta,
        "ETA",
        "ata etadate arrival arrivaldate dateofarrival estimatedarrival",
    ),
    (
        Column::Etd,
        "ETD",
        "atd ets etddate departure departuredate sailingdate estimateddeparture",
    ),
    (Column::Direction, "direction", "category importexport impexp ie"),
    (Column::LoadingPort, "port of loading", "pol loadport loadingport"),
    (
        Column::DischargePort,
        "port of discharge",
        "pod dischargeport dischport portofunloading",
    ),
    (Column::Address(None), "address", "addr street city"),
    (Column::Country(None), "country", ""),
    // An explicit allowlist of columns that are irrelevant to screening.
    (
        Column::Irrelevant,
        "ignore",
        "stowage stow slot bay tier cell bayrowtier cbm volume volumecbm volumem3 m3 measurement measurementcbm meas teu temperature temp temperaturec tempc date phone tel telephone fax currency incoterms freightterms tstate vstate transitstate visitstate lastmove timein timeout dwell dwelldays yardposition yardlocation yardslot stowposition stowageposition reqspower temprequired temprequiredc ibactualvisit obactualvisit ibvisit obvisit obintendedvisit vesselvisit",
    ),
    (
        Column::IgnoredCodes,
        "ignore codes",
        "no nr sn sno slno srno serial seq sequence item pos position row index booking bookingref bookingreference invoice po order packagetype packaging imoclass imdgclass dgclass bkg lot batch",
    ),
    (Column::Unknown, "unread", ""),
];

/// Each role's canonical name in mappings, followed by its aliases.
const ROLES: [(PartyRole, &str); 12] = [
    (PartyRole::Importer, "importer importerofrecord"),
    (PartyRole::Exporter, "exporter"),
    (PartyRole::Declarant, "declarant"),
    (
        PartyRole::Agent,
        "agent forwarder freightforwarder forwardingagent fwdr broker customsbroker nvocc deliveryagent",
    ),
    (
        PartyRole::Carrier,
        "carrier line shippingline operator containeroperator lineop lineoperator opr oper",
    ),
    (PartyRole::Consignor, "consignor shipper shpr cnor sender absender"),
    (
        PartyRole::Consignee,
        "consignee cnee cgnee consig receiver ultimateconsignee empfanger",
    ),
    (PartyRole::Notify, "notify alsonotify secondnotify 2ndnotify ntfy"),
    (PartyRole::Manufacturer, "manufacturer mfr mfg producer factory maker"),
    (PartyRole::Buyer, "buyer soldto purchaser"),
    (PartyRole::Seller, "seller supplier vendor"),
    (
        PartyRole::Other,
        "party customer client owner shipto billto deliverto enduser bank company contact trucker haulier",
    ),
];

/// Header suffixes that do not change the meaning.
const IGNORED_SUFFIXES: [&str; 11] = [
    "nbr", "nbrs", "num", "number", "numbers", "no", "nos", "nr", "id", "code", "name",
];
/// Words after a role that make the column an address.
const ADDRESS_WORDS: &str = "address addr street city town state zip postcode postal";
/// Words after a role that make the column a party's name or identifier.
const IDENTITY_WORDS: &str = "party name company and eori vat tax id code no nr number contact email full";

/// Non-Latin words for mass. Any other non-Latin word in a mass header may be a unit.
const NON_LATIN_MASS_WORDS: &str =
    "毛重 净重 淨重 皮重 重量 总重 總重 总重量 總重量 総重量 总毛重 总净重 вес масса брутто нетто тара в";

static COLUMNS_BY_NAME: LazyLock<BTreeMap<String, Column>> = LazyLock::new(|| {
    let names = NAMES.iter().flat_map(|(column, canonical, aliases)| {
        let all = aliases
            .split_whitespace()
            .map(str::to_owned)
            .chain([words(canonical).concat()]);
        all.map(|name| (name, *column))
    });
    let roles = ROLES
        .iter()
        .flat_map(|(role, names)| names.split(' ').map(|name| (name.to_owned(), Column::Party(*role))));
    names.chain(roles).collect()
});

/// Returns whether a space-separated list contains `word`, ignoring ASCII case.
pub(super) fn contains_word(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace()
        .any(|entry| entry.eq_ignore_ascii_case(word))
}

/// Splits text into lower-case words without accents.
pub(super) fn words(text: &str) -> Vec<String> {
    let plain: String = text
        .nfkd()
        .filter(|c| !is_combining_mark(*c))
        .flat_map(char::to_lowercase)
        .collect();
    let words = plain.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Returns the grams per unit for a unit name. "Ton" is excluded because it may be short, long or metric.
pub(super) fn parse_mass_unit(name: &str) -> Option<f64> {
    Some(match words(name).concat().as_str() {
        "g" | "grams" => 1.0,
        "kg" | "kgs" | "kgm" | "kilo" | "kilos" | "kilogram" | "kilograms" | "кг" | "公斤" | "千克" => 1e3,
        "t" | "mt" | "mts" | "tne" | "tonne" | "tonnes" | "metricton" | "metrictons" | "tonnen" => 1e6,
        "т" | "тн" | "тонн" | "тонны" | "тоннах" | "吨" | "噸" | "公吨" | "公噸" => 1e6,
        "lb" | "lbs" | "lbr" | "pounds" => 453.592_37,
        _ => return None,
    })
}

fn column_by_name(words: &[String]) -> Option<Column> {
    let joined = words.concat();
    let unnumbered = joined.trim_end_matches(|c: char| c.is_ascii_digit());
    // Text with more than two trailing digits, such as "HBL260012", is a value and not a header.
    if joined.len() > unnumbered.len() + 2 {
        return None;
    }
    let stems = IGNORED_SUFFIXES
        .iter()
        .filter_map(|ending| unnumbered.strip_suffix(ending));
    let exact = COLUMNS_BY_NAME.get(&joined).copied();
    // Only columns that may repeat can be numbered, so "Seal 2" matches but "Weight 1000" does not.
    let match_without_number = || {
        COLUMNS_BY_NAME
            .get(unnumbered)
            .copied()
            .filter(|column| column.may_repeat())
    };
    // Dropping a suffix must not change the meaning: "Cargo name" is a goods description, but "Cargo No." is not.
    let match_without_suffix = || {
        stems
            .filter_map(|stem| COLUMNS_BY_NAME.get(stem).copied())
            .find(|column| {
                !column.is_mass()
                    && (*column != Column::Goods || joined.ends_with("name"))
                    && (!column.is_ignored() || !joined.ends_with("name"))
            })
    };
    exact.or_else(match_without_number).or_else(match_without_suffix)
}

/// Parses a header made of a role and an attribute, such as "Notify party 2 address".
fn parse_party_header(words: &[String]) -> Option<Column> {
    let (role, rest) = (1..words.len())
        .rev()
        .find_map(|end| match column_by_name(&words[..end]) {
            Some(Column::Party(role)) => Some((role, &words[end..])),
            _ => None,
        })?;
    let rest = rest
        .iter()
        .map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit()));
    let rest: Vec<&str> = rest.filter(|word| !word.is_empty()).collect();
    let has_word_from = |list: &str| rest.iter().any(|word| contains_word(list, word));
    let is_known_word = |word: &&str| {
        [ADDRESS_WORDS, IDENTITY_WORDS, "country line phone tel fax"]
            .iter()
            .any(|list| contains_word(list, word))
    };
    rest.iter().all(is_known_word).then(|| match () {
        () if words.iter().any(|word| word == "name") => Column::Party(role),
        () if has_word_from(ADDRESS_WORDS) => Column::Address(Some(role)),
        () if has_word_from("country") => Column::Country(Some(role)),
        () if has_word_from("phone tel fax") => Column::Irrelevant,
        () => Column::Party(role),
    })
}

impl ColumnMeaning {
    pub(super) const UNKNOWN: Self = Self::new(Column::Unknown);

    pub(super) const fn new(column: Column) -> Self {
        Self {
            column,
            grams_per_unit: None,
        }
    }

    /// Parses a header, or returns `None` if it is not recognised.
    pub(super) fn from_header(name: &str) -> Option<Self> {
        if name.len() > 100 {
            return None;
        } else if name.trim() == "#" {
            return Some(Self::new(Column::IgnoredCodes));
        }
        // The non-Latin part of a bilingual header is used only for the mass unit. An unknown unit makes the whole
        // column unknown.
        let (words, mut non_latin): (Vec<_>, Vec<_>) = words(name).into_iter().partition(|word| word.is_ascii());
        let mut meaning = Self::from_words(name, words)?;
        if meaning.column.is_mass() && meaning.grams_per_unit.is_none() {
            non_latin.retain(|word| !contains_word(NON_LATIN_MASS_WORDS, word));
            if !non_latin.is_empty() {
                meaning.grams_per_unit = Some(non_latin.iter().find_map(|word| parse_mass_unit(word))?);
            }
        }
        Some(meaning)
    }

    fn from_words(name: &str, mut words: Vec<String>) -> Option<Self> {
        // "G.W. (t)" has the same letters as "G.Wt.", so check for a delimited unit first.
        let unit_split = name.trim().rsplit_once(['(', '[', ' ', '_', '/', ',', '-', '\n']);
        if let Some((mass, grams)) = unit_split.and_then(|(mass, last)| Some((mass, parse_mass_unit(last)?)))
            && let Some(column) = column_by_name(&self::words(mass)).filter(|column| column.is_mass())
        {
            let grams = Some(grams);
            return Some(Self {
                column,
                grams_per_unit: grams,
            });
        }
        if let Some(column) = column_by_name(&words).or_else(|| parse_party_header(&words)) {
            return Some(Self::new(column));
        }
        words.retain(|word| !contains_word("in total metric", word));
        let mass_column = |words: &[String]| {
            let reversed = || column_by_name(&Vec::from_iter(words.iter().rev().cloned()));
            match words {
                [] => Some(Column::Gross),
                words => column_by_name(words)
                    .or_else(reversed)
                    .filter(|column| column.is_mass()),
            }
        };
        let with_unit = (0..words.len()).rev().find_map(|index| {
            let metric_ton_grams =
                (contains_word("ton tons", &words[index]) && name.to_lowercase().contains("metric")).then_some(1e6);
            let grams = Some(parse_mass_unit(&words[index]).or(metric_ton_grams)?);
            let rest = [&words[..index], &words[index + 1..]].concat();
            // "MT" alone may also mean "empty".
            let column = mass_column(&rest).filter(|_| !rest.is_empty() || words[index].starts_with(['k', 'l']))?;
            Some(Self {
                column,
                grams_per_unit: grams,
            })
        });
        with_unit.or_else(|| mass_column(&words).filter(|_| !words.is_empty()).map(Self::new))
    }
}

impl Column {
    pub(super) fn is_mass(self) -> bool {
        matches!(
            self,
            Self::Gross | Self::Net | Self::Tare | Self::Vgm | Self::GrossWithTare
        )
    }

    pub(super) fn is_ignored(self) -> bool {
        matches!(self, Self::Irrelevant | Self::IgnoredCodes)
    }

    /// Returns the role of the party that the column describes, if any.
    pub(super) fn role(self) -> Option<PartyRole> {
        match self {
            Self::Party(role) => Some(role),
            Self::Address(role) | Self::Country(role) => role,
            _ => None,
        }
    }

    /// Returns whether the column identifies parties or goods.
    pub(super) fn is_screened(self) -> bool {
        matches!(self, Self::Goods | Self::HsCode | Self::UnNumber | Self::Party(_))
    }

    /// Returns whether a list may have several columns of this kind, such as a consignee's number and name.
    pub(super) fn may_repeat(self) -> bool {
        use Column::{
            Address, Bill, Country, Goods, HouseBill, HsCode, IgnoredCodes, Irrelevant, Packages, Party, Remarks, Seal,
            SizeType, Status, UnNumber, Unknown,
        };
        matches!(
            self,
            Seal | Goods
                | Bill
                | HouseBill
                | HsCode
                | UnNumber
                | Remarks
                | SizeType
                | Status
                | Packages
                | Party(_)
                | Address(_)
                | Country(_)
                | Irrelevant
                | IgnoredCodes
                | Unknown
        )
    }
}

/// Formats the canonical name used in mappings.
impl fmt::Display for ColumnMeaning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = |role| {
            let names = ROLES.iter().find(|(key, _)| *key == role);
            names.and_then(|(_, names)| names.split(' ').next()).unwrap_or("party")
        };
        match self.column {
            Column::Party(key) => f.write_str(role(key))?,
            Column::Address(Some(key)) => write!(f, "{} address", role(key))?,
            Column::Country(Some(key)) => write!(f, "{} country", role(key))?,
            column => f.write_str(NAMES.iter().find(|(key, ..)| *key == column).map_or("", |name| name.1))?,
        }
        let name = ["g", "kg", "t", "lb"]
            .into_iter()
            .find(|name| parse_mass_unit(name) == self.grams_per_unit);
        name.map_or(Ok(()), |name| write!(f, " ({name})"))
    }
}

/// Returns the spreadsheet letters (A, B, ..., AA) for a zero-based column index.
pub(super) fn column_letters(column: usize) -> String {
    let prefix = (column / 26).checked_sub(1).map(column_letters).unwrap_or_default();
    format!("{prefix}{}", char::from(b'A' + (column % 26) as u8))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_is_separated_from_abbreviated_header() {
        for (header, expected) in [
            ("G.W. (t)", "gross mass (t)"),
            ("GW [T]", "gross mass (t)"),
            ("N.W. t", "net mass (t)"),
            ("gw_t", "gross mass (t)"),
            ("G.Wt.", "gross mass"),
            ("G.W.T", "gross mass"),
        ] {
            assert_eq!(
                ColumnMeaning::from_header(header).unwrap().to_string(),
                expected,
                "{header}"
            );
        }
    }
}
