//! Parses an image verdict and its marks from the command line.

use clap::{Args, ValueEnum};
use portcullis_proto::v1;

use crate::cli::common::request::RequestOptions;

#[derive(Debug, Clone, Args)]
pub(super) struct ReportArgs {
    /// The review's number, as `images next` or `images status` shows it.
    pub(super) review: u64,
    /// The verdict.
    #[arg(value_enum, ignore_case = true)]
    verdict: Verdict,
    /// A suspicious region, in percent of the image from its top left. Prefix with `above:` for the view from above.
    /// Repeatable.
    #[arg(long, value_name = "LEFT,TOP,RIGHT,BOTTOM[:COMMENT]", value_parser = parse_mark)]
    mark: Vec<v1::ReadingMark>,
    /// A remark for officers. Remarks and mark comments are saved in the personal data store.
    #[arg(long, value_name = "TEXT")]
    remark: Option<String>,
    #[command(flatten)]
    pub(super) options: RequestOptions,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Verdict {
    /// The image shows nothing suspicious.
    Clear = v1::ImageVerdict::Clear as isize,
    /// The marked regions need further inspection.
    Suspicious = v1::ImageVerdict::Suspicious as isize,
    /// The image does not show the load well enough.
    Unreadable = v1::ImageVerdict::Unreadable as isize,
}

impl ReportArgs {
    pub(super) fn into_report(self) -> v1::ImageReport {
        v1::ImageReport {
            verdict: self.verdict as i32,
            marks: self.mark,
            remark: self.remark.unwrap_or_default(),
            viewing_ms: 0,
        }
    }
}

fn parse_mark(text: &str) -> Result<v1::ReadingMark, &'static str> {
    let (view, text) = match text.strip_prefix("above:") {
        Some(rest) => (v1::Modality::RadiographyAbove, rest),
        None => (v1::Modality::Radiography, text),
    };
    let (edges, comment) = text.split_once(':').unwrap_or((text, ""));
    let parse_edge = |text: &str| {
        let percent: f64 = text.trim().trim_end_matches('%').parse().ok()?;
        (0.0..=100.0)
            .contains(&percent)
            .then(|| (percent * 100.0).round() as u32)
    };
    match edges.split(',').map(parse_edge).collect::<Option<Vec<_>>>().as_deref() {
        Some(&[left, top, right, bottom]) if left < right && top < bottom => Ok(v1::ReadingMark {
            mark: Some(v1::ImageMark {
                view: view.into(),
                left,
                top,
                right,
                bottom,
            }),
            comment: comment.to_owned(),
        }),
        _ => Err("expected four percentages with LEFT < RIGHT and TOP < BOTTOM, such as 4,55,9.5,90"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_four_percentages_and_a_comment() {
        let parsed = parse_mark("above:4, 55%,9.5,100:at 12:00, left").unwrap();
        let region = parsed.mark.unwrap();
        assert_eq!(
            [region.left, region.top, region.right, region.bottom],
            [400, 5500, 950, 10_000]
        );
        assert_eq!(
            (region.view(), parsed.comment.as_str()),
            (v1::Modality::RadiographyAbove, "at 12:00, left")
        );
        for bad in [
            "",
            "1,2,3",
            "4,55,9,5,90",
            "9,1,4,2",
            "0,0,101,5",
            "NaN,0,1,1",
            "-1,0,1,1",
        ] {
            assert!(parse_mark(bad).is_err(), "{bad}");
        }
    }
}
