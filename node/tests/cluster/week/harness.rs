//! Test harness: one TLS node and two terminals, with helpers to send EDIFACT messages and inspect the responses and
//! webhook events.

use std::fs;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::support::{CommandOutput, eventually};
use crate::tls_cluster::TestSeaport;
use crate::webhooks::scripted::PendingDelivery;

const ADMIN: &str = "person-ana";
/// A customs officer who also has the analyst and privacy officer roles.
pub(crate) const OFFICER: &str = "person-ben";
pub(crate) const FOOD_SAFETY: [&str; 2] = ["person-fay", "person-finn"];
pub(crate) const POLICE: [&str; 2] = ["person-pia", "person-paul"];

/// The status code of a released container in a CUSRES (EDIFACT customs response) message.
pub(crate) const RELEASED: &str = "4";
/// The CUSRES status code of a container that is not released yet.
pub(crate) const WAITING: &str = "5";
/// The CUSRES status code of a detained container.
pub(crate) const DETAINED: &str = "7";

pub(crate) struct Terminal {
    pub(crate) name: &'static str,
    pub(crate) identity: &'static str,
    index: usize,
}

pub(crate) const T1: Terminal = Terminal {
    name: "T1",
    identity: "system-tos-1",
    index: 0,
};
pub(crate) const T2: Terminal = Terminal {
    name: "T2",
    identity: "system-tos-2",
    index: 1,
};

pub(crate) struct WeekFixture {
    pub(crate) port: TestSeaport,
    /// The events that each terminal's webhook has delivered.
    delivered: [Arc<Mutex<Vec<Value>>>; 2],
    next_interchange_number: AtomicU32,
    _receivers: JoinSet<()>,
}

impl WeekFixture {
    /// Starts the node with a scan budget of 0, so every container that meets the release conditions is released.
    pub(crate) async fn start() -> Self {
        let mut port = TestSeaport::prepare().await;
        let (mut receivers, mut urls) = (JoinSet::new(), Vec::new());
        let delivered = [Arc::default(), Arc::default()];
        for events in &delivered {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            urls.push(format!("http://{}/", listener.local_addr().unwrap()));
            receivers.spawn(receive_webhooks(listener, Arc::clone(events)));
        }
        port.addresses.truncate(1);
        port.extra_config = format!("[cluster]\nlocodes = [\"NLRTM\"]\n[webhooks]\nallow = {urls:?}\n");
        port.nodes = vec![port.spawn_node(1, true)];
        port.init(&["--identity", &port.path("person-ana.pem")]).await;
        port.wait_for_administrator().await;
        let week = Self {
            port,
            delivered,
            next_interchange_number: AtomicU32::new(1),
            _receivers: receivers,
        };
        week.grant_roles().await;
        let policy = Policy {
            selection: Some(SelectionPolicy::with_budget(0)),
            ..Policy::initial()
        };
        let file = week.port.path("policy.toml");
        fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
        let activate = ["policy", "activate", &file, "--reason", "test"];
        week.port.run_as(ADMIN, &activate).await.ok_json();
        for (terminal, url) in [T1, T2].iter().zip(urls) {
            week.connect(terminal, &url).await;
        }
        week
    }

    async fn grant_roles(&self) {
        let (port, pki) = (&self.port, self.port.path("pki"));
        port.issue_certificate(&pki, "system", "tos-2").await;
        for role in ["officer", "analyst", "privacy-officer"] {
            port.grant("person/ben", role, &[]).await;
        }
        for (role, people) in [("food-safety", FOOD_SAFETY), ("police", POLICE)] {
            for name in people.map(|person| person.trim_start_matches("person-")) {
                port.issue_certificate(&pki, "person", name).await;
                port.grant(&format!("person/{name}"), role, &[]).await;
            }
        }
    }

    /// Gives a terminal its role, its webhook and the partner file of its gateway.
    async fn connect(&self, terminal: &Terminal, url: &str) {
        let (name, subscriber) = (terminal.name, terminal.identity.replacen('-', "/", 1));
        self.port.grant(&subscriber, "system", &["--terminal", name]).await;
        let add = format!("webhook add {} {url} --subscriber {subscriber}", terminal.identity);
        self.run_ok(ADMIN, &add).await;
        fs::create_dir_all(self.port.path(&format!("{name}/inbox"))).unwrap();
        let partners = format!(
            "id = \"CUSTOMS\"\nstate_dir = \"state\"\nsettle_ms = 100\n[partners.{}]\nid = \"{name}\"\nterminal = \"{name}\"\n\
             inbox = \"inbox\"\noutbox = \"outbox\"\nstatuses = \"terminal\"\n",
            name.to_lowercase()
        );
        fs::write(self.port.path(&format!("{name}/partners.toml")), partners).unwrap();
    }

