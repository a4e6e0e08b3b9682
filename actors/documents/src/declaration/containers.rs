//! Splits a declaration into one manifest per container.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{
    Document, FINDINGS_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyDetails, PartyRole,
    Personal, TEXT_MAX,
};
use portcullis_domain::routing::{BILLS_MAX, Routing};
use portcullis_domain::text::Text;

use super::{Declaration, DeclaredContainer, Equipment, Particulars};
use crate::unread;

/// Length of the declarant tag, in hex digits. Long enough to distinguish declarants that share a container, but too
/// short to identify a trader.
const TAG_DIGITS: usize = 2;
/// Roles that may have issued the declaration's reference, in order of precedence.
const ISSUERS: [PartyRole; 4] = [
    PartyRole::Declarant,
    PartyRole::Agent,
    PartyRole::Importer,
    PartyRole::Exporter,
];

impl Declaration {
    /// Returns the manifest and findings for each container, in document order.
    ///
    /// Party names and numbers may be personal data, so each is salted; `salt` must return random bytes. Masses are
    /// omitted for goods spread over several containers, because their total must not be compared with the weight of a
    /// single container.
    pub fn containers(&self, mut salt: impl FnMut() -> [u8; 16]) -> Vec<DeclaredContainer> {
        let shared = !self.is_alone()
            && self
                .goods
                .iter()
                .any(|goods| goods.equipment.len() != 1 && !goods.elsewhere);
        let lacks_masses = self.goods.iter().any(|goods| goods.item.gross_mass_g.is_none());
        let (mut salts, mut number_salts) = (BTreeMap::new(), BTreeMap::new());
        self.equipment
            .iter()
            .map(|equipment| {
                let mut findings = self.findings.clone();
                findings.extend(equipment.id.findings());
                if shared {
                    findings.push(Finding::new(
                        FindingCode::SharedManifest,
                        "TransportEquipment",
                        format!(
                            "{} containers share the goods; masses were ignored",
                            self.equipment_named
                        ),
                    ));
                }
                if let Some(grams) = self
                    .gross_mass_g
                    .filter(|_| !self.is_alone() && !shared && lacks_masses)
                {
                    let detail = format!("{grams} g is the total mass of all containers and was ignored");
                    findings.push(Finding::new(
                        FindingCode::ElementUnused,
                        "Declaration/TotalGrossMassMeasure",
                        detail,
                    ));
                }
                let concerns = |one: &&Particulars| one.equipment.contains(&equipment.id);
                let own = Vec::from_iter(self.particulars.iter().filter(concerns));
                findings.extend(own.iter().flat_map(|one| &one.findings).take(FINDINGS_MAX).cloned());
                let parties = self.parties_with(&own, &mut findings).into_iter().map(|party| Party {
                    role: party.0,
                    identity: Personal::Open {
                        salt: *salts.entry(party).or_insert_with(&mut salt),
                        value: party.1.clone(),
                    },
                });
                let mut manifest = self.manifest(equipment, parties.collect(), self.routing_with(&own, &mut findings));
                if manifest.goods.len() > GOODS_ITEMS_MAX {
                    manifest.goods.truncate(GOODS_ITEMS_MAX);
                    let detail =
                        format!("only {GOODS_ITEMS_MAX} commodity codes and UN numbers are kept; read the original");
                    findings.push(Finding::new(FindingCode::TextUnread, "Commodity", detail));
                }
                let mut identifiers = self.identifiers.clone();
                own.iter().for_each(|one| identifiers.merge(&one.identifiers));
                let salt_of = |value: &str| *number_salts.entry(value.to_owned()).or_insert_with(&mut salt);
                findings.extend(identifiers.store(&equipment.id, &mut manifest, salt_of));
                unread::truncate(&mut findings, FINDINGS_MAX);
                DeclaredContainer {
                    equipment: equipment.id.clone(),
                    manifest,
                    findings,
                }
            })
            .collect()
    }

