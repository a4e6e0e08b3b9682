//! `portcullis bill`. Also looks up related containers: when an examination finds something in one container, these are
//! the other containers on its bills of lading.

use std::collections::BTreeSet;

use clap::Subcommand;
use portcullis_domain::routing::BillNo;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::{Value, json};

use super::{hold, search};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};

/// Maximum number of a container's bills to look up after a find. Master bills come first.
const MAX_RELATED_BILLS: usize = 20;

/// `portcullis bill`.
#[derive(Debug, Clone, Subcommand)]
pub enum BillCommand {
    /// Show a bill of lading: its holds, its containers in the port, and those that have left.
    #[command(after_help = "\
Example:
  portcullis bill show MAEU254861037")]
    Show {
        /// Number of a master or house bill. Case, spaces and punctuation are ignored.
        number: String,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: BillCommand) -> Result<Exit, Failure> {
    let BillCommand::Show { number: input } = command;
    let response = fetch_bill(cluster, parse_number("NUMBER", &input)?.as_str()).await?;
    if !has_containers(&response) && response.holds.is_empty() {
        let message = format!("no container that you can see is on bill {}", response.bill);
        return Err(
            Failure::new(Exit::NotFound, message).with_hint("check the number; its manifest may not have arrived yet")
        );
    }
    output.print_document(
        || to_json("GetBillResponse", &response),
        |layout| render(&response, layout),
    )?;
    Ok(Exit::Ok)
}

/// Parses a bill number given for the command-line `option`.
pub(crate) fn parse_number(option: &str, text: &str) -> Result<BillNo, Failure> {
    BillNo::new(text).map_err(|error| Failure::usage(option, error.to_string()))
}

/// Fetches a bill, following pagination.
pub(crate) async fn fetch_bill(cluster: &Cluster, bill: &str) -> Result<v1::GetBillResponse, Failure> {
    let mut request = v1::GetBillRequest {
        bill: bill.to_owned(),
        page_token: String::new(),
        consistency: v1::Consistency::Quorum.into(),
    };
    let mut response = cluster.call(&request).await?;
    while !response.next_page_token.is_empty() {
        request.page_token = std::mem::take(&mut response.next_page_token);
        let page = cluster.call(&request).await?;
        response.in_port.extend(page.in_port);
        // `left` lists the containers whose visit has ended.
        response.left.extend(page.left);
        response.next_page_token = page.next_page_token;
    }
    Ok(response)
}

pub(crate) fn has_containers(bill: &v1::GetBillResponse) -> bool {
    !(bill.in_port.is_empty() && bill.left.is_empty())
}

fn render(response: &v1::GetBillResponse, layout: Layout) -> String {
    let holds = layout.section("Holds", |layout| match response.holds.is_empty() {
        true => String::new(),
        false => hold::render_holds(&response.holds, layout),
    });
    let containers = render_containers(response, layout);
    format!("Bill of lading {}\n{holds}{containers}", sanitize_text(&response.bill))
}

/// Renders a bill's containers in two sections: in port and departed.
pub(crate) fn render_containers(response: &v1::GetBillResponse, layout: Layout) -> String {
    [("In the port or expected", &response.in_port), ("Left", &response.left)]
        .map(|(title, results)| match results.is_empty() {
            true => layout.section(title, |_| "none".to_owned()),
            false => layout.section(title, |layout| table(results, layout)),
        })
        .concat()
}

fn table(results: &[v1::SearchResult], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("INSPECTION"),
        Column::key("CONTAINER"),
        Column::key("STAGE"),
        Column::main("OUTCOME"),
        Column::main("TERMINAL"),
        Column::extra("GOODS").wrapping(),
    ];
    let rows = results.iter().filter_map(|result| {
        let case = result.inspection.as_ref()?;
        Some(vec![
            format!("insp-{}", case.number),
            case.equipment_id.clone(),
            words::inspection_status(case),
            search::outcome_label(result.outcome()),
            case.terminal.clone(),
            result.goods.clone(),
        ])
    });
    match results.is_empty() {
        true => String::new(),
        false => layout.table(&COLUMNS, rows.collect()),
    }
}

/// Containers that share a bill of lading with the container in which a find was made.
#[derive(Default)]
pub(crate) struct RelatedContainers {
    stopped: Vec<v1::SearchResult>,
    /// Containers that an officer released after an earlier find in the examined container.
    released: Vec<v1::SearchResult>,
    departed: Vec<v1::SearchResult>,
    /// The reason why the lists may be incomplete, if any.
    incomplete_reason: Option<String>,
}

