//! Checks that `docs/reference/configuration.md` matches the config schema.

use portcullis_test_support::ReferencePage;

#[test]
fn the_reference_is_what_the_schema_says() {
    let mut page = ReferencePage::open("configuration.md");
    page.replace(portcullis_config::reference());
    page.check();
}
