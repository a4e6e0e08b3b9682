//! Validates the sections and assembles the configuration. Problems are reported in the order of the calls here.

use crate::error::Problem;
use crate::node_config::NodeConfig;
use crate::origin::Setting;
use crate::schema::login::LoginSection;
use crate::schema::{
    access, archive, clock, cluster, goods, lanes, liveness, log, model_servers, node, partners, raft, shifts, tls,
    witnesses,
};
use crate::shape::ConfigShape;
use crate::validator::Validator;

/// Validates the deserialized file and converts it to a configuration. `settings` provides the origin of each value.
pub(crate) fn validate(raw: ConfigShape, settings: &[Setting]) -> Result<NodeConfig, Vec<Problem>> {
    let mut validator = Validator::new(settings);
    let tls = tls::validate(&mut validator, &raw.tls);
    let node = node::validate(&mut validator, &raw.node, tls.is_some());
    let cluster = cluster::validate(&mut validator, &raw.cluster, &raw.node, node.as_ref(), tls.is_some());
    let raft = raft::validate(&mut validator, &raw.raft);
    let liveness = liveness::validate(&mut validator, &raw.liveness, &raw.raft);
    let clock = clock::validate(&mut validator, &raw.clock);
    let lanes = lanes::validate(&mut validator, &raw.lanes, &raw.cluster, &raw.node);
    let log = log::validate(&mut validator, &raw.log);
    let archive = archive::validate(&mut validator, &raw.archive);
    let administrator = access::validate(&mut validator, raw.access, tls.is_some());
    let telemetry = raw.telemetry.check().unwrap_or_else(|(key, reason)| {
        validator.reject(key, reason);
        None
    });
    let login = raw.login.check().unwrap_or_else(|(key, reason)| {
        validator.reject(key, reason);
        LoginSection::default()
    });
    let webhooks = raw.webhooks.check(|reason| validator.reject("webhooks.allow", reason));
    let witnesses = witnesses::check(&raw.witnesses).unwrap_or_else(|(key, reason)| {
        validator.reject(&key, reason);
        Vec::new()
    });
    let model_servers = model_servers::check(&raw.model_servers).unwrap_or_else(|(key, reason)| {
        validator.reject(&key, reason);
        Vec::new()
    });
    goods::validate(&mut validator, &raw.goods);
    shifts::validate(&mut validator, &raw.shifts);
    if let Err((key, reason)) = partners::check(&raw.partners) {
        validator.reject(&key, reason);
    }
    if let Err((key, reason)) = raw.costs.check() {
        validator.reject(&key, reason);
    }
    match (cluster, node) {
        (Some(cluster), Some(node)) if validator.problems.is_empty() => Ok(NodeConfig {
            cluster,
            node,
            raft,
            liveness,
            limits: raw.limits.to_section(),
            clock,
            time_zone: raw.clock.time_zone.clone(),
            log,
            telemetry,
            tls,
            administrator,
            login,
            archive,
            costs: raw.costs,
            webhooks,
            model_servers,
            witnesses,
            partners: raw.partners,
            lists: raw.lists,
            shifts: raw.shifts,
            visits: raw.visits,
            goods: raw.goods,
            lanes,
        }),
        _ => Err(validator.problems),
    }
}
