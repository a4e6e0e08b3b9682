//! E-mail about urgent alarms. The leader drains the ledger's outbox, commits each recipient's cursor, and raises an
//! alarm while delivery fails. `docs/adr/webhooks.md` explains the design.

mod message;
mod refusal;
mod schedule;
mod settings;
mod smtp;
mod submission;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::tz::TimeZone;
use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::mail::Outbox;
use portcullis_ledger::Ledger;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use self::message::Content;
use self::schedule::Schedule;
pub(crate) use self::settings::{load_settings, validate_settings};
use self::submission::{Mailing, Results};
use crate::actor_ports::command_without_timestamp;
use crate::personal::PersonalData;
use crate::platform::Translator;
use crate::tasks::{Tasks, supervise, while_leader};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A session that has lasted this long delays no other kind of alarm.
const SLOW_SESSION: Duration = Duration::from_secs(60);

/// Spawns the task that sends e-mail while this node is the leader.
pub(crate) fn start(
    consensus: &Consensus,
    personal: &PersonalData,
    time_zone: &str,
    translate: Translator,
    tasks: &Tasks,
    stop: &CancellationToken,
) {
    let (consensus, personal) = (consensus.clone(), personal.clone());
    let zone = TimeZone::get(time_zone).unwrap_or(TimeZone::UTC);
    supervise!(tasks, "mail", stop, [consensus, personal, zone], async move {
        let (consensus, personal, zone) = (&consensus, &personal, &zone);
        let work = |term_ended: CancellationToken| async move {
            let term = Box::pin(run_term(consensus, personal, zone, translate));
            term_ended.run_until_cancelled(term).await;
        };
        while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
    });
}

async fn run_term(consensus: &Consensus, personal: &PersonalData, zone: &TimeZone, translate: Translator) {
    // Schedules are keyed by the recipient's position, and start afresh with new settings.
    let (mut settings, mut schedules) = (None, BTreeMap::<usize, Schedule>::new());
    loop {
        sleep(POLL_INTERVAL).await;
        // A restored ledger suspends its outbox only with the new cluster's first entry.
        let (is_restoring, outbox) =
            consensus.with_ledger(|ledger| (ledger.former_cluster().is_some(), ledger.mail_outbox().cloned()));
        let current = outbox.as_ref().map(|outbox| outbox.settings);
        if std::mem::replace(&mut settings, current) != current {
            schedules.clear();
        }
        if is_restoring || outbox.as_ref().is_some_and(|outbox| outbox.suspended) {
            continue;
        }
        propose(
            consensus,
            consensus.with_ledger(|ledger| alarm_changes(ledger, &schedules)),
        )
        .await;
        let Some(outbox) = outbox else { continue };
        // Recipients with the same alarms must become due in the same round, so all schedules get the same time.
        let (now, mut due) = (Instant::now(), Vec::<(Vec<_>, Vec<usize>)>::new());
        for (index, recipient) in outbox.recipients.iter().enumerate() {
            let pending = outbox.pending(recipient);
            if schedules.entry(index).or_default().poll(&pending, now) {
                match due.iter_mut().find(|(alarms, _)| *alarms == pending) {
                    Some((_, recipients)) => recipients.push(index),
                    None => due.push((pending, vec![index])),
                }
            }
        }
        // The lease read stops a deposed leader, whose settings may be outdated.
        if due.is_empty() || consensus.read(Consistency::Lease).await.is_err() {
            continue;
        }
        let totals = outbox.totals();
        let mailings = Vec::from_iter(due.into_iter().map(|(pending, recipients)| Mailing {
            content: Content::alarms(outbox.settings, &totals, &pending, zone, translate),
            recipients,
        }));
        let kinds = pending_kinds(&outbox);
        let has_other_kind = || {
            let current = consensus.with_ledger(|ledger| ledger.mail_outbox().map(pending_kinds));
            current.is_some_and(|current| !current.is_subset(&kinds))
        };
        let results = unless_overtaken(send(personal, &outbox, &mailings, None), has_other_kind).await;
        let results = results.unwrap_or_else(|| submission::fail_all(&mailings, &submission::unconfirmed()));
        let (now, mut recipients) = (Instant::now(), Vec::new());
        for (index, result) in results {
            let (recipient, schedule) = (&outbox.recipients[index], schedules.entry(index).or_default());
            match result {
                Ok(()) => {
                    schedule.record_success(&outbox.pending(recipient), now);
                    recipients.push(recipient.id);
                }
                Err(cause) => schedule.record_failure(cause, now),
            }
        }
        if !recipients.is_empty() {
            // If this is not committed, the alarms stay pending and are sent again.
            propose(consensus, vec![ClusterCommand::RecordMailSent { recipients, totals }]).await;
        }
    }
}

