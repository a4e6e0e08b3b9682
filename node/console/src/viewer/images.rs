//! Serves X-ray images as PNG, and the viewer's scripts.

use axum::Router;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::film::Film;
use crate::Backend;
use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::frame::{refused, sentence};
use crate::language::say;
use crate::readings::{self, Picture};
use crate::words::hex;

macro_rules! scripts {
    ($($name:literal),*) => {
        &[$((concat!("/viewer/", $name, ".js"), include_str!(concat!("../../assets/viewer/", $name, ".js")))),*]
    };
}

/// The URL path and source of each JavaScript module.
#[rustfmt::skip]
pub(crate) const SCRIPTS: &[(&str, &str)] = scripts![
    "annotations", "comparison", "dom", "embedded", "gestures", "http", "pane", "radiograph", "reading", "sheet", "single",
    "storage", "surface", "tone", "toolbar", "viewer"
];

type Parameters = Query<Vec<(String, String)>>;

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/image", get(stored))
        .route("/image/pane", get(pane))
}

/// Returns an image's digest-based URL, which image analysts may also access.
pub(crate) fn address(evidence: &pb::Evidence) -> String {
    format!("/image?digest={}", hex(&evidence.digest))
}

pub(super) fn drawable(picture: Option<Picture>) -> Result<Picture, Status> {
    picture.ok_or_else(|| Status::data_loss(say!("no-drawing")))
}

pub(crate) async fn by_digest(api: &ApiClient, digest: &[u8]) -> Result<Picture, Status> {
    let target = pb::get_reading_request::Target::Digest(digest.to_vec().into());
    drawable(Picture::of(&readings::load(api, target).await?))
}

/// Fetches one of the image files in a scanner record.
pub(crate) async fn original(api: &ApiClient, inspection: u64, pass: u32, file: u32) -> Result<Picture, Status> {
    let request = pb::GetScanFileRequest {
        inspection,
        pass,
        file,
        decode: true,
    };
    from_strips(api.scans().get_scan_file(request).await?.into_inner().strips)
}

pub(crate) fn from_strips(strips: Vec<pb::ImageStrip>) -> Result<Picture, Status> {
    let contents = strips.into_iter().map(pb::reading_body::Content::ImageStrip);
    drawable(Picture::of(&Vec::from_iter(contents)))
}

/// Fetches the image identified by `digest`, or by `inspection`, `pass` and `file`.
async fn named(api: &ApiClient, asked: &Fields) -> Result<Picture, Status> {
    if let (Ok(inspection), Ok(pass), Ok(file)) = (
        asked.get("inspection").parse(),
        asked.get("pass").parse(),
        asked.get("file").parse(),
    ) {
        return original(api, inspection, pass, file).await;
    }
    let digest = asked.get("digest");
    let byte = |at: usize| u8::from_str_radix(digest.get(at..at + 2)?, 16).ok();
    let bytes: Option<Vec<u8>> = (0..digest.len()).step_by(2).map(byte).collect();
    let bytes = bytes.ok_or_else(|| Status::invalid_argument("the parameter `digest` must be hexadecimal"))?;
    by_digest(api, &bytes).await
}

async fn stored(api: ApiClient, Query(query): Parameters) -> Response {
    let asked = Fields(query);
    png(named(&api, &asked).await, &asked).await
}

/// Serves a comparison scan as an HTML fragment.
async fn pane(api: ApiClient, Query(query): Parameters) -> Response {
    let asked = Fields(query);
    let address = crate::controls::address("/image", &[("digest", asked.get("digest"))]);
    match named(&api, &asked).await {
        Ok(picture) => Film::new(&picture, asked.get("located"), address)
            .pane(true, false)
            .into_response(),
        Err(status) => refused(&status, "/"),
    }
}

/// Serves the image that a device took during a pass.
pub(crate) async fn image(api: ApiClient, Path(inspection): Path<u64>, Query(query): Parameters) -> Response {
    let asked = Fields(query);
    let contents = readings::of(
        &api,
        inspection,
        asked.get("device"),
        asked.get("pass").parse().unwrap_or(0),
    )
    .await;
    png(contents.and_then(|contents| drawable(Picture::of(&contents))), &asked).await
}

/// Responds with a PNG, which is plain greyscale unless the query sets `deep` or `thumbnail`.
pub(crate) async fn png(picture: Result<Picture, Status>, asked: &Fields) -> Response {
    let picture = match picture {
        Ok(picture) => picture,
        Err(status) => return (StatusCode::NOT_FOUND, sentence(status.message())).into_response(),
    };
    let [deep, small] = ["deep", "thumbnail"].map(|name| !asked.get(name).is_empty());
    // Classifying the materials of a large image takes too long for an async worker.
    let drawn = tokio::task::spawn_blocking(move || if small { picture.thumbnail() } else { picture.png(deep) });
    match drawn.await {
        Ok(Ok(png)) => ([(CONTENT_TYPE, "image/png")], png).into_response(),
        _ => (StatusCode::NOT_FOUND, say!("no-drawing")).into_response(),
    }
}
