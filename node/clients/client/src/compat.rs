//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::path::Path;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{ClusterId, InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::message::FromDevice;
use portcullis_domain::reading::{ReadingContent, SignedReading};
use portcullis_identity::{FileError, NameRule};
use portcullis_proto::Call;
use portcullis_wire::device::Hello;
use portcullis_wire::status::LaneOwner;
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::device::{Attachment, LaneSender, ReadingSigner, SendPermit};
use crate::identity::Credentials;
use crate::nodes::{CallError, FailoverClient, TimeoutSplit};

#[doc(hidden)]
pub use crate::request_with_timeout as within;

#[doc(hidden)]
impl ReadingSigner {
    pub fn reading(
        &self,
        content: ReadingContent,
        captured_at: Timestamp,
        pass: Option<(InspectionNo, PassNo)>,
        equipment: Option<&EquipmentId>,
        sample: SampleNo,
    ) -> SignedReading {
        self.sign_next_reading(content, captured_at, pass, equipment, sample)
    }
}

#[doc(hidden)]
impl LaneSender {
    pub async fn say(&self, message: FromDevice) -> bool {
        self.send(message).await
    }
    pub async fn room(&self) -> Option<SendPermit<'_>> {
        self.reserve().await
    }
}

#[doc(hidden)]
impl SendPermit<'_> {
    pub fn say(self, message: FromDevice) {
        self.send(message)
    }
}

#[doc(hidden)]
impl Attachment {
    pub async fn open_at_home(
        seed_node: Channel,
        connect_owner: impl Fn(&LaneOwner) -> Channel,
        hello: Hello,
        capacity: usize,
    ) -> Result<Self, Status> {
        Self::open_at_owner(seed_node, connect_owner, hello, capacity).await
    }
    pub fn to_lane(&self) -> LaneSender {
        self.sender()
    }
}

#[doc(hidden)]
impl Credentials {
    pub fn read_with(path: &Path, rules: Vec<NameRule>) -> Result<Self, FileError> {
        Self::read_with_rules(path, rules)
    }
}

#[doc(hidden)]
impl FailoverClient {
    pub fn only(self, cluster: ClusterId) -> Self {
        self.pin_to_cluster(cluster)
    }
    pub fn request<M>(&self, message: M) -> Request<M> {
        self.stream_request(message)
    }
    pub async fn ask<R: Call>(&self, request: &R) -> Result<R::Answer, CallError> {
        self.call(request).await
    }
    pub async fn ask_with<R: Call>(&self, request: &R, attempt: TimeoutSplit) -> Result<R::Answer, CallError> {
        self.call_with_split(request, attempt).await
    }
}
