//! Fuzz tests for the document parsers. Any input must be rejected or parsed in bounded time and memory, and parsed
//! results must satisfy their invariants.
//!
//! The test suite includes a short run. For a long run with fresh cases:
//! `PORTCULLIS_FUZZ_CASES=1000000 PORTCULLIS_FUZZ_SEED=$RANDOM cargo test --release -p portcullis-detectors --test detectors hostile_ -- --nocapture`.
//! A failure reports the target, seed and case.

use portcullis_detectors::WEIGHT_CAP;
use portcullis_detectors::declaration;
use portcullis_detectors::manifest::{self, ManifestModels};
use portcullis_detectors::n42::{self, CHANNELS_MAX, N42Error, RadiationRecord, SpectrumRetention};
use portcullis_detectors::radiation::RadiationInterpreter;
use portcullis_detectors::risk::{
    Category, CategoryTable, DeclaredItem, Feature, Field, MedianPrice, ModelParts, Node, PriceTable, RiskModel, Split,
    Tree,
};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::RadiationSample;

use crate::support::noise::TestRng;
use crate::support::{cases, documents, mutator};

/// Heap budget per input byte. It mostly covers the element tree, since an element can take as few as four input bytes.
const HEAP_PER_INPUT_BYTE: usize = 64;
/// Additional fixed heap budget.
const BASE_HEAP_BYTES: usize = 64 << 10;

fn seed_records() -> Vec<Vec<u8>> {
    let mut rng = TestRng(7);
    let mut seeds = Vec::new();
    for compress_zeros in [false, true] {
        seeds.push(documents::n42_2006(&mut rng, 3, 2, 64, compress_zeros).into_bytes());
        seeds.push(documents::n42_2012(&mut rng, 3, 2, 64, compress_zeros).into_bytes());
    }
    seeds.push(QUIRKY_2006.as_bytes().to_vec());
    seeds.push(QUIRKY_2012.as_bytes().to_vec());
    seeds.push(QUIRKY_2012.encode_utf16().flat_map(u16::to_le_bytes).collect());
    seeds
}

/// An N42-2006 document with many device quirks: an envelope, every kind of energy calibration (each referenced by ID),
/// two energy scales in one channel list, every time format, and rates instead of counts.
const QUIRKY_2006: &str = "<?xml version='1.0' encoding='windows-1252'?><Event><N42InstrumentData>\
    <Calibration ID='en' Type='Energy' EnergyUnits='MeV'><Equation Model='FullRangeFraction'><Coefficients>0 3 0.1 0 0.01</Coefficients></Equation></Calibration>\
    <Calibration ID='ed'><Equation Model='LowerChannelEdge'><Coefficients>0 9 20 30 45 90 200 210</Coefficients></Equation></Calibration>\
    <Calibration ID='xy'><ArrayXY><PointXY><X>0 0</X><Y>0 0</Y></PointXY><PointXY><X>9 0</X><Y>90 0</Y></PointXY></ArrayXY></Calibration>\
    <Measurement><DetectorData><StartTime>2024-05-01 10:00:00+0100</StartTime><SampleRealTime>1,5</SampleRealTime>\
    <Spectrum Detector='A' CalibrationIDs='x en'><RealTime>00:00:01</RealTime><LiveTime>0.9 s</LiveTime><ChannelData>1 2 3 4 5 6 7 8</ChannelData></Spectrum>\
    <Spectrum Detector='A' CalibrationIDs='ed'><RealTime>1</RealTime><LiveTime>0.9</LiveTime><ChannelData>1 2 3 4 5 6 7 8</ChannelData></Spectrum>\
    <Spectrum Detector='B' CalibrationIDs='xy'><LiveTime>1</LiveTime><ChannelData><Data>1 2 3 4</Data></ChannelData></Spectrum>\
    <Spectrum Detector='C'><LiveTime>1</LiveTime><SpectrumSize>2</SpectrumSize><Calibration><Equation><Coefficients>0 9</Coefficients>\
    <Coefficients Subequation='0 9'/></Equation></Calibration><ChannelData Compression='CountedZeros'>1 0 2 4</ChannelData></Spectrum>\
    <Spectrum Detector='N'><DetectorType>Neutron</DetectorType><LiveTime>1</LiveTime><ChannelData>5</ChannelData></Spectrum>\
    <CountDoseData DetectorType='Neutron'><CountRate Units='CPS'>2.5</CountRate><SampleRealTime>PT2S</SampleRealTime></CountDoseData>\
    </DetectorData></Measurement></N42InstrumentData></Event>";

