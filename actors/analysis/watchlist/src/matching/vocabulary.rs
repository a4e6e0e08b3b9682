//! General word tables. They contain no names of persons or companies. Any change needs a new `MATCHER_VERSION`.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::LazyLock;

use super::spelling::omits_vowels;

/// Legal forms without spaces or punctuation. Forms in one group are equivalent or commonly translate each other.
const LEGAL_FORMS: [&str; 7] = [
    // Index 0: compatible with every other group.
    "co company cie cia compagnie compania kompaniya fze fzco fzc fzllc dmcc pt tbk gongsi congty sharikat sherkat",
    "ltd limited ltda limitada llc limitedliabilitycompany limitedliability gmbh mbh gesellschaftmitbeschrankterhaftung \
     gesellschaftmitbeschraenkterhaftung ooo tov too obshchestvosogranichennoyotvetstvennostyu \
     tovaristvozobmezhenoyuvidpovidalnistyu sarl societearesponsabilitelimitee srl sl sociedadlimitada sderl sderldecv \
     sociedadderesponsabilidadlimitada societaaresponsabilitalimitata bv beslotenvennootschap spzoo \
     spolkazograniczonaodpowiedzialnoscia sro doo kft oy aps pty pte pvt privatelimited proprietarylimited sdnbhd \
     sendirianberhad wll ltdsti limitedsirketi eood ood sia uab eurl youxiangongsi youxianzerengongsi yugenkaisha godokaisha \
     tnhh trachnhiemhuuhan lda bvba sprl mchj osoo",
    "inc incorporated corp corporation plc publiclimitedcompany ag aktiengesellschaft sa societeanonyme sociedadanonima \
     sadecv sab sabdecv sas sal spa societaperazioni nv naamlozevennootschap se ab aktiebolag as asa oyj kk \
     kabushikikaisha bhd berhad anonimsirketi jsc ojsc cjsc pjsc jointstockcompany openjointstockcompany \
     closedjointstockcompany publicjointstockcompany ao oao zao pao aktsionernoeobshchestvo \
     otkrytoeaktsionernoeobshchestvo zakrytoeaktsionernoeobshchestvo publichnoeaktsionernoeobshchestvo gufenyouxiangongsi \
     kabushikigaisha jusikhoesa chusikhoesa congtycophan ctcp",
    "lp llp limitedpartnership limitedliabilitypartnership kg kommanditgesellschaft ohg snc",
    "fgup gup fsue federalstateunitaryenterprise stateunitaryenterprise federalnoegosudarstvennoeunitarnoepredpriyatie",
    "ano autonomousnoncommercialorganization avtonomnayanekommercheskayaorganizatsiya ev",
    "coop cooperative",
];

/// Legal forms that are recognised by their first four letters or more.
const SHORTENED_FORMS: [&str; 5] = [
    "company",
    "corporation",
    "incorporated",
    "limited",
    "aktiengesellschaft",
];

/// Phrases that introduce another party, without spaces.
const PARTY_MARKERS: &str = "totheorderof toorderof toorder orderof byorderof untoorderof careof incareof onbehalfof \
    forandonbehalfof foraccountof fortheaccountof asagentfor asagentsfor asagentof asagentsof agentfor agentsfor \
    infavourof infavorof tradingas doingbusinessas dba aka fka formerly attn attention notify alsonotify consignee \
    consignedto shipper obo";
/// Phrases that introduce another party only when written with slashes, such as "c/o".
const SLASHED_MARKERS: [&str; 6] = ["co", "ob", "ta", "pa", "ac", "fao"];
/// The markers that introduce a contact person, often by a first name alone.
pub(super) const CONTACT_MARKERS: [&str; 3] = ["attn", "attention", "fao"];

/// Articles, conjunctions, name particles, titles and ship prefixes.
const PARTICLES: &str = "the of and for und et de del della di da do dos du des la le les los van von der den al el ul ur \
    ad ud bin ben ibn bint mr mrs ms dr prof sir haji hajji jr sr mv mt messrs";

/// Business and geographic words that do not identify a company on their own.
const GENERIC_WORDS: &str = "group holding international trading trade industry industrial enterprise service technology system \
    solution global general national import export shipping logistics marine maritime transport manufacturing \
    engineering electronic electric electrical investment development management commercial business product equipment \
    communication network bank capital finance financial energy oil gas petroleum chemical construction consulting partner \
    associate brothers sons factory plant center research institute science scientific digital data control security \
    software computer information telecom media power design laboratory automation instrument advanced united new \
    worldwide overseas branch europe asia america africa pacific east west north south usa uk china india japan korea \
    germany deutschland france italia russia iran schweiz canada australia singapore taiwan hk dubai";

