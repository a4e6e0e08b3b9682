//! Injects a drill's faults. Each node applies a fault to itself under a lease, and reverts it if the drill stops
//! renewing the lease.

use std::cell::{Cell, RefCell, RefMut};
use std::time::Duration;

use futures::future::join_all;
use portcullis_config::{Does, DrillFile, On, PlannedFault};
use portcullis_proto::v1::{self, fault::Kind};
use portcullis_server::platform::faults::ANSWERED;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::Code;

use super::members::{Member, Members};
use super::ms;
use crate::output::remark;
use crate::simulated_port::{Scene, host_of};

/// A node reverts a fault this long after the last renewal.
const LEASE: Duration = Duration::from_secs(5);
const RENEW: Duration = Duration::from_millis(1500);
/// How long to retry on a node that has not yet applied the start of the drill.
const HEARS_WITHIN: Duration = Duration::from_secs(5);
const LOOK: Duration = Duration::from_millis(100);
/// A node counts as alive if its last heartbeat is more recent than this.
const HEARD_MS: u64 = 1_500;
const LEADS_WITHIN: Duration = Duration::from_secs(10);

/// The record of one attempted fault. Times are relative to the start of the drill.
#[derive(Debug, Clone)]
pub(super) struct Done {
    /// The target node, or `None` if the fault was skipped.
    pub(super) node: Option<u64>,
    pub(super) does: Does,
    /// When the fault took effect.
    pub(super) at: Duration,
    /// When a new leader was observed, if the target was the leader.
    pub(super) new_leader: Option<Duration>,
    /// When the node was observed back in service without the fault.
    pub(super) back: Option<Duration>,
    /// Whether the node kept running after its disk failed.
    pub(super) ignored: bool,
    /// Evidence that the fault had an effect, or the reason why there is none.
    pub(super) proof: Result<String, String>,
}

pub(super) struct Faults<'a> {
    pub(super) members: &'a Members,
    pub(super) scene: &'a Scene,
    pub(super) drill: u64,
    begun: Instant,
    /// How long to wait for nodes to recover before the next one is taken down.
    back_within: Duration,
    /// Held from taking a node down until it recovers, so that such faults never overlap.
    one_at_a_time: Mutex<()>,
    /// Set if a node did not confirm a fault. The fault may be active, so no more are injected.
    unsure: Cell<bool>,
    /// Updated incrementally, so that an aborted drill can still report its faults.
    done: RefCell<Vec<Done>>,
}

impl<'a> Faults<'a> {
    pub(super) fn new(
        members: &'a Members,
        scene: &'a Scene,
        drill: u64,
        begun: Instant,
        back_within: Duration,
    ) -> Self {
        Self {
            members,
            scene,
            drill,
            begun,
            back_within,
            one_at_a_time: Mutex::new(()),
            unsure: Cell::new(false),
            done: RefCell::default(),
        }
    }

    /// Injects all faults on schedule and returns the time at which the last one ended. A node whose process exited
    /// recovers later than that.
    ///
    /// `trigger_timeout` limits how long a fault waits for an event on the simulated lanes.
    pub(super) async fn carry_out(&self, drill: &DrillFile, screening: Duration) -> Instant {
        let each = drill.faults.iter().map(async |fault| {
            let over = self.planned(fault, screening).await;
            if fault.during.is_some() {
                self.scene.go_on();
            }
            over.unwrap_or_else(|why| {
                self.note(None, fault, why);
                Instant::now()
            })
        });
        join_all(each).await.into_iter().max().unwrap_or_else(Instant::now)
    }

    /// Returns the faults recorded so far.
    pub(super) fn done(&self) -> Vec<Done> {
        self.done.borrow().clone()
    }

    /// Returns whether the drill took `node` down and has not yet seen it recover.
    pub(super) fn hurts(&self, node: u64) -> bool {
        self.done
            .borrow()
            .iter()
            .any(|done| done.node == Some(node) && done.does.takes_away() && done.back.is_none())
    }

