//! The first pass over the input: finds unreadable and duplicate files, and computes the evidence of every source
//! except the X-ray scanner.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::reading::ReadingContent;

use super::picture::{Picture, Thumbnail};
use super::report::{Copied, Data};
use super::shipments::Shipments;
use super::source::Container;
use super::{Run, judging};
use crate::parallel;
use crate::recorded::Unreadable;

/// A container with a usable scan or portal pass.
#[derive(Debug, Clone)]
pub(super) struct Member<'a> {
    /// Index into the source's containers.
    pub(super) at: usize,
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
struct Surveyed {
    scan: Option<(u64, Thumbnail)>,
    pass: Option<(u64, Vec<Evidence>)>,
    unreadable: Vec<Unreadable>,
}

pub(super) fn survey<'a>(run: &Run<'a>, progress: &dyn Fn(u64, u64)) -> (Vec<Member<'a>>, Data) {
    let containers = run.source.containers();
    let positions: Vec<usize> = (0..containers.len()).collect();
    let mut seen = parallel::map(&positions, &|at| look(run, *at), progress);
    let mut data = Data {
        unreadable: run.source.unreadable().to_vec(),
        unused: run.source.unused().to_vec(),
        ..Data::default()
    };
    data.unreadable
        .extend(seen.iter_mut().flat_map(|one| one.unreadable.drain(..)));

    let mut shipments = Shipments::by_keys(containers.iter().map(|one| one.shipment_keys.as_slice()));
    data.duplicates = drop_duplicates(containers, &mut seen, &mut shipments);
    let scans = seen.iter().enumerate();
    let thumbnails: Vec<_> = scans
        .filter_map(|(at, one)| Some((at, &one.scan.as_ref()?.1)))
        .collect();
    let alike = shipments.join_alike(&thumbnails).into_iter();
    data.look_alike = alike
        .map(|(at, other)| Copied {
            file: containers[at].name.clone(),
            of: containers[other].name.clone(),
        })
        .collect();

    let usable = seen.into_iter().enumerate();
    let usable = usable.filter(|(_, seen)| seen.scan.is_some() || seen.pass.is_some());
    let members: Vec<Member<'a>> = usable
        .map(|(at, seen)| Member {
            at,
            container: &containers[at],
            shipment: shipments.of(at),
            has_scan: seen.scan.is_some(),
            has_pass: seen.pass.is_some(),
            evidence: judging::of_documents(run, &containers[at])
                .into_iter()
                .chain(seen.pass.into_iter().flat_map(|(_, evidence)| evidence))
                .collect(),
        })
        .collect();
    data.count(&members);
    (members, data)
}

fn look(run: &Run<'_>, at: usize) -> Surveyed {
    let container = &run.source.containers()[at];
    let mut seen = Surveyed::default();
    let mut refuse = |file: &String, error: String| {
        let file = file.clone();
        seen.unreadable.push(Unreadable { file, error });
    };
    let scan = container.scan.as_ref().and_then(|file| {
        let strips = run.source.strips(at);
        let picture = strips.and_then(|strips| Picture::of(&strips).ok_or("the readings make no image".to_owned()));
        let picture = picture.map_err(|error| refuse(file, error)).ok()?;
        let mut hasher = DefaultHasher::new();
        picture.pixels().hash(&mut hasher);
        Some((hasher.finish(), picture.thumbnail()))
    });
    let pass = container.pass.as_ref().and_then(|file| {
        let readings = run.source.readings(at, Modality::Radiation);
        let readings = readings.map_err(|error| refuse(file, error)).ok()?;
        Some((fingerprint(&readings), judging::of_pass(run, container, readings)))
    });
    Surveyed { scan, pass, ..seen }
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

/// Keeps one of each set of identical scans or passes, preferring a find, then a suspicious copy, then a compliant one.
/// Two compliant containers on one trailer are both kept, because a lane would hold both for their shared image.
fn drop_duplicates(containers: &[Container], seen: &mut [Surveyed], shipments: &mut Shipments) -> Vec<Copied> {
    let mut order: Vec<usize> = (0..containers.len()).collect();
    order.sort_by_key(|at| (!containers[*at].is_find(), containers[*at].is_honest()));
    let (mut first, mut duplicates) = (BTreeMap::new(), Vec::new());
    let mut is_copy = |hash: u64, at: usize, file: &Option<String>| {
        let file = file.clone().unwrap_or_default();
        let (original, of) = first.entry(hash).or_insert_with(|| (at, file.clone())).clone();
        let is_pair = [at, original]
            .iter()
            .all(|one| containers[*one].paired && containers[*one].is_honest());
        if original == at || (is_pair && shipments.of(at) == shipments.of(original)) {
            return false;
        }
        duplicates.push(Copied { file, of });
        true
    };
    let hashes = Vec::from_iter(
        seen.iter()
            .enumerate()
            .filter_map(|(at, one)| Some((at, one.scan.as_ref()?.0))),
    );
    for at in order {
        seen[at]
            .scan
            .take_if(|(hash, _)| is_copy(*hash, at, &containers[at].scan));
        seen[at]
            .pass
            .take_if(|(hash, _)| is_copy(*hash, at, &containers[at].pass));
    }
    // The retained scan also represents its duplicates, so merge their shipments.
    for (at, hash) in hashes {
        shipments.join(at, first[&hash].0);
    }
    duplicates
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorded::labels::HONEST;

    #[test]
    fn both_containers_of_a_trailer_count_unless_one_has_a_find() {
        for (paired, class, dropped) in [(true, HONEST, 0), (true, "narcotics", 1), (false, HONEST, 1)] {
            let containers = [HONEST, class].map(|class| Container {
                class: class.to_owned(),
                paired,
                shipment_keys: vec!["scan 1".to_owned()],
                ..Container::default()
            });
            let mut seen = [7, 7].map(|hash| Surveyed {
                pass: Some((hash, Vec::new())),
                ..Surveyed::default()
            });
            let mut shipments = Shipments::by_keys(containers.iter().map(|one| one.shipment_keys.as_slice()));
            assert_eq!(drop_duplicates(&containers, &mut seen, &mut shipments).len(), dropped);
        }
    }
}
