//! Announcing a container, announcing it again, and changing or taking back what was announced.
//!
//! To announce an open container again changes none of its fields, because systems send the same container with fewer details
//! as often as with better ones: what differs is answered. Two things count all the same: a further declaration, known by a
//! reference of its own, adds its goods; and other goods than those a container was judged by bring it back to an officer.

use super::validation::{check_reason, invalid};
use super::{Decision, Ledger};
use crate::base::finding::{Finding, FindingCode, is_exercise};
use crate::base::id::{InspectionNo, PassNo, SourceId, TerminalId};
use crate::base::version::Rule;
use crate::freight::consignments::{as_one_load, has_house_bill};
use crate::freight::declarations::{
    are_other_consignments, change_of_goods, change_of_load, contradiction, declarant_differences, declares_goods,
    is_relabelled, mass_difference, plan_differences, revised, says_nothing, together, undeclared_dangerous_goods,
};
use crate::freight::document::DocumentKind;
use crate::freight::equipment::EquipmentId;
use crate::freight::house_bills;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{Announcement, FINDINGS_MAX, Party};
use crate::freight::routing::Direction;
use crate::log::command::Revision;
use crate::log::event::{Amendment, Event};
use crate::log::outcome::{AnnouncedField, Answer, Outcome, Refusal, RefusalReason};
use crate::screening::comparison::Known;
use crate::screening::gate::{is_contradiction, needs_review};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Tier;

/// The most declarations that one container may have, and how often its manifest is weighed anew.
const DECLARATIONS_MAX: usize = 64;
/// The most findings that an inspection gets by what is announced: those of a document, and as many of the port's own.
const OWN_FINDINGS_MAX: usize = 2 * FINDINGS_MAX;

impl Ledger {
    pub(super) fn announce(&self, source: &SourceId, announcement: Announcement) -> Result<Decision, Refusal> {
        announcement
            .manifest
            .check()
            .map_err(|error| invalid("announcement.manifest", &error))?;
        if announcement.findings.len() > FINDINGS_MAX {
            return Err(Refusal::new(
                RefusalReason::TooMany,
                "announcement.findings",
                format!("more than {FINDINGS_MAX} findings"),
            ));
        }
        if let Some(open) = self.open_inspection(&announcement.equipment) {
            check_exercise(open, &announcement)?;
            if open.is_unannounced() {
                return self.adopt(open, announcement);
            } else if self.reconciles() {
                return self.file(open, source, announcement, Revision::Original);
            }
            if self.holds(Rule::DocumentsAreCombined)
                && let Some(placing) = self.placing(open, &announcement.manifest)
            {
                return self.place_manifest(open, source, announcement, placing);
            }
            return match self.holds(Rule::DeclarationsAreJudged) {
                true => self.announce_again(open, source, announcement),
                false => announce_again_in_version_1(open, source, &announcement),
            };
        }
        if self.needs_no_visit(&announcement) {
            return Decision::nothing_new(Answer::Done);
        }
        let inspection = InspectionNo(self.number.0);
        let mut own = match self.holds(Rule::SwapBodiesHaveNumbers) {
            true => announcement.equipment.findings(),
            false => announcement.equipment.findings_of_version_1(),
        };
        if self.holds(Rule::DeclarationsAreJudged) {
            own.extend(self.unknown_terminal(&announcement.terminal));
        }
        own.extend(self.contradicts_history(&announcement));
        if self.reconciles() && announcement.manifest.is_empty_container() {
            own.extend(self.findings_for(Known::default().revise(Some(&announcement.manifest), None), false));
        }
        // Nearly all of them: there may be millions of these answers, and this one is short.
        let answer = match own.is_empty() || !self.holds(Rule::DeclarationsAreJudged) {
            true => Answer::Inspection {
                inspection,
                known: false,
            },
            false => Answer::Announced {
                inspection,
                known: false,
                stage: Stage::Announced,
                findings: own.clone(),
                unchanged: Vec::new(),
            },
        };
        let mut findings = announcement.findings;
        findings.extend(own);
        if !announcement.manifest.is_documented() {
            findings.push(Finding::new(
                FindingCode::DocumentUnverified,
                "announcement.manifest.document",
                "no digest of a document came with it",
            ));
        }
        let announcement = Announcement {
            manifest: announcement.manifest.sealed(),
            findings: Vec::new(),
            ..announcement
        };
        Decision::answered(
            Event::Announced {
                inspection,
                announcement,
                findings,
            },
            answer,
        )
    }

