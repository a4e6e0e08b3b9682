//! `portcullis screen`: screens one container from its files as a lane would, without a cluster.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use clap::{ArgGroup, Args};
use portcullis_client::channel::error_chain;
use portcullis_console::ScreeningReport;
use portcullis_detectors::algorithm::{self, Scorer};
use portcullis_detectors::declaration::{self, DeclaredContainer};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::{CommandNo, EntryNo, InspectionNo, PassNo, Timestamp};
use portcullis_domain::inspection::{Conclusion, Inspection, RecordedEvidence, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding::open_inspection;
use portcullis_learning::screening::{self, Screening, ScreeningInput};
use portcullis_proto::v1;
use portcullis_wire::inspection::{add_offline_checks, encode_verdict};
use portcullis_wire::model::modalities_with_simulated_models;
use portcullis_wire::reading::encode_content;
use portcullis_wire::vocabulary::{encode_finding, encode_modality};
use serde_json::json;

use crate::cli::analysts::learning::PolicyArgs;
use crate::cli::common::model_server::ModelServerArgs;
use crate::cli::common::{recordings, words};
use crate::cli::files;
use crate::cli::integrators::announce;
use crate::cli::json::to_json;
use crate::cli::officers::{case_file, inspection};
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::Output;

/// Arguments of `portcullis screen`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("input").args(["declaration", "n42", "image"]).required(true).multiple(true))]
pub struct ScreenArgs {
    /// Customs declaration (WCO Data Model, XML).
    #[arg(long, value_name = "FILE")]
    pub declaration: Option<PathBuf>,
    /// Container ID, if the declaration lists several containers.
    #[arg(long, value_name = "ID", requires = "declaration")]
    pub equipment: Option<String>,
    /// Recording of a pass through a radiation portal (ANSI N42.42, 2006 or 2012).
    #[arg(long, value_name = "FILE")]
    pub n42: Option<PathBuf>,
    /// Background measurement of the portal (N42.42); by default the one in the pass file, or the quietest part of the
    /// pass.
    #[arg(long, value_name = "FILE", requires = "n42")]
    pub background: Option<PathBuf>,
    /// X-ray image from the side (TIFF, PNG, JPEG or PGM; 8 or 16 bits). It may show the whole truck.
    #[arg(long, value_name = "FILE")]
    pub image: Option<PathBuf>,
    /// ISO 6346 size and type, such as 45G1, used to scale the image; by default taken from the declaration.
    #[arg(long, value_name = "CODE", value_parser = recordings::parse_size_type)]
    pub size_type: Option<String>,
    /// Pixel size in millimetres, such as 4 or 5.5x4 (width x height); by default derived from the container's size.
    #[arg(long, value_name = "MM", requires = "image")]
    pub pixel_size: Option<recordings::PixelSize>,
    /// The policy to apply.
    #[command(flatten)]
    pub policy: PolicyArgs,
    /// The model server for the policy's external algorithms.
    #[command(flatten)]
    pub server: ModelServerArgs,
    /// Write an HTML page with the recommendation, the marked image and the spectrum.
    #[arg(long, value_name = "FILE")]
    pub report: Option<PathBuf>,
    /// Also print the evidence from each source, and every finding. JSON output always includes them.
    #[arg(long, short = 'v')]
    pub full: bool,
}

/// The parsed input files of a container.
#[derive(Default)]
struct Inputs {
    container: ScreeningInput,
    /// Findings in the declaration.
    findings: Vec<Finding>,
    /// The files read and the assumptions made, for display.
    summary_rows: Vec<(&'static str, String)>,
    size_type_assumed: Option<&'static str>,
}

pub(crate) fn run(output: &mut Output, args: &ScreenArgs) -> Result<Exit, Failure> {
    let (policy, models) = args.policy.load()?;
    let Inputs {
        container,
        findings,
        mut summary_rows,
        size_type_assumed,
    } = Inputs::read(args)?;
    summary_rows.push(("policy", policy.name.clone()));
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs() * 1_000);
    let needed_algorithms = algorithm::configured_in(&policy)
        .filter(|external| container.sensors.iter().any(|(sensor, _)| *sensor == external.input));
    let server = args
        .server
        .connect_for_models(&Vec::from_iter(needed_algorithms.map(|external| external.model)))?;
    let scorer = server.as_ref().map(|server| server as &dyn Scorer);
    let mut screened = screening::screen_with_scorer(&policy, &models, scorer, &container, Timestamp(now));
    review_radiation_alarm(&container, &mut screened);
    // If the image shows two containers, `pair` has the recommended tier of each.
    let pair_tiers = screened.pair.map(|tiers| tiers.map(|tier| tier.as_str()));
    summary_rows.extend(pair_tiers.map(|[left, right]| ("two containers", format!("left: {left}, right: {right}"))));
    let mut case = v1::Inspection {
        equipment_id: container
            .equipment
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default(),
        findings: findings.iter().map(encode_finding).collect(),
        ..encode_verdict(
            &screened.policy,
            policy.digest(),
            &container.manifest,
            &screened.evidence,
            &screened.verdict,
        )
    };
    let visit = as_visit(&container, findings, &screened).expect("the names are valid");
    add_offline_checks(&mut case, &visit, &policy);
    case.simulated_models =
        modalities_with_simulated_models(&case.evidence, None, models.simulated_image_model().as_slice());
    if let Some(file) = &args.report {
        let readings = container.sensors.iter().flat_map(|(_, readings)| readings);
        let report = ScreeningReport {
            case: &case,
            readings: &readings.map(encode_content).collect::<Vec<_>>(),
            not_checked: &screened
                .not_checked
                .iter()
                .copied()
                .map(encode_modality)
                .collect::<Vec<_>>(),
            inputs: &summary_rows,
        };
        files::write(file, report.html())?;
        summary_rows.push(("report", file.display().to_string()));
    }
    output.print_document(
        || {
            json!({
                "tier": screened.verdict.tier.as_str(),
                "pair": pair_tiers,
                "sentence": case.explanation.as_ref().map(|explanation| &explanation.sentence),
                "not_checked": screened.not_checked.iter().map(Modality::name).collect::<Vec<_>>(),
                "size_type_assumed": size_type_assumed,
                "policy": policy.name,
                "report": args.report.as_ref().map(|file| file.display().to_string()),
                "inspection": to_json("Inspection", &case),
            })
        },
        |layout| render_result(&case, &summary_rows, &screened.not_checked, args.full, layout),
    )?;
    Ok(Exit::Ok)
}

/// Replaces a release by a review if there is a radiation alarm, as the ledger does under every policy. Fusion alone
/// ignores a portal's own alarm.
fn review_radiation_alarm(input: &ScreeningInput, screened: &mut Screening) {
    use FindingCode::{NeutronAlarm, PortalAlarm, PortalGammaAlarm};
    let findings = screened.evidence.iter().flat_map(|evidence| &evidence.findings);
    let alarm = findings
        .map(|item| item.finding.code)
        .find(|code| matches!(code, NeutronAlarm | PortalAlarm | PortalGammaAlarm));
    // The declared goods may explain a gamma alarm.
    if let Some(code) = alarm
        && as_visit(input, Vec::new(), screened).is_some_and(|visit| visit.radiation_alarm().is_some())
    {
        let tier = Tier::Review;
        screened.pair = screened.pair.map(|tiers| tiers.map(|own| own.max(tier)));
        if screened.verdict.tier == Tier::Release {
            screened.verdict.tier = tier;
            screened.verdict.reasons = vec![Reason::Found { code, tier }];
        }
    }
}

/// Returns the visit that a lane would have recorded for these files.
fn as_visit(input: &ScreeningInput, findings: Vec<Finding>, screened: &Screening) -> Option<Inspection> {
    let (entry, at, name) = (EntryNo(0), Timestamp::ZERO, "offline");
    let announcement = Announcement {
        equipment: screening::placeholder_equipment_id(),
        terminal: name.parse().ok()?,
        ready_at: None,
        due_at: None,
        priority: 0,
        manifest: input.manifest.clone().into(),
        findings: Vec::new(),
    };
    let leaf = Leaf {
        number: CommandNo(0),
        at,
        actor: Actor::External {
            source: name.parse().ok()?,
            request: name.parse().ok()?,
            principal: name.parse().ok()?,
        },
        event: Event::Announced {
            inspection: InspectionNo(0),
            announcement,
            findings,
        },
        salt: None,
    };
    let mut visit = open_inspection(entry, leaf)?;
    (visit.stage, visit.passes, visit.pass_complete) = (Stage::Observed, PassNo(1), true);
    visit
        .evidence
        .extend(screened.evidence.iter().map(|evidence| RecordedEvidence {
            entry,
            at,
            pass: PassNo(evidence.modality.is_measured().into()),
            evidence: evidence.clone().into(),
        }));
    let conclusion = Conclusion {
        verdict: screened.verdict.clone(),
        policy: screened.policy.digest(),
        evidence: (0..).take(screened.evidence.len()).collect(),
        at,
        entry,
    };
    visit.conclusion = Some(conclusion.into());
    Some(visit)
}

impl Inputs {
    fn read(args: &ScreenArgs) -> Result<Self, Failure> {
        let mut inputs = Self::default();
        let selected_id = args
            .equipment
            .as_deref()
            .map(inspection::parse_equipment_id)
            .transpose()?;
        if let Some(file) = &args.declaration {
            let (equipment, container) = read_declared_container(file, selected_id)?;
            inputs.container = ScreeningInput {
                equipment,
                manifest: container.manifest,
                declared: true,
                sensors: Vec::new(),
            };
            inputs.findings = container.findings;
            inputs.summary_rows.push(("declaration", file.display().to_string()));
        }
        if let Some(code) = &args.size_type {
            let declared = std::mem::replace(&mut inputs.container.manifest.size_type, code.as_str().into());
            let differs = !declared.is_empty() && declared != code.as_str();
            let override_note = if differs {
                format!(", instead of the declared {declared}")
            } else {
                String::new()
            };
            inputs
                .summary_rows
                .push(("size and type", format!("{code}{override_note}")));
        }
        if let Some(file) = &args.image {
            let image = recordings::read_image(file, &inputs.container.manifest.size_type, args.pixel_size)?;
            let readings = image.prelude.into_iter().chain(image.strips).collect();
            inputs.container.sensors.push((Modality::Radiography, readings));
            inputs.summary_rows.push(("image", file.display().to_string()));
            inputs.size_type_assumed = image.assumed_size_type;
            let assumed = image
                .assumed_size_type
                .map(|code| format!("{code} assumed; specify the real one with --size-type"));
            inputs
                .summary_rows
                .extend(assumed.map(|assumed| ("size and type", assumed)));
        }
        if let Some(file) = &args.n42 {
            let recording = recordings::read_portal(file, args.background.as_deref())?;
            inputs
                .container
                .sensors
                .push((Modality::Radiation, recording.into_readings()));
            inputs.summary_rows.push(("portal record", file.display().to_string()));
            inputs.summary_rows.extend(
                args.background
                    .iter()
                    .map(|file| ("background", file.display().to_string())),
            );
        }
        Ok(inputs)
    }
}

/// Reads a declaration's only container, or the one selected by `--equipment`. The returned ID is `None` if neither the
/// declaration nor the option provides it.
fn read_declared_container(
    file: &Path,
    selected_id: Option<EquipmentId>,
) -> Result<(Option<EquipmentId>, DeclaredContainer), Failure> {
    let declaration =
        declaration::read_amendment(&files::read(file)?).map_err(|error| files::failure(file, error_chain(&error)))?;
    let has_no_id = selected_id.is_none() && declaration.equipment.is_empty();
    let selected_id = if has_no_id {
        Some(screening::placeholder_equipment_id())
    } else {
        selected_id
    };
    match <[DeclaredContainer; 1]>::try_from(announce::select_containers(declaration, file, selected_id)?) {
        Ok([only]) => Ok((
            (!has_no_id).then(|| only.equipment.clone()),
            only.with_goods_text_read(),
        )),
        Err(several) => {
            let ids: Vec<&str> = several.iter().map(|declared| declared.equipment.as_str()).collect();
            let message = format!("the declaration names {} containers", ids.len());
            Err(files::failure(file, message).with_hint(format!("choose one with --equipment: {}", ids.join(", "))))
        }
    }
}

fn render_result(
    case: &v1::Inspection,
    summary_rows: &[(&str, String)],
    not_checked: &[Modality],
    full: bool,
    layout: Layout,
) -> String {
    let tier = case.conclusion.as_ref().map(|concluded| words::tier(concluded.tier));
    let not_checked: Vec<String> = not_checked
        .iter()
        .map(|modality| modality.describe().trim_start_matches("the ").to_owned())
        .collect();
    let verdict_rows = [
        ("recommendation", tier.unwrap_or_default()),
        ("not checked", not_checked.join(", ")),
        ("container", case.equipment_id.clone()),
    ];
    if !full {
        let summary = case_file::summary::render_verdict(case, &[&verdict_rows, summary_rows].concat(), layout);
        return summary + "\n--full adds what each source saw, and --report FILE the marked image.";
    }
    format!(
        "{}\n\n{}",
        layout.key_values(&[&verdict_rows, summary_rows].concat()),
        case_file::render_rationale(case, layout)
    )
}
