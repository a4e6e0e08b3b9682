//! Collects the image regions (marks) that are highlighted for an officer, one per object.

use super::by_site::Object;
use super::empty::Contents;
use super::machinery::Block;
use super::study::Study;
use crate::radiography::anomaly::Anomaly;
use crate::radiography::anomaly::blobs::Blob;
use crate::radiography::body::Silhouette;
use crate::radiography::site::structure::Structure;
use crate::radiography::size_type::SizeType;

/// The maximum number of marks per container, excluding marks in structures.
pub(super) const MARKS_MAX: usize = 12;

/// The marks of one image, the most important first.
pub(super) struct Marks<'a> {
    study: &'a Study<'a>,
    marked: Vec<([f64; 4], String)>,
    room: usize,
}

fn denser(opaque: bool, kg: f64, contrast: f32, around: f32) -> String {
    let what = if opaque { "not penetrated: at least" } else { "denser:" };
    format!(
        "{what} {:+.0} kg, {contrast:+.1} g/cm2 over {:.1}",
        kg.max(1.0),
        around.max(0.0)
    )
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
        let words = denser(object.opaque, object.kg, object.contrast, object.around);
        self.add(self.study.scene.bounds_mm(&object.window), words);
    }

    /// Marks a blob, unless an existing mark covers its centre or is centred inside it. Marks that only touch it belong
    /// to neighbouring objects.
    pub(crate) fn blob(&mut self, blob: &Blob) {
        let Study { scene, grid, .. } = self.study;
        let (bounds_mm, middle) = (scene.bounds_mm(&blob.window), blob.window.middle());
        let is_within = |known: &[f64; 4]| {
            (0..2).all(|at| (0.0..bounds_mm[at + 2]).contains(&(known[at] + known[at + 2] / 2.0 - bounds_mm[at])))
        };
        let known = self.overlaps(scene.bounds_mm(&middle)) || self.marked.iter().any(|(known, _)| is_within(known));
        if self.marked.len() < self.room && !known {
            let opaque = middle.cells().all(|cell| scene.is_dark(grid, cell));
            self.marked
                .push((bounds_mm, denser(opaque, blob.kg, blob.contrast, blob.around)));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.marked.is_empty()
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
        // Tyres or machine parts stacked to the roof can be mistaken for a reefer unit.
        if SizeType(&self.study.manifest.size_type).is_reefer() == Some(false) {
            return self.block(block);
        }
        let words = format!("in the reefer unit: {:+.0} kg, {:.1} g/cm2", block.kg(), block.areal);
        self.add(block.bounds_mm, words);
    }

    /// Marks extra mass in a structure. The mark may be the reason for a hold, so it does not count towards the limit.
    pub(crate) fn in_structure(&mut self, structure: Structure, block: &Block) {
        self.room += 1;
        match structure {
            Structure::ReeferUnit => self.in_machinery(block),
            Structure::Floor | Structure::EndWall => self.block(block),
        }
    }

    /// Marks a slab in the air duct. The mark is listed first, because slabs are easy to overlook.
    pub(crate) fn in_duct(&mut self, slab: &Block) {
        let words = format!(
            "in the reefer unit: {:+.0} kg, {:.1} g/cm2 in its air duct",
            slab.kg().max(1.0),
            slab.areal
        );
        self.marked.insert(0, (slab.bounds_mm, words));
    }

    fn block(&mut self, block: &Block) {
        let words = format!("denser: {:+.0} kg, {:+.1} g/cm2 over 0.0", block.kg(), block.areal);
        self.add(block.bounds_mm, words);
    }

    /// Adds a mark, unless it overlaps an existing mark or the limit is reached.
    fn add(&mut self, bounds_mm: [f64; 4], words: String) {
        if self.marked.len() < self.room && !self.overlaps(bounds_mm) {
            self.marked.push((bounds_mm, words));
        }
    }

    pub(crate) fn overlaps(&self, bounds_mm: [f64; 4]) -> bool {
        let meet = |a: [f64; 4], b: [f64; 4]| (0..2).all(|at| a[at] < b[at] + b[at + 2] && b[at] < a[at] + a[at + 2]);
        self.marked.iter().any(|(known, _)| meet(*known, bounds_mm))
    }

    /// Returns each mark's description. `container` is "left" or "right" if the trailer carries two.
    pub(crate) fn details(self, container: Option<&str>) -> Vec<String> {
        let Study { grid, load, scene, .. } = self.study;
        let which = container
            .map(|side| format!(" in the {side} container"))
            .unwrap_or_default();
        Vec::from_iter(
            self.marked
                .into_iter()
                .map(|(bounds_mm, words)| format!("{words}{which}, {}", load.place(grid, scene.view, bounds_mm))),
        )
    }
}
