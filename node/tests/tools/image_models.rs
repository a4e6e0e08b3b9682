//! Tests the part of an image model that analyses 8-bit scanner exports: training, and compatibility with older
//! policies.

use std::time::Duration;

use crate::support::{CommandOutput, portcullis};

const SHIPPED_MODEL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/models/images.model");
const SCAN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples/honest.png");
/// The image model that shipped with 0.3.0.
const OLD_MODEL_DIGEST: &str = "718bcff407c8ede8f67c106212ff1e169df4eb43b98436ad7915428837e2e7f2";

async fn run(arguments: &[&str]) -> CommandOutput {
    portcullis(arguments, Duration::from_secs(600)).await
}

#[tokio::test]
#[ignore = "slow: models"]
async fn screening_works_with_the_0_3_0_model_and_a_retrained_model() {
    let folder = tempfile::tempdir().unwrap();
    let [model, file] = ["new.model", "policy.toml"].map(|name| folder.path().join(name).display().to_string());
    let trained = run(&[
        "risk",
        "train-exports",
        "--base",
        SHIPPED_MODEL,
        "--scans",
        "10",
        "--to",
        &model,
    ])
    .await;
    let trained = trained.ok_json();
    assert!(
        trained["name"].as_str().unwrap().ends_with("; 10 simulated exports"),
        "{trained}"
    );

    let shipped = portcullis_config::all_detectors_policy().unwrap();
    let text = portcullis_config::policy_to_toml(&shipped).unwrap();
    for digest in [OLD_MODEL_DIGEST, trained["digest"].as_str().unwrap()] {
        std::fs::write(&file, text.replace(&shipped.image_model.unwrap().to_string(), digest)).unwrap();
        let screened = run(&["screen", "--policy", &file, "--image", SCAN]).await;
        assert!(screened.stdout.contains(&digest[..16]), "{screened:?}");
    }
}

#[tokio::test]
#[ignore = "slow: models"]
async fn train_exports_rejects_a_manifest_model() {
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("new.model");
    let base = SHIPPED_MODEL.replace("images.model", "narcotics.model");
    let refused = run(&["risk", "train-exports", "--base", &base, "--to", to.to_str().unwrap()]).await;
    assert!(
        refused.stderr.contains("it rates manifests") && !to.exists(),
        "{refused:?}"
    );
}
