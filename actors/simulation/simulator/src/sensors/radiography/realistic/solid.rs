//! The solids that scenes are built from.
//!
//! Lengths are in millimetres: `x` runs from the container's front to its doors, `y` up from the floor, and `z` across
//! from the centre line, away from the side view's source. Every cross-section of a solid is a rectangle, which is
//! cheap to project.

use std::ops::Range;

use crate::sensors::radiography::material::Material;

/// An interval on one axis.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Span {
    pub(super) from: f64,
    pub(super) to: f64,
}

impl From<Range<f64>> for Span {
    fn from(range: Range<f64>) -> Self {
        Self {
            from: range.start,
            to: range.end,
        }
    }
}

impl Span {
    /// The identity element of `hull`.
    pub(super) const EMPTY: Self = Self {
        from: f64::INFINITY,
        to: f64::NEG_INFINITY,
    };

    pub(super) fn around(middle: f64, length: f64) -> Self {
        (middle - length / 2.0..middle + length / 2.0).into()
    }

    pub(super) fn starting_at(from: f64, length: f64) -> Self {
        (from..from + length).into()
    }

    pub(super) fn length(self) -> f64 {
        self.to - self.from
    }

    pub(super) fn middle(self) -> f64 {
        self.at(0.5)
    }

    /// Interpolates linearly from `from` (0) to `to` (1).
    pub(super) fn at(self, fraction: f64) -> f64 {
        self.from + fraction * self.length()
    }

    pub(super) fn contains(self, point: f64) -> bool {
        (self.from..self.to).contains(&point)
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.from < other.to && other.from < self.to
    }

    pub(super) fn intersection(self, other: Self) -> Self {
        (self.from.max(other.from)..self.to.min(other.to)).into()
    }

    pub(super) fn hull(self, other: Self) -> Self {
        (self.from.min(other.from)..self.to.max(other.to)).into()
    }

    pub(super) fn shifted(self, by: f64) -> Self {
        (self.from + by..self.to + by).into()
    }

    /// Extends both ends by `margin`.
    pub(super) fn widened(self, margin: f64) -> Self {
        (self.from - margin..self.to + margin).into()
    }

    /// Scales the span about its midpoint.
    pub(super) fn scaled(self, factor: f64) -> Self {
        Self::around(self.middle(), self.length() * factor)
    }

    /// Shifts the span as little as needed to fit in `limits`, or centres it if it is too long.
    pub(super) fn moved_into(self, limits: Self) -> Self {
        let slack = (limits.length() - self.length()).max(0.0) / 2.0;
        Self::around(
            self.middle().clamp(limits.middle() - slack, limits.middle() + slack),
            self.length(),
        )
    }

    /// Splits the span into `parts` equal parts.
    pub(super) fn split(self, parts: usize) -> impl Iterator<Item = Self> + Clone {
        let length = self.length() / parts as f64;
        (0..parts).map(move |part| Self::starting_at(self.from + part as f64 * length, length))
    }

    /// Splits the span into one or more equal parts of approximately `length`.
    pub(super) fn split_every(self, length: f64) -> impl Iterator<Item = Self> + Clone {
        self.split((libm::round(self.length() / length) as usize).max(1))
    }
}

/// A solid's rectangular cross-section at one `x`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct CrossSection {
    pub(super) y: Span,
    pub(super) z: Span,
}

impl CrossSection {
    /// Subtracts `holes` and calls `emit` with each remaining rectangle.
    pub(super) fn subtract(self, holes: &[Self], emit: &mut impl FnMut(Self)) {
        let hit = |hole: &Self| hole.y.overlaps(self.y) && hole.z.overlaps(self.z);
        let Some(index) = holes.iter().position(hit) else {
            return emit(self);
        };
        let (y, z) = (self.y.intersection(holes[index].y), self.z.intersection(holes[index].z));
        let remainders: [(Span, Span); 4] = [
            ((self.y.from..y.from).into(), self.z),
            ((y.to..self.y.to).into(), self.z),
            (y, (self.z.from..z.from).into()),
            (y, (z.to..self.z.to).into()),
        ];
        for (y, z) in remainders {
            if y.length() > 0.0 && z.length() > 0.0 {
                Self { y, z }.subtract(&holes[index + 1..], emit);
            }
        }
    }
}

