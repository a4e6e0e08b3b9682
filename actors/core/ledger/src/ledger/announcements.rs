//! Announcements of containers, including repeats, amendments and withdrawals.
//!
//! A repeated announcement changes none of an open container's fields, because a repeat is as likely to have fewer
//! details than the original as it is to have more. The response lists the differences instead. There are two
//! exceptions: an additional declaration, identified by its own reference, adds its goods, and goods that differ from
//! those already assessed send the container back to an officer.

use portcullis_domain::command::Revision;
use portcullis_domain::comparison::VisitDocuments;
use portcullis_domain::consignments::{REPEATED_BILL_FIELD, has_house_bill, merge_as_one_load, without_repeats};
use portcullis_domain::declarations::{
    are_different_consignments, change_of_goods, declares_goods, has_unchanged_content, lacks_cargo_info,
    merge_declarations, revise_declarations,
};
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::gate::{is_contradiction, needs_review};
use portcullis_domain::house_bills;
use portcullis_domain::id::{InspectionNo, PassNo, SourceId, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX};
use portcullis_domain::outcome::{AnnouncedField, Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::Direction;

use super::validation::{check_reason, invalid_field};
use super::{Decision, Ledger};

/// Maximum number of declarations per container. Also limits how often its manifest is reassessed.
const DECLARATIONS_MAX: usize = 64;
/// Maximum number of findings that announcements can add to an inspection. It leaves room for one document's
/// `FINDINGS_MAX`, and for as many that the ledger generates.
pub(super) const ANNOUNCEMENT_FINDINGS_MAX: usize = 2 * FINDINGS_MAX;

/// Returns whether two references identify the same declaration.
type ReferenceMatcher = fn(&str, &str) -> bool;

impl Ledger {
    pub(super) fn announce(&self, source: &SourceId, announcement: Announcement) -> Result<Decision, Refusal> {
        announcement
            .manifest
            .check()
            .map_err(|error| invalid_field("announcement.manifest", &error))?;
        if announcement.findings.len() > FINDINGS_MAX {
            return Err(Refusal::typed(
                RefusalReason::TooMany,
                "announcement.findings",
                detail!("findings-limit", max = FINDINGS_MAX),
            ));
        }
        if let Some(decision) = self.legacy_announcement(source, &announcement) {
            return decision;
        }
        if let Some(open_case) = self.open_inspection(&announcement.equipment) {
            check_exercise(open_case, &announcement)?;
            if open_case.is_unannounced() {
                return self.announce_scanned_visit(open_case, announcement);
            }
            return self.decide_additional_document(open_case, source, announcement, Revision::Original);
        }
        if self.needs_no_visit(&announcement) {
            return Decision::no_change(Answer::Done);
        }
        let mut ledger_findings = announcement.equipment.findings();
        ledger_findings.extend(self.unknown_terminal_finding(&announcement.terminal));
        ledger_findings.extend(self.conflict_with_history(&announcement));
        ledger_findings.extend(self.damaged_seal_finding(&announcement.manifest, &announcement.findings));
        if announcement.manifest.is_empty_container() {
            ledger_findings.extend(self.findings_for_differences(
                VisitDocuments::default().compare_revision(Some(&announcement.manifest), None),
                false,
            ));
        }
        self.open_announced_visit(announcement, ledger_findings)
    }

    pub(super) fn open_announced_visit(
        &self,
        announcement: Announcement,
        ledger_findings: Vec<Finding>,
    ) -> Result<Decision, Refusal> {
        let inspection = InspectionNo(self.command_no.0);
        // Use the smaller `Answer::Inspection` in the common case, because millions of these responses may be stored.
        let answer = match ledger_findings.is_empty() {
            true => Answer::Inspection {
                inspection,
                known: false,
            },
            false => Answer::Announced {
                inspection,
                known: false,
                stage: Stage::Announced,
                findings: ledger_findings.clone(),
                unchanged: Vec::new(),
            },
        };
        let mut findings = announcement.findings;
        findings.extend(ledger_findings);
        if !announcement.manifest.has_document() {
            findings.push(Finding::typed(
                FindingCode::DocumentUnverified,
                "announcement.manifest.document",
                detail!("announcement-without-digest"),
            ));
        }
        let announcement = Announcement {
            manifest: announcement.manifest.sealed(),
            findings: Vec::new(),
            ..announcement
        };
        Decision::with_response(
            Event::Announced {
                inspection,
                announcement,
                findings,
            },
            answer,
        )
    }

    /// Returns a finding if the terminal has no lane or scanner. A port without any lanes is still being set up, so it
    /// gets no finding.
    pub(super) fn unknown_terminal_finding(&self, terminal: &TerminalId) -> Option<Finding> {
        // Installed scanners also serve other terminals, so their lanes do not indicate which terminals exist.
        let is_known = self.lanes.values().any(|lane| lane.spec.terminal == *terminal)
            || self.lanes.values().all(|lane| self.has_only_scanners(lane));
        let is_known = is_known || self.scanners().any(|scanner| scanner.spec.terminal == *terminal);
        (!is_known).then(|| {
            let served_terminals: Vec<String> = self.terminals().iter().map(ToString::to_string).collect();
            let detail = detail!(
                "terminal-without-lane",
                terminal,
                terminals = Value::list(", ", &served_terminals)
            );
            Finding::typed(FindingCode::TerminalUnknown, "announcement.terminal", detail)
        })
    }

    /// Returns whether `manifest` is an additional declaration. It needs a new reference, and the existing declarations
    /// must either all have references or contain no cargo information.
    pub(super) fn is_additional_declaration(
        &self,
        open: &Inspection,
        manifest: &PackedManifest,
        is_match: ReferenceMatcher,
    ) -> bool {
        let Some(reference) = document_reference(manifest).filter(|_| !lacks_cargo_info(manifest)) else {
            return false;
        };
        let has_other_reference =
            |known: &PackedManifest| self::document_reference(known).is_some_and(|known| !is_match(known, reference));
        let known = open.individual_declarations();
        let repeats = known
            .iter()
            .any(|declaration| self.is_same_consignment(declaration, manifest));
        !repeats && (lacks_cargo_info(&open.manifest) || known.iter().all(has_other_reference))
    }

    /// Returns whether two documents with different references declare the same consignment, as opposed to two separate
    /// consignments that happen to have identical cargo.
    pub(super) fn is_same_consignment(&self, first: &PackedManifest, second: &PackedManifest) -> bool {
        if let Some(is_same) = self.legacy_is_same_consignment(first, second) {
            return is_same;
        }
        let is_other_leg = || {
            first.routing.inbound.is_some() != second.routing.inbound.is_some()
                && first.routing.is_outbound() != second.routing.is_outbound()
        };
        let are_separate =
            || is_master_and_house(first, second) || is_other_leg() || are_different_consignments(first, second);
        first.same_cargo(second) && !are_separate()
    }

    pub(super) fn amend(
        &self,
        equipment: &EquipmentId,
        amendment: Amendment,
        declaration: Option<PackedManifest>,
        replaces: Option<&str>,
        document_findings: Vec<Finding>,
    ) -> Result<Decision, Refusal> {
        let case = self.announced_inspection(equipment)?;
        let changes = Amendment {
            terminal: amendment.terminal.filter(|terminal| *terminal != case.terminal),
            ready_at: amendment.ready_at.filter(|at| *at != case.ready_at),
            due_at: amendment.due_at.filter(|at| Some(*at) != case.due_at),
            priority: amendment.priority.filter(|priority| *priority != case.priority),
        };
        if changes != Amendment::default() && !is_changeable(case) {
            return Err(Refusal::typed(
                RefusalReason::WrongStage,
                "equipment_id",
                detail!(
                    "amendment-too-late",
                    container = equipment,
                    inspection = case.no,
                    stage = case.stage
                ),
            ));
        }
        let ready_at = changes.ready_at.unwrap_or(case.ready_at);
        let times_change = changes.due_at.is_some() || changes.ready_at.is_some();
        let due_at = changes.due_at.or(case.stated_due_at()).filter(|_| times_change);
        if due_at.is_some_and(|due_at| due_at < ready_at) {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "due_at_ms",
                detail!("amendment-due-before-ready"),
            ));
        }
        let findings = changes
            .terminal
            .as_ref()
            .and_then(|terminal| self.unknown_terminal_finding(terminal));
        let (declaration, replaces) = match declaration.map(PackedManifest::sealed) {
            None => (None, None),
            Some(declaration) => self
                .amended_index(case, &declaration, replaces)?
                .map(|at| (declaration, at))
                .unzip(),
        };
        let change = AnnouncementChange {
            amendment: changes,
            declaration,
            replaces,
            document_findings,
            unchanged: Vec::new(),
        };
        self.change_announcement(case, change, Vec::from_iter(findings))
    }

    /// Returns the index of the declaration that `declaration` replaces, or `None` if the two are equal.
    fn amended_index(
        &self,
        case: &Inspection,
        declaration: &PackedManifest,
        replaces: Option<&str>,
    ) -> Result<Option<u32>, Refusal> {
        if let Some(index) = self.legacy_amended_index(case, declaration, replaces) {
            return index;
        }
        let at = replaced_index(case, declaration, replaces, references_match)
            .or_else(|refusal| sole_manifest_index(case).filter(|_| replaces.is_none()).ok_or(refusal))?;
        // Party names are stored as salted hashes. A node reuses the hash of an unchanged name, so a different hash
        // means a different party.
        let is_unchanged = declaration_at(case, Some(at))
            .is_some_and(|stored| has_same_content(stored, declaration) && stored.parties() == declaration.parties());
        Ok((!is_unchanged).then_some(at))
    }

    /// Decides a change to an open container's announcement.
    pub(super) fn change_announcement(
        &self,
        case: &Inspection,
        change: AnnouncementChange,
        mut findings: Vec<Finding>,
    ) -> Result<Decision, Refusal> {
        let AnnouncementChange {
            amendment,
            declaration,
            replaces,
            document_findings,
            unchanged,
        } = change;
        let redeclared = declaration.is_some() || replaces.is_some();
        // Findings about text that the parser did not read, which is unscreened, must not be lost. They go before
        // the document's other findings, which may be truncated.
        let mut unread_findings = self.blocking_document_findings(case, declaration.as_ref(), &document_findings);
        unread_findings.retain(|item| !case.findings.contains(item));
        if !redeclared && amendment == Amendment::default() && unread_findings.is_empty() {
            return Decision::no_change(Answer::Announced {
                inspection: case.no,
                known: true,
                stage: case.stage,
                findings,
                unchanged,
            });
        }
        if redeclared {
            let declarations = revise_declarations(case.individual_declarations(), declaration.clone(), replaces);
            // Each risk assessment of the manifest is stored as evidence of pass 0.
            let assessments = case
                .evidence
                .iter()
                .filter(|recorded| recorded.pass == PassNo(0))
                .count();
            if declarations.len() > DECLARATIONS_MAX || assessments >= DECLARATIONS_MAX {
                return Err(Refusal::typed(
                    RefusalReason::TooMany,
                    "manifest",
                    detail!(
                        "declarations-limit",
                        container = case.equipment,
                        count = declarations.len(),
                        assessments,
                        max = DECLARATIONS_MAX
                    ),
                ));
            }
            let merged = merge_declarations(&declarations);
            merged.check().map_err(|error| invalid_field("manifest", &error))?;
            let (change, result) = ((declaration.as_ref(), replaces), (&declarations[..], &merged));
            if self
                .legacy_compare_declarations(case, change, result, &mut findings)
                .is_none()
            {
                let superseded = replaces.filter(|_| is_changeable(case));
                self.compare_declarations(case, change, result, superseded, &mut findings);
                if !is_changeable(case)
                    && let Some(lost) = case.value_lost_by(&merge_as_one_load(&declarations), &document_findings)
                {
                    findings.push(Finding::typed(FindingCode::GoodsLate, "manifest", lost.to_detail()));
                }
            }
        }
        findings.extend(unread_findings);
        let requires_review = self
            .legacy_amendment_needs_review(&findings)
            .unwrap_or_else(|| findings.iter().any(needs_review));
        let content_unchanged = has_unchanged_content(case.individual_declarations(), declaration.as_ref(), replaces);
        // This is the first announcement of a container that was known only from a scan.
        let is_first_announcement = declaration.is_some() && case.is_unannounced() && is_changeable(case);
        let needs_reassessment = is_first_announcement || (redeclared && !content_unchanged && is_changeable(case));
        let reopened = is_first_announcement || (self.is_revocable(case) && (requires_review || needs_reassessment));
        let next_stage = match reopened {
            _ if needs_reassessment => Stage::Announced,
            true => Stage::UnderReview,
            false => case.stage,
        };
        let answer = Answer::Announced {
            inspection: case.no,
            known: true,
            stage: next_stage,
            findings: findings.clone(),
            unchanged,
        };
        // Whether the container is simulated is fixed by its first announcement, only the office exempts it, and only
        // the ledger ends its waits.
        let document_findings = document_findings.into_iter().filter(|finding| {
            !finding.code.records_wait()
                && !matches!(
                    finding.code,
                    FindingCode::Simulated | FindingCode::TextUnread | FindingCode::NoManifests
                )
        });
        findings.extend(document_findings.take(FINDINGS_MAX.saturating_sub(case.findings.len())));
        findings.retain(|finding| !case.findings.contains(finding));
        self.limit_findings(case, &mut findings);
        Decision::with_response(
            Event::Amended {
                inspection: case.no,
                equipment: case.equipment.clone(),
                amendment,
                declaration,
                replaces,
                findings,
                reopened,
            },
            answer,
        )
    }

    /// Adds the findings for a change that results in `declarations`, which combine to `merged`. The declaration at
    /// index `superseded` no longer stands in for a retracted document.
    pub(super) fn compare_declarations(
        &self,
        case: &Inspection,
        (declaration, replaces): (Option<&PackedManifest>, Option<u32>),
        (declarations, merged): (&[PackedManifest], &PackedManifest),
        superseded: Option<u32>,
        findings: &mut Vec<Finding>,
    ) {
        let context = self.comparison_context(case);
        findings.extend(self.findings_for_differences(
            context.compare_revision(declaration, replaces),
            context.is_selection_final,
        ));
        let new = declaration.filter(|_| !case.is_exercise() && !findings.iter().any(is_contradiction));
        let in_force = revise_declarations(case.individual_declarations(), None, superseded);
        findings.extend(new.and_then(|new| self.conflict_with_retracted_documents(&case.equipment, new, &in_force)));
        // Removing all declared goods, or declaring that the container remains on board, leaves a release
        // condition unmet. Flag these changes however the policy responds to differences between documents.
        let loses_all_goods =
            !merged.empty && !declarations.iter().any(|item| declares_goods(item)) && !case.lacks_goods_declaration();
        let [remains_on_board, remained_on_board] =
            [merged.routing(), case.routing()].map(|item| item.direction == Some(Direction::RemainingOnBoard));
        if context.is_selection_final
            && !case.is_exercise()
            && (loses_all_goods || (remains_on_board && !remained_on_board))
            && !findings.iter().any(is_contradiction)
        {
            findings.push(Finding::typed(
                FindingCode::GoodsLate,
                "manifest",
                detail!("goods-no-longer-for-port"),
            ));
        }
        if context.is_selection_final
            && house_bills::are_missing(declarations)
            && !case.lacks_house_bills()
            && !case.is_exercise()
        {
            let detail = detail!("house-bills-incomplete-again");
            findings.push(Finding::typed(FindingCode::GoodsLate, "manifest", detail));
        }
        if merge_as_one_load(declarations) != *merged {
            let detail = detail!("documents-same-load");
            findings.push(Finding::typed(FindingCode::SameLoad, "manifest", detail));
        }
        if self.counts_consignments_once() && without_repeats(declarations).is_some() {
            let detail = detail!("documents-same-consignment");
            findings.insert(0, Finding::typed(FindingCode::SameLoad, REPEATED_BILL_FIELD, detail));
        }
    }

    /// Truncates new findings to the inspection's remaining capacity. The first finding that needs a review is retained
    /// even beyond that capacity, because it must block the release.
    pub(super) fn limit_findings(&self, case: &Inspection, findings: &mut Vec<Finding>) {
        if let Some(limit) = self.legacy_findings_limit(case) {
            return findings.truncate(limit);
        }
        let must_keep_review_finding = !case.findings.iter().any(needs_review);
        let first_review_index = findings
            .iter()
            .position(needs_review)
            .filter(|_| must_keep_review_finding);
        let capacity = ANNOUNCEMENT_FINDINGS_MAX.saturating_sub(case.findings.len());
        // The limit on reports bounds the waits for refused documents.
        let first_review_index = first_review_index.max(findings.iter().position(|item| item.code.records_wait()));
        findings.truncate(capacity.max(first_review_index.map_or(0, |at| at + 1)));
    }

    /// Describes a change of goods, if the policy selects containers instead of scanning them all. Under such a policy
    /// the declared goods determine whether a container is inspected, so a change counts as a contradiction.
    pub(super) fn changed_goods(&self, new: &PackedManifest, old: &PackedManifest) -> Option<Detail> {
        let selective = self.policy().is_some_and(|(_, policy)| policy.selection.is_some());
        selective.then(|| change_of_goods(new, old))?
    }

    pub(super) fn withdraw(&self, equipment: EquipmentId, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let case = self.announced_inspection(&equipment)?;
        // A container that has been on a lane is in the port and must leave through a gate. Exercises are exempt,
        // because they are simulated and have no physical container.
        let inspected = !case.adjudications.is_empty()
            || case.targeting.examination_has_finds().is_some()
            || case.visit.nqr.is_some();
        let scanned = case.usable_scans().next().is_some() || case.suspicion() > Tier::Release;
        if (scanned || case.visit.arrival.is_some() || case.visit.is_in_transit()) && !case.is_exercise() {
            let detail = detail!("withdrawal-after-arrival", container = equipment, inspection = case.no);
            return Err(Refusal::typed(RefusalReason::WrongStage, "equipment_id", detail));
        }
        if !is_changeable(case) || inspected || (case.passes.0 > 0 && !case.is_exercise()) {
            return Err(Refusal::typed(
                RefusalReason::WrongStage,
                "equipment_id",
                detail!(
                    "withdrawal-too-late",
                    container = equipment,
                    inspection = case.no,
                    stage = case.stage,
                    passes = case.passes
                ),
            ));
        }
        Decision::event(Event::Withdrawn {
            inspection: case.no,
            equipment,
            reason,
        })
    }

    pub(super) fn announced_inspection(&self, equipment: &EquipmentId) -> Result<&Inspection, Refusal> {
        let open = self.open_inspection(equipment).filter(|case| !case.is_unannounced());
        open.map(AsRef::as_ref).ok_or_else(|| {
            Refusal::typed(
                RefusalReason::UnknownContainer,
                "equipment_id",
                detail!("container-not-announced", container = equipment),
            )
        })
    }
}

