//! Seeded property tests: damaged scans go through the gateway's readers, the node's decoders and the shipped X-ray policy.

use std::fs;
use std::io::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::{ExtendedColorType, ImageEncoder as _};
use portcullis_detectors::{DeclaredContainer, LearnedModel, LearnedModels};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, Evidence};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::{FusionCase, FusionRule};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_scans::noise::SeededRng;
use portcullis_scans::originals::{Originals, ScanSubject};
use portcullis_scans::scan_file::Scan;
use portcullis_test_support::Missing;
use portcullis_wire::scan::decode_record;

use super::*;
use crate::scanner::groups::RecordCache;
use crate::scanner::index::list;

const RECORD_ID: &str = "2026030100017";

static POLICY: LazyLock<(Policy, LearnedModels)> = LazyLock::new(|| {
    let policy =
        portcullis_config::policy_from_toml(&repository_file("cluster-config/policies/x-ray-only.toml")).unwrap();
    let model = repository_file("cluster-config/models/images.model");
    let models = LearnedModels::for_policy(&policy, |_| LearnedModel::read(&model).ok());
    (policy, models)
});

fn repository_file(path: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)).unwrap()
}

fn external_test_data(path: &str) -> Option<PathBuf> {
    let found = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join(path);
    if !found.exists() {
        Missing::OutsideData.skip(path);
    }
    found.exists().then_some(found)
}

#[derive(Clone)]
struct Picture {
    width: usize,
    height: usize,
    greys: Vec<u8>,
}

impl Picture {
    /// Loads a sample X-ray image: "honest" shows a compliant load, and "hidden" shows a load with a concealed threat.
    fn sample(name: &str) -> Self {
        Self::decode(&repository_file(&format!("docs/samples/{name}.png")))
    }

    fn decode(file: &[u8]) -> Self {
        let scan = Scan::read(file).unwrap();
        let grey = |pixel: &u16| (f64::from(*pixel) * 255.0 / 60_000.0).round() as u8;
        Self {
            width: scan.width as usize,
            height: scan.height as usize,
            greys: scan.pixels.iter().map(grey).collect(),
        }
    }

    fn resized(&self, width: usize, height: usize) -> Self {
        let grey = |index: usize| {
            self.greys[index / width * self.height / height * self.width + index % width * self.width / width]
        };
        Self {
            width,
            height,
            greys: (0..width * height).map(grey).collect(),
        }
    }

    /// Applies a tone curve to grey values normalised to the range 0 to 1.
    fn with_tone_curve(&self, curve: impl Fn(f64) -> f64) -> Self {
        let table: [u8; 256] = std::array::from_fn(|grey| (255.0 * curve(grey as f64 / 255.0)).round() as u8);
        Self {
            greys: self.greys.iter().map(|grey| table[usize::from(*grey)]).collect(),
            ..*self
        }
    }

    fn with_filled_rect(&self, columns: Range<usize>, rows: Range<usize>, grey: u8) -> Self {
        let mut copy = self.clone();
        rows.for_each(|row| copy.greys[row * self.width..][columns.clone()].fill(grey));
        copy
    }

    fn pgm(&self) -> Vec<u8> {
        [
            format!("P5 {} {} 255\n", self.width, self.height).as_bytes(),
            &self.greys,
        ]
        .concat()
    }

    /// Encodes an uncompressed TIFF with the tag directory first. `offset_bytes` is 4, or 8 for BigTIFF.
    fn tiff(&self, sample_bytes: usize, white_is_zero: bool, offset_bytes: usize) -> Vec<u8> {
        const DATA_OFFSET: usize = 256;
        let mut file = match offset_bytes {
            4 => b"II*\0\x08\0\0\0\x08\0".to_vec(),
            _ => b"II+\0\x08\0\0\0\x10\0\0\0\0\0\0\0\x08\0\0\0\0\0\0\0".to_vec(),
        };
        for (tag, value) in [
            (256_u16, self.width),
            (257, self.height),
            (258, 8 * sample_bytes),
            (259, 1),
            (262, usize::from(!white_is_zero)),
            (273, DATA_OFFSET),
            (278, self.height),
            (279, self.greys.len() * sample_bytes),
        ] {
            file.extend([tag.to_le_bytes(), [4, 0]].as_flattened());
            file.extend(&1_u64.to_le_bytes()[..offset_bytes]);
            file.extend(&(value as u64).to_le_bytes()[..offset_bytes]);
        }
        file.resize(DATA_OFFSET, 0);
        for grey in &self.greys {
            file.extend_from_slice(&[if white_is_zero { !*grey } else { *grey }; 2][..sample_bytes]);
        }
        file
    }