/// Everyday words and places that many unrelated companies have in their names, in the singular.
const COMMON_WORDS: &str = "\
    access active advance aero aerospace agency agro air alliance alpha analytical apex apollo application applied arctic \
    art atlantic atlas audio aurora auto automotive aviation best beta bio black blue bridge bright broadcast building \
    cable carbon care cargo central century challenge champion city classic cloud code coast compass component computing \
    concept connect contact continental core creative crown crystal delta destiny device dialog diamond direct discovery \
    display distribution division dragon dream dynamic eagle earth eastern eco edge electro electron element elite \
    embedded empire euro excel expert explorer express falcon fast fire first flow focus food force fortune forward \
    foundation freedom freight frontier fusion future galaxy gamma gateway genesis gold golden grand great green harmony \
    health heavy high home horizon ideal image imaging impact impulse infinity info innovation innovative insight instrumentation integral \
    integrated integration intelligence intelligent interface internet jupiter key king laser leader legend level liberty \
    life light lighting line link lion logic lotus lucky machine machinery magic marketing master material matrix \
    measurement medical mega mercury meridian metal meter micro microelectronic microwave millennium mobile modern monitor \
    monitoring motion motor mountain navigation neptune net next nexus nordic northern nova ocean office omega open optic \
    optical optima orbit orient oriental orion paradise peak pearl phoenix photon physics pioneer planet platform plus \
    point polar precision premier prime pro process processing production professional progress project protection pulse \
    quality quantum radar radio rail rainbow real red region resource river robot robotic rock royal safe safety satellite \
    saturn sea secure semiconductor sensor sigma signal silicon silver sirius sky skyline smart soft solar sound source \
    southern space special spectrum speed spirit standard star steel step stone storage strategic stream summit sun \
    sunrise super supply support synergy target team technical techno telecommunication television terminal test tiger \
    time titan tool top total traffic trend triumph trust union unique unity universal valley vector vega venture venus \
    vertex victory video vision vista visual water wave western white wind wireless works world zenith beijing chengdu \
    dalian dongguan guangdong guangzhou hangzhou hong hongkong jiangsu kong nanjing ningbo qingdao shandong shanghai \
    shenzhen suzhou tianjin wuhan xiamen zhejiang";

/// Words that locate something in an address or a reference, and the ordinals that accompany them. "Saint" is the
/// normalised form of "st".
const ADDRESS_WORDS: &str = "\
    annex apartment area avenue base basement batch bay berth block boulevard box branch building bureau center complex \
    department district division dock door estate factory flat floor gate ground hall highway house item lane level lot \
    main market no nr number office order park phase pier plant plaza plot port ref reference road room route section \
    sector shop square station store street suite terminal tower unit warehouse wing yard zone central industrial east \
    west north south first second third fourth fifth sixth seventh eighth ninth tenth saint nd rd th batiment \
    departement etage rue unite usine premier deuxieme troisieme avenida calle departamento edificio oficina piso planta \
    unidad primer segundo tercer andar bloco escritorio rua sala unidade primeiro terceiro abteilung buro gebaude halle \
    stock strasse werk";

/// Country-specific legal forms, grouped by jurisdiction. They are rarely used as translations of foreign forms.
const NATIONAL_FORMS: [&str; 15] = [
    "gmbh mbh ag kg aktiengesellschaft gesellschaftmitbeschrankterhaftung gesellschaftmitbeschraenkterhaftung",
    "srl spa societaperazioni societaaresponsabilitalimitata sociedadderesponsabilidadlimitada sderl sderldecv",
    "sarl sas eurl societearesponsabilitelimitee",
    "bv nv bvba beslotenvennootschap naamlozevennootschap",
    "ab oy oyj aktiebolag",
    "pty proprietarylimited",
    "pte pvt privatelimited",
    "spzoo spolkazograniczonaodpowiedzialnoscia",
    "inc incorporated corp corporation",
    "bhd berhad sdnbhd sendirianberhad",
    "sl sociedadlimitada",
    "aps",
    "sro",
    "doo",
    "kft",
];

/// Comma-separated synonym groups. Each word is normalised to the first word of its group.
const SYNONYMS: &str = "international intl int,manufacturing mfg,trading trdg,shipping shpg,group grp gruppe groupe grupo gruppo,\
    holding holdings hldg hldgs,industry industries ind inds,enterprise enterprises ent,service services svc svcs,\
    technology technologies tech,system systems sys,solution solutions,national natl,import imports imp,\
    export exports exp,engineering engg engr,electronic electronics,investment investments,management mgmt mgt,\
    product products,communication communications,network networks,chemical chemicals chem,partner partners,\
    associate associates,association assn,brothers bros,center centre ctr,laboratory laboratories lab labs,\
    instrument instruments,control controls,department dept,organization organisation org,university univ,\
    institute inst,establishment est,general genl,saint st,government govt,development dev,equipment equip,\
    muhammad mohd muhd";

const UNITS: &str = "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen \
    seventeen eighteen nineteen";