/// A requested change to an announcement.
pub(super) struct AnnouncementChange {
    pub(super) amendment: Amendment,
    /// The new declaration, with its personal fields sealed.
    pub(super) declaration: Option<PackedManifest>,
    /// Index of the declaration to replace, or to remove if `declaration` is `None`.
    pub(super) replaces: Option<u32>,
    /// Findings from parsing the document.
    pub(super) document_findings: Vec<Finding>,
    /// Fields that were announced with a different value but are left unchanged.
    pub(super) unchanged: Vec<AnnouncedField>,
}

/// Returns whether the announcement can still be changed or withdrawn, which is the case while the container waits for
/// a call-up, or if it was decided without a lane or an officer.
pub(super) fn is_changeable(case: &Inspection) -> bool {
    (case.is_waiting() && !case.has_carried_checks()) || case.is_decided_without_lane_or_officer()
}

pub(super) fn is_master_and_house(first: &PackedManifest, second: &PackedManifest) -> bool {
    (first.is_consolidated() || second.is_consolidated()) && has_house_bill(first) != has_house_bill(second)
}

pub(super) fn declaration_at(case: &Inspection, index: Option<u32>) -> Option<&PackedManifest> {
    case.individual_declarations().get(usize::try_from(index?).ok()?)
}

/// Returns the findings that block a release even if the document's declaration is not stored.
pub(super) fn filter_unread_text_findings(findings: &[Finding]) -> impl Iterator<Item = Finding> {
    findings
        .iter()
        .filter(|finding| finding.code == FindingCode::TextUnread)
        .cloned()
}