    /// Encodes the picture in each format, as pairs of file extension and content. Only the last format, JPEG, is
    /// lossy.
    fn all_encodings(&self) -> Vec<(&'static str, Vec<u8>)> {
        let (width, height) = (self.width as u32, self.height as u32);
        let (mut png, mut jpeg) = (Vec::new(), Vec::new());
        PngEncoder::new(&mut png)
            .write_image(&self.greys, width, height, ExtendedColorType::L8)
            .unwrap();
        JpegEncoder::new_with_quality(&mut jpeg, 90)
            .write_image(&self.greys, width, height, ExtendedColorType::L8)
            .unwrap();
        vec![
            ("pgm", self.pgm()),
            ("pgm.gz", gzipped(&self.pgm())),
            ("png", png),
            ("tif", self.tiff(1, false, 4)),
            ("tif", self.tiff(2, true, 4)),
            ("tif", self.tiff(2, false, 8)),
            ("jpg", jpeg),
        ]
    }
}

fn gzipped(file: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(file).unwrap();
    encoder.finish().unwrap()
}

#[derive(Debug, Default, PartialEq)]
struct Outcome {
    /// At least one scan in the folder would release the container.
    releases: bool,
    is_suspicious: bool,
    /// The gateway would wait for the rest of a file.
    waits: bool,
    unreadable: String,
    images: usize,
    evidence: Vec<Evidence>,
}

fn record_xml(extension: &str) -> Vec<u8> {
    let fields = format!("<accession>{RECORD_ID}</accession><createdate>2026-03-01T12:00:00Z</createdate>");
    format!("<manifest>{fields}<file type='XRAYJPEG'>{RECORD_ID}.{extension}</file></manifest>").into_bytes()
}

fn screen_image(extension: &str, file: &[u8]) -> Outcome {
    screen(&[(".xml", &record_xml(extension)), (&format!(".{extension}"), file)])
}

/// Screens a folder of `(suffix, content)` files. Each file name is the record ID followed by the suffix.
fn screen(files: &[(&str, &[u8])]) -> Outcome {
    let folder = tempfile::tempdir().unwrap();
    for (suffix, content) in files {
        fs::write(folder.path().join(format!("{RECORD_ID}{suffix}")), content).unwrap();
    }
    let scanner = Scanner::new("north", folder.path().to_owned());
    let (listing, _) = list(&scanner.folder, 0, &[]).unwrap();
    let ((policy, models), manifest) = (&*POLICY, &Manifest::default());
    let without_requirements = Policy {
        required: Vec::new(),
        ..policy.clone()
    };
    let equipment = &EquipmentId::new("MSKU1234565").unwrap();
    let subject = ScanSubject {
        declared: DeclaredContainer { manifest, equipment },
        neighbour: None,
        position: 0,
        containers: 1,
        policy,
        images: &models.images,
        at: Timestamp(1),
    };
    let mut outcome = Outcome::default();
    for group in RecordCache::default().groups(&listing, &scanner, &|_| true).unwrap() {
        let prepared = prepare(&group, &scanner, UploadLevel::Everything).unwrap();
        let submission = decode_record(prepared.record).unwrap();
        let files = submission.files.iter().enumerate();
        let files =
            Vec::from_iter(files.filter_map(|(index, file)| Some((index, file.kind, &file.content.as_ref()?.0[..]))));
        let originals = Originals::read(&files, submission.setup);
        let evidence = Vec::from_iter(originals.measure(&subject).into_iter().map(|item| item.evidence));
        let case = FusionCase {
            manifest,
            evidence: &Vec::from_iter(&evidence),
            passes: 1,
            now: subject.at,
            // No device is drifting.
            adrift: &[],
            findings: &[],
        };
        outcome.releases |= FusionRule::AllEvidence.judge(policy, &case).tier == Tier::Release;
        outcome.is_suspicious |= FusionRule::AllEvidence.judge(&without_requirements, &case).tier > Tier::Release;
        outcome.waits |= prepared.is_truncated;
        outcome.images += files.iter().filter(|(_, kind, _)| *kind == FileKind::Image).count();
        let findings = submission.all_findings(&originals.findings).into_iter();
        outcome.unreadable.extend(
            findings
                .filter(|item| item.code == FindingCode::ScanUnreadable)
                .map(|item| item.detail),
        );
        outcome.evidence.extend(evidence);
    }
    outcome
}

