//! Tests for webhook state in the ledger: cursors, replays, secret rotation, restores and superseded releases.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{ClusterCommand, Command, ExternalBody, WebhookCommand};
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{ClusterId, Digest, EntryNo, Timestamp, WebhookName};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::RefusalReason::{InvalidArgument, TooMany, UnknownWebhook};
use portcullis_domain::version::Version;
use portcullis_domain::webhook::{OVERLAP_MAX_MS, Progress, Suspension, Target, WEBHOOKS_MAX, Webhook};
use portcullis_ledger::Ledger;

use crate::golden::assert_strict_decoding;
use crate::selection::port::{CommandResult, PASSIVE_LANE, Port};

const SECRET: Digest = Digest([0x31; 32]);

fn webhook_name() -> WebhookName {
    "tos".parse().unwrap()
}

impl Port {
    fn webhook_command(&mut self, name: &str, command: WebhookCommand) -> CommandResult {
        let name = name.parse().unwrap();
        self.external("admin", ExternalBody::Webhook { name, command })
    }

    fn add_webhook(&mut self, name: &str, path: &str, from: Option<u64>) -> CommandResult {
        let target = Target {
            url: format!("https://tos.example/{path}"),
            subscriber: Some("system/tos-1".parse().unwrap()),
            kinds: vec!["clearance_changed".to_owned()],
        };
        let (secret, from) = (SECRET, from.map(EntryNo));
        self.webhook_command(name, WebhookCommand::Add { target, secret, from })
    }

    fn replay_webhook(&mut self, from: Option<u64>) -> CommandResult {
        self.webhook_command(
            "tos",
            WebhookCommand::Replay {
                from: from.map(EntryNo),
            },
        )
    }

    fn rotate_webhook(&mut self, secret: u8, overlap_ms: u64) -> CommandResult {
        let secret = Digest([secret; 32]);
        self.webhook_command("tos", WebhookCommand::RotateSecret { secret, overlap_ms })
    }

    /// Reports delivery progress, where `next` is the next entry to deliver. `run` identifies the delivery run by the
    /// log entry that added or last replayed the webhook.
    fn advance_webhook(&mut self, run: EntryNo, next: u64) {
        let (name, next) = (webhook_name(), EntryNo(next));
        let progress = vec![Progress { name, run, next }];
        self.cluster(ClusterCommand::AdvanceWebhooks { progress }).unwrap();
    }

    fn suspend_webhook(&mut self, run: EntryNo) {
        self.cluster(ClusterCommand::SuspendWebhook {
            name: webhook_name(),
            run,
        })
        .unwrap();
    }

    fn webhook(&self) -> Webhook {
        self.ledger.webhooks().get(&webhook_name()).unwrap().clone()
    }

    fn has_webhook_alarm(&self) -> bool {
        self.ledger.alarms().is_raised(&AlarmKey::Webhook(webhook_name()))
    }

    /// Asserts that a snapshot and a log replay both reproduce the ledger's webhooks.
    fn assert_webhooks_consistent(&self) {
        assert_eq!(from_bytes::<Ledger>(&to_bytes(&self.ledger)).as_ref(), Ok(&self.ledger));
        let mut replayed = Ledger::new();
        for leaf in &self.leaves {
            replayed.replay(leaf.clone());
        }
        assert_eq!(replayed.webhooks(), self.ledger.webhooks());
    }
}

fn port_with_webhook() -> Port {
    let mut port = Port::without_budget(Version::NEWEST);
    port.add_webhook("tos", "a", Some(10)).unwrap();
    port
}

#[test]
fn a_webhook_starts_after_its_own_entry_and_names_and_urls_are_unique() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.add_webhook("tos", "a", None).unwrap();
    assert_eq!(port.webhook().cursor.0, port.leaves.len() as u64);
    assert_eq!(port.add_webhook("tos", "b", None), Err(InvalidArgument));
    assert_eq!(port.add_webhook("other", "a", None), Err(InvalidArgument));
    assert_eq!(port.add_webhook("a\"b", "b", None), Err(InvalidArgument));
    assert_eq!(
        port.webhook_command("other", WebhookCommand::Remove),
        Err(UnknownWebhook)
    );
    for name in (1..WEBHOOKS_MAX).map(|number| number.to_string()) {
        port.add_webhook(&name, &name, None).unwrap();
    }
    assert_eq!(port.add_webhook("other", "b", None), Err(TooMany));
    port.assert_webhooks_consistent();
}

#[test]
fn replay_never_advances_cursor_and_ignores_stale_progress() {
    let mut port = port_with_webhook();
    let first_run = port.webhook().run;
    port.advance_webhook(first_run, 30);
    let log_size_before = port.leaves.len();
    port.advance_webhook(first_run, 20);
    assert_eq!((port.webhook().cursor.0, port.leaves.len()), (30, log_size_before));

    port.replay_webhook(Some(40)).unwrap();
    assert_eq!(port.webhook().cursor.0, 30);
    assert_eq!(
        port.replay_webhook(Some(9)),
        Err(InvalidArgument),
        "a replay cannot start before the webhook's first entry"
    );
    port.replay_webhook(Some(10)).unwrap();
    port.advance_webhook(first_run, 50);
    port.suspend_webhook(first_run);
    assert_eq!((port.webhook().cursor.0, port.webhook().suspended), (10, None));
    port.assert_webhooks_consistent();
}

