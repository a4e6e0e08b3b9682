//! Reads the English sentences of findings, alarms and watch-list matches without facts, such as those from before
//! cluster version 7.

use crate::language::language;

/// Translates the detail of a finding or alarm, if the language's `details.po` has a match.
pub(super) fn translate_detail(text: &str) -> Option<String> {
    text.contains(char::is_lowercase)
        .then(|| language().translate_stored("details.po", text))?
}

/// Translates the explanation of why a name matched a watch list, if the language's `matches.po` has every part of it.
pub(super) fn translate_match_reason(text: &str) -> Option<String> {
    let parts = text.split("; ").map(|part| {
        let (words, score_penalty) = part.split_at(part.rfind(" (-").unwrap_or(part.len()));
        Some(language().translate_stored("matches.po", words)? + score_penalty)
    });
    Some(parts.collect::<Option<Vec<_>>>()?.join("; "))
}

/// Replaces internal stage names in an alarm's English detail with plain words. The detail is replicated state, so it
/// cannot be changed at its source.
pub(super) fn readable_alarm_detail(detail: &str) -> String {
    let stages = [
        ("announced", "not released"),
        ("profiled", "not released"),
        ("queued", "awaiting a scan"),
        ("assigned", "called to a lane"),
        ("in_pass", "being scanned"),
        ("under_review", "held for review"),
    ];
    stages.iter().fold(detail.to_owned(), |text, (stage, words)| {
        text.replace(&format!("left and is {stage}"), &format!("left while {words}"))
    })
}

pub(super) fn latest_cause(detail: &str) -> &str {
    detail.split(". Earlier: ").next().unwrap_or_default()
}

pub(super) fn is_technical(detail: &str) -> bool {
    ["sigma", " dB", "power "].iter().any(|term| detail.contains(term))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn translates_details_and_preserves_numbers() {
        for (english, german) in [
            (
                "measured 31590 kg, declared 24292 kg, sigma 459 kg",
                "gemessen 31590 kg, angemeldet 24292 kg, Sigma 459 kg",
            ),
            (
                "axle 2 carries 12100 kg; the limit is 11500 kg",
                "Achse 2 trägt 12100 kg; zulässig sind 11500 kg",
            ),
            (
                "the radiation portal detected Co-60 and neutrons in A1",
                "Das Strahlungsportal hat Co-60 und Neutronen in A1 erkannt",
            ),
        ] {
            assert_eq!(in_german(|| translate_detail(english)).unwrap(), german);
            assert_eq!(translate_detail(english), None);
        }
    }

    #[test]
    fn exit_alarm_hides_internal_stage_name() {
        assert_eq!(
            readable_alarm_detail("A1 left and is under_review; gate west"),
            "A1 left while held for review; gate west"
        );
    }

    #[test]
    fn translates_match_reason_and_preserves_names() {
        let english = r#""zarvo" sounds like "sarvo" (-4); legal form none, listed "ooo" (-2); same country RU"#;
        let german = r#""zarvo" klingt wie "sarvo" (-4); Rechtsform: keine, gelistet: "ooo" (-2); gleiches Land RU"#;
        assert_eq!(in_german(|| translate_match_reason(english)).unwrap(), german);
        assert_eq!(translate_match_reason(english), None);
        assert_eq!(
            in_german(|| translate_match_reason("different word order (-1); a new reason")),
            None
        );
    }
}
