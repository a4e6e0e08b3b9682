//! A device of a lane, as its vendor would write it: it attaches, answers pings, and numbers and signs its readings.
//!
//! Which barrier orders the device at a barrier obeys is `portcullis_domain::barrier`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::reading::{Reading, ReadingContent, ReadingHeader, SignedReading};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_wire::device::{DeviceFrame, Hello, LaneFrame, decode_lane_message, encode_device_message};
use portcullis_wire::reading::{READING_BODY_MAX, encode_reading};
use portcullis_wire::status::LaneHome;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

/// A node pings several times a second; one that is silent for longer is given up.
const SILENCE: Duration = Duration::from_millis(2500);

/// Signs a reading as its device.
pub fn sign(key: &SigningKey, reading: &Reading) -> SignedReading {
    let mut signed = SignedReading {
        body: encode_reading(reading),
        signature: Vec::new(),
    };
    signed.signature = key.sign(&signed.digest().0).to_bytes().to_vec();
    signed
}

/// What makes readings a device's own: its id, this start of it, its key, and the number of the last one.
#[derive(Debug)]
pub struct Author {
    id: DeviceId,
    boot: u64,
    key: SigningKey,
    sequence: AtomicU64,
}

impl Author {
    /// A device that has just started; `boot` grows with each start.
    pub fn new(id: DeviceId, boot: u64, key: SigningKey) -> Self {
        Self {
            id,
            boot,
            key,
            sequence: AtomicU64::new(0),
        }
    }

    /// The device.
    pub fn id(&self) -> &DeviceId {
        &self.id
    }

    /// This start of the device.
    pub fn boot(&self) -> u64 {
        self.boot
    }

    /// Its public key.
    pub fn public_key(&self) -> [u8; 32] {
        self.key.verifying_key().to_bytes()
    }

    /// The next reading. What is measured between passes belongs to none, and may name a container or none.
    pub fn reading(
        &self,
        content: ReadingContent,
        captured_at: Timestamp,
        pass: Option<(InspectionNo, PassNo)>,
        equipment: Option<&EquipmentId>,
        sample: SampleNo,
    ) -> SignedReading {
        let (inspection, pass) = pass.unzip();
        let mut reading = Reading {
            header: ReadingHeader {
                device: self.id.clone(),
                boot: self.boot,
                sequence: self.sequence.fetch_add(1, Ordering::Relaxed) + 1,
                captured_at,
                inspection,
                pass,
                equipment: equipment.cloned(),
                sample,
            },
            content,
        };
        let signed = sign(&self.key, &reading);
        if signed.body.len() <= READING_BODY_MAX {
            return signed;
        }
        // The sums of the channels are in the counts: what is lost is the resolution, not the reading.
        if let ReadingContent::Radiation(sample) = &mut reading.content {
            sample
                .detectors
                .iter_mut()
                .for_each(|detector| detector.spectrum = None);
        }
        sign(&self.key, &reading)
    }
}

/// The way from a device to its lane, while it is attached.
#[derive(Debug, Clone)]
pub struct ToLane(mpsc::Sender<pb::DeviceMessage>);

impl ToLane {
    /// Says something, once there is room. False: the attachment is over.
    pub async fn say(&self, message: FromDevice) -> bool {
        match self.room().await {
            Some(room) => room.say(message),
            None => return false,
        }
        true
    }

    /// Room for one message, for whoever makes it only then; none if the attachment is over.
    pub async fn room(&self) -> Option<Room<'_>> {
        self.0.reserve().await.ok().map(Room)
    }
}

impl From<mpsc::Sender<pb::DeviceMessage>> for ToLane {
    fn from(messages: mpsc::Sender<pb::DeviceMessage>) -> Self {
        Self(messages)
    }
}

/// Room for one message to the lane.
#[derive(Debug)]
pub struct Room<'a>(mpsc::Permit<'a, pb::DeviceMessage>);

impl Room<'_> {
    /// Fills it.
    pub fn say(self, message: FromDevice) {
        self.0.send(encode_device_message(&DeviceFrame::Message(message)));
    }
}

/// A device's open stream to its lane.
#[derive(Debug)]
pub struct Attachment {
    to_lane: ToLane,
    from_lane: Streaming<pb::LaneMessage>,
    heard: Instant,
    /// The nonce of a ping that waits for its answer.
    pinged: Option<u64>,
}

/// Why an attachment is over.
#[derive(Debug, Clone)]
pub enum Detached {
    /// The lane gave the device up, for this reason.
    ByLane(DeviceReason),
    /// The stream broke, or its node fell silent.
    Lost(Status),
}

impl Attachment {
    /// Attaches through a node, which has so long to answer. So many messages, at least one, may wait for the socket. The status
    /// is the node's refusal, or that it did not answer.
    pub async fn open(node: Channel, hello: Hello, waiting: usize, within: Duration) -> Result<Self, Status> {
        let (to_lane, messages) = mpsc::channel(waiting);
        // There is room: nothing was sent yet.
        let _ = to_lane.try_send(encode_device_message(&DeviceFrame::Hello(hello)));
        let mut client = LaneServiceClient::new(node);
        // A deadline on the wire would end the stream itself; what is limited is the wait for it.
        match timeout(within, client.attach(ReceiverStream::new(messages))).await {
            Ok(answer) => Ok(Self {
                to_lane: ToLane(to_lane),
                from_lane: answer?.into_inner(),
                heard: Instant::now(),
                pinged: None,
            }),
            Err(_) => Err(Status::deadline_exceeded(
                "timed out waiting for the node to accept the device",
            )),
        }
    }

