//! `portcullis inspection arrive`, `permit`, `cancel-permit`, `close` and `retract-exit`, and the haulier, vehicle and
//! driver options of `inspection exit`.

use clap::{Args, Subcommand, ValueEnum};
use portcullis_domain::visit::TRANSIT_MAX_MS;
use portcullis_proto::v1;
use serde_json::json;

use super::examination::TargetArg;
use super::inspection::parse_equipment_id;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::output::Output;

/// The subcommands of `portcullis inspection` about a container's visit.
#[derive(Debug, Clone, Subcommand)]
pub enum VisitCommand {
    /// Report that an announced container has reached a terminal, which makes it available to the lanes.
    #[command(after_help = "\
Example:
  portcullis inspection arrive MSKU1234565 --terminal T1 --discharge")]
    Arrive {
        /// Container ID.
        container: String,
        /// The container's terminal, or the destination of its permit to move.
        #[arg(long)]
        terminal: String,
        /// The container was discharged from a vessel. The default is arrival through a gate.
        #[arg(long)]
        discharge: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Let a container move to another terminal or a scanner site under customs control. This is not a release.
    #[command(after_help = "\
Example:
  portcullis inspection permit MSKU1234565 --to SCAN1 --within 4h --return --reason \"off-terminal scan\"")]
    Permit {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Destination terminal or scanner site, which must report the arrival.
        #[arg(long, value_name = "TERMINAL")]
        to: String,
        /// Transit time from the gate-out, such as 90m or 4h, at most 3d. A later arrival raises an alarm.
        #[arg(long, value_name = "TIME", value_parser = parse_transit_time)]
        within: u64,
        /// The permit also covers the return trip.
        #[arg(long = "return")]
        returns: bool,
        /// Reason, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Cancel a permit to move that has not been used.
    CancelPermit {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Reason, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Retract a released container's exit that was recorded by mistake within the last day.
    ///
    /// A new visit takes over its documents and completed controls. It is released without another scan, unless something
    /// has stopped the container since. Retracting an exit that you recorded raises an alarm for a second officer.
    #[command(after_help = "\
Example:
  portcullis inspection retract-exit MSKU1234565 --reason \"the guard typed the wrong number\"")]
    RetractExit {
        /// The inspection that the exit ended.
        #[command(flatten)]
        target: TargetArg,
        /// Reason, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// End a visit whose departure will not be reported.
    ///
    /// This releases nothing: the container's next visit inherits its open controls and holds. Closing the visit of an
    /// unreleased container that has arrived, is on hold or has a watch-list hit raises an alarm for a second officer.
    #[command(after_help = "\
Example:
  portcullis inspection close MSKU1234565 --reason \"stayed on board\"")]
    Close {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Reason, kept as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// The haulier, vehicle and driver that collected a container.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct CollectorArgs {
    /// Company that collected the container. Haulier, plate and driver are screened, and saved in the personal data
    /// store.
    #[arg(long, value_name = "NAME")]
    haulier: Option<String>,
    /// Plate of the vehicle.
    #[arg(long)]
    plate: Option<String>,
    /// Name or badge number of the driver.
    #[arg(long, value_name = "NAME")]
    driver: Option<String>,
    /// Result of the gate's own check of the driver's identity. A failed check raises an alarm.
    #[arg(long, value_enum, ignore_case = true, value_name = "RESULT")]
    identity_check: Option<IdentityCheck>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum IdentityCheck {
    Passed = v1::IdentityCheck::Passed as isize,
    Failed = v1::IdentityCheck::Failed as isize,
}

impl CollectorArgs {
    /// Builds an exit request with only the haulier, plate, driver and identity check set.
    pub(crate) fn into_request(self) -> v1::RecordExitRequest {
        v1::RecordExitRequest {
            haulier: self.haulier.unwrap_or_default(),
            plate: self.plate.unwrap_or_default(),
            driver: self.driver.unwrap_or_default(),
            identity_check: self.identity_check.map_or(0, |check| check as i32),
            ..Default::default()
        }
    }
}

/// Parses a transit time into milliseconds. The unit is required, because `--within 4` would otherwise mean 4 seconds.
pub(crate) fn parse_transit_time(text: &str) -> Result<u64, String> {
    let ms = crate::duration::parse_offset_ms(text)
        .filter(|ms| *ms <= TRANSIT_MAX_MS && text.ends_with(char::is_alphabetic));
    ms.ok_or_else(|| "expected a time with its unit, such as 90m, 4h or 2d, above 0 and at most 3d".to_owned())
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: VisitCommand) -> Result<Exit, Failure> {
    match command {
        VisitCommand::Arrive {
            container,
            terminal,
            discharge,
            options,
        } => record_arrival(cluster, output, &container, terminal, discharge, &options).await,
        VisitCommand::Permit {
            target,
            to,
            within,
            returns,
            reason,
            options,
        } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let extra_fields =
                json!({ "inspection": inspection, "destination": to, "within_ms": within, "returns": returns });
            let (return_suffix, transit_time) = (if returns { " and back" } else { "" }, format_duration(within));
            let message = format!(
                "insp-{inspection} may move to {}{return_suffix} within {transit_time}; this is not a release",
                sanitize_text(&to)
            );
            let request = v1::PermitMoveRequest {
                context: to_proto_context(&context),
                inspection,
                destination: to,
                within_ms: within,
                returns,
                reason,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            print_receipt(output, applied, &context, extra_fields, &message)
        }
        VisitCommand::CancelPermit {
            target,
            reason,
            options,
        } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::CancelPermitRequest {
                context: to_proto_context(&context),
                inspection,
                reason,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            let message = format!("The permit to move insp-{inspection} is cancelled");
            print_receipt(output, applied, &context, json!({ "inspection": inspection }), &message)
        }
        VisitCommand::RetractExit {
            target,
            reason,
            options,
        } => {
            let (context, ended) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::RetractExitRequest {
                context: to_proto_context(&context),
                inspection: ended,
                reason,
            };
            let v1::RetractExitResponse { applied, inspection } =
                cluster.call(&request).await.map_err(with_option_name)?;
            let message = format!("The exit of insp-{ended} is retracted; insp-{inspection} continues its visit");
            let extra_fields = json!({ "inspection": inspection, "ended_inspection": ended });
            print_receipt(output, applied, &context, extra_fields, &message)
        }
        VisitCommand::Close {
            target,
            reason,
            options,
        } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::CloseVisitRequest {
                context: to_proto_context(&context),
                inspection,
                reason,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            let message = format!("The visit of insp-{inspection} is closed; this is not a release");
            print_receipt(output, applied, &context, json!({ "inspection": inspection }), &message)
        }
    }
}

async fn record_arrival(
    cluster: &Cluster,
    output: &mut Output,
    container: &str,
    terminal: String,
    discharge: bool,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let (container, context) = (parse_equipment_id(container)?, build_context(options, None)?);
    let (mode, mode_name) = match discharge {
        true => (v1::ArrivalMode::Discharge, "discharge"),
        false => (v1::ArrivalMode::GateIn, "gate_in"),
    };
    let request = v1::RecordArrivalRequest {
        context: to_proto_context(&context),
        equipment_id: container.to_string(),
        terminal,
        mode: mode.into(),
    };
    let arrived = cluster.call(&request).await.map_err(with_option_name)?;
    let (inspection, terminal) = (arrived.inspection, &request.terminal);
    let extra_fields = json!({ "equipment_id": request.equipment_id, "inspection": inspection, "terminal": terminal, "mode": mode_name });
    let message = format!("{container} (insp-{inspection}) has arrived at {terminal}");
    print_receipt(output, arrived.applied, &context, extra_fields, &message)
}

/// Replaces the API field name in a failure with the corresponding command-line option.
pub(crate) fn with_option_name(failure: Failure) -> Failure {
    let option = match failure.field.as_deref() {
        Some("origin") => "--from",
        Some("destination" | "to") => "--to",
        Some("within_ms") => "--within",
        Some("terminal") => "--terminal",
        Some("reason") => "--reason",
        _ => return failure,
    };
    failure.with_field(option)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transit_time_has_a_unit_and_is_at_most_three_days() {
        assert_eq!(parse_transit_time("4h"), Ok(4 * 3_600_000));
        assert_eq!(parse_transit_time("3d"), Ok(TRANSIT_MAX_MS));
        for text in ["4", "0h", "73h", "h", ""] {
            assert!(parse_transit_time(text).is_err(), "{text}");
        }
    }
}
