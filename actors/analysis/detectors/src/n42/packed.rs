//! Spectra whose runs of zeros stay run-length encoded, as in the document, until they are unpacked.
//!
//! The record of one vehicle passing a portal with germanium detectors has 3 MB of text but 17 million channels, nearly
//! all empty. Interpreters process samples sequentially, so only one sample needs to be unpacked at a time.

use portcullis_domain::reading::Spectrum;

/// A spectrum of one detector.
#[derive(Debug, Clone, PartialEq)]
pub struct PackedSpectrum {
    /// Coefficients of the polynomial that maps a channel index to the energy of its lower edge, in keV. Empty if the
    /// document has no calibration.
    pub calibration_kev: Vec<f64>,
    /// Counts of each channel.
    pub counts: PackedCounts,
}

/// Counts per channel. Equality compares the unpacked channels.
#[derive(Debug, Clone, Default)]
pub struct PackedCounts {
    /// The counts. If `run_length_encoded`, each zero is followed by the length of its run.
    words: Vec<u32>,
    run_length_encoded: bool,
    channels: usize,
}

impl PackedCounts {
    /// Copies the encoded `words`. `channels` is their length after expanding runs of zeros.
    pub(super) fn new(words: &[u32], run_length_encoded: bool, channels: usize) -> Self {
        Self {
            words: words.to_vec(),
            run_length_encoded,
            channels,
        }
    }

    /// Returns the number of channels.
    pub fn len(&self) -> usize {
        self.channels
    }

    /// Returns `true` if there are no channels.
    pub fn is_empty(&self) -> bool {
        self.channels == 0
    }

    /// Returns one count per channel, expanding runs of zeros.
    pub fn unpack(&self) -> Vec<u32> {
        if !self.run_length_encoded {
            return self.words.clone();
        }
        let mut counts = vec![0; self.channels];
        let mut channel = 0;
        let mut words = self.words.iter();
        while let Some(word) = words.next() {
            match word {
                0 => channel += words.next().map_or(0, |run| *run as usize),
                count => {
                    if let Some(slot) = counts.get_mut(channel) {
                        *slot = *count;
                    }
                    channel += 1;
                }
            }
        }
        counts
    }
}

impl PartialEq for PackedCounts {
    fn eq(&self, other: &Self) -> bool {
        self.channels == other.channels && self.unpack() == other.unpack()
    }
}

impl Eq for PackedCounts {}

impl From<PackedSpectrum> for Spectrum {
    fn from(packed: PackedSpectrum) -> Self {
        Self {
            calibration_kev: packed.calibration_kev,
            counts: packed.counts.unpack(),
        }
    }
}