    async fn planned(&self, fault: &PlannedFault, screening: Duration) -> Result<Instant, &'static str> {
        sleep_until(self.begun + fault.after).await;
        if let Some(moment) = fault.during
            && timeout(screening, self.scene.hold(moment)).await != Ok(true)
        {
            return Err("its trigger never occurred");
        }
        let lane = match fault.on {
            On::LaneHost => timeout(screening, self.scene.lane()).await.ok().flatten(),
            _ => None,
        };
        let ids = || self.members.0.iter().map(|member| member.id);
        let away = match fault.does.takes_away() {
            true => Some(self.one_at_a_time.lock().await),
            false => None,
        };
        let turns = match fault.on {
            On::EachNode => ids().map(On::Node).collect(),
            on => vec![on],
        };
        let mut over = Instant::now();
        for on in turns {
            if away.is_some() && !self.all_back().await {
                return Err("the other nodes had not recovered, and losing another could have cost the quorum");
            }
            if self.unsure.get() {
                return Err("a node had not confirmed an earlier fault");
            }
            let status = self.led().await.ok_or("no node knew a leader")?;
            let meant = |id: u64| match on {
                On::Leader => status.leader == Some(id),
                On::Follower => ids().find(|id| Some(*id) != status.leader) == Some(id),
                On::LaneHost => lane.and_then(|lane| host_of(lane.0, &status)) == Some(id),
                On::Node(node) => node == id,
                On::EveryNode | On::EachNode => true,
            };
            over = Instant::now() + fault.lasts;
            let nodes = self.members.0.iter().filter(|member| meant(member.id));
            if join_all(nodes.map(|member| self.one(fault, member, &status)))
                .await
                .is_empty()
            {
                return Err("no such node existed");
            }
        }
        Ok(over)
    }

    /// Records a fault that has had no effect yet, and returns the record's index.
    fn note(&self, node: Option<u64>, fault: &PlannedFault, why: &str) -> usize {
        let mut done = self.done.borrow_mut();
        done.push(Done {
            node,
            does: fault.does,
            at: self.begun.elapsed(),
            new_leader: None,
            back: None,
            ignored: false,
            proof: Err(why.to_owned()),
        });
        done.len() - 1
    }

    /// Waits for a leader and returns the cluster status, or `None` on timeout.
    async fn led(&self) -> Option<v1::GetStatusResponse> {
        let led = async {
            loop {
                match self.members.status(|status| status.leader.is_some()).await {
                    Some(status) => return status,
                    None => sleep(LOOK).await,
                }
            }
        };
        timeout(LEADS_WITHIN, led).await.ok()
    }

    /// Waits until it is safe to take another node down: all nodes are up, send heartbeats, have caught up and have all
    /// personal data. Returns `false` on timeout.
    async fn all_back(&self) -> bool {
        let all = self.members.0.len();
        let back = async {
            let now = self.led().await.unwrap_or_default();
            let size = now.nodes.iter().map(|node| node.log_size).max().unwrap_or(0);
            let up = |status: &v1::GetStatusResponse| {
                let heard = |node: &&v1::Node| {
                    // The responding node receives no heartbeats from itself.
                    let lately = node.heartbeat_age_ms.is_some_and(|age| age < HEARD_MS);
                    node.up && node.log_size >= size && (lately || node.id == status.answering_node)
                };
                status.nodes.iter().filter(heard).count() >= all
            };
            while self.members.status(up).await.is_none() || self.members.personal_gap().await.is_some() {
                sleep(LOOK).await;
            }
        };
        timeout(self.back_within, back).await.is_ok()
    }

    /// Waits until `node` is up with a different boot ID than in `before`. Returns `false` on timeout.
    async fn started_again(&self, node: u64, before: &v1::GetStatusResponse) -> bool {
        let boot = |status: &v1::GetStatusResponse| {
            status
                .nodes
                .iter()
                .find(|one| one.id == node && one.up)
                .map(|one| one.boot)
        };
        let again = |status: &v1::GetStatusResponse| boot(status).is_some() && boot(status) != boot(before);
        let started = async {
            while self.members.status(again).await.is_none() {
                sleep(LOOK).await;
            }
        };
        timeout(self.back_within, started).await.is_ok()
    }

    async fn one(&self, fault: &PlannedFault, member: &Member, status: &v1::GetStatusResponse) {
        let node = member.id;
        let noted = self.note(Some(node), fault, "the drill was stopped meanwhile");
        let done = || RefMut::map(self.done.borrow_mut(), |done| &mut done[noted]);
        remark(format!(
            "{:5.1} s  node-{node} {}",
            done().at.as_secs_f64(),
            words(fault.does)
        ));
        let (own, of_others) = harms(fault.does, node);
        let harmed = self.members.0.iter().filter_map(|one| {
            let kind = if one.id == node { own.clone() } else { of_others.clone() };
            Some(Lease::take(one, self.drill, kind?, fault))
        });
        let leases: Vec<Lease<'_>> = match join_all(harmed).await.into_iter().collect() {
            Ok(leases) => leases,
            Err(why) => {
                done().proof = Err(why);
                self.unsure.set(true);
                return;
            }
        };
        if matches!(fault.does, Does::End | Does::Stop | Does::Stall | Does::LoseStore) {
            sleep(ANSWERED).await;
        }
        done().at = self.begun.elapsed();
        if fault.during.is_some() {
            self.scene.go_on();
        }
        let lasting = async {
            let proof = if fault.does.ends_process() && self.started_again(node, status).await {
                Ok("the process was restarted".to_owned())
            } else {
                let touched: u64 = join_all(leases.into_iter().map(Lease::hold)).await.into_iter().sum();
                done().ignored = fault.does == Does::FailingDisk && touched > 0;
                match touched {
                    0 if fault.does.ends_process() => Err("the process was not restarted".to_owned()),
                    0 => Err("it had no effect".to_owned()),
                    1 => Ok("it took effect once".to_owned()),
                    times => Ok(format!("it took effect {times} times")),
                }
            };
            done().proof = proof;
            if !fault.does.takes_away() || self.all_back().await {
                done().back = Some(self.begun.elapsed());
            }
        };
        let succession = async {
            if status.leader == Some(node) && fault.on != On::EveryNode {
                let another = |status: &v1::GetStatusResponse| status.leader.is_some_and(|leader| leader != node);
                while self.members.status_without(Some(node), another).await.is_none() {
                    sleep(LOOK).await;
                }
                done().new_leader = Some(self.begun.elapsed());
            }
            std::future::pending().await
        };
        tokio::select! {
            () = lasting => {}
            () = succession => {}
        }
    }
}