fn random_below(rng: &mut SeededRng, end: usize) -> usize {
    (rng.unit() * end as f64) as usize
}

fn damage_bytes(rng: &mut SeededRng, file: &[u8]) -> (String, Vec<u8>) {
    let (at, block) = (random_below(rng, file.len()), 512 << random_below(rng, 8));
    let zeroed = |end: usize| [&file[..at], &vec![0; end - at], &file[end..]].concat();
    let (kind, damaged) = match random_below(rng, 4) {
        0 => ("truncated".to_owned(), file[..at].to_vec()),
        1 => (
            "truncated with its end marker".to_owned(),
            [&file[..at], &file[file.len() - 2..]].concat(),
        ),
        2 => ("zeroed to its end".to_owned(), zeroed(file.len())),
        _ => (format!("{block} bytes zeroed"), zeroed(file.len().min(at + block))),
    };
    (format!("{kind} at {at} of {}", file.len()), damaged)
}

fn compress_greys(rng: &mut SeededRng, picture: &Picture) -> (String, Vec<u8>) {
    // This distribution favours both slight and extreme changes.
    let amount = (rng.unit() * std::f64::consts::FRAC_PI_2).sin().powi(2);
    let (kind, changed) = match random_below(rng, 6) {
        0 => (
            "black raised",
            picture.with_tone_curve(|grey| amount + grey * (1.0 - amount)),
        ),
        1 => ("black clipped", picture.with_tone_curve(|grey| grey.max(amount))),
        2 => ("white lowered", picture.with_tone_curve(|grey| grey * (1.0 - amount))),
        3 => ("white clipped", picture.with_tone_curve(|grey| grey / (1.0 - amount))),
        4 => ("gamma lowered", picture.with_tone_curve(|grey| grey.powf(1.0 - amount))),
        _ => (
            "contrast lowered",
            picture.with_tone_curve(|grey| 0.5 + (grey - 0.5) * (1.0 - amount)),
        ),
    };
    (format!("{kind} by {amount:.3}"), changed.pgm())
}

fn assert_never_released(threat: &Picture, seeds: Range<u64>) {
    let files = threat.all_encodings();
    let released = Vec::from_iter(seeds.filter_map(|seed| {
        let rng = &mut SeededRng::new(seed, 0);
        let (extension, file) = &files[random_below(rng, files.len())];
        let (extension, (damage, file)) = match rng.chance(0.35) {
            true => ("pgm", compress_greys(rng, threat)),
            false => (*extension, damage_bytes(rng, file)),
        };
        let mut record = record_xml(extension);
        if rng.chance(0.2) {
            record = damage_bytes(rng, &record).1;
        }
        let outcome = screen(&[(".xml", &record), (&format!(".{extension}"), &file)]);
        outcome.releases.then(|| format!("seed {seed}: {extension}, {damage}"))
    }));
    assert!(released.is_empty(), "{released:#?}");
}

#[test]
fn damage_never_releases_a_clear_threat() {
    assert_never_released(&Picture::sample("hidden"), 0..24);
}

#[test]
#[ignore = "slow: scanners"]
fn damage_never_releases_a_clear_threat_with_many_seeds() {
    assert_never_released(&Picture::sample("hidden"), 24..240);
}

#[test]
fn a_lossless_change_never_alters_the_result() {
    for (name, is_threat) in [("honest", false), ("hidden", true)] {
        let mut files = Picture::sample(name).all_encodings();
        let (_, jpeg) = files.pop().unwrap();
        let commented = [&jpeg[..2], b"\xff\xfe\x01\x02", &[0; 256], &jpeg[2..], &[0; 4096]].concat();
        for equivalent in [
            files,
            vec![("jpg.gz", gzipped(&jpeg)), ("jpg", commented), ("jpg", jpeg)],
        ] {
            let mut outcomes = equivalent.iter().map(|(extension, file)| screen_image(extension, file));
            let first = outcomes.next().unwrap();
            assert_eq!(
                (first.releases, first.is_suspicious, first.waits),
                (!is_threat, is_threat, false)
            );
            outcomes.for_each(|outcome| assert_eq!(outcome, first));
        }
    }
}

