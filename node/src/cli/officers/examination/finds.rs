//! Parses the finds of `inspection examine`. Each `--found` starts a new find, which the following options describe.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::examination::Subcategory;
use portcullis_proto::v1;
use portcullis_wire::examination::encode_subcategory;
use portcullis_wire::vocabulary::{encode_custom_family, encode_family};

use crate::failure::Failure;

/// Name, value name and help of each option.
const OPTIONS: [(&str, &str, &str); 7] = [
    (
        "found",
        "FAMILY",
        "A find: narcotics, explosives, nuclear, weapons, people, undeclared, tobacco, counterfeits, undervaluation or custom:NAME. Repeatable",
    ),
    ("goods", "TEXT", "The goods that were found; required for each find"),
    ("quantity", "NUMBER", "Quantity, such as 12.5; requires --unit"),
    ("unit", "UNIT", "Unit of the quantity, such as kg or pieces"),
    ("value", "AMOUNT", "Estimated value; requires --currency"),
    ("currency", "CODE", "Currency of the value (ISO 4217), such as EUR"),
    ("hiding-place", "TEXT", "Where the goods were hidden"),
];

/// The options that describe finds, in command-line order. Each is an index into [`OPTIONS`] and a value.
#[derive(Debug, Clone)]
pub(super) struct FindArgs(Vec<(usize, String)>);

