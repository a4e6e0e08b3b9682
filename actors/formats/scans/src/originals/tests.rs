use std::collections::BTreeMap;
use std::io::Cursor;
use std::path::{Path, PathBuf};

use image::{DynamicImage, GenericImage as _, GrayImage, ImageFormat, Luma, imageops};
use portcullis_detectors::radiography::ImageScoring;
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Digest;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::policy::FindingRule;
use portcullis_domain::scan::is_same_image;
use portcullis_test_support::Missing;

use super::*;

fn sample_file(name: &str) -> Vec<u8> {
    std::fs::read(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../../docs/samples")
            .join(name),
    )
    .unwrap()
}

/// Loads the real scans in `set` (all sets if empty), in the order of `labels.csv`.
fn real_scans(set: &str) -> Option<Vec<Vec<u8>>> {
    Some(
        real_scans_with_size_types(set)?
            .into_iter()
            .map(|(bytes, _)| bytes)
            .collect(),
    )
}

fn real_scans_with_size_types(set: &str) -> Option<Vec<(Vec<u8>, String)>> {
    let dir = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join("scans");
    let Ok(labels) = std::fs::read_to_string(dir.join("labels.csv")) else {
        Missing::OutsideData.skip("scans/labels.csv");
        return None;
    };
    let rows = labels.lines().skip(1).map(|row| Vec::from_iter(row.split(',')));
    let rows = rows.filter(|row| set.is_empty() || row[3] == set);
    Some(
        rows.map(|row| (std::fs::read(dir.join(row[0])).unwrap(), row[4].to_owned()))
            .collect(),
    )
}

fn decode_grey(bytes: &[u8]) -> GrayImage {
    image::load_from_memory(bytes).unwrap().into_luma8()
}

fn encoded(image: GrayImage, format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    DynamicImage::from(image).write_to(&mut bytes, format).unwrap();
    bytes.into_inner()
}

fn read_images(images: &[&[u8]], setup: ImageSetup) -> Originals {
    Originals::read(
        &Vec::from_iter((0..).zip(images).map(|(index, bytes)| (index, FileKind::Image, *bytes))),
        setup,
    )
}

/// Returns the evidence for the container at `position`. `empty[i]` is whether container `i` is declared empty.
fn measure(originals: &Originals, empty: &[bool], position: usize) -> Vec<SensorResult> {
    with_subject(empty, position, "", |subject| originals.measure(subject))
}

