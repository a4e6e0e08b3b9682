//! Loads training data from a cluster. Readings are copied to a scratch file to bound memory use.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt as _;

use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::{ImageStrip, ReadingContent};
use portcullis_domain::shipment::shipment_keys;
use portcullis_learning::commission::{Container, Source};
use portcullis_learning::recorded::UnreadableFile;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::InvalidField;
use portcullis_wire::reading::decode_reading;
use portcullis_wire::reading_blob::readings_from_blob;
use portcullis_wire::stored::{decode_stored_evidence, decode_stored_manifest};

use super::ground_truth::{self, GroundTruth};
use super::progress::StepProgress;
use crate::cli::officers::examination::outcomes;
use crate::cli::officers::search::Period;
use crate::cli::officers::{inspection, readings};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::print_stderr;

/// Containers fetched from a cluster, with their readings in a scratch file.
pub(crate) struct ClusterSource {
    containers: Vec<Container>,
    /// Byte offset and length in the scratch file, by container index and modality.
    extents: BTreeMap<(usize, Modality), (u64, usize)>,
    /// Image marks, indexed like `containers`.
    marks: Vec<Vec<v1::ImageMark>>,
    /// Inspections whose cargo was unloaded during an examination.
    unloaded: BTreeSet<u64>,
    scratch: File,
    scratch_len: u64,
    unreadable: Vec<UnreadableFile>,
}

/// Fetches the newest `limit` scanned containers of `period`, plus up to `limit` older containers with a find.
///
/// A container without a find, seizure or adverse verdict is presumed compliant even if it was held. Excluding held
/// containers would understate the hold rate.
pub(crate) async fn fetch(
    cluster: &Cluster,
    period: Period,
    limit: usize,
    scratch: File,
    progress: &StepProgress,
) -> Result<ClusterSource, Failure> {
    let (since_ms, until_ms) = period.resolve_range(cluster).await?;
    let (mut finds, mut unloaded) = (BTreeMap::new(), BTreeSet::new());
    outcomes::for_each(cluster, period, |outcome| {
        let found_families = outcomes::found_families(&outcome);
        if matches!(
            outcome.method(),
            v1::ExaminationMethod::Partial | v1::ExaminationMethod::Full
        ) {
            unloaded.extend(outcome.inspection.as_ref().map(|case| case.number));
        }
        finds.extend(
            outcome
                .inspection
                .filter(|_| !found_families.is_empty())
                .map(|case| (case.number, found_families)),
        );
        Ok(())
    })
    .await?;
    let mut source = ClusterSource {
        containers: Vec::new(),
        extents: BTreeMap::new(),
        marks: Vec::new(),
        unloaded,
        scratch,
        scratch_len: 0,
        unreadable: Vec::new(),
    };
    let mut request = v1::SearchInspectionsRequest {
        since_ms,
        until_ms,
        tiers: [v1::Tier::Release, v1::Tier::Review, v1::Tier::Exam]
            .map(i32::from)
            .to_vec(),
        page_size: 500,
        consistency: v1::Consistency::Quorum.into(),
        ..Default::default()
    };
    // Containers whose readings were deleted by retention count towards the limit. Otherwise the search would scan the
    // entire history.
    let (mut added_count, mut undecided_count) = (0, 0);
    while added_count < limit {
        let page = cluster.call(&request).await?;
        for result in &page.results {
            let Some(number) = result
                .inspection
                .as_ref()
                .map(|case| case.number)
                .filter(|_| added_count < limit)
            else {
                continue;
            };
            let seized = (result.outcome() == v1::InspectionOutcome::Seized).then(|| vec!["seized".to_owned()]);
            let found_families = finds.remove(&number).or(seized).unwrap_or_default();
            let added = source.add_inspection(cluster, number, &found_families).await?;
            added_count += usize::from(added);
            let presumed_compliant = added && source.containers.last().is_some_and(Container::is_compliant);
            undecided_count += usize::from(presumed_compliant && result.outcome() == v1::InspectionOutcome::Held);
            progress.update("Copying readings", added_count as u64, limit as u64);
        }
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    for (number, found_families) in finds.iter().rev().take(limit) {
        source.add_inspection(cluster, *number, found_families).await?;
    }
    if undecided_count > 0 {
        print_stderr(format!(
            "Containers that still await a decision ({undecided_count}) are presumed compliant, even if one is a threat or an \
             exercise. To leave them out, choose a period whose cases are closed with --until."
        ));
    }
    Ok(source)
}

impl ClusterSource {
    /// Adds an inspection and copies its readings. Returns `false` for an exercise, or if there is no X-ray or
    /// radiation evidence.
    async fn add_inspection(
        &mut self,
        cluster: &Cluster,
        number: u64,
        found_families: &[String],
    ) -> Result<bool, Failure> {
        let response =
            inspection::fetch_inspection(cluster, Target::Inspection(number), v1::InspectionView::Full).await?;
        let case = response.inspection.unwrap_or_default();
        if case
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::Simulated.as_str())
        {
            return Ok(false);
        }
        let name = format!("insp-{number}");
        let truth = GroundTruth::from_case(&case, found_families, self.unloaded.contains(&number));
        let mut container = build_container(&name, case, &truth).map_err(|invalid| {
            let message = format!("this version of portcullis cannot read {name}: {}", invalid.reason);
            Failure::new(Exit::Error, message).with_field(invalid.field)
        })?;
        let needs_raw_readings =
            |item: &mut Evidence| matches!(item.modality, Modality::Radiography | Modality::Radiation);
        let measured: Vec<Evidence> = container.recorded.extract_if(.., needs_raw_readings).collect();
        for evidence in &measured {
            let bytes = readings::fetch_blob(cluster, evidence.digest, readings::ReadingForm::Derived)
                .await
                .map_err(|error| Failure::new(Exit::Error, format!("cannot get the readings of {name}: {error}")))?;
            let file = format!("{name} {}", evidence.modality);
            let Some(bytes) = bytes else {
                let error = "no node has the readings any more".to_owned();
                self.unreadable.push(UnreadableFile { file, error });
                continue;
            };
            self.scratch.write_all_at(&bytes, self.scratch_len).map_err(|error| {
                Failure::new(Exit::Error, format!("cannot save a copy of the readings: {error}"))
                    .with_field("--to")
                    .with_hint("make room on that disk, or lower --limit")
            })?;
            self.extents.insert(
                (self.containers.len(), evidence.modality),
                (self.scratch_len, bytes.len()),
            );
            self.scratch_len += bytes.len() as u64;
            match evidence.modality {
                Modality::Radiography => container.scan = Some(file),
                _ => {
                    // The recording of the container's pass through the radiation portal.
                    container.pass = Some(file);
                    container.portal = evidence.readings.iter().map(|range| range.device.to_string()).collect();
                }
            }
        }
        if !measured.is_empty() {
            self.containers.push(container);
            self.marks.push(truth.marks);
        }
        Ok(!measured.is_empty())
    }
}

