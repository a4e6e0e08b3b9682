//! Converts a submitted record to the scan that the log stores.

use portcullis_domain::detail;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::scan::{FINDINGS_MAX, FileKind, Origin, Scan, ScanFile, VehicleClues, placeholder_number};
use portcullis_ledger::{Ledger, Scanner};

use super::{ScanSalts, Submission};

/// In a record that also has an X-ray image, a vendor's result with one of these is about the portal.
const PORTAL_WORDS: [&str; 5] = ["gamma", "neutron", "radiation", "radioact", "nuclide"];

impl Submission {
    /// Builds the scan for the record's first container, without stored files or personal data. `port_time` converts
    /// milliseconds since 1970 to the port's clock.
    pub fn to_scan(
        &self,
        salts: ScanSalts,
        signed: bool,
        ledger: &Ledger,
        port_time: impl Fn(u64) -> Timestamp,
    ) -> Scan {
        let id = salts.logged_id(self.id);
        let mut scan = Scan {
            id,
            revision: salts.logged_revision(self.revision()),
            origin: Origin::Scanner {
                id: self.scanner.clone(),
                signed,
            },
            clues: VehicleClues::default(),
            copy_clues: Default::default(),
            background_rate: None,
            limited_to: None,
            captured_at: port_time(self.corrected_time_ms()),
            named: placeholder_number(id, 0),
            position: 0,
            containers: 1,
            setup: self.setup,
            fingerprint: None,
            files: Vec::from_iter(self.files.iter().map(|file| ScanFile {
                kind: file.kind,
                size: file.size,
                stored: None,
            })),
            record: None,
            names: Vec::new(),
            findings: self.all_findings(&[]),
        };
        let scanner = ledger.scanner(&self.scanner);
        scan.clues.span = self.observations.span;
        self.classify_vendor_results(&mut scan.findings, scanner);
        let observed = self
            .observations
            .findings
            .iter()
            .cloned()
            .chain(self.clock_finding(scanner));
        let alarm_count = scan
            .findings
            .iter()
            .take_while(|item| item.code.is_vendor_alarm())
            .count();
        scan.findings.splice(alarm_count..alarm_count, observed);
        scan.findings.truncate(FINDINGS_MAX);
        scan
    }

    fn corrected_time_ms(&self) -> u64 {
        self.captured_at_ms
            .saturating_add_signed(self.observations.clock_offset_ms.saturating_neg())
    }

    fn clock_finding(&self, scanner: Option<&Scanner>) -> Option<Finding> {
        let offset_ms = self.observations.clock_offset_ms;
        let offset_s = offset_ms.unsigned_abs() / 1000;
        let detail = match offset_ms > 0 {
            true => detail!("device-clock-ahead", offset_s),
            false => detail!("device-clock-behind", offset_s),
        };
        let window_ms = scanner.map(Scanner::timing).unwrap_or_default().window_ms;
        (offset_ms.unsigned_abs() > window_ms).then(|| Finding::typed(FindingCode::ClockOff, "device", detail))
    }

    /// Gateways sign every alarm and failure as a result of image recognition. Recodes those of other sensors.
    fn classify_vendor_results(&self, findings: &mut [Finding], scanner: Option<&Scanner>) {
        let has_file = |kind| self.files.iter().any(|file| file.kind == kind);
        let has_image = has_file(FileKind::Image);
        let is_portal = !has_image
            && (has_file(FileKind::Portal)
                || scanner.is_some_and(|scanner| scanner.sensors() == [Modality::Radiation]));
        let is_scale_or_camera = !has_image && (has_file(FileKind::Weighing) || has_file(FileKind::Recognition));
        for finding in findings {
            // These are the vendor's own words, and the only statement of the radiation's kind.
            let words = finding.detail.to_lowercase();
            let is_from_portal = is_portal || PORTAL_WORDS.iter().any(|word| words.contains(word));
            let is_gamma = words.contains("gamma") || (is_portal && words.contains("energy window"));
            let is_gamma_only = is_gamma && !words.contains("neutron");
            finding.code = match finding.code {
                FindingCode::RecognitionAlarm if is_gamma_only => FindingCode::PortalGammaAlarm,
                FindingCode::RecognitionAlarm if is_from_portal => FindingCode::PortalAlarm,
                FindingCode::RecognitionIncomplete if is_from_portal || is_scale_or_camera => FindingCode::DeviceFault,
                code => code,
            };
        }
    }
}
