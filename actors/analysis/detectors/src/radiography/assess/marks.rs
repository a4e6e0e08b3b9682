//! Collects the image regions (marks) that are highlighted for an officer, one per object.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::explanation::Appearance;

use super::analysis::ImageAnalysis;
use super::empty::Contents;
use super::machinery::Block;
use super::site_model::Object;
use crate::radiography::anomaly::Anomaly;
use crate::radiography::anomaly::blobs::Blob;
use crate::radiography::silhouette::Silhouette;
use crate::radiography::site::structure::Structure;
use crate::radiography::size_type::SizeType;

/// The maximum number of marks per container, excluding marks in its structures (reefer unit, floor and end walls).
pub(super) const MARKS_MAX: usize = 12;

/// The marks of one image, the most important first.
pub(super) struct Marks<'a> {
    analysis: &'a ImageAnalysis<'a>,
    /// Each mark's bounds (left, top, width and height in millimetres) and label.
    entries: Vec<([f64; 4], Detail)>,
    limit: usize,
}

fn describe_denser(opaque: bool, kg: f64, contrast: f32, background: f32) -> Detail {
    let appearance = if opaque { Appearance::Opaque } else { Appearance::Denser };
    describe_contrast(appearance, kg.max(1.0), contrast.into(), background.into())
}

fn describe_contrast(appearance: Appearance, kg: f64, contrast: f64, background: f64) -> Detail {
    let excess = detail!(
        "image-contrast",
        mass_kg = Value::signed(kg, 0),
        contrast_g_cm2 = Value::signed(contrast, 1),
        background_g_cm2 = Value::fixed(background.max(0.0), 1)
    );
    match appearance {
        Appearance::Opaque => detail!("image-object-opaque", excess),
        Appearance::Dense => detail!("image-object-dense", excess),
        Appearance::Lighter => detail!("image-object-lighter", excess),
        _ => detail!("image-object-denser", excess),
    }
}

impl<'a> Marks<'a> {
    pub(crate) fn new(analysis: &'a ImageAnalysis<'a>) -> Self {
        Self {
            analysis,
            entries: Vec::new(),
            limit: MARKS_MAX,
        }
    }

    pub(crate) fn add_anomaly(&mut self, anomaly: &Anomaly) {
        let appearance = match () {
            () if anomaly.opaque => Appearance::Opaque,
            () if anomaly.is_dense() => Appearance::Dense,
            () if anomaly.excess_kg < 0.0 => Appearance::Lighter,
            () => Appearance::Denser,
        };
        let Anomaly {
            excess_kg,
            contrast,
            background,
            ..
        } = anomaly;
        let kg = excess_kg.abs().max(1.0).copysign(*excess_kg);
        let label = describe_contrast(appearance, kg, *contrast, *background);
        self.add(self.analysis.scene.bounds_mm(&anomaly.window), label);
    }

    pub(crate) fn add_object(&mut self, object: &Object) {
        let label = describe_denser(object.opaque, object.kg, object.contrast, object.background);
        self.add(self.analysis.scene.bounds_mm(&object.window), label);
    }

    /// Marks a blob, unless an existing mark covers its centre or is centred inside it. Marks that only touch it belong
    /// to neighbouring objects.
    pub(crate) fn add_blob(&mut self, blob: &Blob) {
        let ImageAnalysis { scene, grid, .. } = self.analysis;
        let (bounds_mm, middle) = (scene.bounds_mm(&blob.window), blob.window.centre_cell());
        let is_centred_in_blob = |existing: &[f64; 4]| {
            (0..2).all(|axis| {
                (0.0..bounds_mm[axis + 2]).contains(&(existing[axis] + existing[axis + 2] / 2.0 - bounds_mm[axis]))
            })
        };
        let already_marked = self.overlaps(scene.bounds_mm(&middle))
            || self.entries.iter().any(|(existing, _)| is_centred_in_blob(existing));
        if self.entries.len() < self.limit && !already_marked {
            let opaque = middle.cells().all(|cell| scene.is_dark(grid, cell));
            self.entries.push((
                bounds_mm,
                describe_denser(opaque, blob.kg, blob.contrast, blob.background),
            ));
        }
    }

