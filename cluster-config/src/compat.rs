//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use url::Url;

use crate::{CostsSection, FaultAction, NodeConfig, Peer, PortClock, WebhooksSection};

#[doc(hidden)]
pub use crate::{
    AbortConditions as Guards, DetectorFault as Wrong, DrillInvariants as Holds, FaultAction as Does,
    FaultTarget as On, FaultTrigger as Moment, LoadedConfig as Loaded, NON_CONFIG_VARIABLES as OTHER_VARIABLES,
    SteadyState as Steady, WriteLoad as Load, load_lanes as lanes_of,
};

#[doc(hidden)]
impl PortClock {
    pub fn real_wait(&self, port_ms: u64) -> Duration {
        self.real_duration(port_ms)
    }
}

#[doc(hidden)]
impl FaultAction {
    pub fn takes_away(self) -> bool {
        self.makes_unavailable()
    }
}

#[doc(hidden)]
impl NodeConfig {
    pub fn others(&self) -> impl Iterator<Item = &Peer> {
        self.other_peers()
    }
}

#[doc(hidden)]
impl CostsSection {
    pub fn sensor_hours(&self) -> Vec<(Modality, f64)> {
        self.sensor_hourly_rates()
    }
}

#[doc(hidden)]
impl WebhooksSection {
    pub fn destination(&self, text: &str) -> Result<Url, String> {
        self.validate_destination(text)
    }
}
