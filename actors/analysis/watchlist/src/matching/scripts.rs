//! Replaces legal forms in non-Latin scripts with Latin equivalents. If transliterated, they would be mistaken for
//! words of the name. Any change needs a new `MATCHER_VERSION`.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

/// Each Latin legal form with its non-Latin equivalents, in lower case without full stops or quotes. `_` represents a
/// space.
const LEGAL_FORMS: [(&str, &str); 4] = [
    (
        "jsc",
        "株式会社 株式會社 (株) ㈱ ㍿ ㊑ 주식회사 주식_회사 (주) ㈜ 股份有限公司 股份公司 (股) มหาชน บมจ \
         αε ανωνυμη_εταιρεια ανώνυμη_εταιρεία ат пат прат ват зат аат еад ақ акціонерне_товариство \
         публічне_акціонерне_товариство приватне_акціонерне_товариство адкрытае_акцыянернае_таварыства \
         სს փբը բբը شمع سهامی_خاص سهامی_عام مساهمة المساهمة",
    ),
    (
        "ltd",
        "有限会社 有限會社 (有) ㈲ 合同会社 (同) 유한회사 유한책임회사 (유) 有限公司 有限责任公司 有限責任公司 จำกัด บจก \
         επε ικε таа жшс ххк შპს սպը בעמ ذمم شذمم شمم المحدودة ذات_مسؤولية_محدودة با_مسئولیت_محدود \
         प्राइवेट_लिमिटेड लिमिटेड प्रा_लि",
    ),
    (
        "lp",
        "合資会社 合名会社 (資) (名) ㈾ ㈴ 합자회사 합명회사 (합) 有限合伙 ห้างหุ้นส่วนจำกัด หจก",
    ),
    ("co", "公司 会社 會社 회사 บริษัท شركة شرکت شركه"),
];
const IGNORED_PUNCTUATION: [char; 3] = ['.', '"', '״'];

/// Each non-Latin form with its Latin equivalent, keyed by the form's first character.
static FORMS_BY_FIRST_CHAR: LazyLock<HashMap<char, Vec<(&str, &str)>>> = LazyLock::new(|| {
    let mut table: HashMap<_, Vec<_>> = HashMap::new();
    for (latin, forms) in LEGAL_FORMS {
        for form in forms.split_whitespace() {
            table
                .entry(form.chars().next().unwrap_or_default())
                .or_default()
                .push((form, latin));
        }
    }
    table
});

/// Replaces each known non-Latin legal form in `text` with its Latin equivalent.
pub(super) fn latinize_legal_forms(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let (mut result, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(c) = rest.chars().next() {
        // Thai and the East Asian scripts have no spaces between words.
        let is_unspaced = matches!(c, '(' | '\u{e00}'..='\u{e7f}' | '\u{3000}'..);
        let may_begin = is_unspaced || !result.ends_with(char::is_alphabetic);
        let forms = may_begin
            .then(|| FORMS_BY_FIRST_CHAR.get(&fold_char(c)))
            .flatten()
            .into_iter()
            .flatten();
        let longest = forms
            .filter_map(|(form, latin)| Some((strip_legal_form(rest, form)?, *latin)))
            .filter(|(after, _)| is_unspaced || !after.starts_with(char::is_alphabetic))
            .min_by_key(|(after, _)| after.len());
        if let Some((after, latin)) = longest {
            result.extend([" ", latin, " "]);
            rest = after;
        } else {
            result.push(c);
            rest = &rest[c.len_utf8()..];
        }
    }
    Cow::Owned(result)
}

fn fold_char(c: char) -> char {
    match c {
        '（' => '(',
        '）' => ')',
        _ if c.is_whitespace() => '_',
        _ => c.to_lowercase().next().unwrap_or(c),
    }
}

/// Returns the remainder of `text` if it starts with `form`.
fn strip_legal_form<'t>(text: &'t str, form: &str) -> Option<&'t str> {
    form.chars().try_fold(text, |rest, expected| {
        rest.strip_prefix(IGNORED_PUNCTUATION)
            .unwrap_or(rest)
            .strip_prefix(|c| fold_char(c) == expected)
    })
}
