//! Builds a container's routing: its ports, bills of lading, direction and vessel call.

use portcullis_documents::unread;
use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::routing::{ArrivalMode, BILLS_MAX, Bill, BillNo, Direction, Routing};
use portcullis_domain::text::Text;

use super::equipment::Equipment;
use super::header::Header;
use super::ports::LocalPorts;
use super::reports::MoveReportKind;
use super::segment::{Segment, truncate_chars};
use crate::interchange::{Locode, MessageType};

/// Minimum length at which an ambiguous number is treated as a bill of lading.
pub(super) const BILL_LEN_MIN: usize = 6;

/// The ports and country of dispatch of a message, container or consignment.
#[derive(Debug, Default, Clone)]
pub(super) struct Route {
    /// A priority and the country of dispatch. A more direct source has a higher priority: for example, a stated
    /// country of dispatch outranks the country of the port of loading.
    dispatch: Option<(u8, Text)>,
    loading: Port,
    discharge: Port,
}

#[derive(Debug, Default, Clone)]
struct Port {
    place: String,
    /// Whether the port was stated in this group rather than inherited.
    is_explicit: bool,
}

impl Port {
    /// Sets the port from a LOC segment. If a group states two ports, the local port takes precedence.
    fn process_loc(&mut self, loc: &Segment<'_>, ports: LocalPorts<'_>) {
        let place = loc.place();
        if self.is_explicit && self.place != place {
            loc.flag_unused();
        }
        if !(self.is_explicit && ports.is_local(&self.place)) {
            *self = Self {
                place,
                is_explicit: true,
            };
        }
    }
}

impl Route {
    /// Processes a LOC segment (qualifiers from code list 3227). BAPLIE 1.5 uses qualifiers 6 and 12 for the ports.
    pub(super) fn process_loc(&mut self, loc: &Segment<'_>, ports: LocalPorts<'_>) {
        let priority = match loc.qualifier() {
            "11" | "12" => return self.discharge.process_loc(loc, ports),
            "6" | "9" => {
                self.loading.process_loc(loc, ports);
                1
            }
            "76" => 2,
            "88" => 3,
            "35" | "113" => 4,
            _ => return,
        };
        self.set_dispatch(priority, loc);
    }

    /// Takes the start of the first pre-carriage as the original place of loading.
    pub(super) fn process_pre_carriage(&mut self, loc: &Segment<'_>) {
        if matches!(loc.qualifier(), "5" | "6" | "9") && self.dispatch.as_ref().is_none_or(|(known, _)| *known < 2) {
            self.set_dispatch(2, loc);
        }
    }

    /// Takes a port from a LOC segment outside the sea leg, unless it is known already. The sea leg can replace it.
    pub(super) fn fill_gap(&mut self, loc: &Segment<'_>) {
        let port = match loc.qualifier() {
            "11" | "12" => &mut self.discharge,
            _ => {
                self.set_dispatch(0, loc);
                &mut self.loading
            }
        };
        if port.place.is_empty() {
            port.place = loc.place();
        } else if port.place != loc.place() {
            loc.flag_unused();
        }
    }

    fn set_dispatch(&mut self, priority: u8, loc: &Segment<'_>) {
        if let Some(country) = country_of(&loc.place())
            && self.dispatch.as_ref().is_none_or(|(known, _)| *known <= priority)
        {
            self.dispatch = Some((priority, country));
        }
    }

    /// Returns the initial route for a nested group, with both ports marked as inherited.
    pub(super) fn inherited(&self) -> Self {
        let mut route = self.clone();
        (route.loading.is_explicit, route.discharge.is_explicit) = (false, false);
        route
    }

    /// Fills in missing values from `other`. Returns false if the ports conflict.
    pub(super) fn merge(&mut self, other: Self) -> bool {
        self.dispatch = self.dispatch.take().max(other.dispatch);
        let mut agree = true;
        for (current, new) in [
            (&mut self.loading, other.loading),
            (&mut self.discharge, other.discharge),
        ] {
            if current.is_explicit {
                agree &= !new.is_explicit || current.place == new.place;
            } else if new.is_explicit {
                *current = new;
            }
        }
        agree
    }

    pub(super) fn discharge_port(&self) -> &str {
        &self.discharge.place
    }

