//! Runs external algorithms on the readings of a pass.

use futures::future::join_all;
use portcullis_detectors::algorithm::{Algorithm, Failure, Input};
use portcullis_domain::evidence::Evidence;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ReadingContent;

use crate::block_in_place::block_in_place;
use crate::services::AlgorithmClient;

/// One sensor's readings and the external algorithms that score them.
#[derive(Debug)]
pub struct AlgorithmInput {
    /// The algorithms that take this sensor as input.
    pub algorithms: Vec<Algorithm>,
    /// The evidence from the sensor's built-in interpreter.
    pub sensor: Evidence,
    /// The sensor's readings.
    pub contents: Vec<ReadingContent>,
}

/// Runs every algorithm on its sensor's readings, and returns one piece of evidence per algorithm, even for an
/// algorithm that failed. The algorithms run concurrently, so the longest timeout bounds the total time.
pub async fn run_external_algorithms(
    servers: &dyn AlgorithmClient,
    manifest: &Manifest,
    sensors: Vec<AlgorithmInput>,
) -> Vec<Evidence> {
    let evaluate_sensor = |readings: AlgorithmInput| async move {
        let AlgorithmInput {
            algorithms,
            sensor,
            contents,
        } = readings;
        let input = block_in_place(|| Input::from_readings(&contents, sensor.modality, manifest));
        drop(contents);
        join_all(
            algorithms
                .iter()
                .map(|algorithm| run_algorithm(servers, algorithm, &sensor, &input)),
        )
        .await
    };
    join_all(sensors.into_iter().map(evaluate_sensor)).await.concat()
}

async fn run_algorithm(
    servers: &dyn AlgorithmClient,
    algorithm: &Algorithm,
    sensor: &Evidence,
    input: &Result<Input, Failure>,
) -> Evidence {
    let result = match input {
        Ok(input) => servers
            .score(&algorithm.model, input)
            .await
            .map(|output| (input, output)),
        Err(failure) => Err(failure.clone()),
    };
    algorithm.evidence(sensor, result)
}
