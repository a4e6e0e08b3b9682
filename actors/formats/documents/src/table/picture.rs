//! The position of a picture or embedded file on a sheet.

/// The default row height, in English Metric Units.
pub(super) const ROW_EMU: u64 = 190_500;
/// Maximum height of a logo, in rows.
const LOGO_ROWS_MAX: u64 = 10;

/// A picture's vertical extent. Lines are 1-based, and `first_line` is 0 if the position is unknown.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Picture {
    pub(super) first_line: u64,
    /// The line of the bottom anchor, if there is one.
    pub(super) last_line: Option<u64>,
    /// The height in default-height rows, or 0 if not stated.
    pub(super) height_rows: u64,
}

impl Picture {
    /// Returns the first and last line that the picture covers.
    pub(crate) fn lines(self) -> (u64, u64) {
        (
            self.first_line,
            self.last_line
                .unwrap_or(self.first_line.saturating_add(self.height_rows))
                .max(self.first_line),
        )
    }

    /// Returns whether the picture is small enough to be a logo and is positioned above `line`.
    pub(crate) fn is_logo_above(self, line: u64) -> bool {
        let (first, last) = self.lines();
        (1..line).contains(&first)
            && self.last_line.is_none_or(|last| last <= line)
            && self.height_rows.max(last - first) <= LOGO_ROWS_MAX
    }
}
