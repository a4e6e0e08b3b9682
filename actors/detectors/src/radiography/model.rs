//! Images weighed by a model that was learned from images whose content is known.
//!
//! For each way of hiding there is a sum of decision trees over the figures of a look, in milli-decibans: how much more often
//! such an image is seen when something is hidden that way. A family weighs what its ways do together. The steps of all trees add up
//! to the weight without a remainder, so an officer reads what it consists of.
//!
//! # Abstaining
//! Trees say nothing reliable beyond their training data. A model records the range of scanners and loads that it has seen
//! (`training`) and abstains outside it. A model of algorithm 1 has no such record and asks about other figures: it loads and keeps its
//! digest, and always abstains.
//!
//! # Goods against the declaration
//! The model knows how densely goods of each chapter of the Harmonised System are usually packed, how much neighbouring packages
//! differ, and how even their height is. What fits other chapters better than the declared ones speaks for exchanged goods.

mod training;

use std::sync::OnceLock;

use portcullis_domain::codec::{Canonical, CodecError, Reader, to_bytes};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use training::Training;

use super::View;
use super::features::{IMAGE_FEATURES, Look, Subject, TRAITS, UNKNOWN, thousandths};
use super::site::SiteParts;
use super::site::structure::{Structure, StructurePicture};
use super::site::structure_match::StructureMatch;
use crate::interpretation::{WEIGHT_CAP, log_sum, milli_decibans};
use crate::tree::{self, Tree, put_list, put_trees, take_list, take_trees, within};

/// What the bytes of every such model begin with; the algorithm follows.
const MAGIC: [u8; 6] = *b"PCIMAG";
/// Version of the figures and of the way of weighing; a model of a later one is refused.
const ALGORITHM: u16 = 2;
/// The version of site models, which have other parts.
const SITE: u16 = 3;
/// The version of site models that also know reefer units, floors or end walls.
const SITE_WITH_STRUCTURES: u16 = 4;
/// The version of models that have a site model for 8-bit exports beside their trees.
const WITH_EXPORTS: u16 = 5;
/// The version before models recorded their training data.
const UNRECORDED: u16 = 1;
/// Greatest length of names in bytes.
const NAME: usize = 200;
/// Greatest number of ways of hiding.
const WAYS: usize = 64;
/// Chapters of the Harmonised System.
const CHAPTERS: usize = 99;
/// Fewer images say too little about a chapter to compare others with it.
const IMAGES_MIN: u32 = 5;
/// Figures that trees ask about.
const FIGURES: usize = IMAGE_FEATURES + 1 + TRAITS;
/// No walk through all trees of a way may add up to more without signs, milli-decibans.
const SUM_LIMIT: i64 = 1_000_000_000;
/// Subjects that a finding names; the others are summed up.
const NAMED: usize = 2;
/// A weight from here on is explained, milli-decibans: such an image is twice as common with something hidden.
const EXPLAINED: i32 = 3_000;

/// How goods look: the middle and the spread of each trait, thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Looks {
    /// The middle of each.
    pub middle: [i32; TRAITS],
    /// The standard deviation of each, above 0.
    pub spread: [i32; TRAITS],
    /// How many images say so.
    pub images: u32,
}

impl Looks {
    fn middle(&self, at: usize) -> f64 {
        f64::from(self.middle[at]) / 1_000.0
    }

    fn spread(&self, at: usize) -> f64 {
        f64::from(self.spread[at].max(1)) / 1_000.0
    }
}

/// What goods look like, as images of honest containers show it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Customary {
    /// All goods: what a chapter that is not listed is taken for.
    pub all: Looks,
    /// By chapter of the Harmonised System, in ascending order.
    pub chapters: Vec<(u8, Looks)>,
}

impl Customary {
    fn of(&self, chapter: u8) -> &Looks {
        let found = self.chapters.binary_search_by_key(&chapter, |(known, _)| *known);
        found
            .ok()
            .and_then(|at| self.chapters.get(at))
            .map_or(&self.all, |(_, looks)| looks)
    }

    /// The figures of an image that trees ask about.
    pub fn figures(&self, look: &Look) -> Vec<i32> {
        let against = self
            .against(look)
            .map_or([UNKNOWN; 1 + TRAITS], |figures| figures.map(thousandths));
        look.own.into_iter().chain(against).collect()
    }

