//! Parses dates in spreadsheet formats. The day/month order of a date such as `02/01/2020` is inferred from the rest of
//! its column, never guessed.

/// Order of day and month in dates that end with the year.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Day,
    Month,
}

/// An error inferring the date order of a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NotDays {
    /// No date in the column determines the order.
    Ambiguous { line: u64, found: String },
    /// The column has both day-first and month-first dates.
    Both { line: u64, found: String },
}

struct Turned {
    first: u32,
    second: u32,
    year: u32,
    mark: char,
}

/// Infers a column's date order from `(line number, text)` pairs. Defaults to day-first if no date depends on the
/// order.
pub(super) fn order<'t>(days: impl Iterator<Item = (u64, &'t str)>) -> Result<Order, NotDays> {
    let mut proven = None;
    let mut undecided = None;
    for (line, text) in days {
        let Some(turned) = turned(text) else { continue };
        let order = match (turned.first > 12, turned.second > 12) {
            // Dot-separated dates are always day-first.
            _ if turned.mark == '.' => continue,
            (true, false) => Order::Day,
            (false, true) => Order::Month,
            _ => {
                undecided.get_or_insert_with(|| (line, text.to_owned()));
                continue;
            }
        };
        if *proven.get_or_insert(order) != order {
            return Err(NotDays::Both {
                line,
                found: text.to_owned(),
            });
        }
    }
    match (proven, undecided) {
        (None, Some((line, found))) => Err(NotDays::Ambiguous { line, found }),
        (order, _) => Ok(order.unwrap_or(Order::Day)),
    }
}

/// Formats a date as `YYYY-MM-DD`, which sorts chronologically, and drops any time of day. Returns `None` if `text` is
/// not a date.
pub(super) fn day(text: &str, order: Order) -> Option<String> {
    let (year, month, day) = match turned(text) {
        Some(Turned {
            first,
            second,
            year,
            mark,
            ..
        }) => match (mark, order) {
            ('.', _) | (_, Order::Day) => (year, second, first),
            (_, Order::Month) => (year, first, second),
        },
        None => {
            let [year, month, day] = parts(text)?.0;
            (year.len() == 4).then_some(())?;
            (year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
        }
    };
    let proper = (1..=12).contains(&month) && (1..=31).contains(&day);
    proper.then(|| format!("{year:04}-{month:02}-{day:02}"))
}

fn turned(text: &str) -> Option<Turned> {
    let ([first, second, year], mark) = parts(text)?;
    (year.len() == 4 && first.len() <= 2).then_some(())?;
    Some(Turned {
        first: first.parse().ok()?,
        second: second.parse().ok()?,
        year: year.parse().ok()?,
        mark,
    })
}

/// Splits a date into its three numbers and their separator.
fn parts(text: &str) -> Option<([&str; 3], char)> {
    let date = text.split(['T', ' ']).next()?;
    let mark = date
        .chars()
        .find(|c| !c.is_ascii_digit())
        .filter(|c| matches!(c, '-' | '/' | '.'))?;
    let mut parts = date.split(mark);
    let found = [parts.next()?, parts.next()?, parts.next()?];
    let digits = |part: &&str| (1..=4).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    (parts.next().is_none() && found.iter().all(digits)).then_some((found, mark))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_with_their_year_first_need_no_order() {
        for (text, wanted) in [
            ("2020-01-31", Some("2020-01-31")),
            ("2020/1/3", Some("2020-01-03")),
            ("2020-01-31T10:00:00Z", Some("2020-01-31")),
            ("31.1.2020", Some("2020-01-31")),
            ("2020-13-01", None),
            ("20200131", None),
            ("43861", None),
            ("31/01/20", None),
            ("", None),
            ("Total", None),
        ] {
            assert_eq!(day(text, Order::Day).as_deref(), wanted, "{text}");
            assert_eq!(order([(2, text)].into_iter()), Ok(Order::Day), "{text}");
        }
    }

    #[test]
    fn one_day_of_a_column_decides_for_all() {
        let of = |days: &[&'static str]| order((2..).zip(days.iter().copied()));
        assert_eq!(of(&["02/01/2020", "31/01/2020"]), Ok(Order::Day));
        assert_eq!(of(&["02/01/2020", "1/31/2020"]), Ok(Order::Month));
        assert!(matches!(of(&["02/01/2020"]), Err(NotDays::Ambiguous { line: 2, .. })));
        assert!(matches!(
            of(&["31/01/2020", "1/31/2020"]),
            Err(NotDays::Both { line: 3, .. })
        ));
        assert_eq!(day("02/01/2020", Order::Month).as_deref(), Some("2020-02-01"));
    }
}
