//! Describes this node's configuration and the model files for the compliance report.

use portcullis_config::NodeConfig;
use portcullis_detectors::LearnedModel;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::version::Version;
use portcullis_reports::compliance::{Deployment, ModelCard};

/// Describes the deployment. Parses every model, so call it on a blocking thread.
pub(super) fn describe_deployment(config: &NodeConfig, ledger: &Ledger) -> Deployment {
    let models = ledger.models();
    Deployment {
        name: config.cluster.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        security: security_settings(config),
        recipients: data_recipients(config),
        models: models
            .filter_map(|(digest, model)| Some((*digest, model_card(model.bytes())?)))
            .collect(),
    }
}

fn security_settings(config: &NodeConfig) -> Vec<(String, String)> {
    let tls = match &config.tls {
        None => "off: callers are not authenticated, and roles do not apply",
        Some(tls) if tls.plain_on_loopback => "on, except for plain connections on loopback",
        Some(_) => "on",
    };
    let provider = config.login.provider.as_ref();
    let witnesses = Vec::from_iter(config.witnesses.iter().map(|section| section.name.as_str()));
    let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
    [
        ("TLS", tls.to_owned()),
        (
            "Identity provider",
            provider.map(|section| redact_url(&section.issuer)).unwrap_or_default(),
        ),
        ("Witnesses of the log", witnesses.join("; ")),
    ]
    .map(|(label, value)| (label.to_owned(), or_none(value)))
    .into()
}

fn data_recipients(config: &NodeConfig) -> Vec<(String, String)> {
    let archive = config
        .archive
        .iter()
        .map(|section| ("Archive", &section.url, "raw readings"));
    let servers = config
        .model_servers
        .iter()
        .map(|section| ("Model server", &section.url, "readings to rate"));
    let telemetry = config.telemetry.iter();
    let telemetry = telemetry.map(|section| {
        (
            "Telemetry collector",
            &section.collector,
            "metrics, traces and process logs",
        )
    });
    let witnesses = config
        .witnesses
        .iter()
        .map(|section| ("Witness", &section.url, "size and root of the log"));
    let all = archive.chain(servers).chain(telemetry).chain(witnesses);
    all.map(|(kind, url, data)| (format!("{kind} {}", redact_url(url)), data.to_owned()))
        .collect()
}

/// Strips the credentials, path and query from a URL, because they could contain a secret.
fn redact_url(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else {
        return url.to_owned();
    };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
}

fn model_card(bytes: &[u8]) -> Option<ModelCard> {
    let model = LearnedModel::read(bytes).ok()?;
    let (kind, inputs) = match &model {
        LearnedModel::Manifest(model) => (
            format!(
                "{} boosted decision trees that rate declared goods",
                model.parts().trees.len()
            ),
            model.feature_names().join("; "),
        ),
        LearnedModel::Image(model) => {
            let site = if model.site_parts().is_some() {
                ", commissioned on a site's own scans"
            } else {
                ""
            };
            (
                format!("rates X-ray images{site}"),
                "features of the X-ray image, and the declaration".to_owned(),
            )
        }
    };
    Some(ModelCard {
        kind,
        training_data: match &model {
            LearnedModel::Image(model) => model.training_description(),
            LearnedModel::Manifest(_) => model.name().to_owned(),
        },
        inputs,
        // Whether the model stores the range of its training data, so that it can detect out-of-range inputs.
        records_range: model.min_version() >= Version::V3,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn model_card_has_training_data_and_urls_are_redacted() {
        let shipped = model_card(include_bytes!("../../../../cluster-config/models/undeclared.model")).unwrap();
        assert!(shipped.training_data.contains("declarations from simulation") && !shipped.inputs.is_empty());
        assert!(model_card(b"no model").is_none());
        assert_eq!(redact_url("https://ana:secret@host:8/token?key=1"), "https://host:8");
    }
}
