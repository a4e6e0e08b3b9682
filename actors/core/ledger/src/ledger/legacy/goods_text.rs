//! Before cluster version 7, every word of a goods description counts, and its codes do not.

use portcullis_domain::air::{CarbonDioxideResult, NamedSources};
use portcullis_domain::comparison::TextReading;
use portcullis_domain::finding::Finding;
use portcullis_domain::gas::GasReading;
use portcullis_domain::goods_text::intake;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Manifest, TEXT_MAX};
use portcullis_domain::targeting::{Condition, Evaluation};
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

/// Any of these words, anywhere in a description, explained carbon dioxide.
const EMITTING_WORDS: &str = "fresh fruit vegetable produce banana plantain apple pear grape citrus orange lemon lime mandarin \
    mango avocado pineapple melon kiwi berries blueberries cherries potato tomato onion garlic ginger carrot flower seed grain wheat \
    maize corn rice barley malt bean soybean lentil pea peanut cashew almond coffee cocoa tobacco hay alfalfa fishmeal cheese meat \
    yeast beer wine timber lumber log wood plywood firewood charcoal coal peat livestock";
/// The words in each remark that holds the end of a long description. Remarks overlap by half, so that no name is split.
const REMARK_WORDS: usize = 24;

impl Ledger {
    /// Cuts long descriptions, and keeps their ends as remarks for the watch lists.
    pub(in crate::ledger) fn legacy_read_goods_text(
        &self,
        manifest: &mut PackedManifest,
        findings: &mut Vec<Finding>,
        salt: impl FnMut() -> [u8; 16],
    ) -> Option<()> {
        self.before(Rule::GoodsTextIsRead)?;
        let remarks = manifest.goods.iter().flat_map(|item| {
            let cut = item.description.char_indices().nth(TEXT_MAX);
            let start = cut.map(|(at, _)| {
                item.description[..at]
                    .rmatch_indices(' ')
                    .nth(3)
                    .map_or(0, |(at, _)| at)
            });
            let words = Vec::from_iter(
                start
                    .into_iter()
                    .flat_map(|at| item.description[at..].split_ascii_whitespace()),
            );
            (0..words.len())
                .step_by(REMARK_WORDS / 2)
                .map(move |at| words[at..words.len().min(at + REMARK_WORDS)].join(" "))
        });
        let remarks = remarks.collect();
        intake::add_remarks(manifest, remarks, findings, salt);
        intake::cut_long_descriptions(manifest, findings);
        Some(())
    }

    pub(in crate::ledger) fn legacy_evaluation(&self, condition: &Condition, case: &Inspection) -> Option<Evaluation> {
        self.before(Rule::GoodsTextIsRead)
            .map(|()| condition.evaluate_literally(case))
    }

    pub(in crate::ledger) fn legacy_text_reading(&self) -> Option<TextReading> {
        let literal = self.before(Rule::GoodsTextIsRead).map(|()| TextReading::Literal);
        literal.or(self.before(Rule::QualifiersHaveSides).map(|()| TextReading::ParsedV7))
    }

    pub(in crate::ledger) fn legacy_carbon_dioxide(
        &self,
        gases: &[GasReading],
        manifest: &Manifest,
    ) -> Option<CarbonDioxideResult> {
        self.before(Rule::GoodsTextIsRead)?;
        Some(CarbonDioxideResult::assess_with(gases, manifest, |description| {
            let text = description.to_lowercase();
            let is_listed = |word: &&str| {
                EMITTING_WORDS
                    .split(' ')
                    .any(|keyword| matches!(word.strip_prefix(keyword), Some("" | "s" | "es")))
            };
            NamedSources {
                dry_ice: text.matches("dry ice").next().map(str::to_owned),
                emitter: text
                    .split(|c: char| !c.is_alphanumeric())
                    .find(is_listed)
                    .map(str::to_owned),
            }
        }))
    }
}
