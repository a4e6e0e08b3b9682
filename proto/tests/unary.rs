//! Tests the rewritten unary methods by connecting a generated client directly to a generated server.

#[path = "../build/erase_unary.rs"]
mod erase_unary;

use portcullis_proto::Call as _;
use portcullis_proto::v1::search_service_client::SearchServiceClient as Client;
use portcullis_proto::v1::search_service_server::{SearchService, SearchServiceServer as Server};
use portcullis_proto::v1::{SearchInspectionsRequest as Query, SearchInspectionsResponse as Page};
use tonic::codec::CompressionEncoding::Gzip;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, GrpcMethod, Request, Response, Status};
use tonic_prost::ProstCodec;

/// Responds with the request's page token, metadata and extensions.
struct Echo;

#[tonic::async_trait]
impl SearchService for Echo {
    async fn search_inspections(&self, request: Request<Query>) -> Result<Response<Page>, Status> {
        let (mut metadata, extensions, query) = request.into_parts();
        if query.page_token.is_empty() {
            return Err(Status::with_details(Code::NotFound, "no page", "details".into()));
        }
        metadata.remove("grpc-encoding");
        let page = Page {
            next_page_token: query.page_token,
            ..Page::default()
        };
        Ok(Response::from_parts(metadata, page, extensions))
    }
}

fn query(page_token: &str) -> Request<Query> {
    Request::new(Query {
        page_token: page_token.to_owned(),
        ..Query::default()
    })
}

#[tokio::test]
async fn message_metadata_and_extensions_pass_in_both_directions() {
    let mut request = query("token");
    request.metadata_mut().insert("trace", 7.into());
    // Spawning requires the future to be `Send`.
    let call = tokio::spawn(async { Client::new(Server::new(Echo)).search_inspections(request).await });
    let (metadata, page, extensions) = call.await.unwrap().unwrap().into_parts();
    assert_eq!(page.next_page_token, "token");
    assert_eq!(metadata.get("trace").unwrap(), "7");
    let method = extensions.get::<GrpcMethod>().unwrap();
    assert_eq!(format!("/{}/{}", method.service(), method.method()), Query::METHOD);
}

#[tokio::test]
async fn error_keeps_its_code_message_and_details() {
    let mut client = Client::new(Server::new(Echo));
    let status = client.search_inspections(query("")).await.unwrap_err();
    assert_eq!((status.code(), status.message()), (Code::NotFound, "no page"));
    assert_eq!(status.details(), b"details");
}

#[tokio::test]
async fn size_limits_apply_to_their_own_direction() {
    let server = || Server::new(Echo);
    for (mut client, direction) in [
        (Client::new(server().max_decoding_message_size(6)), "decoded"),
        (Client::new(server().max_encoding_message_size(6)), "encoded"),
        (Client::new(server()).max_decoding_message_size(6), "decoded"),
        (Client::new(server()).max_encoding_message_size(6), "encoded"),
    ] {
        // The field's tag and length take two bytes.
        client.search_inspections(query("1234")).await.unwrap();
        let status = client.search_inspections(query("12345")).await.unwrap_err();
        assert_eq!(status.code(), Code::OutOfRange);
        assert!(status.message().contains(direction), "{status}");
    }
}

#[tokio::test]
async fn compression_is_enabled_separately_for_each_direction() {
    let server = Server::new(Echo).accept_compressed(Gzip);
    let mut client = Client::new(server).send_compressed(Gzip).accept_compressed(Gzip);
    let response = client.search_inspections(query("token")).await.unwrap();
    assert_eq!(response.get_ref().next_page_token, "token");
    assert!(!response.metadata().contains_key("grpc-encoding"));

    let mut client = Client::new(Server::new(Echo).send_compressed(Gzip)).accept_compressed(Gzip);
    let response = client.search_inspections(query("token")).await.unwrap();
    assert_eq!(response.get_ref().next_page_token, "token");
    assert_eq!(response.metadata().get("grpc-encoding").unwrap(), "gzip");
    let refused = client.send_compressed(Gzip).search_inspections(query("token")).await;
    assert_eq!(refused.unwrap_err().code(), Code::Unimplemented);
}

#[tokio::test]
async fn undecodable_request_is_an_internal_error_that_names_the_field() {
    let mut client = tonic::client::Grpc::new(Server::new(Echo));
    // A number is encoded as field 1, where the server expects a string.
    let (path, codec) = (PathAndQuery::from_static(Query::METHOD), ProstCodec::<u32, ()>::new());
    let status = client.unary(Request::new(7), path, codec).await.unwrap_err();
    assert_eq!(status.code(), Code::Internal);
    assert!(status.message().contains("Request.container"), "{status}");
}

#[test]
fn unknown_generated_code_fails_the_build() {
    let code = "Result<tonic::Response<super::Page>, tonic::Status> { self.inner.unary(req).await }";
    let error = erase_unary::erase_unary_methods(code, 1).unwrap_err();
    assert!(error.contains("matches 0 of 1 unary methods"), "{error}");
}
