//! Canonical encoding of a risk model. The decoder bounds every length before reading.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use super::feature::Feature;
use super::item::Field;
use super::tables::{Category, CategoryTable, MedianPrice, PriceTable};
use super::{ALGORITHM_VERSION, ModelParts, RiskModel, TrainingData};
use crate::tree::{self, check_count, put_list, put_trees, take_list, take_trees};

/// Prefix of every encoded model, followed by the algorithm version.
const MAGIC: [u8; 6] = *b"PCRISK";
/// Algorithm version of models without `TrainingData`.
const FIRST_ALGORITHM_VERSION: u16 = 1;

const MAX_NAME_BYTES: usize = 200;

/// Applies separately to category tables and price tables.
const MAX_TABLES: usize = 256;
const MAX_KEY_FIELDS: usize = 8;
const MAX_TABLE_ENTRIES: usize = 4_000_000;
const MAX_FEATURES: usize = 1024;

fn invalid(what: &'static str, reason: String) -> CodecError {
    CodecError::Invalid { what, why: reason }
}

fn put_field(field: &Field, out: &mut Vec<u8>) {
    field.tag().put(out);
}

fn take_field(from: &mut Reader<'_>) -> Result<Field, CodecError> {
    let tag = u8::take(from)?;
    Field::from_tag(tag).ok_or(CodecError::UnknownTag { what: "field", tag })
}

fn put_table(table: &CategoryTable, out: &mut Vec<u8>) {
    put_list(&table.fields, out, put_field);
    table.prior.put(out);
    table.critical_prior.put(out);
    put_list(&table.categories, out, |category, out| {
        category.key.put(out);
        category.odds.put(out);
        category.critical_odds.put(out);
        category.count.put(out);
    });
}

fn take_table(from: &mut Reader<'_>) -> Result<CategoryTable, CodecError> {
    Ok(CategoryTable {
        fields: take_list(from, MAX_KEY_FIELDS, "fields", take_field)?,
        prior: i32::take(from)?,
        critical_prior: i32::take(from)?,
        categories: take_list(from, MAX_TABLE_ENTRIES, "categories", |from| {
            Ok(Category {
                key: String::take(from)?,
                odds: i32::take(from)?,
                critical_odds: i32::take(from)?,
                count: u32::take(from)?,
            })
        })?,
    })
}

fn put_prices(table: &PriceTable, out: &mut Vec<u8>) {
    put_list(&table.fields, out, put_field);
    let fallback_median = table.otherwise;
    fallback_median.put(out);
    put_list(&table.prices, out, |price, out| {
        price.key.put(out);
        price.median.put(out);
    });
}

fn take_prices(from: &mut Reader<'_>) -> Result<PriceTable, CodecError> {
    Ok(PriceTable {
        fields: take_list(from, MAX_KEY_FIELDS, "fields", take_field)?,
        otherwise: i32::take(from)?,
        prices: take_list(from, MAX_TABLE_ENTRIES, "prices", |from| {
            Ok(MedianPrice {
                key: String::take(from)?,
                median: i32::take(from)?,
            })
        })?,
    })
}

fn put_feature(feature: &Feature, out: &mut Vec<u8>) {
    let (tag, table): (u8, u16) = match *feature {
        Feature::Odds(table) => (1, table),
        Feature::CriticalOdds(table) => (2, table),
        Feature::Count(table) => (3, table),
        Feature::Unseen(table) => (4, table),
        Feature::TaxRate => (5, 0),
        Feature::Price => (6, 0),
        Feature::Mass => (7, 0),
        Feature::UnitPrice => (8, 0),
        Feature::Overprice(table) => (9, table),
    };
    tag.put(out);
    table.put(out);
}

