//! Screens a document's routine text, such as handling instructions. Such text is stored only if it has a watch-list
//! hit.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_domain::id::InspectionNo;
use portcullis_domain::targeting::ListVersion;
use portcullis_edifact::Aside;
use portcullis_wire::status;
use tonic::Status;

use super::hits::{Declared, Field};
use super::inputs::has_new_hit;
use super::{ListState, Lists};
use crate::personal::PersonalData;

/// The timeout for a watch list's index to load.
const INDEX_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the texts that have an undismissed watch-list hit. An unreadable list counts as a hit.
pub(crate) async fn routine_text_hits(
    lists: &Lists,
    personal: &PersonalData,
    versions: &[ListVersion],
    asides: &BTreeSet<&Aside>,
) -> Result<BTreeSet<Aside>, Status> {
    let mut listed = BTreeSet::new();
    for list in versions {
        let state = lists.loaded(list, INDEX_TIMEOUT).await;
        for &aside in asides {
            let value = match aside.role {
                Some(role) => Declared::party(role, &aside.value),
                None => Declared::new(Field::Goods, &aside.value),
            };
            let has_hit = match &state {
                ListState::Ready(indexed) => {
                    has_new_hit(personal, (&list.name, indexed), &value, InspectionNo(0)).await
                }
                ListState::Unreadable | ListState::TooLarge(_) => true,
                ListState::Loading | ListState::Building => {
                    let why = format!(
                        "this node is still indexing watch list {}; send the document again",
                        list.name
                    );
                    return Err(status::unavailable("INDEX_NOT_READY", &why, Duration::from_secs(5)));
                }
            };
            listed.extend(has_hit.then(|| aside.clone()));
        }
    }
    Ok(listed)
}