    pub(super) fn dispatch_country(&self) -> Option<Text> {
        self.dispatch.as_ref().map(|(_, country)| country.clone())
    }
}

/// Extracts the country from a country code or a UN/LOCODE.
pub(super) fn country_of(place: &str) -> Option<Text> {
    let is_country = place.len() == 2 && place.bytes().all(|letter| letter.is_ascii_uppercase());
    (is_country || place.parse::<Locode>().is_ok()).then(|| truncate_chars(place, 2).into())
}

/// Adds the bills of lading in an RFF segment (code list 1153), and ignores other segments. A plain bill (BM) is a
/// house bill if the group also has a master bill.
pub(super) fn collect_bills(rff: &Segment<'_>, bills: &mut Bills) {
    let list = match (rff.tag(), rff.qualifier()) {
        ("RFF", "MB") => &mut bills.master,
        ("RFF", "BM") => &mut bills.plain,
        ("RFF", "BH") => &mut bills.house,
        _ => return,
    };
    let raw = rff.peek(0, 1);
    // Split only if every part is a complete bill number. Never split at a slash, which may be part of a number.
    let parts = raw
        .split([',', ';', '*'])
        .map(|part| unread::parse_bill(part, false).filter(|bill| bill.number.as_str().len() >= BILL_LEN_MIN));
    let found = parts
        .collect::<Option<Vec<Bill>>>()
        .unwrap_or_else(|| Vec::from_iter(unread::parse_bill(raw, false)));
    if !found.is_empty() {
        rff.text(0, 1, usize::MAX);
        list.extend(found);
    }
}

/// The bills of lading of one group.
#[derive(Debug, Default, Clone)]
pub(super) struct Bills {
    pub(super) master: Vec<Bill>,
    /// Bills that are not marked as either master or house bills.
    pub(super) plain: Vec<Bill>,
    house: Vec<Bill>,
}

impl Bills {
    pub(super) fn len(&self) -> usize {
        self.master.len() + self.plain.len() + self.house.len()
    }

    pub(super) fn append(&mut self, other: Self) {
        self.master.extend(other.master);
        self.plain.extend(other.plain);
        self.house.extend(other.house);
    }

    pub(super) fn contains(&self, number: &BillNo) -> bool {
        self.all().any(|bill| bill.number == *number)
    }

    /// Adds the document number of a consignment (CNI segment), normally as a master bill. It becomes a plain bill
    /// instead in two cases. Either there is no master bill, and the group has house bills or already has this number
    /// as a plain bill. Or the group has only master bills, and this number is none of them.
    pub(super) fn add_cni_bill(&mut self, bill: Bill) {
        // The same bill may appear with and without the carrier's code.
        let is_same_bill = |other: &Bill| {
            let (number, other) = (bill.number.as_str(), other.number.as_str());
            number.ends_with(other) || other.ends_with(number)
        };
        let is_plain = match self.master.is_empty() {
            true => !self.house.is_empty() || self.plain.iter().any(is_same_bill),
            false => self.len() == self.master.len() && !self.master.iter().any(is_same_bill),
        };
        if is_plain {
            self.plain.push(bill);
        } else {
            self.master.push(bill);
        }
    }

    /// Returns the consignment's lowest-level bills: house bills if any, otherwise plain bills, otherwise master bills.
    pub(super) fn most_specific(&self) -> impl Iterator<Item = BillNo> {
        let lowest = [&self.house, &self.plain, &self.master]
            .into_iter()
            .find(|list| !list.is_empty());
        lowest.into_iter().flatten().map(|bill| bill.number.clone())
    }

    /// Returns the highest-level bill of this group or the enclosing one, which is the one that a carrier lists.
    pub(super) fn master_above(&self, outer: &Self) -> Option<BillNo> {
        let levels = [
            &self.master,
            &outer.master,
            &self.plain,
            &outer.plain,
            &self.house,
            &outer.house,
        ];
        levels.into_iter().flatten().next().map(|bill| bill.number.clone())
    }

    /// Returns the bills that the next bill under the same CNI inherits as its masters.
    pub(super) fn inherited_masters(&self, next_is_house: bool) -> Self {
        let plain = if next_is_house && self.master.is_empty() {
            self.plain.clone()
        } else {
            Vec::new()
        };
        Self {
            master: self.master.clone(),
            plain,
            house: Vec::new(),
        }
    }

