//! The places that an officer is shown: one mark for each object.

use portcullis_domain::finding::{Finding, FindingCode};

use super::by_site::Object;
use super::empty::Contents;
use super::machinery::Block;
use super::study::Study;
use crate::radiography::anomaly::Anomaly;
use crate::radiography::body::Silhouette;
use crate::radiography::site::structure::Structure;
use crate::radiography::size_type::SizeType;

/// The most marks in one image, besides those in structures.
const MARKS_MAX: usize = 4;

/// The marks of one image, the most important first.
pub(super) struct Marks<'a> {
    study: &'a Study<'a>,
    marked: Vec<([f64; 4], String)>,
    room: usize,
}

impl<'a> Marks<'a> {
    pub(crate) fn new(study: &'a Study<'a>) -> Self {
        Self {
            study,
            marked: Vec::new(),
            room: MARKS_MAX,
        }
    }

    pub(crate) fn anomaly(&mut self, anomaly: &Anomaly) {
        let what = match () {
            () if anomaly.opaque => "not penetrated: at least",
            () if anomaly.is_dense() => "dense:",
            () if anomaly.excess_kg < 0.0 => "lighter:",
            () => "denser:",
        };
        let Anomaly {
            excess_kg,
            contrast,
            around,
            ..
        } = anomaly;
        let kg = excess_kg.abs().max(1.0).copysign(*excess_kg);
        let words = format!("{what} {kg:+.0} kg, {contrast:+.1} g/cm2 over {:.1}", around.max(0.0));
        self.add(self.study.scene.bounds_mm(&anomaly.window), words);
    }

    pub(crate) fn object(&mut self, object: &Object) {
        let what = if object.opaque {
            "not penetrated: at least"
        } else {
            "denser:"
        };
        let (kg, around) = (object.kg.max(1.0), object.around.max(0.0));
        let words = format!("{what} {kg:+.0} kg, {:+.1} g/cm2 over {around:.1}", object.contrast);
        self.add(self.study.scene.bounds_mm(&object.window), words);
    }

    pub(crate) fn silhouette(&mut self, silhouette: &Silhouette) {
        let words = format!(
            "possible person: {:+.0} kg, {:.1} g/cm2",
            silhouette.kg, silhouette.areal
        );
        self.add(self.study.scene.bounds_mm(&silhouette.window), words);
    }

    pub(crate) fn load(&mut self, contents: &Contents) {
        if let Some(largest) = &contents.largest {
            self.add(
                self.study.scene.bounds_mm(largest),
                format!("load: {:+.0} kg in total", contents.kg),
            );
        }
    }

    pub(crate) fn in_machinery(&mut self, block: &Block) {
        // Tyres or machine parts that reach the roof can look like a unit.
        if SizeType(&self.study.manifest.size_type).is_reefer() == Some(false) {
            return self.block(block);
        }
        let words = format!("in the reefer unit: {:+.0} kg, {:.1} g/cm2", block.kg(), block.areal);
        self.add(block.bounds_mm, words);
    }

    /// The objects in the load must not crowd this mark out: it may be the reason for a hold.
    pub(crate) fn in_structure(&mut self, structure: Structure, block: &Block) {
        self.room += 1;
        match structure {
            Structure::ReeferUnit => self.in_machinery(block),
            Structure::Floor | Structure::EndWall => self.block(block),
        }
    }

    fn block(&mut self, block: &Block) {
        let words = format!("denser: {:+.0} kg, {:+.1} g/cm2 over 0.0", block.kg(), block.areal);
        self.add(block.bounds_mm, words);
    }

    /// Marks a place unless it is part of an object that has a mark.
    fn add(&mut self, bounds_mm: [f64; 4], words: String) {
        if self.marked.len() < self.room && !self.overlaps(bounds_mm) {
            self.marked.push((bounds_mm, words));
        }
    }

    pub(crate) fn overlaps(&self, bounds_mm: [f64; 4]) -> bool {
        let meet = |a: [f64; 4], b: [f64; 4]| (0..2).all(|at| a[at] < b[at] + b[at + 2] && b[at] < a[at] + a[at + 2]);
        self.marked.iter().any(|(known, _)| meet(*known, bounds_mm))
    }

    pub(crate) fn findings(self) -> impl Iterator<Item = Finding> {
        let Study { grid, load, scene, .. } = self.study;
        (1..).zip(self.marked).map(move |(number, (bounds_mm, words))| {
            let detail = format!("{words}, {}", load.place(grid, scene.view, bounds_mm));
            Finding::new(FindingCode::DensityAnomaly, format!("image.{number}"), detail)
        })
    }
}
