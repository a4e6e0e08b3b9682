//! Renders records as the bytes that their sources write, and writes them to the gateway's folders.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Result;
use portcullis_command::time::format_rfc3339;

use crate::images::Images;
use crate::mishap::{DeviceFault, Field, FieldFault, FileFault, Mishap, Source, TruckFault};
use crate::story::paperwork::Habit;
use crate::story::{
    Cargo, Feature, GOODS_KG, HELD_BILL, LISTED_PARTY, Story, TARGETED_COUNTRY, YARD, container_number,
};
use crate::traffic::{Record, Traffic};
use crate::{documents, portal};

const LIST_HEADER: &str =
    "Container,Dispatch country,Size type,Full/empty,Goods,HS code,Gross mass (kg),Consignee,Bill of lading\n";
const EXCESS_KG: usize = 9_000;
const MISSING_KG: usize = 8_000;
/// How long the gateway waits for the rest of an incomplete record.
pub(crate) const INCOMPLETE_TIMEOUT_S: u64 = 15;
/// A document is sent again after its truck has passed.
const RESEND_AFTER_MS: u64 = 700_000;
/// Added to a truck's id for its second container, and for a number that no document names.
const SECOND_CONTAINER: usize = 417;
const UNANNOUNCED: usize = 1234;
/// The length of a log before its rotation, including earlier traffic.
const ROTATED_BYTES: usize = 20_000;
/// A portal logs its background all day. To save time, only the lines this long before a pass are written.
const IDLE_LINES_MS: [u64; 2] = [20_000, 10_000];

/// Bytes that a source appends to a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileWrite {
    /// When the bytes are due.
    pub at_ms: u64,
    /// `None` for a document, which goes straight to a node.
    pub scanner: Option<String>,
    name: String,
    /// Written first if the file is new.
    header: &'static str,
    pub(crate) bytes: Vec<u8>,
    /// An analyst would find this image suspicious.
    pub(crate) shows_object: bool,
    rotates_before: bool,
    archives_after: bool,
}

/// Returns a field's text, given its `[right, unreadable, coarse, wrong]` forms.
fn text(record: &Record, field: Field, [right, unreadable, coarse, wrong]: [&str; 4]) -> String {
    let chosen = match record.fault(field) {
        None => right,
        Some(FieldFault::Missing) => "",
        Some(FieldFault::Unreadable) => unreadable,
        Some(FieldFault::Coarse) => coarse,
        Some(FieldFault::Wrong | FieldFault::Unannounced) => wrong,
    };
    chosen.to_owned()
}

/// Returns the numbers that a record states for truck `id`, from front to rear.
fn numbers(record: &Record, id: usize) -> Vec<String> {
    let right = container_number(id);
    let misread = format!(
        "{}{}{}",
        &right[..5],
        (right.as_bytes()[5] - b'0' + 3) % 10,
        &right[6..]
    );
    let is_expected = record.fault(Field::Number) == Some(FieldFault::Wrong) && record.source != Source::Manifest;
    let wrong = container_number(if is_expected { YARD } else { id + UNANNOUNCED });
    let front = record
        .truck_is(TruckFault::TwoContainers)
        .then(|| container_number(id + SECOND_CONTAINER));
    Vec::from_iter(
        front
            .into_iter()
            .chain([text(record, Field::Number, [&right, &misread, &right[..10], &wrong])]),
    )
}

fn plate(record: &Record, id: usize) -> String {
    let [right, wrong] = [id, id + UNANNOUNCED].map(|id| format!("XK{}", 1000 + id * 37));
    text(
        record,
        Field::Plate,
        [&right, "NOREAD", &format!("{}??", &right[..4]), &wrong],
    )
}

fn time(record: &Record) -> String {
    let exact = format_rfc3339(record.stated_ms());
    let [seconds, minutes] = [19, 16].map(|end| format!("{}Z", &exact[..end]));
    text(record, Field::Time, [&seconds, "########", &minutes, &seconds])
}