/// An N42-2012 document with many device quirks: repeated intervals, energy windows, sums, nested records and derived
/// data.
const QUIRKY_2012: &str = "<RadInstrumentData><RadDetectorInformation id='g'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode>\
    <RadDetectorDescription>gamma and neutron</RadDetectorDescription></RadDetectorInformation>\
    <RadDetectorInformation id='totaln'><RadDetectorCategoryCode>Neutron</RadDetectorCategoryCode></RadDetectorInformation>\
    <EnergyCalibration id='c'><EnergyBoundaryValues>0 10 50 60 300</EnergyBoundaryValues></EnergyCalibration>\
    <EnergyCalibration id='d'><CoefficientValues>0, 3, 0</CoefficientValues></EnergyCalibration>\
    <EnergyWindows id='w'><WindowStartEnergyValues>0 0 90</WindowStartEnergyValues><WindowEndEnergyValues>300 90 300</WindowEndEnergyValues></EnergyWindows>\
    <RadMeasurement><RealTimeDuration>PT-1S</RealTimeDuration></RadMeasurement>\
    <RadMeasurement><MeasurementClassCode>foreground</MeasurementClassCode><StartDateTime>2024-05-01T10:00:00Z</StartDateTime><RealTimeDuration>PT1S</RealTimeDuration>\
    <Spectrum radDetectorInformationReference='g' energyCalibrationReference='c'><LiveTimeDuration>PT1S</LiveTimeDuration><ChannelData>900 80 70 6</ChannelData></Spectrum>\
    <Spectrum radDetectorInformationReference='g' energyCalibrationReference='d'><LiveTimeDuration>PT1S</LiveTimeDuration><ChannelData>900 80 70 6 5 4</ChannelData></Spectrum>\
    <GrossCounts radDetectorInformationReference='g' energyWindowsReference='w'><CountData>9 4 5</CountData></GrossCounts>\
    <GrossCounts radDetectorInformationReference='totaln'><CountData>1.5 cps</CountData></GrossCounts></RadMeasurement>\
    <RadInstrumentData><RadMeasurement><MeasurementClassCode>Foreground</MeasurementClassCode><StartDateTime>2024-05-01T10:00:01Z</StartDateTime><RealTimeDuration>PT1S</RealTimeDuration>\
    <Spectrum radDetectorInformationReference='g' energyCalibrationReference='c'><ChannelData>800 81 71 7</ChannelData></Spectrum></RadMeasurement></RadInstrumentData>\
    <RadMeasurement><MeasurementClassCode>Foreground</MeasurementClassCode><StartDateTime>2024-05-01T10:00:00Z</StartDateTime><RealTimeDuration>PT2S</RealTimeDuration>\
    <Spectrum radDetectorInformationReference='g' energyCalibrationReference='c'><ChannelData>1700 161 141 13</ChannelData></Spectrum></RadMeasurement>\
    <DerivedData><MeasurementClassCode>Background</MeasurementClassCode><RealTimeDuration>PT9S</RealTimeDuration>\
    <Spectrum energyCalibrationReference='c'><ChannelData>1 2 3 4</ChannelData></Spectrum></DerivedData></RadInstrumentData>";

/// Asserts the invariants of a parsed record.
fn check_record(record: &RadiationRecord) {
    assert!(!record.samples.is_empty() && record.samples.len() <= n42::SAMPLES_MAX);
    assert!(record.detectors.len() <= n42::DETECTORS_MAX);
    for detector in record.samples.iter().flat_map(|sample| &sample.detectors) {
        let Some(spectrum) = &detector.spectrum else { continue };
        assert!(spectrum.counts.len() <= CHANNELS_MAX);
        assert!(spectrum.calibration_kev.iter().all(|term| term.is_finite()));
    }
    let mut interpreter = RadiationInterpreter::new(None, record.samples.len());
    for sample in record.samples.iter().take(300).cloned() {
        interpreter.push(&RadiationSample::from(sample));
    }
    let weight = interpreter.finish().weights.for_family(ThreatFamily::Nuclear);
    assert!(weight.abs() <= WEIGHT_CAP);
}

#[test]
fn fuzz_radiation_records() {
    let seeds = seed_records();
    let (mut accepted, mut rejected) = (0_u32, 0_u32);
    cases::run("n42", 1, |rng| {
        let mut bytes = seeds[rng.below(seeds.len())].clone();
        let splice_source = &seeds[rng.below(seeds.len())];
        mutator::mutate_text(rng, &mut bytes, splice_source);
        // A few bytes of run-length-encoded zeros can expand to the maximum number of channels.
        let spectra = bytes.windows(8).filter(|window| window == b"<Spectru").count();
        let heap_budget = BASE_HEAP_BYTES + HEAP_PER_INPUT_BYTE * bytes.len() + (spectra + 1) * 8 * CHANNELS_MAX;
        let full = n42::read(&bytes);
        let summed = n42::read_with(&bytes, SpectrumRetention::SumOnly);
        match (&full, &summed) {
            (Ok(full), Ok(summed)) => {
                accepted += 1;
                check_record(full);
                assert_eq!(full.findings, summed.findings);
            }
            (Err(full), Err(summed)) => {
                rejected += 1;
                assert_eq!(full, summed);
                assert!(full.to_string().chars().count() < 1_000, "{full}");
            }
            _ => panic!("kept {full:?}, summed {summed:?}"),
        }
        heap_budget
    });
    assert!(accepted > 0 && rejected > 0, "{accepted} read, {rejected} refused");
}

