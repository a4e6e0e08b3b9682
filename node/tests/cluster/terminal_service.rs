//! `TerminalService` on three nodes with mTLS.

use std::collections::BTreeMap;
use std::path::Path;

use portcullis_client::identity::{Credentials, connect_as};
use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::{Action, WayOut};
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::support::eventually;
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport};

const HELD: &str = "MSKU1234565";
const MOVED: &str = "CSQU3054383";
const LEAVING: &str = "CBHU6192031";
const UNTOUCHED: &str = "MSCU1234566";
const FOREIGN: &str = "TEMU3412100";
const EXERCISE: &str = "TGHU1234567";
const HOUR_MS: u64 = 3_600_000;
const YEAR_2090_MS: u64 = 3_786_912_000_000;

type Client = TerminalServiceClient<Channel>;

/// A stream, and the last instruction that it has sent for each container.
struct Watch {
    stream: Streaming<pb::WatchInstructionsResponse>,
    received: BTreeMap<String, pb::ContainerInstruction>,
    token: String,
}

impl Watch {
    async fn open(client: &mut Client, terminal: &str, token: &str) -> Result<Self, Status> {
        let request = pb::WatchInstructionsRequest {
            terminal: terminal.to_owned(),
            resume_token: token.to_owned(),
        };
        Ok(Self {
            stream: client.watch_instructions(request).await?.into_inner(),
            received: BTreeMap::new(),
            token: String::new(),
        })
    }

    async fn next(&mut self) -> Result<pb::WatchInstructionsResponse, Status> {
        let message = timeout(COMMAND_TIMEOUT, self.stream.message()).await.unwrap()?.unwrap();
        for entry in &message.instructions {
            self.received.insert(entry.equipment_id.clone(), entry.clone());
        }
        self.token.clone_from(&message.resume_token);
        Ok(message)
    }

    async fn wait_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let reading = async {
            while !is_done(self) {
                self.next().await.unwrap();
            }
        };
        let result = timeout(COMMAND_TIMEOUT, reading).await;
        assert!(result.is_ok(), "{:?}", self.actions());
    }

    async fn wait_for(&mut self, container: &str, action: Action) {
        self.wait_until(|watch| watch.actions().get(container) == Some(&action))
            .await;
    }

    async fn end(mut self) -> Code {
        let reading = async {
            loop {
                if let Err(status) = self.next().await {
                    return status.code();
                }
            }
        };
        timeout(COMMAND_TIMEOUT, reading).await.unwrap()
    }

    fn actions(&self) -> BTreeMap<&str, Action> {
        self.received
            .iter()
            .map(|(container, entry)| (container.as_str(), entry.action()))
            .collect()
    }
}

async fn run_as(port: &TestSeaport, user: &str, command: &str) {
    port.run_as(user, &Vec::from_iter(command.split(' '))).await.ok_json();
}

/// Starts a port that releases on documents. The terminal system has a role at T1 only.
async fn launch() -> TestSeaport {
    let port = TestSeaport::launch_with_config("[limits]\nstream_idle_ms = 300000\ncalls_per_second = 100000\n").await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ana", "operator", &[]).await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("policy.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.run_as("person-ana", &["policy", "activate", &file, "--reason", "test"])
        .await
        .ok_json();
    port
}

/// Connects as the terminal system. The window is small, so that a stream that is not read soon stalls.
async fn open_channel(port: &TestSeaport, node: usize) -> Channel {
    let Ok(Credentials::Certificate(identity)) = Credentials::read(Path::new(&port.path("system-tos-1.pem"))) else {
        panic!("the terminal system has no certificate");
    };
    let endpoint = portcullis_client::channel::endpoint(&port.addresses[node]).unwrap();
    let endpoint = endpoint.http2_adaptive_window(false).initial_stream_window_size(2048);
    connect_as(&endpoint, identity).await.unwrap()
}

async fn connect(port: &TestSeaport, node: usize) -> Client {
    let client = Client::new(open_channel(port, node).await);
    eventually("the node knows the grant", async || {
        get(&mut client.clone(), HELD)
            .await
            .map_err(|status| status.to_string())
    })
    .await;
    client
}

fn context(request_id: &str) -> Option<pb::TerminalContext> {
    Some(pb::TerminalContext {
        source: "tos-1".to_owned(),
        request_id: request_id.to_owned(),
        principal: String::new(),
    })
}