fn take_feature(from: &mut Reader<'_>) -> Result<Feature, CodecError> {
    Ok(match (u8::take(from)?, u16::take(from)?) {
        (1, table) => Feature::Odds(table),
        (2, table) => Feature::CriticalOdds(table),
        (3, table) => Feature::Count(table),
        (4, table) => Feature::Unseen(table),
        (5, 0) => Feature::TaxRate,
        (6, 0) => Feature::Price,
        (7, 0) => Feature::Mass,
        (8, 0) => Feature::UnitPrice,
        (9, table) => Feature::Overprice(table),
        (tag, _) => return Err(CodecError::UnknownTag { what: "feature", tag }),
    })
}

fn put_training_data(data: &TrainingData, out: &mut Vec<u8>) {
    data.currency.put(out);
    put_list(&data.ranges, out, |(min, max), out| {
        min.put(out);
        max.put(out);
    });
}

fn take_training_data(from: &mut Reader<'_>) -> Result<TrainingData, CodecError> {
    Ok(TrainingData {
        currency: Canonical::take(from)?,
        ranges: take_list(from, MAX_FEATURES, "ranges", |from| {
            Ok((i32::take(from)?, i32::take(from)?))
        })?,
    })
}

/// Rejects lists that exceed the decoder's limits.
pub(super) fn check_sizes(parts: &ModelParts) -> Result<(), String> {
    check_count("bytes in the name", parts.name.len(), MAX_NAME_BYTES)?;
    check_count("category tables", parts.categories.len(), MAX_TABLES)?;
    check_count("price tables", parts.prices.len(), MAX_TABLES)?;
    check_count("features", parts.features.len(), MAX_FEATURES)?;
    for table in &parts.categories {
        check_count("fields in a key", table.fields.len(), MAX_KEY_FIELDS)?;
        check_count("categories", table.categories.len(), MAX_TABLE_ENTRIES)?;
    }
    for table in &parts.prices {
        check_count("fields in a key", table.fields.len(), MAX_KEY_FIELDS)?;
        check_count("prices", table.prices.len(), MAX_TABLE_ENTRIES)?;
    }
    tree::check_sizes(&parts.trees)
}

impl Canonical for RiskModel {
    fn put(&self, out: &mut Vec<u8>) {
        let ModelParts {
            name,
            prior,
            categories,
            prices,
            features,
            bias,
            trees,
        } = self.parts();
        MAGIC.put(out);
        match self.training_data {
            Some(_) => ALGORITHM_VERSION.put(out),
            None => FIRST_ALGORITHM_VERSION.put(out),
        }
        name.put(out);
        prior.put(out);
        put_list(categories, out, put_table);
        put_list(prices, out, put_prices);
        put_list(features, out, put_feature);
        bias.put(out);
        put_trees(trees, out);
        if let Some(data) = &self.training_data {
            put_training_data(data, out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        if from.array("risk model")? != MAGIC {
            return Err(invalid(
                "risk model",
                "the data does not start with a risk model header".to_owned(),
            ));
        }
        let algorithm = u16::take(from)?;
        if !(FIRST_ALGORITHM_VERSION..=ALGORITHM_VERSION).contains(&algorithm) {
            let reason = format!(
                "algorithm {algorithm} is unknown; this version supports up to {ALGORITHM_VERSION}: retrain the model"
            );
            return Err(invalid("risk model", reason));
        }
        let parts = ModelParts {
            name: String::take(from)?,
            prior: i32::take(from)?,
            categories: take_list(from, MAX_TABLES, "category tables", take_table)?,
            prices: take_list(from, MAX_TABLES, "price tables", take_prices)?,
            features: take_list(from, MAX_FEATURES, "features", take_feature)?,
            bias: i32::take(from)?,
            trees: take_trees(from)?,
        };
        let data = (algorithm > FIRST_ALGORITHM_VERSION).then(|| take_training_data(from));
        let model = match data.transpose()? {
            Some(data) => Self::new(parts).and_then(|model| model.with_training_data(data)),
            None => Self::new(parts),
        };
        model.map_err(|error| invalid("risk model", error.to_string()))
    }
}