/// Refuses to merge an exercise with a real container.
pub(super) fn check_exercise(open: &Inspection, announcement: &Announcement) -> Result<(), Refusal> {
    let problem = match (open.is_exercise(), is_exercise(&announcement.findings)) {
        (false, true) => detail!("exercise-number-is-real"),
        (true, false) => detail!("exercise-number-in-use"),
        _ => return Ok(()),
    };
    Err(Refusal::typed(
        RefusalReason::WrongStage,
        "announcement.equipment_id",
        detail!(
            "container-problem",
            container = open.equipment,
            inspection = open.no,
            problem
        ),
    ))
}

/// Returns whether two declarations are equal. Parties are compared only by count, because their salts may differ.
pub(super) fn has_same_content(first: &PackedManifest, second: &PackedManifest) -> bool {
    let bytes = |manifest: &PackedManifest| {
        let mut bytes = Vec::new();
        manifest.put_without_parties(&mut bytes);
        bytes
    };
    bytes(first) == bytes(second) && first.parties().len() == second.parties().len()
}

pub(super) fn document_reference(manifest: &PackedManifest) -> Option<&str> {
    let reference = manifest.document.as_ref()?.reference.as_deref()?;
    Some(reference).filter(|reference| !reference.is_empty())
}

/// Returns whether two references could identify the same declaration. A reference with a
/// declarant's tag, such as `R-1@3f`, also matches the untagged `R-1`, which is the form that release 0.2.0 stored.
pub(super) fn references_match(first: &str, second: &str) -> bool {
    let is_tagged = |long: &str, short: &str| long.rsplit_once('@').is_some_and(|(stem, _)| stem == short);
    first == second || is_tagged(first, second) || is_tagged(second, first)
}