impl RelatedContainers {
    /// Fetches the related containers. The find is already recorded, so a failure only prints a warning.
    pub(crate) async fn fetch(cluster: &Cluster, inspection: u64) -> Self {
        let mut related = Self::default();
        if let Err(failure) = related.fetch_bills(cluster, inspection).await {
            related.incomplete_reason = Some(sanitize_text(&failure.what));
        }
        if let Some(reason) = &related.incomplete_reason {
            print_stderr(format!(
                "warning: not all other containers on its bills of lading are listed: {reason}; see `portcullis bill show NUMBER`"
            ));
        }
        related
    }

    async fn fetch_bills(&mut self, cluster: &Cluster, inspection: u64) -> Result<(), Failure> {
        let request = v1::GetInspectionRequest {
            target: Some(Target::Inspection(inspection)),
            consistency: v1::Consistency::Quorum.into(),
            view: v1::InspectionView::Full.into(),
        };
        let case = cluster.call(&request).await?.inspection;
        let mut bills = case.and_then(|case| case.visit?.routing).unwrap_or_default().bills;
        bills.sort_by_key(|bill| bill.house);
        let mut seen = BTreeSet::from([inspection]);
        for bill in bills.iter().take(MAX_RELATED_BILLS) {
            self.add_bill(fetch_bill(cluster, &bill.number).await?, &mut seen);
        }
        self.incomplete_reason = (bills.len() > MAX_RELATED_BILLS)
            .then(|| format!("only {MAX_RELATED_BILLS} of its {} bills were looked up", bills.len()));
        Ok(())
    }

    fn add_bill(&mut self, bill: v1::GetBillResponse, seen: &mut BTreeSet<u64>) {
        let mut is_new =
            |result: &v1::SearchResult| result.inspection.as_ref().is_some_and(|case| seen.insert(case.number));
        self.departed.extend(bill.left.into_iter().filter(&mut is_new));
        for result in bill.in_port.into_iter().filter(is_new) {
            match result.inspection.as_ref().map(v1::Inspection::stage) {
                Some(v1::Stage::Released | v1::Stage::Observed) => self.released.push(result),
                _ => self.stopped.push(result),
            }
        }
    }

    pub(crate) fn json(&self) -> Value {
        let list = |results: &[v1::SearchResult]| -> Value {
            let entry = |result: &v1::SearchResult| {
                let case = result.inspection.as_ref()?;
                Some(json!({
                    "inspection": case.number, "equipment_id": case.equipment_id, "terminal": case.terminal,
                    "stage": words::stage(case.stage), "outcome": search::outcome_label(result.outcome()),
                }))
            };
            results.iter().filter_map(entry).collect()
        };
        json!({
            "stopped": list(&self.stopped), "released": list(&self.released), "left": list(&self.departed),
            "complete": self.incomplete_reason.is_none(),
        })
    }

    pub(crate) fn text(&self, layout: Layout) -> String {
        [
            ("On the same bill of lading, and stopped", &self.stopped),
            ("On the same bill of lading, and NOT stopped", &self.released),
            ("On the same bill of lading, and already left", &self.departed),
        ]
        .map(|(title, results)| layout.section(title, |layout| table(results, layout)))
        .concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn related_containers_are_deduplicated_and_grouped_by_stage() {
        let result = |number: u64, stage: v1::Stage| v1::SearchResult {
            inspection: Some(v1::Inspection {
                number,
                stage: stage.into(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let bill = v1::GetBillResponse {
            in_port: vec![
                result(1, v1::Stage::Seized),
                result(2, v1::Stage::Held),
                result(3, v1::Stage::Released),
            ],
            left: vec![result(4, v1::Stage::Departed)],
            ..Default::default()
        };
        let (mut related, mut seen) = (RelatedContainers::default(), BTreeSet::from([1]));
        related.add_bill(bill.clone(), &mut seen);
        related.add_bill(bill, &mut seen);
        let json = related.json();
        for (list, inspection) in [("stopped", 2), ("released", 3), ("left", 4)] {
            assert_eq!(json[list].as_array().unwrap().len(), 1, "{json}");
            assert_eq!(json[list][0]["inspection"], inspection);
        }
        assert_eq!(RelatedContainers::default().text(Layout::unbounded()), "");
    }
}
