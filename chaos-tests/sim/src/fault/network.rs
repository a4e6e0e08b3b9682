//! Network faults: partitions, latency, bandwidth limits and message loss.

use std::time::Duration;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

use super::{ActiveFault, Kind, random_follower, random_node, serving_nodes};
use crate::network::Meter;
use crate::world::{CLIENT_HOST, World, host_name};

/// A directed link: the sender's and the receiver's host name.
type Link = (String, String);

pub(super) fn begin(world: &mut World, kind: Kind, rng: &mut ChaCha8Rng, _: Duration) -> Option<Box<dyn ActiveFault>> {
    let nodes = serving_nodes(world);
    let others = |node: u64| nodes.iter().copied().filter(move |id| *id != node);
    let peer_links = |node: u64| -> Vec<Link> {
        others(node)
            .flat_map(|other| both_directions(&host_name(node), &host_name(other)))
            .collect()
    };
    let client_links = |ids: &[u64]| -> Vec<Link> {
        ids.iter()
            .flat_map(|id| both_directions(&host_name(*id), CLIENT_HOST))
            .collect()
    };
    let partition = |links: Vec<Link>, world: &mut World| Partition::begin(world, links, None);
    match kind {
        Kind::CutLeader => {
            let leader = world.leader()?;
            // Clients can still reach the isolated leader, which must reject their requests.
            partition(peer_links(leader), world)
        }
        Kind::CutFollower => {
            let follower = random_follower(world, rng)?;
            partition(peer_links(follower), world)
        }
        Kind::Split => {
            let mut shuffled_nodes = nodes.clone();
            shuffled_nodes.shuffle(rng);
            let (minority, majority) = shuffled_nodes.split_at(
                rng.random_range(1..=shuffled_nodes.len().max(2) / 2)
                    .min(shuffled_nodes.len()),
            );
            let links = minority.iter().flat_map(|node| {
                majority
                    .iter()
                    .flat_map(|other| both_directions(&host_name(*node), &host_name(*other)))
            });
            partition(links.collect(), world)
        }
        Kind::CutAll => partition(
            nodes
                .iter()
                .flat_map(|node| others(*node).map(|other| (host_name(*node), host_name(other))))
                .collect(),
            world,
        ),
        Kind::Ring => {
            // A ring of three is fully connected, so three nodes form a line whose ends cannot reach each other.
            let last = nodes.len().checked_sub(1)?;
            let are_disconnected =
                |a: usize, b: usize| a.abs_diff(b) > 1 && (nodes.len() == 3 || a.abs_diff(b) != last);
            let indices = 0..nodes.len();
            let links = indices.clone().flat_map(|a| indices.clone().map(move |b| (a, b)));
            let links = links
                .filter(|(a, b)| are_disconnected(*a, *b))
                .map(|(a, b)| (host_name(nodes[a]), host_name(nodes[b])));
            partition(links.collect(), world)
        }
        // A deaf node can send but not receive. A mute node can receive but not send.
        Kind::DeafLeader => {
            let leader = world.leader()?;
            partition(
                others(leader)
                    .map(|other| (host_name(other), host_name(leader)))
                    .collect(),
                world,
            )
        }
        Kind::MuteLeader => {
            let leader = world.leader()?;
            partition(
                others(leader)
                    .map(|other| (host_name(leader), host_name(other)))
                    .collect(),
                world,
            )
        }
        Kind::DeafFollower => {
            let follower = random_follower(world, rng)?;
            partition(
                others(follower)
                    .map(|other| (host_name(other), host_name(follower)))
                    .collect(),
                world,
            )
        }
        Kind::Flapping => {
            let node = random_node(world, rng)?;
            let interval = Duration::from_millis(rng.random_range(40..400));
            Partition::begin(world, peer_links(node), Some(interval))
        }
        Kind::ClientsCut => {
            let node = random_node(world, rng)?;
            partition(client_links(&[node]), world)
        }
        Kind::AllClientsCut => partition(client_links(&nodes), world),
        Kind::Held => {
            let node = random_node(world, rng)?;
            HeldMessages::begin(world, node)
        }
        Kind::SlowLinks => {
            let max_latency = Duration::from_millis(rng.random_range(50..200));
            let links = nodes
                .iter()
                .flat_map(|node| others(*node).map(|other| (host_name(*node), host_name(other))));
            SlowLinks::begin(world, links.collect(), max_latency)
        }
        Kind::SlowNode => {
            let node = random_node(world, rng)?;
            let max_latency = Duration::from_millis(rng.random_range(100..500));
            SlowLinks::begin(world, peer_links(node), max_latency)
        }
        Kind::LowBandwidth => {
            let links = peer_links(random_node(world, rng)?);
            let kbit_per_s: u64 = rng.random_range(250..=2000);
            for link in &links {
                world.meters.bandwidth.set_limit(link.clone(), kbit_per_s * 1000 / 8);
            }
            Some(Box::new(ThrottledLinks {
                links,
                kbit_per_s,
                throttled_bytes: 0,
            }))
        }
        Kind::Loss => LossyLinks::begin(world, rng),
        _ => None,
    }
}

