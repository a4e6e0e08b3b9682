//! The ways in which carriers write and send the same facts. None of them may hide a threat or stop ordinary cargo.

use portcullis_scans::noise::SeededRng;

use crate::mishap::{FileFault, Mishap, Source, TruckFault};
use crate::story::{CLEAR_GAP_S, Cargo, Feature, SUSPECT, Story, pick};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Language {
    English,
    French,
    Spanish,
    Portuguese,
    German,
    Arabic,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Format {
    List(Language),
    Cuscar,
    Ifcsum,
    Asycuda,
}

/// A habit of all senders in a story.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Habit {
    /// The number chooses the phrases around the goods.
    StockPhrases(usize),
    /// The number chooses the code's label and spelling.
    CodeInText(usize),
    LongDescription,
    /// Lines end between words.
    WrappedLines,
    /// Lines have a fixed width, and may end inside a word or code.
    CutLines,
    CodePage,
    /// A decimal comma, or Arabic digits.
    LocalNumbers,
    TotalRow,
    /// A bill has two containers, and states only their total mass.
    SharedMass,
    /// A bill has four containers, and each of their rows states the total.
    RepeatedMass,
    /// Two further files each have a house bill without containers. Only one shows the threat.
    HouseBills,
    /// The master bill says that house bills will follow: by its type, or by describing its goods as groupage.
    MarkedMaster,
    MasterLast,
    HouseBillsSwapped,
    /// The second file of house bills arrives after the truck.
    HouseBillLate,
    SentTwice,
}

/// One of the documents about a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Paper {
    Master,
    /// Has the party or goods that make the cargo a threat.
    House,
    OtherHouse,
    /// Reports a [change](super::changes::Change).
    Change,
    /// Replaces a report of a change that was refused.
    Correction,
}

impl Story {
    pub(crate) fn draw_with_paperwork(seed: u64) -> Self {
        let mut story = Self::draw(seed).with_paperwork(seed);
        let can_show_groupage = story.has_habit(Habit::HouseBills) && story.format != Some(Format::Asycuda);
        if can_show_groupage && SeededRng::new(seed, 5).chance(0.5) {
            story.habits.insert(Habit::MarkedMaster);
        }
        story
    }

    /// Varies the documents, and replaces the threat with one that depends on them.
    pub(crate) fn with_paperwork(self, seed: u64) -> Self {
        use {Cargo::*, Format::*, Habit::*, Language::*};
        let (mut story, rng) = (self, &mut SeededRng::new(seed, 1));
        let list = List(pick(rng, &[English, French, Spanish, Portuguese, German, Arabic]));
        let format = pick(rng, &[list, list, Cuscar, Ifcsum, Asycuda]);
        let (is_list, has_houses) = (format == list, rng.chance(0.4));
        let mass = if is_list {
            pick(rng, &[SharedMass, RepeatedMass])
        } else {
            SharedMass
        };
        let habits = [
            (StockPhrases((rng.unit() * 42.0) as usize), true),
            (CodeInText(pick(rng, &[0, 1, 2, 3])), true),
            (LongDescription, rng.chance(0.5)),
            (pick(rng, &[WrappedLines, CutLines]), true),
            (CodePage, is_list),
            (LocalNumbers, is_list),
            (TotalRow, is_list),
            (mass, true),
            (MarkedMaster, has_houses && format == Asycuda),
            (MasterLast, has_houses),
            (HouseBillsSwapped, has_houses),
            (HouseBillLate, has_houses),
            (SentTwice, rng.chance(0.5)),
        ];
        let drawn = habits
            .into_iter()
            .filter_map(|(habit, is_possible)| (is_possible && rng.chance(0.5)).then_some(habit));
        story.habits = drawn.chain(has_houses.then_some(HouseBills)).collect();
        story.format = Some(format);
        story.mishaps.retain(|(_, mishap)| match mishap {
            // Only the plain list has these.
            Mishap::Field(Source::Manifest, ..) | Mishap::Truck(TruckFault::TwoContainers) => false,
            Mishap::File(Source::Manifest, FileFault::Cut | FileFault::ZeroFilled) => !is_list,
            _ => true,
        });
        // Only undisturbed traffic shows whether the documents stop ordinary cargo.
        if rng.chance(0.7) {
            story.mishaps.clear();
            story.trucks.retain(|truck| (SUSPECT - 1..=SUSPECT).contains(&truck.id));
            story.trucks[0].arrives_s = story.trucks[1].arrives_s - CLEAR_GAP_S;
            // Unlike a log, these files carry no alarm of the portal itself, which would take an officer.
            if story.has(Feature::PortalFiles) {
                story.trucks[0].cargo = Tiles;
            }
        }
        for suspect in story.trucks.iter_mut().filter(|truck| truck.id == SUSPECT) {
            suspect.cargo = pick(
                rng,
                &[
                    TargetedCode,
                    TargetedWord,
                    ListedParty,
                    HeldBill,
                    ExcessMass,
                    MassBeyondBill,
                ],
            );
        }
        story
    }

    pub(crate) fn has_habit(&self, habit: Habit) -> bool {
        self.habits.contains(&habit)
    }

    pub(crate) fn containers_per_bill(&self) -> usize {
        1 + usize::from(self.has_habit(Habit::SharedMass)) + 3 * usize::from(self.has_habit(Habit::RepeatedMass))
    }

    /// Returns the truck that shares the suspect's bill, so that only the sum of their masses shows the excess. The
    /// further containers of other bills stay in the yard.
    pub(crate) fn bill_partner(&self) -> Option<usize> {
        let partner = self
            .trucks
            .iter()
            .find(|truck| truck.id == SUSPECT - 1 && truck.cargo == Cargo::Coffee)?;
        (self.has_habit(Habit::SharedMass) && self.suspect()?.cargo == Cargo::ExcessMass).then_some(partner.id)
    }

    /// Returns a container's documents, each with its delay after the start.
    pub(crate) fn papers(&self, late_ms: u64) -> Vec<(Paper, u64)> {
        if !self.has_habit(Habit::HouseBills) {
            return vec![(Paper::Master, 0)];
        }
        let master_ms = if self.has_habit(Habit::MasterLast) { 15_000 } else { 0 };
        let last_ms = if self.has_habit(Habit::HouseBillLate) {
            late_ms
        } else {
            10_000
        };
        let mut houses = [Paper::OtherHouse, Paper::House];
        houses.rotate_left(usize::from(self.has_habit(Habit::HouseBillsSwapped)));
        vec![(Paper::Master, master_ms), (houses[0], 5_000), (houses[1], last_ms)]
    }
}
