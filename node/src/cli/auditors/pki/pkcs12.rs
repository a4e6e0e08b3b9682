//! `portcullis pki issue --pkcs12`: writes a certificate in the format that browsers import.

use std::path::Path;
use std::time::UNIX_EPOCH;

use portcullis_domain::access::Name;
use portcullis_identity::authority::{IssuedCertificate, write_secret_bytes};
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
    issued: &IssuedCertificate,
    next_step: Option<&str>,
) -> Result<(), Failure> {
    let password = Vec::from_iter(rand::random::<[u8; 12]>().chunks(2).map(hex::encode)).join("-");
    let content = from_pem(&issued.pem, &name.to_string(), &password)
        .ok_or_else(|| Failure::new(Exit::Error, "the certificate cannot be encoded as PKCS#12"))?;
    write_secret_bytes(file, &content)?;
    let expires_at_ms = issued.ends.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    output.print_document(
        || json!({ "name": name.to_string(), "file": file, "ends_at_ms": expires_at_ms, "password": password, "next": next_step }),
        |layout| {
            format!(
                "{} identifies {name} until {}.\nIts password is shown only now: {password}{}",
                file.display(),
                layout.format_time(expires_at_ms),
                next_step.map(|next_step| format!("\nNext: {next_step}")).unwrap_or_default()
            )
        },
    )
}
