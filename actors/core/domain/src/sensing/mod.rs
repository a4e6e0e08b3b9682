//! Lanes and their devices, raw readings, and the evidence derived from them.

pub mod barrier;
pub mod calendar;
pub(crate) mod custom;
pub mod device_duty;
pub mod device_mark;
pub(crate) mod device_reason;
pub mod evidence;
pub mod gas;
pub mod lane;
pub(crate) mod modality;
pub mod model;
pub mod reading;
pub mod scan;
mod sketch;
