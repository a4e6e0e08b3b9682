//! Country codes in use: ISO 3166-1 alpha-2, and the two that customs adds (`XI` Northern Ireland, `XK` Kosovo).
//!
//! An unlisted code is treated as unknown, not as an error: the list changes, and traders send `ZZ` for "not known".

use std::collections::HashSet;
use std::sync::LazyLock;

use crate::vocabulary;

const CODES: &str = "\
    AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL \
    BM BN BO BQ BR BS BT BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW \
    CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR GA GB GD GE \
    GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN \
    IO IQ IR IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR \
    LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV MW MX \
    MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS \
    PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST \
    SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ \
    VA VC VE VG VI VN VU WF WS XI XK YE YT ZA ZM ZW";

static CODE_SET: LazyLock<HashSet<&str>> = LazyLock::new(|| CODES.split_ascii_whitespace().collect());

/// Returns the two-letter code for a country's code or name, or for both, as in `China (CN)`.
pub(crate) fn lookup(text: &str) -> Option<&'static str> {
    let find = |text: &str| {
        let letters = vocabulary::words(text).concat().to_ascii_uppercase();
        let code = CODE_SET.get(letters.as_str()).copied();
        code.or_else(|| vocabulary::find("country", text))
    };
    find(text).or_else(|| {
        let (first, second) = text.split_once(['(', '-', '/', ','])?;
        find(first).filter(|code| find(second) == Some(code))
    })
}

/// Returns whether `code` is a known country code.
pub(crate) fn is_known(code: &str) -> bool {
    CODE_SET.contains(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_in_use_are_known_and_placeholders_are_not() {
        assert!(CODES.split_ascii_whitespace().all(|code| code.len() == 2));
        assert!(["GB", "US", "CN", "XI", "XK", "AD", "ZW"].into_iter().all(is_known));
        assert!(!["", "ZZ", "gb", "GBR", "G", "B A"].into_iter().any(is_known));
    }
}