    /// A port without any lane is still being set up, and nothing is odd about a terminal then.
    fn unknown_terminal(&self, terminal: &TerminalId) -> Option<Finding> {
        // Installed scanners also serve other terminals, so their lanes say nothing about which terminals exist.
        let known = self.lanes.values().any(|lane| lane.spec.terminal == *terminal)
            || self.lanes.values().all(|lane| self.has_only_scanners(lane));
        let known = known || self.scanners().any(|scanner| scanner.spec.terminal == *terminal);
        (!known).then(|| {
            let with_lanes: Vec<String> = self.terminals().iter().map(ToString::to_string).collect();
            let detail = format!("no lane is at {terminal}; there are lanes at {}", with_lanes.join(", "));
            Finding::new(FindingCode::TerminalUnknown, "announcement.terminal", detail)
        })
    }

    fn announce_again(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: Announcement,
    ) -> Result<Decision, Refusal> {
        let mut findings = Vec::from_iter(announced_by_another(open, source));
        let placed = self.holds(Rule::DocumentsAreCombined)
            && DocumentKind::of(&announcement.manifest) != DocumentKind::Declaration;
        if !placed && self.is_further(open, &announcement.manifest) {
            let change = Change {
                unchanged: unchanged(open, &announcement, false),
                amendment: Amendment::default(),
                declaration: Some(announcement.manifest.sealed()),
                replaces: says_nothing(&open.manifest).then_some(0),
                of_document: announcement.findings,
            };
            return self.change(open, change, findings);
        }
        let manifest = &announcement.manifest;
        let differs = !(says_nothing(manifest) || manifest.same_cargo(&open.manifest) || is_declared(open, manifest));
        if differs {
            findings.push(Finding::new(
                FindingCode::ManifestDiffers,
                "announcement.manifest",
                format!("{source} declares other contents than {} did", open.source),
            ));
        }
        let contradiction = contradiction(manifest, &open.manifest)
            .or_else(|| {
                self.changed_goods(manifest, &open.manifest)
                    .filter(|_| declares_goods(manifest))
            })
            .filter(|_| differs);
        findings.extend(contradiction.as_ref().map(|what| {
            let detail = format!("{source} declares {what}");
            Finding::new(FindingCode::GoodsDiffer, "announcement.manifest", detail)
        }));
        findings.extend(unread_text(&announcement.findings));
        if self.holds(Rule::VisitsAreTracked) {
            findings.extend(unstored(open, manifest));
        }
        let mut learned: Vec<Finding> = findings
            .iter()
            .filter(|one| !open.findings.contains(one))
            .cloned()
            .collect();
        let disputed = self.is_revocable(open) && learned.iter().any(needs_review);
        self.limit_findings(open, &mut learned);
        let answer = Answer::Announced {
            inspection: open.no,
            known: true,
            stage: match disputed {
                true => Stage::UnderReview,
                false => open.stage,
            },
            findings,
            unchanged: unchanged(open, &announcement, differs),
        };
        let (inspection, equipment, findings) = (open.no, open.equipment.clone(), learned);
        if disputed {
            let event = Event::Disputed {
                inspection,
                equipment,
                findings,
            };
            return Decision::answered(event, answer);
        }
        if findings.is_empty() {
            return Decision::nothing_new(answer);
        }
        let event = Event::AnnouncedAgain {
            inspection,
            equipment,
            findings,
        };
        Decision::answered(event, answer)
    }

    /// Whether a manifest belongs to a further declaration: it has a reference that none of the others has, and they have some, or
    /// say nothing at all.
    pub(super) fn is_further(&self, open: &Inspection, manifest: &PackedManifest) -> bool {
        let Some(reference) = reference(manifest).filter(|_| !says_nothing(manifest)) else {
            return false;
        };
        let tags = self.holds(Rule::ReferencesHaveTags);
        let apart =
            |known: &PackedManifest| self::reference(known).is_some_and(|known| !may_be_same(known, reference, tags));
        let known = open.each_declaration();
        let repeats = known.iter().any(|one| self.is_same_lot(one, manifest));
        !repeats && (says_nothing(&open.manifest) || known.iter().all(apart))
    }

