//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_client::nodes::TimeoutSplit;
use portcullis_domain::id::ClusterId;
use portcullis_proto::Call;
use serde_json::Value;
use tonic::{Request, Status};

use crate::client::Cluster;
use crate::failure::{CallKind, Failure, StatusDetails};
use crate::global::GlobalOptions;
use crate::layout::{Column, Layout};
use crate::output::Output;

#[doc(hidden)]
impl Cluster {
    pub fn only(self, cluster: ClusterId) -> Self {
        self.pin_to_cluster(cluster)
    }
    pub fn request<M>(&self, message: M) -> Request<M> {
        self.stream_request(message)
    }
    pub fn size(&self) -> usize {
        self.endpoint_count()
    }
    pub async fn ask<R: Call>(&self, request: &R) -> Result<R::Answer, Failure> {
        self.call(request).await
    }
    pub async fn ask_if_supported<R: Call>(&self, request: &R) -> Result<Option<R::Answer>, Failure> {
        self.call_if_supported(request).await
    }
    pub async fn ask_with<R: Call>(&self, request: &R, attempt: TimeoutSplit) -> Result<R::Answer, Failure> {
        self.call_with_split(request, attempt).await
    }
}

#[doc(hidden)]
impl Failure {
    pub fn field(self, field: impl Into<String>) -> Self {
        self.with_field(field)
    }
    pub fn next(self, next: impl Into<String>) -> Self {
        self.with_hint(next)
    }
    pub fn of_status(status: &Status, call_kind: CallKind<'_>) -> Self {
        Self::from_status(status, call_kind)
    }
}

#[doc(hidden)]
impl StatusDetails {
    pub fn of(status: &Status, call_kind: CallKind<'_>) -> Self {
        Self::from_status(status, call_kind)
    }
}

#[doc(hidden)]
impl GlobalOptions {
    pub fn node_rules(&self) -> Vec<portcullis_identity::NameRule> {
        self.node_name_rules()
    }
}

#[doc(hidden)]
impl<'a> Column<'a> {
    pub const fn number(self) -> Self {
        self.numeric()
    }
    pub const fn prose(self) -> Self {
        self.wrapping()
    }
}

#[doc(hidden)]
impl Layout {
    pub fn on_day_of(self, ms: u64) -> Self {
        self.with_implied_date(ms)
    }
    pub fn time(self, ms: u64) -> String {
        self.format_time(ms)
    }
    pub fn facts(self, facts: &[(&str, String)]) -> String {
        self.key_values(facts)
    }
    pub fn line(self, text: &str) -> String {
        self.truncate_line(text)
    }
}

#[doc(hidden)]
impl Output {
    pub fn document(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        self.print_document(json, text)
    }
    pub fn element(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        self.print_stream_item(json, text)
    }
    pub fn file(&mut self, json: impl FnOnce() -> Value, text: &str) -> Result<(), Failure> {
        self.print_file(json, text)
    }
    pub fn file_or_table(
        &mut self,
        json: impl FnOnce() -> Value,
        text: &str,
        table: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        self.print_file_or_table(json, text, table)
    }
    pub fn verbatim(&mut self, text: &str) -> Result<(), Failure> {
        self.print_verbatim(text)
    }
}
