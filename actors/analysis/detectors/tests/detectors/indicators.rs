//! Selection without a trained model: published indicators, through the ledger and the shipped selective policy.

use portcullis_detectors::manifest::{
    LoadSummary, ManifestModels, TradeProfiles, VagueGoods, document_indicators, interpret,
};
use portcullis_documents::container_list;
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::goods_text;
use portcullis_domain::id::{Digest, InspectionNo, LaneId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{GoodsItem, Manifest, Party, PartyDetails, PartyRole, Personal};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{CERTAIN_PPM, Channel, Ground, Indicator, Selection, SelectionInputs};
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

use crate::test_data;

const KEY: SecretKey = SecretKey([9; 32]);

struct Port {
    driver: LedgerDriver,
    policy: Policy,
    vague_goods: VagueGoods,
}

fn selective_policy(budget_percent: u32) -> Policy {
    let text = include_str!("../../../../../cluster-config/policies/selective.toml");
    let mut policy = portcullis_config::policy_from_toml(text).unwrap();
    policy.image_model = None;
    policy.selection.as_mut().unwrap().budget_ppm = budget_percent * 10_000;
    policy
}

impl Port {
    fn new(version: Version, policy: Policy) -> Self {
        let mut driver = LedgerDriver::at_version(version);
        let sensors = Vec::from_iter(policy.required.iter().map(|required| required.modality));
        driver
            .install_lanes([build::lane(LaneId(1), "north", &sensors)])
            .unwrap();
        driver.activate_policy(policy.clone()).unwrap();
        driver.set_draw_key(&KEY, Digest([5; 32])).unwrap();
        Self {
            driver,
            policy,
            vague_goods: VagueGoods::new(&[]),
        }
    }

    /// Announces and scores a container as a node does.
    fn announce(&mut self, mut manifest: Manifest) -> Inspection {
        let serial = self.driver.ledger.inspection_count();
        let numbers = (0..10).map(|digit| EquipmentId::new(&format!("MSKU{serial:06}{digit}")).unwrap());
        let equipment = numbers.min_by_key(|number| number.findings().len()).unwrap();
        let mass_finding = manifest.discard_impossible_mass();
        let mut announcement = build::announcement(equipment, "north", manifest);
        announcement.findings.extend(mass_finding);
        goods_text::apply(&mut announcement.manifest, &mut announcement.findings, || [1; 16]);
        let mut sealed = Manifest::clone(&announcement.manifest);
        sealed
            .parties
            .iter_mut()
            .for_each(|party| party.identity = party.identity.sealed());
        announcement.manifest = sealed.into();
        let no = self.driver.announce(announcement).unwrap();
        let case = Inspection::clone(self.driver.ledger.inspection(no).unwrap());
        let weights = interpret(&case.manifest, &case.equipment, &ManifestModels::none()).weights;
        self.driver.record_manifest_weights(no, weights).unwrap();
        case
    }

    fn select(&mut self, manifest: &Manifest) -> Selection {
        let case = self.announce(manifest.clone());
        let names = Vec::from_iter(manifest.parties.iter().filter_map(|party| match &party.identity {
            Personal::Open { value, .. } => Some((party.role, PartyDetails::parse(value).name)),
            Personal::Sealed(_) => None,
        }));
        let inputs = SelectionInputs {
            indicators: document_indicators(&case, &names, &self.vague_goods, &self.policy),
            ..SelectionInputs::default()
        };
        self.driver.select(case.no, &KEY, inputs).unwrap();
        let case = self.driver.ledger.inspection(case.no).unwrap();
        Selection::clone(case.targeting.selection.as_ref().unwrap())
    }
}

/// Builds a manifest with one item for each line of `descriptions`.
fn load(descriptions: &str, code: &str) -> Manifest {
    let items = (1..)
        .zip(descriptions.lines())
        .map(|(sequence, description)| GoodsItem {
            sequence,
            description: description.into(),
            commodity_code: code.into(),
            ..GoodsItem::default()
        });
    Manifest {
        goods: items.collect(),
        gross_mass_g: Some(12_000_000),
        ..Manifest::default()
    }
}

fn party(role: PartyRole, name: &str) -> Party {
    Party {
        role,
        identity: Personal::Open {
            salt: [2; 16],
            value: name.to_owned(),
        },
    }
}

fn kinds(indicators: &[Indicator]) -> String {
    Vec::from_iter(
        indicators
            .iter()
            .map(|item| item.reason.id().trim_start_matches("indicator-")),
    )
    .join(" ")
}

#[test]
fn vague_and_undeclared_goods_outrank_ordinary_ones() {
    let mut port = Port::new(Version::V7, selective_policy(5));
    for (description, code, expected) in [
        ("SPARE PARTS FREIGHT PREPAID", "", "goods-vague"),
        ("FAK", "", "goods-vague"),
        ("GIFTS", "950300", "goods-vague"),
        ("TEA\nGENERAL CARGO", "", "goods-vague"),
        ("RIFLES AND AMMUNITION", "", "controlled-undeclared"),
        ("TOYS ATTN: LI CIGARETTES", "", "controlled-undeclared"),
        ("TOYS, RIFLES", "", "controlled-undeclared"),
        ("CIGARETTES", "48183000", "controlled-undeclared"),
        ("CIGARETTES HS CODE 240220", "48183000", "controlled-undeclared"),
        ("MACHINERY, RIFLES", "", "controlled-undeclared"),
        ("AMMUNITION IN BOXES", "", "controlled-undeclared"),
        ("VODKA", "48183000", "controlled-undeclared"),
        ("CALCIUM HYPOCH LORITE", "", "dangerous-undeclared"),
        ("CALCIUM HYPOCHLORITE UN 3077", "", "dangerous-undeclared"),
        ("CHARBON DE BOIS", "", "dangerous-undeclared"),
        ("LI-ION BATTERIES", "", "dangerous-undeclared"),
        ("FISHMEAL", "", "dangerous-undeclared"),
        ("CALCIUM HYPOCHLORITE UN 2880", "", ""),
        ("CIGARETTES HS CODE 240220", "", ""),
        ("VODKA", "", ""),
        ("CIGARETTE PAPER", "", ""),
        ("CHARCOAL BBQ GRILLS", "", ""),
        ("TOY PISTOLS", "", ""),
        ("LAMPS, NO LITHIUM BATTERIES", "", ""),
        ("SAID TO CONTAIN 300 BAGS GREEN COFFEE", "", ""),
        ("COFFEE", "0901", ""),
        ("TEA\nFREIGHT COLLECT", "", ""),
    ] {
        let selection = port.select(&load(description, code));
        assert_eq!(kinds(&selection.indicators), expected, "{description}");
        assert_eq!(selection.risk > 0, !expected.is_empty(), "{description}");
    }
}

#[test]
fn vagueness_counts_once_and_ranks_below_an_impossible_mass() {
    let mut port = Port::new(Version::V7, selective_policy(5));
    let too_heavy = Manifest {
        gross_mass_g: Some(115_030_000),
        ..load("TEA", "")
    };
    let [vague, heavy] = [load("FAK", ""), too_heavy].map(|manifest| port.select(&manifest).risk);
    assert!(vague < heavy, "{vague} {heavy}");
}

#[test]
fn only_a_withheld_sender_or_receiver_is_a_placeholder() {
    use PartyRole::{Consignee, Consignor, Notify};
    let mut port = Port::new(Version::V7, selective_policy(5));
    for (role, name, expected) in [
        (Consignee, "N/A", "receiver-placeholder"),
        (Consignee, "Private", "receiver-placeholder"),
        (Consignor, "XXX", "sender-placeholder"),
        (Consignee, "TO ORDER", ""),
        (Consignee, "ACME PRIVATE LIMITED", ""),
        (Notify, "SAME AS CONSIGNEE", ""),
        (Notify, "N/A", ""),
    ] {
        let mut manifest = load("TEA", "");
        manifest.parties.push(party(role, name));
        assert_eq!(kinds(&port.select(&manifest).indicators), expected, "{name}");
    }
}

#[test]
fn indicators_reach_no_threshold() {
    let mut policy = selective_policy(5);
    policy.selection.as_mut().unwrap().check_from = Some(1_000);
    let selection = Port::new(Version::V7, policy).select(&load("RIFLES", ""));
    assert_eq!((selection.risk, selection.controls.review), (7_000, false));
}

#[test]
fn equal_risks_are_drawn_outside_the_random_sample() {
    for (version, ground) in [(Version::V6, Ground::Budget), (Version::V7, Ground::Tie)] {
        let mut port = Port::new(version, selective_policy(10));
        let selections = Vec::from_iter((0..100).map(|_| port.select(&load("TEA", ""))));
        let drawn = Vec::from_iter(selections.iter().filter(|item| item.grounds.contains(&ground)));
        assert!(
            drawn.len() > 3
                && drawn
                    .iter()
                    .all(|item| item.drawn_channel().is_none() && item.scan_ppm < CERTAIN_PPM)
        );
        let [today, _] = port.driver.ledger.daily_selection_stats();
        assert_eq!(today.risk, drawn.len() as u64);
        assert_eq!(today.tied, if ground == Ground::Tie { today.risk } else { 0 });
        if version == Version::V7 {
            let mut risky = std::iter::repeat_with(|| port.select(&load("RIFLES", "")));
            let unsampled = risky.find(|item| item.drawn_channel().is_none()).unwrap();
            assert_eq!(unsampled.grounds, [Ground::Budget]);
        }
        let restored: Ledger = from_bytes(&to_bytes(&port.driver.ledger)).unwrap();
        assert!(restored == port.driver.ledger);
    }
}

#[test]
fn loads_are_new_or_unusual_only_against_enough_uniform_history() {
    let mut port = Port::new(Version::V7, selective_policy(5));
    let template = port.announce(load("TEA", ""));
    let summary = |no, goods: &str, tonnes: u64, trader_visits| {
        let mut case = template.clone();
        case.no = InspectionNo(no);
        case.manifest = Manifest {
            gross_mass_g: Some(tonnes * 1_000_000),
            dispatch_country: "LK".into(),
            ..load(goods, "")
        }
        .into();
        LoadSummary::new(&case, Some(trader_visits), &port.vague_goods).unwrap()
    };
    let check = |profiles: &TradeProfiles, goods, tonnes, visits: Option<&[InspectionNo]>| {
        kinds(&profiles.indicators(&summary(5000, goods, tonnes, 0), visits, &port.policy))
    };
    let (mut profiles, visits) = (TradeProfiles::default(), Vec::from_iter((1..=20).map(InspectionNo)));
    (1..1000).for_each(|no| profiles.record(summary(no, "BLACK TEA", 12, 5)));
    assert_eq!(check(&profiles, "TYRES", 12, Some(&[])), "");
    profiles.record(summary(1000, "BLACK TEA", 12, 5));
    assert_eq!(check(&profiles, "CEYLON TEA", 13, Some(&visits)), "");
    assert_eq!(check(&profiles, "TEA", 12, None), "");
    assert_eq!(check(&profiles, "TEA", 12, Some(&[])), "trader-new");
    assert_eq!(
        check(&profiles, "BLACK TYRES", 12, Some(&visits)),
        "goods-unusual goods-unusual"
    );
    assert_eq!(check(&profiles, "TYRES", 12, Some(&visits[1..])), "goods-unusual");
    assert_eq!(check(&profiles, "TEA", 24, Some(&visits)), "mass-unusual mass-unusual");

    // Now every load has a new trader and different goods.
    for count in 0..200_u8 {
        let goods = format!(
            "WIDG{}{}ET",
            char::from(b'A' + count / 26),
            char::from(b'A' + count % 26)
        );
        profiles.record(summary(1001 + u64::from(count), &goods, 12, 0));
    }
    assert_eq!(check(&profiles, "TYRES", 12, Some(&[])), "");
}

fn plant_indicator(manifest: &mut Manifest, turn: usize) {
    let item = &mut manifest.goods[0];
    let pick = |texts: [&'static str; 5]| texts[turn / 5 % 5];
    match turn % 5 {
        0 => {
            item.description = pick([
                "SPARE PARTS FREIGHT PREPAID",
                "FAK",
                "GENERAL CARGO",
                "GIFTS",
                "CHEMICALS",
            ])
            .into()
        }
        1 => {
            item.description = pick([
                "CALCIUM HYPOCHLORITE",
                "CHARCOAL",
                "LITHIUM BATTERIES",
                "FISHMEAL",
                "SEED CAKE",
            ])
            .into()
        }
        2 => (item.description, item.commodity_code) = ("CIGARETTES".into(), "48183000".into()),
        3 => manifest.gross_mass_g = Some(115_030_000),
        _ => {
            manifest.parties.retain(|party| party.role != PartyRole::Consignee);
            manifest.parties.push(party(
                PartyRole::Consignee,
                pick(["N/A", "UNKNOWN", "PRIVATE", "TBA", "XXX"]),
            ));
        }
    }
}

/// The real containers arrive repeatedly, in their file's order, so those of one bill come in a burst.
#[test]
#[ignore = "slow: statistics"]
fn planted_indicators_are_scanned_on_the_first_day() {
    const CONTAINERS: usize = 2_500;
    const PLANTED: usize = CONTAINERS / 50;
    let Some(bytes) = test_data::load("manifests-real/ams-tidy.csv") else {
        return;
    };
    let rows = container_list::read(&bytes, || [1; 16]).unwrap().rows;
    let containers = rows.into_iter().filter_map(|row| row.container.ok());
    let mut manifests = Vec::from_iter(
        containers
            .filter(|item| !item.equipment.is_for_bill())
            .map(|item| item.manifest),
    );
    manifests.retain(|manifest| !manifest.goods.is_empty());
    for budget_percent in [10, 5] {
        let mut port = Port::new(Version::V7, selective_policy(budget_percent));
        let (mut caught, mut scans, mut flagged) = (0, 0, 0);
        for (index, mut manifest) in manifests.iter().cycle().take(CONTAINERS).cloned().enumerate() {
            let is_planted = index % 50 == 25;
            if is_planted {
                plant_indicator(&mut manifest, index / 50);
            }
            let selection = port.select(&manifest);
            assert!(!selection.controls.review);
            let is_scanned = selection.channel() >= Channel::Scan;
            scans += usize::from(is_scanned);
            caught += usize::from(is_planted && is_scanned);
            flagged += usize::from(!is_planted && !selection.indicators.is_empty());
        }
        println!("budget {budget_percent} %: {caught} of {PLANTED} planted; {scans} scans; {flagged} others flagged");
        assert!(scans <= CONTAINERS * budget_percent as usize / 100 + 12, "{scans}");
        assert!(budget_percent < 10 || 100 * caught >= 80 * PLANTED, "{caught}");
    }
}

fn risk_of(description: &str, code: &str) -> i32 {
    let mut port = Port::new(Version::NEWEST, selective_policy(10));
    let case = port.announce(load(description, code));
    let weights = interpret(&case.manifest, &case.equipment, &ManifestModels::none()).weights;
    let indicators = document_indicators(&case, &[], &port.vague_goods, &port.policy);
    let from_rules = weights.for_family(portcullis_domain::evidence::ThreatFamily::Undeclared);
    from_rules + indicators.iter().map(|indicator| indicator.weight).sum::<i32>()
}

#[test]
fn a_code_in_the_description_earns_no_credit() {
    for description in ["OAK CHAIRS", "GENERAL CARGO", "FREIGHT PREPAID"] {
        let with_code = format!("{description} HS CODE 940169");
        assert_eq!(risk_of(&with_code, ""), risk_of(description, ""), "{description}");
        assert!(risk_of(description, "940169") < risk_of(description, ""));
    }
}

#[test]
fn spirits_need_their_own_heading_and_cigarettes_count_after_any_adjective() {
    let risks = [
        ("VODKA", "220860"),
        ("VODKA", "220110"),
        ("VODKA HS CODE 220110", ""),
        ("900 CARTONS FILTER CIGARETTES", ""),
        ("CIGARETTE FILTERS", ""),
        ("STEEL FOOD CONTAINERS", ""),
        ("STEEL PARTS IN CONTAINERS", ""),
    ];
    let risks = risks.map(|(description, code)| risk_of(description, code));
    assert_eq!(risks, [-1_000, 6_000, 7_000, 7_000, 0, 0, 5_000]);
}
