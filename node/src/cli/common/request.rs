//! Helpers for write commands: builds the request context (source, principal and request ID) and prints the result.

use clap::Args;
use portcullis_domain::id::{Principal, RequestId, SourceId};
use portcullis_proto::v1;
use portcullis_wire::context::{Context, encode_context};
use serde_json::{Value, json};

use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::{Output, print_stderr};

/// The sender and the idempotency key of a write.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Request options")]
pub struct RequestOptions {
    /// System that sends the request.
    #[arg(long, env = "PORTCULLIS_SOURCE", hide_env_values = true, default_value = "cli")]
    pub source: String,
    /// Idempotency key; random by default. A request that is retried with the same ID takes effect only once.
    #[arg(long, value_name = "ID")]
    pub request_id: Option<String>,
    /// Person or system responsible, recorded in the log; by default the local user.
    #[arg(long, env = "PORTCULLIS_PRINCIPAL", hide_env_values = true)]
    pub principal: Option<String>,
}

/// Builds the context of a write. The request ID is `--request-id` if given, otherwise `default_id`, otherwise random.
pub(crate) fn build_context(options: &RequestOptions, default_id: Option<RequestId>) -> Result<Context, Failure> {
    let source = SourceId::new(&options.source).map_err(|error| invalid_id("--source", &error))?;
    let request = match (&options.request_id, default_id) {
        (Some(id), _) => RequestId::new(id).map_err(|error| invalid_id("--request-id", &error))?,
        (None, Some(default_id)) => default_id,
        (None, None) => RequestId::new(format!("cli-{:032x}", rand::random::<u128>()))
            .map_err(|error| invalid_id("--request-id", &error))?,
    };
    let principal = resolve_principal(options.principal.as_deref())?;
    Ok(Context {
        source,
        request,
        principal,
    })
}

/// Parses the value of `--principal`, defaulting to the local user.
pub(crate) fn resolve_principal(name: Option<&str>) -> Result<Principal, Failure> {
    name.map_or_else(local_user, |name| {
        Principal::new(name).map_err(|error| invalid_id("--principal", &error))
    })
}

/// Encodes the `context` field of a request.
pub(crate) fn to_proto_context(context: &Context) -> Option<v1::RequestContext> {
    Some(encode_context(context))
}

/// Returns the JSON result of a write, including the identifiers needed to retry it.
pub(crate) fn receipt_json(applied: Option<v1::Applied>, context: &Context) -> Value {
    let applied = applied.unwrap_or_default();
    let mut json = json!({
            "write": "applied",
            "command_number": applied.command_number,
            "entry": applied.entry,
            "request_id": context.request.as_str(),
            "source": context.source.as_str(),
            "principal": context.principal.as_str(),
    });
    if let Some((code, _)) = omission_warning(applied) {
        json["warning"] = json!(code);
    }
    json
}

/// Returns a warning code and message if a write was applied without its note or text.
fn omission_warning(applied: v1::Applied) -> Option<(&'static str, &'static str)> {
    match applied.warning() {
        v1::WriteWarning::Unspecified => None,
        v1::WriteWarning::NoteNotStored => Some((
            "note_not_stored",
            "its note is not stored yet, and only this node has it. Keep a copy",
        )),
        v1::WriteWarning::TextWithheld => Some((
            "text_withheld",
            "without its text, which could not be checked for names. Add the text as a note after the repair",
        )),
    }
}

/// Warns on stderr if a write was applied without its note or text.
pub(crate) fn warn_of_omission(applied: Option<v1::Applied>) {
    if let Some((_, message)) = applied.and_then(omission_warning) {
        print_stderr(format!(
            "warning: this is in effect, but {message}; `portcullis cluster status` shows the cause"
        ));
    }
}

/// Formats the log entry number of a write, or "no change needed" if it created no entry.
pub(crate) fn log_entry_label(applied: Option<v1::Applied>) -> String {
    match applied.unwrap_or_default().entry {
        Some(entry) => format!("log entry {entry}"),
        None => "no change needed".to_owned(),
    }
}

/// Prints the result of a successful write: `message` for text output, or the receipt and `extra_fields` for JSON.
pub(crate) fn print_receipt(
    output: &mut Output,
    applied: Option<v1::Applied>,
    context: &Context,
    extra_fields: Value,
    message: &str,
) -> Result<Exit, Failure> {
    print_receipt_with_details(output, applied, context, extra_fields, message, |_| String::new())
}

/// Like `print_receipt`, but appends `details` to the text output.
pub(crate) fn print_receipt_with_details(
    output: &mut Output,
    applied: Option<v1::Applied>,
    context: &Context,
    extra_fields: Value,
    message: &str,
    details: impl FnOnce(Layout) -> String,
) -> Result<Exit, Failure> {
    warn_of_omission(applied);
    output.print_document(
        || {
            let mut json = receipt_json(applied, context);
            if let (Value::Object(json), Value::Object(extra_fields)) = (&mut json, extra_fields) {
                json.extend(extra_fields);
            }
            json
        },
        |layout| layout.paragraph(&format!("{message} ({})", log_entry_label(applied))) + "\n" + &details(layout),
    )?;
    Ok(Exit::Ok)
}

/// Returns whether the caller is authorised for `method`. Use this before a call that may be denied, because a denied
/// call counts as a security event.
pub(crate) async fn may_call(cluster: &Cluster, method: &str) -> Result<bool, Failure> {
    let login = cluster.call(&v1::GetLoginRequest::default()).await?;
    Ok(login.methods.iter().any(|allowed| allowed == method))
}

/// Returns the principal used when `--principal` is not given.
pub(crate) fn default_principal() -> Result<Principal, Failure> {
    match std::env::var("PORTCULLIS_PRINCIPAL") {
        Ok(name) => Principal::new(name).map_err(|error| invalid_id("PORTCULLIS_PRINCIPAL", &error)),
        Err(_) => local_user(),
    }
}

/// Returns `$USER`, or `cli` if it is unset or not a valid principal at every cluster version.
fn local_user() -> Result<Principal, Failure> {
    let user = std::env::var("USER").ok().filter(|user| user.is_ascii());
    let user = user.and_then(|user| Principal::new(user).ok());
    user.map_or_else(
        || Principal::new("cli").map_err(|error| invalid_id("--principal", &error)),
        Ok,
    )
}

fn invalid_id(option: &str, error: &portcullis_domain::id::InvalidId) -> Failure {
    Failure::usage(option, error.to_string()).with_hint("use 1 to 64 visible ASCII characters without spaces")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(request_id: Option<&str>) -> RequestOptions {
        RequestOptions {
            source: "tos-1".to_owned(),
            request_id: request_id.map(str::to_owned),
            principal: Some("ana".to_owned()),
        }
    }

    #[test]
    fn request_id_falls_back_to_default_then_random() {
        let default_id = || Some(RequestId::new("default").unwrap());
        let id =
            |given: Option<&str>, default_id| build_context(&options(given), default_id).unwrap().request.to_string();
        assert_eq!(id(Some("mine"), default_id()), "mine");
        assert_eq!(id(None, default_id()), "default");
        assert_ne!(id(None, None), id(None, None));
    }

    #[test]
    fn invalid_id_error_names_the_option() {
        let failure = build_context(&options(Some("a b")), None).unwrap_err();
        assert_eq!(
            (failure.exit, failure.field.as_deref()),
            (Exit::Usage, Some("--request-id"))
        );
    }
}
