//! Checks that `docs/reference/configuration.md` matches the config schema.

use portcullis_test_support::ReferencePage;

#[test]
fn reference_page_matches_schema() {
    let mut page = ReferencePage::open("configuration.md");
    page.replace(portcullis_config::reference());
    page.check();
}
