//! Composes messages. They are built from the outbox's counts, so they cannot name a container, a person or a reason.

use jiff::tz::TimeZone;
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::{Address, Message};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::mail::AlarmCount;
use portcullis_proto::v1 as pb;
use portcullis_wire::detail::encode_detail;

use crate::platform::Translator;

/// A message's texts. They are rendered when the settings, which name the language, have been loaded.
pub(super) struct Content {
    subject: Detail,
    intro: Detail,
    items: Vec<Detail>,
    translate: Translator,
}

impl Content {
    pub(super) fn test(translate: Translator) -> Self {
        Self {
            subject: detail!("mail-test-subject"),
            intro: detail!("mail-test-body"),
            items: Vec::new(),
            translate,
        }
    }

    pub(super) fn alarms(pending: &[(&str, AlarmCount)], zone: &TimeZone, translate: Translator) -> Self {
        let mut items = Vec::new();
        for (kind, alarms) in pending {
            let latest = jiff::Timestamp::from_millisecond(alarms.latest.0 as i64).unwrap_or_default();
            let latest = jiff::ZonedDateTime::new(latest, zone.clone());
            let [year, month, day, time] = ["%Y", "%m", "%d", "%R %Z"].map(|field| latest.strftime(field).to_string());
            let time = detail!("mail-time", year, month, day, time);
            items.push(detail!(
                "mail-line",
                kind = kind_label(kind),
                count = alarms.count,
                time
            ));
        }
        let count: u64 = pending.iter().map(|(_, alarms)| alarms.count).sum();
        Self {
            subject: detail!("mail-subject", count),
            intro: detail!("mail-intro"),
            items,
            translate,
        }
    }

    /// Returns the subject and the body.
    fn render(&self, settings: &pb::MailSettings) -> (String, String) {
        let text = |detail: &Detail| {
            (self.translate)(&settings.language, &encode_detail(detail)).unwrap_or_else(|| detail.to_string())
        };
        let items = String::from_iter(self.items.iter().map(|item| format!("- {}\n", text(item))));
        let link = format!("{}\n{}/alarms\n", text(&detail!("mail-link")), settings.console_url);
        let mut paragraphs = vec![text(&self.intro) + "\n", items, link];
        paragraphs.retain(|paragraph| !paragraph.is_empty());
        (text(&self.subject), paragraphs.join("\n"))
    }

    /// Builds the message for the recipient at `index`. Returns `None` if the settings do not give valid headers.
    pub(super) fn to_message(&self, settings: &pb::MailSettings, index: usize) -> Option<Message> {
        let sender: Address = settings.sender.parse().ok()?;
        let name = Some(settings.sender_name.clone()).filter(|name| !name.is_empty());
        // Suppresses out-of-office replies (RFC 3834).
        let auto_submitted = HeaderName::new_from_ascii_str("Auto-Submitted");
        let (subject, body) = self.render(settings);
        Message::builder()
            .message_id(Some(format!("<{:032x}@{}>", rand::random::<u128>(), sender.domain())))
            .from(Mailbox::new(name, sender))
            .to(Mailbox::new(None, settings.recipients.get(index)?.parse().ok()?))
            .subject(subject)
            .header(lettre::message::header::MIME_VERSION_1_0)
            .header(ContentType::TEXT_PLAIN)
            .raw_header(HeaderValue::new(auto_submitted, "auto-generated".to_owned()))
            .body(body)
            .ok()
    }
}

fn kind_label(kind: &str) -> Detail {
    match kind {
        "collector" => detail!("mail-kind-collector"),
        "exit" => detail!("mail-kind-exit"),
        "late" => detail!("mail-kind-late"),
        "radiation" => detail!("mail-kind-radiation"),
        "recovery" => detail!("mail-kind-recovery"),
        "scan" => detail!("mail-kind-scan"),
        "transit" => detail!("mail-kind-transit"),
        "split" => detail!("mail-kind-split"),
        "undelivered" => detail!("mail-kind-undelivered"),
        other => Detail::verbatim(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_in_the_language_of_the_settings_or_else_in_english() {
        let content =
            Content::test(|tag, text| (tag == "fr" && text.id == "mail-test-subject").then(|| "Essai".to_owned()));
        let render = |language: &str| {
            content.render(&pb::MailSettings {
                language: language.to_owned(),
                ..Default::default()
            })
        };
        let ((french_subject, french_body), (subject, body)) = (render("fr"), render(""));
        assert_eq!([french_subject, subject], ["Essai", "Portcullis: test message"]);
        assert_eq!(french_body, body);
        assert!(
            body.ends_with("address.\n\nOpen the console for the details:\n/alarms\n"),
            "{body}"
        );
    }
}
