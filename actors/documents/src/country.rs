//! Country codes in use: ISO 3166-1 alpha-2, and the two that customs adds (`XI` Northern Ireland, `XK` Kosovo).
//!
//! An unlisted code is treated as unknown, not as an error: the list changes, and traders send `ZZ` for "not known".

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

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

/// Each entry is a code followed by a normalised English name. Sources: the time zone database (public domain) and
/// trade usage.
const NAMES: &str = "\
    ADandorra AEuae AEunitedarabemirates AFafghanistan AGantiguaandbarbuda AIanguilla ALalbania AMarmenia AOangola \
    AQantarctica ARargentina ATaustria AUaustralia AWaruba AXalandislands AZazerbaijan BAbosniaandherzegovina \
    BBbarbados BDbangladesh BEbelgium BFburkinafaso BGbulgaria BHbahrain BIburundi BJbenin BLstbarthelemy BMbermuda \
    BNbrunei BObolivia BQcaribbeannl BRbrazil BSbahamas BTbhutan BWbotswana BYbelarus BZbelize CAcanada \
    CFcentralafricanrep CHswitzerland CIcotedivoire CIivorycoast CKcookislands CLchile CMcameroon CNchina CNprc \
    CNprchina COcolombia CRcostarica CUcuba CVcapeverde CWcuracao CXchristmasisland CYcyprus CZczechia \
    CZczechrepublic DEgermany DJdjibouti DKdenmark DMdominica DOdominicanrepublic DZalgeria ECecuador EEestonia \
    EGegypt EHwesternsahara EReritrea ESspain ETethiopia FIfinland FJfiji FKfalklandislands FMmicronesia \
    FOfaroeislands FRfrance GAgabon GBgreatbritain GBuk GBunitedkingdom GDgrenada GEgeorgia GFfrenchguiana \
    GGguernsey GHghana GIgibraltar GLgreenland GMgambia GNguinea GPguadeloupe GQequatorialguinea GRgreece \
    GSsouthgeorgiaandthesouthsandwichislands GTguatemala GUguam GWguineabissau GYguyana HKhongkong \
    HMheardislandandmcdonaldislands HNhonduras HRcroatia HThaiti HUhungary IDindonesia IEireland ILisrael \
    IMisleofman INindia IObritishindianoceanterritory IQiraq IRiran ISiceland ITitaly JEjersey JMjamaica JOjordan \
    JPjapan KEkenya KGkyrgyzstan KHcambodia KIkiribati KMcomoros KNstkittsandnevis KPdprk KPnorthkorea \
    KRrepublicofkorea KRsouthkorea KWkuwait KYcaymanislands KZkazakhstan LAlaos LBlebanon LCstlucia LIliechtenstein \
    LKsrilanka LRliberia LSlesotho LTlithuania LUluxembourg LVlatvia LYlibya MAmorocco MCmonaco MDmoldova \
    MEmontenegro MGmadagascar MHmarshallislands MKnorthmacedonia MLmali MMmyanmar MNmongolia MOmacau \
    MPnorthernmarianaislands MQmartinique MRmauritania MSmontserrat MTmalta MUmauritius MVmaldives MWmalawi MXmexico \
    MYmalaysia MZmozambique NAnamibia NCnewcaledonia NEniger NFnorfolkisland NGnigeria NInicaragua NLnetherlands \
    NLthenetherlands NOnorway NPnepal NRnauru NUniue NZnewzealand OMoman PApanama PEperu PFfrenchpolynesia \
    PGpapuanewguinea PHphilippines PKpakistan PLpoland PMstpierreandmiquelon PNpitcairn PRpuertorico PSpalestine \
    PTportugal PWpalau PYparaguay QAqatar REreunion ROromania RSserbia RUrussia RUrussianfederation RWrwanda \
    SAsaudiarabia SBsolomonislands SCseychelles SDsudan SEsweden SGsingapore SHsthelena SIslovenia \
    SJsvalbardandjanmayen SKslovakia SLsierraleone SMsanmarino SNsenegal SOsomalia SRsuriname SSsouthsudan \
    STsaotomeandprincipe SVelsalvador SYsyria SZeswatini TCturksandcaicosis TDchad TFfrenchsterr TGtogo THthailand \
    TJtajikistan TKtokelau TLeasttimor TMturkmenistan TNtunisia TOtonga TRturkey TRturkiye TTtrinidadandtobago \
    TVtuvalu TWtaiwan TZtanzania UAukraine UGuganda UMusminoroutlyingislands USunitedstates USunitedstatesofamerica \
    USusa UYuruguay UZuzbekistan VAvaticancity VCstvincent VEvenezuela VNvietnam VUvanuatu WFwallisandfutuna WSsamoa \
    XKkosovo YEyemen YTmayotte ZAsouthafrica ZMzambia ZWzimbabwe";

/// Returns the country code for a code or an English country name.
pub(crate) fn lookup(text: &str) -> Option<&'static str> {
    let letters = text.replace('&', "and");
    let letters = letters.nfkd().filter(|c| c.is_alphanumeric() && !is_combining_mark(*c));
    let letters: String = letters.flat_map(char::to_lowercase).collect();
    let code = CODES
        .split_ascii_whitespace()
        .find(|code| code.eq_ignore_ascii_case(&letters));
    code.or_else(|| {
        NAMES
            .split_ascii_whitespace()
            .find(|name| name[2..] == letters)
            .map(|name| &name[..2])
    })
}

/// Returns whether `code` is a known country code.
pub(crate) fn is_known(code: &str) -> bool {
    code.len() == 2 && CODES.split_ascii_whitespace().any(|known| known == code)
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
