//! The routing options of `announce`: vessel, direction, bills of lading and ports.

use clap::Args;
use portcullis_domain::routing::{Bill, BillNo, Direction, NAME_MAX, Routing, VesselCall};

use crate::failure::Failure;

/// The routing of a container without a document.
#[derive(Debug, Clone, Default, Args)]
#[group(id = "routing", multiple = true, conflicts_with = "declaration")]
#[command(next_help_heading = "Routing, without a declaration")]
pub struct RoutingArgs {
    /// Name or IMO number of the inbound vessel, or of the outbound vessel for an export.
    #[arg(long, value_parser = parse_name)]
    vessel: Option<String>,
    /// Voyage number of that vessel.
    #[arg(long, value_parser = parse_name)]
    voyage: Option<String>,
    /// Direction: import, export, transhipment or remaining_on_board.
    #[arg(long)]
    direction: Option<Direction>,
    /// Master bill of lading. Repeatable.
    #[arg(long, value_name = "NUMBER")]
    bill: Vec<BillNo>,
    /// House bill of lading. Repeatable.
    #[arg(long, value_name = "NUMBER")]
    house_bill: Vec<BillNo>,
    /// Port of loading, such as CNSHA.
    #[arg(long, value_name = "LOCODE", value_parser = parse_locode)]
    loading_port: Option<String>,
    /// Port of discharge, such as NLRTM.
    #[arg(long, value_name = "LOCODE", value_parser = parse_locode)]
    discharge_port: Option<String>,
}

fn parse_name(text: &str) -> Result<String, String> {
    let text = Some(text.trim().to_owned()).filter(|text| (1..=NAME_MAX).contains(&text.len()));
    text.ok_or_else(|| format!("expected 1 to {NAME_MAX} bytes"))
}

fn parse_locode(text: &str) -> Result<String, &'static str> {
    let code = text.replace(' ', "").to_ascii_uppercase();
    let valid = matches!(code.as_bytes(), [b'A'..=b'Z', b'A'..=b'Z', _, _, _])
        && code.bytes().all(|byte| byte.is_ascii_alphanumeric());
    valid.then_some(code).ok_or("expected a UN/LOCODE such as NLRTM")
}

impl RoutingArgs {
    pub(super) fn routing(&self) -> Result<Routing, Failure> {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let vessel = text(&self.vessel);
        let number = vessel.to_ascii_uppercase().trim_start_matches("IMO").trim().to_owned();
        let mut call = VesselCall {
            voyage: text(&self.voyage).into(),
            ..VesselCall::default()
        };
        match number.len() == 7 && number.bytes().all(|byte| byte.is_ascii_digit()) {
            true => call.vessel_id = number.into(),
            false => call.vessel_name = vessel.into(),
        }
        let call = Some(call).filter(|call| *call != VesselCall::default());
        let (inbound, outbound) = match self.direction {
            Some(Direction::Export) => (None, call),
            _ => (call, None),
        };
        let masters = self.bill.iter().map(|number| (number.clone(), false));
        let bills = masters.chain(self.house_bill.iter().map(|number| (number.clone(), true)));
        let routing = Routing {
            direction: self.direction,
            inbound,
            outbound,
            loading_port: text(&self.loading_port).into(),
            discharge_port: text(&self.discharge_port).into(),
            bills: bills.map(|(number, house)| Bill { number, house }).collect(),
            ..Routing::default()
        };
        routing
            .check()
            .map_err(|error| Failure::usage("--bill", error.to_string()))?;
        Ok(routing)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::super::AnnounceArgs;

    #[derive(Parser)]
    struct TestCli {
        #[command(flatten)]
        args: AnnounceArgs,
    }

    fn parse(line: &str) -> Option<AnnounceArgs> {
        TestCli::try_parse_from(["announce"].into_iter().chain(line.split(' ')))
            .ok()
            .map(|line| line.args)
    }

    #[test]
    fn export_vessel_is_outbound_and_imo_number_is_recognised() {
        let line =
            "--equipment MSKU1234565 --vessel IMO9074729 --direction export --house-bill h-1 --loading-port nlrtm";
        let routing = parse(line).unwrap().routing.routing().unwrap();
        assert!(routing.inbound.is_none() && routing.bills[0].house);
        assert_eq!(routing.outbound.unwrap().vessel_id.as_str(), "9074729");
        assert_eq!(routing.loading_port.as_str(), "NLRTM");
    }

    #[test]
    fn options_that_would_be_ignored_are_refused() {
        assert!(parse("--declaration a.csv --dry-run --mapping m.csv").is_some());
        for line in [
            "--declaration a.csv --vessel STAR",
            "--declaration a.csv --dry-run --ready +2d",
            "--equipment MSKU1234565 --mapping m.csv",
            "--equipment MSKU1234565 --dry-run",
            "--equipment MSKU1234565 --loading-port Rotterdam",
        ] {
            assert!(parse(line).is_none(), "{line}");
        }
    }
}
