//! Generates the synthetic objects to project. Training and testing use different generators, so a model cannot pass
//! the test by recognising the generator.

use std::f64::consts::{PI, TAU};

use portcullis_domain::evidence::ThreatFamily;

use crate::noise::SeededRng;

/// A family of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Shape {
    /// Three rounded bags of 60 x 35 cm and 25 g/cm².
    Bags,
    /// A rounded body of 50 x 90 cm and 22 g/cm².
    Body,
    /// A block of 14 x 14 cm and 120 g/cm².
    DenseBlock,
    /// Four rods of 80 x 6 cm and 20 g/cm².
    Rods,
    /// Boxes with bevelled edges, alone or in a heap.
    Boxes,
    /// Lumps with an irregular outline.
    Lumps,
    /// Tubes and bars.
    Bars,
    /// Small, thick pieces of metal.
    Ingots,
}

impl Shape {
    /// The shapes used for testing. They are superellipsoids, which training never uses.
    pub const TESTING: [Self; 4] = [Self::Bags, Self::Body, Self::DenseBlock, Self::Rods];
    /// The shapes used to train a port's own image model. Repeated entries are used proportionally more often.
    pub const TRAINING: [Self; 7] = [
        Self::Lumps,
        Self::Bars,
        Self::Ingots,
        Self::Lumps,
        Self::Boxes,
        Self::Bars,
        Self::Lumps,
    ];

    /// Returns the display name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bags => "bags",
            Self::Body => "body",
            Self::DenseBlock => "dense block",
            Self::Rods => "rods",
            Self::Boxes => "boxes",
            Self::Lumps => "lumps",
            Self::Bars => "bars",
            Self::Ingots => "ingots",
        }
    }

    /// Returns the threat family that the shape represents.
    pub fn family(self) -> ThreatFamily {
        match self {
            Self::Bags | Self::Boxes | Self::Lumps => ThreatFamily::Narcotics,
            Self::Body => ThreatFamily::People,
            Self::DenseBlock | Self::Ingots => ThreatFamily::Nuclear,
            Self::Rods | Self::Bars => ThreatFamily::Weapons,
        }
    }
}

/// The thickness profile of a piece, from its centre to its edge.
#[derive(Clone, Copy)]
enum Profile {
    /// A superellipsoid with the given exponent.
    Superellipsoid(f64),
    /// A flat top with a bevel over the given fraction of the half-width.
    Box(f64),
    /// A dome with the given exponent, whose outline is perturbed by three `(amplitude, phase)` harmonics.
    Lump(f64, [(f64, f64); 3]),
    /// A cylinder on its side, whose bore is the given fraction of its diameter.
    Tube(f64),
}

/// One piece of an object. Coordinates are in metres, relative to the object's centre.
struct Piece {
    centre: (f64, f64),
    half_size: (f64, f64),
    /// The sine and cosine of the rotation angle.
    rotation: (f64, f64),
    /// In g/cm².
    peak_areal_mass: f64,
    profile: Profile,
}

/// A randomly generated object.
pub(super) struct Object {
    pieces: Vec<Piece>,
    /// The horizontal and vertical distance from the centre to the bounding box, in metres.
    pub(super) half_extent: (f64, f64),
}

fn uniform(rng: &mut SeededRng, low: f64, high: f64) -> f64 {
    low + rng.unit() * (high - low)
}

fn log_uniform(rng: &mut SeededRng, low: f64, high: f64) -> f64 {
    low * libm::pow(high / low, rng.unit())
}

