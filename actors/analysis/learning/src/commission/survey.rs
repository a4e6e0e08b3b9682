//! Reads all input files once, before training. Finds unreadable and duplicate files, and computes the evidence of
//! every source except the X-ray scanner.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::reading::ReadingContent;

use super::picture::{Picture, Thumbnail};
use super::report::{DataSummary, DuplicateFile};
use super::shipments::Shipments;
use super::source::Container;
use super::{RunContext, scoring};
use crate::parallel;
use crate::recorded::UnreadableFile;

/// A container with a usable scan or portal pass.
#[derive(Debug, Clone)]
pub(super) struct DatasetMember<'a> {
    /// Index into the source's containers.
    pub(super) source_index: usize,
    pub(super) container: &'a Container,
    /// An ID shared by all containers in a shipment.
    pub(super) shipment: usize,
    pub(super) has_scan: bool,
    pub(super) has_pass: bool,
    /// Evidence from every source except the X-ray scanner.
    pub(super) evidence: Vec<Evidence>,
}

/// The result of reading one container's files. Each `u64` is a content hash for duplicate detection.
#[derive(Default)]
struct FileSummary {
    scan: Option<(u64, Thumbnail)>,
    pass: Option<(u64, Vec<Evidence>)>,
    unreadable: Vec<UnreadableFile>,
}

pub(super) fn survey<'a>(run: &RunContext<'a>, progress: &dyn Fn(u64, u64)) -> (Vec<DatasetMember<'a>>, DataSummary) {
    let containers = run.source.containers();
    let positions: Vec<usize> = (0..containers.len()).collect();
    let mut surveyed = parallel::map(&positions, &|index| summarise_files(run, *index), progress);
    let mut data = DataSummary {
        unreadable: run.source.unreadable().to_vec(),
        unused: run.source.unused().to_vec(),
        ..DataSummary::default()
    };
    data.unreadable
        .extend(surveyed.iter_mut().flat_map(|item| item.unreadable.drain(..)));

    let mut shipments = Shipments::by_keys(containers.iter().map(|item| item.shipment_keys.as_slice()));
    data.duplicates = drop_duplicates(containers, &mut surveyed, &mut shipments);
    let scans = surveyed.iter().enumerate();
    let thumbnails: Vec<_> = scans
        .filter_map(|(index, item)| Some((index, &item.scan.as_ref()?.1)))
        .collect();
    let near_duplicates = shipments.join_near_duplicates(&thumbnails).into_iter();
    data.look_alike = near_duplicates
        .map(|(index, other)| DuplicateFile {
            file: containers[index].name.clone(),
            of: containers[other].name.clone(),
        })
        .collect();

    let usable = surveyed.into_iter().enumerate();
    let usable = usable.filter(|(_, surveyed)| surveyed.scan.is_some() || surveyed.pass.is_some());
    let members: Vec<DatasetMember<'a>> = usable
        .map(|(index, surveyed)| DatasetMember {
            source_index: index,
            container: &containers[index],
            shipment: shipments.root(index),
            has_scan: surveyed.scan.is_some(),
            has_pass: surveyed.pass.is_some(),
            evidence: scoring::manifest_and_recorded_evidence(run, &containers[index])
                .into_iter()
                .chain(surveyed.pass.into_iter().flat_map(|(_, evidence)| evidence))
                .collect(),
        })
        .collect();
    data.count_members(&members);
    (members, data)
}

