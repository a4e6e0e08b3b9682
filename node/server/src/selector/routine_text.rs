//! Screens a document's routine text, such as handling instructions. Such text is stored only if it has a watch-list
//! hit, except for names and references.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_domain::id::InspectionNo;
use portcullis_domain::targeting::ListVersion;
use portcullis_edifact::ScreeningText;
use portcullis_wire::status;
use tonic::Status;

use super::hits::{DeclaredValue, Field};
use super::inputs::has_new_hit;
use super::{ListState, WatchListIndexes};
use crate::personal::PersonalData;

/// The timeout for a watch list's index to load.
const INDEX_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the texts that have an undismissed watch-list hit. An unreadable list counts as a hit.
pub(crate) async fn routine_text_hits(
    lists: &WatchListIndexes,
    personal: &PersonalData,
    versions: &[ListVersion],
    texts: &BTreeSet<&ScreeningText>,
) -> Result<BTreeSet<ScreeningText>, Status> {
    let mut hits = BTreeSet::new();
    for list in versions {
        let state = lists.wait_loaded(list, INDEX_TIMEOUT).await;
        for &text in texts {
            let value = match text.role {
                Some(role) => DeclaredValue::party(role, &text.value),
                None => DeclaredValue::new(Field::Goods, &text.value),
            };
            let has_hit = match &state {
                ListState::Ready(indexed) => {
                    has_new_hit(personal, (&list.name, indexed), &value, InspectionNo(0)).await
                }
                ListState::Unreadable | ListState::TooLarge(_) => true,
                ListState::Loading | ListState::Building => {
                    let detail = format!(
                        "this node is still indexing watch list {}; send the document again",
                        list.name
                    );
                    return Err(status::unavailable("INDEX_NOT_READY", &detail, Duration::from_secs(5)));
                }
            };
            hits.extend(has_hit.then(|| text.clone()));
        }
    }
    Ok(hits)
}