fn pending_kinds(outbox: &Outbox) -> BTreeSet<String> {
    let pending = outbox.recipients.iter().flat_map(|recipient| outbox.pending(recipient));
    pending.map(|(kind, _)| kind.to_owned()).collect()
}

/// Gives up on a slow session once another kind of alarm waits behind it. The next message then reports both. More
/// alarms of the same kind wait, or a flood would keep a slow server from ever confirming.
async fn unless_overtaken<T>(sending: impl Future<Output = T>, has_other_kind: impl Fn() -> bool) -> Option<T> {
    let overtaken = async {
        sleep(SLOW_SESSION).await;
        while !has_other_kind() {
            sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        results = Box::pin(sending) => Some(results),
        () = overtaken => None,
    }
}

async fn propose(consensus: &Consensus, commands: Vec<ClusterCommand>) {
    if !commands.is_empty() {
        let wrap = |command| command_without_timestamp(CommandBody::Cluster(command), String::new());
        consensus.propose(commands.into_iter().map(wrap).collect()).await;
    }
}

/// Returns the commands that make the alarm show the current cause. An earlier leader's alarm stays until every
/// recipient has been sent a message or has nothing pending.
fn alarm_changes(ledger: &Ledger, schedules: &BTreeMap<usize, Schedule>) -> Vec<ClusterCommand> {
    let (alarms, key) = (ledger.alarms(), AlarmKey::Mail);
    let raised = alarms.get(&key).filter(|alarm| alarm.returned_at.is_none());
    let clear = raised.map(|_| ClusterCommand::ClearAlarm { alarm: key.clone() });
    let has_recovered = |outbox: &Outbox| {
        outbox.recipients.iter().enumerate().all(|(index, recipient)| {
            outbox.pending(recipient).is_empty() || schedules.get(&index).is_some_and(Schedule::is_delivering)
        })
    };
    let Some(cause) = schedules.values().find_map(Schedule::lasting_failure) else {
        return Vec::from_iter(clear.filter(|_| ledger.mail_outbox().is_none_or(has_recovered)));
    };
    if raised.map_or(alarms.is_full(), |alarm| alarm.has_cause(cause)) {
        return Vec::new();
    }
    let raise = ClusterCommand::raise_alarm(key, detail!("mail-failed", cause = cause.clone()));
    clear.into_iter().chain([raise]).collect()
}

async fn send(personal: &PersonalData, outbox: &Outbox, mailings: &[Mailing], deadline: Option<Instant>) -> Results {
    match load_settings(personal, outbox).await {
        Ok(settings) => Box::pin(submission::send_all(&settings, mailings, deadline)).await,
        Err(cause) => submission::fail_all(mailings, &cause),
    }
}

/// Sends one test message to all recipients, and returns the causes of any failures.
pub(crate) async fn send_test(
    personal: &PersonalData,
    outbox: Option<&Outbox>,
    translate: Translator,
    deadline: Instant,
) -> Vec<Detail> {
    let outbox = match outbox {
        None => return vec![detail!("mail-off")],
        Some(outbox) if outbox.suspended => return vec![detail!("mail-suspended")],
        Some(outbox) => outbox,
    };
    let mailing = Mailing {
        content: Content::test(translate),
        recipients: (0..outbox.recipients.len()).collect(),
    };
    let results = send(personal, outbox, &[mailing], Some(deadline)).await;
    let mut causes = Vec::from_iter(results.into_values().filter_map(Result::err));
    causes.dedup();
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_session_yields_only_to_another_kind_of_alarm() {
        for (session_s, has_other_kind, expected_s) in [(35, true, 35), (300, false, 300), (600, true, 60)] {
            let started = Instant::now();
            let result = unless_overtaken(sleep(Duration::from_secs(session_s)), || has_other_kind).await;
            assert_eq!(started.elapsed().as_secs(), expected_s);
            assert_eq!(result.is_some(), session_s == expected_s);
        }
    }
}
