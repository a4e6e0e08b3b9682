//! Generates the synthetic objects to project. Training and testing use different generators, so a model cannot pass
//! the test by recognising the generator.

use std::f64::consts::{PI, TAU};

use portcullis_domain::evidence::ThreatFamily;

use crate::noise::Noise;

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
    /// The shapes used to train a site model. Repeated entries are used proportionally more often.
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
    middle: (f64, f64),
    half: (f64, f64),
    /// The sine and cosine of the rotation angle.
    turn: (f64, f64),
    /// In g/cm².
    areal: f64,
    profile: Profile,
}

/// A randomly generated object.
pub(super) struct Object {
    pieces: Vec<Piece>,
    /// The horizontal and vertical distance from the centre to the bounding box, in metres.
    pub(super) reach: (f64, f64),
}

fn between(noise: &mut Noise, low: f64, high: f64) -> f64 {
    low + noise.unit() * (high - low)
}

fn scale(noise: &mut Noise, low: f64, high: f64) -> f64 {
    low * libm::pow(high / low, noise.unit())
}

impl Object {
    pub(super) fn draw(shape: Shape, noise: &mut Noise) -> Self {
        let some = |noise: &mut Noise, most: f64| 1 + (noise.unit() * most) as usize;
        let (width, height, areal, count) = match shape {
            Shape::Bags => (0.6, 0.35, 25.0, 3),
            Shape::Body => (0.5, 0.9, 22.0, 1),
            Shape::DenseBlock => (0.14, 0.14, 120.0, 1),
            Shape::Rods => (0.8, 0.06, 20.0, 4),
            Shape::Boxes | Shape::Lumps => {
                let (side, aspect) = (scale(noise, 0.22, 0.85), scale(noise, 0.65, 1.55));
                let count = if noise.chance(0.5) { 1 } else { some(noise, 4.0) };
                (side * aspect, side / aspect, scale(noise, 12.0, 50.0), count)
            }
            Shape::Bars => {
                let size = (scale(noise, 0.4, 1.3), scale(noise, 0.04, 0.12));
                (size.0, size.1, scale(noise, 12.0, 45.0), some(noise, 6.0))
            }
            Shape::Ingots => {
                let side = scale(noise, 0.09, 0.26);
                (side, side * scale(noise, 0.7, 1.4), scale(noise, 45.0, 200.0), 1)
            }
        };
        let lean = match shape {
            Shape::Bars if noise.chance(0.2) => noise.unit() * PI,
            _ => 0.0,
        };
        let tilt = if shape == Shape::Boxes { 0.12 } else { 0.25 };
        let pieces: Vec<Piece> = (0..count)
            .map(|piece| {
                let away = f64::from(piece > 0);
                let size = between(noise, 0.75, 1.3) / 2.0;
                Piece {
                    middle: (
                        away * noise.normal() * width * 0.5,
                        away * noise.normal() * height * 0.7,
                    ),
                    half: (width * size, height * size),
                    turn: libm::sincos(lean + tilt * noise.normal()),
                    areal: areal * between(noise, 0.7, 1.3),
                    profile: Profile::draw(shape, noise),
                }
            })
            .collect();
        let reach = pieces.iter().fold((0.0_f64, 0.0_f64), |reach, piece| {
            let (sin, cos) = (piece.turn.0.abs(), piece.turn.1.abs());
            let along = piece.middle.0.abs() + 1.4 * (piece.half.0 * cos + piece.half.1 * sin);
            let down = piece.middle.1.abs() + 1.4 * (piece.half.0 * sin + piece.half.1 * cos);
            (reach.0.max(along), reach.1.max(down))
        });
        Self { pieces, reach }
    }

    /// Returns the areal mass at a point, in g/cm².
    pub(super) fn areal(&self, x: f64, y: f64) -> f64 {
        let of = |piece: &Piece| {
            let (x, y, (sin, cos)) = (x - piece.middle.0, y - piece.middle.1, piece.turn);
            let (u, v) = ((x * cos + y * sin) / piece.half.0, (y * cos - x * sin) / piece.half.1);
            piece.areal * piece.profile.at(u, v)
        };
        self.pieces.iter().map(of).sum()
    }
}

impl Profile {
    fn draw(shape: Shape, noise: &mut Noise) -> Self {
        let lump = |noise: &mut Noise| {
            let harmonics = [0.12, 0.12, 0.1].map(|most| (most * noise.unit(), TAU * noise.unit()));
            Self::Lump(scale(noise, 0.15, 0.8), harmonics)
        };
        match shape {
            Shape::Bags | Shape::Body | Shape::DenseBlock | Shape::Rods => {
                Self::Superellipsoid(between(noise, 2.0, 5.0))
            }
            Shape::Lumps => lump(noise),
            Shape::Ingots if noise.chance(0.5) => lump(noise),
            Shape::Boxes | Shape::Ingots => Self::Box(between(noise, 0.05, 0.5)),
            Shape::Bars => Self::Tube(between(noise, -1.0, 0.6).max(0.0)),
        }
    }

    /// Returns the thickness as a fraction of the maximum. The piece spans about -1 to 1 in both coordinates.
    fn at(self, u: f64, v: f64) -> f64 {
        if u.abs().max(v.abs()) >= 1.4 {
            return 0.0;
        }
        match self {
            Self::Superellipsoid(power) => {
                let left = 1.0 - libm::pow(u.abs(), power) - libm::pow(v.abs(), power);
                libm::pow(left.max(0.0), 1.0 / power)
            }
            Self::Box(bevel) => ((1.0 - u.abs()) / bevel).clamp(0.0, 1.0) * ((1.0 - v.abs()) / bevel).clamp(0.0, 1.0),
            Self::Lump(power, harmonics) => {
                let angle = libm::atan2(v, u);
                let waves = (2..).zip(harmonics);
                let waves = waves.map(|(order, (size, phase))| size * libm::cos(f64::from(order) * angle + phase));
                let radius = 1.0 + waves.sum::<f64>();
                libm::pow((1.0 - (u * u + v * v) / (radius * radius)).max(0.0), power)
            }
            Self::Tube(_) if u.abs() > 1.0 => 0.0,
            Self::Tube(bore) => (1.0 - v * v).max(0.0).sqrt() - (bore * bore - v * v).max(0.0).sqrt(),
        }
    }
}
