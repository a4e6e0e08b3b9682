//! Checks that Cargo targets with `test = false` or `doctest = false` really contain no such tests. These settings save
//! build time, but Cargo would silently skip a test that is added to the target later.

use std::path::PathBuf;

use crate::{manifest, members, root, sources};

fn is_disabled(target: &toml::Value, key: &str) -> bool {
    target.get(key).and_then(toml::Value::as_bool) == Some(false)
}

fn has_unit_test(source: &str) -> bool {
    let markers = ["#[test]", "#[tokio::test", "#[cfg(test)]"];
    source
        .lines()
        .any(|line| markers.iter().any(|marker| line.trim_start().starts_with(marker)))
}

/// Whether a doc comment has a fenced block that rustdoc would compile.
fn has_doctest(source: &str) -> bool {
    let rust_fence_tags = ["", "rust", "no_run", "should_panic", "compile_fail"];
    source
        .lines()
        .map(str::trim_start)
        .filter_map(|line| line.strip_prefix("///").or_else(|| line.strip_prefix("//!")))
        .filter_map(|comment| comment.trim().strip_prefix("```"))
        .step_by(2)
        .any(|language| language.split(',').any(|word| rust_fence_tags.contains(&word.trim())))
}

fn assert_no_tests(files: &[PathBuf], has_test: fn(&str) -> bool, member: &str, key: &str) {
    for file in files {
        assert!(
            !has_test(&std::fs::read_to_string(file).unwrap()),
            "{} has a test that never runs; remove `{key} = false` from {member}/Cargo.toml",
            file.display()
        );
    }
}

/// Returns the files of a binary that shares `src` with a library: its root and the modules declared there.
fn binary_sources(main: PathBuf, package_sources: &[PathBuf]) -> Vec<PathBuf> {
    let text = std::fs::read_to_string(&main).unwrap();
    let modules: Vec<PathBuf> = text
        .lines()
        .filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';'))
        .map(|name| main.with_file_name(name))
        .collect();
    let is_module = |file: &&PathBuf| modules.iter().any(|module| file.with_extension("").starts_with(module));
    package_sources
        .iter()
        .filter(is_module)
        .cloned()
        .chain([main])
        .collect()
}

#[test]
fn no_target_with_tests_has_them_disabled() {
    for member in members() {
        let manifest = manifest(&member);
        let package_sources = sources(&root().join(&member).join("src"));
        if let Some(library) = manifest.get("lib") {
            if is_disabled(library, "test") {
                assert_no_tests(&package_sources, has_unit_test, &member, "test");
            }
            if is_disabled(library, "doctest") {
                assert_no_tests(&package_sources, has_doctest, &member, "doctest");
            }
        }
        let binaries = manifest
            .get("bin")
            .and_then(toml::Value::as_array)
            .into_iter()
            .flatten();
        for binary in binaries.filter(|binary| is_disabled(binary, "test")) {
            let main = root().join(&member).join(binary["path"].as_str().unwrap());
            assert_no_tests(&binary_sources(main, &package_sources), has_unit_test, &member, "test");
        }
    }
}

#[test]
fn detection_ignores_comments_and_non_rust_blocks() {
    assert!(has_unit_test("mod tests {\n    #[test]\n    fn one() {}\n}"));
    assert!(!has_unit_test("// See the #[test] attribute."));
    assert!(has_doctest("//! ```text\n//! a\n//! ```\n/// ```\n/// b();\n/// ```"));
    assert!(has_doctest("/// ```rust,no_run\n/// b();\n/// ```"));
    assert!(!has_doctest("//! ```toml\n//! a = 1\n//! ```"));
}
