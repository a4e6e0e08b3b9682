//! The drill's traffic: announcements with personal data, and a hold on every fifth container.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use anyhow::Context as _;
use futures::future::select_all;
use portcullis_client::nodes::FailoverClient;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_local::simulated_port::TERMINAL;
use portcullis_proto::{Call, v1};
use tokio::time::{Instant, sleep};

use super::STEP_TIMEOUT;

const WRITERS: usize = 4;
/// Each writer's delay between containers.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(80);
const HOLD_EVERY: u32 = 5;
const CONSIGNEE: &str = "Yarrowden Wholesale BV";

/// An acknowledged write.
pub(super) struct AcknowledgedWrite {
    pub(super) container: String,
    pub(super) is_hold: bool,
    pub(super) entry: Option<u64>,
    pub(super) at: Instant,
}

/// A client of one site that records its writes.
pub(super) struct Client {
    nodes: FailoverClient,
    pub(super) writes: RefCell<Vec<AcknowledgedWrite>>,
    /// Containers for which a hold was requested, whether or not the request succeeded.
    pub(super) requested_holds: RefCell<BTreeSet<String>>,
}

/// Issues container numbers with valid check digits.
#[derive(Default)]
pub(super) struct ContainerNumbers(Cell<u32>);

impl ContainerNumbers {
    pub(super) fn issue(&self) -> String {
        let serial = self.0.replace(self.0.get() + 1);
        let mut candidates = (0..10).map(|digit| format!("DRLU{serial:06}{digit}"));
        let valid = candidates.find(|number| EquipmentId::new(number).is_ok_and(|id| id.findings().is_empty()));
        valid.unwrap_or_else(|| self.issue())
    }

    pub(super) fn issued(&self) -> usize {
        self.0.get() as usize
    }
}

impl Client {
    pub(super) fn new(addresses: &[String]) -> anyhow::Result<Self> {
        let nodes = FailoverClient::new(addresses.iter().map(String::as_str), STEP_TIMEOUT)?;
        Ok(Self {
            nodes,
            writes: RefCell::default(),
            requested_holds: RefCell::default(),
        })
    }

    pub(super) async fn call<R: Call>(&self, request: &R) -> anyhow::Result<R::Answer> {
        self.nodes
            .call(request)
            .await
            .map_err(|error| anyhow::anyhow!("{}", error.status.message()))
    }

    pub(super) async fn recovery_entries(&self) -> anyhow::Result<Vec<v1::RecoveryEntry>> {
        let request = v1::GetRecoveryRequest {
            with_entries: true,
            ..Default::default()
        };
        Ok(self.call(&request).await?.entries)
    }

    /// Activates a policy that releases containers based on their documents alone. A container can then be stopped only
    /// by a hold, an analyst's image verdict, or the freeze on releases that follows a recovery.
    pub(super) async fn activate_policy(&self, with_scans: bool) -> anyhow::Result<()> {
        let mut policy = Policy {
            selection: Some(SelectionPolicy::with_budget(0)),
            ..Policy::initial()
        };
        if with_scans {
            policy.image_review = Some(ImageReviewPolicy {
                share_ppm: 1_000_000,
                ..ImageReviewPolicy::default()
            });
            // The outcome must not depend on what the images show.
            policy
                .coefficients
                .retain(|coefficient| coefficient.modality != Modality::Radiography);
            policy.findings.retain(|rule| rule.code == FindingCode::NeutronAlarm);
            policy.required.truncate(1);
            policy.required[0].modality = Modality::Radiography;
        }
        let request = v1::ActivatePolicyRequest {
            context: Some(context("policy".to_owned())),
            policy: Some(portcullis_wire::policy::encode_policy(&policy)),
            reason: "drill".to_owned(),
        };
        self.call(&request).await.map(drop).context("activating the policy")
    }

    pub(super) async fn announce(&self, container: &str) -> anyhow::Result<()> {
        let goods = v1::GoodsItem {
            sequence: 1,
            commodity_code: "180400".to_owned(),
            description: "Cocoa butter".to_owned(),
            ..Default::default()
        };
        let consignee = v1::Party {
            role: v1::PartyRole::Consignee.into(),
            identity: Some(v1::party::Identity::Value(CONSIGNEE.to_owned())),
            ..Default::default()
        };
        let request = v1::AnnounceRequest {
            context: Some(context(format!("announce-{container}"))),
            announcement: Some(v1::Announcement {
                equipment_id: container.to_owned(),
                terminal: TERMINAL.to_owned(),
                manifest: Some(v1::Manifest {
                    goods: vec![goods],
                    parties: vec![consignee],
                    ..Default::default()
                }),
                ..Default::default()
            }),
        };
        let response = self
            .call(&request)
            .await
            .with_context(|| format!("announcing {container}"))?;
        self.record(container, false, response.applied);
        Ok(())
    }

    pub(super) async fn hold(&self, container: &str) -> anyhow::Result<()> {
        self.requested_holds.borrow_mut().insert(container.to_owned());
        let request = v1::PlaceHoldRequest {
            context: Some(context(format!("hold-{container}"))),
            equipment_id: container.to_owned(),
            reason: "drill".to_owned(),
            ..Default::default()
        };
        let response = self
            .call(&request)
            .await
            .with_context(|| format!("holding {container}"))?;
        self.record(container, true, response.applied);
        Ok(())
    }

    pub(super) async fn inspection(&self, container: &str) -> anyhow::Result<v1::Inspection> {
        let request = v1::GetInspectionRequest {
            target: Some(v1::get_inspection_request::Target::EquipmentId(container.to_owned())),
            ..Default::default()
        };
        let response = self
            .call(&request)
            .await
            .with_context(|| format!("reading {container}"))?;
        Ok(response.inspection.unwrap_or_default())
    }

    /// Returns whether the announced consignee name can be read back.
    pub(super) async fn has_consignee(&self, container: &str) -> anyhow::Result<bool> {
        let request = v1::GetPartiesRequest {
            inspection: self.inspection(container).await?.number,
            ..Default::default()
        };
        Ok(self
            .call(&request)
            .await?
            .parties
            .iter()
            .any(|party| party.name == CONSIGNEE))
    }

    fn record(&self, container: &str, is_hold: bool, applied: Option<v1::Applied>) {
        let entry = applied.and_then(|applied| applied.entry);
        self.writes.borrow_mut().push(AcknowledgedWrite {
            container: container.to_owned(),
            is_hold,
            entry,
            at: Instant::now(),
        });
    }

    /// Generates load until the future is dropped or a write fails.
    pub(super) async fn generate_load(&self, numbers: &ContainerNumbers) -> anyhow::Result<Infallible> {
        select_all((0..WRITERS).map(|_| Box::pin(self.run_writer(numbers))))
            .await
            .0
    }

    async fn run_writer(&self, numbers: &ContainerNumbers) -> anyhow::Result<Infallible> {
        loop {
            for turn in 0..HOLD_EVERY {
                let container = numbers.issue();
                self.announce(&container).await?;
                sleep(ANNOUNCE_INTERVAL).await;
                if turn == 0 {
                    self.hold(&container).await?;
                }
            }
        }
    }
}

fn context(request_id: String) -> v1::RequestContext {
    v1::RequestContext {
        source: "drill".to_owned(),
        request_id,
        principal: "drill".to_owned(),
    }
}