    /// How much better other chapters than the declared ones fit, natural logarithm of a likelihood ratio; and by how many
    /// deviations each trait differs from the declared ones. None unless goods and mass are declared.
    fn against(&self, look: &Look) -> Option<[f64; 1 + TRAITS]> {
        /// Beyond so many deviations the bells are only tails.
        const TAIL: f64 = 4.0;
        let mut figures = [0.0; 1 + TRAITS];
        let traits = look.traits.filter(|_| !look.chapters.is_empty())?;
        let fits = |middle: &dyn Fn(usize) -> f64, spread: &dyn Fn(usize) -> f64| -> f64 {
            let of = |(at, value): (usize, &f64)| {
                let deviations = ((value - middle(at)) / spread(at)).clamp(-TAIL, TAIL);
                -0.5 * deviations * deviations - libm::log(spread(at))
            };
            traits.iter().enumerate().map(of).sum()
        };
        let mixed = |of: fn(&Looks, usize) -> f64, at: usize| -> f64 {
            let chapters = look.chapters.iter();
            chapters.map(|(chapter, share)| share * of(self.of(*chapter), at)).sum()
        };
        let (middle, spread) = (|at| mixed(Looks::middle, at), |at| mixed(Looks::spread, at));
        let own = fits(&middle, &spread);
        let is_other = |(chapter, looks): &&(u8, Looks)| {
            looks.images >= IMAGES_MIN && look.chapters.iter().all(|(declared, _)| declared != chapter)
        };
        let others = || self.chapters.iter().filter(is_other);
        let images: f64 = others().map(|(_, looks)| f64::from(looks.images)).sum();
        let terms: Vec<f64> = others()
            .map(|(_, looks)| {
                let share = f64::from(looks.images) / images;
                libm::log(share) + fits(&|at| looks.middle(at), &|at| looks.spread(at))
            })
            .collect();
        if !terms.is_empty() {
            figures[0] = (log_sum(&terms) - own).clamp(-8.0, 8.0);
        }
        for (at, value) in traits.iter().enumerate() {
            figures[1 + at] = ((value - middle(at)) / spread(at)).clamp(-TAIL, TAIL);
        }
        Some(figures)
    }
}

/// One way of hiding something, and how it shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Way {
    /// What is hidden.
    pub family: ThreatFamily,
    /// In words, such as `goods in the place of others`.
    pub name: String,
    /// The weight before any tree, milli-decibans.
    pub bias: i32,
    /// The trees.
    pub trees: Vec<Tree>,
}

/// What a model knows of images from one side.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ViewParts {
    /// What goods look like.
    pub customary: Customary,
    /// The ways of hiding that it knows.
    pub ways: Vec<Way>,
}

/// What a model is made of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageParts {
    /// For people: what it was learned from.
    pub name: String,
    /// For images from the side.
    pub side: ViewParts,
    /// For images from above: what they tell beyond one from the side. Without ways, rules weigh them.
    pub above: ViewParts,
}

impl ViewParts {
    fn check(&self) -> Result<(), String> {
        within("concealment methods", self.ways.len(), WAYS)?;
        within("chapters", self.customary.chapters.len(), CHAPTERS)?;
        if !self.customary.chapters.is_sorted_by(|a, b| a.0 < b.0) {
            return Err("chapters are unsorted or duplicated".to_owned());
        }
        for way in &self.ways {
            within("bytes in the name of a concealment method", way.name.len(), NAME)?;
            tree::check_sizes(&way.trees)?;
            let mut sum = i64::from(way.bias).abs();
            for (at, tree) in way.trees.iter().enumerate() {
                sum += tree
                    .check(FIGURES)
                    .map_err(|why| format!("{}, tree {at}: {why}", way.name))?;
            }
            if sum > SUM_LIMIT {
                return Err(format!(
                    "{}: the trees can add up to {sum} milli-decibans, which exceeds the limit",
                    way.name
                ));
            }
        }
        Ok(())
    }
}

impl ImageParts {
    fn of(&self, view: View) -> &ViewParts {
        match view {
            View::Side => &self.side,
            View::Above => &self.above,
        }
    }
}

/// A model that was checked. Immutable; known by the digest of its canonical bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageModel {
    parts: ImageParts,
    /// From the side and from above.
    training: Option<[Training; 2]>,
    /// Of a site model, whose `parts` have only a name.
    site: Option<SiteParts>,
    /// The structures of which that site had enough honest ones.
    structures: Vec<StructureMatch>,
    /// The site model that searches side views in 8 bits, on which `parts` abstain.
    exports: Option<Box<Self>>,
    digest: CachedDigest,
}

/// Every pass asks for the digest, and a model has a megabyte. Whatever changes the model resets this.
#[derive(Debug, Clone, Default)]
struct CachedDigest(OnceLock<Digest>);