/// Returns the index of the declaration that `declaration` replaces.
pub(super) fn replaced_index(
    case: &Inspection,
    declaration: &PackedManifest,
    explicit_reference: Option<&str>,
    is_match: ReferenceMatcher,
) -> Result<u32, Refusal> {
    let known = case.individual_declarations();
    let index = explicit_reference
        .or(document_reference(declaration))
        .and_then(|wanted| {
            let exact = known
                .iter()
                .position(|stored| document_reference(stored) == Some(wanted));
            let mut candidates = (0..known.len())
                .filter(|index| document_reference(&known[*index]).is_some_and(|stored| is_match(stored, wanted)));
            exact.or_else(|| candidates.next().filter(|_| candidates.next().is_none()))
        });
    match index {
        Some(index) => Ok(u32::try_from(index).unwrap_or(u32::MAX)),
        None if known.len() == 1 && explicit_reference.is_none() => Ok(0),
        None => {
            let references: Vec<&str> = known
                .iter()
                .map(|stored| self::document_reference(stored).unwrap_or("(none)"))
                .collect();
            Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "replaces_reference",
                detail!(
                    "amendment-ambiguous",
                    container = case.equipment,
                    references = Value::list(", ", &references)
                ),
            ))
        }
    }
}

/// Returns the index of the only declaration that is neither a plan nor a joined copy, if there is exactly one.
fn sole_manifest_index(case: &Inspection) -> Option<u32> {
    let mut manifests = (0..).zip(case.individual_declarations());
    let mut next = || {
        manifests
            .find(|(_, document)| DocumentKind::of(document) != DocumentKind::Plan && document.joined_bill().is_none())
    };
    let (at, _) = next()?;
    next().is_none().then_some(at)
}

