//! Tests that an integrator can rehearse each instruction against the demo, with `TerminalService` alone.

use portcullis_client::call;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::Action;
use tonic::transport::Channel;

use crate::support::{DEADLINE, Demo, channel, eventually};

const README_CONTAINER: &str = "CSQU3054383";
const RELEASED: &str = "DEMU0000016";
const HELD: &str = "DEMU0000021";
const REVOKED: &str = "DEMU0000037";
const ABSENT: &str = "DEMU0000042";
/// The lanes need several minutes of real time for these.
const LISTED_CONTAINERS: usize = 300;
/// The size, goods, commodity code and mass of the list's rows, in turn.
const LOADS: [&str; 3] = [
    "22G1,Ceramic tiles,690721,19000",
    "45R1,Bananas,080390,",
    ",Furniture,,",
];

/// A terminal's system.
struct Terminal(Channel);

impl Terminal {
    /// Announces a container as the README does, and returns the number of its visit.
    async fn announce(&self, container: &str, voyage: &str) -> u64 {
        let request = pb::AnnounceContainerRequest {
            context: context(&format!("{container}-{voyage}")),
            equipment_id: container.to_owned(),
            terminal: "T1".to_owned(),
            voyage: voyage.to_owned(),
            goods: vec![pb::announce_container_request::Goods {
                description: "cocoa butter".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        };
        call(&self.0, &request, DEADLINE).await.unwrap().inspection
    }

    async fn send_list(&self, containers: &[String]) {
        let rows = containers.iter().zip(LOADS.iter().cycle());
        let rows = String::from_iter(rows.map(|(container, load)| format!("{container},{load}\n")));
        let request = pb::SendDocumentRequest {
            context: context("list"),
            content: format!("Container,Size type,Goods,HS code,Gross mass (kg)\n{rows}").into(),
            terminal: "T1".to_owned(),
        };
        let response = call(&self.0, &request, DEADLINE).await.unwrap();
        assert_eq!(response.refused, 0, "{response:?}");
    }

    async fn instruction(&self, container: &str) -> pb::ContainerInstruction {
        let request = pb::GetInstructionRequest {
            equipment_id: container.to_owned(),
        };
        call(&self.0, &request, DEADLINE).await.unwrap().instruction.unwrap()
    }

    async fn wait_until(&self, container: &str, is_reached: impl Fn(&pb::ContainerInstruction) -> bool) {
        eventually(container, async || {
            let instruction = self.instruction(container).await;
            is_reached(&instruction).then_some(()).ok_or(format!("{instruction:?}"))
        })
        .await;
    }

    /// Announces a container for two voyages, one after the other, and expects these actions for each.
    async fn rehearse(&self, container: &str, actions: &[Action]) -> Vec<u64> {
        let mut visits = Vec::new();
        for voyage in ["042W", "043W"] {
            let visit = self.announce(container, voyage).await;
            for action in actions {
                self.wait_until(container, |now| (now.inspection, now.action()) == (visit, *action))
                    .await;
            }
            visits.push(visit);
        }
        visits
    }

    async fn rehearse_absence(&self) {
        self.announce(ABSENT, "042W").await;
        self.wait_until(ABSENT, |now| now.missed_call_ups > 0).await;
        self.announce(ABSENT, "043W").await;
        self.wait_until(ABSENT, |now| now.action() == Action::GoToLane).await;
    }
}

fn context(request_id: &str) -> Option<pb::TerminalContext> {
    Some(pb::TerminalContext {
        source: "tos-1".to_owned(),
        request_id: request_id.to_owned(),
        ..Default::default()
    })
}

/// Returns valid container numbers.
fn listed_containers() -> Vec<String> {
    let candidates = (1_000_000..).map(|serial| format!("LSTU{serial}"));
    let is_valid = |number: &String| {
        let equipment: portcullis_domain::equipment::EquipmentId = number.parse().unwrap();
        equipment.findings().is_empty()
    };
    candidates.filter(is_valid).take(LISTED_CONTAINERS).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn trucks_bring_announced_containers_and_test_numbers_pass_the_queue_on_every_voyage() {
    let dir = tempfile::tempdir().unwrap();
    let arguments = ["--nodes", "1", "--lanes", "3", "--containers", "1", "--speed", "30"];
    let demo = Demo::start(dir.path(), &arguments).await;
    let terminal = Terminal(channel(&demo.endpoints[0]));
    let listed = listed_containers();
    terminal.send_list(&listed).await;

    let (readme_visits, ..) = tokio::join!(
        terminal.rehearse(README_CONTAINER, &[Action::Leave]),
        terminal.rehearse(RELEASED, &[Action::Leave]),
        terminal.rehearse(HELD, &[Action::GoToExamination]),
        terminal.rehearse(REVOKED, &[Action::Leave, Action::GoToExamination]),
        terminal.rehearse_absence(),
    );
    assert_ne!(readme_visits[0], readme_visits[1]);
    let last = terminal.instruction(&listed[LISTED_CONTAINERS - 1]).await;
    assert_eq!(last.action(), Action::Wait, "the queue is still long");

    // No officer helps these, so some of each kind may wait for one.
    for (kind, load) in LOADS.iter().enumerate() {
        eventually(load, async || {
            for container in listed.iter().skip(kind).step_by(LOADS.len()).take(10) {
                if terminal.instruction(container).await.action() == Action::Leave {
                    return Ok(());
                }
            }
            Err("none is released".to_owned())
        })
        .await;
    }
    assert!(demo.interrupt().await.0.success());
}
