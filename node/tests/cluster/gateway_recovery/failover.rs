//! The EDI gateway moves to another member, which continues the outbox.

use rustix::process::Signal;

use super::*;
use crate::failover::{check_lease, signal};

/// The index of a node that keeps running.
const SURVIVOR: usize = 2;

impl Sites {
    fn start_member_gateway(&self, member: u64) -> Child {
        let settings = fs::read_to_string(self.0.path("partners.toml")).unwrap();
        let settings = settings.replace("state_dir = \"state\"", &format!("state_dir = \"state-{member}\""));
        fs::write(self.0.path(&format!("partners-{member}.toml")), settings).unwrap();
        self.start_gateway(
            GATEWAY,
            &format!("edi run --partners ./partners-{member}.toml --member {member}"),
        )
    }

    async fn wait_for_lease(&self, holder: u64, claimants: usize) {
        eventually(&format!("node-{holder} holds the lease"), async || {
            check_lease(&self.run_at(SURVIVOR, ANA, "cluster status").await, holder, claimants)
        })
        .await;
    }

    async fn place_hold(&self, container: &str) {
        let line = format!("hold place {container} --reason tip");
        self.wait_for_output(SURVIVOR, BEN, &line, "").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn members_continue_an_outbox_without_a_gap_or_a_repeat() {
    let mut sites = Sites::start("").await;
    fs::create_dir(sites.0.path("north-quay/outbox/.staging")).unwrap();
    let mut stranger = sites.start_member_gateway(9);
    sites.wait_for_log("node-9 is not a member").await;
    stranger.kill().await.unwrap();

    let mut first = sites.start_member_gateway(1);
    sites.wait_for_lease(1, 1).await;
    sites.deliver_and_await_release(&[HELD, ORDINARY]).await;
    let second = sites.start_member_gateway(2);
    sites.wait_for_lease(1, 2).await;
    let (held, ordinary) = (sites.status_codes(HELD), sites.status_codes(ORDINARY));

    // A hold and a document arrive while no gateway runs.
    first.kill().await.unwrap();
    sites.0.nodes[MAIN].kill().await.unwrap();
    sites.place_hold(HELD).await;
    sites.deliver_and_await_release(&[LATE_ORDINARY]).await;
    sites.wait_for_code(&[HELD], '7').await;

    // The service moves back to a stale state directory while its holder is paused. That holder then wakes up.
    sites.0.nodes[MAIN] = sites.0.spawn_node(1, true);
    let _first = sites.start_member_gateway(1);
    signal(&second, Signal::STOP);
    sites.wait_for_lease(1, 1).await;
    sites.place_hold(ORDINARY).await;
    sites.wait_for_code(&[ORDINARY], '7').await;
    signal(&second, Signal::CONT);
    sites.wait_for_lease(1, 2).await;
    sites.deliver_and_await_release(&[LATE_DEPARTED]).await;
    assert_eq!(sites.status_codes(HELD), format!("{held}7"));
    assert_eq!(sites.status_codes(ORDINARY), format!("{ordinary}7"));
    assert_eq!(sites.status_codes(LATE_ORDINARY).matches('4').count(), 1);
}
