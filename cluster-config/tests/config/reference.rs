//! `docs/reference/configuration.md` says what the code does.

use portcullis_test_support::ReferencePage;

#[test]
fn the_reference_is_what_the_schema_says() {
    let mut page = ReferencePage::open("configuration.md");
    page.replace(portcullis_config::reference());
    page.check();
}