impl PartialEq for CachedDigest {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for CachedDigest {}

impl ImageModel {
    /// Checks the parts. Until [`ImageModel::trained_on`] says what it has seen, the model abstains.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn new(parts: ImageParts) -> Result<Self, String> {
        within("bytes in the name", parts.name.len(), NAME)?;
        parts.side.check()?;
        parts.above.check()?;
        Ok(Self {
            parts,
            training: None,
            site: None,
            structures: Vec::new(),
            exports: None,
            digest: CachedDigest::default(),
        })
    }

    /// A site model, trained on these side views. It abstains on images that are far from their range.
    ///
    /// # Errors
    /// What is wrong with the parts.
    pub fn of_site<'a>(name: &str, site: SiteParts, looks: impl IntoIterator<Item = &'a Look>) -> Result<Self, String> {
        let name = &name[..(0..=NAME.min(name.len()))
            .rfind(|at| name.is_char_boundary(*at))
            .unwrap_or(0)];
        Self::with_site(name.to_owned(), site, Training::of(looks).widened())
    }

    fn with_site(name: String, site: SiteParts, training: Training) -> Result<Self, String> {
        site.check()?;
        let nothing = || ViewParts {
            customary: Customary {
                all: Looks {
                    middle: [0; TRAITS],
                    spread: [1_000; TRAITS],
                    images: 0,
                },
                chapters: Vec::new(),
            },
            ways: Vec::new(),
        };
        let (side, above) = (nothing(), nothing());
        Ok(Self {
            training: Some([training, Training::of([])]),
            site: Some(site),
            ..Self::new(ImageParts { name, side, above })?
        })
    }

    /// What it is made of, if it is a site model.
    pub fn site(&self) -> Option<&SiteParts> {
        self.site.as_ref()
    }

    /// The same, with the classifier of a site model to search side views in 8 bits.
    ///
    /// # Errors
    /// When this is a site model or does not record its training data, or the other is no site model.
    pub fn with_exports(self, other: &Self) -> Result<Self, String> {
        if self.site.is_some() || self.training.is_none() {
            return Err("it is a site model, or a model of 0.2.0".to_owned());
        }
        let (Some(site), Some([training, _])) = (&other.site, other.training) else {
            return Err("the model for exports is no site model".to_owned());
        };
        let exports = Self::with_site(other.parts.name.clone(), site.clone(), training)?;
        Ok(Self {
            exports: Some(Box::new(exports)),
            ..self.changed()
        })
    }

    /// The site model that searches side views in 8 bits, if it has one.
    pub fn exports(&self) -> Option<&Self> {
        self.exports.as_deref()
    }

    /// The model as it was before [`ImageModel::with_exports`], with that digest.
    #[must_use]
    pub fn without_exports(self) -> Self {
        Self {
            exports: None,
            ..self.changed()
        }
    }

    /// A site model that also compares structures with these honest ones, each with its shipment. One that fewer than 8 shipments
    /// show is left out. A model that is no site model stays as it is.
    #[must_use]
    pub fn with_structures(self, pictures: &[(u64, &StructurePicture)]) -> Self {
        let wanted = Structure::ALL.into_iter().filter(|_| self.site.is_some());
        Self {
            structures: wanted.filter_map(|one| StructureMatch::of(one, pictures)).collect(),
            ..self.changed()
        }
    }

    /// How many honest pictures of a structure it compares others with.
    pub fn references(&self, structure: Structure) -> usize {
        let known = self.structures.iter().find(|known| known.structure == structure);
        known.map_or(0, StructureMatch::len)
    }

    pub(super) fn structures(&self) -> &[StructureMatch] {
        &self.structures
    }

    /// Whether it has parts that 0.3.0 cannot read.
    pub(crate) fn is_extended(&self) -> bool {
        !self.structures.is_empty() || self.exports.is_some()
    }

    /// The four-digit HS headings whose look it knows, in ascending order; none unless it is a site model.
    pub fn headings(&self) -> Vec<u16> {
        let goods = self.site.as_ref().and_then(|site| site.goods.as_ref());
        goods.map(|goods| goods.headings()).unwrap_or_default()
    }

    /// Why it abstains on an image, if it does.
    pub(super) fn unlike(&self, view: View, look: &Look) -> Option<String> {
        match &self.training {
            Some([side, above]) => if view == View::Side { side } else { above }.unlike(look),
            None => Some("the model does not record its training data; retrain it".to_owned()),
        }
    }

    /// Records the images that it was trained on, from the side and from above. It abstains on images unlike them.
    #[must_use]
    pub fn trained_on<'a>(
        self,
        side: impl IntoIterator<Item = &'a Look>,
        above: impl IntoIterator<Item = &'a Look>,
    ) -> Self {
        Self {
            training: Some([Training::of(side), Training::of(above)]),
            ..self.changed()
        }
    }

    /// Whether it records what it was trained on, which models of 0.2.0 do not.
    pub(crate) fn records_training(&self) -> bool {
        self.training.is_some()
    }

    /// Whether bytes begin as those of an image model.
    pub(crate) fn begins(bytes: &[u8]) -> bool {
        bytes.starts_with(&MAGIC)
    }

    /// What all its parts were trained on, in words.
    pub fn training_data(&self) -> String {
        match &self.exports {
            Some(exports) => format!("{}; {}", self.parts.name, exports.parts.name),
            None => self.parts.name.clone(),
        }
    }

    /// What it is made of.
    pub fn parts(&self) -> &ImageParts {
        &self.parts
    }

    /// What policies name it by.
    pub fn digest(&self) -> Digest {
        *self.digest.0.get_or_init(|| Digest::of(&to_bytes(self)))
    }

    fn changed(self) -> Self {
        Self {
            digest: CachedDigest::default(),
            ..self
        }
    }

    /// What an image weighs for each family that the model knows, or why the model abstains.
    pub(super) fn weigh(&self, view: View, look: &Look) -> Result<Vec<Weighed>, String> {
        let ViewParts { customary, ways } = self.parts.of(view);
        if ways.is_empty() {
            return Ok(Vec::new());
        }
        if let Some(why) = self.unlike(view, look) {
            return Err(why);
        }
        let figures = customary.figures(look);
        let of_family = |family| {
            let ways = ways.iter().filter(|way| way.family == family);
            let scores: Vec<Score<'_>> = ways.map(|way| way.score(&figures)).collect();
            let best = scores.iter().max_by_key(|score| score.total)?;
            let weight = match view {
                // Each way's share of its family is part of its bias, so their likelihood ratios add up.
                View::Side => together(&scores),
                View::Above => best.total.clamp(-WEIGHT_CAP, WEIGHT_CAP),
            };
            Some(Weighed {
                family,
                weight,
                reason: (weight >= EXPLAINED).then(|| best.reason(weight)),
            })
        };
        Ok(ThreatFamily::ALL.into_iter().filter_map(of_family).collect())
    }
}

