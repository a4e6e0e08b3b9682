//! A ring buffer of the most recent log lines, for remote support.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

const LINES: usize = 2_000;
const LENGTH: usize = 1_000;

const PERSON: &str = "person/";

static KEPT: Mutex<VecDeque<String>> = Mutex::new(VecDeque::new());

/// Appends a line, evicting the oldest if the buffer is full.
pub(super) fn keep(line: &str) {
    let mut kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner);
    if kept.len() >= LINES {
        kept.pop_front();
    }
    kept.push_back(line.trim_end().chars().take(LENGTH).collect());
}

/// Returns the buffered lines, oldest first, with people's names redacted.
pub fn lines() -> Vec<String> {
    let kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner).clone();
    kept.iter().map(|line| without_people(line)).collect()
}

/// Replaces each person's name in `text` with `person/...`.
pub fn without_people(text: &str) -> String {
    let mut parts = text.split(PERSON);
    let mut told = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let name = part.find(|c: char| c.is_whitespace() || "\"',;)]}".contains(c));
        told += PERSON;
        told += "...";
        told += &part[name.unwrap_or(part.len())..];
    }
    told
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_are_not_named() {
        let line = "refused name=person/ana.maria@port.example method=\"X\" by person/zoë, node/3";
        let told = "refused name=person/... method=\"X\" by person/..., node/3";
        assert_eq!(without_people(line), told);
        assert_eq!(without_people("nobody"), "nobody");
    }

    #[test]
    fn the_last_lines_are_kept() {
        for number in 0..LINES + 5 {
            keep(&format!("line {number}\n"));
        }
        let lines = lines();
        assert_eq!((lines.len(), lines[0].as_str()), (LINES, "line 5"));
    }
}