#[test]
fn waits_for_partial_file_and_assesses_only_readable_part() {
    for (name, percent, is_threat) in [("honest", 50, false), ("hidden", 80, true)] {
        for (extension, mut file) in Picture::sample(name).all_encodings() {
            let written = file.len() * percent / 100;
            file[written..].fill(0);
            let outcome = screen_image(extension, &file);
            assert!(
                outcome.waits && !outcome.releases && !outcome.unreadable.is_empty(),
                "{name}.{extension}: {outcome:?}"
            );
            assert_eq!(outcome.is_suspicious, is_threat, "{name}.{extension}: {outcome:?}");
        }
    }
}

#[test]
fn image_defects_are_reported_and_make_evidence_inconclusive() {
    let compliant = Picture::sample("honest");
    let pale = |grey: f64| 0.75 + grey / 4.0;
    for (picture, expected) in [
        (compliant.with_tone_curve(pale), "darkest parts are at 75 %"),
        (
            compliant.with_tone_curve(pale).with_filled_rect(0..20, 0..255, 0),
            "too pale",
        ),
        (compliant.with_tone_curve(|grey| grey.max(0.04)), "too pale"),
        (compliant.with_tone_curve(|grey| grey / 16.0), "too few grey levels"),
        (compliant.with_tone_curve(|grey| grey * 1.3), "overexposed"),
        (compliant.with_filled_rect(0..920, 100..130, 0), "rows 100 to 129"),
        (compliant.with_filled_rect(0..920, 100..130, 255), "rows 100 to 129"),
        (compliant.with_filled_rect(600..700, 0..255, 128), "columns 600 to 699"),
        (compliant.with_filled_rect(640..768, 64..192, 0), "column 640, row 64"),
    ] {
        let outcome = screen_image("pgm", &picture.pgm());
        assert!(outcome.unreadable.contains(expected), "{expected}: {outcome:?}");
        for step in outcome.evidence.iter().flat_map(|item| &item.steps) {
            // `Shielded` means inconclusive. Such evidence must never lower a threat score.
            assert!(step.ability == DetectionCapability::Shielded && step.weights.0.iter().all(|weight| *weight >= 0));
        }
    }
    assert!(screen_image("pgm", &Picture::sample("hidden").with_tone_curve(pale).pgm()).is_suspicious);
    // These are tolerated: a dead row, a border, and columns where the beam was off.
    for (columns, rows) in [(0..920, 90..91), (0..920, 245..255), (0..20, 0..255)] {
        assert_eq!(
            screen_image("pgm", &compliant.with_filled_rect(columns, rows, 0).pgm()).unreadable,
            ""
        );
    }
}

#[test]
fn analyses_all_xray_views_but_not_photos_or_previews() {
    let (compliant, threat) = (Picture::sample("honest"), Picture::sample("hidden"));
    let with_extra_file = |suffix: &str, file: &[u8]| {
        let outcome = screen(&[(".xml", &record_xml("pgm")), (".pgm", &compliant.pgm()), (suffix, file)]);
        (outcome.images, outcome.releases, outcome.is_suspicious)
    };
    assert_eq!(with_extra_file("_2.pgm", &threat.pgm()), (2, false, true));
    assert_eq!(
        with_extra_file("_2.pgm", &threat.resized(800, 240).pgm()),
        (2, false, true)
    );
    assert_eq!(with_extra_file("_2.pgm", &threat.pgm()[..9_000]), (2, false, false));
    assert_eq!(with_extra_file("_2.tif", &[0; 100]), (2, false, false));
    let broken_record = screen(&[
        (".xml", b"<manif"),
        ("_1.pgm", &compliant.pgm()),
        ("_2.pgm", &threat.pgm()),
    ]);
    assert_eq!((broken_record.images, broken_record.is_suspicious), (2, true));
    let photo = compliant
        .resized(700, 400)
        .with_filled_rect(0..700, 200..400, 90)
        .with_filled_rect(0..300, 200..400, 60);
    for (suffix, picture) in [
        ("_s.pgm", compliant.resized(600, 166)),
        ("_stamp.pgm", threat.resized(600, 170)),
        ("_left.pgm", photo),
    ] {
        assert_eq!(with_extra_file(suffix, &picture.pgm()), (1, true, false), "{suffix}");
    }
}

