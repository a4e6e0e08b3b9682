//! `[archive]`: the object store for raw readings.

use crate::macros::section;
use crate::validator::Validator;

section! {
    pub(super) static ARCHIVE = "[archive]",
        "An object store for raw readings that leave the nodes' disks (`portcullis retention set --archive on`). The \
         same on every node. Credentials come from the environment: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, \
         `AZURE_STORAGE_KEY`, `GOOGLE_SERVICE_ACCOUNT`, or the machine's role. `AWS_CA_BUNDLE` names a private CA. \
         `AWS_PROFILE` is not supported.";

    // The raw form of the table, as serde reads and writes it.
    struct ArchiveShape;

    /// The object store that raw readings are moved to.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ArchiveSection {
        /// The URL of the store, including the path within it.
        pub url: String {
            Text, Absent("no archive"),
            "`file:///srv/readings` for an existing directory, `s3://bucket/path`, `az://container/path` or \
             `gs://bucket/path`.",
            custom Option<String> = |archive| Some(archive.url.clone()),
        }
        /// The endpoint of an S3-compatible store.
        pub endpoint: Option<String> {
            Text, Absent("Amazon S3"),
            "Endpoint of an S3-compatible store, such as `https://objects.port.example:9000`.",
        }
        /// The region of an S3 bucket.
        pub region: Option<String> {
            Text, Absent("us-east-1"),
            "The region of an S3 bucket.",
        }
    }
}

impl ArchiveShape {
    pub(crate) fn is_empty(&self) -> bool {
        self.url.is_none()
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &ArchiveShape) -> Option<ArchiveSection> {
    const SCHEMES: [&str; 6] = ["file:///", "s3://", "az://", "abfs://", "abfss://", "gs://"];
    let s3_keys = [("archive.endpoint", &shape.endpoint), ("archive.region", &shape.region)];
    let Some(url) = &shape.url else {
        for (key, _) in s3_keys.iter().filter(|(_, value)| value.is_some()) {
            validator.reject(key, "needs archive.url: set it to the URL of the object store");
        }
        return None;
    };
    if !SCHEMES.iter().any(|scheme| url.starts_with(scheme)) {
        validator.reject(
            "archive.url",
            "expected file:///directory, s3://bucket/path, az://container/path or gs://bucket/path",
        );
    }
    for (key, _) in s3_keys
        .iter()
        .filter(|(_, value)| value.is_some() && !url.starts_with("s3://"))
    {
        validator.reject(key, "applies only to an s3:// archive.url");
    }
    let is_http_url = |endpoint: &String| endpoint.starts_with("http://") || endpoint.starts_with("https://");
    if shape.endpoint.as_ref().is_some_and(|endpoint| !is_http_url(endpoint)) {
        validator.reject(
            "archive.endpoint",
            "expected https://host:port, or http:// on a trusted network",
        );
    }
    Some(shape.to_section(url.clone()))
}
