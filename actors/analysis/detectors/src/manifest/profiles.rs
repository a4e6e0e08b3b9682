//! The risk indicators that compare a load with the earlier loads of its trader and its route.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::Indicator;

use super::vague::{VagueGoods, normalised_words};

/// The assumed weight of each indicator, in milli-decibans. All are common in honest trade.
const WEIGHT: i32 = 1_500;
/// The number of loads that the port needs before any is new or unusual.
const PORT_LOADS_MIN: usize = 1_000;
/// The number of loads that a trader or route needs.
const PEERS_MIN: usize = 20;
/// A new trader, or a new kind of goods, is notable if at most one in this many earlier loads had one.
const RARITY: usize = 10;
const GOODS_KEYS_MAX: usize = 32;

/// The features of a load that are compared, mostly as hashes. It names no party.
#[derive(Debug, Clone)]
pub struct LoadSummary {
    no: InspectionNo,
    route: Option<u64>,
    bill: Option<u64>,
    chapters: Vec<u64>,
    words: Vec<u64>,
    /// The first character of the ISO 6346 size code.
    length: Option<char>,
    mass_kg: Option<u64>,
    /// `None` if the trader's history was not looked up.
    is_first_visit: Option<bool>,
}

/// The port's most recent loads.
#[derive(Debug, Default)]
pub struct TradeProfiles {
    loads: BTreeMap<InspectionNo, LoadSummary>,
    by_route: BTreeSet<(Option<u64>, InspectionNo)>,
}

impl LoadSummary {
    /// Summarises a load whose trader had `trader_visits` earlier visits. Returns `None` for an exercise, or without goods.
    pub fn new(case: &Inspection, trader_visits: Option<u32>, vague_goods: &VagueGoods) -> Option<Self> {
        let (manifest, routing) = (&case.manifest, case.routing());
        if case.is_exercise() || manifest.empty || manifest.goods.is_empty() {
            return None;
        }
        let (mut chapters, mut words) = (BTreeSet::new(), BTreeSet::new());
        for item in &manifest.goods {
            chapters.extend(item.commodity_code.get(..2).map(hash));
            words.extend(
                vague_goods
                    .specific_words(&normalised_words(&item.description))
                    .map(hash),
            );
        }
        let from = [&routing.loading_port, &manifest.dispatch_country]
            .into_iter()
            .find(|place| !place.is_empty());
        Some(Self {
            no: case.no,
            route: from.map(|from| hash((from.as_str(), routing.discharge_port.as_str()))),
            bill: routing.bills.first().map(|bill| hash(&bill.number)),
            chapters: chapters.into_iter().take(GOODS_KEYS_MAX).collect(),
            words: words.into_iter().take(GOODS_KEYS_MAX).collect(),
            length: manifest.size_type.chars().next(),
            mass_kg: manifest
                .declared_mass_g()
                .map(|mass_g| mass_g / 1000)
                .filter(|mass_kg| *mass_kg > 0),
            is_first_visit: trader_visits.map(|visits| visits == 0),
        })
    }

    fn goods_keys(&self) -> impl Iterator<Item = &u64> {
        self.chapters.iter().chain(&self.words)
    }

    fn shares_bill(&self, other: &Self) -> bool {
        self.bill.is_some() && self.bill == other.bill
    }

    /// Returns `None` if the loads cannot be compared, because they do not both have codes or both have words.
    fn has_like_goods(&self, other: &Self) -> Option<bool> {
        let pairs = [(&self.chapters, &other.chapters), (&self.words, &other.words)].into_iter();
        pairs
            .filter(|(own, other)| !own.is_empty() && !other.is_empty())
            .map(|(own, other)| own.iter().any(|key| other.contains(key)))
            .max()
    }

