//! The catalogue of mishaps: every fault of every field, file, device and truck.

/// A writer of files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Manifest,
    Portal,
    Camera,
    Scale,
    /// The X-ray scanner's XML record.
    Xray,
    /// The X-ray scanner's image file.
    Image,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    Number,
    Plate,
    Time,
    Mass,
    VehicleMass,
    Counts,
    Background,
    Pixels,
    SizeType,
    FullOrEmpty,
    Goods,
    Party,
    Bill,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FieldFault {
    Missing,
    Unreadable,
    Coarse,
    /// Wrong but valid. A number becomes that of a container in the yard.
    Wrong,
    /// A valid number that no document names.
    Unannounced,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FileFault {
    Lost,
    Late,
    Doubled,
    /// Written after the next truck's record.
    Reordered,
    Cut,
    ZeroFilled,
    /// The log is copied and truncated while the device keeps its offset, so it then begins with zeros.
    Rotated,
    /// Moved to a subdirectory as soon as it is written.
    Archived,
}

/// A fault that begins with one truck and lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DeviceFault {
    Silent,
    /// Repeats its last measurement.
    Stuck,
    /// Measures nothing useful, and shows it.
    Faulty,
    ClockOffSeconds(i64),
    /// Its gateway delivers nothing for eight minutes, and reports that backlog.
    Backlog,
    /// Writes its records only every 15 minutes. Its gateway knows nothing of that, and reports no backlog.
    ExportsInBatches,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TruckFault {
    WaitsAfterPortalSeconds(u64),
    WaitsBeforeXraySeconds(u64),
    StopsInPortal,
    CloseBehind,
    /// Backs up, and so passes the portal and the weighbridge twice.
    Reverses,
    /// Also carries a compliant container, which is the only one that portal and weighbridge name.
    TwoContainers,
    /// Every device misreads the same digit.
    DirtyNumber,
    TakesTrialLane,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mishap {
    Field(Source, Field, FieldFault),
    File(Source, FileFault),
    Device(Source, DeviceFault),
    Truck(TruckFault),
}

impl Source {
    pub(crate) const DEVICES: [Self; 4] = [Self::Portal, Self::Camera, Self::Scale, Self::Xray];

    pub(crate) fn device(self) -> Self {
        if self == Self::Image { Self::Xray } else { self }
    }

    /// Returns the name of the device on `lane`, which is also that of its folder.
    pub(crate) fn scanner(self, lane: u32) -> String {
        format!("{:?}{lane}", self.device()).to_lowercase()
    }

    fn fields(self) -> &'static [Field] {
        use Field::*;
        match self {
            Self::Manifest => &[Number, SizeType, FullOrEmpty, Goods, Mass, Party, Bill],
            Self::Portal => &[Number, Time, Counts, Background],
            Self::Camera | Self::Xray => &[Number, Plate, Time],
            Self::Scale => &[Number, Plate, Time, Mass, VehicleMass],
            Self::Image => &[Pixels],
        }
    }

    fn file_faults(self) -> &'static [FileFault] {
        use FileFault::*;
        match self {
            Self::Manifest => &[Lost, Late, Doubled, Cut, ZeroFilled],
            Self::Xray | Self::Image => &[Lost, Late, Doubled, Reordered, Cut, ZeroFilled, Archived],
            _ => &[Lost, Late, Doubled, Reordered, Cut, ZeroFilled, Rotated, Archived],
        }
    }
}

impl Mishap {
    pub(crate) fn catalogue() -> Vec<Self> {
        use {DeviceFault::*, FieldFault::*, TruckFault::*};
        let mut all = Vec::new();
        for source in Source::DEVICES.into_iter().chain([Source::Image, Source::Manifest]) {
            for &field in source.fields() {
                all.extend([Missing, Unreadable, Coarse, Wrong].map(|fault| Self::Field(source, field, fault)));
            }
            all.extend(source.file_faults().iter().map(|&fault| Self::File(source, fault)));
        }
        for source in Source::DEVICES {
            all.push(Self::Field(source, Field::Number, Unannounced));
            all.extend([Silent, Stuck, Faulty, Backlog].map(|fault| Self::Device(source, fault)));
            all.extend([-3600, -45, -12, 12, 45, 3600].map(|offset| Self::Device(source, ClockOffSeconds(offset))));
        }
        for seconds in [50, 150] {
            all.extend([WaitsAfterPortalSeconds(seconds), WaitsBeforeXraySeconds(seconds)].map(Self::Truck));
        }
        all.extend(
            [
                StopsInPortal,
                CloseBehind,
                Reverses,
                TwoContainers,
                DirtyNumber,
                TakesTrialLane,
            ]
            .map(Self::Truck),
        );
        all.extend(
            [Source::Portal, Source::Camera, Source::Scale].map(|source| Self::Device(source, ExportsInBatches)),
        );
        all
    }

    pub(crate) fn source(self) -> Option<Source> {
        match self {
            Self::Field(source, ..) | Self::File(source, _) | Self::Device(source, _) => Some(source),
            Self::Truck(_) => None,
        }
    }
}