    fn all(&self) -> impl Iterator<Item = Bill> {
        let lists = [
            (&self.master, false),
            (&self.plain, !self.master.is_empty()),
            (&self.house, true),
        ];
        lists
            .into_iter()
            .flat_map(|(list, house)| list.iter().map(move |bill| Bill { house, ..bill.clone() }))
    }
}

/// Builds a container's routing. `groups` holds the route and bills of each of its consignments.
pub(super) fn build_routing(
    equipment: &mut Equipment,
    groups: &[(&Route, &Bills)],
    header: &Header<'_>,
    report: Option<MoveReportKind>,
) -> Routing {
    let ports = header.ports;
    let port = |select: fn(&Route) -> &Port| {
        let cargo_routes = groups.iter().map(|(route, _)| *route).chain([&equipment.route]);
        let stated = cargo_routes.map(select).filter(|port| !port.place.is_empty());
        // A stowage plan's header has the vessel's ports, not the cargo's.
        let header_port = Some(select(&header.route)).filter(|_| header.message.message_type == MessageType::Cuscar);
        let best = stated
            .min_by_key(|port| (!port.is_explicit, !ports.is_local(&port.place)))
            .or(header_port);
        best.map(|port| ports.locode(&port.place)).unwrap_or_default()
    };
    let (loading_port, discharge_port) = (port(|route| &route.loading), port(|route| &route.discharge));
    let (loaded_here, discharged_here) = (ports.is_local(&loading_port), ports.is_local(&discharge_port));
    // The direction implied by the equipment status (code list 8249).
    let status = match equipment.status.as_str() {
        "2" => Some(Direction::Export),
        "3" => Some(Direction::Import),
        "4" => Some(Direction::RemainingOnBoard),
        "6" => Some(Direction::Transhipment),
        _ => None,
    };
    let is_outbound = match (report, header.message.message_type) {
        (Some(MoveReportKind::GateIn), _) => Some(status != Some(Direction::Import)),
        (Some(MoveReportKind::Discharge), _) => Some(false),
        (Some(MoveReportKind::Loading), _) => Some(true),
        _ if discharged_here => Some(false),
        (_, MessageType::Baplie) => None,
        _ if loaded_here || equipment.itinerary.is_export() => Some(true),
        // A manifest issued at a foreign port of loading calls its cargo an export from there. That does not make it an
        // export from this port.
        (_, MessageType::Cuscar) if ports.is_elsewhere(&loading_port) => None,
        _ => header
            .is_outbound()
            .or((status == Some(Direction::Export)).then_some(true)),
    };
    let direction = match (is_outbound, status) {
        (_, Some(Direction::Transhipment)) => status,
        _ if equipment.itinerary.is_transhipped() => Some(Direction::Transhipment),
        (Some(true), _) => Some(Direction::Export),
        (Some(false), _) => Some(Direction::Import),
        (None, _) => status.filter(|status| *status != Direction::Export),
    };
    let bills = groups
        .iter()
        .map(|(_, bills)| *bills)
        .chain([&equipment.bills, &header.bills]);
    let mut bills = Vec::from_iter(bills.flat_map(Bills::all));
    bills.sort_unstable();
    bills.dedup_by(|bill, other| bill.number == other.number);
    if bills.len() > BILLS_MAX {
        bills.truncate(BILLS_MAX);
        let detail = detail!("document-too-many-bills", limit = BILLS_MAX);
        equipment.notes.add_finding(FindingCode::TextUnread, "RFF", detail);
    }
    let is_outbound = is_outbound == Some(true);
    let call = header.vessel_call(is_outbound);
    let (inbound, outbound) = if is_outbound { (None, call) } else { (call, None) };
    Routing {
        direction,
        inbound,
        outbound,
        loading_port,
        discharge_port,
        bills,
        arrived: match report {
            Some(MoveReportKind::GateIn) => Some(ArrivalMode::GateIn),
            Some(MoveReportKind::Discharge) => Some(ArrivalMode::Discharge),
            _ => None,
        },
        full: equipment.full,
        ..Routing::default()
    }
}