fn announcement(container: &str) -> pb::AnnounceContainerRequest {
    pb::AnnounceContainerRequest {
        context: context(container),
        equipment_id: container.to_owned(),
        terminal: "T1".to_owned(),
        goods: vec![pb::announce_container_request::Goods {
            description: "tea".to_owned(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

async fn get(client: &mut Client, container: &str) -> Result<pb::ContainerInstruction, Status> {
    let request = pb::GetInstructionRequest {
        equipment_id: container.to_owned(),
    };
    Ok(client.get_instruction(request).await?.into_inner().instruction.unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_terminal_follows_only_its_own_containers_and_resumes_on_another_node() {
    let port = launch().await;
    let (mut first, mut second) = (connect(&port, 0).await, connect(&port, 1).await);
    let mut live = Watch::open(&mut first, "", "").await.unwrap();
    let snapshot = live.next().await.unwrap();
    assert!(snapshot.reset && snapshot.complete && snapshot.instructions.is_empty());
    for container in [HELD, MOVED, UNTOUCHED] {
        let announced = first.announce_container(announcement(container)).await.unwrap();
        let retried = second.announce_container(announcement(container)).await.unwrap();
        assert_eq!(announced.get_ref(), retried.get_ref());
        live.wait_for(container, Action::Leave).await;
    }
    let token = live.token.clone();

    for (user, command) in [
        (
            "person-ana",
            format!("announce --equipment {FOREIGN} --goods tea --terminal T2"),
        ),
        (
            "person-ana",
            format!("announce --equipment {EXERCISE} --goods tea --terminal T1 --simulated"),
        ),
        ("person-ben", format!("inspection adjudicate {HELD} hold --reason tip")),
        (
            "person-ben",
            format!("inspection permit {HELD} --to SCAN1 --within 4h --reason scan"),
        ),
        ("person-ana", format!("inspection amend {MOVED} --terminal T2")),
        ("person-ana", format!("inspection amend {FOREIGN} --terminal T3")),
    ] {
        run_as(&port, user, &command).await;
    }
    pass_through_terminal(&mut second, &mut live).await;

    let mut resumed = Watch::open(&mut second, "T1", &token).await.unwrap();
    let changes = resumed.next().await.unwrap();
    assert!(!changes.reset && changes.complete);
    let mut expected = BTreeMap::from([
        (HELD, Action::GoToExamination),
        (MOVED, Action::UnknownContainer),
        (LEAVING, Action::VisitEnded),
    ]);
    assert_eq!(resumed.actions(), expected);
    expected.insert(UNTOUCHED, Action::Leave);
    assert_eq!(live.actions(), expected);
    assert_eq!(live.received[HELD].permitted_move_to, "SCAN1");
    for (container, streamed) in &live.received {
        assert_eq!(get(&mut second, &container.to_lowercase()).await.unwrap(), *streamed);
    }
    for container in [FOREIGN, EXERCISE] {
        assert_eq!(
            get(&mut second, container).await.unwrap().action(),
            Action::UnknownContainer
        );
    }
    assert_bad_requests_are_refused(&mut first).await;

    port.grant("system/tos-1", "system", &["--terminal", "T2"]).await;
    assert_eq!(live.end().await, Code::Unavailable);
    let mut widened = Watch::open(&mut first, "", &token).await.unwrap();
    assert!(widened.next().await.unwrap().reset && widened.received.contains_key(MOVED));
    run_as(
        &port,
        "person-ana",
        "access revoke system/tos-1 system --terminal T1 --reason ended",
    )
    .await;
    assert_eq!(resumed.end().await, Code::PermissionDenied);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_gate_that_asks_never_releases_a_newly_listed_container_and_knows_the_way_out() {
    let port = launch().await;
    port.grant("person/ben", "analyst", &[]).await;
    let mut client = connect(&port, 1).await;
    let mut watch = Watch::open(&mut client, "", "").await.unwrap();
    for container in [HELD, UNTOUCHED] {
        client.announce_container(announcement(container)).await.unwrap();
        watch.wait_for(container, Action::Leave).await;
    }
    let others = String::from_iter((0..20_000).map(|number| format!("Brellik Marine {number},\n")));
    let file = port.path("local.csv");
    std::fs::write(&file, format!("Name,Container\n,{HELD}\n{others}")).unwrap();
    run_as(&port, "person-ben", &format!("watchlist import local {file}")).await;
    assert_ne!(get(&mut client, HELD).await.unwrap().action(), Action::Leave);
    watch.wait_for(HELD, Action::GoToLane).await;
    assert_eq!(watch.received[UNTOUCHED].action(), Action::Leave);
    assert_eq!(watch.received[UNTOUCHED].way_out(), WayOut::Any);

    let manifest = format!(
        "UNH+1+CUSCAR:D:95B:UN'BGM+85+M1+9'EQD+CN+{MOVED}+45G1:102:5++6+5'CNI+1+EXLU1234567'GID+1+20:PX'\
         FTX+AAA+++Tea'MEA+AAE+G+KGM:12000'SGP+{MOVED}+20'UNT+9+1'"
    );
    let file = port.path("transhipment.edi");
    std::fs::write(&file, &manifest).unwrap();
    run_as(
        &port,
        "system-tos-1",
        &format!("announce --declaration {file} --terminal T1"),
    )
    .await;
    watch.wait_for(MOVED, Action::Leave).await;
    assert_eq!(watch.received[MOVED].way_out(), WayOut::Sea);

    // A copy that is cut off makes the container wait, unlike an unsupported message. The same whole file ends the wait.
    let unsupported = format!("UNH+1+VERMAS:D:16A:UN'BGM+749+V1+9'EQD+CN+{MOVED}'UNT+4+1'");
    let cut_off = &manifest[..manifest.len() - 30];
    for (content, expected) in [
        (unsupported.as_str(), Action::Leave),
        (cut_off, Action::Wait),
        (&manifest, Action::Leave),
    ] {
        std::fs::write(&file, content).unwrap();
        port.run_as(
            "system-tos-1",
            &["announce", "--declaration", &file, "--terminal", "T1"],
        )
        .await;
        assert_eq!(get(&mut client, MOVED).await.unwrap().action(), expected, "{content}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_terminal_plans_amends_and_withdraws_only_its_own_containers() {
    let port = launch().await;
    port.grant("person/ben", "analyst", &[]).await;
    let rule = "rule add reefers container.size_type.contains('R') --priority 5 --due-within 3h --reason perishable";
    run_as(&port, "person-ben", rule).await;
    run_as(
        &port,
        "person-ana",
        &format!("announce --equipment {FOREIGN} --terminal T2"),
    )
    .await;
    let mut client = connect(&port, 1).await;
    // Without goods the containers wait for their manifests.
    let reefer = pb::AnnounceContainerRequest {
        size_type: "45R1".to_owned(),
        vessel_name: "Nordic Star".to_owned(),
        voyage: "042W".to_owned(),
        priority: 2,
        ready_at_ms: Some(YEAR_2090_MS),
        goods: Vec::new(),
        ..announcement(HELD)
    };
    client.announce_container(reefer).await.unwrap();
    let case = stored_case(&port, HELD).await;
    assert_eq!((case.priority, case.due_at_ms), (5, Some(YEAR_2090_MS + 3 * HOUR_MS)));
    assert_eq!(case.visit.unwrap().routing.unwrap().inbound.unwrap().voyage, "042W");

    let amendment = |request_id: &str, container: &str| pb::AmendContainerRequest {
        context: context(request_id),
        equipment_id: container.to_owned(),
        ready_at_ms: Some(YEAR_2090_MS + 5 * HOUR_MS),
        priority: Some(1),
        ..Default::default()
    };
    for (request_id, changed) in [("late", true), ("late", true), ("again", false)] {
        let amended = client
            .amend_container(amendment(request_id, HELD))
            .await
            .unwrap()
            .into_inner();
        assert_eq!((amended.inspection, amended.changed), (case.number, changed));
    }
    let case = stored_case(&port, HELD).await;
    assert_eq!((case.priority, case.due_at_ms), (1, Some(YEAR_2090_MS + 8 * HOUR_MS)));

    let withdrawal = |container: &str| pb::WithdrawContainerRequest {
        context: context(&format!("withdraw-{container}")),
        equipment_id: container.to_owned(),
        reason: "rolled".to_owned(),
    };
    let to_other_terminal = pb::AmendContainerRequest {
        terminal: Some("T2".to_owned()),
        ..amendment("away", HELD)
    };
    let refusals = [
        client.amend_container(to_other_terminal).await.map(drop),
        client.amend_container(amendment("foreign", FOREIGN)).await.map(drop),
        client.withdraw_container(withdrawal(FOREIGN)).await.map(drop),
    ];
    assert_eq!(
        refusals.map(|result| result.unwrap_err().code()),
        [Code::PermissionDenied, Code::NotFound, Code::NotFound]
    );
    client.withdraw_container(withdrawal(HELD)).await.unwrap();
    assert_eq!(get(&mut client, HELD).await.unwrap().action(), Action::VisitEnded);

    let list = pb::SendDocumentRequest {
        context: context("appointments"),
        content: format!("Container,Priority,Appointment\n{MOVED},9,2090-01-01 03:00\n{LEAVING},,2001-01-01\n").into(),
        terminal: "T1".to_owned(),
    };
    assert_eq!(client.send_document(list).await.unwrap().into_inner().refused, 0);
    let (booked, past) = (stored_case(&port, MOVED).await, stored_case(&port, LEAVING).await);
    assert_eq!(
        (booked.priority, booked.due_at_ms),
        (9, Some(YEAR_2090_MS + 3 * HOUR_MS))
    );
    assert!(past.due_at_ms.is_none() && past.findings.iter().any(|finding| finding.field == "deadline"));
}

async fn stored_case(port: &TestSeaport, container: &str) -> pb::Inspection {
    let request = pb::GetInspectionRequest {
        target: Some(pb::get_inspection_request::Target::EquipmentId(container.to_owned())),
        consistency: pb::Consistency::Lease.into(),
        ..Default::default()
    };
    let mut client = InspectionServiceClient::new(open_channel(port, 0).await);
    client
        .get_inspection(request)
        .await
        .unwrap()
        .into_inner()
        .inspection
        .unwrap()
}

/// Takes a container from its document to its exit.
async fn pass_through_terminal(client: &mut Client, watch: &mut Watch) {
    let document = pb::SendDocumentRequest {
        context: context("list"),
        content: format!("Container,Description\n{LEAVING},tea\n").into(),
        terminal: "T1".to_owned(),
    };
    let sent = client.send_document(document).await.unwrap().into_inner();
    assert_eq!((sent.refused, sent.results[0].outcome.as_str()), (0, "announced"));
    let arrival = pb::ReportArrivalRequest {
        context: context("arrival"),
        equipment_id: LEAVING.to_owned(),
        terminal: "T1".to_owned(),
        mode: pb::report_arrival_request::Mode::Discharge.into(),
    };
    let arrived = client.report_arrival(arrival).await.unwrap().into_inner();
    watch.wait_for(LEAVING, Action::Leave).await;
    assert_eq!(watch.received[LEAVING].inspection, arrived.inspection);
    let exit = pb::ReportExitRequest {
        context: context("exit"),
        equipment_id: LEAVING.to_owned(),
        ..Default::default()
    };
    assert!(client.report_exit(exit).await.unwrap().get_ref().was_free);
    watch.wait_for(LEAVING, Action::VisitEnded).await;
}

async fn assert_bad_requests_are_refused(client: &mut Client) {
    for (terminal, token, code) in [
        ("T2", "", Code::PermissionDenied),
        ("T 1", "", Code::InvalidArgument),
        ("", "?", Code::InvalidArgument),
    ] {
        assert_eq!(Watch::open(client, terminal, token).await.err().unwrap().code(), code);
    }
    assert_eq!(get(client, "").await.unwrap_err().code(), Code::InvalidArgument);
    let mut request = announcement("ABCU1234560");
    request.terminal = "T2".to_owned();
    assert_eq!(
        client.announce_container(request.clone()).await.unwrap_err().code(),
        Code::PermissionDenied
    );
    for (length, expected) in [(600, "(consignee)"), (5 << 20, "send it as a document")] {
        request.consignee = "x".repeat(length);
        let status = client.announce_container(request.clone()).await.unwrap_err();
        assert!(status.message().contains(expected), "{status}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_client_that_stops_reading_delays_nobody_and_catches_up() {
    // More than one message holds, and more changes than a node retains for a subscriber.
    const CONTAINERS: usize = 1_150;
    let port = launch().await;
    let (mut client, mut slow_client) = (connect(&port, 0).await, connect(&port, 0).await);
    let mut slow = Watch::open(&mut slow_client, "", "").await.unwrap();
    let mut prompt = Watch::open(&mut client, "", "").await.unwrap();
    for count in 1..=CONTAINERS {
        let mut request = announcement(&format!("TSTU{count:07}"));
        request.goods.clear();
        client.announce_container(request).await.unwrap();
        prompt.wait_until(|watch| watch.received.len() == count).await;
    }
    slow.wait_until(|watch| watch.received.len() == CONTAINERS).await;

    let mut late = Watch::open(&mut client, "", "").await.unwrap();
    let (start, end) = (late.next().await.unwrap(), late.next().await.unwrap());
    assert!(start.reset && !start.complete && start.resume_token.is_empty() && start.heartbeat_at_ms.is_none());
    assert!(!end.reset && end.complete && !end.resume_token.is_empty());
    assert_eq!(late.received.len(), CONTAINERS);
}