/// How a solid narrows towards its front and back.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Shape {
    Cuboid,
    /// An upright cylinder.
    Drum,
    /// A cylinder that lies across the container.
    Wheel,
    /// A rounded shape, such as a sack or holdall.
    Cushion,
    /// A cuboid with rounded corners.
    Bale,
    /// Flat below, bulging at the sides, with a domed top.
    Dome,
}

/// A body of uniform material and density.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Solid {
    pub(super) x: Span,
    /// The vertical extent at the midpoint of `x`.
    pub(super) y: Span,
    pub(super) z: Span,
    pub(super) material: Material,
    /// In g/cm³. A negative density hollows out another solid.
    pub(super) density: f64,
    shape: Shape,
    /// Slopes of the bottom and top faces along `x`.
    slopes: (f64, f64),
}

impl Solid {
    /// Creates a cuboid.
    pub(super) fn new(
        material: Material,
        density: f64,
        x: impl Into<Span>,
        y: impl Into<Span>,
        z: impl Into<Span>,
    ) -> Self {
        Self {
            x: x.into(),
            y: y.into(),
            z: z.into(),
            material,
            density,
            shape: Shape::Cuboid,
            slopes: (0.0, 0.0),
        }
    }

    pub(super) fn shaped(self, shape: Shape) -> Self {
        Self { shape, ..self }
    }

    pub(super) fn sloped(self, bottom: f64, top: f64) -> Self {
        Self {
            slopes: (bottom, top),
            ..self
        }
    }

    /// Returns the solid and its mirror image across the centre line.
    pub(super) fn on_both_sides(self) -> [Self; 2] {
        [
            self,
            Self {
                z: (-self.z.to..-self.z.from).into(),
                ..self
            },
        ]
    }

    /// Returns a ring: the solid plus an axial bore of negative density. The bore's diameter is `ratio` times the
    /// solid's.
    pub(super) fn with_bore(self, ratio: f64) -> [Self; 2] {
        let (y, z) = match self.shape {
            Shape::Drum => (self.y, self.z.scaled(ratio)),
            _ => (self.y.scaled(ratio), self.z),
        };
        [
            self,
            Self {
                x: self.x.scaled(ratio),
                y,
                z,
                density: -self.density,
                ..self
            },
        ]
    }

    /// Rounds the solid along `z` by splitting it into slices that shrink towards its sides.
    pub(super) fn rounded(self) -> impl Iterator<Item = Self> {
        let slices = self.z.split(5).zip([0.66, 0.92, 1.0, 0.92, 0.66]);
        slices.map(move |(z, size)| Self {
            x: self.x.scaled(size),
            y: self.y.scaled(size),
            z,
            ..self
        })
    }

    /// Returns the full vertical extent, including slopes.
    pub(super) fn y_bounds(&self) -> Span {
        let half = self.x.length() / 2.0;
        (self.y.from - self.slopes.0.abs() * half..self.y.to + self.slopes.1.abs() * half).into()
    }

