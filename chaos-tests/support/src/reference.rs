//! Checks that the generated pages in `docs/reference/` match the code, or rewrites them if `UPDATE_REFERENCE` is set.

use std::ops::Range;
use std::path::{Path, PathBuf};

const UPDATE_COMMAND: &str = "UPDATE_REFERENCE=1 cargo test --workspace reference";
const BLOCK_START: &str = "<!-- generated: ";
const BLOCK_END: &str = "<!-- end -->";
/// Placeholder for a manually maintained table cell that has no text yet.
const UNWRITTEN: &str = "UNWRITTEN";

/// A reference page. The code fills each block between `<!-- generated: NAME -->` and `<!-- end -->`.
///
/// The methods act as assertions: they panic if the page lacks the expected structure.
#[derive(Debug)]
pub struct ReferencePage {
    path: PathBuf,
    on_disk: String,
    expected: String,
    filled_blocks: usize,
}

impl ReferencePage {
    /// Reads a file of `docs/reference/`.
    pub fn open(file: &str) -> Self {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../docs/reference")
            .join(file);
        let on_disk = std::fs::read_to_string(&path).unwrap_or_default();
        Self {
            path,
            expected: on_disk.clone(),
            on_disk,
            filled_blocks: 0,
        }
    }

    /// Replaces the entire text of a page that has no generated blocks.
    pub fn replace(&mut self, text: String) {
        self.expected = text;
    }

    /// Fills a block with Markdown.
    pub fn fill(&mut self, block: &str, text: &str) {
        let range = self.block_range(block);
        self.expected.replace_range(range, &format!("\n\n{}\n\n", text.trim()));
        self.filled_blocks += 1;
    }

    /// Replaces the rows of the table in `block`. Rows are keyed by their first cell.
    ///
    /// Table columns not listed in `columns` are maintained manually. Their cells are preserved, and must be filled in
    /// for every row.
    pub fn table<const N: usize>(
        &mut self,
        block: &str,
        columns: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) {
        let lines = Vec::from_iter(self.expected[self.block_range(block)].trim().lines());
        let old_table: Vec<Vec<&str>> = lines
            .iter()
            .map(|line| line.split('|').map(str::trim).skip(1).collect())
            .collect();
        let has_columns = old_table.len() >= 2 && columns.iter().all(|column| old_table[0].contains(column));
        assert!(
            has_columns,
            "{}: {block} needs a table with {columns:?}",
            self.path.display()
        );
        let mut text = lines[..2].join("\n");
        for row in rows {
            let old_row = old_table.iter().find(|cells| cells.first() == Some(&row[0].as_str()));
            text.push_str("\n|");
            for (index, title) in old_table[0].iter().enumerate().filter(|(_, title)| !title.is_empty()) {
                let cell = match columns.iter().position(|column| column == title) {
                    Some(column) => row[column].as_str(),
                    None => old_row.and_then(|cells| cells.get(index).copied()).unwrap_or(UNWRITTEN),
                };
                text.push_str(&format!(" {cell} |"));
            }
        }
        self.fill(block, &text);
    }

    /// Fails unless the file is up to date and complete.
    pub fn check(self) {
        let path = self.path.display();
        assert_eq!(
            self.expected.matches(BLOCK_START).count(),
            self.filled_blocks,
            "{path} has a generated block that was not filled"
        );
        if self.on_disk != self.expected {
            assert!(
                std::env::var_os("UPDATE_REFERENCE").is_some(),
                "{path} is out of date: run {UPDATE_COMMAND}"
            );
            std::fs::write(&self.path, &self.expected).expect("the page is writable");
        }
        assert!(
            !self.expected.contains(UNWRITTEN),
            "{path} has a new row: fill in the cells marked {UNWRITTEN}"
        );
    }

    fn block_range(&self, block: &str) -> Range<usize> {
        let marker = format!("{BLOCK_START}{block} -->");
        let start = self.expected.find(&marker).map(|at| at + marker.len());
        let range = start.and_then(|start| Some(start..start + self.expected[start..].find(BLOCK_END)?));
        range.unwrap_or_else(|| panic!("{} needs a section with {marker} and {BLOCK_END}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_updates_generated_cells_and_preserves_manual_ones() {
        let page_with = |rows: &str| {
            format!("Text\n{BLOCK_START}t -->\n\n| Key | Note | Type |\n|---|---|---|\n{rows}\n\n{BLOCK_END}\n")
        };
        let mut page = ReferencePage::open("none");
        page.replace(page_with("| gone | old | int |\n| a | kept | int |"));
        let rows = [["a", "text"], ["new", "bool"]].map(|row| row.map(str::to_owned));
        page.table("t", ["Key", "Type"], rows);
        assert_eq!(
            page.expected,
            page_with("| a | kept | text |\n| new | UNWRITTEN | bool |")
        );
    }
}