fn both_directions(a: &str, b: &str) -> [Link; 2] {
    [(a.to_owned(), b.to_owned()), (b.to_owned(), a.to_owned())]
}

/// Drops all traffic on a set of links.
struct Partition {
    links: Vec<Link>,
    /// For a flapping partition, the toggle interval and the time of the next toggle.
    flap_schedule: Option<(Duration, Duration)>,
    broken: bool,
    break_count: u32,
    /// Each link's traffic counters at the time when losses were last counted.
    baseline: Vec<Meter>,
    lost_bytes: u64,
    refused_connections: u64,
}

impl Partition {
    fn begin(world: &mut World, links: Vec<Link>, flap_interval: Option<Duration>) -> Option<Box<dyn ActiveFault>> {
        if links.is_empty() {
            return None;
        }
        let mut partition = Self {
            baseline: Vec::new(),
            links,
            flap_schedule: flap_interval.map(|flap_interval| (flap_interval, flap_interval)),
            broken: false,
            break_count: 0,
            lost_bytes: 0,
            refused_connections: 0,
        };
        partition.set_broken(world, true);
        Some(Box::new(partition))
    }

    fn set_broken(&mut self, world: &mut World, broken: bool) {
        self.accumulate_losses(world);
        self.broken = broken;
        for (from, to) in &self.links {
            match broken {
                true => world.sim.partition_oneway(from.as_str(), to.as_str()),
                false => world.sim.repair_oneway(from.as_str(), to.as_str()),
            }
        }
        self.break_count += u32::from(broken);
        self.baseline = self.links.iter().map(|(from, to)| world.meters.get(from, to)).collect();
    }

    /// Accumulates the bytes lost and connections refused while the links are broken.
    fn accumulate_losses(&mut self, world: &World) {
        if !self.broken {
            return;
        }
        let before = std::mem::take(&mut self.baseline);
        for ((from, to), before) in self.links.iter().zip(before) {
            let now = world.meters.get(from, to);
            self.lost_bytes += (now.sent - before.sent).saturating_sub(now.received - before.received);
            self.refused_connections += now.refused - before.refused;
        }
        self.baseline = self.links.iter().map(|(from, to)| world.meters.get(from, to)).collect();
    }
}

impl ActiveFault for Partition {
    fn tick(&mut self, world: &mut World, elapsed: Duration) {
        if let Some((interval, next)) = self.flap_schedule
            && elapsed >= next
        {
            self.flap_schedule = Some((interval, elapsed + interval));
            self.set_broken(world, !self.broken);
        }
    }

    fn end(&mut self, world: &mut World) {
        self.flap_schedule = None;
        self.set_broken(world, false);
    }

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        self.accumulate_losses(world);
        let (lost, refused, breaks) = (self.lost_bytes, self.refused_connections, self.break_count);
        (lost + refused > 0).then(|| format!("{breaks} breaks, {lost} bytes lost, {refused} connections refused"))
    }
}

/// Holds back a node's messages until the fault ends.
struct HeldMessages {
    links: Vec<Link>,
    sent_at_start: u64,
    held_bytes: u64,
}

impl HeldMessages {
    fn begin(world: &mut World, node: u64) -> Option<Box<dyn ActiveFault>> {
        let others: Vec<u64> = serving_nodes(world).into_iter().filter(|id| *id != node).collect();
        let links: Vec<Link> = others
            .iter()
            .map(|other| (host_name(node), host_name(*other)))
            .collect();
        for (node, other) in &links {
            world.sim.hold(node.as_str(), other.as_str());
        }
        let sent_at_start = bytes_sent(world, &links);
        (!links.is_empty()).then(|| {
            let held: Box<dyn ActiveFault> = Box::new(Self {
                links,
                sent_at_start,
                held_bytes: 0,
            });
            held
        })
    }
}

