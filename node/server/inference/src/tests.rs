//! Tests the client against a mock server on the loopback interface. `node/tests` tests it against the real model
//! server in `actors/network`.

use std::convert::Infallible;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use portcullis_detectors::algorithm::{Cause, Image, Input, Model, REGIONS_MAX, Scorer as _};
use portcullis_detectors::radiography::View;
use proptest::prelude::*;
use tokio::net::{TcpListener, TcpStream};
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::protocol::*;
use crate::{BlockingClient, Client, Settings, tensors};

fn model(name: &str) -> Model {
    format!("{name}:3").parse().unwrap()
}

fn image() -> Input {
    Input::Image(Image {
        columns: 3,
        rows: 2,
        energies_kev: vec![6_000],
        pitch_um: [5_000, 7_500],
        pixels: vec![0, 1, 2, 3, 30_000, 60_000],
        containers: Vec::new(),
        view: View::Side,
        front_at_left: true,
    })
}

fn declared(name: &str, datatype: &str, shape: &[i64]) -> TensorMetadata {
    TensorMetadata {
        name: name.to_owned(),
        datatype: datatype.to_owned(),
        shape: shape.to_vec(),
    }
}

fn response(outputs: &[(&str, &[i64], &[f32])]) -> ModelInferResponse {
    let tensor = |(name, shape, _): &(&str, &[i64], &[f32])| InferOutputTensor {
        name: (*name).to_owned(),
        datatype: "FP32".to_owned(),
        shape: shape.to_vec(),
        contents: None,
    };
    let raw = |(_, _, values): &(&str, &[i64], &[f32])| values.iter().flat_map(|value| value.to_le_bytes()).collect();
    ModelInferResponse {
        model_name: "net".to_owned(),
        model_version: "3".to_owned(),
        outputs: outputs.iter().map(tensor).collect(),
        raw_output_contents: outputs.iter().map(raw).collect(),
    }
}

/// Starts a mock server, and returns its address and a list of the tokens that it receives.
///
/// Model `net` scores 0.5, `stalls` never responds and `huge` sends an oversized response. Models named `mute...`
/// ignore the requested version and report none; their metadata lists the versions that follow each `+` in the name.
/// All other models are unknown.
async fn start_server() -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, tokens) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(Vec::new())));
    let seen = Arc::clone(&tokens);
    let service = service_fn(move |request: http::Request<tonic::body::Body>| {
        let token = request.headers().get("authorization");
        seen.lock()
            .unwrap()
            .extend(token.map(|value| value.to_str().unwrap().to_owned()));
        async move {
            Ok::<_, Infallible>(match request.uri().path() {
                MODEL_INFER => Grpc::new(ProstCodec::default()).unary(service_fn(infer), request).await,
                _ => {
                    Grpc::new(ProstCodec::default())
                        .unary(service_fn(metadata), request)
                        .await
                }
            })
        }
    });
    tokio::spawn(Server::builder().serve_with_incoming(service, TcpIncoming::from(listener)));
    (address.to_string(), tokens)
}

async fn metadata(request: Request<ModelRequest>) -> Result<Response<ModelMetadataResponse>, Status> {
    match request.get_ref().name.as_str() {
        "net" | "stalls" | "huge" => Ok(Response::new(ModelMetadataResponse::default())),
        name if name.starts_with("mute") => Ok(Response::new(ModelMetadataResponse {
            versions: name.split('+').skip(1).map(str::to_owned).collect(),
            inputs: Vec::new(),
        })),
        _ => Err(Status::not_found("no such model")),
    }
}

async fn infer(request: Request<ModelInferRequest>) -> Result<Response<ModelInferResponse>, Status> {
    let mut reply = response(&[("score", &[1], &[0.5])]);
    match request.get_ref().model_name.as_str() {
        "stalls" => std::future::pending().await,
        "huge" => reply.raw_output_contents.push(vec![0; 17 << 20].into()),
        name if name.starts_with("mute") => (reply.model_name, reply.model_version) = (name.to_owned(), String::new()),
        _ => {}
    }
    Ok(Response::new(reply))
}

/// Terminates TLS in front of a server, as an ingress does. Writes its certificate, and returns its URL.
async fn start_tls_proxy(backend: String, certificate: &Path) -> String {
    let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(certificate, issued.cert.pem()).unwrap();
    let key = rustls::pki_types::PrivatePkcs8KeyDer::from(issued.signing_key.serialize_der());
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config.with_single_cert(vec![issued.cert.der().clone()], key.into());
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(mut tls_stream) = acceptor.accept(stream).await {
                let mut backend_stream = TcpStream::connect(&backend).await.unwrap();
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut tls_stream, &mut backend_stream).await });
            }
        }
    });
    url
}

fn write_token(file: &Path, token: &str) {
    std::fs::write(file, token).unwrap();
    std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600)).unwrap();
}

fn long_timeout_settings(url: String) -> Settings {
    Settings {
        timeout: Duration::from_secs(60),
        ..Settings::new(url)
    }
}

