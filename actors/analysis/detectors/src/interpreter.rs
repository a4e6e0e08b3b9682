//! Dispatches a device's readings to the interpreter for its modality. Used by the scanning lanes and by the evaluation
//! tools.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Modality, Score};
use portcullis_domain::gas::{GAS_INTERPRETER, GasReading};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{RadiationSample, ReadingContent, Recognition, SCORE_INTERPRETER};

use crate::custom::ScoreInterpreter;
use crate::nqr::NqrInterpreter;
use crate::radiation::PortalInterpreter;
use crate::radiography::{ImageScoring, RadiographyInterpreter, View};
use crate::trace::TraceInterpreter;
use crate::{Interpretation, magnetometer, nqr, ocr, radiation, trace, weighbridge};

/// The declared data against which readings are compared.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredContainer<'a> {
    /// The container's declared contents.
    pub manifest: &'a Manifest,
    /// The container's number.
    pub equipment: &'a EquipmentId,
}

/// Incrementally interprets one device's readings during one pass of a container through a lane.
#[derive(Debug, Clone)]
pub enum Interpreter {
    /// A radiation portal. Its interpreter is created on the first sample, once the background is known.
    Radiation {
        /// Background samples, taken with no vehicle present.
        backgrounds: Vec<RadiationSample>,
        /// The interpreter for the current pass, or `None` until the first sample arrives.
        running: Option<PortalInterpreter>,
    },
    /// A weighbridge. A later weighing in the same pass replaces an earlier one.
    Weighbridge,
    /// Cameras that read the container number.
    Ocr {
        /// One recognition per camera capture. They are evaluated together.
        seen: Vec<Recognition>,
    },
    /// An NQR sensor. Accumulates one reading per excitation.
    Nqr(NqrInterpreter),
    /// A magnetometer array, which sends one profile per pass.
    Magnetometer,
    /// An X-ray scanner, which sends image strips and threat reports.
    Radiography(Box<RadiographyInterpreter>),
    /// A trace detector, which analyses blanks and swabs.
    Trace(Box<TraceInterpreter>),
    /// A custom sensor that sends scores. Opaque readings are handled by an external algorithm instead.
    Custom(ScoreInterpreter),
    /// Used for the manifest modality, which no device measures. The policy sees the evidence as missing.
    None,
}

impl Interpreter {
    /// Creates an interpreter for one pass of a device with the given modality.
    pub fn new(modality: Modality) -> Self {
        match modality {
            Modality::Radiation => Self::Radiation {
                backgrounds: Vec::new(),
                running: None,
            },
            Modality::Weighbridge => Self::Weighbridge,
            Modality::Ocr => Self::Ocr { seen: Vec::new() },
            Modality::Nqr => Self::Nqr(NqrInterpreter::new()),
            Modality::Magnetometer => Self::Magnetometer,
            Modality::Radiography => Self::Radiography(Box::default()),
            Modality::RadiographyAbove => Self::Radiography(Box::new(RadiographyInterpreter::for_view(View::Above))),
            Modality::Trace => Self::Trace(Box::default()),
            Modality::Custom(_) => Self::Custom(ScoreInterpreter::default()),
            Modality::Manifest => Self::None,
        }
    }

    /// Sets how X-ray images are scored. Must be called before the first reading. Has no effect on other modalities.
    #[must_use]
    pub fn with_image_scoring(self, scoring: ImageScoring) -> Self {
        match self {
            Self::Radiography(interpreter) => Self::Radiography(Box::new(interpreter.with_scoring(scoring))),
            other => other,
        }
    }

    /// Adds a radiation background, or a trace detector's analysis of a blank swab, measured before the pass.
    /// Backgrounds are ignored once the first vehicle sample has arrived.
    pub fn push_background(&mut self, content: &ReadingContent) {
        match (self, content) {
            (Self::Radiation { backgrounds, .. }, ReadingContent::RadiationBackground(sample)) => {
                backgrounds.push(sample.clone());
            }
            (Self::Trace(interpreter), ReadingContent::IonMobility(blank)) => interpreter.push(blank),
            _ => {}
        }
    }