/// A fault that stays active on a node for as long as it is renewed.
struct Lease<'a> {
    member: &'a Member,
    request: v1::SetFaultRequest,
    until: Instant,
    /// `false` for a stall, because a stalled node cannot handle renewals.
    renewed: bool,
}

impl<'a> Lease<'a> {
    async fn take(member: &'a Member, drill: u64, kind: Kind, fault: &PlannedFault) -> Result<Self, String> {
        let lasts = match fault.does {
            Does::Stall => fault.lasts,
            does if does.ends_process() => LEASE,
            _ => fault.lasts.min(LEASE),
        };
        let mut request = v1::SetFaultRequest {
            drill,
            fault: Some(v1::Fault { kind: Some(kind) }),
            lasts_ms: ms(lasts) as u32,
            number: 0,
        };
        let asked = Instant::now();
        request.number = loop {
            match member.ask(&request).await {
                Ok(answer) => break answer.number,
                Err(status) if status.code() == Code::FailedPrecondition && asked.elapsed() < HEARS_WITHIN => {
                    sleep(LOOK).await
                }
                Err(status) => return Err(format!("node-{}: {}", member.id, status.message())),
            }
        };
        Ok(Self {
            member,
            request,
            until: Instant::now() + fault.lasts,
            renewed: fault.does != Does::Stall,
        })
    }

    /// Renews the lease until the fault is due to end. Returns the last observed count of operations that the fault
    /// affected, because a node loses the count when it exits.
    async fn hold(mut self) -> u64 {
        let mut touched = 0;
        loop {
            sleep_until(match self.renewed {
                true => self.until.min(Instant::now() + RENEW),
                false => self.until + ANSWERED,
            })
            .await;
            let left = ms(self.until.saturating_duration_since(Instant::now()).min(LEASE));
            if left > 0 {
                self.request.lasts_ms = left as u32;
                let _ = self.member.ask(&self.request).await;
            }
            let faults = self.member.drill().await.map(|known| known.faults).unwrap_or_default();
            let this = faults
                .iter()
                .find(|fault| (fault.number, fault.drill) == (self.request.number, self.request.drill));
            touched = this.map_or(touched, |fault| fault.touched);
            if left == 0 {
                return touched;
            }
        }
    }
}

/// Returns the fault to set on the target node, and the fault to set on each of its peers.
fn harms(does: Does, node: u64) -> (Option<Kind>, Option<Kind>) {
    let (all, it) = (v1::CutOff::default(), v1::CutOff { from: vec![node] });
    let own = match does {
        Does::Deaf => return (None, Some(Kind::CutOff(it))),
        Does::CutOff => return (Some(Kind::CutOff(all)), Some(Kind::CutOff(it))),
        Does::CertificateOver => return (Some(Kind::CertificateOver(all)), Some(Kind::CertificateOver(it))),
        Does::Mute => Kind::CutOff(all),
        Does::End => Kind::End(true),
        Does::Stop => Kind::Stop(true),
        Does::Stall => Kind::Stall(true),
        Does::SlowLink(by) => Kind::SlowLinkMs(by),
        Does::SlowDisk(by) => Kind::SlowDiskMs(by),
        Does::FullDisk => Kind::FullDisk(true),
        Does::FailingDisk => Kind::FailingDisk(true),
        Does::LoseStore => Kind::LoseStore(true),
        Does::ClockOff(by) => Kind::ClockOffMs(by.into()),
    };
    (Some(own), None)
}

/// Describes a fault, as a phrase that follows the node's name.
pub(crate) fn words(does: Does) -> String {
    match does {
        Does::End => "ends".to_owned(),
        Does::Stop => "shuts down cleanly".to_owned(),
        Does::FailingDisk => "has a disk that fails".to_owned(),
        Does::LoseStore => "loses its personal data store".to_owned(),
        Does::CertificateOver => "has an expired certificate".to_owned(),
        Does::Stall => "stands still".to_owned(),
        Does::CutOff => "is cut off from the others".to_owned(),
        Does::Mute => "reaches no other node".to_owned(),
        Does::Deaf => "is reached by no other node".to_owned(),
        Does::SlowLink(by) => format!("reaches the others {by} ms later"),
        Does::SlowDisk(by) => format!("has a disk that takes {by} ms longer"),
        Does::FullDisk => "has a full disk".to_owned(),
        Does::ClockOff(by) if by > 0 => format!("has a clock that is {by} ms ahead"),
        Does::ClockOff(by) => format!("has a clock that is {} ms behind", by.unsigned_abs()),
    }
}
