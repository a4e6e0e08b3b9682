//! Renders a drill report as JUnit XML for CI servers.

use std::fmt::Write as _;

use super::report::Report;

impl Report {
    /// Renders the report with one test case per check.
    pub(super) fn to_junit_xml(&self) -> String {
        let failures = self.checks.iter().filter(|check| !check.passed).count();
        let skipped = usize::from(!matches!(self.verdict.as_str(), "passed" | "failed"));
        let mut xml = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"{}\" tests=\"{}\" failures=\"{failures}\" skipped=\"{skipped}\" time=\"{:.1}\">\n",
            escape(&self.drill),
            self.checks.len() + skipped,
            self.seconds
        );
        let mut write_case = |name: &str, body: String| {
            let _ = writeln!(
                xml,
                "  <testcase classname=\"{}\" name=\"{}\">{body}</testcase>",
                escape(&self.drill),
                escape(name)
            );
        };
        for check in &self.checks {
            let body = match check.passed {
                true => String::new(),
                false => format!("<failure message=\"{}\"/>", escape(&check.found)),
            };
            write_case(&check.what, body);
        }
        if skipped > 0 {
            write_case(
                &self.verdict,
                format!("<skipped message=\"{}\"/>", escape(&self.reason)),
            );
        }
        xml.push_str("</testsuite>\n");
        xml
    }
}

/// Escapes text for XML. Control characters are replaced with spaces, because XML forbids most of them.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for char in text.chars() {
        match char {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            char if char.is_control() => escaped.push(' '),
            char => escaped.push(char),
        }
    }
    escaped
}
