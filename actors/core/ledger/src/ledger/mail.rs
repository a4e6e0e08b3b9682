//! Maintains the outbox for e-mail about urgent alarms. An alarm is counted by the log entry that raises it, and stays
//! pending until the leader reports its delivery.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::mail::{AlarmCount, Outbox, Recipient};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::transitions::LogPosition;

use super::{Decision, Ledger};

impl Ledger {
    /// Returns the e-mail outbox, or `None` while e-mail is turned off.
    pub fn mail_outbox(&self) -> Option<&Outbox> {
        self.mail.as_ref()
    }

    /// Ignores recipients that were removed, or whose cursor would not advance.
    pub(super) fn record_mail_sent(&self, ids: &[u64], totals: &[(String, u64)]) -> Result<Decision, Refusal> {
        let advances = |recipient: &&Recipient| {
            ids.contains(&recipient.id) && totals.iter().any(|(kind, total)| recipient.sent_count(kind) < *total)
        };
        let known = self.mail.iter().flat_map(|outbox| &outbox.recipients);
        let recipients = Vec::from_iter(known.filter(advances).map(|recipient| recipient.id));
        let totals = totals.to_vec();
        match recipients.is_empty() {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::MailSent { recipients, totals }),
        }
    }

    pub(super) fn evolve_mail_settings(&mut self, settings: Option<Digest>, ids: &[u64]) {
        self.alarms.remove(&AlarmKey::Mail);
        let previous = self.mail.take().map(|outbox| (outbox.recipients, outbox.raised));
        let (known, raised) = previous.unwrap_or_default();
        // A new address may correct a mistyped one, so it gets every alarm that anyone still lacks.
        let least_sent = |kind: &str| known.iter().map(|other| other.sent_count(kind)).min().unwrap_or(0);
        let recipients = Vec::from_iter(ids.iter().map(|&id| {
            let existing = known.iter().find(|recipient| recipient.id == id);
            existing.cloned().unwrap_or_else(|| Recipient {
                id,
                sent_at: None,
                sent: raised.keys().map(|kind| (kind.clone(), least_sent(kind))).collect(),
            })
        }));
        self.mail = settings.map(|settings| Outbox {
            settings,
            recipients,
            suspended: false,
            raised,
        });
    }

    pub(super) fn evolve_mail_sent(&mut self, at: Timestamp, ids: &[u64], totals: &[(String, u64)]) {
        let known = self.mail.iter_mut().flat_map(|outbox| &mut outbox.recipients);
        for recipient in known.filter(|recipient| ids.contains(&recipient.id)) {
            recipient.sent_at = Some(at);
            for (kind, total) in totals {
                let sent = recipient.sent_count(kind).max(*total);
                recipient.sent.insert(kind.clone(), sent);
            }
        }
    }

    /// Counts an urgent alarm that is about to be raised, unless it repeats a condition that is active or shelved.
    pub(super) fn count_for_mail(&mut self, key: &AlarmKey, at: Timestamp) {
        let Some(outbox) = self.mail.as_mut().filter(|_| key.is_urgent()) else {
            return;
        };
        let is_shelved = self.alarms.get(key).is_some_and(|alarm| alarm.is_shelved(at));
        if key.is_incident() || !(is_shelved || self.alarms.is_raised(key)) {
            let count = outbox.raised.get(key.kind()).map_or(0, |raised| raised.count) + 1;
            outbox
                .raised
                .insert(key.kind().to_owned(), AlarmCount { count, latest: at });
        }
    }

    pub(super) fn suspend_mail_after_restore(&mut self, position: LogPosition) {
        if let Some(outbox) = &mut self.mail {
            outbox.suspended = true;
            self.alarms.remove(&AlarmKey::Mail);
            self.raise_or_renew_alarm(AlarmKey::Mail, position.entry, position.at, detail!("mail-suspended"));
        }
    }

    pub(super) fn resume_mail(&mut self) {
        if let Some(outbox) = self.mail.as_mut().filter(|outbox| outbox.suspended) {
            outbox.suspended = false;
            self.alarms.remove(&AlarmKey::Mail);
        }
    }
}