/// What a model makes of an image for one family.
pub(super) struct Weighed {
    pub(super) family: ThreatFamily,
    /// Milli-decibans.
    pub(super) weight: i32,
    /// If it speaks for the family: what it consists of, and what adds most.
    pub(super) reason: Option<(Finding, Subject)>,
}

/// The weight of the sum of likelihood ratios.
fn together(scores: &[Score<'_>]) -> i32 {
    let natural = |score: &Score<'_>| f64::from(score.total) * std::f64::consts::LN_10 / 10_000.0;
    let terms: Vec<f64> = scores.iter().map(natural).collect();
    milli_decibans(log_sum(&terms), -WEIGHT_CAP, WEIGHT_CAP)
}

/// What one way of hiding weighs.
struct Score<'a> {
    way: &'a Way,
    total: i32,
    /// What each figure adds.
    shares: [i32; FIGURES],
}

impl Way {
    fn score(&self, figures: &[i32]) -> Score<'_> {
        let mut shares = [0; FIGURES];
        let sum: i32 = self.trees.iter().map(|tree| tree.walk(figures, &mut shares)).sum();
        Score {
            way: self,
            total: self.bias + sum,
            shares,
        }
    }
}

impl Score<'_> {
    /// What the weight of its family consists of, and what adds most.
    fn reason(&self, weight: i32) -> (Finding, Subject) {
        let mut sums = Subject::ALL.map(|subject| {
            let of_it = self
                .shares
                .iter()
                .enumerate()
                .filter(|(at, _)| Subject::of(*at) == subject);
            (subject, of_it.map(|(_, share)| share).sum::<i32>())
        });
        sums.sort_by_key(|(_, sum)| std::cmp::Reverse(*sum));
        let named = sums.iter().take(NAMED).filter(|(_, sum)| *sum > 0);
        let mut rest = weight;
        let mut terms = Vec::new();
        for (subject, sum) in named {
            rest -= sum;
            terms.push(format!("{} {:+.1}", subject.words(), f64::from(*sum) / 1_000.0));
        }
        terms.push(format!("other factors {:+.1}", f64::from(rest) / 1_000.0));
        let detail = format!(
            "{}: {:+.1} dB = {}",
            self.way.name,
            f64::from(weight) / 1_000.0,
            terms.join(", ")
        );
        let finding = Finding::new(FindingCode::ImageWeighed, self.way.family.as_str(), detail);
        (finding, sums[0].0)
    }
}

