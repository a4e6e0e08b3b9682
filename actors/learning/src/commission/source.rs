//! Where the containers of a site come from.

use std::path::{Path, PathBuf};

use portcullis_detectors::radiography::Bounds;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ReadingContent};

use crate::recorded::folder::{Folder, FolderError, Visit};
use crate::recorded::labels::{HONEST, Label, SUSPICIOUS, UNREADABLE};
use crate::recorded::{self, Unreadable};
use crate::scan_file::Scan;

/// Classes of a scan that shows nothing but other goods than declared, or a source too small to see.
const NO_OBJECT: [&str; 6] = [
    "undeclared",
    "misdeclared",
    "natural",
    "medical",
    "industrial",
    "special",
];

/// One container visit, without its readings.
#[derive(Debug, Clone, Default)]
pub struct Container {
    /// For people.
    pub name: String,
    /// What is really inside: [`HONEST`], or any other word. [`SUSPICIOUS`] and [`UNREADABLE`] say that nobody knows.
    pub class: String,
    /// Its scan shows a hidden object.
    pub hides_object: bool,
    /// [`Source::marks`] has the places of its find or suspicion.
    pub marked: bool,
    /// What is declared.
    pub manifest: Manifest,
    /// Its number, if the manifest is a declaration that is to be weighed.
    pub declared: Option<EquipmentId>,
    /// The name of its X-ray image, if it has one.
    pub scan: Option<String>,
    /// Its scanner recorded it together with another container.
    pub paired: bool,
    /// The name of its portal pass, if it has one.
    pub pass: Option<String>,
    /// The portal that recorded the pass; may be empty.
    pub portal: String,
    /// Evidence of other sources, which is taken as it was recorded.
    pub recorded: Vec<Evidence>,
    /// Containers that share any of these are of one shipment.
    pub shipment_keys: Vec<String>,
}

/// The containers of a site. Readings are asked for several times, and never all at once.
pub trait Source: Sync {
    /// All of them.
    fn containers(&self) -> &[Container];

    /// The scan or the pass of the container at this position.
    ///
    /// # Errors
    /// Why it cannot be read.
    fn readings(&self, at: usize, modality: Modality) -> Result<Vec<ReadingContent>, String>;

    /// What is known to be unreadable before any reading is asked for.
    fn unreadable(&self) -> &[Unreadable];

    /// Files that are of no container.
    fn unused(&self) -> &[String] {
        &[]
    }

    /// The scan of the container at this position.
    ///
    /// # Errors
    /// Why it cannot be read.
    fn strips(&self, at: usize) -> Result<Vec<ImageStrip>, String> {
        Ok(strips_of(&self.readings(at, Modality::Radiography)?))
    }

    /// The marks on that scan, in pixels of its `strips`.
    ///
    /// # Errors
    /// When one lies outside the image.
    fn marks(&self, _at: usize, _strips: &[ImageStrip]) -> Result<Vec<Bounds>, String> {
        Ok(Vec::new())
    }
}

/// The containers of a directory.
#[derive(Debug, Clone)]
pub struct FolderSource {
    directory: PathBuf,
    folder: Folder,
    containers: Vec<Container>,
}

impl Container {
    /// Whether nothing is known against it.
    pub fn is_honest(&self) -> bool {
        self.class == HONEST
    }

    /// Whether it is known to carry something. An analyst's verdict is no find.
    pub fn is_find(&self) -> bool {
        is_find(&self.class)
    }

    /// Whether an analyst suspects it, and no examination has settled that.
    pub fn is_suspicious(&self) -> bool {
        self.class == SUSPICIOUS
    }
}

impl FolderSource {
    /// Lists a directory, as [`Folder::read`] does.
    ///
    /// # Errors
    /// When the directory or its labels cannot be read.
    pub fn open(directory: &Path) -> Result<Self, FolderError> {
        let folder = Folder::read(directory)?;
        Ok(Self {
            directory: directory.to_owned(),
            containers: folder.visits.iter().map(container).collect(),
            folder,
        })
    }
}

impl Source for FolderSource {
    fn containers(&self) -> &[Container] {
        &self.containers
    }

    fn readings(&self, at: usize, modality: Modality) -> Result<Vec<ReadingContent>, String> {
        let label = self.folder.visits.get(at).and_then(|visit| match modality {
            Modality::Radiography => visit.scan.as_ref(),
            Modality::Radiation => visit.pass.as_ref(),
            _ => None,
        });
        let label = label.ok_or_else(|| format!("there is no file from {}", modality.instrument()))?;
        let read = recorded::readings(&self.directory, label);
        read.map(|(_, readings)| readings).map_err(|failed| failed.error)
    }

    fn unreadable(&self) -> &[Unreadable] {
        &self.folder.unreadable
    }

    fn unused(&self) -> &[String] {
        &self.folder.unused
    }

    fn marks(&self, at: usize, strips: &[ImageStrip]) -> Result<Vec<Bounds>, String> {
        let label = self.folder.visits.get(at).and_then(|visit| visit.scan.as_ref());
        let Some((label, strip)) = label.filter(|label| !label.marks.is_empty()).zip(strips.first()) else {
            return Ok(Vec::new());
        };
        let bytes = crate::input_file::read(&self.directory.join(&label.file)).map_err(|error| error.to_string())?;
        let scan = Scan::read(&bytes).map_err(|error| error.to_string())?;
        let placed = |mark: &Bounds| {
            let outside = || format!("the mark {mark:?} lies outside the image; correct it in the labels");
            scan.in_strips(*mark, strip.column_um).ok_or_else(outside)
        };
        label.marks.iter().map(placed).collect()
    }
}

fn is_find(class: &str) -> bool {
    ![HONEST, SUSPICIOUS, UNREADABLE].contains(&class)
}

fn shows_object(scan: &Label) -> bool {
    is_find(&scan.class) && !(scan.marks.is_empty() && NO_OBJECT.contains(&scan.class.as_str()))
}

fn container(visit: &Visit) -> Container {
    Container {
        name: visit
            .labels()
            .next()
            .map(|label| label.file.clone())
            .unwrap_or_default(),
        class: visit.class().to_owned(),
        hides_object: visit.scan.iter().any(shows_object),
        marked: visit.scan.iter().any(|label| !label.marks.is_empty()),
        manifest: visit.manifest.clone(),
        declared: visit.declared.clone(),
        scan: visit.scan.as_ref().map(|label| label.file.clone()),
        pass: visit.pass.as_ref().map(|label| label.file.clone()),
        portal: visit.pass.as_ref().map(|label| label.set.clone()).unwrap_or_default(),
        paired: false,
        recorded: Vec::new(),
        shipment_keys: visit.shipment_keys.clone(),
    }
}

pub(super) fn strips_of(readings: &[ReadingContent]) -> Vec<ImageStrip> {
    let strips = readings.iter().filter_map(|content| match content {
        ReadingContent::ImageStrip(strip) => Some(strip.clone()),
        _ => None,
    });
    strips.collect()
}
