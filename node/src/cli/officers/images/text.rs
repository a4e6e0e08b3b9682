//! Renders text output for the reading room (the pool of image analysts and their queue): its status, and an analyst's
//! assigned images.

use portcullis_command::duration::format_duration;
use portcullis_proto::v1;

use crate::cli::officers::case_file::image_reviews::verdict_label;
use crate::layout::{Column, Layout};

pub(super) fn render_reading_room(room: &v1::GetReadingRoomResponse, layout: Layout) -> String {
    const ANALYST_COLUMNS: [Column<'_>; 4] = [
        Column::key("ANALYST"),
        Column::main("ON DUTY SINCE"),
        Column::main("TERMINALS"),
        Column::main("IMAGES").numeric(),
    ];
    const DISPUTE_COLUMNS: [Column<'_>; 3] = [
        Column::key("REVIEW").numeric(),
        Column::key("CONTAINER"),
        Column::main("VERDICTS").wrapping(),
    ];
    let disabled_notice = if room.enabled {
        ""
    } else {
        "sends no images to analysts; add an [image_review] section"
    };
    let age = |at: u64| format_duration(room.port_time_ms.saturating_sub(at) / 1000 * 1000);
    let mut parts = vec![layout.key_values(&[
        ("policy", disabled_notice.to_owned()),
        ("waiting", room.waiting.to_string()),
        ("disputed", room.disputed.to_string()),
        ("longest wait", room.oldest_at_ms.map(age).unwrap_or_default()),
        ("on duty", room.analysts.len().to_string()),
    ])];
    let analysts = room.analysts.iter().map(|item| {
        let terminals = if item.terminals.is_empty() {
            "all".to_owned()
        } else {
            item.terminals.join(", ")
        };
        vec![
            item.name.clone(),
            layout.format_time(item.since_ms),
            terminals,
            item.allocated.to_string(),
        ]
    });
    parts.extend((!room.analysts.is_empty()).then(|| layout.table(&ANALYST_COLUMNS, analysts.collect())));
    let disputes = room.disputes.iter().map(|item| {
        let verdicts = item
            .readings
            .iter()
            .map(|item| format!("{}: {}", item.by, verdict_label(item.verdict())));
        vec![
            item.review.to_string(),
            item.equipment_id.clone(),
            Vec::from_iter(verdicts).join(", "),
        ]
    });
    parts.extend((!room.disputes.is_empty()).then(|| layout.table(&DISPUTE_COLUMNS, disputes.collect())));
    Vec::from_iter(parts.iter().map(|part| part.trim_end())).join("\n\n")
}

pub(super) fn render_assigned_images(work: Option<&v1::ImageWork>, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("IMAGE"),
        Column::key("REVIEW").numeric(),
        Column::key("CONTAINER"),
        Column::main("DECLARED").wrapping(),
    ];
    let tasks = match work {
        None => return "`portcullis images next` shows your images.".to_owned(),
        Some(work) if !work.on_duty => {
            return "You are off duty. Go on duty with `portcullis images start`.".to_owned();
        }
        Some(work) if work.tasks.is_empty() => return "No image is waiting for you.".to_owned(),
        Some(work) => &work.tasks,
    };
    let rows = tasks.iter().zip(["current", "next"]).map(|(task, position)| {
        let case = task.inspection.clone().unwrap_or_default();
        let manifest = case.manifest.unwrap_or_default();
        let goods = manifest
            .goods
            .iter()
            .map(|item| format!("{} {}", item.commodity_code, item.description));
        let declared = match (manifest.goods.is_empty(), manifest.empty) {
            (false, _) => Vec::from_iter(goods).join("; "),
            (true, true) => "empty".to_owned(),
            (true, false) => "nothing yet".to_owned(),
        };
        vec![
            position.to_owned(),
            task.review.to_string(),
            case.equipment_id,
            declared,
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