impl Args for FindArgs {
    fn augment_args(command: Command) -> Command {
        command.args(OPTIONS.map(|(name, value, help)| {
            let option = Arg::new(name).long(name).value_name(value).help(help);
            option.action(ArgAction::Append).conflicts_with("nothing_found")
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FindArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut occurrences = Vec::new();
        for (option, (name, ..)) in OPTIONS.into_iter().enumerate() {
            let positions = matches.indices_of(name).into_iter().flatten();
            let values = matches.get_many::<String>(name).into_iter().flatten();
            occurrences.extend(
                positions
                    .zip(values)
                    .map(|(position, value)| (position, (option, value.clone()))),
            );
        }
        occurrences.sort();
        Ok(Self(
            occurrences.into_iter().map(|(_, occurrence)| occurrence).collect(),
        ))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl FindArgs {
    /// Groups the options into finds. Options before the first `--found` belong to the first find.
    pub(super) fn parse_finds(&self) -> Result<Vec<v1::ExaminationFind>, Failure> {
        let mut groups: Vec<[Option<&str>; 7]> = Vec::new();
        for (option, value) in &self.0 {
            // Option 0 is `--found`. It starts a new find if the current find already has one.
            if groups.last().is_none_or(|last| *option == 0 && last[0].is_some()) {
                groups.push([None; 7]);
            }
            let last = groups.len() - 1;
            if groups[last][*option].replace(value).is_some() {
                let name = format!("--{}", OPTIONS[*option].0);
                return Err(Failure::usage(&name, format!("{name} is given twice for one find"))
                    .with_hint("start each find with its own --found FAMILY"));
            }
        }
        groups.into_iter().map(parse_find).collect()
    }
}

fn parse_find(
    [found, goods, quantity, unit, value, currency, hiding_place]: [Option<&str>; 7],
) -> Result<v1::ExaminationFind, Failure> {
    let found = found.unwrap_or_default();
    let mut subcategories = Subcategory::ALL.into_iter();
    let subcategory = subcategories.find(|subcategory| subcategory.as_str().eq_ignore_ascii_case(found));
    let mut families = ThreatFamily::ALL.into_iter();
    let family = families
        .find(|family| family.as_str().eq_ignore_ascii_case(found))
        .or(subcategory.map(|_| ThreatFamily::Undeclared))
        .or_else(|| Some(ThreatFamily::from_name(found.strip_prefix("custom:")?.parse().ok()?)))
        .ok_or_else(|| {
            let known = ThreatFamily::ALL.map(ThreatFamily::as_str).join(", ");
            let subcategories = Subcategory::ALL.map(Subcategory::as_str).join(", ");
            Failure::usage("--found", format!("{found:?} is not a threat family")).with_hint(format!(
                "use one of: {known}, {subcategories}; or custom:NAME for a family of the policy"
            ))
        })?;
    let missing_option = |option: &str| {
        Failure::usage(option, format!("the find of {found} lacks {option}"))
            .with_hint(format!("add it after --found {found}"))
    };
    let (quantity_thousandths, unit) = match (quantity, unit) {
        (Some(quantity), Some(unit)) => (Some(parse_fixed_point("--quantity", quantity, 3)?.unsigned_abs()), unit),
        (None, None) => (None, ""),
        (Some(_), None) => return Err(missing_option("--unit")),
        (None, Some(_)) => return Err(missing_option("--quantity")),
    };
    let value = match (value, currency) {
        (Some(value), Some(currency)) => Some(parse_amount("--value", value, currency)?),
        (None, None) => None,
        (Some(_), None) => return Err(missing_option("--currency")),
        (None, Some(_)) => return Err(missing_option("--value")),
    };
    Ok(v1::ExaminationFind {
        family: encode_family(family).into(),
        custom_family: encode_custom_family(family),
        goods: goods.ok_or_else(|| missing_option("--goods"))?.to_owned(),
        quantity_thousandths,
        unit: unit.to_owned(),
        value,
        hiding_place: hiding_place.unwrap_or_default().to_owned(),
        subcategory: encode_subcategory(subcategory).into(),
    })
}

pub(super) fn parse_amount(option: &str, value: &str, currency: &str) -> Result<v1::Amount, Failure> {
    Ok(v1::Amount {
        hundredths: parse_fixed_point(option, value, 2)?,
        currency: currency.to_ascii_uppercase(),
    })
}

/// Parses a non-negative decimal as a fixed-point integer with `places` decimal places. Commas are rejected, because
/// they could be decimal or thousands separators.
fn parse_fixed_point(option: &str, text: &str, places: usize) -> Result<i64, Failure> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{whole}{fraction:0<places$}");
    let is_valid = !whole.is_empty() && fraction.len() <= places && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| is_valid).ok_or_else(|| {
        let message = format!("{text:?} is not a number of at most 15 digits and {places} decimal places");
        Failure::usage(option, message).with_hint("use a decimal point and no thousands separator, such as 1250.5")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finds(line: &str) -> Result<Vec<v1::ExaminationFind>, Failure> {
        let command =
            FindArgs::augment_args(Command::new("examine").arg(Arg::new("nothing_found").long("nothing-found")));
        let matches = command
            .no_binary_name(true)
            .try_get_matches_from(line.split(' '))
            .unwrap();
        FindArgs::from_arg_matches(&matches).unwrap().parse_finds()
    }

    #[test]
    fn options_belong_to_the_find_that_they_follow() {
        let line = "--goods pistols --found weapons --found Narcotics --goods cocaine --unit kg --quantity 12.5 --value 90.05 --currency eur";
        let [weapons, drugs] = finds(line).unwrap().try_into().unwrap();
        assert_eq!(
            (&*weapons.goods, weapons.quantity_thousandths, weapons.value),
            ("pistols", None, None)
        );
        assert_eq!(
            (drugs.family(), drugs.quantity_thousandths),
            (v1::ThreatFamily::Narcotics, Some(12_500))
        );
        let value = drugs.value.unwrap();
        assert_eq!((value.hundredths, &*value.currency), (9_005, "EUR"));
    }

    #[test]
    fn invalid_find_error_names_the_option() {
        for (extra_args, option) in [
            ("--goods b", "--goods"),
            ("--found people", "--goods"),
            ("--found drugs --goods b", "--found"),
            ("--quantity 1", "--unit"),
            ("--currency EUR", "--value"),
            ("--unit kg --quantity 1,250", "--quantity"),
            ("--unit kg --quantity=-1", "--quantity"),
            ("--unit kg --quantity 99999999999999999", "--quantity"),
            ("--currency EUR --value 1.250", "--value"),
        ] {
            let failure = finds(&format!("--found weapons --goods a {extra_args}")).unwrap_err();
            assert_eq!(failure.field.as_deref(), Some(option), "{extra_args}");
        }
    }

    #[test]
    fn tobacco_is_a_kind_of_undeclared_goods() {
        let find = finds("--found Tobacco --goods cigarettes").unwrap().remove(0);
        assert_eq!(
            (find.family(), find.subcategory()),
            (v1::ThreatFamily::Undeclared, v1::FindSubcategory::Tobacco)
        );
    }
}
