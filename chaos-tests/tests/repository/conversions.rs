//! Checks that conversions between protobuf and domain types are in `node/common/wire` and not in the server. The server
//! depends on both sets of types, so the compiler cannot enforce this rule. The test scans the source instead.
//!
//! A function counts as a conversion if it is named `encode`, `decode`, `encode_*` or `decode_*`. It also counts if it
//! has no `.await` and its signature (including the `impl` header) mentions both a protobuf type and a domain type.
//! Messages that a handler builds inline are not detected. The scan relies on rustfmt's layout.

use std::collections::BTreeSet;
use std::path::Path;

const SERVER: &str = "node/server/src";

/// Conversions allowed in the server, as (file, function, reason).
#[rustfmt::skip]
const EXCEPTIONS: &[(&str, &str, &str)] = &[
    ("actor_ports.rs", "decode", "implements the actors' decoder port by calling wire"),
    ("custody.rs", "encode", "looks up a container's terminal in the log; wire encodes the event"),
    ("heartbeat/indexes.rs", "building_indexes", "reads live task cursors and heartbeats"),
    ("link/mod.rs", "close_frame", "builds a frame that wire encodes"),
    ("link/mod.rs", "hello_frame", "builds a frame from the server's `LinkIdentity`; wire encodes it"),
    ("login/provider.rs", "encode_form", "builds a URL-encoded form, which is not protobuf"),
    ("personal/pieces.rs", "decode_id", "part of the framing of portcullis-personal's records"),
    ("personal/pieces.rs", "tombstone", "part of the framing of portcullis-personal's records"),
    ("personal/replica.rs", "decode_record", "reads portcullis-personal's `Record` from bytes"),
    ("personal/replica.rs", "encode_record", "writes portcullis-personal's `Record` as bytes"),
    ("selector/hits.rs", "encode", "converts the server's `MatchedEntry`"),
    ("services/access_log.rs", "to_looks", "converts the entries of the server's access log"),
    ("services/access.rs", "explain", "evaluates the server's RBAC table"),
    ("services/audit.rs", "encode_record", "converts portcullis-personal's `Record`"),
    ("services/cluster.rs", "describe_node", "reads live Raft and heartbeat state; wire encodes the ledger's record"),
    ("services/cluster.rs", "encode_stages", "converts portcullis-consensus's `CommitStages`"),
    ("services/documents/columns.rs", "choose_columns", "converts portcullis-documents's `ColumnPreview`"),
    ("services/documents/interchange.rs", "declined", "builds the server's `Item`; wire encodes the detail"),
    ("services/documents/interchange.rs", "function_and_revision", "converts portcullis-edifact's `MessageFunction`"),
    ("services/documents/read.rs", "declined", "builds the server's `Item`; wire encodes the detail"),
    ("services/drills.rs", "decode_fault", "converts the server's `FaultEffect`"),
    ("services/drills.rs", "encode_fault", "converts the server's `Fault`"),
    ("services/inspections.rs", "truncate_to_fit", "truncates a page that is already encoded"),
    ("services/log.rs", "decode_leaf", "reads a stored leaf, which is not protobuf"),
    ("services/log.rs", "encode_event_for", "redacts an event using live state; wire encodes it"),
    ("services/log.rs", "timeline", "limits a list of events that wire encodes"),
    ("services/login.rs", "login_response", "looks up a session in the running node"),
    ("services/officer_statistics.rs", "count_exercise", "accumulates statistics in the response"),
    ("services/officer_statistics.rs", "count_rulings", "accumulates statistics in the response"),
    ("services/privacy.rs", "encode_party", "converts the server's `NamedParty`"),
    ("services/privacy.rs", "encode_trader", "converts portcullis-personal's `Trader`"),
    ("services/privacy/requests.rs", "encode_record", "converts portcullis-personal's `Record`"),
    ("services/reading_room/references.rs", "encode_references", "converts portcullis-search's `Relation`"),
    ("services/readings.rs", "split_into_messages", "splits readings that wire encodes into messages of limited size"),
    ("services/request.rs", "decode_consistency", "converts to portcullis-consensus's `Consistency`"),
    ("services/rules.rs", "tally_case", "evaluates a rule and accumulates the back-test in the response"),
    ("services/scans/analysis.rs", "decode_originals", "reads a scanner's files, which are not protobuf"),
    ("services/scans/intake.rs", "build_response", "hides other terminals' inspections in parts that are already encoded"),
    ("services/similar.rs", "encode", "converts the server's `CaseFeatures`"),
    ("services/watch.rs", "encode_if_matching", "applies the stream's filter and permissions; wire encodes the event"),
    ("services/watchlists.rs", "encode_list", "converts the server's `ListState`"),
    ("services/watchlists/hits.rs", "encode_hits", "loads the server's hit records from the personal data store"),
    ("telemetry/otlp.rs", "encode_metric", "converts a Prometheus metric to OTLP"),
    ("webhooks/message.rs", "from_event", "wraps an encoded event in the server's CloudEvent"),
];