#[test]
fn quirky_seed_records_parse() {
    let gamma_counts = |text: &str| {
        let record = n42::read(text.as_bytes()).unwrap();
        let counts = record
            .samples
            .iter()
            .map(|sample| sample.counts(n42::DetectorKind::Gamma));
        counts.collect::<Vec<_>>()
    };
    assert_eq!(gamma_counts(QUIRKY_2012), [Some(1_056), Some(959), Some(10)]);
    assert_eq!(gamma_counts(QUIRKY_2006), [Some(36 + 10 + 1)]);
}

#[test]
fn invalid_counts_times_and_calibrations_are_not_accepted() {
    let valid = String::from_utf8(seed_records().swap_remove(0)).unwrap();
    let data_start = valid.find("<ChannelData>").unwrap() + "<ChannelData>".len();
    for value in ["-1", "NaN", "inf", "-inf", "1e99", "4294967296", "0x10", "1;", "--"] {
        let text = format!("{}{value} {}", &valid[..data_start], &valid[data_start..]);
        let error = n42::read(text.as_bytes()).unwrap_err();
        assert!(matches!(error, N42Error::Value { .. }), "{value}: {error}");
    }
    for time in [
        "PT-1S",
        "-PT1S",
        "PTNaNS",
        "PTinfS",
        "-1",
        "1e3",
        "PT1e3S",
        "PT99999999999999999999S",
    ] {
        let text = valid.replacen("PT0.245S", time, 1);
        assert_ne!(text, valid);
        let error = n42::read(text.as_bytes()).unwrap_err();
        assert!(matches!(error, N42Error::Value { .. }), "{time}: {error}");
    }
    for energy in ["NaN 1 0", "inf 1 0", "0 x 0", ""] {
        let text = valid.replace("0.1 0.1875 0", energy);
        let record = n42::read(text.as_bytes()).unwrap();
        let detectors = || record.samples.iter().flat_map(|sample| &sample.detectors);
        assert!(detectors().all(|detector| detector.spectrum.as_ref().unwrap().calibration_kev.is_empty()));
        assert!(
            record
                .findings
                .iter()
                .any(|finding| finding.code == FindingCode::CalibrationOdd)
        );
    }
}

/// A declaration in an envelope, with quirks seen in real submissions.
const QUIRKY_DECLARATION: &str = "<?xml version='1.0' encoding='EUC-KR'?><submit><requestDetail><MetaData><Declaration><FunctionCode>9</FunctionCode>\
    <TotalGrossMassMeasure unitCode='kgm'>1.300,5</TotalGrossMassMeasure><GoodsShipment><Consignment>\
    <TransportEquipment><SequenceNumeric>1</SequenceNumeric><ID>CBHU 619203-1</ID></TransportEquipment>\
    <TransportEquipment><SequenceNumeric>2</SequenceNumeric><ID>box 2 (left)</ID></TransportEquipment></Consignment>\
    <GovernmentAgencyGoodsItem><Commodity><Description>tea</Description><Classification><ID>0902.10.00</ID>\
    <IdentificationTypeCode>TSP</IdentificationTypeCode></Classification><TransportEquipment><SequenceNumeric>1</SequenceNumeric></TransportEquipment>\
    </Commodity><Origin><CountryCode>kr</CountryCode></Origin></GovernmentAgencyGoodsItem></GoodsShipment>\
    <GoodsShipment><GovernmentAgencyGoodsItem/></GoodsShipment></Declaration></MetaData></requestDetail></submit>";

