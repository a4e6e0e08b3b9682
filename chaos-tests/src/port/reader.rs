//! Read clients that query inspections, lanes, the policy, the log and cluster status on random nodes, at every
//! consistency level.

use portcullis_proto::v1 as pb;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;

/// Reads target this many of the newest inspections, because those are still changing.
const RECENT_INSPECTIONS: usize = 40;

/// Sends read requests until the task is aborted.
pub(super) async fn run(mut client: Client) {
    loop {
        let wait = client.shared.options.pause;
        client.pause(wait).await;
        let consistency = [pb::Consistency::Local, pb::Consistency::Lease, pb::Consistency::Quorum]
            [client.rng.random_range(0..3)]
        .into();
        let request = match client.rng.random_range(0..20) {
            0 => Request::GetStatus(pb::GetStatusRequest {}),
            1 => Request::GetNodeStatus(pb::GetNodeStatusRequest {}),
            2 => Request::ListLanes(pb::ListLanesRequest {
                terminal: String::new(),
                consistency,
            }),
            3 => Request::ListInspections(pb::ListInspectionsRequest {
                page_size: 10,
                consistency,
                ..pb::ListInspectionsRequest::default()
            }),
            4 => Request::GetPolicy(pb::GetPolicyRequest {
                consistency,
                ..pb::GetPolicyRequest::default()
            }),
            5..7 => Request::GetHead(pb::GetHeadRequest { consistency }),
            _ => match inspection_request(&mut client, consistency) {
                Some(request) => request,
                None => continue,
            },
        };
        client.send(request).await;
    }
}

/// Builds a lookup by container id or inspection number, sometimes for a container that was never announced.
fn inspection_request(client: &mut Client, consistency: i32) -> Option<Request> {
    use pb::get_inspection_request::Target;
    let target = if client.rng.random_range(0..12) == 0 {
        let visit = client.shared.plan.visits().choose(&mut client.rng)?;
        Target::EquipmentId(visit.equipment.to_string())
    } else {
        let newest: Vec<(u64, String)> = {
            let containers = client.shared.containers();
            let newest = containers.announced.iter().rev().take(RECENT_INSPECTIONS);
            newest
                .map(|(number, equipment)| (*number, equipment.to_string()))
                .collect()
        };
        let (number, equipment) = newest.choose(&mut client.rng)?.clone();
        match client.rng.random_range(0..3) {
            0 => Target::Inspection(number),
            _ => Target::EquipmentId(equipment),
        }
    };
    let view = match client.rng.random_range(0..15) {
        0 => pb::InspectionView::Full,
        _ => pb::InspectionView::Basic,
    };
    Some(Request::GetInspection(pb::GetInspectionRequest {
        target: Some(target),
        consistency,
        view: view.into(),
    }))
}