    /// Whether two documents with different references declare one consignment twice, and not two equal ones.
    pub(super) fn is_same_lot(&self, one: &PackedManifest, other: &PackedManifest) -> bool {
        let is_other_leg = || {
            one.routing.inbound.is_some() != other.routing.inbound.is_some()
                && one.routing.is_outbound() != other.routing.is_outbound()
        };
        let is_master_and_house =
            || (one.is_consolidated() || other.is_consolidated()) && has_house_bill(one) != has_house_bill(other);
        let are_separate = || {
            is_master_and_house()
                || (self.reconciles() && is_other_leg())
                || (self.holds(Rule::VisitsAreTracked) && are_other_consignments(one, other))
        };
        one.same_cargo(other) && !are_separate()
    }

    pub(super) fn amend(
        &self,
        equipment: &EquipmentId,
        amendment: Amendment,
        declaration: Option<PackedManifest>,
        replaces: Option<&str>,
        of_document: Vec<Finding>,
    ) -> Result<Decision, Refusal> {
        let case = self.announced(equipment)?;
        let changes = Amendment {
            terminal: amendment.terminal.filter(|terminal| *terminal != case.terminal),
            ready_at: amendment.ready_at.filter(|at| *at != case.ready_at),
            due_at: amendment.due_at.filter(|at| Some(*at) != case.due_at),
            priority: amendment.priority.filter(|priority| *priority != case.priority),
        };
        if changes != Amendment::default() && !is_changeable(case) {
            return Err(Refusal::new(
                RefusalReason::WrongStage,
                "equipment_id",
                format!(
                    "{equipment} ({}) is {}; terminal, times and priority can be changed while it waits for a lane",
                    case.no, case.stage
                ),
            ));
        }
        let ready_at = changes.ready_at.unwrap_or(case.ready_at);
        let times_change = changes.due_at.is_some() || changes.ready_at.is_some();
        let due_at = changes.due_at.or(case.due_at).filter(|_| times_change);
        if due_at.is_some_and(|due_at| due_at < ready_at) {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "due_at_ms",
                "the container would have to leave before it can be called up",
            ));
        }
        let findings = changes
            .terminal
            .as_ref()
            .and_then(|terminal| self.unknown_terminal(terminal));
        let (declaration, replaces) = match declaration.map(PackedManifest::sealed) {
            None => (None, None),
            Some(declaration) => {
                let at = self::replaces(case, &declaration, replaces, self.holds(Rule::ReferencesHaveTags));
                let at = at.or_else(|refusal| {
                    let combined = self.holds(Rule::DocumentsAreCombined) && replaces.is_none();
                    only_manifest(case).filter(|_| combined).ok_or(refusal)
                })?;
                let known = usize::try_from(at).ok().and_then(|at| case.each_declaration().get(at));
                // From version 3 on, a node reuses the commitment to an unchanged name, so another commitment is another party.
                let exact = self.holds(Rule::PersonalDataIsErasable);
                let same_parties = |known: &PackedManifest| !exact || known.parties() == declaration.parties();
                match known.is_some_and(|known| says_the_same(known, &declaration) && same_parties(known)) {
                    true => (None, None),
                    false => (Some(declaration), Some(at)),
                }
            }
        };
        let change = Change {
            amendment: changes,
            declaration,
            replaces,
            of_document,
            unchanged: Vec::new(),
        };
        self.change(case, change, Vec::from_iter(findings))
    }

    /// Changes what is announced about an open container.
    pub(super) fn change(
        &self,
        case: &Inspection,
        change: Change,
        mut findings: Vec<Finding>,
    ) -> Result<Decision, Refusal> {
        let Change {
            amendment,
            declaration,
            replaces,
            of_document,
            unchanged,
        } = change;
        let redeclared = declaration.is_some() || replaces.is_some();
        // In front of the document's other findings, which may not all fit.
        let mut unread = self.unread_in(case, declaration.as_ref(), &of_document);
        unread.retain(|one| !case.findings.contains(one));
        if !redeclared && amendment == Amendment::default() && unread.is_empty() {
            return Decision::nothing_new(Answer::Announced {
                inspection: case.no,
                known: true,
                stage: case.stage,
                findings,
                unchanged,
            });
        }
        if redeclared {
            let declarations = revised(case.each_declaration(), declaration.clone(), replaces);
            let weighed = case
                .evidence
                .iter()
                .filter(|recorded| recorded.pass == PassNo(0))
                .count();
            if declarations.len() > DECLARATIONS_MAX || weighed >= DECLARATIONS_MAX {
                return Err(Refusal::new(
                    RefusalReason::TooMany,
                    "manifest",
                    format!(
                        "{} has {} declarations, weighed {weighed} times; at most {DECLARATIONS_MAX} of both are taken",
                        case.equipment,
                        declarations.len()
                    ),
                ));
            }
            let all = together(&declarations);
            all.check().map_err(|error| invalid("manifest", &error))?;
            if self.reconciles() {
                let known = self.known(case);
                findings.extend(self.findings_for(known.revise(declaration.as_ref(), replaces), known.judged));
                let new = declaration
                    .as_ref()
                    .filter(|_| !case.is_simulated() && !findings.iter().any(is_contradiction));
                let superseded = replaces.filter(|_| self.holds(Rule::ReleasesCoverOneLoad) && !known.judged);
                let in_force = revised(case.each_declaration(), None, superseded);
                findings.extend(new.and_then(|new| self.contradicts_retracted(&case.equipment, new, &in_force)));
                // Whatever the table says, these open an entry of the gate.
                let undeclared =
                    !all.empty && !declarations.iter().any(|one| declares_goods(one)) && !case.lacks_goods();
                let [stays, stayed] =
                    [all.routing(), case.routing()].map(|one| one.direction == Some(Direction::RemainingOnBoard));
                if known.judged
                    && !case.is_simulated()
                    && (undeclared || (stays && !stayed))
                    && !findings.iter().any(is_contradiction)
                {
                    findings.push(Finding::new(
                        FindingCode::GoodsLate,
                        "manifest",
                        "no goods are declared for this port any more",
                    ));
                }
                if known.judged
                    && house_bills::are_missing(&declarations)
                    && !case.lacks_house_bills()
                    && !case.is_simulated()
                {
                    let detail = "a later document leaves a master bill without all its house bills";
                    findings.push(Finding::new(FindingCode::GoodsLate, "manifest", detail));
                }
                if as_one_load(&declarations) != all {
                    let detail = "house bills and their master bill, or the legs of a transhipment";
                    findings.push(Finding::new(FindingCode::SameLoad, "manifest", detail));
                }
            } else {
                self.compare_in_version_4(
                    case,
                    (declaration.as_ref(), replaces),
                    (&declarations, &all),
                    &mut findings,
                );
            }
        }
        findings.extend(unread);
        let late = findings.iter().any(|one| match self.holds(Rule::ReleasesAreGated) {
            true => needs_review(one),
            false => one.code == FindingCode::GoodsLate,
        });
        let relabelled = is_relabelled(case.each_declaration(), declaration.as_ref(), replaces);
        // This is the first that its terminal hears of a container that a scan found.
        let adopted = declaration.is_some() && case.is_unannounced() && is_changeable(case);
        let weighed_again = adopted || (redeclared && !relabelled && is_changeable(case));
        let reopened = adopted || (self.is_revocable(case) && (late || weighed_again));
        let after = match reopened {
            _ if weighed_again => Stage::Announced,
            true => Stage::UnderReview,
            false => case.stage,
        };
        let answer = Answer::Announced {
            inspection: case.no,
            known: true,
            stage: after,
            findings: findings.clone(),
            unchanged,
        };
        // Whether there is a container is said when it is announced, and never changes.
        let of_document = of_document
            .into_iter()
            .filter(|finding| !matches!(finding.code, FindingCode::Simulated | FindingCode::TextUnread));
        findings.extend(of_document.take(FINDINGS_MAX.saturating_sub(case.findings.len())));
        findings.retain(|finding| !case.findings.contains(finding));
        self.limit_findings(case, &mut findings);
        Decision::answered(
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

    /// How changed declarations were compared before the table of differences.
    fn compare_in_version_4(
        &self,
        case: &Inspection,
        (declaration, replaces): (Option<&PackedManifest>, Option<u32>),
        (declarations, all): (&[PackedManifest], &PackedManifest),
        findings: &mut Vec<Finding>,
    ) {
        let gated = self.holds(Rule::ReleasesAreGated);
        let has_goods = |each: &[PackedManifest]| each.iter().any(|one| declares_goods(one));
        let vanished = gated && has_goods(case.each_declaration()) && !has_goods(declarations);
        let vanished = vanished.then(|| "the retraction of all declared goods".to_owned());
        let is_plan = |one: &PackedManifest| DocumentKind::of(one) == DocumentKind::Plan;
        if let Some((new, old)) = declaration.zip(replaced(case, replaces))
            && gated
            && is_plan(old)
            && !is_plan(new)
        {
            findings.extend(
                plan_differences(old, new).map(|detail| Finding::new(FindingCode::PlanDiffers, "manifest", detail)),
            );
        }
        if !is_changeable(case)
            && let Some(what) = change_of_load(all, &case.manifest).or(vanished)
        {
            findings.push(Finding::new(
                FindingCode::GoodsLate,
                "manifest",
                format!("{what} came when the container was {}", case.stage),
            ));
        } else if let Some((new, old)) = declaration.zip(replaced(case, replaces))
            && let Some(what) = self.changed_goods(new, old)
        {
            let detail = format!("an amendment declares {what}");
            findings.push(Finding::new(FindingCode::GoodsDiffer, "manifest", detail));
        }
        if gated && !findings.iter().any(is_contradiction) && !all.same_cargo(&case.manifest) {
            findings.extend(self.cross_check(case, declaration, declarations, all));
        }
    }

    /// Compares a changed load, `all` of `declarations`, with the plan, between carrier and declarant, and with earlier documents.
    fn cross_check(
        &self,
        case: &Inspection,
        new: Option<&PackedManifest>,
        declarations: &[PackedManifest],
        all: &PackedManifest,
    ) -> Option<Finding> {
        let plan = declarations
            .iter()
            .find(|one| DocumentKind::of(one) == DocumentKind::Plan);
        let unplanned = plan
            .and_then(|plan| undeclared_dangerous_goods(plan, all))
            .or_else(|| mass_difference(case.planned_mass_g()?, all))
            .filter(|_| declarations.iter().any(|one| declares_goods(one)));
        if let Some(detail) = unplanned {
            return Some(Finding::new(FindingCode::PlanDiffers, "manifest", detail));
        } else if let Some(detail) = declarant_differences(declarations) {
            return Some(Finding::new(FindingCode::GoodsDiffer, "manifest", detail));
        }
        let new = new.filter(|_| !case.is_simulated())?;
        self.contradicts_departed(&case.equipment, new)
            .or_else(|| self.contradicts_retracted(&case.equipment, new, case.each_declaration()))
    }

    /// Cuts new findings to the room that an inspection has left. The release gate still gets the first that needs a review.
    pub(super) fn limit_findings(&self, case: &Inspection, findings: &mut Vec<Finding>) {
        let needed = self.holds(Rule::ReleasesAreGated) && !case.findings.iter().any(needs_review);
        let first = findings.iter().position(needs_review).filter(|_| needed);
        let room = OWN_FINDINGS_MAX.saturating_sub(case.findings.len());
        findings.truncate(room.max(first.map_or(0, |at| at + 1)));
    }

    /// Under a selective policy the declared goods decide whether anybody looks, so changing them is a contradiction.
    pub(super) fn changed_goods(&self, new: &PackedManifest, old: &PackedManifest) -> Option<String> {
        let selective = self.policy().is_some_and(|(_, policy)| policy.selection.is_some());
        (selective && self.holds(Rule::ReleasesAreGated)).then(|| change_of_goods(new, old))?
    }

    pub(super) fn withdraw(&self, equipment: EquipmentId, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let case = self.announced(&equipment)?;
        // What has been on a lane is in the port, and leaves it through a gate. An exercise is nowhere.
        let seen = !case.adjudications.is_empty() || case.targeting.found().is_some() || case.visit.nqr.is_some();
        let scanned = case.usable_scans().next().is_some() || case.suspicion() > Tier::Release;
        if (scanned || case.visit.arrival.is_some() || case.visit.is_in_transit()) && !case.is_simulated() {
            let why = format!(
                "{equipment} ({}) has arrived; report its exit, or ask customs to close its visit",
                case.no
            );
            return Err(Refusal::new(RefusalReason::WrongStage, "equipment_id", why));
        }
        if !is_changeable(case) || seen || (case.passes.0 > 0 && !case.is_simulated()) {
            return Err(Refusal::new(
                RefusalReason::WrongStage,
                "equipment_id",
                format!(
                    "{equipment} ({}) is {} after {} passes; an announcement can be withdrawn until the container is called up",
                    case.no, case.stage, case.passes
                ),
            ));
        }
        Decision::event(Event::Withdrawn {
            inspection: case.no,
            equipment,
            reason,
        })
    }

    pub(super) fn announced(&self, equipment: &EquipmentId) -> Result<&Inspection, Refusal> {
        let open = self.open_inspection(equipment).filter(|case| !case.is_unannounced());
        open.map(AsRef::as_ref).ok_or_else(|| {
            Refusal::new(
                RefusalReason::UnknownContainer,
                "equipment_id",
                format!("{equipment} is not announced"),
            )
        })
    }

    /// Personal values live beside the log, where they can be erased. Those of an open inspection are the ones that its manifest
    /// has the hashes of.
    pub(super) fn keep_personal(&mut self, parties: Vec<Party>, outcome: &Outcome) {
        let Outcome::Applied(applied) = outcome else { return };
        match applied.answer.announced() {
            Some((no, false)) if !parties.is_empty() => {
                self.personal.insert(no, parties);
            }
            Some((no, true)) if !parties.is_empty() && applied.entry.is_some() => {
                let Some(declared) = self.cases.get(no).map(|case| case.manifest.parties()) else {
                    return;
                };
                let mut known = self.personal.get(&no).cloned().unwrap_or_default();
                known.extend(parties);
                known.retain(|party| declared.contains(&party.sealed()));
                match known.is_empty() {
                    true => drop(self.personal.remove(&no)),
                    false => drop(self.personal.insert(no, known)),
                }
            }
            _ => {}
        }
    }
}

/// What is to change.
pub(super) struct Change {
    pub(super) amendment: Amendment,
    /// Personal fields sealed.
    pub(super) declaration: Option<PackedManifest>,
    /// Without `declaration`, this one is removed.
    pub(super) replaces: Option<u32>,
    /// What was odd about its document.
    pub(super) of_document: Vec<Finding>,
    /// What was announced as well, and is not to change.
    pub(super) unchanged: Vec<AnnouncedField>,
}

/// Whether its announcement can still be changed or withdrawn: only selection has dealt with it.
pub(super) fn is_changeable(case: &Inspection) -> bool {
    case.is_waiting() || case.is_on_documents()
}

fn replaced(case: &Inspection, at: Option<u32>) -> Option<&PackedManifest> {
    case.each_declaration().get(usize::try_from(at?).ok()?)
}

/// The findings of a document that stop a release even if its declaration is not stored.
pub(super) fn unread_text(findings: &[Finding]) -> impl Iterator<Item = Finding> {
    findings
        .iter()
        .filter(|one| one.code == FindingCode::TextUnread)
        .cloned()
}

/// The finding about a declaration that is not stored although it names another party (P20), or another port.
pub(super) fn unstored(open: &Inspection, manifest: &PackedManifest) -> Option<Finding> {
    let on_board = Some(Direction::RemainingOnBoard);
    if manifest.routing().direction == on_board && open.routing().direction != on_board {
        let detail = "a further document says that it remains on board";
        return Some(Finding::new(FindingCode::PlanDiffers, "manifest.routing", detail));
    }
    let known = Vec::from_iter(open.each_declaration().iter().flat_map(PackedManifest::parties));
    let is_known = |party: &Party| known.iter().any(|one| one.identity == party.identity.sealed());
    let detail =
        "a further announcement names another party, which was not stored or screened; send it as an amendment";
    (!manifest.parties().iter().all(is_known))
        .then(|| Finding::new(FindingCode::TextUnread, "manifest.parties", detail))
}

/// An exercise and a real container never become one.
pub(super) fn check_exercise(open: &Inspection, announcement: &Announcement) -> Result<(), Refusal> {
    let why = match (open.is_simulated(), is_exercise(&announcement.findings)) {
        (false, true) => "is really announced; take another number for the exercise",
        (true, false) => "is the number of an exercise; withdraw that first",
        _ => return Ok(()),
    };
    Err(Refusal::new(
        RefusalReason::WrongStage,
        "announcement.equipment_id",
        format!("{} ({}) {why}", open.equipment, open.no),
    ))
}

/// Whether two declarations say the same, whatever salt the names of parties have.
fn says_the_same(one: &PackedManifest, other: &PackedManifest) -> bool {
    let bytes = |manifest: &PackedManifest| {
        let mut bytes = Vec::new();
        manifest.put_without_parties(&mut bytes);
        bytes
    };
    bytes(one) == bytes(other) && one.parties().len() == other.parties().len()
}

pub(super) fn reference(manifest: &PackedManifest) -> Option<&str> {
    let reference = manifest.document.as_ref()?.reference.as_deref()?;
    Some(reference).filter(|reference| !reference.is_empty())
}

/// Whether two references may name one declaration. With `tags`, `R-1@3f` is `R-1` of one declarant, and 0.2.0 stored it as `R-1`.
pub(super) fn may_be_same(one: &str, other: &str, tags: bool) -> bool {
    let is_tagged = |long: &str, short: &str| long.rsplit_once('@').is_some_and(|(stem, _)| stem == short);
    one == other || (tags && (is_tagged(one, other) || is_tagged(other, one)))
}

/// Whether it is one of several declarations, as it is known.
fn is_declared(open: &Inspection, manifest: &PackedManifest) -> bool {
    open.each_declaration().iter().any(|known| known.same_cargo(manifest))
}

/// Which of the declarations a new one takes the place of: its position.
fn replaces(case: &Inspection, declaration: &PackedManifest, named: Option<&str>, tags: bool) -> Result<u32, Refusal> {
    let known = case.each_declaration();
    let at = named.or(reference(declaration)).and_then(|wanted| {
        let exact = known.iter().position(|one| reference(one) == Some(wanted));
        let mut alike =
            (0..known.len()).filter(|at| reference(&known[*at]).is_some_and(|one| may_be_same(one, wanted, tags)));
        exact.or_else(|| alike.next().filter(|_| alike.next().is_none()))
    });
    match at {
        Some(at) => Ok(u32::try_from(at).unwrap_or(u32::MAX)),
        None if known.len() == 1 && named.is_none() => Ok(0),
        None => {
            let references: Vec<&str> = known
                .iter()
                .map(|one| self::reference(one).unwrap_or("(none)"))
                .collect();
            Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "replaces_reference",
                format!(
                    "name the declaration that this one replaces; {} has {}",
                    case.equipment,
                    references.join(", ")
                ),
            ))
        }
    }
}

