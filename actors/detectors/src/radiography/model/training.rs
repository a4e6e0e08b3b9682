//! Records the range of a model's training images, to detect out-of-distribution inputs.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use crate::radiography::features::{CONDITIONS, Condition, Look};

/// The range of each condition over one view's training images, in thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Training {
    least: [i32; CONDITIONS],
    most: [i32; CONDITIONS],
}

impl Training {
    /// Computes the ranges. If `images` is empty, every image is out of range.
    pub(crate) fn of<'a>(looks: impl IntoIterator<Item = &'a Look>) -> Self {
        let mut training = Self {
            least: [i32::MAX; CONDITIONS],
            most: [i32::MIN; CONDITIONS],
        };
        for look in looks {
            for (at, value) in look.conditions.into_iter().enumerate() {
                training.least[at] = training.least[at].min(value);
                training.most[at] = training.most[at].max(value);
            }
        }
        training
    }

    /// Widens all ranges except bit depth, since a site may have only a few dozen scans. For each condition, about 1 in
    /// 15 new scans falls outside the range of 30 training scans.
    pub(crate) fn widened(mut self) -> Self {
        for (at, condition) in Condition::ALL.into_iter().enumerate() {
            let (below, above) = match condition {
                Condition::Depth => (1.0, 1.0),
                Condition::Pitch => (0.7, 1.4),
                // Lower values only make the search easier, so there is no lower bound.
                Condition::Thickness => (0.0, 1.5),
                Condition::Misfit => (0.0, 3.0),
                // Black areas yield no candidates, and already lower the reported ability.
                Condition::Dark => (0.0, f64::INFINITY),
            };
            self.least[at] = (f64::from(self.least[at]) * below) as i32;
            self.most[at] = (f64::from(self.most[at].max(1)) * above) as i32;
        }
        self
    }

    /// Describes the first condition that is outside its range, if any.
    pub(crate) fn unlike(&self, look: &Look) -> Option<String> {
        Condition::ALL.into_iter().enumerate().find_map(|(at, condition)| {
            let [value, least, most] = [look.conditions, self.least, self.most].map(|all| f64::from(all[at]) / 1_000.0);
            let (name, unit, margin) = condition.describe();
            let covered = (least - margin..=most + margin).contains(&value);
            let range = if most - least < 0.5 {
                format!("{most:.0}")
            } else {
                format!("{least:.0} to {most:.0}")
            };
            (!covered).then(|| format!("{name} {value:.0} {unit}; the model was trained on {range} {unit}"))
        })
    }
}

impl Canonical for Training {
    fn put(&self, out: &mut Vec<u8>) {
        self.least.put(out);
        self.most.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            least: Canonical::take(from)?,
            most: Canonical::take(from)?,
        })
    }
}
