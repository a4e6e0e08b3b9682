//! Recovers facts from the sentences that detectors wrote before cluster version 7.