#[test]
fn detects_zeroed_block_in_decodable_compressed_tiff() {
    let compliant = Picture::sample("honest");
    let mut strip = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::none());
    strip.write_all(&compliant.greys).unwrap();
    let strip = strip.finish().unwrap();
    let mut file = [&compliant.tiff(1, false, 4)[..256], &strip].concat();
    // Patch the compression and byte count tags.
    file[54] = 8;
    file[102..106].copy_from_slice(&(strip.len() as u32).to_le_bytes());
    assert!(!is_incomplete(FileKind::Image, &file));
    file[20_000..20_512].fill(0);
    assert!(is_incomplete(FileKind::Image, &file));
}

#[test]
fn rejects_images_over_decode_budget() {
    let (mut budget, largest) = (DecodeBudget::default(), b"P5 8000 8000 255\n");
    assert_eq!(budget.charge(largest), Ok(()));
    assert!(budget.charge(largest).unwrap_err().contains("80 million pixels"));
    assert_eq!(budget.charge(b"P5 4000 4000 255\n"), Ok(()));
}

#[test]
fn binning_keeps_the_findings_about_the_original() {
    let mut image = image::RgbImage::from_pixel(100, 100, image::Rgb([200; 3]));
    image.put_pixel(50, 50, image::Rgb([255, 0, 0]));
    let mut file = std::io::Cursor::new(Vec::new());
    image.write_to(&mut file, image::ImageFormat::Tiff).unwrap();
    let (_, gzipped) = shrink_image(file.get_ref(), usize::MAX).unwrap();
    assert_eq!(super::findings_lost_by_shrinking(file.get_ref(), &gzipped), []);
    let (suffix, binned) = shrink_image(&gzipped, usize::MAX).unwrap();
    let lost = super::findings_lost_by_shrinking(&gzipped, &binned);
    assert_eq!((suffix, lost[0].code.as_str()), (".binned.png", "VALUE_UNREADABLE"));
}

#[test]
fn binning_preserves_analysed_pixels_and_rejects_damaged_input() {
    let (mut file, mut rng) = (
        Picture::sample("hidden").resized(101, 4_101).tiff(2, false, 4),
        SeededRng::new(1, 0),
    );
    file[256..]
        .iter_mut()
        .step_by(2)
        .for_each(|low_byte| *low_byte = random_below(&mut rng, 256) as u8);
    let limit = file.len() * 2 / 5;
    let (suffix, smaller) = shrink_image(&file, limit).unwrap();
    assert!(suffix == ".binned.png" && Scan::read(&smaller).unwrap().pixels == Scan::read(&file).unwrap().pixels);
    assert!(shrink_image(&file[..file.len() - 100], limit).is_none());
}

#[test]
#[ignore = "slow: scanners"]
fn oversized_image_is_compressed_and_analysed() {
    let file = Picture::sample("hidden").resized(8_000, 2_100).tiff(2, false, 4);
    let outcome = screen_image("tif", &file);
    assert!(
        file.len() > FILE_BYTES_MAX && outcome.is_suspicious && outcome.unreadable.is_empty(),
        "{outcome:?}"
    );
}

#[test]
#[ignore = "slow: scanners"]
fn real_scans_are_usable_and_damaged_copies_are_not() {
    let Some(folder) = external_test_data("scans/images") else {
        return;
    };
    let mut paths = Vec::from_iter(fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()));
    paths.sort();
    for (seed, path) in (0..).zip(paths) {
        let file = fs::read(&path).unwrap();
        let prelude = format!("{:?}", Scan::read(&file).unwrap().prelude());
        assert!(!prelude.contains("ImageUnusable"), "{path:?}: {prelude}");
        if seed % 3 == 0 {
            let (damage, file) = damage_bytes(&mut SeededRng::new(seed, 0), &file);
            let is_usable =
                Scan::read(&file).is_ok_and(|scan| !format!("{:?}", scan.prelude()).contains("ImageUnusable"));
            assert!(!is_usable, "{path:?}: {damage}");
        }
    }
}
