//! The drill engine: injects faults into a running cluster, checks its invariants and gives a verdict.
//!
//! | file | purpose |
//! |---|---|
//! | `catalog` | built-in drills and drill files |
//! | `plan` | preconditions for starting a drill |
//! | `run` | one run, from its first log entry to its verdict |
//! | `stop` | stops a drill that another process is running |
//! | `members` | a separate connection to each node |
//! | `faults` | injects the faults of the plan |
//! | `lease` | keeps a fault active on one node |
//! | `lane_targets` | finds the lane and the device that a fault names |
//! | `device_fault`, `device_outage` | makes a device fail, and checks what becomes of its lane's work |
//! | `probe_writes` | continuous probe writes and reads |
//! | `lanes` | simulated containers |
//! | `gateway` | the faults of a simulated scanner's gateway |
//! | `failover` | checks that another member's scanner gateway takes over |
//! | `guards` | conditions that abort a drill |
//! | `readiness` | watches the readiness of the nodes |
//! | `lane_stalls` | measures how long the real lanes are stalled |
//! | `recovery` | checks that the cluster has recovered |
//! | `log` | checks the invariants against the decision log |
//! | `evaluate` | turns observations into checks and a verdict |
//! | `report`, `page`, `junit` | the report as JSON and text, HTML, and JUnit XML |
//! | `site_loss` | the loss of a whole site, on a dedicated cluster |

mod catalog;
mod device_fault;
mod device_outage;
mod evaluate;
mod failover;
mod faults;
mod gateway;
mod guards;
mod junit;
mod lane_stalls;
mod lane_targets;
mod lanes;
mod lease;
mod log;
mod members;
mod page;
mod plan;
mod probe_writes;
mod readiness;
mod recovery;
mod report;
mod run;
pub(crate) mod site_loss;
mod stop;

use std::time::Duration;

pub(crate) use catalog::{built_in, find};
pub(crate) use device_fault::real_duration;
pub(crate) use faults::describe_action;
pub(crate) use members::Members;
pub(crate) use plan::{Assessment, cannot_start_error};
pub(crate) use report::{Report, Summary};
pub(crate) use run::DrillRun;
pub(crate) use stop::{StopOutcome, stop};

fn to_millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
