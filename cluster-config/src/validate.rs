//! Validates the sections and assembles the configuration. Problems are reported in the order of the calls here.

use crate::error::Problem;
use crate::node_config::NodeConfig;
use crate::origin::Setting;
use crate::schema::login::LoginSection;
use crate::schema::{
    access, archive, clock, cluster, goods, lanes, liveness, log, model_servers, node, partners, raft, shifts, tls,
    witnesses,
};
use crate::shape::Shape;
use crate::validator::Validator;

/// Validates the deserialized file and converts it to a configuration. `settings` provides the origin of each value.
pub(crate) fn validate(shape: Shape, settings: &[Setting]) -> Result<NodeConfig, Vec<Problem>> {
    let mut validator = Validator::new(settings);
    let tls = tls::validate(&mut validator, &shape.tls);
    let node = node::validate(&mut validator, &shape.node, tls.is_some());
    let cluster = cluster::validate(
        &mut validator,
        &shape.cluster,
        &shape.node,
        node.as_ref(),
        tls.is_some(),
    );
    let raft = raft::validate(&mut validator, &shape.raft);
    let liveness = liveness::validate(&mut validator, &shape.liveness, &shape.raft);
    let clock = clock::validate(&mut validator, &shape.clock);
    let lanes = lanes::validate(&mut validator, &shape.lanes, &shape.cluster, &shape.node);
    let log = log::validate(&mut validator, &shape.log);
    let archive = archive::validate(&mut validator, &shape.archive);
    let administrator = access::validate(&mut validator, shape.access, tls.is_some());
    let telemetry = shape.telemetry.check().unwrap_or_else(|(key, reason)| {
        validator.reject(key, reason);
        None
    });
    let login = shape.login.check().unwrap_or_else(|(key, reason)| {
        validator.reject(key, reason);
        LoginSection::default()
    });
    let webhooks = shape
        .webhooks
        .check(|reason| validator.reject("webhooks.allow", reason));
    let witnesses = witnesses::check(&shape.witnesses).unwrap_or_else(|(key, reason)| {
        validator.reject(&key, reason);
        Vec::new()
    });
    let model_servers = model_servers::check(&shape.model_servers).unwrap_or_else(|(key, reason)| {
        validator.reject(&key, reason);
        Vec::new()
    });
    goods::validate(&mut validator, &shape.goods);
    shifts::validate(&mut validator, &shape.shifts);
    if let Err((key, reason)) = partners::check(&shape.partners) {
        validator.reject(&key, reason);
    }
    if let Err((key, reason)) = shape.costs.check() {
        validator.reject(&key, reason);
    }
    match (cluster, node) {
        (Some(cluster), Some(node)) if validator.problems.is_empty() => Ok(NodeConfig {
            cluster,
            node,
            raft,
            liveness,
            limits: shape.limits.to_section(),
            clock,
            time_zone: shape.clock.time_zone.clone(),
            log,
            telemetry,
            tls,
            administrator,
            login,
            archive,
            costs: shape.costs,
            webhooks,
            model_servers,
            witnesses,
            partners: shape.partners,
            shifts: shape.shifts,
            visits: shape.visits,
            goods: shape.goods,
            lanes,
        }),
        _ => Err(validator.problems),
    }
}
