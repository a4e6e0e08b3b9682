//! Ends a run by losing every node and restoring an earlier state. The instruction watchers keep their copies and tokens,
//! and must follow the freeze and its end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use portcullis_config::{Peer, PeerAddress};
use portcullis_consensus::{HistoryWriter, Member, Settings};
use portcullis_domain::id::{ClusterId, InspectionNo, NodeId, Timestamp};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::recovery_service_client::RecoveryServiceClient;
use tonic::Code;
use tonic::transport::Channel;

use crate::control::OPERATOR_HOST;
use crate::instruction_watchers::InstructionWatchers;
use crate::network;
use crate::world::World;

const RESTORED_CLUSTER: ClusterId = ClusterId([0x52; 16]);
const RESTORED_NODE: u64 = 99;
const RETRY_DELAY: Duration = Duration::from_millis(130);
const STAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a node's ledger, if it has a release for a freeze to suspend.
pub(crate) fn take_backup(world: &World) -> Option<Arc<Ledger>> {
    let view = world.slots.values().find_map(|slot| slot.machine.consensus())?.view();
    let has_release = view
        .ledger
        .inspections_from(InspectionNo(0))
        .any(|case| view.ledger.may_leave(case));
    has_release.then(|| Arc::clone(&view.ledger))
}

/// Restores `backup`, whose log is a prefix of `log`, and checks the watchers during and after the freeze.
pub(crate) fn check(
    world: &mut World,
    watchers: &InstructionWatchers,
    backup: &Ledger,
    log: &[Vec<u8>],
) -> anyhow::Result<()> {
    replace_cluster(world, backup, log)?;
    watchers.lock().committed.clear();
    watchers.sample(world);
    // Messages of the old cluster arrive or are lost while the new one starts.
    wait_for(world, |world| match world.is_marked_up(RESTORED_NODE) {
        true => Ok(()),
        false => Err("the restored node is not up".to_owned()),
    })?;
    watchers.lock().matched.clear();
    let releases = wait_for(world, |_| watchers.caught_up(backup.log().size() + 1))?;
    ensure!(releases == 0, "{releases} containers may leave during the freeze");

    let (connect, address) = (
        network::connector(OPERATOR_HOST, &world.meters),
        world.address(RESTORED_NODE),
    );
    let confirmation = world
        .operator
        .spawn(async move { end_freeze(connect(&address.to_string(), None)).await });
    wait_for(world, |_| {
        confirmation
            .take()
            .ok_or_else(|| "the recovery is not confirmed".to_owned())
    })??;
    let log_size = world.log_size();
    let releases = wait_for(world, |_| watchers.caught_up(log_size))?;
    watchers
        .lock()
        .counts
        .insert("release after a freeze".to_owned(), releases as u64);
    Ok(())
}

fn replace_cluster(world: &mut World, backup: &Ledger, log: &[Vec<u8>]) -> anyhow::Result<()> {
    for id in Vec::from_iter(world.slots.keys().copied()) {
        world.kill(id);
        world.slot(id).removed = true;
    }
    let (mut config, address) = (world.base_config.clone(), world.address(RESTORED_NODE));
    config.node.id = NodeId(RESTORED_NODE);
    config.cluster.id = Some(RESTORED_CLUSTER);
    config.cluster.bootstrap = false;
    config.cluster.peers = vec![Peer {
        id: config.node.id,
        address: PeerAddress::from(address),
    }];
    world.add_machine(RESTORED_NODE, config);
    let machine = world.slot(RESTORED_NODE).machine.clone();
    let mut settings = Settings::new(
        machine.config().node.data_dir,
        RESTORED_CLUSTER,
        RESTORED_NODE,
        Arc::new(|| Some(Timestamp::ZERO)),
    );
    settings.disk = Arc::new(machine.disk.process_handle());
    let mut writer = HistoryWriter::create(&settings)?;
    for leaf in log
        .get(..backup.log().size() as usize)
        .context("the log is shorter than the backup")?
    {
        writer.push(leaf.clone().into())?;
    }
    let members = BTreeMap::from([(RESTORED_NODE, Member::new(address.to_string()))]);
    Ok(writer.finish(&backup.clone_for_restore(), members)?)
}

/// Has two officers accept every loss.
async fn end_freeze(channel: Channel) -> anyhow::Result<()> {
    let mut client = RecoveryServiceClient::new(channel);
    for officer in ["ana", "ben"] {
        let request = pb::GetRecoveryRequest {
            with_entries: true,
            ..Default::default()
        };
        let entries = client.get_recovery(request).await?.into_inner().entries;
        let request = pb::ConfirmRecoveryRequest {
            context: Some(pb::RequestContext {
                source: "recovery".to_owned(),
                request_id: officer.to_owned(),
                principal: officer.to_owned(),
            }),
            reason: "checked".to_owned(),
            accepted: entries.iter().map(|entry| entry.number).collect(),
        };
        let response = loop {
            match client.confirm_recovery(request.clone()).await {
                // Some plans allow very few pending commands.
                Err(status) if status.code() == Code::ResourceExhausted => tokio::time::sleep(RETRY_DELAY).await,
                response => break response?.into_inner(),
            }
        };
        if !response.frozen {
            return Ok(());
        }
    }
    bail!("two confirmations did not end the freeze")
}

fn wait_for<T>(world: &mut World, mut probe: impl FnMut(&World) -> Result<T, String>) -> anyhow::Result<T> {
    let end = world.now() + STAGE_TIMEOUT;
    loop {
        world.step()?;
        let result = probe(world);
        if result.is_ok() || world.now() > end {
            let exit = world.slot(RESTORED_NODE).machine.exit_status();
            return result.map_err(|reason| anyhow!("{reason}; the node's exit: {exit:?}"));
        }
    }
}