/// Builds a training container from the image that `truth` selects and the latest evidence of every other modality.
/// Rescans are excluded, because only suspect containers have them.
fn build_container(name: &str, case: v1::Inspection, truth: &GroundTruth) -> Result<Container, InvalidField> {
    let manifest = decode_stored_manifest(case.manifest.unwrap_or_default())?;
    let image = truth.image_index.map(|index| case.evidence[index].clone());
    let pass = image.as_ref().map(|image| image.pass);
    let scan = case.scans.iter().find(|scan| Some(scan.pass) == pass);
    let scored = image
        .into_iter()
        .chain(case.evidence.into_iter().rev())
        .filter(|item| item.total.is_some());
    let mut recorded: Vec<Evidence> = scored.map(decode_stored_evidence).collect::<Result<_, _>>()?;
    // Keep the first evidence of each modality. The view from above is a rescan, so mark it as seen to drop it.
    let mut seen = BTreeSet::from([Modality::RadiographyAbove]);
    recorded.retain(|item| seen.insert(item.modality));
    let mut keys = shipment_keys(&manifest);
    keys.push(format!("container {}", case.equipment_id));
    keys.extend(scan.map(|scan| format!("scan {}", hex::encode(&scan.id))));
    Ok(Container {
        name: name.to_owned(),
        class: truth.class.clone(),
        hides_object: truth.has_hidden_object,
        marked: !truth.marks.is_empty(),
        paired: scan.is_some_and(|scan| scan.containers > 1),
        shipment_keys: keys,
        manifest,
        recorded,
        ..Container::default()
    })
}

impl Source for ClusterSource {
    fn containers(&self) -> &[Container] {
        &self.containers
    }

    fn readings(&self, index: usize, modality: Modality) -> Result<Vec<ReadingContent>, String> {
        let (offset, length) = self
            .extents
            .get(&(index, modality))
            .ok_or("there are no such readings")?;
        let mut bytes = vec![0; *length];
        self.scratch
            .read_exact_at(&mut bytes, *offset)
            .map_err(|error| error.to_string())?;
        let signed = readings_from_blob(&bytes.into()).map_err(|error| error.to_string())?;
        let content =
            |signed_reading: &v1::SignedReading| decode_reading(&signed_reading.body).map(|reading| reading.content);
        signed
            .iter()
            .map(content)
            .collect::<Result<_, _>>()
            .map_err(|invalid| invalid.reason)
    }

    fn unreadable(&self) -> &[UnreadableFile] {
        &self.unreadable
    }

    fn marks(&self, index: usize, strips: &[ImageStrip]) -> Result<Vec<[u32; 4]>, String> {
        let strip_extents = strips
            .iter()
            .map(|strip| (strip.first_column.saturating_add(strip.width), strip.height));
        let image_size = strip_extents.max().unwrap_or_default();
        Ok(self.marks[index]
            .iter()
            .map(|mark| ground_truth::to_pixels(mark, image_size))
            .collect())
    }
}
