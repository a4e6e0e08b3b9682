//! Where a picture or an embedded file lies on a sheet.

/// The usual height of a row, in English Metric Units.
pub(super) const ROW_EMU: u64 = 190_500;
/// The most rows that a logo is high.
const LOGO_ROWS_MAX: u64 = 10;

/// Lines count from 1. The first one is 0 if the place is unknown.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Picture {
    pub(super) first: u64,
    /// The line in which it ends, if it is anchored there.
    pub(super) last: Option<u64>,
    /// Its height in usual rows, if that is stated.
    pub(super) rows: u64,
}

impl Picture {
    /// Its first and last line.
    pub(crate) fn lines(self) -> (u64, u64) {
        (
            self.first,
            self.last
                .unwrap_or(self.first.saturating_add(self.rows))
                .max(self.first),
        )
    }

    /// Whether it is small and stands above this line.
    pub(crate) fn is_logo_above(self, line: u64) -> bool {
        let (first, last) = self.lines();
        (1..line).contains(&first)
            && self.last.is_none_or(|last| last <= line)
            && self.rows.max(last - first) <= LOGO_ROWS_MAX
    }
}
