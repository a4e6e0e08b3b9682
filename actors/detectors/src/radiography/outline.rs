//! Where the container is in an image, in pixels.

/// Column and row of the four corners: top left, top right, bottom right, bottom left.
pub type Corners = [(u32, u32); 4];

/// A rectangle of pixels: left, top, right and bottom, the last two exclusive.
pub type Bounds = [u32; 4];

/// Where the container is in an image.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outline {
    /// The container from end to end and from under its roof to its floor; two of them, left to right, if the chassis carries two.
    pub boxes: Vec<Corners>,
    /// Both ends of every box are in the image.
    pub whole: bool,
    /// The front of the container is at its first column.
    pub front_at_left: bool,
    /// The refrigeration unit, which is part of its box.
    pub reefer_unit: Option<Corners>,
}
