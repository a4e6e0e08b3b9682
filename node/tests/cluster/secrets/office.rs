//! Test fixture: three nodes with TLS that hold a distinct marker in every kind of secret and personal field.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use portcullis_config::policy_to_toml;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_domain::sharing::ChangeKind;
use portcullis_personal::Store;
use portcullis_proto::{Call, v1 as pb};
use serde_json::Value;
use tokio::net::TcpListener;
use tonic::Status;

use super::search::{Marker, base32};
use crate::accounts::totp_code;
use crate::stored_installation::call_as;
use crate::support::{CommandOutput, eventually, request_context};
use crate::tls_cluster::TestSeaport;

/// The administrator, who is also an operator and an auditor.
pub(super) const ANA: &str = "person-ana";
/// A senior officer.
pub(super) const BEN: &str = "person-ben";
pub(super) const DECLARED: &str = "MSKU1234565";
const LISTED: &str = "CSQU3054383";
const SCANNED: &str = "TEMU3412100";
const DECLARATION: &str = include_str!("../../../../docs/samples/declaration.xml");
const IMAGE: &[u8] = include_bytes!("../../../../docs/samples/honest.png");

/// Returns a field's marker: one word, so that it survives the normalisation of names.
pub(super) fn word(field: &str) -> String {
    format!("zq{}qz", field.replace(' ', ""))
}

pub(super) struct Office {
    pub(super) port: TestSeaport,
    /// The webhook's receiver.
    pub(super) receiver: TcpListener,
    /// Never responds.
    mail_server: TcpListener,
    /// Markers that nodes store as they are.
    pub(super) stored: Vec<Marker>,
    /// Markers that nodes may store only as hashes, or not at all.
    pub(super) transient: Vec<Marker>,
    /// The names of staff, which the decision log and a node's own log have to show.
    pub(super) staff: Vec<Marker>,
    pub(super) scan: pb::ScanRecord,
}

impl Office {
    pub(super) async fn start() -> Self {
        let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", receiver.local_addr().unwrap());
        let mut office = Self {
            port: TestSeaport::launch_with_config(&format!("[webhooks]\nallow = [{url:?}]\n")).await,
            receiver,
            mail_server: TcpListener::bind("127.0.0.1:0").await.unwrap(),
            stored: Vec::new(),
            transient: Vec::new(),
            staff: Vec::new(),
            scan: pb::ScanRecord::default(),
        };
        for (name, role) in [
            ("person/ana", "operator"),
            ("person/ana", "auditor"),
            ("person/ben", "senior-officer"),
            ("system/tos-1", "system"),
        ] {
            office.port.grant(name, role, &[]).await;
        }
        let policy = Policy {
            selection: Some(SelectionPolicy::with_budget(0)),
            ..Policy::initial()
        };
        office.write("selective.toml", policy_to_toml(&policy).unwrap());
        office.run(ANA, "policy activate DIR/selective.toml").await;
        Box::pin(office.plant_in_cases()).await;
        Box::pin(office.plant_in_scan()).await;
        Box::pin(office.plant_in_accounts()).await;
        Box::pin(office.plant_in_integrations(&url)).await;
        Box::pin(office.collect_generated_keys()).await;
        office
    }

    /// Runs a command, in which `DIR/` is the test's folder.
    pub(super) async fn try_run(&self, identity: &str, line: &str) -> CommandOutput {
        let line = line.replace("DIR/", &self.port.path(""));
        Box::pin(self.port.run_as(identity, &Vec::from_iter(line.split_whitespace()))).await
    }

    pub(super) async fn run(&self, identity: &str, line: &str) -> Value {
        self.try_run(identity, line).await.ok_json()
    }

