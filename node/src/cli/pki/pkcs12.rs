//! `portcullis pki issue --pkcs12`: writes a certificate in the format that browsers import.

use std::path::Path;
use std::time::UNIX_EPOCH;

use portcullis_domain::access::Name;
use portcullis_identity::authority::{Issued, write_secret_bytes};
use portcullis_identity::pkcs12::from_pem;
use serde_json::json;

use crate::failure::{Exit, Failure};
use crate::output::Output;

pub(super) fn has_extension(file: &Path) -> bool {
    file.extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("p12") || extension.eq_ignore_ascii_case("pfx"))
}

/// Writes a PKCS#12 file protected by a random 96-bit password, and prints the password.
pub(super) fn write(
    output: &mut Output,
    name: &Name,
    file: &Path,
    issued: &Issued,
    next: Option<&str>,
) -> Result<(), Failure> {
    let password = Vec::from_iter(rand::random::<[u8; 12]>().chunks(2).map(hex::encode)).join("-");
    let content = from_pem(&issued.pem, &name.to_string(), &password)
        .ok_or_else(|| Failure::new(Exit::Error, "the certificate cannot be encoded as PKCS#12"))?;
    write_secret_bytes(file, &content)?;
    let expires_at_ms = issued.ends.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    output.document(
        || json!({ "name": name.to_string(), "file": file, "ends_at_ms": expires_at_ms, "password": password, "next": next }),
        |layout| {
            format!(
                "{} identifies {name} until {}.\nIts password is shown only now: {password}{}",
                file.display(),
                layout.time(expires_at_ms),
                next.map(|next| format!("\nNext: {next}")).unwrap_or_default()
            )
        },
    )
}
