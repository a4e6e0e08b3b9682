//! Screens collectors (the haulier, driver and vehicle that pick up a container) on the node that receives a gate-out.

use std::time::Duration;

use futures::future::BoxFuture;
use portcullis_domain::id::ListName;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;
use portcullis_wire::status;
use tonic::Status;

use super::hits::{self, DeclaredValue};
use super::lists::INDEX_WAIT;
use super::{ListState, WatchListIndexes};

/// For this long after a node starts, it asks for a retry while a list is loading. Afterwards, it records the exit with
/// an alarm, so that a list that never loads cannot block the gate's reports.
const STARTUP_GRACE: Duration = Duration::from_secs(120);

impl WatchListIndexes {
    /// Screens a collector's names against the lists in `ledger`.
    pub(crate) fn screen_names(
        &self,
        ledger: &Ledger,
        names: Vec<String>,
    ) -> BoxFuture<'static, Result<(Vec<ListName>, bool), Status>> {
        let versions = Vec::from_iter(ledger.watch_lists().map(|entry| entry.list.clone()));
        let lists = self.clone();
        Box::pin(async move { screen(&lists, &versions, &names, lists.uptime() < STARTUP_GRACE).await })
    }
}

/// Returns the lists that match any of these names or identifiers, and whether any list could not be checked.
async fn screen(
    lists: &WatchListIndexes,
    versions: &[ListVersion],
    names: &[String],
    is_starting: bool,
) -> Result<(Vec<ListName>, bool), Status> {
    let (mut lists_with_hit, mut any_unchecked) = (Vec::new(), false);
    for list in versions {
        let state = lists.version_in_use(list).1;
        if matches!(
            (state, is_starting),
            (ListState::Loading, _) | (ListState::Building, true)
        ) {
            // Longer than the `Loading` state, after which an updated list falls back to its previous version.
            lists.wait_loaded(list, 2 * INDEX_WAIT).await;
        }
        match lists.version_in_use(list).1 {
            ListState::Ready(indexed) => {
                let mut values = names.iter().map(|name| DeclaredValue::party(PartyRole::Other, name));
                if values.any(|value| !hits::find(&list.name, &indexed, &value).is_empty()) {
                    lists_with_hit.push(list.name.clone());
                }
            }
            ListState::Loading | ListState::Building if is_starting => {
                let reason =
                    "this node is still starting, and cannot check the collector yet; retry, or use another node";
                return Err(status::not_applied("INDEX_NOT_READY", reason, INDEX_WAIT));
            }
            _ => any_unchecked = true,
        }
    }
    Ok((lists_with_hit, any_unchecked))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use portcullis_domain::id::Digest;

    use super::super::lists::IndexedList;
    use super::*;

    /// Screens `name` while a list changes its state. Returns the number of hits, and whether it is unchecked.
    async fn screen_during(
        [before, after]: [ListState; 2],
        name: &str,
        is_starting: bool,
    ) -> Result<(usize, bool), tonic::Code> {
        let (lists, names) = (WatchListIndexes::default(), [name.to_owned()]);
        let versions = [ListVersion {
            name: "local".parse().unwrap(),
            version: Digest([1; 32]),
            record: Digest([1; 32]),
            entries: 1,
            max_age_days: 30,
        }];
        lists.insert_state(&versions[0], before);
        let change = async {
            tokio::time::sleep(INDEX_WAIT).await;
            lists.insert_state(&versions[0], after);
        };
        let (result, ()) = tokio::join!(screen(&lists, &versions, &names, is_starting), change);
        result
            .map(|(hits, unchecked)| (hits.len(), unchecked))
            .map_err(|status| status.code())
    }

    #[tokio::test(start_paused = true)]
    async fn a_collector_is_screened_once_the_list_has_loaded() {
        let list = portcullis_watchlist::read_list(b"Name\nZarvenko Haulage\n").unwrap();
        let ready = ListState::Ready(Arc::new(IndexedList::new(vec![list])));
        for (state, is_starting) in [
            (ListState::Loading, true),
            (ListState::Building, true),
            (ListState::Loading, false),
        ] {
            for (name, hits) in [("Honest Trucks", 0), ("Zarvenko Haulage", 1)] {
                let result = screen_during([state.clone(), ready.clone()], name, is_starting).await;
                assert_eq!(result, Ok((hits, false)));
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_starting_node_with_a_slow_list_asks_for_a_retry() {
        for (state, is_starting, expected) in [
            (ListState::Building, true, Err(tonic::Code::Unavailable)),
            (ListState::Building, false, Ok((0, true))),
            (ListState::Unreadable, true, Ok((0, true))),
        ] {
            let result = screen_during([ListState::Loading, state], "Honest Trucks", is_starting).await;
            assert_eq!(result, expected);
        }
    }
}