    /// Adds a reading and returns the interpretation of the pass so far. Returns `None` if there is no update, or if
    /// the reading is of another modality.
    pub fn push(&mut self, content: &ReadingContent, declared: DeclaredContainer<'_>) -> Option<Interpretation> {
        match (self, content) {
            (Self::Radiation { backgrounds, running }, ReadingContent::Radiation(sample)) => {
                let portal =
                    running.get_or_insert_with(|| PortalInterpreter::new(sample, backgrounds, declared.manifest));
                Some(portal.push(sample))
            }
            (Self::Weighbridge, ReadingContent::Weighing(weighing)) => {
                Some(weighbridge::interpret(weighing, declared.manifest))
            }
            (Self::Ocr { seen: recognitions }, ReadingContent::Recognition(recognition)) => {
                if recognitions.len() < ocr::READS_MAX {
                    recognitions.push(recognition.clone());
                }
                Some(ocr::interpret(recognitions, declared.equipment, declared.manifest))
            }
            (Self::Nqr(interpreter), ReadingContent::Nqr(waveform)) => {
                // The coil senses only nearby goods, so a negative result must not lower the container's risk.
                let mut interpretation = interpreter.push(waveform, declared.manifest);
                interpretation.weights.0 = interpretation.weights.0.map(|weight| weight.max(0));
                Some(interpretation)
            }
            (Self::Magnetometer, ReadingContent::MagneticProfile(profile)) => {
                Some(magnetometer::interpret(profile, declared.manifest))
            }
            (Self::Radiography(interpreter), ReadingContent::ImageStrip(strip)) => {
                let has_update = interpreter.push_strip(strip);
                has_update.then(|| interpreter.interpret(declared.manifest))
            }
            (Self::Radiography(interpreter), ReadingContent::ThreatReport(report)) => {
                interpreter.push_report(report);
                Some(interpreter.interpret(declared.manifest))
            }
            (Self::Trace(interpreter), ReadingContent::IonMobility(analysis)) => {
                interpreter.push(analysis);
                Some(interpreter.interpret())
            }
            (Self::Custom(interpreter), ReadingContent::Score(reading)) => Some(interpreter.push(reading)),
            (Self::Custom(interpreter), ReadingContent::Gases(gases)) => {
                Some(interpreter.push_gases(gases, declared.manifest))
            }
            _ => None,
        }
    }

    /// Ends the pass. Returns a final interpretation for modalities that re-evaluate the complete pass.
    pub fn finish(&mut self, declared: DeclaredContainer<'_>) -> Option<Interpretation> {
        match self {
            Self::Radiation {
                running: Some(portal), ..
            } => Some(portal.finish()),
            Self::Radiography(interpreter) => {
                interpreter.finish();
                Some(interpreter.interpret(declared.manifest))
            }
            Self::Trace(interpreter) => {
                interpreter.finish();
                Some(interpreter.interpret())
            }
            _ => None,
        }
    }

    /// The raw score of a custom sensor.
    pub fn score(&self) -> Option<Score> {
        match self {
            Self::Custom(interpreter) => interpreter.score(),
            _ => None,
        }
    }

    /// The worst reading of each gas, from a gas analyser.
    pub fn gases(&self) -> &[GasReading] {
        match self {
            Self::Custom(interpreter) => &interpreter.gases,
            _ => &[],
        }
    }

    /// Name and version of the interpreter in use.
    pub fn version(&self) -> &str {
        match self {
            Self::Radiation {
                running: Some(portal), ..
            } => portal.version(),
            Self::Radiation { running: None, .. } => radiation::VERSION,
            Self::Weighbridge => weighbridge::VERSION,
            Self::Ocr { .. } => ocr::VERSION,
            Self::Nqr(_) => nqr::VERSION,
            Self::Magnetometer => magnetometer::VERSION,
            Self::Radiography(interpreter) => interpreter.version(),
            Self::Trace(_) => trace::VERSION,
            Self::Custom(_) if self.gases().is_empty() => SCORE_INTERPRETER,
            Self::Custom(_) => GAS_INTERPRETER,
            Self::None => "",
        }
    }
}