const TENS: &str = "twenty thirty forty fifty sixty seventy eighty ninety";
/// Roman numerals, starting at 1. "xi" is omitted because it is a common Chinese syllable.
const ROMAN: &str = "i ii iii iv v vi vii viii ix x - xii xiii xiv xv xvi xvii xviii xix xx";

/// The minimum length of a legal form that may be misspelt. One edit is tolerated per multiple of this length.
const LONG_FORM_MIN_LETTERS: usize = 12;

pub(super) struct Vocabulary {
    legal_forms: HashMap<&'static str, u8>,
    long_forms: Vec<(&'static str, u8)>,
    pub(super) party_markers: BTreeSet<&'static str>,
    pub(super) particles: HashSet<&'static str>,
    pub(super) generic_words: HashSet<&'static str>,
    common_words: HashSet<&'static str>,
    pub(super) address_words: HashSet<&'static str>,
    pub(super) synonyms: HashMap<&'static str, &'static str>,
    pub(super) numbers: HashMap<&'static str, u32>,
}

pub(super) static VOCABULARY: LazyLock<Vocabulary> = LazyLock::new(|| {
    let groups = LEGAL_FORMS.iter().zip(0..);
    let forms = groups.flat_map(|(forms, group)| forms.split_whitespace().map(move |form| (form, group)));
    let synonyms = SYNONYMS.split(',').filter_map(|group| group.split_once(' '));
    Vocabulary {
        long_forms: forms
            .clone()
            .filter(|(form, _)| form.len() >= LONG_FORM_MIN_LETTERS)
            .collect(),
        legal_forms: forms.collect(),
        party_markers: PARTY_MARKERS.split_whitespace().collect(),
        particles: PARTICLES.split_whitespace().collect(),
        generic_words: GENERIC_WORDS.split_whitespace().collect(),
        common_words: COMMON_WORDS.split_whitespace().collect(),
        address_words: ADDRESS_WORDS.split_whitespace().collect(),
        synonyms: synonyms
            .flat_map(|(word, others)| others.split(' ').map(move |other| (other, word)))
            .collect(),
        numbers: (UNITS.split_whitespace().zip(0..))
            .chain(TENS.split_whitespace().zip((20..).step_by(10)))
            .chain(ROMAN.split_whitespace().zip(1..))
            .collect(),
    }
});

impl Vocabulary {
    pub(super) fn is_common(&self, word: &str) -> bool {
        self.common_words.contains(word)
            || word
                .strip_suffix('s')
                .is_some_and(|singular| self.common_words.contains(singular))
    }

    /// Returns the index in `NATIONAL_FORMS` of a country-specific legal form.
    pub(super) fn jurisdiction_of(&self, form: &str) -> Option<usize> {
        NATIONAL_FORMS
            .iter()
            .position(|forms| forms.split(' ').any(|other| other == form))
    }

    /// Returns the legal form's group, as an index into `LEGAL_FORMS`.
    pub(super) fn legal_form_group(&self, text: &str) -> Option<u8> {
        self.legal_forms.get(text).copied()
    }

    /// Returns the group of a common legal form that `word` abbreviates, as a prefix or by omitting vowels.
    pub(super) fn shortened_legal_form(&self, word: &str) -> Option<u8> {
        let mut forms = SHORTENED_FORMS.iter();
        let lacks_vowels = |form: &str| word.len() >= 5 && omits_vowels(word.as_bytes(), form.as_bytes());
        self.legal_form_group(forms.find(|form| word.len() >= 4 && form.starts_with(word) || lacks_vowels(form))?)
    }

    /// Returns the group of the first long legal form that starts with `text`.
    pub(super) fn truncated_legal_form(&self, text: &str) -> Option<u8> {
        let mut forms = self.long_forms.iter();
        forms.find(|(form, _)| form.starts_with(text)).map(|(_, group)| *group)
    }

    pub(super) fn is_slashed_marker(&self, letters: &str) -> bool {
        SLASHED_MARKERS.contains(&letters)
    }

    /// Returns the group of a long legal form that is misspelt or transliterated differently in `text`. `text` must be
    /// closer to the legal form with its `last_word` than without it; otherwise a short name after the legal form would
    /// be absorbed as a misspelling.
    pub(super) fn misspelt_legal_form(&self, text: &str, last_word: &str) -> Option<u8> {
        if text.len() < LONG_FORM_MIN_LETTERS - 1 {
            return None;
        }
        let similar = |form: &str| {
            let max_edits = form.len() / LONG_FORM_MIN_LETTERS;
            form.get(..2) == text.get(..2)
                && form.len().abs_diff(text.len()) <= max_edits
                && strsim::osa_distance(form, text) <= max_edits
                && strsim::osa_distance(form, text)
                    < strsim::osa_distance(form, text.strip_suffix(last_word).unwrap_or_default())
        };
        self.long_forms
            .iter()
            .find(|(form, _)| similar(form))
            .map(|(_, group)| *group)
    }
}