#[test]
fn the_server_leaves_protobuf_conversions_to_wire() {
    let server = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join(SERVER);
    let mut found = Vec::new();
    scan(&server, &server, &mut found);
    let problems = problems(&found, EXCEPTIONS);
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

/// Collects the file and name of each conversion below `directory`.
fn scan(root: &Path, directory: &Path, found: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            scan(root, &path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") && !path.ends_with("tests.rs") {
            let file = path.strip_prefix(root).unwrap().display().to_string();
            let names = conversions(&std::fs::read_to_string(&path).unwrap());
            found.extend(names.into_iter().map(|name| (file.clone(), name)));
        }
    }
}

/// Returns an error message for each unlisted conversion and each stale exception.
fn problems(found: &[(String, String)], exceptions: &[(&str, &str, &str)]) -> Vec<String> {
    let found: BTreeSet<_> = found.iter().map(|(file, name)| (&**file, &**name)).collect();
    let allowed: BTreeSet<_> = exceptions.iter().map(|(file, name, _)| (*file, *name)).collect();
    let misplaced = found.difference(&allowed).map(|(file, name)| {
        format!(
            "{SERVER}/{file}: `{name}` is a protobuf conversion; move it to node/common/wire, or, if it needs a type that wire \
             cannot depend on, add it to EXCEPTIONS with the reason"
        )
    });
    let stale = allowed
        .difference(&found)
        .map(|(file, name)| format!("{SERVER}/{file}: `{name}` is no longer a conversion; remove it from EXCEPTIONS"));
    misplaced.chain(stale).collect()
}

/// Returns the names of the conversion functions in a source file.
fn conversions(source: &str) -> Vec<String> {
    let lines = code_lines(source);
    let code = lines.join("\n");
    let protobuf = imports(&code, "portcullis_proto");
    let domain = &imports(&code, "portcullis_domain") | &imports(&code, "portcullis_ledger");
    let mut found = Vec::new();
    let mut impl_header = "";
    for (index, line) in lines.iter().enumerate() {
        if line.starts_with("impl") || *line == "}" {
            impl_header = line;
        }
        let Some(name) = function_name(line) else { continue };
        let rest = &lines[index..];
        let signature = join_until(rest, |line| line.ends_with(['{', '}', ';']));
        let closing_brace_line = format!("{}}}", &line[..line.len() - line.trim_start().len()]);
        let awaits = signature.ends_with('{') && join_until(rest, |line| line == closing_brace_line).contains(".await");
        let full_signature = format!("{impl_header} {signature}");
        let has_conversion_name = matches!(name.split('_').next(), Some("encode" | "decode"));
        if has_conversion_name
            || (!awaits && mentions(&full_signature, &protobuf) && mentions(&full_signature, &domain))
        {
            found.push(name.to_owned());
        }
    }
    found
}