fn with_subject<T>(empty: &[bool], position: usize, size_type: &str, run: impl FnOnce(&ScanSubject<'_>) -> T) -> T {
    let manifests = Vec::from_iter(empty.iter().map(|empty| Manifest {
        empty: *empty,
        size_type: size_type.into(),
        ..Manifest::default()
    }));
    with_manifests(&manifests, position, run)
}

fn with_manifests<T>(manifests: &[Manifest], position: usize, run: impl FnOnce(&ScanSubject<'_>) -> T) -> T {
    let equipment = &EquipmentId::new("MSKU1234565").unwrap();
    let declared = |manifest| DeclaredContainer { manifest, equipment };
    let (code, tier) = (FindingCode::LoadInEmpty, Tier::Review);
    run(&ScanSubject {
        declared: declared(&manifests[position]),
        neighbour: manifests.get(1 - position).map(declared),
        position: position as u8,
        containers: manifests.len() as u8,
        policy: &Policy {
            findings: vec![FindingRule { code, tier }],
            ..Policy::initial()
        },
        images: &ImageScoring::default(),
        at: Timestamp(1),
    })
}

fn has_finding(measured: &SensorResult, code: FindingCode) -> bool {
    measured.evidence.findings.iter().any(|item| item.finding.code == code)
}

#[test]
fn load_is_attributed_to_its_container_or_to_both_if_order_is_unknown() {
    let Some(scans) = real_scans("two") else { return };
    let load_detected = |bytes: &[u8], order, empty: [bool; 2]| {
        let originals = read_images(
            &[bytes],
            ImageSetup {
                order,
                ..ImageSetup::default()
            },
        );
        [0, 1].map(|position| has_finding(&measure(&originals, &empty, position)[0], FindingCode::LoadInEmpty))
    };
    assert_eq!(load_detected(&scans[0], Order::LeftToRight, [true; 2]), [false; 2]);
    let mut image = decode_grey(&scans[0]);
    let (width, height) = image.dimensions();
    let load = GrayImage::from_fn(width / 8, height / 4, |x, y| {
        Luma([60 + ((x / 9 + y / 9) % 3) as u8 * 9])
    });
    image.copy_from(&load, width * 47 / 100, height * 2 / 5).unwrap();
    let loaded_right = encoded(image, ImageFormat::Png);
    assert_eq!(
        load_detected(&loaded_right, Order::LeftToRight, [true; 2]),
        [false, true]
    );
    assert_eq!(
        load_detected(&loaded_right, Order::RightToLeft, [true; 2]),
        [true, false]
    );
    assert_eq!(load_detected(&loaded_right, Order::Unknown, [true; 2]), [true; 2]);
    for declared in [[true, false], [false, true]] {
        assert_eq!(
            load_detected(&loaded_right, Order::Unknown, declared),
            [false; 2],
            "one load is declared"
        );
    }
}

#[test]
fn inseparable_containers_are_marked_shielded() {
    let originals = read_images(&[&sample_file("honest.png")], ImageSetup::default());
    // `Shielded` means that the evidence is inconclusive.
    let capability = |empty: &[bool]| measure(&originals, empty, 0)[0].evidence.final_step().unwrap().ability;
    assert!(
        capability(&[false]) < DetectionCapability::Shielded
            && capability(&[false; 2]) == DetectionCapability::Shielded
    );
}

#[test]
fn most_suspicious_image_of_a_record_wins() {
    let (clean, with_hidden_object) = (sample_file("honest.png"), sample_file("hidden.png"));
    let evidence = |images: &[&[u8]]| {
        measure(&read_images(images, ImageSetup::default()), &[false], 0)
            .remove(0)
            .evidence
    };
    let alone = evidence(&[&with_hidden_object]);
    assert_ne!(evidence(&[&clean]), alone);
    assert_eq!(
        [
            evidence(&[&clean, &with_hidden_object]),
            evidence(&[&with_hidden_object, &clean])
        ],
        [alone.clone(), alone]
    );
}

#[test]
fn truncated_image_is_reported_and_portal_file_is_still_used() {
    let (jpeg, n42) = (
        encoded(decode_grey(&sample_file("honest.png")), ImageFormat::Jpeg),
        sample_file("caesium.n42"),
    );
    let files = [
        (0, FileKind::Image, &jpeg[..jpeg.len() * 9 / 10]),
        (1, FileKind::Portal, &n42[..]),
    ];
    assert_eq!(files.map(|(_, kind, bytes)| is_incomplete(kind, bytes)), [true, false]);
    let originals = Originals::read(&files, ImageSetup::default());
    assert!(
        matches!(&originals.findings[..], [finding] if finding.field == "file 1" && finding.detail.contains("truncated"))
    );
    let [image, portal] = &measure(&originals, &[false], 0)[..] else {
        panic!()
    };
    assert!(has_finding(image, FindingCode::ImageUnusable) && has_finding(portal, FindingCode::GammaAlarm));
    assert_eq!(
        image.evidence.final_step().unwrap().ability,
        DetectionCapability::Shielded
    );
}

/// Builds an uncompressed 8-bit TIFF file from `pages`.
fn tiff(pages: &[&GrayImage]) -> Vec<u8> {
    let (mut bytes, mut next_directory_pointer) = (b"II*\0\0\0\0\0".to_vec(), 4);
    for page in pages {
        let (start, (width, height)) = (bytes.len() as u32, page.dimensions());
        bytes.extend(page.as_raw());
        let directory = (bytes.len() as u32).to_le_bytes();
        bytes[next_directory_pointer..next_directory_pointer + 4].copy_from_slice(&directory);
        let tags = [
            (256_u16, width),
            (257, height),
            (258, 8),
            (259, 1),
            (262, 1),
            (273, start),
            (278, height),
            (279, width * height),
        ];
        bytes.extend((tags.len() as u16).to_le_bytes());
        for (tag, value) in tags {
            bytes.extend([&tag.to_le_bytes()[..], &[4, 0, 1, 0, 0, 0], &value.to_le_bytes()].concat());
        }
        next_directory_pointer = bytes.len();
        bytes.extend([0; 4]);
    }
    bytes
}

#[test]
fn reads_dual_energy_from_two_files_or_pages_only_if_configured() {
    let high = decode_grey(&sample_file("honest.png"));
    let mut low = high.clone();
    low.pixels_mut()
        .for_each(|Luma([value])| *value = (255.0 * (f64::from(*value) / 255.0).powf(1.2)) as u8);
    let setup = ImageSetup {
        endpoint_kev: Some(9_000),
        low_endpoint_kev: Some(6_000),
        ..ImageSetup::default()
    };
    let readings = |originals: Originals| measure(&originals, &[false], 0).remove(0).readings;
    let (high_file, low_file) = (tiff(&[&high]), tiff(&[&low]));
    let files = [
        (0, FileKind::Image, &high_file[..]),
        (1, FileKind::LowEnergyImage, &low_file[..]),
    ];
    let expected = readings(Originals::read(&files, setup));
    let ReadingContent::ImageStrip(strip) = &expected[expected.len() / 2] else {
        panic!()
    };
    let brightness = |index: usize| {
        strip.energies[index]
            .pixels
            .iter()
            .map(|pixel| u64::from(*pixel))
            .sum::<u64>()
    };
    assert!(
        strip
            .energies
            .iter()
            .map(|energy| energy.endpoint_kev)
            .eq([6_000, 9_000])
            && brightness(0) < brightness(1)
    );
    for pages in [[&high, &low], [&low, &high]] {
        assert!(readings(read_images(&[&tiff(&pages)], setup)) == expected);
        assert!(
            read_images(&[&tiff(&pages)], ImageSetup::default()).findings[0]
                .detail
                .contains("more than one page")
        );
    }
    assert!(
        Originals::read(&files, ImageSetup::default()).findings[0]
            .detail
            .contains("energies_mev")
    );
}

type ImageIdentity = (Fingerprint, Option<ImageSketch>);

fn identity_of(file: &[u8]) -> ImageIdentity {
    let scan = Scan::read(file).unwrap();
    (fingerprint::compute(&scan), fingerprint::sketch(&scan))
}

fn is_copy(one: &ImageIdentity, other: &ImageIdentity) -> bool {
    is_same_image((&one.0, one.1.as_ref()), (&other.0, other.1.as_ref()))
}

/// Returns edited copies of an image, each saved as JPEG at quality 75.
fn edited_copies(file: &[u8]) -> [(&'static str, ImageIdentity); 5] {
    let image = decode_grey(file);
    let (width, height) = image.dimensions();
    let cropped =
        |left, top| imageops::crop_imm(&image, left, top, width - width / 50, height - height / 50).to_image();
    let resized = |percent: u32| {
        let (width, height) = (width * percent / 100, height * percent / 100);
        imageops::resize(&image, width, height, imageops::FilterType::Triangle)
    };
    [
        ("2 % cut off left and below", cropped(width / 50, 0)),
        ("2 % cut off right and above", cropped(0, height / 50)),
        ("halved", resized(50)),
        ("scaled to 70 %", resized(70)),
        ("mirrored", imageops::flip_horizontal(&image)),
    ]
    .map(|(edit, copy)| (edit, identity_of(&encoded(copy, ImageFormat::Jpeg))))
}

#[test]
fn cropped_copies_of_a_sample_match_it_but_not_the_other_sample() {
    let [honest, hidden] = ["honest.png", "hidden.png"].map(|name| identity_of(&sample_file(name)));
    assert!(!is_copy(&honest, &hidden));
    for (edit, copy) in &edited_copies(&sample_file("honest.png"))[..2] {
        assert!(is_copy(copy, &honest) && !is_copy(copy, &hidden), "{edit}");
    }
}

/// The thresholds were chosen on every other run of ten scans. The copies are made from the remaining ones.
#[test]
#[ignore = "slow: scanners"]
fn edited_copies_of_real_scans_are_recognised_without_a_false_match() {
    let Some(scans) = real_scans("") else { return };
    let originals = Vec::from_iter(scans.iter().map(|file| identity_of(file)));
    for (index, original) in originals.iter().enumerate() {
        let is_taken_for_it = |other: &ImageIdentity| is_copy(other, original) || other.0.matches(&original.0);
        assert!(!originals[..index].iter().any(is_taken_for_it), "scan {index}");
    }
    let held_out = Vec::from_iter((0..scans.len()).filter(|index| index / 10 % 2 == 1));
    let mut recognised = BTreeMap::<&str, (usize, usize)>::new();
    for &index in &held_out {
        for (edit, copy) in edited_copies(&scans[index]) {
            let matched = Vec::from_iter((0..scans.len()).filter(|other| is_copy(&copy, &originals[*other])));
            assert!(
                matched.iter().all(|other| *other == index),
                "scan {index}, {edit}: {matched:?}"
            );
            let (with_sketch, by_fingerprint) = recognised.entry(edit).or_default();
            *with_sketch += matched.len();
            *by_fingerprint += usize::from(copy.0.matches(&originals[index].0));
        }
    }
    let (count, total) = (scans.len(), held_out.len());
    println!(
        "no false match among {} pairs of {count} scans",
        count * (count - 1) / 2
    );
    for (edit, (with_sketch, by_fingerprint)) in &recognised {
        println!("{edit}: {with_sketch} of {total} recognised; {by_fingerprint} by the fingerprint alone");
    }
    assert!(recognised.values().all(|(found, _)| 100 * found >= 85 * total));
}

#[test]
fn fingerprints_of_samples_and_blank_images_match_only_themselves() {
    let fingerprint_of_sample = |kind, name| {
        Originals::read(&[(0, kind, &sample_file(name))], ImageSetup::default())
            .fingerprint()
            .unwrap()
    };
    let fingerprint_of_blank = |width| {
        let bytes = encoded(GrayImage::from_pixel(width, 200, Luma([255])), ImageFormat::Png);
        fingerprint::compute(&Scan::read(&bytes).unwrap())
    };
    let fingerprints = || {
        [
            fingerprint_of_sample(FileKind::Portal, "quiet.n42"),
            fingerprint_of_sample(FileKind::Portal, "caesium.n42"),
            fingerprint_of_sample(FileKind::Image, "honest.png"),
            fingerprint_of_sample(FileKind::Image, "hidden.png"),
            fingerprint_of_blank(400),
            fingerprint_of_blank(401),
        ]
    };
    let recomputed = fingerprints();
    for (index, hash) in fingerprints().iter().enumerate() {
        assert_eq!(
            recomputed.map(|other| hash.matches(&other)),
            std::array::from_fn(|other| other == index)
        );
    }
}

/// Asserts that each container's stored recipe reproduces the analysed readings. Returns the file indices and readings
/// of the last container.
fn assert_derivable(
    files: &[(FileKind, &[u8])],
    setup: ImageSetup,
    containers: usize,
    size_type: &str,
) -> (Vec<usize>, Vec<ReadingContent>) {
    let numbered = Vec::from_iter((0..).zip(files).map(|(index, (kind, bytes))| (index, *kind, *bytes)));
    let originals = Originals::read(&numbered, setup);
    let mut last = Default::default();
    for position in 0..containers {
        let (measured, derivation) = with_subject(&vec![false; containers], position, size_type, |subject| {
            originals.measure_with_derivations(subject).remove(0)
        });
        let derivation = derivation.unwrap();
        let recipe: ImageRecipe = from_bytes(&to_bytes(&derivation.recipe)).unwrap();
        let inputs = Vec::from_iter(derivation.files.iter().map(|index| files[*index].1));
        assert!(recipe.derive(&inputs).unwrap() == measured.readings);
        last = (derivation.files, measured.readings);
    }
    last
}

#[test]
fn recipe_reproduces_analysed_readings() {
    use FileKind::{Image, LowEnergyImage};
    let (clean, with_hidden_object, default_setup) = (
        sample_file("honest.png"),
        sample_file("hidden.png"),
        ImageSetup::default(),
    );
    for (containers, size_type) in [(1, ""), (1, "22G1"), (1, "????"), (2, "")] {
        assert_derivable(&[(Image, &clean)], default_setup, containers, size_type);
    }
    let several = [(Image, &b"damaged"[..]), (Image, &with_hidden_object), (Image, &clean)];
    assert_eq!(assert_derivable(&several, default_setup, 1, "").0, [1]);

    let mut marked = DynamicImage::from(decode_grey(&clean)).into_rgb8();
    (100..140).for_each(|x| marked.put_pixel(x, 60, image::Rgb([255, 0, 0])));
    let mut file = Cursor::new(Vec::new());
    marked.write_to(&mut file, ImageFormat::Png).unwrap();
    let (_, readings) = assert_derivable(&[(Image, file.get_ref())], default_setup, 1, "");
    assert!(matches!(readings[0], ReadingContent::SourceDocument(_)));

    let dual = ImageSetup {
        endpoint_kev: Some(9_000),
        low_endpoint_kev: Some(6_000),
        ..default_setup
    };
    let mut darker = decode_grey(&clean);
    darker.iter_mut().for_each(|pixel| *pixel -= *pixel / 8);
    let low = encoded(darker.clone(), ImageFormat::Png);
    assert_eq!(
        assert_derivable(&[(LowEnergyImage, &low), (Image, &clean)], dual, 1, "").0,
        [1, 0]
    );
    assert_derivable(&[(Image, &tiff(&[&darker, &decode_grey(&clean)]))], dual, 1, "");
}

#[test]
fn recipe_reproduces_readings_for_both_containers_on_real_trailer() {
    let Some(scans) = real_scans("two") else { return };
    for order in [Order::LeftToRight, Order::Unknown] {
        let setup = ImageSetup {
            order,
            ..ImageSetup::default()
        };
        assert_derivable(&[(FileKind::Image, &scans[0])], setup, 2, "22G1");
    }
}

fn pixel_digest(file: &[u8]) -> Digest {
    let scan = Scan::read(file).unwrap();
    Digest::of(&to_bytes(&(scan.width, scan.pixels)))
}

/// JPEG decoders may round differently. If an update of `image` or `zune-jpeg` changes the pixels, stored recipes no longer work:
/// see the `recipe` module.
#[test]
fn the_jpeg_decoder_gives_the_pinned_pixels() {
    let file = encoded(decode_grey(&sample_file("honest.png")), ImageFormat::Jpeg);
    assert_eq!(
        [Digest::of(&file), pixel_digest(&file)].map(|digest| digest.to_string()),
        [
            "2f275c5ea9e90b44008ac52ceabe34fae40c90994580193b6561096aaac64fe9",
            "1e2e95e4940c87ff872b398d0c3179e650858c05f50908b2b00dd05ba6027eb7"
        ],
        "the first digest is that of the encoder's output"
    );
}

/// Unlike the greyscale sample, these JPEG files have three colour components.
#[test]
fn real_scans_decode_to_the_pinned_pixels() {
    let Some(scans) = real_scans("") else { return };
    let digests = Vec::from_iter(scans.iter().step_by(12).map(|file| pixel_digest(file)));
    assert_eq!(
        Digest::of(&to_bytes(&digests)).to_string(),
        "26dfefb4f6bd750576461b98d5810ed3a807266e1a440848089409c246bfa3d6"
    );
}

fn top_of(file: &[u8], percent: u32) -> Vec<u8> {
    let image = decode_grey(file);
    let top = imageops::crop_imm(&image, 0, 0, image.width(), image.height() * percent / 100).to_image();
    encoded(top, ImageFormat::Tiff)
}

#[test]
fn image_without_the_floor_is_inconclusive() {
    for (percent, is_cropped) in [(39, true), (60, true), (95, false), (100, false)] {
        let file = top_of(&sample_file("honest.png"), percent);
        let originals = read_images(&[&file], ImageSetup::default());
        assert_eq!(
            Scan::read_requiring_floor(&file).unwrap().prelude(),
            originals.images[0].scan.prelude()
        );
        assert_eq!(
            originals.images[0].defect(),
            is_cropped.then_some(&Defect::MissingFloor),
            "{percent}"
        );
        let evidence = measure(&originals, &[false], 0).remove(0).evidence;
        assert_eq!(
            evidence.final_step().unwrap().ability == DetectionCapability::Shielded,
            is_cropped
        );
    }
}

#[test]
#[ignore = "slow: scanners"]
fn real_scans_show_their_floor_unless_cropped() {
    let Some(scans) = real_scans("") else { return };
    let mut missed = Vec::new();
    for (index, file) in scans.iter().enumerate() {
        let whole = read_images(&[file], ImageSetup::default());
        assert!(
            whole
                .images
                .iter()
                .all(|image| image.defect() != Some(&Defect::MissingFloor)),
            "{index}"
        );
        let top = read_images(&[&top_of(file, 55)], ImageSetup::default());
        missed.extend(top.findings.is_empty().then_some(index));
    }
    assert_eq!(missed, [0_usize; 0]);
}

/// Returns whether the image contradicts a declaration of `goods_kg` in a container of `size_type` by stating `fact`.
fn contradicts(originals: &Originals, size_type: &str, goods_kg: u64, fact: &str) -> bool {
    let manifest = Manifest {
        size_type: size_type.into(),
        goods: vec![GoodsItem {
            gross_mass_g: Some(goods_kg * 1_000),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    };
    let results = with_manifests(&[manifest], 0, |subject| originals.measure(subject));
    let mut findings = results.iter().flat_map(|result| &result.evidence.findings);
    findings.any(|item| item.finding.facts.as_ref().is_some_and(|facts| facts.id() == fact))
}

#[test]
#[ignore = "slow: statistics"]
fn real_images_contradict_a_wrong_length_or_status_and_never_the_right_one() {
    let (mut singles, mut other_lengths, mut empties, mut missing_loads, mut laden_looking_empty) = (0, 0, 0, 0, 0);
    for set in ["laden", "empty", "empty_reefer", "tank", "partial"] {
        let Some(scans) = real_scans_with_size_types(set) else {
            return;
        };
        for (index, (bytes, size_type)) in scans.iter().enumerate() {
            let originals = read_images(&[bytes], ImageSetup::default());
            let other = format!(
                "{}{}",
                if size_type.starts_with('2') { '4' } else { '2' },
                &size_type[1..]
            );
            let looks_empty = contradicts(&originals, size_type, 12_000, "image-empty-but-declared-full");
            laden_looking_empty += u32::from(matches!(set, "laden" | "tank") && looks_empty);
            assert!(
                !contradicts(&originals, size_type, 0, "image-other-length"),
                "{set} {index}"
            );
            singles += 1;
            other_lengths += u32::from(contradicts(&originals, &other, 0, "image-other-length"));
            empties += u32::from(set.starts_with("empty"));
            missing_loads += u32::from(set.starts_with("empty") && looks_empty);
        }
    }
    eprintln!("wrong length found: {other_lengths} of {singles}; missing load found: {missing_loads} of {empties}");
    assert!(2 * other_lengths > singles && 10 * missing_loads > 9 * empties);
    assert!(laden_looking_empty <= 1, "only one load weighs less than a tonne");
}