pub(super) fn other_source_finding(open: &Inspection, source: &SourceId) -> Option<Finding> {
    let is_new_source = *source != open.source && !open.other_sources.contains(source);
    is_new_source.then(|| {
        Finding::typed(
            FindingCode::AnnouncedByAnother,
            "announcement",
            detail!("announced-by-another", source, first_source = open.source),
        )
    })
}

/// Returns the fields in which a repeated announcement differs from the inspection. The new values are not applied, so
/// the response lists these fields as `unchanged`.
pub(super) fn ignored_field_changes(
    open: &Inspection,
    announcement: &Announcement,
    manifest_differs: bool,
) -> Vec<AnnouncedField> {
    let Announcement {
        terminal,
        ready_at,
        due_at,
        priority,
        ..
    } = announcement;
    [
        (AnnouncedField::Terminal, *terminal != open.terminal),
        (AnnouncedField::ReadyAt, ready_at.is_some_and(|at| at != open.ready_at)),
        (
            AnnouncedField::DueAt,
            due_at.is_some() && *due_at != open.stated_due_at(),
        ),
        (AnnouncedField::Priority, *priority != 0 && *priority != open.priority),
        (AnnouncedField::Manifest, manifest_differs),
    ]
    .into_iter()
    .filter_map(|(field, differs)| differs.then_some(field))
    .collect()
}
