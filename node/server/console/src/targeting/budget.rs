//! The day's scan budget.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::formatting::{format_number, format_one_decimal};
use crate::input_format::ppm_as_percent;
use crate::language::say;

/// Renders nothing unless the policy sets a budget.
pub(super) fn panel(status: &pb::GetSelectionStatusResponse) -> Markup {
    html! {
        @if status.budget_ppm > 0 { section.panel #budget { h2 { (say!("budget-title")) } (usage(status)) } }
    }
}

fn usage(status: &pb::GetSelectionStatusResponse) -> Markup {
    let days = [status.today.unwrap_or_default(), status.yesterday.unwrap_or_default()];
    // Containers selected at random or by risk use up the budget. Mandatory scans come on top of it.
    let (today, used) = (&days[0], days[0].random + days[0].risk);
    let row = |label: String, value: fn(&pb::BudgetDay) -> String| {
        html! { tr { th scope="row" { (label) } @for day in &days { td.r { (value(day)) } } } }
    };
    let random_ppm = status.random_scan_ppm + status.random_examination_ppm;
    html! {
        label {
            span { (say!("budget-used", used = used, budget = format_one_decimal(today.budget))) }
            meter value=(used) max=(format!("{:.1}", today.budget.max(1.0))) {}
        }
        @if today.exceeded { p.soon { (say!("budget-exceeded")) } }
        table {
            thead { tr { td {} th.r { (say!("budget-today")) } th.r { (say!("budget-yesterday")) } } }
            tbody {
                (row(say!("budget-containers"), |day| format_number(day.containers)))
                (row(say!("budget-allowed"), |day| format_one_decimal(day.budget)))
                (row(say!("budget-risk"), |day| format_number(day.risk.saturating_sub(day.tied))))
                (row(say!("budget-tied"), |day| format_number(day.tied)))
                (row(say!("budget-random"), |day| format_number(day.random)))
                (row(say!("budget-mandatory"), |day| format_number(day.mandatory)))
            }
        }
        p.s.m {
            (say!("budget-means", policy = &status.policy_name, share = ppm_as_percent(status.budget_ppm),
                random = ppm_as_percent(random_ppm)))
        }
    }
}
