//! Batched writes over the `Submit` stream, and read-after-write consistency.

use std::collections::BTreeMap;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::submission::Command;
use portcullis_proto::v1::submit_result::Result as Outcome;
use tonic::transport::Channel;

use crate::support::{Cluster, DEADLINE, announce_request, request_context};

/// Containers announced for this terminal are never scanned, so their state is stable.
const LANELESS_TERMINAL: &str = "T9";

fn submission(command: Command) -> pb::Submission {
    pb::Submission { command: Some(command) }
}

fn announce_submission(request_id: &str, equipment: &str) -> pb::Submission {
    submission(Command::Announce(announce_request(
        request_id,
        equipment,
        LANELESS_TERMINAL,
    )))
}

fn inspection_number(result: &pb::SubmitResult) -> u64 {
    match result.result.as_ref().unwrap() {
        Outcome::Announced(announced) => announced.inspection,
        other => panic!("{other:?}"),
    }
}

fn failure(result: &pb::SubmitResult) -> &pb::Failure {
    match result.result.as_ref().unwrap() {
        Outcome::Failure(failure) => failure,
        other => panic!("{other:?}"),
    }
}

/// Sends `batches` over one stream and returns the results by batch number. Panics on a duplicate response.
async fn submit_batches(
    mut client: InspectionServiceClient<Channel>,
    batches: impl IntoIterator<Item = pb::SubmitRequest, IntoIter: Send + 'static>,
) -> BTreeMap<u64, Vec<pb::SubmitResult>> {
    let stream = client.submit(tokio_stream::iter(batches)).await;
    let mut stream = stream.unwrap().into_inner();
    let mut results = BTreeMap::new();
    while let Some(response) = tokio::time::timeout(DEADLINE, stream.message()).await.unwrap().unwrap() {
        assert!(results.insert(response.batch, response.results).is_none());
    }
    results
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn each_batch_gets_a_response_and_writes_are_readable_on_every_node() {
    let cluster = Cluster::start(3, Vec::new()).await;
    let follower = cluster.follower().await;
    let mixed_submissions = [
        announce_submission("req-1", "MSKU1234565"),
        // Invalid: no command.
        pb::Submission { command: None },
        announce_submission("req-2", "CSQU3054383"),
        // A retry of the first request, which must return the same result.
        announce_submission("req-1", "MSKU1234565"),
        submission(Command::ReportDeparture(pb::ReportDepartureRequest {
            context: request_context("req-3"),
            equipment_id: "MSKU1234565".to_owned(),
        })),
    ];
    let batches = [
        pb::SubmitRequest {
            batch: 7,
            submissions: mixed_submissions.to_vec(),
        },
        pb::SubmitRequest {
            batch: 8,
            submissions: (0..200)
                .map(|n| announce_submission(&format!("many-{n}"), &format!("BULK{n:07}")))
                .collect(),
        },
        pb::SubmitRequest {
            batch: 9,
            submissions: Vec::new(),
        },
    ];
    let results = submit_batches(cluster.inspection_client(follower), batches).await;
    assert_eq!(results.keys().copied().collect::<Vec<_>>(), [7, 8, 9]);

    let mixed_results = &results[&7];
    let number = inspection_number(&mixed_results[0]);
    assert!(number > 0 && inspection_number(&mixed_results[2]) > 0 && inspection_number(&mixed_results[2]) != number);
    assert_eq!(mixed_results[3], mixed_results[0]);
    let missing_command = failure(&mixed_results[1]);
    assert_eq!(missing_command.code, tonic::Code::InvalidArgument as i32);
    assert!(
        missing_command.message.contains("submissions[1].command"),
        "{}",
        missing_command.message
    );
    let not_released = failure(&mixed_results[4]);
    assert_eq!(not_released.code, tonic::Code::FailedPrecondition as i32);
    assert!(!not_released.details.is_empty());

    let bulk_inspections: std::collections::BTreeSet<u64> = results[&8].iter().map(inspection_number).collect();
    assert_eq!(
        bulk_inspections.len(),
        200,
        "each container has an inspection of its own"
    );
    assert!(results[&9].is_empty());

    for id in cluster.ids() {
        for consistency in [pb::Consistency::Lease, pb::Consistency::Quorum] {
            let request = pb::GetInspectionRequest {
                target: Some(pb::get_inspection_request::Target::Inspection(number)),
                consistency: consistency.into(),
                view: pb::InspectionView::Basic.into(),
            };
            let found = cluster
                .inspection_client(id)
                .get_inspection(request)
                .await
                .unwrap()
                .into_inner();
            assert!(found.read_point.unwrap().linearizable);
            assert_eq!(found.inspection.unwrap().equipment_id, "MSKU1234565");
        }
    }
}

/// The server coalesces queued batches. Each batch must still get its own results, with failures at the right
/// positions.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn coalesced_batches_each_get_their_own_results() {
    const BATCHES: u64 = 150;
    let cluster = Cluster::start(1, Vec::new()).await;
    let equipment = |batch: u64| format!("PART{batch:07}");
    let batches = (0..BATCHES).map(move |batch| {
        let mut submissions = vec![announce_submission(&format!("part-{batch}"), &equipment(batch))];
        if batch % 5 == 0 {
            submissions.insert(0, pb::Submission { command: None });
        }
        if batch % 7 == 0 {
            submissions.clear();
        }
        pb::SubmitRequest { batch, submissions }
    });
    let results = submit_batches(cluster.inspection_client(1), batches).await;
    assert!(results.keys().copied().eq(0..BATCHES));
    for (batch, results) in results {
        if batch % 7 == 0 {
            assert!(results.is_empty());
            continue;
        }
        assert_eq!(results.len(), 1 + usize::from(batch % 5 == 0));
        if batch % 5 == 0 {
            assert!(failure(&results[0]).message.contains("submissions[0].command"));
        }
        let request = pb::GetInspectionRequest {
            target: Some(pb::get_inspection_request::Target::Inspection(inspection_number(
                results.last().unwrap(),
            ))),
            consistency: pb::Consistency::Lease.into(),
            view: pb::InspectionView::Basic.into(),
        };
        let found = cluster.inspection_client(1).get_inspection(request).await.unwrap();
        let found = found.into_inner().inspection.unwrap();
        assert_eq!(found.equipment_id, equipment(batch));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn oversized_batch_and_unknown_consistency_errors_name_the_field() {
    let cluster = Cluster::start(1, Vec::new()).await;
    let batch = pb::SubmitRequest {
        batch: 1,
        submissions: vec![pb::Submission { command: None }; 1025],
    };
    let mut responses = cluster
        .inspection_client(1)
        .submit(tokio_stream::once(batch))
        .await
        .unwrap()
        .into_inner();
    let refused = responses.message().await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    assert!(refused.message().contains("submissions"), "{refused}");

    let refused = cluster
        .log_client(1)
        .get_head(pb::GetHeadRequest { consistency: 9 })
        .await
        .unwrap_err();
    assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    assert!(refused.message().contains("consistency"), "{refused}");
}