fn put_looks(looks: &Looks, out: &mut Vec<u8>) {
    looks.middle.put(out);
    looks.spread.put(out);
    looks.images.put(out);
}

fn take_looks(from: &mut Reader<'_>) -> Result<Looks, CodecError> {
    Ok(Looks {
        middle: Canonical::take(from)?,
        spread: Canonical::take(from)?,
        images: u32::take(from)?,
    })
}

fn put_view(view: &ViewParts, out: &mut Vec<u8>) {
    put_looks(&view.customary.all, out);
    put_list(&view.customary.chapters, out, |(chapter, looks), out| {
        chapter.put(out);
        put_looks(looks, out);
    });
    put_list(&view.ways, out, |way, out| {
        way.family.put(out);
        way.name.put(out);
        way.bias.put(out);
        put_trees(&way.trees, out);
    });
}

fn take_view(from: &mut Reader<'_>) -> Result<ViewParts, CodecError> {
    Ok(ViewParts {
        customary: Customary {
            all: take_looks(from)?,
            chapters: take_list(from, CHAPTERS, "chapters", |from| {
                Ok((u8::take(from)?, take_looks(from)?))
            })?,
        },
        ways: take_list(from, WAYS, "concealment methods", |from| {
            Ok(Way {
                family: ThreatFamily::take(from)?,
                name: String::take(from)?,
                bias: i32::take(from)?,
                trees: take_trees(from)?,
            })
        })?,
    })
}

const WHAT: &str = "image model";

fn invalid(why: String) -> CodecError {
    CodecError::Invalid { what: WHAT, why }
}

impl ImageModel {
    fn put_site(&self, out: &mut Vec<u8>) {
        if let (Some(site), Some([training, _])) = (&self.site, &self.training) {
            self.parts.name.put(out);
            site.put(out);
            training.put(out);
        }
    }

    fn take_site(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Self::with_site(String::take(from)?, SiteParts::take(from)?, Training::take(from)?).map_err(invalid)
    }
}

impl Canonical for ImageModel {
    fn put(&self, out: &mut Vec<u8>) {
        MAGIC.put(out);
        if self.site.is_some() {
            if self.structures.is_empty() {
                SITE.put(out);
                return self.put_site(out);
            }
            SITE_WITH_STRUCTURES.put(out);
            self.put_site(out);
            return put_list(&self.structures, out, StructureMatch::put);
        }
        match (&self.exports, self.training) {
            (Some(_), _) => WITH_EXPORTS,
            (None, Some(_)) => ALGORITHM,
            (None, None) => UNRECORDED,
        }
        .put(out);
        self.parts.name.put(out);
        put_view(&self.parts.side, out);
        put_view(&self.parts.above, out);
        self.training.iter().flatten().for_each(|training| training.put(out));
        self.exports.iter().for_each(|exports| exports.put_site(out));
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        if from.array(WHAT)? != MAGIC {
            return Err(invalid("the data does not start with an image model header".to_owned()));
        }
        let algorithm = u16::take(from)?;
        if matches!(algorithm, SITE | SITE_WITH_STRUCTURES) {
            let site = Self::take_site(from)?;
            let structures = (algorithm == SITE_WITH_STRUCTURES)
                .then(|| take_list(from, Structure::ALL.len(), "structures", StructureMatch::take));
            return Ok(Self {
                structures: structures.transpose()?.unwrap_or_default(),
                ..site
            });
        }
        if !matches!(algorithm, UNRECORDED | ALGORITHM | WITH_EXPORTS) {
            return Err(invalid(format!(
                "algorithm {algorithm} is unknown; this version supports up to {WITH_EXPORTS}: retrain the model"
            )));
        }
        let parts = ImageParts {
            name: String::take(from)?,
            side: take_view(from)?,
            above: take_view(from)?,
        };
        let training = match algorithm {
            UNRECORDED => None,
            _ => Some([Training::take(from)?, Training::take(from)?]),
        };
        let checked = Self::new(parts).map_err(invalid)?;
        let exports = (algorithm == WITH_EXPORTS).then(|| Self::take_site(from).map(Box::new));
        Ok(Self {
            training,
            exports: exports.transpose()?,
            ..checked
        })
    }
}