    /// Describes how this load differs from its `peers`. The containers of one bill do not vouch for each other.
    fn deviation_from<'a>(&self, peers: impl Iterator<Item = &'a Self>, group: &Detail) -> Option<Detail> {
        let (mut like, mut unlike) = (Vec::new(), Vec::new());
        for peer in peers.filter(|peer| !self.shares_bill(peer)) {
            match self.has_like_goods(peer) {
                Some(true) => like.push(peer),
                Some(false) => unlike.push(peer),
                None => {}
            }
        }
        if like.is_empty() {
            let count = unlike.len();
            return (count >= PEERS_MIN && are_goods_repeated(&unlike))
                .then(|| detail!("indicator-goods-unusual", count, group));
        }
        let masses = Vec::from_iter(
            like.iter()
                .filter(|peer| peer.length == self.length)
                .filter_map(|peer| peer.mass_kg),
        );
        let (mass_kg, min_kg, max_kg) = (self.mass_kg?, *masses.iter().min()?, *masses.iter().max()?);
        let is_outlier = 3 * mass_kg < 2 * min_kg || 3 * mass_kg > 4 * max_kg;
        (masses.len() >= PEERS_MIN && is_outlier)
            .then(|| detail!("indicator-mass-unusual", mass_kg, min_kg, max_kg, group))
    }
}

impl TradeProfiles {
    /// The number of loads that are kept.
    pub const LOADS_MAX: usize = 50_000;
    /// The number of a trader's or route's latest loads that are compared.
    pub const PEERS_MAX: usize = 200;

    /// Adds a load, or replaces that of the same inspection.
    pub fn record(&mut self, load: LoadSummary) {
        let (route, no) = (load.route, load.no);
        if let Some(replaced) = self.loads.insert(no, load) {
            self.by_route.remove(&(replaced.route, no));
        }
        self.by_route.insert((route, no));
        if self.loads.len() > Self::LOADS_MAX
            && let Some((no, oldest)) = self.loads.pop_first()
        {
            self.by_route.remove(&(oldest.route, no));
        }
    }

    /// Returns the indicators of a load. `trader_visits` lists its trader's latest earlier inspections, and is `None` if
    /// the trader is unknown.
    pub fn indicators(
        &self,
        load: &LoadSummary,
        trader_visits: Option<&[InspectionNo]>,
        policy: &Policy,
    ) -> Vec<Indicator> {
        if self.loads.len() < PORT_LOADS_MIN {
            return Vec::new();
        }
        let uses_history = policy
            .selection
            .as_ref()
            .is_some_and(|section| section.history_permille > 0);
        let for_trader = trader_visits.filter(|_| uses_history).and_then(|visits| {
            let peers = visits.iter().map(|no| self.loads.get(no));
            match peers
                .clone()
                .all(|peer| peer.is_some_and(|peer| load.shares_bill(peer)))
                && visits.len() < Self::PEERS_MAX
            {
                true => self.are_new_traders_rare().then(|| detail!("indicator-trader-new")),
                false => load.deviation_from(peers.flatten(), &detail!("indicator-group-trader")),
            }
        });
        // A trained model already weighs goods and mass against the country.
        let for_route = load
            .route
            .filter(|_| policy.manifest_models.is_empty())
            .and_then(|route| {
                let earlier = self
                    .by_route
                    .range((Some(route), InspectionNo(0))..(Some(route), load.no));
                let peers = earlier
                    .rev()
                    .take(Self::PEERS_MAX)
                    .filter_map(|(_, no)| self.loads.get(no));
                load.deviation_from(peers, &detail!("indicator-group-route"))
            });
        Vec::from_iter(for_trader.into_iter().chain(for_route).map(|reason| Indicator {
            reason,
            source: detail!("indicator-source-practice"),
            weight: WEIGHT,
        }))
    }

    /// In a port's first weeks most traders are new, which says nothing about them.
    fn are_new_traders_rare(&self) -> bool {
        let latest = Vec::from_iter(
            self.loads
                .values()
                .rev()
                .filter_map(|load| load.is_first_visit)
                .take(PORT_LOADS_MIN),
        );
        latest.len() == PORT_LOADS_MIN && RARITY * latest.iter().filter(|is_first| **is_first).count() <= latest.len()
    }
}

/// Whether few loads have goods that no other has. Their share estimates the chance of new goods (Good-Turing), which
/// is high for a forwarder or a hub.
fn are_goods_repeated(loads: &[&LoadSummary]) -> bool {
    let mut counts = BTreeMap::<u64, usize>::new();
    for key in loads.iter().flat_map(|load| load.goods_keys()) {
        *counts.entry(*key).or_default() += 1;
    }
    RARITY
        * loads
            .iter()
            .filter(|load| load.goods_keys().all(|key| counts[key] == 1))
            .count()
        <= loads.len()
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}
