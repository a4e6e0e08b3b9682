//! Describes this node's configuration and the model files for the compliance report.

use portcullis_config::NodeConfig;
use portcullis_detectors::LearnedModel;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_ledger::Ledger;
use portcullis_reports::compliance::{Deployment, ModelCard};

/// Describes the deployment. Parses every model, so call it on a blocking thread.
pub(super) fn describe_deployment(config: &NodeConfig, ledger: &Ledger) -> Deployment {
    let models = ledger.models();
    Deployment {
        name: config.cluster.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        typed_security: security_settings(config),
        typed_recipients: data_recipients(config),
        models: models
            .filter_map(|(digest, model)| Some((*digest, model_card(model.bytes())?)))
            .collect(),
        ..Deployment::default()
    }
}

fn security_settings(config: &NodeConfig) -> Vec<(Detail, Detail)> {
    let tls = match &config.tls {
        None => detail!("report-value-tls-off"),
        Some(tls) if tls.plain_on_loopback => detail!("report-value-tls-except-loopback"),
        Some(_) => detail!("report-value-on"),
    };
    let provider = config.login.provider.as_ref();
    let witnesses = Vec::from_iter(config.witnesses.iter().map(|section| section.name.as_str()));
    let issuer = provider.map(|section| redact_url(&section.issuer)).unwrap_or_default();
    let or_none = |text: String| match text.is_empty() {
        true => detail!("report-value-none"),
        false => Detail::verbatim(text),
    };
    vec![
        (Detail::verbatim("TLS"), tls),
        (detail!("report-identity-provider"), or_none(issuer)),
        (detail!("report-witnesses-of-the-log"), or_none(witnesses.join("; "))),
    ]
}

fn data_recipients(config: &NodeConfig) -> Vec<(Detail, Detail)> {
    let archive = config.archive.iter().map(|section| {
        let name = detail!("report-recipient-archive", url = redact_url(&section.url));
        (name, detail!("report-value-raw-readings"))
    });
    let servers = config.model_servers.iter().map(|section| {
        let name = detail!("report-recipient-model-server", url = redact_url(&section.url));
        (name, detail!("report-value-readings-to-rate"))
    });
    let telemetry = config.telemetry.iter();
    let telemetry = telemetry.map(|section| {
        let name = detail!("report-recipient-telemetry", url = redact_url(&section.collector));
        (name, detail!("report-value-metrics-traces-and-process-logs"))
    });
    let witnesses = config.witnesses.iter().map(|section| {
        let name = detail!("report-recipient-witness", url = redact_url(&section.url));
        (name, detail!("report-value-size-and-root-of-the-log"))
    });
    archive.chain(servers).chain(telemetry).chain(witnesses).collect()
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
    let (kind, inputs, inputs_facts) = match &model {
        LearnedModel::Manifest(model) => (
            detail!("report-model-trees", trees = model.parts().trees.len()),
            model.feature_names().join("; "),
            None,
        ),
        LearnedModel::Image(model) => {
            let commissioned = model.site_parts().map(|_| detail!("report-model-commissioned"));
            let inputs = detail!("report-value-image-model-inputs");
            (
                detail!("report-model-images", commissioned),
                String::new(),
                Some(inputs),
            )
        }
    };
    Some(ModelCard {
        kind: String::new(),
        kind_facts: Some(kind),
        training_data: match &model {
            LearnedModel::Image(model) => model.training_description(),
            LearnedModel::Manifest(_) => model.name().to_owned(),
        },
        inputs,
        inputs_facts,
        // Whether the model stores the range of its training data, so that it can detect out-of-range inputs.
        records_range: model.describes_training_data(),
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
