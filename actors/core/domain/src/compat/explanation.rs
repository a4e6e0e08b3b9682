//! Former method names of the types in `explanation`.

use crate::explanation::{Cause, Headline, ImageRegion, SourceSummary};
use crate::screening::policy::Tier;

#[doc(hidden)]
impl SourceSummary {
    pub fn says(&self) -> String {
        self.summary()
    }
}

#[doc(hidden)]
impl Headline {
    pub fn of_verdict(tier: Tier, cause: Cause) -> Self {
        Self::from_verdict(tier, cause)
    }
}

#[doc(hidden)]
impl ImageRegion {
    pub fn of(detail: &str) -> Option<Self> {
        Self::parse(detail)
    }
}
