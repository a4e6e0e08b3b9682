//! Generates `docs/reference/alarms.md`: the domain's alarms, with the console's priorities and remedies.

use std::collections::BTreeSet;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::{CodecError, from_bytes, to_bytes};
use portcullis_proto::v1 as pb;
use portcullis_test_support::ReferencePage;

use super::{priority_level, remedy};

/// Returns sample keys for every alarm kind, including each fixed name such as `recovery:frozen`. Only the binary codec
/// knows all the kinds. An encoded key is a tag byte followed by a subject, so this function tries every tag with a
/// range of subjects and keeps the keys that decode.
fn samples() -> Vec<AlarmKey> {
    let ids = [
        Vec::new(),
        to_bytes(&1_u32),
        to_bytes(&1_u64),
        to_bytes(&"A1".to_owned()),
    ];
    let mut subjects = ids.to_vec();
    for id in &ids {
        subjects.extend((0..=u8::MAX).map(|variant| [id.as_slice(), &[variant]].concat()));
        subjects.extend((0..=u8::MAX).map(|variant| [&[variant][..], id.as_slice()].concat()));
    }
    let mut keys = Vec::new();
    for tag in 0..=u8::MAX {
        let decode = |subject: &[u8]| from_bytes::<AlarmKey>(&[&[tag][..], subject].concat());
        if !matches!(decode(&[]), Err(CodecError::UnknownTag { .. })) {
            let previous_len = keys.len();
            keys.extend(subjects.iter().filter_map(|subject| decode(subject).ok()));
            assert!(keys.len() > previous_len, "add a subject for the alarm with tag {tag}");
        }
    }
    keys
}

/// Returns a key's name pattern, such as `exit:CONTAINER` or `recovery:frozen`. The placeholders come from the parser's
/// error message.
fn pattern(key: &AlarmKey) -> String {
    let usage = "".parse::<AlarmKey>().unwrap_err().to_string();
    let prefix = format!("{}:", key.kind());
    let subject = usage
        .split([' ', ','])
        .find_map(|word| word.strip_prefix(prefix.as_str()));
    let subject = subject.unwrap_or_else(|| panic!("{prefix} is missing from: {usage}"));
    match subject.starts_with('<') && subject != "<kind>" {
        true => format!("{prefix}{}", subject.replace(['<', '>'], "").to_uppercase()),
        false => key.to_string().replace(":1", ":ID"),
    }
}

#[test]
fn every_alarm_is_listed_with_its_priority_and_remedy() {
    let names = BTreeSet::from_iter(samples().iter().map(pattern));
    let alarms = Vec::from_iter(names.into_iter().map(|name| pb::Alarm {
        name,
        ..pb::Alarm::default()
    }));
    let mut page = ReferencePage::open("alarms.md");
    for priority in BTreeSet::from_iter(alarms.iter().map(priority_level)) {
        let rows = alarms
            .iter()
            .filter(|alarm| priority_level(alarm) == priority)
            .map(|alarm| {
                assert!(!remedy(alarm).is_empty(), "{} has no remedy", alarm.name);
                [format!("`{}`", alarm.name), remedy(alarm)]
            });
        page.table(&format!("priority {priority}"), ["Alarm", "What to do"], rows);
    }
    page.check();
}

#[test]
fn exactly_the_alarms_of_priority_1_are_mailed() {
    for key in samples() {
        let alarm = pb::Alarm {
            name: key.to_string(),
            ..pb::Alarm::default()
        };
        assert_eq!(key.is_urgent(), priority_level(&alarm) == 1, "{key}");
    }
}