    #[inline]
    pub(super) fn cross_section(&self, x: f64) -> CrossSection {
        let along = x - self.x.middle();
        let (mut y, mut z) = (self.y, self.z);
        if self.shape != Shape::Cuboid {
            let off_centre = 2.0 * along / self.x.length();
            let squared = off_centre * off_centre;
            // Returns the chord length relative to the diameter, given an even power of `off_centre`. The second power
            // gives a circular outline, and higher powers make the outline more rectangular.
            let chord = |power: f64| (1.0 - power).max(0.0).sqrt();
            match self.shape {
                Shape::Cuboid => {}
                Shape::Drum => z = z.scaled(chord(squared)),
                Shape::Wheel => y = y.scaled(chord(squared)),
                Shape::Cushion => y = y.scaled(chord(squared * squared * squared)),
                Shape::Bale => {
                    let scale = 0.7 + 0.3 * chord(squared * squared * squared * squared);
                    (y, z) = (y.scaled(scale), z.scaled(scale));
                }
                Shape::Dome => {
                    y.to = y.at(0.8 + 0.2 * chord(squared));
                    z = z.scaled(chord(squared * squared * squared));
                }
            }
        }
        let bottom = y.from + self.slopes.0 * along;
        CrossSection {
            y: (bottom..(y.to + self.slopes.1 * along).max(bottom)).into(),
            z,
        }
    }

    /// Returns the solid's mass, excluding `cavities`.
    fn mass_kg(&self, cavities: &[Self]) -> f64 {
        let overlapping_cavities: Vec<&Self> = cavities.iter().filter(|cavity| cavity.x.overlaps(self.x)).collect();
        let slices = if self.shape == Shape::Cuboid && overlapping_cavities.is_empty() {
            1
        } else {
            16
        };
        let (mut mm3, mut holes) = (0.0, Vec::new());
        for slice in self.x.split(slices) {
            let x = slice.middle();
            holes.clear();
            holes.extend(
                overlapping_cavities
                    .iter()
                    .filter(|cavity| cavity.x.contains(x))
                    .map(|cavity| cavity.cross_section(x)),
            );
            self.cross_section(x).subtract(&holes, &mut |part| {
                mm3 += slice.length() * part.y.length() * part.z.length()
            });
        }
        self.density * mm3 / 1e6
    }
}

/// Returns the total mass of `solids`, excluding `cavities`.
pub(super) fn mass_kg(solids: &[Solid], cavities: &[Solid]) -> f64 {
    solids.iter().map(|solid| solid.mass_kg(cavities)).sum()
}

/// Scales densities so that the mass of `solids`, excluding `cavities`, equals `kg`.
pub(super) fn set_mass(solids: &mut [Solid], cavities: &[Solid], kg: f64) {
    let current_kg = mass_kg(solids, cavities);
    if current_kg > 0.0 {
        solids.iter_mut().for_each(|solid| solid.density *= kg / current_kg);
    }
}

/// Returns the axis-aligned bounding box of `solids` as `[x, y, z]`.
pub(super) fn bounds(solids: &[Solid]) -> [Span; 3] {
    solids.iter().fold([Span::EMPTY; 3], |[x, y, z], solid| {
        [x.hull(solid.x), y.hull(solid.y_bounds()), z.hull(solid.z)]
    })
}

#[cfg(test)]
mod tests {
    use std::f64::consts::FRAC_PI_4;

    use super::*;
    use crate::sensors::radiography::material::WATER_RICH;

    fn cubic_metre() -> Solid {
        Solid::new(WATER_RICH, 1.0, 0.0..1_000.0, 0.0..1_000.0, 0.0..1_000.0)
    }

    #[test]
    fn ring_mass_is_cylinder_minus_bore() {
        for shape in [Shape::Drum, Shape::Wheel] {
            let kg = mass_kg(&cubic_metre().shaped(shape).with_bore(0.5), &[]);
            assert!((kg / (750.0 * FRAC_PI_4) - 1.0).abs() < 0.01, "{shape:?}: {kg}");
        }
    }

    #[test]
    fn overlapping_cavities_are_subtracted_once() {
        let cavity = |y: Range<f64>| Solid::new(WATER_RICH, 0.0, 0.0..500.0, y, 250.0..750.0);
        let kg = mass_kg(&[cubic_metre()], &[cavity(200.0..600.0), cavity(400.0..1_200.0)]);
        assert!((kg - 800.0).abs() < 1e-6, "{kg}");
    }
}
