//! The webhook supervisor on the leader. Runs one worker per webhook, commits their cursors, and raises and clears
//! their alarms.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::id::{EntryNo, WebhookName};
use portcullis_domain::webhook::{Progress, Webhook};
use portcullis_ledger::Ledger;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::worker::Worker;
use super::{DeliveryRun, Webhooks};
use crate::actor_ports::command_without_timestamp;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum interval between cursor commits. A new leader repeats the deliveries made since the last commit.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// A cursor that has only skipped filtered entries is committed once it is this far ahead.
const MAX_UNCOMMITTED_ENTRIES: u64 = 10_000;

/// Runs for one leadership term. Dropping the future stops the workers.
pub(super) async fn run_term(webhooks: &Webhooks) {
    let consensus = &webhooks.0.consensus;
    let mut workers: BTreeMap<WebhookName, AbortOnDropHandle<()>> = BTreeMap::new();
    let mut last_commit = Instant::now();
    webhooks.runs().clear();
    loop {
        sleep(POLL_INTERVAL).await;
        if workers.is_empty() && consensus.with_ledger(|ledger| ledger.webhooks().iter().next().is_none()) {
            continue;
        }
        let commands = {
            let view = consensus.view();
            let mut commands = reconcile(webhooks, &view.ledger, &mut workers);
            let mut progress = Vec::new();
            for (name, run) in webhooks.runs().iter() {
                let Some(webhook) = view.ledger.webhooks().get(name) else {
                    continue;
                };
                commands.extend(alarm_change(&view.ledger, name, run, webhooks.0.settings.alarm_after));
                if is_worth_committing(run, webhook.cursor)
                    && (run.receiver_gone || last_commit.elapsed() >= COMMIT_INTERVAL)
                {
                    progress.push(Progress {
                        name: name.clone(),
                        run: run.id,
                        next: EntryNo(run.next),
                    });
                }
            }
            if !progress.is_empty() {
                last_commit = Instant::now();
                commands.push(ClusterCommand::AdvanceWebhooks { progress });
            }
            commands
        };
        if !commands.is_empty() {
            // Commands that are not applied are proposed again in the next round.
            let command = |command| command_without_timestamp(CommandBody::Cluster(command), String::new());
            consensus.propose(commands.into_iter().map(command).collect()).await;
        }
    }
}

/// Starts and stops workers. Returns the commands that clear alarms which were raised while their webhook was being removed.
fn reconcile(
    webhooks: &Webhooks,
    ledger: &Ledger,
    workers: &mut BTreeMap<WebhookName, AbortOnDropHandle<()>>,
) -> Vec<ClusterCommand> {
    let (mut runs, mut commands) = (webhooks.runs(), Vec::new());
    runs.retain(|name, run| {
        let (webhook, alarm) = (ledger.webhooks().get(name), AlarmKey::Webhook(name.clone()));
        if webhook.is_none() && ledger.alarms().is_raised(&alarm) {
            commands.push(ClusterCommand::ClearAlarm { alarm });
        }
        // A worker that panicked is restarted from the committed cursor.
        let needs_no_restart = run.receiver_gone || workers.get(name).is_some_and(|worker| !worker.is_finished());
        needs_no_restart && webhook.is_some_and(|webhook| webhook.run == run.id && webhook.suspended.is_none())
    });
    workers.retain(|name, _| runs.contains_key(name));
    for (name, webhook) in ledger.webhooks().iter() {
        if webhook.suspended.is_none() && !runs.contains_key(name) {
            runs.insert(name.clone(), DeliveryRun::new(webhook));
            let worker = tokio::spawn(Worker::new(webhooks, name, webhook).deliver_events());
            workers.insert(name.clone(), AbortOnDropHandle::new(worker));
        }
    }
    commands
}

impl DeliveryRun {
    fn new(webhook: &Webhook) -> Self {
        Self {
            id: webhook.run,
            next: webhook.cursor.0,
            failing: None,
            delivered_until: 0,
            recovered: false,
            receiver_gone: false,
            successes: 0,
            failures: 0,
        }
    }
}

/// Whether an event was delivered since the committed `cursor`, or many entries were skipped. Committing a cursor
/// itself adds a log entry, but that entry is never delivered. It triggers no further commit, so an idle port writes
/// nothing.
fn is_worth_committing(run: &DeliveryRun, cursor: EntryNo) -> bool {
    run.delivered_until > cursor.0 || run.next.saturating_sub(cursor.0) >= MAX_UNCOMMITTED_ENTRIES
}

fn alarm_change(
    ledger: &Ledger,
    name: &WebhookName,
    run: &DeliveryRun,
    alarm_after: Duration,
) -> Option<ClusterCommand> {
    let alarm = AlarmKey::Webhook(name.clone());
    let is_raised = ledger.alarms().is_raised(&alarm);
    match &run.failing {
        _ if run.receiver_gone => Some(ClusterCommand::SuspendWebhook {
            name: name.clone(),
            run: run.id,
        }),
        Some((since, error)) if !is_raised && since.elapsed() >= alarm_after && !ledger.alarms().is_full() => {
            let detail = detail!("webhook-stalled", webhook = name, entry = run.next, cause = error);
            Some(ClusterCommand::raise_alarm(alarm, detail))
        }
        None if is_raised && run.recovered => Some(ClusterCommand::ClearAlarm { alarm }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_committed_after_deliveries_or_a_long_gap_but_not_for_its_own_entry() {
        let run = |delivered_until, next| DeliveryRun {
            id: EntryNo(1),
            next,
            failing: None,
            delivered_until,
            recovered: true,
            receiver_gone: false,
            successes: 1,
            failures: 0,
        };
        assert!(is_worth_committing(&run(8, 9), EntryNo(5)));
        // Entry 9 records the cursor commit itself.
        assert!(!is_worth_committing(&run(8, 10), EntryNo(9)));
        assert!(is_worth_committing(&run(8, 9 + MAX_UNCOMMITTED_ENTRIES), EntryNo(9)));
    }
}
