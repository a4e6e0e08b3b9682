//! Records the range of a model's training images, to detect out-of-distribution inputs.

use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};

use crate::radiography::features::{CONDITION_COUNT, ImageCondition, ImageFeatures};

/// The range of each image condition (such as pixel size or load thickness) over the training images for one view
/// direction, in thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TrainingRanges {
    min: [i32; CONDITION_COUNT],
    max: [i32; CONDITION_COUNT],
}

impl TrainingRanges {
    /// Computes the ranges. If `images` is empty, every image is out of range.
    pub(crate) fn from_images<'a>(images: impl IntoIterator<Item = &'a ImageFeatures>) -> Self {
        let mut ranges = Self {
            min: [i32::MAX; CONDITION_COUNT],
            max: [i32::MIN; CONDITION_COUNT],
        };
        for features in images {
            for (index, value) in features.conditions.into_iter().enumerate() {
                ranges.min[index] = ranges.min[index].min(value);
                ranges.max[index] = ranges.max[index].max(value);
            }
        }
        ranges
    }

    /// Widens all ranges except bit depth, since a site may have only a few dozen scans. For each condition, about 1 in
    /// 15 new scans falls outside the range of 30 training scans.
    pub(crate) fn widened(mut self) -> Self {
        for (index, condition) in ImageCondition::ALL.into_iter().enumerate() {
            let (min_factor, max_factor) = match condition {
                ImageCondition::BitDepth => (1.0, 1.0),
                ImageCondition::PixelSize => (0.7, 1.4),
                // Lower values only make the search easier, so there is no lower bound.
                ImageCondition::Thickness => (0.0, 1.5),
                ImageCondition::Misfit => (0.0, 3.0),
                // Any amount of black area is accepted. It yields no candidate objects, and is already reported as a
                // loss of image quality.
                ImageCondition::Dark => (0.0, f64::INFINITY),
            };
            self.min[index] = (f64::from(self.min[index]) * min_factor) as i32;
            self.max[index] = (f64::from(self.max[index].max(1)) * max_factor) as i32;
        }
        self
    }

    /// Describes the first condition that is outside its range, if any.
    pub(crate) fn out_of_range_reason(&self, features: &ImageFeatures) -> Option<Detail> {
        ImageCondition::ALL
            .into_iter()
            .enumerate()
            .find_map(|(index, condition)| {
                let [value, min, max] =
                    [features.conditions, self.min, self.max].map(|conditions| f64::from(conditions[index]) / 1_000.0);
                let (name, unit, margin) = condition.describe();
                let in_range = (min - margin..=max + margin).contains(&value);
                let range = if max - min < 0.5 {
                    Value::fixed(max, 0)
                } else {
                    Value::Detail(detail!(
                        "image-training-range",
                        min = Value::fixed(min, 0),
                        max = Value::fixed(max, 0)
                    ))
                };
                (!in_range).then(|| {
                    detail!(
                        "image-outside-training",
                        condition = name,
                        value = Value::fixed(value, 0),
                        unit,
                        range
                    )
                })
            })
    }
}

impl Canonical for TrainingRanges {
    fn put(&self, out: &mut Vec<u8>) {
        self.min.put(out);
        self.max.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            min: Canonical::take(from)?,
            max: Canonical::take(from)?,
        })
    }
}