fn summarise_files(run: &RunContext<'_>, index: usize) -> FileSummary {
    let container = &run.source.containers()[index];
    let mut summary = FileSummary::default();
    let mut record_error = |file: &String, error: String| {
        let file = file.clone();
        summary.unreadable.push(UnreadableFile { file, error });
    };
    let scan = container.scan.as_ref().and_then(|file| {
        let strips = run.source.strips(index);
        let picture =
            strips.and_then(|strips| Picture::from_strips(&strips).ok_or("the readings make no image".to_owned()));
        let picture = picture.map_err(|error| record_error(file, error)).ok()?;
        let mut hasher = DefaultHasher::new();
        picture.pixels().hash(&mut hasher);
        Some((hasher.finish(), picture.thumbnail()))
    });
    let pass = container.pass.as_ref().and_then(|file| {
        let readings = run.source.readings(index, Modality::Radiation);
        let readings = readings.map_err(|error| record_error(file, error)).ok()?;
        Some((
            fingerprint(&readings),
            scoring::portal_evidence(run, container, readings),
        ))
    });
    FileSummary { scan, pass, ..summary }
}

/// Hashes the counts of a pass, for duplicate detection.
fn fingerprint(pass: &[ReadingContent]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for content in pass {
        let ReadingContent::Radiation(sample) = content else {
            continue;
        };
        for detector in &sample.detectors {
            let spectrum = detector.spectrum.as_ref().map(|spectrum| &spectrum.counts);
            (detector.counts, detector.live_time_us, spectrum).hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Keeps one of each set of identical scans or portal passes. Prefers the copy labelled as a find, then a suspicious
/// copy, then a compliant one. Two compliant containers on one trailer share an image but are both kept, because in
/// production an alarm on that image would hold both.
fn drop_duplicates(
    containers: &[Container],
    summaries: &mut [FileSummary],
    shipments: &mut Shipments,
) -> Vec<DuplicateFile> {
    let mut preference_order: Vec<usize> = (0..containers.len()).collect();
    preference_order.sort_by_key(|index| {
        (
            !containers[*index].has_confirmed_find(),
            containers[*index].is_compliant(),
        )
    });
    let (mut original_by_hash, mut duplicates) = (BTreeMap::new(), Vec::new());
    let mut record_if_duplicate = |hash: u64, index: usize, file: &Option<String>| {
        let file = file.clone().unwrap_or_default();
        let (original, original_file) = original_by_hash
            .entry(hash)
            .or_insert_with(|| (index, file.clone()))
            .clone();
        let is_pair = [index, original]
            .iter()
            .all(|item| containers[*item].paired && containers[*item].is_compliant());
        if original == index || (is_pair && shipments.root(index) == shipments.root(original)) {
            return false;
        }
        duplicates.push(DuplicateFile {
            file,
            of: original_file,
        });
        true
    };
    let hashes = Vec::from_iter(
        summaries
            .iter()
            .enumerate()
            .filter_map(|(index, item)| Some((index, item.scan.as_ref()?.0))),
    );
    for index in preference_order {
        summaries[index]
            .scan
            .take_if(|(hash, _)| record_if_duplicate(*hash, index, &containers[index].scan));
        summaries[index]
            .pass
            .take_if(|(hash, _)| record_if_duplicate(*hash, index, &containers[index].pass));
    }
    // The retained scan also represents its duplicates, so merge their shipments.
    for (index, hash) in hashes {
        shipments.join(index, original_by_hash[&hash].0);
    }
    duplicates
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorded::labels::COMPLIANT;

    #[test]
    fn paired_containers_are_both_kept_unless_one_has_a_find() {
        for (paired, class, dropped) in [(true, COMPLIANT, 0), (true, "narcotics", 1), (false, COMPLIANT, 1)] {
            let containers = [COMPLIANT, class].map(|class| Container {
                class: class.to_owned(),
                paired,
                shipment_keys: vec!["scan 1".to_owned()],
                ..Container::default()
            });
            let mut summaries = [7, 7].map(|hash| FileSummary {
                pass: Some((hash, Vec::new())),
                ..FileSummary::default()
            });
            let mut shipments =
                Shipments::by_keys(containers.iter().map(|container| container.shipment_keys.as_slice()));
            assert_eq!(
                drop_duplicates(&containers, &mut summaries, &mut shipments).len(),
                dropped
            );
        }
    }
}
