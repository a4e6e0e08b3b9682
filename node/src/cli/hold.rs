//! `portcullis hold`: places, lists and lifts holds on containers and bills of lading.

use clap::{Args, Subcommand, ValueEnum};
use portcullis_domain::equipment::EquipmentId;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::{Value, json};

use super::inspection::{equipment, get};
use super::json::to_json;
use super::request::{RequestOptions, context, encode, may, report, report_with, require_visits};
use super::rule::with_option;
use super::{bill, words};
use crate::client::Cluster;
use crate::failure::{Exit, Failure, plain};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, remark};

const USE_BILL: &str = "for a bill of lading, use --bill NUMBER";

/// `portcullis hold`.
#[derive(Debug, Clone, Subcommand)]
pub enum HoldCommand {
    /// Put a container or a bill of lading on hold, at any stage or before it is announced. Lifting the hold takes two people.
    ///
    /// A customs hold on a container also causes it to be scanned and held. Any other hold only prevents the release.
    #[command(after_help = "\
Examples:
  portcullis hold place MSKU1234565 --reason \"tip-off: false floor\"
  portcullis hold place --bill MAEU254861037 --agency food-safety --reason \"no health certificate\"")]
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
    #[command(after_help = "\
Examples:
  portcullis hold lift MSKU1234565 --reason \"examined, nothing found\"
  portcullis hold lift --bill MAEU254861037 --agency food-safety --reason \"certificate received\"")]
    Lift {
        /// Container number.
        #[arg(default_value = "", hide_default_value = true, required_unless_present = "bill")]
        container: String,
        /// The bill and the agency.
        #[command(flatten)]
        scope: HoldScope,
        /// Reason, recorded in the log.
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
struct Key {
    container: Option<EquipmentId>,
    bill: String,
    agency: Agency,
}

impl Key {
    async fn of(cluster: &Cluster, container: &str, scope: HoldScope) -> Result<Self, Failure> {
        let (container, bill) = match &scope.bill {
            Some(number) => (None, bill::number("--bill", number)?.to_string()),
            None => {
                let container = equipment(container).map_err(|failure| failure.next(USE_BILL))?;
                (Some(container), String::new())
            }
        };
        if container.is_none() || scope.agency != Agency::Customs {
            require_visits(cluster, "--bill and --agency").await?;
        }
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

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: HoldCommand) -> Result<Exit, Failure> {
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
                Key::of(cluster, &container, scope).await?,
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
                Key::of(cluster, &container, scope).await?,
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
    key: Key,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = context(options, None)?;
    let odd = key.container.as_ref().filter(|one| !one.findings().is_empty());
    let reads_bills = (odd.is_some() || key.container.is_none()) && may(cluster, "VisitService/GetBill").await?;
    if let Some(odd) = odd.filter(|_| reads_bills) {
        refuse_bill_number(cluster, odd).await?;
    }
    let request = v1::PlaceHoldRequest {
        context: encode(&context),
        equipment_id: key.equipment_id(),
        reason,
        agency: key.agency as i32,
        bill: key.bill.clone(),
    };
    let placed = cluster.ask(&request).await.map_err(with_option)?;
    let (target, mut more) = (key.target(), key.json());
    more["inspection"] = json!(placed.inspection);
    let by = match key.agency {
        Agency::Customs => String::new(),
        other => format!(" for {}", words::agency(other as i32)),
    };
    let (done, containers) = match (&key.container, placed.inspection) {
        (None, _) if reads_bills => (
            format!("The {target} is on hold{by}"),
            containers(cluster, &key.bill).await,
        ),
        (None, _) => (format!("The {target} is on hold{by}"), None),
        (_, Some(inspection)) => (format!("{target} (insp-{inspection}) is on hold{by}"), None),
        (_, None) => {
            // Warn, because a hold on a mistyped number would never match a container.
            if odd.is_some() {
                remark(format!(
                    "warning: {target} is not a valid ISO 6346 number; check it for a typing error, or, {USE_BILL}"
                ));
            }
            (format!("{target} is on hold{by}; it is not announced yet"), None)
        }
    };
    if let Some(found) = &containers {
        for (name, results) in [("in_port", &found.in_port), ("left", &found.left)] {
            let cases = results.iter().filter_map(|one| one.inspection.as_ref());
            more[name] = cases.map(|case| case.equipment_id.as_str()).collect();
        }
    }
    let details = |layout| {
        containers
            .map(|found| bill::containers(&found, layout))
            .unwrap_or_default()
    };
    report_with(output, placed.applied, &context, more, &done, details)
}

/// Fails if `id` is a known bill number and not a known container, because a container hold on it would have no effect.
async fn refuse_bill_number(cluster: &Cluster, odd: &EquipmentId) -> Result<(), Failure> {
    let container = get(cluster, Target::EquipmentId(odd.to_string()), v1::InspectionView::Basic).await;
    let unknown = container.is_err_and(|failure| failure.exit == Exit::NotFound);
    if unknown
        && bill::get(cluster, odd.as_str())
            .await
            .is_ok_and(|found| bill::has_containers(&found))
    {
        let failure = Failure::usage("CONTAINER", format!("{odd} is a bill of lading, not a container"));
        return Err(failure.next(format!("portcullis hold place --bill {odd} --reason TEXT")));
    }
    Ok(())
}

/// Fetches the containers on a bill. The hold is already placed, so a failure only prints a warning.
async fn containers(cluster: &Cluster, number: &str) -> Option<v1::GetBillResponse> {
    let found = bill::get(cluster, number).await;
    match &found {
        Ok(found) if bill::has_containers(found) => {}
        Ok(_) => remark(format!(
            "warning: no container is on bill {number} yet; check it for a typing error"
        )),
        Err(failure) => remark(format!(
            "warning: its containers cannot be listed: {}",
            plain(&failure.what)
        )),
    }
    found.ok()
}

async fn lift(
    cluster: &Cluster,
    output: &mut Output,
    key: Key,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = context(options, None)?;
    let request = v1::LiftHoldRequest {
        context: encode(&context),
        equipment_id: key.equipment_id(),
        reason,
        agency: key.agency as i32,
        bill: key.bill.clone(),
    };
    let lifted = cluster.ask(&request).await.map_err(with_option)?;
    let (target, agency) = (key.target(), words::agency(request.agency));
    let done = match (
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
    let mut more = key.json();
    more["awaits_officer"] = json!(lifted.awaits_officer);
    report(output, lifted.applied, &context, more, &done)
}

async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let mut request = v1::ListHoldsRequest {
        consistency: v1::Consistency::Quorum.into(),
        ..Default::default()
    };
    let mut listed = cluster.ask(&request).await?;
    while let Some(last) = listed
        .holds
        .last()
        .filter(|_| listed.more || !listed.next_after.is_empty())
    {
        // Older nodes send no `next_after`.
        request.after = match std::mem::take(&mut listed.next_after) {
            none if none.is_empty() => last.equipment_id.clone(),
            after => after,
        };
        let page = cluster.ask(&request).await?;
        listed.holds.extend(page.holds);
        (listed.more, listed.next_after) = (page.more, page.next_after);
    }
    output.document(
        || to_json("ListHoldsResponse", &listed),
        |layout| table(&listed.holds, layout),
    )?;
    Ok(Exit::Ok)
}

pub(super) fn table(holds: &[v1::ContainerHold], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("ON HOLD"),
        Column::key("AGENCY"),
        Column::extra("INSPECTION"),
        Column::main("STAGE"),
        Column::extra("SINCE"),
        Column::main("OFFICER"),
        Column::extra("LIFTING REQUESTED BY"),
        Column::key("REASON").prose(),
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
            layout.time(hold.placed_at_ms),
            hold.placed_by.clone(),
            or_dash(hold.lift_request.as_ref().map(|request| &request.requested_by)),
            hold.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
