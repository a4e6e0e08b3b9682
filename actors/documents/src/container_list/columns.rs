//! The columns of a container list, and the names under which people write them.

use unicode_normalization::UnicodeNormalization as _;

/// What a column holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Column {
    Container,
    SizeType,
    Status,
    Seal,
    Reference,
    Goods,
    HsCode,
    UnNumber,
    Packages,
    Origin,
    Dispatch,
    Gross,
    Net,
    Tare,
    Vgm,
    Importer,
    Exporter,
    Carrier,
}

/// Names in lower case, without punctuation, a unit, or a closing word such as "number".
const NAMES: [(Column, &str); 18] = [
    (
        Column::Container,
        "container containers cntr cont ctr equipment unit box containernummer contenedor conteneur",
    ),
    (
        Column::SizeType,
        "sizetype iso isotype isosizetype type containertype equipmenttype",
    ),
    (Column::Status, "fullempty fe status empty"),
    (Column::Seal, "seal seals seal1 seal2 seal3"),
    (Column::Reference, "reference ref bl bol billoflading"),
    (
        Column::Goods,
        "goods description goodsdescription descriptionofgoods cargo cargodescription commodity contents",
    ),
    (Column::HsCode, "hs hs6 commoditycode tariff"),
    (Column::UnNumber, "un undg dangerousgoods"),
    (Column::Packages, "packages pkgs numberofpackages noofpackages"),
    (Column::Origin, "origin countryoforigin origincountry"),
    (Column::Dispatch, "dispatchcountry countryofdispatch"),
    (
        Column::Gross,
        "grossmass grossweight grosswt gross weight mass cargoweight",
    ),
    (Column::Net, "netmass netweight netwt net"),
    (Column::Tare, "tare taremass tareweight"),
    (Column::Vgm, "vgm verifiedgrossmass"),
    (Column::Importer, "importer consignee"),
    (Column::Exporter, "exporter shipper consignor"),
    (Column::Carrier, "carrier line shippingline operator"),
];

/// Words at the end of a name that add nothing.
const ENDINGS: [&str; 7] = ["number", "numbers", "no", "nr", "id", "code", "name"];

/// Grams of a unit of mass. Tons are left out: they may be short, long or metric.
pub(super) fn unit(name: &str) -> Option<f64> {
    Some(match name.to_lowercase().as_str() {
        "g" => 1.0,
        "kg" | "kgs" | "kgm" => 1e3,
        "t" | "mt" | "tne" | "tonne" | "tonnes" => 1e6,
        "lb" | "lbs" => 453.592_37,
        _ => return None,
    })
}

impl Column {
    /// The column with this name, and the grams of its unit if it states one.
    pub(super) fn named(name: &str) -> Option<(Self, Option<f64>)> {
        let name: String = name.nfkc().flat_map(char::to_lowercase).collect();
        let mut words: Vec<&str> = name
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();
        let grams = words.last().and_then(|last| unit(last)).filter(|_| words.len() > 1);
        if grams.is_some() {
            words.pop();
            words.pop_if(|word| *word == "in");
        }
        let joined = words.concat();
        let stems = ENDINGS.iter().filter_map(|ending| joined.strip_suffix(ending));
        let find = |stem: &str| {
            NAMES
                .iter()
                .find(|(_, names)| names.split(' ').any(|name| name == stem))
        };
        let (column, _) = [joined.as_str()].into_iter().chain(stems).find_map(find)?;
        (grams.is_none() || column.is_mass()).then_some((*column, grams))
    }

    pub(super) fn is_mass(self) -> bool {
        matches!(self, Self::Gross | Self::Net | Self::Tare | Self::Vgm)
    }

    /// Whether a list may have several of it, such as a consignee's number and name.
    pub(super) fn may_repeat(self) -> bool {
        matches!(
            self,
            Self::Seal | Self::Goods | Self::Importer | Self::Exporter | Self::Carrier
        )
    }
}

/// Maps all synonyms of a column to one key.
pub(super) fn fold(name: &str) -> String {
    Column::named(name)
        .map(|(column, _)| format!("{column:?}"))
        .unwrap_or_default()
}