#[test]
fn declared_inputs_are_sent_row_major_and_little_endian() {
    let request = |inputs: &[TensorMetadata]| tensors::build_request(&model("net"), inputs, &image());
    let all = request(&[]).unwrap();
    let names = Vec::from_iter(all.inputs.iter().map(|input| input.name.as_str()));
    assert_eq!(names, ["image", "pixel_mm", "energies_kev", "containers"]);
    assert_eq!(all.inputs[0], declared("image", "UINT16", &[1, 1, 2, 3]));
    assert_eq!(
        all.raw_input_contents[0][..],
        [0, 0, 1, 0, 2, 0, 3, 0, 0x30, 0x75, 0x60, 0xea]
    );

    let float = request(&[declared("image", "FP32", &[1, 1, -1, -1])]).unwrap();
    assert_eq!(float.inputs.len(), 1);
    assert_eq!(
        float.raw_input_contents[0][16..],
        [0.5_f32, 1.0].map(f32::to_le_bytes).concat()
    );

    let any_size_image = declared("image", "UINT16", &[-1; 4]);
    for (inputs, expected) in [
        (vec![declared("input0", "FP32", &[-1])], "no input `image`"),
        (
            vec![declared("image", "FP32", &[1, 3, 224, 224])],
            "but it is FP32 [1, 1, 2, 3]",
        ),
        (vec![declared("image", "UINT8", &[-1; 4])], "as UINT8"),
        (
            vec![any_size_image, declared("mask", "FP32", &[1])],
            "declares input `mask`",
        ),
    ] {
        let failure = request(&inputs).unwrap_err();
        assert!(
            failure.cause == Cause::BadInput && failure.detail.contains(expected),
            "{failure}"
        );
    }
    let readings_tensors = tensors(&Input::Readings(vec![b"ab".to_vec(), Vec::new()]));
    assert_eq!(
        (&readings_tensors[0].shape[..], &readings_tensors[0].data[..]),
        (&[1, 2][..], &b"\x02\0\0\0ab\0\0\0\0"[..])
    );
}

#[test]
fn regions_are_clipped_and_ranked_and_padding_is_dropped() {
    let mut rows = vec![[-1.0, 0.5, 9.0, 0.2, 7.0], [0.0; 5]];
    rows.extend([[1.0, 1.0, 1.0, 1.0, 2.0]; 20]);
    rows.reverse();
    let mut reply = response(&[("regions", &[1, 22, 5], rows.as_flattened()), ("score", &[], &[])]);
    reply.raw_output_contents.pop();
    reply.outputs[1].datatype = "FP64".to_owned();
    reply.outputs[1].contents = Some(InferTensorContents {
        fp64_contents: vec![-4.0],
        ..InferTensorContents::default()
    });
    let output = tensors::decode_output(&model("net"), &reply, &image()).unwrap();
    assert_eq!((output.score, output.regions.len()), (-4.0, REGIONS_MAX));
    assert_eq!((output.regions[0].bounds, output.regions[0].score), ([0, 0, 3, 1], 7.0));
}

#[test]
fn malformed_or_wrong_version_responses_are_rejected() {
    let good: (&str, &[i64], &[f32]) = ("score", &[1], &[0.5]);
    let changed = |change: fn(&mut ModelInferResponse)| {
        let mut reply = response(&[good]);
        change(&mut reply);
        reply
    };
    for (reply, expected) in [
        (response(&[]), "bad_output: the response has no output `score`"),
        (response(&[good, good]), "twice"),
        (response(&[("score", &[1], &[f32::NAN])]), "contains NaN"),
        (response(&[("score", &[1], &[f32::NEG_INFINITY])]), "contains -inf"),
        (response(&[("score", &[1], &[-1e20])]), "the limit is 1e9"),
        (response(&[("score", &[2], &[0.1, 0.9])]), "has 2 values"),
        (response(&[("score", &[-1], &[0.1])]), "does not match its shape"),
        (response(&[good, ("regions", &[5, 4], &[1.0; 20])]), "expected [N, 5]"),
        (response(&[good, ("regions", &[1, 5], &[50.0; 5])]), "outside the image"),
        (
            changed(|message| message.outputs[0].datatype = "INT32".into()),
            "is INT32",
        ),
        (changed(|message| message.model_version = "4".into()), "wrong_model"),
        (changed(|message| message.model_name = "other".into()), "wrong_model"),
    ] {
        let failure = tensors::decode_output(&model("net"), &reply, &image()).unwrap_err();
        assert!(failure.to_string().contains(expected), "{failure}");
    }
}