const DECLARATION: &str = "<?xml version='1.0'?><MetaData xmlns='urn:wco:datamodel:WCO:DocumentMetaData-DMS:2'><WCODataModelVersionCode>3.6</WCODataModelVersionCode>\
    <WCOTypeName>DEC</WCOTypeName><Declaration><FunctionCode>9</FunctionCode><FunctionalReferenceID>L1</FunctionalReferenceID>\
    <TypeCode>IMA</TypeCode><GoodsItemQuantity>1</GoodsItemQuantity><TotalPackageQuantity>5</TotalPackageQuantity><Declarant><ID>D1</ID></Declarant>\
    <GoodsShipment><Consignment><ContainerCode>1</ContainerCode>\
    <TransportEquipment><ID>CBHU6192031</ID><Seal><ID>S1</ID></Seal></TransportEquipment></Consignment><ExportCountry><ID>US</ID></ExportCountry>\
    <GovernmentAgencyGoodsItem><SequenceNumeric>1</SequenceNumeric><Commodity><Description>Cocoa &amp; more</Description>\
    <Classification><ID>18040000</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>\
    <DangerousGoods><UNDGID>1203</UNDGID></DangerousGoods>\
    <GoodsMeasure><GrossMassMeasure unitCode='KGM'>15.5</GrossMassMeasure><NetNetWeightMeasure unitCode='TNE'>0.0102504</NetNetWeightMeasure></GoodsMeasure>\
    <InvoiceLine><ItemChargeAmount currencyID='EUR'>12.345</ItemChargeAmount></InvoiceLine></Commodity>\
    <Origin><CountryCode>BR</CountryCode></Origin><Packaging><QuantityQuantity>5</QuantityQuantity></Packaging>\
    </GovernmentAgencyGoodsItem></GoodsShipment></Declaration></MetaData>";

#[test]
fn fuzz_declarations() {
    let splice_source = seed_records().swap_remove(0);
    let equipment = EquipmentId::new("CBHU6192031").unwrap();
    let (mut accepted, mut rejected) = (0_u32, 0_u32);
    cases::run("declaration", 1, |rng| {
        let mut bytes = [DECLARATION, QUIRKY_DECLARATION][rng.below(2)].as_bytes().to_vec();
        mutator::mutate_text(rng, &mut bytes, &splice_source);
        match declaration::read(&bytes) {
            Ok(declared) => {
                accepted += 1;
                for container in declared.containers(|| [7; 16]) {
                    let result = manifest::interpret(&container.manifest, &equipment, &ManifestModels::none());
                    assert!(result.weights.0.iter().all(|weight| weight.abs() <= WEIGHT_CAP));
                }
            }
            Err(error) => {
                rejected += 1;
                assert!(error.to_string().len() < 1_000, "{error}");
            }
        }
        BASE_HEAP_BYTES + HEAP_PER_INPUT_BYTE * bytes.len()
    });
    assert!(accepted > 0 && rejected > 0, "{accepted} read, {rejected} refused");
}

fn model() -> RiskModel {
    let category = |key: &str, odds| Category {
        key: key.to_owned(),
        odds,
        critical_odds: odds - 10_000,
        count: 40,
    };
    let leaf = |value| Node { value, split: None };
    let split = |value, feature, left, right| Node {
        value,
        split: Some(Split {
            feature,
            threshold: -1_000,
            left,
            right,
        }),
    };
    RiskModel::new(ModelParts {
        prior: -6_000,
        name: "by hand".to_owned(),
        categories: vec![CategoryTable {
            fields: vec![Field::Origin],
            prior: -6_000,
            critical_prior: -20_000,
            categories: vec![category("BE", -9_000), category("CN", 2_000)],
        }],
        prices: vec![PriceTable {
            fields: vec![Field::Hs6, Field::Origin],
            // The median price for keys that are not in the table.
            otherwise: 500,
            prices: vec![MedianPrice {
                key: "180400BR".to_owned(),
                median: 700,
            }],
        }],
        features: vec![
            Feature::Odds(0),
            Feature::Unseen(0),
            Feature::Price,
            Feature::Overprice(0),
        ],
        bias: -5_500,
        trees: vec![Tree {
            nodes: vec![
                split(0, 0, 1, 2),
                split(-700, 3, 3, 4),
                leaf(1_200),
                leaf(-900),
                leaf(400),
            ],
        }],
    })
    .unwrap()
}

#[test]
fn fuzz_risk_models() {
    let valid = to_bytes(&model());
    let item = DeclaredItem {
        origin: "CN".to_owned(),
        price: u64::MAX,
        ..DeclaredItem::default()
    };
    let (mut accepted, mut rejected) = (0_u32, 0_u32);
    cases::run("risk model", 1, |rng| {
        let mut bytes = valid.clone();
        for _ in 0..=rng.below(3) {
            mutator::mutate_bytes(rng, &mut bytes, &valid);
        }
        match from_bytes::<RiskModel>(&bytes) {
            Ok(model) => {
                accepted += 1;
                assert_eq!(to_bytes(&model), bytes, "accepted a non-canonical encoding");
                let score = model.score(&item);
                let sum: i32 = score.contributions.iter().sum();
                assert_eq!(score.total, score.bias + sum);
            }
            Err(_) => rejected += 1,
        }
        BASE_HEAP_BYTES + HEAP_PER_INPUT_BYTE * bytes.len()
    });
    assert!(accepted > 0 && rejected > 0, "{accepted} read, {rejected} refused");
}
