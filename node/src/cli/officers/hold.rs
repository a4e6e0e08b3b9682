//! `portcullis hold`: places, lists and lifts holds on containers and bills of lading.

use clap::{Args, Subcommand, ValueEnum};
use portcullis_domain::equipment::EquipmentId;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::{Value, json};

use super::bill;
use super::inspection::{fetch_inspection, parse_equipment_id};
use crate::cli::analysts::rule::with_option_name;
use crate::cli::common::request::{
    RequestOptions, build_context, may_call, print_receipt, print_receipt_with_details, to_proto_context,
};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};

const USE_BILL_HINT: &str = "for a bill of lading, use --bill NUMBER";

/// `portcullis hold`.
#[derive(Debug, Clone, Subcommand)]
pub enum HoldCommand {
    /// Put a container or a bill of lading on hold, at any stage or before it is announced. Lifting the hold takes two people.
    ///
    /// A customs hold on a container also causes it to be scanned and held. Any other hold only prevents the release.
    #[command(
        visible_alias = "add",
        after_help = "\
Examples:
  portcullis hold place MSKU1234565 --reason \"tip-off: false floor\"
  portcullis hold place --bill MAEU254861037 --agency food-safety --reason \"no health certificate\""
    )]
    Place {
        /// Container number.
        #[arg(default_value = "", hide_default_value = true, required_unless_present = "bill")]
        container: String,
        /// The bill and the agency.
        #[command(flatten)]
        scope: HoldScope,
        /// Reason, saved in the personal data store and not visible to terminal systems.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the containers and bills of lading that are on hold.
    #[command(after_help = "\
Example:
  portcullis hold ls")]
    Ls,
    /// Lift a hold. It takes effect when a second person of the hold's agency runs the same command.
    #[command(
        visible_alias = "remove",
        after_help = "\
Examples:
  portcullis hold lift MSKU1234565 --reason \"examined, nothing found\"
  portcullis hold lift --bill MAEU254861037 --agency food-safety --reason \"certificate received\""
    )]
    Lift {
        /// Container number.
        #[arg(default_value = "", hide_default_value = true, required_unless_present = "bill")]
        container: String,
        /// The bill and the agency.
        #[command(flatten)]
        scope: HoldScope,
        /// Reason, stored as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// Options that identify a hold: the agency and, optionally, a bill of lading.
#[derive(Debug, Clone, Default, Args)]
pub struct HoldScope {
    /// Master or house bill of lading, instead of a container. Its hold also covers containers that are announced later.
    #[arg(long, value_name = "NUMBER", conflicts_with = "container")]
    bill: Option<String>,
    /// Agency of the hold. Only that agency can lift it.
    #[arg(long, value_enum, ignore_case = true, default_value_t)]
    agency: Agency,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
enum Agency {
    #[default]
    Customs = v1::Agency::Customs as isize,
    FoodSafety = v1::Agency::FoodSafety as isize,
    Police = v1::Agency::Police as isize,
}

/// Identifies one agency's hold on a container or, if `container` is `None`, on a bill.
struct HoldKey {
    container: Option<EquipmentId>,
    bill: String,
    agency: Agency,
}

impl HoldKey {
    fn from_args(container: &str, scope: HoldScope) -> Result<Self, Failure> {
        let (container, bill) = match &scope.bill {
            Some(number) => (None, bill::parse_number("--bill", number)?.to_string()),
            None => {
                let container = parse_equipment_id(container).map_err(|failure| failure.with_hint(USE_BILL_HINT))?;
                (Some(container), String::new())
            }
        };
        let agency = scope.agency;
        Ok(Self {
            container,
            bill,
            agency,
        })
    }

    fn equipment_id(&self) -> String {
        self.container.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    fn target(&self) -> String {
        words::hold_target(&self.equipment_id(), &self.bill)
    }

    fn json(&self) -> Value {
        json!({ "equipment_id": self.equipment_id(), "bill": self.bill, "agency": words::agency_keyword(self.agency as i32) })
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: HoldCommand) -> Result<Exit, Failure> {
    match command {
        HoldCommand::Place {
            container,
            scope,
            reason,
            options,
        } => {
            place(
                cluster,
                output,
                HoldKey::from_args(&container, scope)?,
                reason,
                &options,
            )
            .await
        }
        HoldCommand::Ls => list(cluster, output).await,
        HoldCommand::Lift {
            container,
            scope,
            reason,
            options,
        } => {
            lift(
                cluster,
                output,
                HoldKey::from_args(&container, scope)?,
                reason,
                &options,
            )
            .await
        }
    }
}

async fn place(
    cluster: &Cluster,
    output: &mut Output,
    key: HoldKey,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    // An ID has findings if it is not a valid container, swap body or semi-trailer number. It may then be a bill number
    // or a typo.
    let nonstandard_id = key.container.as_ref().filter(|item| !item.findings().is_empty());
    let can_read_bills =
        (nonstandard_id.is_some() || key.container.is_none()) && may_call(cluster, "VisitService/GetBill").await?;
    if let Some(nonstandard_id) = nonstandard_id.filter(|_| can_read_bills) {
        reject_bill_number(cluster, nonstandard_id).await?;
    }
    let request = v1::PlaceHoldRequest {
        context: to_proto_context(&context),
        equipment_id: key.equipment_id(),
        reason,
        agency: key.agency as i32,
        bill: key.bill.clone(),
    };
    let placed = cluster.call(&request).await.map_err(with_option_name)?;
    let (target, mut extra_fields) = (key.target(), key.json());
    extra_fields["inspection"] = json!(placed.inspection);
    let similar = &placed.similar_equipment_ids;
    if !similar.is_empty() {
        extra_fields["similar_equipment_ids"] = json!(similar);
    }
    let agency_suffix = match key.agency {
        Agency::Customs => String::new(),
        other => format!(" for {}", words::agency(other as i32)),
    };
    let (message, containers) = match (&key.container, placed.inspection) {
        (None, _) if can_read_bills => (
            format!("The {target} is on hold{agency_suffix}"),
            fetch_bill_or_warn(cluster, &key.bill).await,
        ),
        (None, _) => (format!("The {target} is on hold{agency_suffix}"), None),
        _ if !similar.is_empty() => {
            let numbers = similar.join(", ");
            let message = format!("{target} is on hold{agency_suffix}, and so is {numbers}, which it may stand for");
            (message, None)
        }
        (_, Some(inspection)) => (format!("{target} (insp-{inspection}) is on hold{agency_suffix}"), None),
        (_, None) => {
            // Warn, because a hold on a mistyped number would never match a container.
            if nonstandard_id.is_some() {
                print_stderr(format!(
                    "warning: {target} is not a valid ISO 6346 number; check it for a typing error, or, {USE_BILL_HINT}"
                ));
            }
            (
                format!("{target} is on hold{agency_suffix}; it is not announced yet"),
                None,
            )
        }
    };
    if let Some(response) = &containers {
        for (name, results) in [("in_port", &response.in_port), ("left", &response.left)] {
            let cases = results.iter().filter_map(|item| item.inspection.as_ref());
            extra_fields[name] = cases.map(|case| case.equipment_id.as_str()).collect();
        }
    }
    let details = |layout| {
        containers
            .map(|response| bill::render_containers(&response, layout))
            .unwrap_or_default()
    };
    print_receipt_with_details(output, placed.applied, &context, extra_fields, &message, details)
}

/// Fails if `id` is a known bill number and not a known container, because a container hold on it would have no effect.
async fn reject_bill_number(cluster: &Cluster, id: &EquipmentId) -> Result<(), Failure> {
    let container = fetch_inspection(cluster, Target::EquipmentId(id.to_string()), v1::InspectionView::Basic).await;
    let is_unknown_container = container.is_err_and(|failure| failure.exit == Exit::NotFound);
    if is_unknown_container
        && bill::fetch_bill(cluster, id.as_str())
            .await
            .is_ok_and(|found| bill::has_containers(&found))
    {
        let failure = Failure::usage("CONTAINER", format!("{id} is a bill of lading, not a container"));
        return Err(failure.with_hint(format!("portcullis hold place --bill {id} --reason TEXT")));
    }
    Ok(())
}

/// Fetches the containers on a bill. The hold is already placed, so a failure only prints a warning.
async fn fetch_bill_or_warn(cluster: &Cluster, number: &str) -> Option<v1::GetBillResponse> {
    let response = bill::fetch_bill(cluster, number).await;
    match &response {
        Ok(response) if bill::has_containers(response) => {}
        Ok(_) => print_stderr(format!(
            "warning: no container is on bill {number} yet; check it for a typing error"
        )),
        Err(failure) => print_stderr(format!(
            "warning: its containers cannot be listed: {}",
            sanitize_text(&failure.what)
        )),
    }
    response.ok()
}

async fn lift(
    cluster: &Cluster,
    output: &mut Output,
    key: HoldKey,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let request = v1::LiftHoldRequest {
        context: to_proto_context(&context),
        equipment_id: key.equipment_id(),
        reason,
        agency: key.agency as i32,
        bill: key.bill.clone(),
    };
    let lifted = cluster.call(&request).await.map_err(with_option_name)?;
    let (target, agency) = (key.target(), words::agency(request.agency));
    let message = match (
        lifted.awaits_officer,
        key.agency == Agency::Customs && key.container.is_some(),
    ) {
        (true, true) => format!("{target} stays on hold until a second officer runs the same command"),
        (false, true) => {
            format!(
                "The hold on {target} is lifted; if it is at the stage held, release it with `inspection adjudicate`"
            )
        }
        (true, false) => {
            format!("The {agency} hold on {target} stays until a second person of that agency runs the same command")
        }
        (false, false) => format!("The {agency} hold on {target} is lifted; other holds and controls still apply"),
    };
    let mut extra_fields = key.json();
    extra_fields["awaits_officer"] = json!(lifted.awaits_officer);
    print_receipt(output, lifted.applied, &context, extra_fields, &message)
}

async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let mut request = v1::ListHoldsRequest {
        consistency: v1::Consistency::Quorum.into(),
        ..Default::default()
    };
    let mut response = cluster.call(&request).await?;
    while !response.next_after.is_empty() {
        request.after = std::mem::take(&mut response.next_after);
        let page = cluster.call(&request).await?;
        response.holds.extend(page.holds);
        (response.more, response.next_after) = (page.more, page.next_after);
    }
    output.print_document(
        || to_json("ListHoldsResponse", &response),
        |layout| render_holds(&response.holds, layout),
    )?;
    Ok(Exit::Ok)
}

pub(crate) fn render_holds(holds: &[v1::ContainerHold], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("ON HOLD"),
        Column::key("AGENCY"),
        Column::extra("INSPECTION"),
        Column::main("STAGE"),
        Column::extra("SINCE"),
        Column::main("OFFICER"),
        Column::extra("LIFTING REQUESTED BY"),
        Column::key("REASON").wrapping(),
    ];
    if holds.is_empty() && !layout.is_csv() {
        return "No containers are on hold.".to_owned();
    }
    let rows = holds.iter().map(|hold| {
        vec![
            words::hold_target(&hold.equipment_id, &hold.bill),
            words::agency(hold.agency),
            or_dash(hold.inspection.map(|number| format!("insp-{number}"))),
            match hold.inspection {
                None if hold.bill.is_empty() => "not announced".to_owned(),
                _ => words::stage(hold.stage),
            },
            layout.format_time(hold.placed_at_ms),
            hold.placed_by.clone(),
            or_dash(hold.lift_request.as_ref().map(|request| &request.requested_by)),
            hold.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