#[test]
fn a_suspension_raises_the_alarm_until_a_replay_or_the_removal() {
    let mut port = port_with_webhook();
    port.suspend_webhook(port.webhook().run);
    // `Gone` means that the receiver responded with HTTP 410.
    assert!(port.has_webhook_alarm() && port.webhook().suspended == Some(Suspension::Gone));
    port.replay_webhook(None).unwrap();
    assert!(!port.has_webhook_alarm() && port.webhook().suspended.is_none());
    port.suspend_webhook(port.webhook().run);
    port.webhook_command("tos", WebhookCommand::Remove).unwrap();
    assert!(!port.has_webhook_alarm());
    port.assert_webhooks_consistent();
}

#[test]
fn a_replaced_secret_signs_during_the_overlap_and_secrets_in_use_cannot_be_erased() {
    let mut port = port_with_webhook();
    let erase = |port: &mut Port| {
        let records = vec![(None, SECRET)];
        port.cluster(ClusterCommand::ExpirePersonalData { records })
    };
    assert_eq!(port.rotate_webhook(2, OVERLAP_MAX_MS + 1), Err(InvalidArgument));
    port.rotate_webhook(2, 1000).unwrap();
    let (now, webhook) = (port.ledger.now().0, port.webhook());
    assert_eq!(
        webhook
            .unexpired_previous_secret(Timestamp(now + 999))
            .map(|(secret, _)| secret),
        Some(SECRET)
    );
    assert_eq!(webhook.unexpired_previous_secret(Timestamp(now + 1000)), None);
    assert_eq!(erase(&mut port), Err(InvalidArgument));
    port.rotate_webhook(3, 0).unwrap();
    assert_eq!(Vec::from_iter(port.ledger.webhooks().secrets()), [Digest([3; 32])]);
    erase(&mut port).unwrap();
}

#[test]
fn a_restore_suspends_webhooks_and_earlier_entries_keep_their_origin() {
    let mut port = port_with_webhook();
    let mut first_entries = vec![EntryNo(0)];
    for number in [2, 3] {
        port.ledger = port.ledger.clone_for_restore();
        let (size, root) = (port.ledger.log().size(), port.ledger.log().root());
        let restore = ClusterCommand::Restore {
            cluster: ClusterId([number; 16]),
            former: ClusterId([number - 1; 16]),
            size,
            root,
        };
        port.cluster(restore).unwrap();
        assert!(port.has_webhook_alarm() && port.webhook().suspended == Some(Suspension::Restored));
        port.replay_webhook(None).unwrap();
        first_entries.push(EntryNo(size));
    }
    let origin = |entry| port.ledger.webhooks().origin(entry, ClusterId([3; 16]));
    let origins = Vec::from_iter(first_entries.iter().copied().map(origin));
    assert_eq!(Vec::from_iter(origins.iter().map(|item| item.cluster.0[0])), [1, 2, 3]);
    assert!(origins.is_sorted_by(|a, b| a.since < b.since), "{origins:?}");
    assert_eq!(origin(EntryNo(first_entries[1].0 - 1)), origins[0]);
    port.assert_webhooks_consistent();
}

#[test]
fn a_release_is_superseded_by_a_hold_and_by_the_end_of_the_visit() {
    let mut port = Port::without_budget(Version::NEWEST);
    for (container, hold) in [("MSKU1234565", true), ("CSQU3054383", false)] {
        if port.announce(container, "NL") != Stage::Released {
            assert_eq!(port.pass(container, PASSIVE_LANE), Ok(Stage::Released));
        }
        let release = port
            .leaves
            .iter()
            .rfind(|leaf| leaf.event.clearance_change() == Some(true));
        let release = release.unwrap().event.clone();
        assert!(!port.ledger.is_superseded_release(&release));
        if hold {
            port.hold(container)
        } else {
            port.depart(container)
        }
        .unwrap();
        assert!(port.ledger.is_superseded_release(&release));
        assert!(!port.ledger.is_superseded_release(&port.leaves.last().unwrap().event));
    }
}

#[test]
fn webhook_commands_need_version_3_and_encodings_are_stable() {
    for version in [Version::V3, Version::NEWEST] {
        let mut port = Port::without_budget(version);
        let (first_command, first_leaf) = (port.commands.len(), port.leaves.len());
        port.add_webhook("tos", "a", Some(10)).unwrap();
        port.advance_webhook(port.webhook().run, 30);
        port.suspend_webhook(port.webhook().run);
        port.replay_webhook(Some(20)).unwrap();
        port.rotate_webhook(2, 1000).unwrap();
        port.webhook_command("tos", WebhookCommand::Remove).unwrap();
        let names = ["add", "advance", "suspend", "replay", "rotate", "remove"].map(str::to_owned);
        let commands = Vec::from_iter(
            names
                .clone()
                .into_iter()
                .zip(port.commands[first_command..].iter().cloned()),
        );
        let leaves = Vec::from_iter(names.into_iter().zip(port.leaves[first_leaf..].iter().cloned()));
        for ((name, command), (_, leaf)) in commands.iter().zip(&leaves) {
            assert_eq!(command.body.required_version(), Version::V3);
            assert_strict_decoding::<Command>(name, &to_bytes(command));
            assert_strict_decoding::<Leaf>(name, &leaf.bytes());
        }
        port.compare_golden(Version::V3, "webhook-commands.hex", &commands);
        port.compare_golden(Version::V3, "webhook-leaves.hex", &leaves);
    }
}
