//! The headers that every release recognises. The vocabulary grows, and a new word must not make a working list or
//! mapping invalid. So a basic header wins over a synonym, and mappings may ignore any other header.

use super::columns::contains_word;
use crate::vocabulary::words;

/// The names of screened columns, and of those that cannot repeat. Never extend this list.
const NAMES: &str = "\
    container containers cntr cont ctr cntnr equipment unit box containernummer contenedor conteneur eq eqp equip \
    ctnr goods description desc goodsdescription goodsdesc descriptionofgoods descofgoods descriptionofcargo \
    descriptionofpackagesandgoods cargo cargodescription cargodesc commodity commoditydescription contents product \
    productdescription itemdescription natureofgoods ware warenbeschreibung hscode hs hs6 hts hsn commoditycode \
    tariff customstariff unnumber un undg dangerousgoods hazardun imdgun dgun grossmass grossweight grosswt grosswgt \
    gross weight wt wgt mass cargoweight cargowt cargogrossweight gw gwt grwt grswt gweight grweight brutto \
    bruttogewicht gewicht netmass netweight nettweight netwt netwgt net nett nw nwt ntwt nweight netto nettogewicht \
    tare taremass tareweight tarewt containertare tw tara vgm verifiedgrossmass vgmweight containergrossmass \
    containergrossweight containergrosswt cntrgrossweight weightincltare grossweightincltare scaleweight massunit \
    weightunit wtunit uom weightuom unitofmeasure units vessel ship vsl oceanvessel schiff vesselvoyage vesselvoy \
    vslvoy vesselandvoyage importer importerofrecord exporter declarant agent forwarder freightforwarder \
    forwardingagent fwdr broker customsbroker nvocc deliveryagent carrier line shippingline operator \
    containeroperator lineop lineoperator opr oper consignor shipper shpr cnor sender absender consignee cnee cgnee \
    consig receiver ultimateconsignee empfanger notify alsonotify secondnotify 2ndnotify ntfy manufacturer mfr mfg \
    producer factory maker buyer soldto purchaser seller supplier vendor party customer client owner shipto billto \
    deliverto enduser bank company contact trucker haulier";
const SUFFIXES: &str = "\
    nbr nbrs num number numbers no nos nr id code name party company and eori vat tax contact email full line \
    address addr street city town state zip postcode postal country phone tel fax gross net in metric g kg kgs kgm \
    kilos kilograms t mt mts tne tons tonnes tonnen lb lbs pounds";

pub(super) fn is_basic(header: &str) -> bool {
    let key = String::from_iter(
        words(header)
            .into_iter()
            .filter(|word| word.is_ascii() && word != "total"),
    );
    std::iter::successors(Some(key.as_str()), |key| strip_suffix(key)).any(|stem| contains_word(NAMES, stem))
}

fn strip_suffix(key: &str) -> Option<&str> {
    let stems = SUFFIXES.split(' ').filter_map(|suffix| key.strip_suffix(suffix));
    stems
        .min_by_key(|stem| stem.len())
        .or_else(|| key.strip_suffix(|c: char| c.is_ascii_digit()))
}
