//! What a model was trained on, so that it can tell images that are unlike that.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use crate::radiography::features::{CONDITIONS, Condition, Look};

/// The range of each condition among the training images of one view, thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Training {
    least: [i32; CONDITIONS],
    most: [i32; CONDITIONS],
}

impl Training {
    /// Of no images the ranges are empty, and every image is unlike them.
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

    /// With room for what a few dozen scans of a site do not show: the next scan lies outside the range of 30 in one case of 15,
    /// for each condition. Grey depth gets none.
    pub(crate) fn widened(mut self) -> Self {
        for (at, condition) in Condition::ALL.into_iter().enumerate() {
            let (below, above) = match condition {
                Condition::Depth => (1.0, 1.0),
                Condition::Pitch => (0.7, 1.4),
                // Less of these makes the search easier.
                Condition::Thickness => (0.0, 1.5),
                Condition::Misfit => (0.0, 3.0),
                // What is black holds no candidates, and counts against the view in any case.
                Condition::Dark => (0.0, f64::INFINITY),
            };
            self.least[at] = (f64::from(self.least[at]) * below) as i32;
            self.most[at] = (f64::from(self.most[at].max(1)) * above) as i32;
        }
        self
    }

    /// The first way in which an image is unlike the training images, in words.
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