/// The position of the one declaration that is no plan.
fn only_manifest(case: &Inspection) -> Option<u32> {
    let mut manifests = (0..).zip(case.each_declaration());
    let mut next = || manifests.find(|(_, one)| DocumentKind::of(one) != DocumentKind::Plan);
    let (at, _) = next()?;
    next().is_none().then_some(at)
}

pub(super) fn announced_by_another(open: &Inspection, source: &SourceId) -> Option<Finding> {
    let new = *source != open.source && !open.other_sources.contains(source);
    new.then(|| {
        Finding::new(
            FindingCode::AnnouncedByAnother,
            "announcement",
            format!("{source} announced it too, after {}", open.source),
        )
    })
}

/// What an announcement says otherwise than is known, as far as it says anything.
pub(super) fn unchanged(open: &Inspection, announcement: &Announcement, manifest: bool) -> Vec<AnnouncedField> {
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
        (AnnouncedField::DueAt, due_at.is_some() && *due_at != open.due_at),
        (AnnouncedField::Priority, *priority != 0 && *priority != open.priority),
        (AnnouncedField::Manifest, manifest),
    ]
    .into_iter()
    .filter_map(|(field, differs)| differs.then_some(field))
    .collect()
}

/// How it was in cluster version 1: nothing came of it but a finding.
fn announce_again_in_version_1(
    open: &Inspection,
    source: &SourceId,
    announcement: &Announcement,
) -> Result<Decision, Refusal> {
    let answer = Answer::Inspection {
        inspection: open.no,
        known: true,
    };
    let mut findings = Vec::from_iter(announced_by_another(open, source));
    if !announcement.manifest.same_cargo(&open.manifest) {
        findings.push(Finding::new(
            FindingCode::ManifestDiffers,
            "announcement.manifest",
            format!("{source} declares other contents than {} did", open.source),
        ));
    }
    findings.retain(|finding| !open.findings.contains(finding));
    if findings.is_empty() {
        return Decision::nothing_new(answer);
    }
    Decision::answered(
        Event::AnnouncedAgain {
            inspection: open.no,
            equipment: open.equipment.clone(),
            findings,
        },
        answer,
    )
}