impl Object {
    pub(super) fn random(shape: Shape, rng: &mut SeededRng) -> Self {
        let count_up_to = |rng: &mut SeededRng, max: f64| 1 + (rng.unit() * max) as usize;
        let (width, height, areal_mass, count) = match shape {
            Shape::Bags => (0.6, 0.35, 25.0, 3),
            Shape::Body => (0.5, 0.9, 22.0, 1),
            Shape::DenseBlock => (0.14, 0.14, 120.0, 1),
            Shape::Rods => (0.8, 0.06, 20.0, 4),
            Shape::Boxes | Shape::Lumps => {
                let (side, aspect) = (log_uniform(rng, 0.22, 0.85), log_uniform(rng, 0.65, 1.55));
                let count = if rng.chance(0.5) { 1 } else { count_up_to(rng, 4.0) };
                (side * aspect, side / aspect, log_uniform(rng, 12.0, 50.0), count)
            }
            Shape::Bars => {
                let size = (log_uniform(rng, 0.4, 1.3), log_uniform(rng, 0.04, 0.12));
                (size.0, size.1, log_uniform(rng, 12.0, 45.0), count_up_to(rng, 6.0))
            }
            Shape::Ingots => {
                let side = log_uniform(rng, 0.09, 0.26);
                (
                    side,
                    side * log_uniform(rng, 0.7, 1.4),
                    log_uniform(rng, 45.0, 200.0),
                    1,
                )
            }
        };
        let base_angle = match shape {
            Shape::Bars if rng.chance(0.2) => rng.unit() * PI,
            _ => 0.0,
        };
        let angle_sigma = if shape == Shape::Boxes { 0.12 } else { 0.25 };
        let pieces: Vec<Piece> = (0..count)
            .map(|piece| {
                let offset_factor = f64::from(piece > 0);
                let size = uniform(rng, 0.75, 1.3) / 2.0;
                Piece {
                    centre: (
                        offset_factor * rng.normal() * width * 0.5,
                        offset_factor * rng.normal() * height * 0.7,
                    ),
                    half_size: (width * size, height * size),
                    rotation: libm::sincos(base_angle + angle_sigma * rng.normal()),
                    peak_areal_mass: areal_mass * uniform(rng, 0.7, 1.3),
                    profile: Profile::random(shape, rng),
                }
            })
            .collect();
        let half_extent = pieces.iter().fold((0.0_f64, 0.0_f64), |half_extent, piece| {
            let (sin, cos) = (piece.rotation.0.abs(), piece.rotation.1.abs());
            let extent_x = piece.centre.0.abs() + 1.4 * (piece.half_size.0 * cos + piece.half_size.1 * sin);
            let extent_y = piece.centre.1.abs() + 1.4 * (piece.half_size.0 * sin + piece.half_size.1 * cos);
            (half_extent.0.max(extent_x), half_extent.1.max(extent_y))
        });
        Self { pieces, half_extent }
    }

    /// Returns the areal mass at a point, in g/cm².
    pub(super) fn areal_mass_at(&self, x: f64, y: f64) -> f64 {
        let mass_of = |piece: &Piece| {
            let (x, y, (sin, cos)) = (x - piece.centre.0, y - piece.centre.1, piece.rotation);
            let (u, v) = (
                (x * cos + y * sin) / piece.half_size.0,
                (y * cos - x * sin) / piece.half_size.1,
            );
            piece.peak_areal_mass * piece.profile.thickness_at(u, v)
        };
        self.pieces.iter().map(mass_of).sum()
    }
}

impl Profile {
    fn random(shape: Shape, rng: &mut SeededRng) -> Self {
        let lump = |rng: &mut SeededRng| {
            let harmonics = [0.12, 0.12, 0.1].map(|max_amplitude| (max_amplitude * rng.unit(), TAU * rng.unit()));
            Self::Lump(log_uniform(rng, 0.15, 0.8), harmonics)
        };
        match shape {
            Shape::Bags | Shape::Body | Shape::DenseBlock | Shape::Rods => Self::Superellipsoid(uniform(rng, 2.0, 5.0)),
            Shape::Lumps => lump(rng),
            Shape::Ingots if rng.chance(0.5) => lump(rng),
            Shape::Boxes | Shape::Ingots => Self::Box(uniform(rng, 0.05, 0.5)),
            Shape::Bars => Self::Tube(uniform(rng, -1.0, 0.6).max(0.0)),
        }
    }

    /// Returns the thickness as a fraction of the maximum. The piece spans about -1 to 1 in both coordinates.
    fn thickness_at(self, u: f64, v: f64) -> f64 {
        if u.abs().max(v.abs()) >= 1.4 {
            return 0.0;
        }
        match self {
            Self::Superellipsoid(exponent) => {
                let remainder = 1.0 - libm::pow(u.abs(), exponent) - libm::pow(v.abs(), exponent);
                libm::pow(remainder.max(0.0), 1.0 / exponent)
            }
            Self::Box(bevel) => ((1.0 - u.abs()) / bevel).clamp(0.0, 1.0) * ((1.0 - v.abs()) / bevel).clamp(0.0, 1.0),
            Self::Lump(exponent, harmonics) => {
                let angle = libm::atan2(v, u);
                let waves = (2..).zip(harmonics);
                let waves =
                    waves.map(|(order, (amplitude, phase))| amplitude * libm::cos(f64::from(order) * angle + phase));
                let radius = 1.0 + waves.sum::<f64>();
                libm::pow((1.0 - (u * u + v * v) / (radius * radius)).max(0.0), exponent)
            }
            Self::Tube(_) if u.abs() > 1.0 => 0.0,
            Self::Tube(bore) => (1.0 - v * v).max(0.0).sqrt() - (bore * bore - v * v).max(0.0).sqrt(),
        }
    }
}