fn mass(record: &Record, field: Field, kg: usize, wrong_kg: usize) -> String {
    let unreadable = if field == Field::VehicleMass {
        format!("{kg} kg KEYED")
    } else {
        "#####".to_owned()
    };
    text(
        record,
        field,
        [
            &kg.to_string(),
            &unreadable,
            &format!("{} t", (kg + 500) / 1000),
            &wrong_kg.to_string(),
        ],
    )
}

fn manifest_rows(record: &Record) -> String {
    let (truck, mut numbers) = (record.truck, numbers(record, record.truck.id));
    let (kg, country) = (
        GOODS_KG / numbers.len(),
        if truck.is_targeted { TARGETED_COUNTRY } else { "VN" },
    );
    let sizes = if numbers.len() == 2 {
        ["22G1", "#REF!", "20", "45G1"]
    } else {
        ["45G1", "#REF!", "40", "22G1"]
    };
    let (goods, code) = if truck.cargo == Cargo::Tiles {
        ("Ceramic tiles", "690721")
    } else {
        ("Green coffee in sacks", "090111")
    };
    let party = if truck.cargo == Cargo::ListedParty {
        LISTED_PARTY
    } else {
        "Example Roasters Ltd"
    };
    let bill = if truck.cargo == Cargo::HeldBill {
        HELD_BILL.to_owned()
    } else {
        format!("EXLU5{:07}", truck.id)
    };
    let load = match truck.cargo {
        Cargo::LoadInEmpty => text(record, Field::FullOrEmpty, ["empty", "#REF!", "E", "full"]) + ",,,",
        _ => [
            text(record, Field::FullOrEmpty, ["full", "#REF!", "F", "empty"]),
            text(record, Field::Goods, [goods, "#REF!", "General cargo", "Ceramic tiles"]),
            text(record, Field::Goods, [code, "#REF!", &code[..2], "690721"]),
            mass(record, Field::Mass, kg, kg + EXCESS_KG),
        ]
        .join(","),
    };
    let cells = [
        numbers.pop().unwrap_or_default(),
        country.to_owned(),
        text(record, Field::SizeType, sizes),
        load,
        text(
            record,
            Field::Party,
            [
                party,
                "???????? ????????",
                &party[..party.len() - 4],
                "Nordlicht Handel GmbH",
            ],
        ),
        text(record, Field::Bill, [&bill, "#REF!", &bill[4..], "EXLU30000001"]),
    ];
    let front = numbers.pop().map(|number| {
        format!(
            "{number},{country},22G1,full,{goods},{code},{kg},Example Mills Ltd,EXLU6{:07}\n",
            truck.id
        )
    });
    format!("{}{}\n", front.unwrap_or_default(), cells.join(","))
}

fn ticket_row(story: &Story, record: &Record) -> String {
    let (id, weighed) = (record.truck.id, record.measured());
    let vehicle_kg = 14_000 + weighed.truck.id % 7 * 120;
    let tare_kg = if weighed.truck_is(TruckFault::TwoContainers) {
        4_400
    } else {
        3_900
    };
    let declared_kg = vehicle_kg + tare_kg + GOODS_KG + weighed.serial % 5 * 20;
    let gross_kg = match weighed.truck.cargo {
        Cargo::ExcessMass => declared_kg + EXCESS_KG,
        Cargo::MissingMass => declared_kg - MISSING_KG,
        Cargo::MassBeyondBill => declared_kg + GOODS_KG + EXCESS_KG,
        _ => declared_kg,
    };
    let only_with = |feature, text| if story.has(feature) { text } else { String::new() };
    let cells = [
        record.serial.to_string(),
        time(record),
        only_with(Feature::TicketsHaveNumbers, numbers(record, id).remove(0)),
        only_with(Feature::TicketsHavePlates, plate(record, id)),
        match record.device_is(DeviceFault::Faulty) {
            true => "0".to_owned(),
            false => mass(record, Field::Mass, gross_kg, declared_kg - 100),
        },
        mass(record, Field::VehicleMass, vehicle_kg, vehicle_kg + EXCESS_KG),
    ];
    cells.join(",") + "\n"
}

