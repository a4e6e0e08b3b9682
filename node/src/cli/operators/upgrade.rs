//! `portcullis cluster upgrade`: shows the progress of an upgrade and activates the new cluster version.

use clap::Subcommand;
use portcullis_domain::version::Version;
use portcullis_proto::v1;
use portcullis_wire::upgrade::{LIST_UNPASSED_COMMAND, MAKE_OPTIONAL_COMMAND, RULE_CHANGES};
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt_with_details, to_proto_context};
use crate::cli::getting_started::status::node_state_label;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};

/// Subcommands of `portcullis cluster upgrade`.
#[derive(Debug, Clone, Subcommand)]
pub enum UpgradeCommand {
    /// Show the active cluster version, and the nodes that do not support the newest one yet.
    Status,
    /// Activate the newest cluster version (rules and formats). Every node must support it; this cannot be undone.
    Finish {
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

const FINISH_COMMAND: &str = "portcullis cluster upgrade finish";

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: UpgradeCommand) -> Result<Exit, Failure> {
    match command {
        UpgradeCommand::Status => show_status(cluster, output).await,
        UpgradeCommand::Finish { options } => finish(cluster, output, &options).await,
    }
}

/// The progress of a cluster version upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The newest version that the responding node supports is active.
    Finished,
    /// All members support the newest version, but it is not active yet.
    Ready,
    /// Some members do not support the newest version.
    Waiting,
}

impl Progress {
    fn from_status(status: &v1::GetStatusResponse, upgrade: &v1::UpgradeStatus) -> Self {
        match upgrade.behind.is_empty() {
            _ if status.cluster_version >= upgrade.newest_version => Self::Finished,
            true => Self::Ready,
            false => Self::Waiting,
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Finished => "finished",
            Self::Ready => "ready",
            Self::Waiting => "waiting",
        }
    }
}

/// Returns a hint for `cluster status` if the upgrade can be finished, otherwise an empty string.
pub(crate) fn upgrade_hint(status: &v1::GetStatusResponse) -> String {
    match &status.upgrade {
        // An older cluster upgrades itself.
        Some(upgrade)
            if status.cluster_version >= Version::OLDEST_SERVED.number()
                && Progress::from_status(status, upgrade) == Progress::Ready =>
        {
            format!(
                "to version {} can be finished: {FINISH_COMMAND}",
                upgrade.newest_version
            )
        }
        _ => String::new(),
    }
}

