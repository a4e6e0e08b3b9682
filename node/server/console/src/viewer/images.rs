//! Serves X-ray images as PNG, and the viewer's scripts.

use axum::Router;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::image_pane::ViewerImage;
use crate::Backend;
use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::hex;
use crate::frame::{format_sentence, refusal_page};
use crate::language::say;
use crate::readings::{self, XrayPicture};

const DIGEST_BYTES: usize = 32;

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
        .route("/image", get(stored_image))
        .route("/image/pane", get(pane))
}

/// Returns an image's digest-based URL, which image analysts may also access.
pub(crate) fn digest_url(evidence: &pb::Evidence) -> String {
    format!("/image?digest={}", hex(&evidence.digest))
}

pub(super) fn require_picture(picture: Option<XrayPicture>) -> Result<XrayPicture, Status> {
    picture.ok_or_else(|| Status::data_loss(say!("no-drawing")))
}

pub(crate) async fn fetch_by_digest(api: &ApiClient, digest: &[u8]) -> Result<XrayPicture, Status> {
    let target = pb::get_reading_request::Target::Digest(digest.to_vec().into());
    require_picture(XrayPicture::from_readings(&readings::load(api, target).await?))
}

/// Fetches one of the image files in a scanner record.
pub(crate) async fn fetch_original(
    api: &ApiClient,
    inspection: u64,
    pass: u32,
    file: u32,
) -> Result<XrayPicture, Status> {
    let request = pb::GetScanFileRequest {
        inspection,
        pass,
        file,
        decode: true,
    };
    from_strips(api.scans().get_scan_file(request).await?.into_inner().strips)
}

pub(crate) fn from_strips(strips: Vec<pb::ImageStrip>) -> Result<XrayPicture, Status> {
    let contents = strips.into_iter().map(pb::reading_body::Content::ImageStrip);
    require_picture(XrayPicture::from_readings(&Vec::from_iter(contents)))
}

/// Fetches the image identified by `digest`, or by `inspection`, `pass` and `file`.
async fn fetch_by_query(api: &ApiClient, params: &Fields) -> Result<XrayPicture, Status> {
    if let (Ok(inspection), Ok(pass), Ok(file)) = (
        params.get("inspection").parse(),
        params.get("pass").parse(),
        params.get("file").parse(),
    ) {
        return fetch_original(api, inspection, pass, file).await;
    }
    let digest = params.get("digest");
    let byte = |offset: usize| u8::from_str_radix(digest.get(offset..offset + 2)?, 16).ok();
    let bytes: Option<Vec<u8>> = (0..digest.len()).step_by(2).map(byte).collect();
    let bytes = bytes.filter(|bytes| bytes.len() == DIGEST_BYTES);
    let bytes = bytes.ok_or_else(|| Status::invalid_argument(say!("problem-bad-address")))?;
    fetch_by_digest(api, &bytes).await
}

async fn stored_image(api: ApiClient, Query(query): Parameters) -> Response {
    let params = Fields(query);
    png_response(fetch_by_query(&api, &params).await, &params).await
}

/// Serves a comparison scan as an HTML fragment.
async fn pane(api: ApiClient, Query(query): Parameters) -> Response {
    let params = Fields(query);
    let url = crate::controls::url_with_query("/image", &[("digest", params.get("digest"))]);
    match fetch_by_query(&api, &params).await {
        Ok(picture) => ViewerImage::new(&picture, params.get("located"), url)
            .pane(true, false)
            .into_response(),
        Err(status) => refusal_page(&status, "/"),
    }
}

/// Serves the image that a device took during a pass.
pub(crate) async fn image(api: ApiClient, Path(inspection): Path<u64>, Query(query): Parameters) -> Response {
    let params = Fields(query);
    let contents = readings::load_for_device(
        &api,
        inspection,
        params.get("device"),
        params.get("pass").parse().unwrap_or(0),
    )
    .await;
    png_response(
        contents.and_then(|contents| require_picture(XrayPicture::from_readings(&contents))),
        &params,
    )
    .await
}

/// Responds with a full-size greyscale PNG by default. The query parameter `deep` selects the 12-bit encoding for the
/// viewer's script, and `thumbnail` selects a small image.
pub(crate) async fn png_response(picture: Result<XrayPicture, Status>, params: &Fields) -> Response {
    let picture = match picture {
        Ok(picture) => picture,
        Err(status) => return (StatusCode::NOT_FOUND, format_sentence(status.message())).into_response(),
    };
    let [full_depth, is_thumbnail] = ["deep", "thumbnail"].map(|name| !params.get(name).is_empty());
    // Classifying the materials of a large image takes too long for an async worker.
    let rendering = tokio::task::spawn_blocking(move || {
        if is_thumbnail {
            picture.thumbnail()
        } else {
            picture.png(full_depth)
        }
    });
    match rendering.await {
        Ok(Ok(png)) => ([(CONTENT_TYPE, "image/png")], png).into_response(),
        _ => (StatusCode::NOT_FOUND, say!("no-drawing")).into_response(),
    }
}