    pub(super) async fn call<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        Box::pin(call_as(&self.port, ANA, 1, request)).await
    }

    pub(super) fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.port.path(file), content).unwrap();
    }

    pub(super) fn marker(&self, name: &str) -> Vec<u8> {
        let mut all = self.stored.iter().chain(&self.transient);
        all.find(|marker| marker.0 == name).expect(name).1.clone()
    }

    /// Waits for a container's selection, and returns its draw.
    pub(super) async fn draw_of(&self, container: &str) -> Value {
        Box::pin(eventually("the container is drawn", async || {
            let mut shown = self.run(BEN, &format!("selection show {container}")).await;
            match shown["selection"]["draw"]["verified"] == true {
                true => Ok(shown["selection"]["draw"].take()),
                false => Err(shown.to_string()),
            }
        }))
        .await
    }

    pub(super) async fn submit(&self, record: &pb::ScanRecord) -> pb::SubmitScanResponse {
        let request = pb::SubmitScanRequest {
            context: context(),
            record: Some(record.clone()),
            ..Default::default()
        };
        Box::pin(eventually("the record is accepted", async || {
            self.call(&request).await.map_err(|status| status.to_string())
        }))
        .await
    }

    pub(super) async fn decision_log(&self) -> Vec<Vec<u8>> {
        let log = self.call(&pb::GetEntriesRequest::default()).await.unwrap();
        assert_eq!(log.leaves.len() as u64, log.size);
        Vec::from_iter(log.leaves.iter().map(|leaf| leaf.to_vec()))
    }

    fn plant(&mut self, field: &'static str) -> String {
        self.stored.push((field, word(field).into_bytes()));
        word(field)
    }

    fn plant_transient(&mut self, field: &'static str) -> String {
        self.transient.push((field, word(field).into_bytes()));
        word(field)
    }

    fn plant_photo(&mut self, field: &'static str) -> Vec<u8> {
        [IMAGE, self.plant(field).as_bytes()].concat()
    }

    /// Records a bearer token, both as text and as the bytes that it encodes.
    fn record_token(&mut self, field: &'static str, token: &str) {
        self.transient.push((field, token.as_bytes().to_vec()));
        self.transient.push((field, URL_SAFE_NO_PAD.decode(token).unwrap()));
    }

    async fn plant_in_cases(&mut self) {
        let [name, id, address] = ["importer", "importer id", "importer address"].map(|field| self.plant(field));
        let importer = format!(
            "<Importer><ID>{id}</ID><Name>{name}</Name><Address><Line>{address}</Line></Address></Importer><ExportCountry>"
        );
        self.write("declaration.xml", DECLARATION.replace("<ExportCountry>", &importer));
        let [consignee, listed] = ["consignee", "listed person"].map(|field| self.plant(field));
        self.write(
            "list.csv",
            format!("Container,Goods,Consignee\n{LISTED},Tiles,{consignee}\n"),
        );
        self.write("tips.csv", format!("Name,EORI\n{listed},DE123456789\n{consignee},\n"));
        self.run(BEN, "watchlist import tips DIR/tips.csv").await;
        for file in ["declaration.xml", "list.csv"] {
            self.run("system-tos-1", &format!("announce --declaration DIR/{file}"))
                .await;
        }
        self.draw_of(DECLARED).await;
        self.draw_of(LISTED).await;

        let photo = self.plant_photo("examination photo");
        self.write("photo.png", photo);
        for line in [
            format!("hold place {LISTED} --reason {}", self.plant("hold reason")),
            format!(
                "hold place --bill MAEU254861037 --reason {}",
                self.plant("bill hold reason")
            ),
            format!("inspection note {LISTED} {}", self.plant("case note")),
            format!("inspection refer {DECLARED} --reason {}", self.plant("referral reason")),
            format!(
                "inspection examine {DECLARED} --method full --nothing-found --photo DIR/photo.png --notes {}",
                self.plant("examination notes")
            ),
            format!(
                "rule add fruit goods.exists(g,g.origin=='EC') --action scan --reason {} --instructions {}",
                self.plant("rule reason"),
                self.plant("rule instructions")
            ),
        ] {
            self.run(BEN, &line).await;
        }
        let search = format!("privacy search {}", self.plant_transient("searched name"));
        self.try_run(BEN, &search).await;
    }

    async fn plant_in_scan(&mut self) {
        self.run(ANA, "scanner add north --terminal T1").await;
        let file = |name: String, kind: pb::scan_file::Kind, content: Vec<u8>| pb::ScanFile {
            name,
            kind: kind.into(),
            content: content.into(),
            ..Default::default()
        };
        let image_name = format!("{}.png", self.plant("scan file name"));
        let photo = self.plant_photo("camera photo");
        self.scan = pb::ScanRecord {
            scanner: "north".to_owned(),
            record_id: self.plant_transient("scan record id"),
            captured_at_ms: jiff::Timestamp::now().as_millisecond() as u64,
            containers: vec![SCANNED.to_owned()],
            plates: vec![self.plant("licence plate")],
            staff: vec![self.plant("scanner staff")],
            files: vec![
                file(image_name, pb::scan_file::Kind::Image, IMAGE.to_vec()),
                file("cab.png".to_owned(), pb::scan_file::Kind::Photo, photo),
            ],
            ..Default::default()
        };
        self.submit(&self.scan).await;
    }

    async fn plant_in_accounts(&mut self) {
        let [account, holder] = ["account name", "certificate name"].map(|field| {
            self.staff.push((field, word(field).into_bytes()));
            word(field)
        });
        self.port
            .issue_certificate(&self.port.path("pki"), "person", &holder)
            .await;
        self.port.grant(&format!("person/{holder}"), "viewer", &[]).await;
        let as_holder = format!("person-{holder}");
        assert_eq!(self.try_run(&as_holder, "hold ls").await.code, Some(4));

        let invited = self.run(ANA, &format!("user add {account} --role officer")).await;
        let (_, invitation) = invited["url"].as_str().unwrap().split_once("invitation=").unwrap();
        let (key, code): ([u8; 20], [u8; 10]) = (rand::random(), rand::random());
        let mut credentials = new_credentials(&self.plant_transient("long passphrase"), &key).await;
        credentials.recovery_codes[0] = base32(&code);
        let request = pb::EnrolUserRequest {
            invitation: invitation.to_owned(),
            credentials: Some(credentials),
            secret: new_token(),
        };
        self.call(&request).await.unwrap();
        self.stored.push(("TOTP key", key.to_vec()));
        self.transient.push(("recovery code", code.to_vec()));
        self.record_token("invitation", invitation);
        self.record_token("session", &request.secret);
        let link = self
            .run(ANA, &format!("access link person/{holder} --reason test"))
            .await;
        let url = link["link"].as_str().unwrap();
        self.record_token("login link", url.rsplit(['=', '#', '/']).next().unwrap());

        // A person who types their password into the wrong field, and one who mistypes it.
        for name in [self.plant_transient("password as name"), account.clone()] {
            let request = pb::AuthenticateUserRequest {
                name,
                password: self.plant_transient("wrong password"),
                code: "000000".to_owned(),
                secret: new_token(),
                ..Default::default()
            };
            self.call(&request).await.unwrap_err();
        }
        // This raises an alarm that is named after the account.
        self.run(ANA, &format!("access link person/{account} --reason test"))
            .await;
        self.run("node-1", &format!("user confirm {account} --reason seen"))
            .await;
    }

    async fn plant_in_integrations(&mut self, webhook_url: &str) {
        let settings = pb::MailSettings {
            host: "127.0.0.1".to_owned(),
            port: self.mail_server.local_addr().unwrap().port().into(),
            user: self.plant("mail user"),
            password: self.plant("mail password"),
            sender: format!("{}@port.example", self.plant("mail sender")),
            recipients: vec![format!("{}@port.example", self.plant("mail recipient"))],
            console_url: "https://customs.port.example".to_owned(),
            ..Default::default()
        };
        let request = pb::SetMailRequest {
            context: context(),
            settings: Some(settings),
        };
        self.call(&request).await.unwrap();

        let add = format!("webhook add tos {webhook_url} --subscriber system/tos-1 --kind lane_defined");
        let added = self.run(ANA, &add).await;
        let secret = added["secret"].as_str().unwrap().strip_prefix("whsec_").unwrap();
        self.stored.push(("webhook secret", STANDARD.decode(secret).unwrap()));
        let grant = "sharing grant south --list tips --to system/south --quota 5 --reason test";
        self.run(BEN, grant).await;
        self.run(ANA, "log key -o json").await;
    }

    /// Reads the keys that the cluster has generated from node 3's disk, as its thief could.
    async fn collect_generated_keys(&mut self) {
        self.run(ANA, "cluster wait --timeout 30s").await;
        for leaf in self.decision_log().await {
            let (name, record) = match from_bytes::<Leaf>(&leaf).unwrap().event {
                Event::DrawKeySet { secret, .. } => ("draw key", secret),
                Event::LogKeySet { secret, .. } => ("log key", secret),
                Event::SharingChanged { change } => match change.kind {
                    ChangeKind::Grant(terms) => ("share key", terms.secret),
                    _ => continue,
                },
                Event::UserChanged { change, .. } => match change.new_record() {
                    Some(record) => ("password hash", record),
                    None => continue,
                },
                _ => continue,
            };
            let directory = Path::new(&self.port.path("data-3")).join(portcullis_personal::DIRECTORY);
            let mut content = eventually(name, async || {
                let mut store = Store::read_only(&directory).unwrap().unwrap();
                let found = store.get(record).unwrap().found();
                Ok(found.ok_or("not replicated yet")?.into_content())
            })
            .await;
            if name == "password hash" {
                let mut credential: Value = serde_json::from_slice(&content).unwrap();
                content = serde_json::from_value(credential["password"]["hash"].take()).unwrap();
            }
            self.stored.push((name, content));
        }
        for name in ["draw key", "log key", "share key", "password hash"] {
            assert!(!self.marker(name).is_empty());
        }
        for (name, file) in [("TLS key", "node-1.pem"), ("CA key", "pki/authority.key")] {
            let pem = std::fs::read_to_string(self.port.path(file)).unwrap();
            let first_line = pem.lines().skip_while(|line| !line.contains("PRIVATE KEY")).nth(1);
            self.transient
                .push((name, STANDARD.decode(first_line.unwrap()).unwrap()));
        }
    }
}

fn context() -> Option<pb::RequestContext> {
    request_context(&format!("{:x}", rand::random::<u64>()))
}

pub(super) fn new_token() -> String {
    URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

pub(super) async fn new_credentials(password: &str, totp_key: &[u8]) -> pb::NewCredentials {
    pb::NewCredentials {
        password: password.to_owned(),
        totp_key: base32(totp_key),
        code: totp_code(&base32(totp_key), "0").await,
        recovery_codes: Vec::from_iter((0..10).map(|_| base32(&rand::random::<[u8; 10]>()))),
    }
}