fn camera_row(record: &Record) -> String {
    let id = record.measured().truck.id;
    let read = match record.device_is(DeviceFault::Faulty) {
        true => "NOREAD,NOREAD".to_owned(),
        false => format!("{},{}", numbers(record, id).join(" / "), plate(record, id)),
    };
    format!("{},{},{read}\n", record.serial, time(record))
}

fn xray_record(record: &Record, accession: &str) -> String {
    let attribute = |(place, number)| format!("<attribute name=\"Container{place}\">{number}</attribute>");
    format!(
        "<manifest><accession>{accession}</accession><createdate>{}</createdate><inspectdone>0</inspectdone>\
         <attributes>{}<attribute name=\"ANPR\">{}</attribute></attributes>\
         <files><file type=\"XRAYJPEG\">XRAY-{accession}-001.png</file></files></manifest>",
        time(record),
        String::from_iter((1..).zip(numbers(record, record.truck.id)).map(attribute)),
        plate(record, record.truck.id),
    )
}

/// Returns a story's writes in the order of time.
pub(crate) fn render(story: &Story, traffic: &Traffic, images: &mut Images) -> Result<Vec<FileWrite>> {
    let (mut writes, mut portal_busy_until_ms) = (Vec::<FileWrite>::new(), BTreeMap::new());
    for record in &traffic.records {
        let accession = format!("7700{:08}", record.serial);
        let (name, header, mut bytes): (String, _, Vec<u8>) = match record.source {
            Source::Manifest => match story.format {
                Some(format) => (String::new(), "", documents::render(story, format, record)),
                None => ("list.csv".into(), LIST_HEADER, manifest_rows(record).into()),
            },
            Source::Portal if record.is_in_log(story) => ("day.log".into(), "", portal::log_lines(record).into()),
            Source::Portal => {
                let name = format!("pass{}_{}.n42", record.serial, numbers(record, record.truck.id)[0]);
                (name, "", portal::n42_file(record).into())
            }
            Source::Camera => (
                "reads.csv".into(),
                "Id,Time,Container,Plate\n",
                camera_row(record).into(),
            ),
            Source::Scale => (
                "tickets.csv".into(),
                "Id,Time,Container,Plate,Gross,Vehicle\n",
                ticket_row(story, record).into(),
            ),
            Source::Xray => (format!("{accession}.xml"), "", xray_record(record, &accession).into()),
            Source::Image => (format!("XRAY-{accession}-001.png"), "", images.file(record)?),
        };
        let length = bytes.len();
        if record.is_broken() {
            // A row keeps its first cells. Other files lose the part that shows a threat.
            bytes.truncate(if header.is_empty() { length / 3 } else { length * 3 / 4 });
        }
        if record.file_is(FileFault::ZeroFilled) {
            bytes.resize(length, 0);
        }
        let mut write = FileWrite {
            at_ms: record.written_ms,
            scanner: (record.source != Source::Manifest).then(|| record.source.scanner(record.lane)),
            name,
            header,
            bytes,
            shows_object: record.measured().truck.cargo == Cargo::HiddenObject && record.is_whole_image(),
            rotates_before: record.file_is(FileFault::Rotated) && record.is_in_log(story),
            archives_after: record.file_is(FileFault::Archived),
        };
        if record.source == Source::Portal && record.is_in_log(story) {
            let is_exported = record.device_is(DeviceFault::ExportsInBatches);
            let logged_ms = match is_exported {
                true => record.at_ms + record.duration_ms + 1000,
                false => record.written_ms + u64::from(record.file_is(FileFault::Doubled)) * 1000,
            };
            let busy_until_ms = portal_busy_until_ms
                .insert(record.lane, logged_ms)
                .unwrap_or(story.start_ms);
            let idle = IDLE_LINES_MS
                .into_iter()
                .filter(|before_ms| record.at_ms - before_ms > busy_until_ms + 1000);
            writes.extend(idle.map(|before_ms| FileWrite {
                at_ms: if is_exported {
                    record.written_ms
                } else {
                    record.at_ms - before_ms
                },
                bytes: portal::idle_line(record, before_ms).into(),
                rotates_before: false,
                archives_after: false,
                ..write.clone()
            }));
        }
        if record.source == Source::Manifest && story.has_habit(Habit::SentTwice) {
            writes.push(write.clone());
            write.at_ms += RESEND_AFTER_MS;
        }
        if record.file_is(FileFault::Doubled) {
            writes.push(write.clone());
            write.at_ms += 1000;
            if !record.is_in_log(story) {
                write.name.insert_str(0, "Copy of ");
            }
        }
        writes.push(write);
    }
    writes.sort_by_key(|write| write.at_ms);
    Ok(writes)
}