fn bytes_sent(world: &World, links: &[Link]) -> u64 {
    let sent_on_link = |(from, to): &Link| world.meters.get(from, to).sent + world.meters.get(to, from).sent;
    links.iter().map(sent_on_link).sum()
}

fn bytes_received(world: &World, links: &[Link]) -> u64 {
    links.iter().map(|(from, to)| world.meters.get(from, to).received).sum()
}

impl ActiveFault for HeldMessages {
    fn end(&mut self, world: &mut World) {
        self.held_bytes = bytes_sent(world, &self.links) - self.sent_at_start;
        for (node, other) in &self.links {
            world.sim.release(node.as_str(), other.as_str());
        }
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.held_bytes > 0).then(|| format!("{} bytes were held back", self.held_bytes))
    }
}

/// Adds latency to a set of links.
struct SlowLinks {
    links: Vec<Link>,
    max_latency: Duration,
    received_at_start: u64,
}

impl SlowLinks {
    fn begin(world: &mut World, links: Vec<Link>, max_latency: Duration) -> Option<Box<dyn ActiveFault>> {
        for (from, to) in &links {
            world
                .sim
                .set_link_max_message_latency(from.as_str(), to.as_str(), max_latency);
        }
        let received_at_start = bytes_received(world, &links);
        Some(Box::new(Self {
            links,
            max_latency,
            received_at_start,
        }))
    }
}

impl ActiveFault for SlowLinks {
    fn end(&mut self, world: &mut World) {
        let normal_latency = world.latency;
        for (from, to) in &self.links {
            world
                .sim
                .set_link_max_message_latency(from.as_str(), to.as_str(), normal_latency);
        }
    }

    fn observed_effect(&mut self, world: &mut World) -> Option<String> {
        let delayed_bytes = bytes_received(world, &self.links) - self.received_at_start;
        (delayed_bytes > 0).then(|| format!("{delayed_bytes} bytes took up to {} ms", self.max_latency.as_millis()))
    }
}

/// Links with a bandwidth limit.
struct ThrottledLinks {
    links: Vec<Link>,
    kbit_per_s: u64,
    throttled_bytes: u64,
}

impl ActiveFault for ThrottledLinks {
    fn end(&mut self, world: &mut World) {
        self.throttled_bytes = self
            .links
            .iter()
            .map(|link| world.meters.bandwidth.remove_limit(link))
            .sum();
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.throttled_bytes > 0).then(|| {
            format!(
                "{} bytes were limited to {} kbit/s",
                self.throttled_bytes, self.kbit_per_s
            )
        })
    }
}

/// Links that lose messages.
struct LossyLinks {
    links: Vec<Link>,
    undelivered_at_start: u64,
    lost_bytes: u64,
}

impl LossyLinks {
    fn begin(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        let nodes = serving_nodes(world);
        let rate = rng.random_range(0.002..0.05);
        let mut links = Vec::new();
        for (index, node) in nodes.iter().enumerate() {
            for other in &nodes[index + 1..] {
                world.sim.set_link_fail_rate(host_name(*node), host_name(*other), rate);
                links.extend(both_directions(&host_name(*node), &host_name(*other)));
            }
        }
        let undelivered_at_start = undelivered_bytes(world, &links);
        (!links.is_empty()).then(|| {
            let loss: Box<dyn ActiveFault> = Box::new(Self {
                links,
                undelivered_at_start,
                lost_bytes: 0,
            });
            loss
        })
    }
}

/// Returns the number of bytes sent but not yet received.
fn undelivered_bytes(world: &World, links: &[Link]) -> u64 {
    let undelivered_on_link = |(from, to): &Link| {
        let meter = world.meters.get(from, to);
        meter.sent.saturating_sub(meter.received)
    };
    links.iter().map(undelivered_on_link).sum()
}

impl ActiveFault for LossyLinks {
    fn end(&mut self, world: &mut World) {
        self.lost_bytes = undelivered_bytes(world, &self.links).saturating_sub(self.undelivered_at_start);
        for (from, to) in &self.links {
            if from < to {
                world.sim.set_link_fail_rate(from.as_str(), to.as_str(), 0.0);
                // A lost message leaves the link broken until it is repaired.
                world.sim.repair(from.as_str(), to.as_str());
            }
        }
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.lost_bytes > 0).then(|| format!("{} bytes lost", self.lost_bytes))
    }
}