async fn show_status(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let status = cluster.status().await?;
    let upgrade = &status.upgrade.clone().unwrap_or_default();
    output.print_document(
        || {
            let mut json = to_json("UpgradeStatus", upgrade);
            json["cluster_version"] = json!(status.cluster_version);
            json["progress"] = json!(Progress::from_status(&status, upgrade).as_str());
            json
        },
        |layout| render_status(&status, upgrade, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_status(status: &v1::GetStatusResponse, upgrade: &v1::UpgradeStatus, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("NODE"),
        Column::key("ADDRESS"),
        Column::key("STATE"),
        Column::key("SUPPORTS").numeric(),
    ];
    let since = upgrade
        .active_since_ms
        .map(|since| format!("{}, by {}", layout.format_time(since), upgrade.finished_by));
    let facts = layout.key_values(&[
        ("cluster version", status.cluster_version.to_string()),
        ("active since", since.unwrap_or_default()),
        (
            "newest version",
            format!("{}, of portcullis {}", upgrade.newest_version, upgrade.needed_program),
        ),
    ]);
    let nodes = status.nodes.iter().map(|node| {
        vec![
            format!("node-{}", node.id),
            node.address.clone(),
            node_state_label(node).to_owned(),
            node.version.to_string(),
        ]
    });
    let nodes = layout.table(&COLUMNS, nodes.collect());
    let next_step = match Progress::from_status(status, upgrade) {
        Progress::Finished => "There is nothing to upgrade.\n".to_owned(),
        Progress::Ready => format!(
            "Every node supports version {}. To activate it: {FINISH_COMMAND}\n",
            upgrade.newest_version
        ),
        Progress::Waiting => {
            let outdated_members: Vec<_> = upgrade.behind.iter().map(|member| member.detail.as_str()).collect();
            layout.section("The upgrade cannot be finished yet", |layout| {
                let lines = outdated_members
                    .iter()
                    .map(|detail| layout.paragraph(&sanitize_text(detail)));
                lines.collect::<Vec<_>>().join("\n")
            })
        }
    };
    format!("{facts}\n\n{nodes}\n\n{}", next_step.trim_start())
}

async fn finish(cluster: &Cluster, output: &mut Output, options: &RequestOptions) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let request = v1::FinishUpgradeRequest {
        context: to_proto_context(&context),
    };
    let finished = cluster.call(&request).await?;
    let version = finished.cluster_version;
    // The responding node activates the newest version that it supports, which may be older than this binary's.
    if version < Version::NEWEST.number() {
        let problem = format!(
            "The upgrade to cluster version {} is not finished: the responding node supports versions up to {version} only",
            Version::NEWEST.number()
        );
        let hint = format!(
            "start portcullis {} on every node and retry; `portcullis cluster upgrade status` lists the nodes",
            Version::NEWEST.program()
        );
        if finished.applied.is_none_or(|applied| applied.entry.is_none()) {
            return Err(Failure::new(Exit::Precondition, problem).with_hint(hint));
        }
        print_stderr(format!("{problem}; {hint}."));
    }
    let message = format!("Cluster version {version} is active; nodes with older binaries can no longer take part");
    let changes = if version == Version::NEWEST.number() {
        RULE_CHANGES.map(str::to_owned).to_vec()
    } else {
        Vec::new()
    };
    let releases = finished.unpassed_releases.iter();
    let fields = json!({
        "cluster_version": version,
        "changes": changes,
        "newly_due": Vec::from_iter(finished.newly_due.iter().map(|lane| to_json("NewlyDueDevices", lane))),
        "unpassed_release_count": finished.unpassed_release_count,
        "unpassed_releases": Vec::from_iter(releases.map(|release| to_json("UnpassedRelease", release))),
    });
    print_receipt_with_details(output, finished.applied, &context, fields, &message, |layout| {
        layout.section("From now on", |layout| layout.bullets(&changes))
            + &render_newly_due(&finished.newly_due, layout)
            + &render_unpassed_releases(&finished, layout)
    })
}

fn render_newly_due(lanes: &[v1::NewlyDueDevices], layout: Layout) -> String {
    if lanes.is_empty() {
        return String::new();
    }
    let describe = |due: &v1::NewlyDueDevices| format!("lane-{}: {}", due.lane, due.devices.join(", "));
    layout.section(
        "Devices that are now due, although the policy did not require them",
        |layout| {
            let list = layout.bullets(&Vec::from_iter(lanes.iter().map(describe)));
            format!("{list}\nTo make one optional: {MAKE_OPTIONAL_COMMAND}")
        },
    )
}

fn render_unpassed_releases(finished: &v1::FinishUpgradeResponse, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 3] = [Column::key("CONTAINER"), Column::key("FAILED"), Column::key("NOT MADE")];
    let (count, listed) = (finished.unpassed_release_count, &finished.unpassed_releases);
    if count == 0 {
        return String::new();
    }
    let rows = listed.iter().map(|release| {
        let names =
            [&release.failed, &release.not_made].map(|names| or_dash((!names.is_empty()).then(|| names.join(", "))));
        Vec::from_iter([release.equipment_id.clone()].into_iter().chain(names))
    });
    let title = format!("Released containers in the port with a failed or missing check: {count}");
    layout.section(&title, |layout| {
        let advice = format!("They stay released. An officer can list all: {LIST_UNPASSED_COMMAND}");
        match listed.is_empty() {
            true => advice,
            false => format!("{}\n{advice}", layout.table(&COLUMNS, rows.collect())),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(cluster_version: u32, behind: &[u64]) -> v1::GetStatusResponse {
        let node = |id| v1::Node {
            id,
            address: format!("127.0.0.1:740{id}"),
            up: true,
            version: if behind.contains(&id) { 7 } else { 8 },
            ..Default::default()
        };
        let member = |node: &u64| v1::MemberBehind {
            node: *node,
            version: Some(7),
            detail: format!("node-{node} is old"),
        };
        v1::GetStatusResponse {
            cluster_version,
            nodes: vec![node(1), node(2)],
            upgrade: Some(v1::UpgradeStatus {
                newest_version: 8,
                needed_program: "0.8.0".to_owned(),
                behind: behind.iter().map(member).collect(),
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    fn render(status: &v1::GetStatusResponse) -> String {
        render_status(status, status.upgrade.as_ref().unwrap(), Layout::unbounded())
    }

    #[test]
    fn renders_the_devices_that_become_due_with_the_way_out() {
        assert_eq!(render_newly_due(&[], Layout::unbounded()), "");
        let lane = v1::NewlyDueDevices {
            lane: 3,
            devices: vec!["scale".to_owned(), "camera".to_owned()],
        };
        let text = render_newly_due(&[lane], Layout::unbounded());
        assert!(
            text.contains("lane-3: scale, camera") && text.contains(MAKE_OPTIONAL_COMMAND),
            "{text}"
        );
    }

    #[test]
    fn renders_the_total_of_unpassed_releases_with_or_without_their_list() {
        let mut finished = v1::FinishUpgradeResponse::default();
        assert_eq!(render_unpassed_releases(&finished, Layout::unbounded()), "");

        finished.unpassed_release_count = 31;
        let count_only = render_unpassed_releases(&finished, Layout::unbounded());
        assert!(
            count_only.contains("check: 31") && count_only.contains(LIST_UNPASSED_COMMAND),
            "{count_only}"
        );
        assert!(!count_only.contains("CONTAINER"), "{count_only}");

        finished.unpassed_releases.push(v1::UnpassedRelease {
            inspection: 7,
            equipment_id: "MSKU1234565".to_owned(),
            failed: vec!["mass".to_owned()],
            not_made: Vec::new(),
        });
        let listed = render_unpassed_releases(&finished, Layout::unbounded());
        let row = listed.lines().find(|line| line.contains("MSKU1234565")).unwrap();
        assert_eq!(Vec::from_iter(row.split_whitespace()), ["MSKU1234565", "mass", "-"]);
    }

    #[test]
    fn renders_waiting_ready_and_finished_upgrades() {
        let waiting = status(7, &[2]);
        let expected = "\
cluster version  7
newest version   8, of portcullis 0.8.0

NODE    ADDRESS         STATE  SUPPORTS
node-1  127.0.0.1:7401  up            8
node-2  127.0.0.1:7402  up            7

The upgrade cannot be finished yet
  node-2 is old
";
        assert_eq!(render(&waiting), expected);
        assert_eq!(upgrade_hint(&waiting), "");

        let all_upgraded = status(7, &[]);
        assert!(render(&all_upgraded).ends_with("To activate it: portcullis cluster upgrade finish\n"));
        assert_eq!(
            upgrade_hint(&all_upgraded),
            "to version 8 can be finished: portcullis cluster upgrade finish"
        );
        let finished = status(8, &[]);
        assert!(render(&finished).ends_with("nothing to upgrade.\n"));
        assert_eq!(upgrade_hint(&finished), "");
    }
}
