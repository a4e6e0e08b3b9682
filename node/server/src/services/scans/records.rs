//! Serves the personal data and original files of scans to officers.

use portcullis_consensus::View;
use portcullis_domain::detail;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::scan::{FileKind, Scan};
use portcullis_proto::v1 as pb;
use portcullis_wire::photo::photo_format;
use portcullis_wire::reading::encode_strip;
use portcullis_wire::scan::{SignedRecord, encode_file};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use super::analysis::decode_originals;
use crate::closed::{load_events, readings_deletion};
use crate::personal::{Kind, Lookup};
use crate::services::closed::history_error_status;
use crate::services::examinations::find_inspection;
use crate::services::{RpcContext, refusal_status};

impl Scans {
    pub(super) async fn get_records(
        &self,
        rpc: &RpcContext,
        request: pb::GetScanRecordsRequest,
    ) -> Result<pb::GetScanRecordsResponse, Status> {
        let view = self.core.read_ledger(request.consistency, rpc).await?.view;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        let mut response = pb::GetScanRecordsResponse::default();
        for recorded in &case.scans {
            response.records.push(self.load_record(&recorded.scan).await?);
        }
        if case.is_unannounced() && view.ledger.inspection(case.no).is_some() {
            let candidates = view.ledger.scan_candidates(&case).into_iter();
            response
                .candidates
                .extend(candidates.map(|(no, equipment, differences)| {
                    pb::get_scan_records_response::Candidate {
                        equipment_id: equipment.to_string(),
                        inspection: no.0,
                        // The number of characters that differ from the scanned container number.
                        differences: differences.map(|count| count as u32),
                        nearby: view
                            .ledger
                            .inspection(no)
                            .is_some_and(|other| other.has_nearby_alarm_of(&case)),
                    }
                }));
        }
        Ok(response)
    }

    async fn load_record(&self, scan: &Scan) -> Result<pb::ScanRecord, Status> {
        let mut encoded = pb::ScanRecord {
            scanner: scan.origin.scanner().map(ToString::to_string).unwrap_or_default(),
            files: scan.files.iter().map(encode_file).collect(),
            ..pb::ScanRecord::default()
        };
        for id in scan.record.iter().chain(&scan.names) {
            let Lookup::Found(record) = self.core.personal.get_record(*id).await? else {
                continue;
            };
            let text = || String::from_utf8_lossy(record.content()).into_owned();
            match record.kind() {
                Kind::Party(PartyRole::Vehicle) => encoded.plates.push(text()),
                Kind::Party(_) => encoded.staff.push(text()),
                _ => {
                    let names = SignedRecord::decode(record.content()).unwrap_or_default().file_names;
                    encoded
                        .files
                        .iter_mut()
                        .zip(names)
                        .for_each(|(file, name)| file.name = name);
                }
            }
        }
        Ok(encoded)
    }

    pub(super) async fn get_file(
        &self,
        view: &View,
        request: pb::GetScanFileRequest,
    ) -> Result<pb::GetScanFileResponse, Status> {
        let case = find_inspection(&self.core, view, request.inspection).await?;
        let scan = case.scans.iter().find(|recorded| recorded.pass.0 == request.pass);
        let Some(file) = scan.and_then(|recorded| recorded.scan.files.get(request.file as usize)) else {
            let detail = detail!("scan-file-not-found", inspection = case.no);
            return Err(refusal_status(RefusalReason::InvalidArgument, "file", detail));
        };
        let missing = |detail| status::reading_missing("file", detail);
        let digest = file.stored.ok_or_else(|| missing("the file stayed at the scanner"))?;
        let content = match file.kind.is_personal() {
            true => match self.core.personal.get(digest).await? {
                Lookup::Erased => return Err(missing("the file was erased, on request or by the retention rules")),
                lookup => lookup.found().map(Into::into),
            },
            false => self.load_original(digest).await?,
        };
        let Some(content) = content else {
            let events = load_events(&self.core.consensus, case.no)
                .await
                .map_err(|error| history_error_status(&error))?;
            return Err(missing(
                match readings_deletion(&events).filter(|_| !file.kind.is_personal()) {
                    Some(_) => "the file was deleted by the retention rules",
                    None if file.kind == FileKind::Record => "the file is lost; run `cluster import`",
                    None => "the file is lost; submit its record again with `scanner submit`, or run `cluster import`",
                },
            ));
        };
        if let Some(recorded) = scan.filter(|_| request.decode) {
            let decoded = decode_originals(&[(request.file as usize, file.kind, content)], recorded.scan.setup);
            let Some(strips) = decoded.first_image() else {
                let detail = detail!("scan-file-not-decodable");
                return Err(refusal_status(RefusalReason::InvalidArgument, "decode", detail));
            };
            return Ok(pb::GetScanFileResponse {
                strips: strips.iter().map(encode_strip).collect(),
                ..Default::default()
            });
        }
        let media_type = photo_format(&content).map_or("application/octet-stream", |format| format.media_type);
        Ok(pb::GetScanFileResponse {
            media_type: media_type.to_owned(),
            content,
            strips: Vec::new(),
        })
    }
}
