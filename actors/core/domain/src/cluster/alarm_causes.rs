//! The causes of an alarm, which accumulate until somebody acknowledges it.

use crate::base::codec::to_bytes;
use crate::base::detail::{Detail, Value, legacy};
use crate::base::text::truncate;
use crate::cluster::alarm::Alarm;
use crate::freight::manifest::TEXT_MAX;

/// Maximum encoded size of an alarm's earlier causes. The oldest are retained, so that a flood of new causes cannot hide
/// them.
const EARLIER_CAUSES_MAX_BYTES: usize = 2000;

impl Alarm {
    /// Returns the retained causes, newest first. Those from before cluster version 7 are one verbatim text.
    pub fn causes(&self) -> Vec<Detail> {
        match self.cause_list() {
            Some(list) => {
                let earlier = list.get("earlier").map_or(&[][..], Value::items);
                let causes = list.get("latest").into_iter().chain(earlier);
                causes.filter_map(Value::as_detail).cloned().collect()
            }
            None => vec![self.to_detail()],
        }
    }

    /// Returns whether `cause` is one of the retained causes, or a detail nested in one.
    pub fn has_cause(&self, cause: &Detail) -> bool {
        let matches = |known: &Detail| legacy::ledger::mentions(known, cause).unwrap_or_else(|| known.contains(cause));
        self.causes().iter().any(matches)
    }

    pub(super) fn to_detail(&self) -> Detail {
        Detail::from_fields(&self.detail, self.facts.as_ref())
    }

    /// Returns the alarm's detail after a further cause.
    pub(super) fn detail_with(&self, latest: &Detail) -> Detail {
        if let Some(joined) = legacy::ledger::join_causes(latest, &self.to_detail()) {
            return joined;
        }
        let mut earlier = self.causes();
        let mut omitted = self
            .cause_list()
            .and_then(|list| list.get("omitted")?.as_detail().cloned());
        while earlier.len() > 1 && to_bytes(&earlier).len() > EARLIER_CAUSES_MAX_BYTES {
            earlier.remove(0);
            omitted = Some(detail!("alarm-causes-omitted"));
        }
        detail!("alarm-causes", latest, omitted, earlier = Value::list("; ", earlier))
    }

    fn cause_list(&self) -> Option<&Detail> {
        self.facts.as_ref().filter(|facts| facts.id() == "alarm-causes")
    }
}

/// Shortens the cause that a node reports to the length that the ledger accepts.
pub fn shorten_cause(mut cause: Detail) -> Detail {
    let text = legacy::text(&cause);
    if text.len() <= TEXT_MAX {
        return cause;
    }
    for len in [TEXT_MAX * 3 / 4, TEXT_MAX / 2, TEXT_MAX / 4] {
        cause.shorten_texts(len);
        if legacy::text(&cause).len() <= TEXT_MAX {
            return cause;
        }
    }
    Detail::verbatim(truncate(text, TEXT_MAX))
}