    /// Adds the marks of another analysis of the same image.
    pub(crate) fn append(&mut self, other: Marks<'_>) {
        for (bounds_mm, label) in other.entries {
            self.add(bounds_mm, label);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn add_silhouette(&mut self, silhouette: &Silhouette) {
        let label = detail!(
            "image-object-person",
            mass_kg = Value::signed(silhouette.kg, 0),
            areal_mass_g_cm2 = Value::fixed(silhouette.areal_mass, 1)
        );
        self.add(self.analysis.scene.bounds_mm(&silhouette.window), label);
    }

    pub(crate) fn add_load(&mut self, contents: &Contents) {
        if let Some(largest) = &contents.largest_part {
            self.add(
                self.analysis.scene.bounds_mm(largest),
                detail!("image-object-load", mass_kg = Value::signed(contents.kg, 0)),
            );
        }
    }

    pub(crate) fn add_in_machinery(&mut self, block: &Block) {
        // Tyres or machine parts stacked to the roof can be mistaken for a reefer unit.
        if SizeType(&self.analysis.manifest.size_type).is_reefer() == Some(false) {
            return self.add_block(block);
        }
        let label = detail!(
            "image-object-in-reefer-unit",
            mass_kg = Value::signed(block.kg(), 0),
            areal_mass_g_cm2 = Value::fixed(block.areal_mass, 1)
        );
        self.add(block.bounds_mm, label);
    }

    /// Marks extra mass in a structure. The mark may be the reason why the container is held for inspection, so it does
    /// not count towards the limit.
    pub(crate) fn add_in_structure(&mut self, structure: Structure, block: &Block) {
        self.limit += 1;
        match structure {
            Structure::ReeferUnit => self.add_in_machinery(block),
            Structure::Floor | Structure::EndWall => self.add_block(block),
        }
    }

    /// Marks a slab in the air duct. The mark is listed first, because slabs are easy to overlook.
    pub(crate) fn add_in_duct(&mut self, slab: &Block) {
        let label = detail!(
            "image-object-in-air-duct",
            mass_kg = Value::signed(slab.kg().max(1.0), 0),
            areal_mass_g_cm2 = Value::fixed(slab.areal_mass, 1)
        );
        self.entries.insert(0, (slab.bounds_mm, label));
    }

    fn add_block(&mut self, block: &Block) {
        let label = describe_contrast(Appearance::Denser, block.kg(), block.areal_mass.into(), 0.0);
        self.add(block.bounds_mm, label);
    }

    /// Adds a mark, unless it overlaps an existing mark or the limit is reached.
    fn add(&mut self, bounds_mm: [f64; 4], label: Detail) {
        if self.entries.len() < self.limit && !self.overlaps(bounds_mm) {
            self.entries.push((bounds_mm, label));
        }
    }

    pub(crate) fn overlaps(&self, bounds_mm: [f64; 4]) -> bool {
        let intersect = |a: [f64; 4], b: [f64; 4]| {
            (0..2).all(|axis| a[axis] < b[axis] + b[axis + 2] && b[axis] < a[axis] + a[axis + 2])
        };
        self.entries.iter().any(|(existing, _)| intersect(*existing, bounds_mm))
    }

    /// Returns each mark's description. `container` says which one is meant if the trailer carries two.
    pub(crate) fn into_descriptions(self, container: Option<&Detail>) -> Vec<Detail> {
        let ImageAnalysis { grid, load, scene, .. } = self.analysis;
        Vec::from_iter(self.entries.into_iter().map(|(bounds_mm, label)| {
            detail!(
                "image-mark",
                object = label,
                container,
                region = load.describe_region(grid, scene.view, bounds_mm)
            )
        }))
    }
}