/// Creates the folders, mappings and configuration of a gateway in `root`. Returns the configuration's path.
pub(crate) fn configure_gateway(story: &Story, devices: &[Source], root: &Path) -> Result<PathBuf> {
    let mut config = format!("state_dir = 'state'\nincomplete_timeout_s = {INCOMPLETE_TIMEOUT_S}\ntime_zone = 'UTC'\n");
    for (lane, source) in story
        .lanes()
        .flat_map(|lane| devices.iter().map(move |source| (lane, *source)))
    {
        let name = source.scanner(lane);
        fs::create_dir(root.join(&name))?;
        config += &format!("[scanners.{name}]\nfolder = '{name}'\n");
        let mut mapping = "id = 'Id'\ntime = 'Time'\ncontainers = ['Container']\nplates = ['Plate']\n".to_owned();
        mapping += match source {
            Source::Camera => "camera = true\n",
            Source::Scale => "gross_mass = 'Gross'\nvehicle_mass = 'Vehicle'\nmass_unit = 'kg'\n",
            _ => continue,
        };
        if story
            .mishaps
            .iter()
            .any(|(_, mishap)| *mishap == Mishap::Field(source, Field::Time, FieldFault::Coarse))
        {
            mapping += "time_format = '%Y-%m-%dT%H:%MZ'\n";
        }
        fs::write(root.join(format!("{name}.toml")), mapping)?;
        config += &format!("mapping = '{name}.toml'\n");
    }
    let path = root.join("gateway.toml");
    fs::write(&path, config)?;
    Ok(path)
}

impl FileWrite {
    /// Returns the content of a new file.
    pub(crate) fn with_header(&self) -> Vec<u8> {
        [self.header.as_bytes(), &self.bytes].concat()
    }

    /// Writes the bytes to the scanner's folder.
    pub fn apply(&self, folder: &Path) -> Result<()> {
        let append = |path: &Path, bytes: &[u8]| {
            let mut file = File::options().create(true).append(true).open(path)?;
            file.write_all(bytes)?;
            // The gateway treats a time in whole seconds as rounded.
            file.set_modified(UNIX_EPOCH + Duration::from_millis(self.at_ms) + Duration::from_micros(1))
        };
        let path = folder.join(&self.name);
        if !path.exists() {
            append(&path, self.header.as_bytes())?;
        }
        if self.rotates_before {
            append(&folder.join(format!("{}.1", self.name)), &fs::read(&path)?)?;
            fs::write(&path, vec![0; ROTATED_BYTES])?;
        }
        append(&path, &self.bytes)?;
        if self.archives_after {
            let archive = folder.join(format!("archive{}", self.at_ms / 1000 % 1000));
            fs::create_dir_all(&archive)?;
            fs::rename(&path, archive.join(&self.name))?;
        }
        Ok(())
    }
}