    /// Returns the deduplicated declaration-wide and scoped parties, sorted by role. A party already listed with a
    /// specific role is not repeated as `Other`.
    fn parties_with<'a>(
        &'a self,
        own: &[&'a Particulars],
        findings: &mut Vec<Finding>,
    ) -> Vec<&'a (PartyRole, String)> {
        let (mut seen, mut values) = (BTreeSet::new(), BTreeSet::new());
        let all = self.parties.iter().chain(own.iter().flat_map(|one| &one.parties));
        let new = all.filter(|party| (values.insert(&party.1) || party.0 != PartyRole::Other) && seen.insert(*party));
        let mut parties = Vec::from_iter(new.take(PARTIES_MAX + 1));
        parties.sort_by_key(|(role, _)| *role);
        // A source list above the manifest limit was truncated during parsing, so report it too.
        let cut = own
            .iter()
            .map(|one| &one.parties)
            .chain([&self.parties])
            .find(|list| list.len() > PARTIES_MAX);
        let of_cut = cut.and_then(|list| unread::limit_parties(&mut Vec::from_iter(list), "Declaration"));
        findings.extend(unread::limit_parties(&mut parties, "Declaration").or(of_cut));
        parties
    }

    fn routing_with(&self, own: &[&Particulars], findings: &mut Vec<Finding>) -> Routing {
        let mut bills = BTreeSet::new();
        for bill in self.routing.bills.iter().chain(own.iter().flat_map(|one| &one.bills)) {
            if bills.len() == BILLS_MAX && !bills.contains(bill) {
                let detail = format!("only {BILLS_MAX} bills of lading are kept; read the original");
                findings.push(Finding::new(
                    FindingCode::TextUnread,
                    "TransportContractDocument",
                    detail,
                ));
                break;
            }
            bills.insert(bill);
        }
        let Routing {
            direction,
            inbound,
            outbound,
            loading_port,
            discharge_port,
            ..
        } = &self.routing;
        Routing {
            direction: *direction,
            inbound: inbound.clone(),
            outbound: outbound.clone(),
            loading_port: loading_port.clone(),
            discharge_port: discharge_port.clone(),
            bills: bills.into_iter().cloned().collect(),
            ..Routing::default()
        }
    }

    /// Assigns a declaration with at most one container to container `id`. Returns the declared id if it was different.
    pub fn assign(&mut self, id: &EquipmentId) -> Option<EquipmentId> {
        match self.equipment.as_mut_slice() {
            [] => self.equipment.push(Equipment {
                id: id.clone(),
                size_type: String::new(),
                seals: Vec::new(),
            }),
            [only] if only.id != *id => {
                let written = std::mem::replace(&mut only.id, id.clone());
                let of_goods = self.goods.iter_mut().flat_map(|goods| &mut goods.equipment);
                of_goods
                    .chain(self.particulars.iter_mut().flat_map(|one| &mut one.equipment))
                    .filter(|one| **one == written)
                    .for_each(|one| *one = id.clone());
                return Some(written);
            }
            _ => {}
        }
        None
    }

    /// Returns the reference that distinguishes this declaration from others for the same container.
    ///
    /// A trader's reference is only unique per trader, so it gets a tag: `2026-0001@3f`. The tag is a short hash of the
    /// reference and the declarant, so it varies between a declarant's declarations. A customs reference is already
    /// unique.
    fn reference(&self) -> Option<String> {
        let Some(local) = &self.local_reference else {
            return self.movement_reference.clone();
        };
        let named = |issuer: PartyRole| self.parties.iter().find(|(role, _)| *role == issuer);
        let Some((_, issuer)) = ISSUERS.into_iter().find_map(named) else {
            return Some(local.clone());
        };
        let issuer = PartyDetails::of(issuer)
            .name
            .replace(char::is_whitespace, "")
            .to_uppercase();
        let digest = Digest::of(format!("{local}\0{issuer}").as_bytes()).to_string();
        let stem = (0..TEXT_MAX - TAG_DIGITS).rev().find_map(|end| local.get(..end))?;
        Some(format!("{stem}@{}", digest.get(..TAG_DIGITS)?))
    }

    /// Returns whether all declared goods are in one container.
    fn is_alone(&self) -> bool {
        self.equipment.len() == 1 && self.equipment_named <= 1
    }

    fn manifest(&self, equipment: &Equipment, parties: Vec<Party>, routing: Routing) -> Manifest {
        let alone = self.is_alone();
        let inside = self.goods.iter().filter_map(|goods| match goods.equipment.as_slice() {
            _ if alone => Some((goods, true)),
            [only] if *only == equipment.id && !goods.elsewhere => Some((goods, true)),
            [] if goods.elsewhere => None,
            several if several.is_empty() || several.contains(&equipment.id) => Some((goods, false)),
            _ => None,
        });
        let share = |item: &GoodsItem, is_whole: bool| GoodsItem {
            gross_mass_g: item.gross_mass_g.filter(|_| is_whole),
            net_mass_g: item.net_mass_g.filter(|_| is_whole),
            ..item.clone()
        };
        let mut goods = Vec::from_iter(inside.clone().map(|(goods, is_whole)| share(&goods.item, is_whole)));
        let by_item = goods
            .iter()
            .all(|item| item.gross_mass_g.is_some_and(|grams| grams > 0));
        let last = self.goods.iter().map(|goods| goods.item.sequence).max().unwrap_or(0);
        let further = inside.flat_map(|(goods, is_whole)| goods.further.iter().map(move |item| share(item, is_whole)));
        goods.extend(further.take(GOODS_ITEMS_MAX).zip(1..).map(|(item, at)| GoodsItem {
            sequence: last.saturating_add(at),
            ..item
        }));
        let version = self.model_version.as_deref().unwrap_or("unknown");
        Manifest {
            document: Some(Document {
                digest: self.digest,
                format: format!("wco-dm/{version}").into(),
                reference: self.reference().map(Text::from),
            }),
            gross_mass_g: self.gross_mass_g.filter(|_| alone && !by_item),
            goods,
            tare_mass_g: None,
            size_type: equipment.size_type.clone().into(),
            empty: false,
            dispatch_country: self.dispatch_country.clone().into(),
            seals: equipment.seals.iter().map(Text::from).collect(),
            parties,
            routing,
        }
    }
}

/// Strips the declarant tag from a reference, giving the form that release 0.2.0 used.
pub fn untagged(reference: &str) -> &str {
    let is_tag = |tag: &str| tag.len() == TAG_DIGITS && tag.bytes().all(|byte| byte.is_ascii_hexdigit());
    reference
        .rsplit_once('@')
        .filter(|(_, tag)| is_tag(tag))
        .map_or(reference, |(stem, _)| stem)
}
