//! Splits delimited text into cells, with the quoting of RFC 4180.

/// A position in delimited text.
pub(super) struct Splitter<'t> {
    pub(super) rest: &'t str,
    pub(super) separator: char,
    /// Whether a quote opens a cell even after spaces. Devices pad their cells, but in a typed list it is a ditto mark.
    pub(super) skips_padding: bool,
}

impl Splitter<'_> {
    /// Consumes one row with its line break, and passes each cell to `emit`. Returns whether all quotes were closed.
    pub(super) fn read_row(&mut self, mut emit: impl FnMut(&str)) -> bool {
        let (mut cell, mut is_closed) = (String::new(), true);
        loop {
            if self.skips_padding {
                self.rest = self
                    .rest
                    .trim_start_matches(|c: char| c.is_whitespace() && c != self.separator);
            }
            while let Some(inside) = self.rest.strip_prefix('"') {
                let parts = inside.split_once('"');
                let (quoted, rest) = parts.unwrap_or((inside, ""));
                cell.push_str(quoted);
                cell.extend(rest.starts_with('"').then_some('"'));
                (self.rest, is_closed) = (rest, parts.is_some());
            }
            let end = self.rest.find([self.separator, '\r', '\n']).unwrap_or(self.rest.len());
            let (unquoted, rest) = self.rest.split_at(end);
            cell.push_str(unquoted);
            emit(text_of_formula(&cell).unwrap_or(&cell));
            cell.clear();
            self.rest = rest.strip_prefix("\r\n").or(rest.get(1..)).unwrap_or_default();
            if !rest.starts_with(self.separator) {
                return is_closed;
            }
        }
    }
}

/// Unwraps `="0012345"`, which exports write to stop a spreadsheet from dropping the zeros.
fn text_of_formula(cell: &str) -> Option<&str> {
    let text = cell.strip_prefix("=\"")?.strip_suffix('"')?;
    (!text.contains('"')).then_some(text)
}