proptest! {
    #[test]
    fn accepted_output_is_finite_and_inside_the_image(
        values in prop::collection::vec(prop_oneof![8 => -2.0_f32..4.0, 1 => any::<u32>().prop_map(f32::from_bits)], 0..12),
        arbitrary_shape in prop::option::weighted(0.2, prop::collection::vec(any::<i64>(), 0..3)),
        arbitrary_score_bytes in prop::option::weighted(0.2, prop::collection::vec(any::<u8>(), 0..9)),
    ) {
        let rows = values.len() / 5;
        let shape = arbitrary_shape.unwrap_or(vec![rows as i64, 5]);
        let mut reply = response(&[("score", &[1], &[0.5]), ("regions", &shape, &values[..rows * 5])]);
        if let Some(bytes) = arbitrary_score_bytes {
            reply.raw_output_contents[0] = Bytes::from(bytes);
        }
        if let Ok(output) = tensors::decode_output(&model("net"), &reply, &image()) {
            prop_assert!(output.score.is_finite());
            for [column, row, width, height] in output.regions.iter().map(|region| region.bounds) {
                prop_assert!(width > 0 && height > 0 && column + width <= 3 && row + height <= 2);
            }
        }
    }
}

#[tokio::test]
async fn token_is_sent_only_to_verified_server_and_can_be_rotated() {
    let (dir, (address, tokens)) = (tempfile::tempdir().unwrap(), start_server().await);
    let [ca, other_ca, token] = ["ca.pem", "other.pem", "token"].map(|name| dir.path().join(name));
    let url = start_tls_proxy(address.clone(), &ca).await;
    start_tls_proxy(address, &other_ca).await;
    write_token(&token, "first\n");
    let client_with_ca = |ca: &Path| {
        Client::new(Settings {
            authorities: Some(ca.to_owned()),
            token_file: Some(token.clone()),
            ..long_timeout_settings(url.clone())
        })
    };
    let failure = client_with_ca(&other_ca)
        .unwrap()
        .infer(&model("net"), &image())
        .await
        .unwrap_err();
    assert!(
        failure.cause == Cause::Unreachable && failure.detail.contains("certificate"),
        "{failure}"
    );
    assert!(tokens.lock().unwrap().is_empty());

    let client = client_with_ca(&ca).unwrap();
    assert_eq!(client.infer(&model("net"), &image()).await.unwrap().score, 0.5);
    write_token(&token, "second");
    client.infer(&model("net"), &image()).await.unwrap();
    let mut seen = tokens.lock().unwrap().clone();
    seen.dedup();
    assert_eq!(seen, ["Bearer first", "Bearer second"]);
}

#[tokio::test]
async fn malformed_or_insecure_settings_are_rejected_without_connecting() {
    let error_message = |settings| Client::new(settings).unwrap_err().to_string();
    for url in [
        "127.0.0.1:1",
        "grpc://127.0.0.1:1",
        "http://127.0.0.1:1/v2",
        "http://a:b@127.0.0.1:1",
        "",
    ] {
        assert!(
            error_message(Settings::new(url)).contains("expected http://HOST:PORT"),
            "{url}"
        );
    }
    let with_token = |url| Settings {
        token_file: Some("no-such-token".into()),
        ..Settings::new(url)
    };
    assert!(error_message(with_token("http://models.invalid:1")).contains("only over https://"));
    assert!(error_message(with_token("http://127.0.0.1:1")).contains("no-such-token"));
}

#[tokio::test]
async fn stalled_server_times_out_and_queue_overflow_fails_immediately() {
    let settings = Settings {
        timeout: Duration::from_millis(300),
        concurrency: 1,
        ..Settings::new(format!("http://{}", start_server().await.0))
    };
    let (client, model, input) = (Client::new(settings).unwrap(), model("stalls"), image());
    let results = futures::future::join_all((0..20).map(|_| client.infer(&model, &input))).await;
    let count = |cause| {
        results
            .iter()
            .filter(|result| result.as_ref().unwrap_err().cause == cause)
            .count()
    };
    assert_eq!((count(Cause::Timeout), count(Cause::Overloaded)), (17, 3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn blocking_client_works_inside_a_runtime_and_reports_failure_causes() {
    let client = BlockingClient::new(long_timeout_settings(format!("http://{}", start_server().await.0))).unwrap();
    let score = |name| client.score(&model(name), &image());
    assert_eq!(score("absent").unwrap_err().cause, Cause::WrongModel);
    assert_eq!(score("huge").unwrap_err().cause, Cause::BadOutput);
    assert_eq!(score("net").unwrap().score, 0.5);
}

#[tokio::test]
async fn version_must_be_confirmed_by_response_metadata_or_model_name() {
    let client = Client::new(long_timeout_settings(format!("http://{}", start_server().await.0))).unwrap();
    for name in ["net", "mute+3", "mute-v3", "mute_v3"] {
        assert_eq!(client.infer(&model(name), &image()).await.unwrap().score, 0.5);
    }
    for name in ["mute", "mute3", "mute-v13", "mute-v1.3", "mute+2", "mute+2+3"] {
        let failure = client.infer(&model(name), &image()).await.unwrap_err();
        assert_eq!(failure.cause, Cause::WrongModel, "{name}");
    }
    assert_eq!(
        client.check_model_ready(&model("mute+2")).await.unwrap_err().cause,
        Cause::WrongModel
    );
}
