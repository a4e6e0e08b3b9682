//! Composes messages. They are built from the outbox's counts, so they cannot name a container, a person or a reason.

use jiff::tz::TimeZone;
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::{Address, Message};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::mail::AlarmCount;
use portcullis_proto::v1 as pb;

pub(super) struct Content {
    subject: String,
    body: String,
}

impl Content {
    pub(super) fn test() -> Self {
        Self {
            subject: detail!("mail-test-subject").to_string(),
            body: detail!("mail-test-body").to_string(),
        }
    }

    pub(super) fn alarms(pending: &[(&str, AlarmCount)], zone: &TimeZone) -> Self {
        let mut body = format!("{}\n", detail!("mail-intro"));
        for (kind, alarms) in pending {
            let latest = jiff::Timestamp::from_millisecond(alarms.latest.0 as i64).unwrap_or_default();
            let time = jiff::ZonedDateTime::new(latest, zone.clone())
                .strftime("%F %R %Z")
                .to_string();
            let line = detail!("mail-line", kind = kind_label(kind), count = alarms.count, time);
            body += &format!("\n- {line}");
        }
        let count: u64 = pending.iter().map(|(_, alarms)| alarms.count).sum();
        let subject = detail!("mail-subject", count).to_string();
        Self { subject, body }
    }

    /// Builds the message for the recipient at `index`. Returns `None` if the settings do not give valid headers.
    pub(super) fn to_message(&self, settings: &pb::MailSettings, index: usize) -> Option<Message> {
        let sender: Address = settings.sender.parse().ok()?;
        let name = Some(settings.sender_name.clone()).filter(|name| !name.is_empty());
        // Suppresses out-of-office replies (RFC 3834).
        let auto_submitted = HeaderName::new_from_ascii_str("Auto-Submitted");
        let link = format!("{}\n{}/alarms", detail!("mail-link"), settings.console_url);
        Message::builder()
            .message_id(Some(format!("<{:032x}@{}>", rand::random::<u128>(), sender.domain())))
            .from(Mailbox::new(name, sender))
            .to(Mailbox::new(None, settings.recipients.get(index)?.parse().ok()?))
            .subject(self.subject.as_str())
            .header(lettre::message::header::MIME_VERSION_1_0)
            .header(ContentType::TEXT_PLAIN)
            .raw_header(HeaderValue::new(auto_submitted, "auto-generated".to_owned()))
            .body(format!("{}\n\n{link}\n", self.body))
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