/// The lines of a file without comments and test modules.
fn code_lines(source: &str) -> Vec<&str> {
    let mut in_tests = false;
    let is_code = |line: &&str| {
        in_tests |= *line == "mod tests {";
        let keep = !in_tests && !line.trim_start().starts_with("//");
        in_tests &= *line != "}";
        keep
    };
    source.lines().filter(is_code).collect()
}

/// Joins the lines up to and including the first that `is_last` accepts.
fn join_until(lines: &[&str], is_last: impl Fn(&str) -> bool) -> String {
    let last = lines.iter().position(|line| is_last(line));
    lines[..last.map_or(lines.len(), |last| last + 1)].join("\n")
}

fn function_name(line: &str) -> Option<&str> {
    let (before, after) = line.split_once("fn ")?;
    let is_qualifier = |word: &str| word.starts_with("pub") || ["const", "async"].contains(&word);
    let is_definition = before.split_whitespace().all(is_qualifier);
    after.split(['(', '<']).next().filter(|_| is_definition)
}

/// Returns the names that `code` imports from `krate`, plus the crate name itself.
fn imports<'a>(code: &'a str, krate: &'a str) -> BTreeSet<&'a str> {
    let prefix = format!("use {krate}::");
    let trees = code.split(&prefix).skip(1).filter_map(|rest| rest.split(';').next());
    let items = trees.flat_map(|tree| tree.split(','));
    let names = items.filter_map(|item| {
        let mut words = item.rsplit(|c| !is_identifier_char(c));
        words.find(|word| !["", "self"].contains(word))
    });
    names.chain([krate]).collect()
}

/// Whether a type in `text` is one of `names`, or has a path that starts with one.
fn mentions(text: &str, names: &BTreeSet<&str>) -> bool {
    let mut paths = text.split(|c| !is_identifier_char(c) && c != ':');
    paths.any(|path| names.contains(path.split_once("::").map_or(path, |(first, _)| first)))
}

fn is_identifier_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[test]
fn conversions_are_found_by_name_or_by_signature() {
    let source = "
use portcullis_domain::id::{self, Digest as Hash};
use portcullis_domain::selection::{
    Day, Hold,
};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::submit_result::Result as Reply;

async fn encode_named(core: &Core) -> i32 {
    core.load().await
}

pub(super) fn aliased(hash: Hash) -> Reply {
}

async fn handler(hold: &Hold) -> Result<pb::ContainerHold, Status> {
    load(hold).await
}

async fn awaits_nothing(no: id::RuleNo) -> pb::TargetingRule {
}

impl ToMessage for Day {
    fn method(&self) -> pb::BudgetDay {
    }
}

// fn commented(day: Day) -> pb::BudgetDay {
fn only_protobuf(id: u64, day: pb::Day) -> pb::Hold {
}

fn only_domain(day: Day) -> Result<Hold, Status> {
}

#[cfg(test)]
mod tests {
    fn decode_sample(day: pb::BudgetDay) -> Day {
    }
}

pub fn qualified<T>(
    message: portcullis_proto::v1::Stage,
) -> Option<portcullis_domain::inspection::Stage> {
}
";
    assert_eq!(
        conversions(source),
        ["encode_named", "aliased", "awaits_nothing", "method", "qualified"]
    );
}

#[test]
fn reports_unlisted_conversions_and_stale_exceptions() {
    let found = [("a.rs", "encode_own"), ("b.rs", "encode_own")].map(|(file, name)| (file.into(), name.into()));
    let problems = problems(
        &found,
        &[("a.rs", "encode_own", "own type"), ("a.rs", "gone", "own type")],
    );
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert!(problems[0].starts_with("node/server/src/b.rs: `encode_own` is a protobuf conversion"));
    assert!(problems[1].starts_with("node/server/src/a.rs: `gone` is no longer a conversion"));
}