    /// Attaches where the lane runs, so that the loss of any other node does not concern the device; through `asked` if that
    /// node cannot be reached from here. `reach` gives the connection to the node that runs the lane.
    pub async fn open_at_home(
        asked: Channel,
        reach: impl Fn(&LaneHome) -> Channel,
        hello: Hello,
        waiting: usize,
    ) -> Result<Self, Status> {
        let open = |node, home_only| {
            let hello = Hello {
                home_only,
                ..hello.clone()
            };
            Self::open(node, hello, waiting, SILENCE)
        };
        let mut missed = None;
        loop {
            let refused = match open(asked.clone(), true).await {
                Ok(attached) => return Ok(attached),
                Err(refused) => refused,
            };
            let home = LaneHome::from_status(&refused).ok_or(refused)?;
            // Named again, the lane has not moved: it cannot be reached from here.
            if missed.as_ref() == Some(&home) {
                return open(asked, false).await;
            }
            if let Ok(attached) = open(reach(&home), true).await {
                return Ok(attached);
            }
            missed = Some(home);
        }
    }

    /// The way to the lane, for whoever measures beside whoever listens.
    pub fn to_lane(&self) -> ToLane {
        self.to_lane.clone()
    }

    /// The lane's next message. Pings are answered here, so that a device has to ask again and again. Nothing is lost when the
    /// wait is given up.
    pub async fn next(&mut self) -> Result<ToDevice, Detached> {
        loop {
            if let Some(nonce) = self.pinged {
                let room = self.to_lane.0.reserve().await;
                let room = room.map_err(|_| Detached::Lost(Status::unavailable("the stream failed")))?;
                room.send(encode_device_message(&DeviceFrame::Pong(nonce)));
                self.pinged = None;
            }
            let message = match timeout_at(self.heard + SILENCE, self.from_lane.message()).await {
                Ok(Ok(Some(message))) => message,
                Ok(Ok(None)) => return Err(Detached::Lost(Status::unavailable("the stream ended"))),
                Ok(Err(status)) => return Err(Detached::Lost(status)),
                Err(_) => return Err(Detached::Lost(Status::deadline_exceeded("the node stopped responding"))),
            };
            self.heard = Instant::now();
            match decode_lane_message(message) {
                Ok(LaneFrame::Ping(nonce)) => self.pinged = Some(nonce),
                Ok(LaneFrame::Message(ToDevice::Detached { reason })) => return Err(Detached::ByLane(reason)),
                Ok(LaneFrame::Message(message)) => return Ok(message),
                // A later release may say more than this one knows.
                Err(invalid) => tracing::warn!(%invalid, "a message from the lane could not be decoded"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signature, VerifyingKey};
    use portcullis_domain::reading::{DetectorCounts, RadiationKind, RadiationSample, Spectrum};
    use portcullis_wire::reading::decode_reading;

    use super::*;

    fn author() -> Author {
        Author::new(DeviceId::new("rpm-1").unwrap(), 5, SigningKey::from_bytes(&[7; 32]))
    }

    fn counts(channels: usize) -> ReadingContent {
        let spectrum = Spectrum {
            calibration_kev: Vec::new(),
            counts: vec![u32::MAX; channels],
        };
        ReadingContent::Radiation(RadiationSample {
            real_time_us: 250_000,
            detectors: vec![
                DetectorCounts {
                    name: "a".to_owned(),
                    kind: RadiationKind::Gamma,
                    live_time_us: 250_000,
                    counts: 9,
                    spectrum: Some(spectrum),
                    windows: Vec::new(),
                    description: Default::default(),
                };
                8
            ],
        })
    }

    #[test]
    fn readings_are_numbered_from_one_and_verify_under_the_devices_key() {
        let author = author();
        let key = VerifyingKey::from_bytes(&author.public_key()).unwrap();
        for sequence in 1..=3 {
            let pass = (InspectionNo(41), PassNo(2));
            let signed = author.reading(counts(4), Timestamp(9), Some(pass), None, SampleNo(1));
            let signature = Signature::from_slice(&signed.signature).unwrap();
            key.verify_strict(&signed.digest().0, &signature).unwrap();
            let header = decode_reading(&signed.body).unwrap().header;
            assert_eq!(
                (header.sequence, header.boot, header.inspection.zip(header.pass)),
                (sequence, 5, Some(pass))
            );
        }
    }

    #[test]
    fn a_reading_too_large_to_send_loses_its_spectra_and_keeps_its_counts() {
        let signed = author().reading(counts(65_536), Timestamp(9), None, None, SampleNo(1));
        assert!(signed.body.len() < READING_BODY_MAX);
        let ReadingContent::Radiation(sample) = decode_reading(&signed.body).unwrap().content else {
            panic!("it is radiation");
        };
        assert!(
            sample
                .detectors
                .iter()
                .all(|detector| detector.counts == 9 && detector.spectrum.is_none())
        );
    }
}
