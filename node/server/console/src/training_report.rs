//! Translates a training report when it is read. The worker writes one English page for all readers, and encloses each
//! text in comments that hold its typed form: `<!--text:BASE64-->English<!--/text-->`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, PreEscaped, html};
use portcullis_proto::v1 as pb;
use prost::Message as _;

use crate::language::language;

const START: &str = "<!--text:";
const END: &str = "<!--/text-->";

/// Renders an English text of a training report so that the console can translate it from `facts`.
pub fn translatable_text(english: &str, facts: &pb::Detail) -> Markup {
    let start = format!("{START}{}-->", STANDARD.encode(facts.encode_to_vec()));
    html! { (PreEscaped(start)) (english) (PreEscaped(END)) }
}

/// Returns the page in the user's language. Texts without a translation, and reports of older releases, stay English.
pub(crate) fn translate(page: &[u8]) -> String {
    let page = String::from_utf8_lossy(page);
    let Some((head, texts)) = page.split_once(START) else {
        return page.into_owned();
    };
    let mut translated = head.replacen(
        "<html lang=\"en\">",
        &format!("<html lang=\"{}\">", language().code()),
        1,
    );
    for piece in texts.split(START) {
        let (encoded, rest) = piece.split_once("-->").unwrap_or(("", piece));
        let (english, after) = rest.split_once(END).unwrap_or((rest, ""));
        match translate_text(encoded) {
            Some(text) => translated.push_str(&html! { (text) }.into_string()),
            None => translated.push_str(english),
        }
        translated.push_str(after);
    }
    translated
}

fn translate_text(encoded: &str) -> Option<String> {
    let bytes = STANDARD.decode(encoded).ok()?;
    crate::detail::translate(&pb::Detail::decode(bytes.as_slice()).ok()?)
}

#[cfg(test)]
mod tests {
    use portcullis_proto::v1::detail_value::Kind;

    use super::*;
    use crate::language::in_german;

    fn text(english: &str, id: &str, value: Kind) -> Markup {
        let argument = pb::DetailArgument {
            name: "value".to_owned(),
            value: Some(pb::DetailValue { kind: Some(value) }),
        };
        let facts = pb::Detail {
            id: id.to_owned(),
            arguments: vec![argument],
        };
        translatable_text(english, &facts)
    }

    #[test]
    fn each_reader_gets_the_report_in_their_language() {
        let page = html! {
            html lang="en" {
                b { (text("7.5 %", "commission-percent", Kind::Number("7.5".to_owned()))) }
                i { (text("Before: <x>", "commission-before", Kind::Text("<x>".to_owned()))) }
                u { (text("New", "from-a-newer-release", Kind::Flag(true))) }
            }
        };
        let page = page.into_string();
        assert_eq!(
            in_german(|| translate(page.as_bytes())),
            r#"<html lang="de"><b>7,5 %</b><i>Vorher: &lt;x&gt;</i><u>New</u></html>"#
        );
        assert_eq!(
            translate(page.as_bytes()),
            r#"<html lang="en"><b>7.5 %</b><i>Before: &lt;x&gt;</i><u>New</u></html>"#
        );
        let old = r#"<html lang="en">Limits</html>"#;
        assert_eq!(in_german(|| translate(old.as_bytes())), old);
    }
}