    pub(crate) async fn run(&self, user: &str, command: &str) -> CommandOutput {
        self.port.run_as(user, &Vec::from_iter(command.split(' '))).await
    }

    pub(crate) async fn run_ok(&self, user: &str, command: &str) -> Value {
        let output = self.run(user, command).await;
        assert_eq!(output.code, Some(0), "{user}: {command}: {output:?}");
        output.json()
    }

    pub(crate) async fn assert_fails(&self, user: &str, command: &str, reason: &str) {
        let output = self.run(user, command).await;
        assert!(
            output.code != Some(0) && output.stderr.contains(reason),
            "{user}: {command}: expected {reason}: {output:?}"
        );
    }

    /// Retries a command until its output contains `text`.
    pub(crate) async fn wait_for_output(&self, user: &str, command: &str, text: &str) -> String {
        eventually(&format!("`{command}` shows {text}"), async || {
            let output = self.run(user, command).await;
            match output.stdout.contains(text) {
                true => Ok(output.stdout),
                false => Err(format!("{output:?}")),
            }
        })
        .await
    }

    pub(crate) async fn wait_for_alarm(&self, name: &str) {
        self.wait_for_output(OFFICER, "alarm ls", name).await;
    }

    /// A container's latest inspection, as an officer sees it.
    pub(crate) async fn case(&self, container: &str) -> Value {
        self.run_ok(OFFICER, &format!("inspection show {container}")).await["inspection"].take()
    }

    /// Waits until screening has finished and a release condition of type `kind` blocks the container. Returns the
    /// inspection.
    pub(crate) async fn wait_until_blocked(&self, container: &str, kind: &str) -> Value {
        eventually(&format!("the gate of {container} has {kind}"), async || {
            let case = self.case(container).await;
            let open_conditions = case["release_gate"].as_array().cloned().unwrap_or_default();
            let has_condition = |kind: &str| open_conditions.iter().any(|entry| entry["kind"] == kind);
            match has_condition(kind) && !has_condition("screening") {
                true => Ok(case),
                false => Err(format!("its gate is {open_conditions:?}: {case}")),
            }
        })
        .await
    }

    async fn run_gateway(&self, terminal: &Terminal) {
        let partners = self.port.path(&format!("{}/partners.toml", terminal.name));
        let once = ["edi", "run", "--partners", &partners, "--once"];
        let output = self.port.run_as(terminal.identity, &once).await;
        assert_eq!(output.code, Some(0), "the gateway of {}: {output:?}", terminal.name);
    }

    /// Submits a message through a terminal's gateway and returns the acknowledgement (APERAK).
    pub(crate) async fn deliver(&self, terminal: &Terminal, message: &str) -> String {
        let (name, number) = (
            terminal.name,
            self.next_interchange_number.fetch_add(1, Ordering::Relaxed),
        );
        let file = self.port.path(&format!("{name}/inbox/{number}.edi"));
        let interchange = format!("UNB+UNOC:3+{name}+CUSTOMS+260301:0800+{number}'{message}UNZ+1+{number}'");
        fs::write(&file, interchange).unwrap();
        let previous_count = self.outbox(terminal, "APERAK").len();
        eventually(&format!("{name} gets an APERAK for {message}"), async || {
            self.run_gateway(terminal).await;
            let response = self.outbox(terminal, "APERAK").into_iter().nth(previous_count);
            response.ok_or_else(|| format!("the file is in the inbox: {:?}", fs::exists(&file)))
        })
        .await
    }

    /// Like `deliver`, but asserts that the message is accepted.
    pub(crate) async fn send(&self, terminal: &Terminal, message: &str) {
        let response = self.deliver(terminal, message).await;
        assert!(
            response.contains("+AP'"),
            "{} sent {message} and got {response}",
            terminal.name
        );
    }

