//! Which package may depend on which, and where the large libraries may appear. The code map of `ARCHITECTURE.md` is the rule.

use std::collections::{BTreeMap, BTreeSet};

use crate::{manifest, members, root, sources};

/// Libraries that may appear in these places only.
const CONFINED: &[(&str, &[&str])] = &[
    ("openraft", &["node/consensus"]),
    ("sled", &["node/consensus"]),
    ("rusqlite", &["node/personal", "node/search"]),
    ("cel", &["actors/rules"]),
    ("edifact-rs", &["actors/edifact"]),
    ("parquet", &["node/lake"]),
    ("voprf", &["node/sharing"]),
    ("ractor", &["actors"]),
    // It replaces clock and entropy of the C library in whatever links it.
    ("mad-turmoil", &["chaos-tests/sim"]),
    ("turmoil", &["chaos-tests/sim"]),
];

/// What the pure core must not depend on.
const BANNED_FROM_DOMAIN: &[&str] = &["serde", "tokio", "rand", "prost", "tonic", "futures", "tracing"];

/// Dependencies that end up in the product; those of tests may reach further.
fn dependencies(manifest: &toml::Table) -> BTreeSet<String> {
    ["dependencies", "build-dependencies"]
        .iter()
        .filter_map(|section| manifest.get(*section)?.as_table())
        .flat_map(|table| table.keys().cloned())
        .collect()
}

/// The rows of the code map: for each directory, its package and the packages that it depends on.
fn code_map() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let page = std::fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let row = |line: &str| {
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
    page.lines().filter_map(row).collect()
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
fn large_libraries_stay_where_they_belong() {
    for directory in members() {
        let all = dependencies(&manifest(&directory));
        for (library, home) in CONFINED {
            assert!(
                !all.contains(*library) || home.contains(&directory.as_str()),
                "{directory} depends on {library}, which belongs in {home:?}"
            );
        }
    }
}

#[test]
fn the_domain_stays_pure() {
    let all = dependencies(&manifest("actors/domain"));
    for banned in BANNED_FROM_DOMAIN {
        assert!(!all.contains(*banned), "actors/domain depends on {banned}");
    }
    for path in sources(&root().join("actors/domain/src")) {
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
        // Readings are raw measurements and not replicated state.
        assert!(
            !floats || path.ends_with("reading.rs") || path.ends_with("reading/detector.rs"),
            "{} uses floats",
            path.display()
        );
    }
}

/// Mutation points reach a build only through dev-dependencies, or through a feature that the command names.
#[test]
fn nothing_that_is_shipped_is_built_with_mutants() {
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
    assert!(has_mutants("normal,build,dev"), "mutation tests need a second build");
}

#[test]
fn protobuf_meets_the_domain_only_in_wire() {
    for directory in [
        "actors",
        "actors/detectors",
        "actors/learning",
        "actors/simulator",
        "cluster-config",
    ] {
        let all = dependencies(&manifest(directory));
        assert!(
            !all.contains("prost") && !all.contains("tonic"),
            "{directory} knows protobuf"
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
