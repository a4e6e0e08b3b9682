//! A test device that behaves like a vendor's driver: it attaches to a lane, responds to pings, and numbers and signs
//! its readings.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ed25519_dalek::{Signer as _, SigningKey};
use portcullis_client::device::{Attachment, LaneSender, ReadingSigner};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use portcullis_domain::lane::{DeviceKind, DeviceSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::reading::{ReadingContent, SignedReading};
use portcullis_simulator::{ReadingSource, Visit};
use portcullis_wire::device::Hello;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;

use super::{DEADLINE, eventually};

/// A device that is attached to a lane.
pub(crate) struct TestDevice {
    pub(crate) signer: Arc<ReadingSigner>,
    to_lane: LaneSender,
    inbox: mpsc::Receiver<ToDevice>,
}

/// Derives a device's signing key from its name.
fn signing_key(name: &str) -> SigningKey {
    SigningKey::from_bytes(&Digest::of(name.as_bytes()).0)
}

/// Signs `reading` with the key of the device `name`.
pub(crate) fn sign_as(name: &str, reading: &mut SignedReading) {
    reading.signature = signing_key(name).sign(&reading.digest().0).to_bytes().to_vec();
}

/// Returns a device's signing key in hex, the format of the CLI's key files.
pub(crate) fn signing_key_hex(name: &str) -> String {
    hex::encode(signing_key(name).to_bytes())
}

/// A device for a lane's definition.
pub(crate) fn device_spec(name: &str, kind: DeviceKind) -> DeviceSpec {
    DeviceSpec {
        id: DeviceId::new(name).unwrap(),
        kind,
        public_key: signing_key(name).verifying_key().to_bytes(),
    }
}

/// A sensor for a lane's definition, named by lane and modality.
pub(crate) fn sensor_spec(lane: u32, modality: Modality) -> DeviceSpec {
    device_spec(&format!("lane-{lane}-{modality}"), DeviceKind::Sensor(modality))
}

impl TestDevice {
    /// Makes one attempt to attach through a node, and returns the node's error if it refuses. `boot` is the device's
    /// boot number, which increases with each start of the device.
    pub(crate) async fn try_attach(channel: Channel, lane: u32, name: &str, boot: u64) -> Result<Self, Status> {
        Self::handshake(channel, lane, name, boot, false).await
    }

    /// Like `try_attach`, but fails unless that node hosts the lane.
    pub(crate) async fn try_attach_without_relay(
        channel: Channel,
        lane: u32,
        name: &str,
        boot: u64,
    ) -> Result<Self, Status> {
        Self::handshake(channel, lane, name, boot, true).await
    }

    async fn handshake(channel: Channel, lane: u32, name: &str, boot: u64, no_relay: bool) -> Result<Self, Status> {
        let signer = ReadingSigner::new(DeviceId::new(name).unwrap(), boot, signing_key(name));
        let hello = Hello {
            lane: LaneId(lane),
            device: signer.id().clone(),
            boot,
            home_only: no_relay,
            pass_reports: true,
        };
        let mut attachment = Attachment::open(channel, hello, 256, DEADLINE).await?;
        let to_lane = attachment.sender();
        let (sender, inbox) = mpsc::channel(256);
        // Poll in the background, so that pings get a response while the test is busy.
        tokio::spawn(async move {
            while let Ok(message) = attachment.next().await {
                let _ = sender.send(message).await;
            }
        });
        Ok(Self {
            signer: Arc::new(signer),
            to_lane,
            inbox,
        })
    }

    /// Attaches and waits for the `Welcome` message, retrying until the lane is placed on a node.
    pub(crate) async fn attach(channel: &Channel, lane: u32, name: &str, boot: u64) -> Self {
        eventually(&format!("{name} is attached"), async || {
            let mut device = Self::try_attach(channel.clone(), lane, name, boot)
                .await
                .map_err(|status| status.to_string())?;
            match timeout(Duration::from_secs(5), device.inbox.recv()).await {
                Ok(Some(ToDevice::Welcome { .. })) => Ok(device),
                other => Err(format!("{other:?}")),
            }
        })
        .await
    }

    /// Waits for the first message for which `pick` returns a value, discarding earlier messages.
    pub(crate) async fn expect_message<T>(
        &mut self,
        description: &str,
        mut pick: impl FnMut(ToDevice) -> Option<T>,
    ) -> T {
        let mut received = Vec::new();
        let found = timeout(DEADLINE, async {
            while let Some(message) = self.inbox.recv().await {
                received.push(format!("{message:?}"));
                if let Some(found) = pick(message) {
                    return Some(found);
                }
            }
            None
        });
        let found = found.await.ok().flatten();
        found.unwrap_or_else(|| {
            panic!(
                "{}: {description} did not arrive; received {received:?}",
                self.signer.id()
            )
        })
    }

    /// The messages that have arrived and were not read yet.
    pub(crate) fn drain_inbox(&mut self) -> impl Iterator<Item = ToDevice> {
        std::iter::from_fn(|| self.inbox.try_recv().ok())
    }

    /// Waits for the start of a pass.
    pub(crate) async fn wait_for_pass_start(&mut self) -> (InspectionNo, PassNo) {
        self.expect_message("start", |message| match message {
            ToDevice::Start { inspection, pass, .. } => Some((inspection, pass)),
            _ => None,
        })
        .await
    }

    /// Waits for a refusal and returns its sequence number and reason.
    pub(crate) async fn wait_for_refusal(&mut self) -> (u64, String) {
        self.expect_message("a refusal", |message| match message {
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            } => {
                assert!(!detail.is_empty());
                Some((sequence, reason.to_string()))
            }
            _ => None,
        })
        .await
    }

    pub(crate) async fn send(&self, message: FromDevice) {
        assert!(self.to_lane.send(message).await, "the stream is open");
    }

    /// Builds and signs a reading with the next sequence number.
    pub(crate) fn signed_reading(
        &mut self,
        content: ReadingContent,
        subject: Option<((InspectionNo, PassNo), &EquipmentId)>,
        sample: SampleNo,
    ) -> SignedReading {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let now = Timestamp(u64::try_from(since_1970.as_millis()).unwrap());
        let (pass, equipment) = subject.unzip();
        self.signer.sign_next_reading(content, now, pass, equipment, sample)
    }

    /// Waits for a pass to start, sends simulated readings for `modality`, and ends the pass.
    pub(crate) async fn measure(&mut self, modality: Modality, source: &ReadingSource, visit: &Visit) {
        let (inspection, pass) = self.wait_for_pass_start().await;
        self.measure_started_pass(inspection, pass, modality, source, visit)
            .await;
    }

    /// Like `measure`, for a pass that has already started.
    pub(crate) async fn measure_started_pass(
        &mut self,
        inspection: InspectionNo,
        pass: PassNo,
        modality: Modality,
        source: &ReadingSource,
        visit: &Visit,
    ) {
        for (sample, content) in source.readings(modality, visit) {
            if matches!(self.inbox.try_recv(), Ok(ToDevice::Stop { .. })) {
                break;
            }
            // Sample 0 is measured before the pass, so it is not attributed to a pass or a container.
            let subject = (sample != SampleNo(0)).then_some(((inspection, pass), &visit.equipment));
            let reading = self.signed_reading(content, subject, sample);
            self.send(FromDevice::Reading(reading)).await;
        }
        self.send(FromDevice::PassEnded { inspection, pass }).await;
    }
}