    /// The messages of a type in a terminal's outbox, oldest first.
    fn outbox(&self, terminal: &Terminal, kind: &str) -> Vec<String> {
        let entries = fs::read_dir(self.port.path(&format!("{}/outbox", terminal.name)));
        let mut files = Vec::from_iter(entries.into_iter().flatten().map(|entry| entry.unwrap().path()));
        files.retain(|path| path.is_file());
        files.sort();
        let text = |path| String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
        let all = String::from_iter(files.iter().map(text));
        let messages = all
            .split("'UNH+")
            .filter(|message| message.contains(&format!("+{kind}:")));
        messages.map(str::to_owned).collect()
    }

    /// The CUSRES status codes that a terminal received for a container, oldest first.
    fn status_codes(&self, terminal: &Terminal, container: &str) -> Vec<String> {
        let messages = self.outbox(terminal, "CUSRES");
        let matching = messages
            .iter()
            .filter(|text| text.contains(&format!("EQD+CN+{container}")));
        let code = |text: &String| Some(text.split('\'').find_map(|text| text.strip_prefix("GIS+"))?.to_owned());
        matching.filter_map(code).collect()
    }

    fn webhook_events(&self, terminal: &Terminal, container: &str) -> Vec<Value> {
        let delivered = self.delivered[terminal.index].lock().unwrap();
        delivered
            .iter()
            .filter(|event| event["subject"] == container)
            .cloned()
            .collect()
    }

    /// Waits until the last CUSRES about each container has this code, and the webhook agrees.
    pub(crate) async fn wait_for_status(&self, terminal: &Terminal, containers: &[&str], code: &str) {
        eventually(&format!("{} gets CUSRES {code}", terminal.name), async || {
            self.run_gateway(terminal).await;
            let mut statuses = containers.iter().map(|id| (id, self.status_codes(terminal, id)));
            match statuses.find(|(_, codes)| codes.last().is_none_or(|last| last != code)) {
                None => Ok(()),
                Some((container, codes)) => Err(format!("{container} has {codes:?}: {}", self.case(container).await)),
            }
        })
        .await;
        for container in containers {
            self.wait_for_may_leave(terminal, container, code == RELEASED).await;
        }
    }

    /// Waits until the container's latest `mayLeave` value from the webhook equals `may_leave`.
    pub(crate) async fn wait_for_may_leave(&self, terminal: &Terminal, container: &str, may_leave: bool) {
        let description = format!(
            "the webhook of {} has mayLeave {may_leave} for {container}",
            terminal.name
        );
        eventually(&description, async || {
            let events = self.webhook_events(terminal, container);
            let last = events
                .iter()
                .rev()
                .find_map(|event| event["data"]["mayLeave"].as_bool());
            let history = events
                .iter()
                .map(|event| format!("{} {}", event["type"], event["data"]["mayLeave"]));
            (last == Some(may_leave))
                .then_some(())
                .ok_or_else(|| Vec::from_iter(history).join(", "))
        })
        .await;
    }

    pub(crate) async fn assert_never_released(&self, terminal: &Terminal, container: &str) {
        self.run_gateway(terminal).await;
        let (codes, events) = (
            self.status_codes(terminal, container),
            self.webhook_events(terminal, container),
        );
        let is_release = |event: &Value| event["data"]["mayLeave"] == true || event["superseded"] == true;
        assert!(
            codes.iter().all(|code| code != RELEASED) && !events.iter().any(is_release),
            "{} received a release of {container}: {codes:?}, {events:?}",
            terminal.name
        );
    }

    /// Returns all CUSRES messages and container events that a terminal received, concatenated.
    pub(crate) fn all_received(&self, terminal: &Terminal) -> String {
        let delivered = self.delivered[terminal.index].lock().unwrap();
        let events = delivered.iter().filter(|event| event["subject"].is_string());
        self.outbox(terminal, "CUSRES").concat() + &String::from_iter(events.map(Value::to_string))
    }
}

async fn receive_webhooks(listener: TcpListener, events: Arc<Mutex<Vec<Value>>>) {
    loop {
        // `accept` panics if no request arrives for a long time. Long idle periods are normal here, so cancel and
        // restart the call before it panics. If that interrupts a request, the node retries it.
        if let Ok(request) = timeout(Duration::from_secs(20), PendingDelivery::accept(&listener)).await {
            let event = request.respond(200).await;
            let mut events = events.lock().unwrap();
            if events.iter().all(|known| known["id"] != event["id"]) {
                events.push(event);
            }
        }
    }
}
