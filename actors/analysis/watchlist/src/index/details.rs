//! Compares a party's countries and identifiers with those of a list entry. A shared detail supports a name match. A
//! mismatch never lowers the score, because a listed party can declare any address.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use crate::list::{Entry, IdentifierKind, normalize_identifier};
use crate::read::cell_numbers::extract_identifiers;

/// Countries that are frequent on sanctions lists. Each item is an ISO 3166-1 code, followed by the words that identify
/// one spelling of the country's name.
const COUNTRIES: &str = "AE emirates,AE uae,AF afghanistan,AM armenia,AR argentina,AT austria,AU australia,AZ azerbaijan,BA bosnia,\
    BD bangladesh,BE belgium,BG bulgaria,BR brazil,BY belarus,CA canada,CD congo,CF central african,CG congo,CH switzerland,CN china,\
    CO colombia,CU cuba,CY cyprus,CZ czech,CZ czechia,DE germany,DO dominican,DZ algeria,EE estonia,EG egypt,ES spain,FI finland,\
    FR france,GB united kingdom,GE georgia,GR greece,GT guatemala,HK hong kong,HK china,HN honduras,HT haiti,ID indonesia,IE ireland,\
    IL israel,IN india,IQ iraq,IR iran,IT italy,JO jordan,JP japan,KE kenya,KG kyrgyzstan,KH cambodia,KP korea north,\
    KP korea democratic,KR korea south,KW kuwait,KZ kazakhstan,LB lebanon,LR liberia,LT lithuania,LU luxembourg,LV latvia,LY libya,\
    MA morocco,MD moldova,MH marshall islands,ML mali,MM burma,MM myanmar,MT malta,MV maldives,MX mexico,MY malaysia,NG nigeria,\
    NI nicaragua,NL netherlands,OM oman,PA panama,PE peru,PH philippines,PK pakistan,PL poland,PS palestinian,PS gaza,PY paraguay,\
    QA qatar,RS serbia,RU russia,RU russian,RW rwanda,SA saudi,SC seychelles,SD sudan,SE sweden,SG singapore,SK slovakia,SO somalia,\
    SS south sudan,SV el salvador,SY syria,SY syrian,TH thailand,TN tunisia,TR turkey,TR turkiye,TW taiwan,UA ukraine,UG uganda,\
    US united states,US usa,UZ uzbekistan,VE venezuela,VG virgin british,VN vietnam,VN viet nam,XK kosovo,YE yemen,ZA south africa,\
    ZW zimbabwe";

/// The country codes and identifiers found in a party's declared details.
pub(super) struct PartyDetails {
    countries: Vec<String>,
    identifiers: Vec<String>,
}

impl PartyDetails {
    pub(super) fn extract<'t>(texts: impl Iterator<Item = &'t str> + Clone) -> Self {
        Self {
            countries: texts.clone().flat_map(country_codes).collect(),
            identifiers: Vec::from_iter(
                texts
                    .flat_map(extract_identifiers)
                    .map(|number| normalize_identifier(&number)),
            ),
        }
    }

    /// Returns a description of an identifier or country that `entry` shares with the party, if any.
    pub(super) fn shared_with(&self, entry: &Entry) -> Option<Detail> {
        if let Some(number) = entry
            .identifiers
            .iter()
            .find(|identifier| self.identifiers.contains(&identifier.value))
        {
            let kind = identifier_kind(number.kind);
            return Some(detail!("match-shared-identifier", kind, identifier = number.value));
        }
        let countries = entry.countries.iter().filter(|_| !self.countries.is_empty());
        let code = countries
            .flat_map(|name| country_codes(name))
            .find(|code| self.countries.contains(code))?;
        Some(detail!("match-shared-country", country = code))
    }
}

pub(super) fn identifier_kind(kind: IdentifierKind) -> Detail {
    match kind {
        IdentifierKind::Imo => detail!("match-identifier-imo"),
        IdentifierKind::Container => detail!("match-identifier-container"),
        IdentifierKind::Registration => detail!("match-identifier-registration"),
        IdentifierKind::Tax => detail!("match-identifier-tax"),
        IdentifierKind::Eori => detail!("match-identifier-eori"),
        IdentifierKind::Passport => detail!("match-identifier-passport"),
        IdentifierKind::Other => detail!("match-identifier-other"),
    }
}

/// Returns the codes of the countries named in `text`. A two-letter text is treated as a code.
fn country_codes(text: &str) -> Vec<String> {
    let text = any_ascii::any_ascii(text.trim()).to_ascii_lowercase();
    if text.len() == 2 {
        return vec![text.to_ascii_uppercase()];
    }
    let words = Vec::from_iter(text.split(|c: char| !c.is_ascii_alphabetic()));
    let countries = COUNTRIES.split(',').filter_map(|country| country.split_once(' '));
    let named = countries.filter(|(_, name)| name.split(' ').all(|word| words.contains(&word)));
    named.map(|(code, _)| code.to_owned()).collect()
}
