//! Runs the external algorithms of a pass.

use futures::future::join_all;
use portcullis_detectors::algorithm::{Algorithm, Failure, Input};
use portcullis_domain::evidence::Evidence;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ReadingContent;

use crate::block_in_place::block_in_place;
use crate::ports::Algorithms;

/// The readings of one sensor, and the algorithms that wait for them.
#[derive(Debug)]
pub struct AlgorithmInput {
    /// Those that read this sensor.
    pub algorithms: Vec<Algorithm>,
    /// The sensor's own evidence.
    pub sensor: Evidence,
    /// Its readings.
    pub contents: Vec<ReadingContent>,
}

/// One piece of evidence for each algorithm and sensor, whether it succeeded or not. All run at once, so the longest timeout
/// bounds the time.
pub async fn evaluate(servers: &dyn Algorithms, manifest: &Manifest, sensors: Vec<AlgorithmInput>) -> Vec<Evidence> {
    let of_sensor = |readings: AlgorithmInput| async move {
        let AlgorithmInput {
            algorithms,
            sensor,
            contents,
        } = readings;
        let input = block_in_place(|| Input::of(&contents, sensor.modality, manifest));
        drop(contents);
        join_all(algorithms.iter().map(|one| run(servers, one, &sensor, &input))).await
    };
    join_all(sensors.into_iter().map(of_sensor)).await.concat()
}

async fn run(
    servers: &dyn Algorithms,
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
