//! Checks package dependencies against the code map in `ARCHITECTURE.md`, and restricts where large libraries are used.

use std::collections::{BTreeMap, BTreeSet};

use crate::{manifest, members, root, sources};

/// Libraries and the only packages that may depend on them.
const RESTRICTED_LIBRARIES: &[(&str, &[&str])] = &[
    ("openraft", &["node/server/consensus"]),
    ("sled", &["node/server/consensus"]),
    (
        "rusqlite",
        &["node/clients/gateway", "node/server/personal", "node/server/search"],
    ),
    ("cel", &["actors/core/rules"]),
    ("edifact-rs", &["actors/formats/edifact"]),
    ("parquet", &["node/tools/lake"]),
    ("voprf", &["node/server/sharing"]),
    ("ractor", &["actors"]),
    // Overrides the C library's clock and entropy functions in any binary that links it.
    ("mad-turmoil", &["chaos-tests/sim"]),
    ("turmoil", &["chaos-tests/sim"]),
];

/// Crates that the pure domain crate must not depend on.
const BANNED_FROM_DOMAIN: &[&str] = &["serde", "tokio", "rand", "prost", "tonic", "futures", "tracing"];

/// Returns the normal and build dependencies. Dev-dependencies are unrestricted.
fn dependencies(manifest: &toml::Table) -> BTreeSet<String> {
    ["dependencies", "build-dependencies"]
        .iter()
        .filter_map(|section| manifest.get(*section)?.as_table())
        .flat_map(|table| table.keys().cloned())
        .collect()
}

/// Parses the code map into each directory's package name and workspace dependencies.
fn code_map() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let page = std::fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let parse_row = |line: &str| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", directory, package, _, depends_on, ""] = cells[..] else {
            return None;
        };
        let names = depends_on.split(", ").filter(|name| *name != "nothing");
        let names = names.map(|name| format!("portcullis-{name}")).collect();
        let directory = directory.trim_matches(['`', '/']).to_owned();
        package
            .starts_with("portcullis")
            .then(|| (directory, (package.to_owned(), names)))
    };
    page.lines().filter_map(parse_row).collect()
}

#[test]
fn every_package_has_the_dependencies_that_the_code_map_lists() {
    for (directory, (package, listed)) in code_map() {
        let manifest = manifest(&directory);
        assert_eq!(manifest["package"]["name"].as_str(), Some(&*package), "{directory}");
        let mut actual = dependencies(&manifest);
        actual.retain(|name| name.starts_with("portcullis"));
        assert_eq!(
            actual, listed,
            "{directory}/Cargo.toml (left) differs from the code map of ARCHITECTURE.md (right)"
        );
    }
}

#[test]
fn the_code_map_lists_every_member_of_the_workspace() {
    let members: BTreeSet<String> = members().into_iter().collect();
    assert_eq!(members, code_map().into_keys().collect());
}

#[test]
fn restricted_libraries_are_used_only_where_allowed() {
    for directory in members() {
        let dependency_names = dependencies(&manifest(&directory));
        for (library, allowed) in RESTRICTED_LIBRARIES {
            assert!(
                !dependency_names.contains(*library) || allowed.contains(&directory.as_str()),
                "{directory} depends on {library}, which belongs in {allowed:?}"
            );
        }
    }
}

#[test]
fn the_domain_and_the_ledger_stay_pure() {
    assert_pure("actors/core/domain");
    assert_pure("actors/core/ledger");
}

fn assert_pure(package: &str) {
    let dependency_names = dependencies(&manifest(package));
    for banned in BANNED_FROM_DOMAIN {
        assert!(!dependency_names.contains(*banned), "{package} depends on {banned}");
    }
    for path in sources(&root().join(package).join("src")) {
        let text = std::fs::read_to_string(&path).unwrap();
        for banned in [
            "std::fs",
            "std::net",
            "std::time::Instant",
            "SystemTime",
            "HashMap",
            "HashSet",
            "async fn",
        ] {
            assert!(!text.contains(banned), "{} uses {banned}", path.display());
        }
        let floats = text.contains("f64") || text.contains("f32");
        // Sensor readings may use floats, because they are raw measurements and not part of the replicated state.
        assert!(
            !floats || path.ends_with("reading.rs") || path.ends_with("reading/detector.rs"),
            "{} uses floats",
            path.display()
        );
    }
}

/// The `mutants` feature compiles in deliberate bugs for mutation testing. Only dev-dependencies or an explicit
/// `--features` flag may enable it.
#[test]
fn normal_builds_exclude_mutants() {
    let has_mutants = |edges: &str| {
        let tree = std::process::Command::new(env!("CARGO"))
            .args(["tree", "--workspace", "--locked", "--offline", "--edges", edges])
            .args(["--prefix", "none", "--format", "{f}"])
            .current_dir(root())
            .output()
            .unwrap();
        assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
        String::from_utf8_lossy(&tree.stdout).contains("mutants")
    };
    assert!(!has_mutants("normal,build"), "`cargo build` compiles the mutants");
    assert!(
        has_mutants("normal,build,dev"),
        "test builds should include the mutants"
    );
}

#[test]
fn core_crates_do_not_depend_on_protobuf() {
    for directory in [
        "actors",
        "actors/analysis/detectors",
        "actors/analysis/learning",
        "actors/analysis/planning",
        "actors/simulation/simulator",
        "cluster-config",
    ] {
        let dependency_names = dependencies(&manifest(directory));
        assert!(
            !dependency_names.contains("prost") && !dependency_names.contains("tonic"),
            "{directory} depends on prost or tonic"
        );
    }
}

#[test]
fn the_public_api_of_the_actors_exposes_no_ractor_type() {
    for path in sources(&root().join("actors/src")) {
        let text = std::fs::read_to_string(&path).unwrap();
        for (number, line) in text.lines().enumerate() {
            let public = line.trim_start().starts_with("pub ") && line.contains("ractor::");
            assert!(!public, "{}:{}: {line}", path.display(), number + 1);
        }
    }
}
