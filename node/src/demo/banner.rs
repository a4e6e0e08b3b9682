//! The lines that tell the user what the demo runs, and where to look.

use portcullis_domain::id::LaneId;
use portcullis_local::cluster::Cluster;

use super::installed_lane::InstalledLane;
use super::showcase::Showcase;
use super::timetable::PortTimetable;
use super::{history, scanner};
use crate::certificates::Certificates;
use crate::cli::DemoArgs;

/// What a demo has set up.
pub(super) struct Banner<'a> {
    pub(super) args: &'a DemoArgs,
    pub(super) cluster: &'a Cluster,
    pub(super) ready_s: f64,
    pub(super) speed: f64,
    pub(super) timetable: Option<&'a PortTimetable>,
    pub(super) spare_lane: Option<LaneId>,
    pub(super) folder_lane: Option<LaneId>,
    pub(super) installed_lane: Option<&'a InstalledLane>,
    pub(super) showcase: Option<&'a Showcase>,
}

impl Banner<'_> {
    pub(super) async fn lines(&self) -> anyhow::Result<Vec<String>> {
        let cluster = self.cluster;
        let nodes = cluster.nodes.values();
        let endpoints = Vec::from_iter(nodes.map(|node| format!("node {} http://{}", node.id, node.address)));
        let mut lines = vec![
            format!(
                "SIMULATED DATA. Ready after {:.1} s; {} port seconds per real second; listening on loopback only, {}.",
                self.ready_s,
                self.speed,
                match cluster.certificates {
                    Some(_) => "encrypted with mTLS",
                    None => "without TLS",
                }
            ),
            format!("nodes      {}", endpoints.join(", ")),
            format!(
                "files      {} (logs in node-*/log.txt, device keys in keys/); removed by the next demo",
                cluster.dir.display()
            ),
        ];
        lines.extend(self.lane_lines());
        lines.extend(self.timetable.and_then(first_vessel_line));
        if self.showcase.is_some() {
            lines.push("reading    scans wait for your verdict in the console's reading room".to_owned());
        }
        if let days @ 1.. = history::days(self.args) {
            lines.push(format!(
                "history    {days} simulated days, with container numbers from SIMU and former lanes from 901"
            ));
        }
        let first_address = cluster.addresses().into_iter().next().unwrap_or_default();
        match &cluster.certificates {
            None => lines.push(format!("look       open http://{first_address} in a browser")),
            Some(certificates) => {
                let heading = "each with a link for a browser on this machine, and a certificate for commands";
                let people = certificates.login_instructions(&first_address).await?;
                lines.push(format!("who        {heading}"));
                lines.extend(people.iter().map(|person| format!("who        {person}")));
            }
        }
        if let Some(container) = self.showcase.and_then(Showcase::tip_off_container) {
            lines.push(format!(
                "tip-off    {container} hides narcotics; put it on hold under Targeting, and it arrives"
            ));
        }
        let identity = cluster.certificates.as_ref().map(Certificates::operator_certificate);
        let identity = identity.map_or_else(String::new, |file| format!(" --identity {}", file.display()));
        lines.push(format!(
            "try        portcullis lane outlook --endpoint http://{first_address}{identity}, cluster status, inspection ls, events tail"
        ));
        Ok(lines)
    }

    fn lane_lines(&self) -> Vec<String> {
        let simulated = self.cluster.lanes.iter().filter(|lane| lane.scheduled).count();
        let (mut others, mut lines) = (String::new(), Vec::new());
        if let Some(LaneId(lane)) = self.spare_lane {
            others += &format!(", lane {lane} for replays");
            lines.push(format!(
                "open lane  lane-{lane} has no device: `portcullis lane replay --lane {lane}` connects one"
            ));
        }
        if let Some(LaneId(lane)) = self.folder_lane {
            others += &format!(", lane {lane} for your scans");
            lines.push(format!(
                "scanner    copy an X-ray image or a scanner's record into {}",
                scanner::folder(&self.cluster.dir).display()
            ));
        }
        if let Some(InstalledLane { lane, folder, .. }) = self.installed_lane {
            others += &format!(", lane {} with installed equipment", lane.0);
            lines.push(format!(
                "installed  lane {} has an X-ray, a portal and a weighbridge that write files into {}",
                lane.0,
                folder.display()
            ));
        }
        let count = simulated + lines.len();
        lines.insert(
            0,
            format!("lanes      {count} in all: {simulated} with simulated devices{others}"),
        );
        lines
    }
}

fn first_vessel_line(timetable: &PortTimetable) -> Option<String> {
    let vessels = timetable.arrivals.iter().filter_map(|arrival| arrival.vessel.as_ref());
    let first = vessels.clone().next()?;
    Some(format!(
        "vessel     {} containers to scan come from {}; it is {} at the start",
        vessels.filter(|vessel| *vessel == first).count(),
        timetable.local_time(first.arrives_at?),
        timetable.local_time(timetable.starts_at)
    ))
}
