//! Preprocesses a magnetic profile: validates it, downsamples it, normalises it by the noise, and removes the vehicle's
//! field and the common mode (the signal that all sensors share). The removed components span the nuisance subspace,
//! which dipole fits ignore.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::reading::{MAGNETIC_SENSORS_MAX, MAGNETIC_VALUES_MAX, MagneticProfile};

use super::drift::DriftFilter;
use super::nuisance::{
    Column, Columns, Gram, INDEPENDENCE_TOLERANCE, NuisanceSubspace, ProjectedColumns, inner_product,
};
use super::{anderson, vehicle};

/// Minimum number of samples in a usable profile.
const SAMPLES_MIN: usize = 16;
/// Larger profiles are downsampled to about this many values by averaging adjacent samples.
const TARGET_VALUES: usize = 2_048;
/// Samples are used up to this distance beyond either end of the container.
const MARGIN_M: f64 = 1.5;
/// Relative error of the vehicle model. Panels are bent, axle positions vary, and a sensor does not measure exactly the
/// component along the Earth's field.
const MODEL_ERROR: f64 = 0.02;
/// A dipole is observable only if at least this fraction of its power lies outside the nuisance subspace.
pub(super) const MIN_OBSERVABLE_FRACTION: f64 = 0.005;

/// A position in the container, in metres: distance from the front, offset left of centre, and height above the road.
pub(super) type Position = [f64; 3];

/// A sensor's position, in metres.
#[derive(Debug, Clone, Copy)]
pub(super) struct SensorPosition {
    x: f64,
    y: f64,
    z: f64,
}

/// A preprocessed profile to which dipoles can be fitted. With the common mode removed, it holds only the differences
/// between sensors, as a gradiometer would measure them.
#[derive(Debug, Clone)]
pub(super) struct Gradient {
    pub(super) sensors: Vec<SensorPosition>,
    /// The x coordinate of the container's front at each retained sample, in metres.
    positions: Vec<f64>,
    earth_direction: [f64; 3],
    /// Length of the container, in metres.
    pub(super) length: f64,
    /// Fraction of the container that passed the sensors.
    pub(super) coverage: f64,
    /// Standard deviation of the noise in each value, in picotesla.
    noise: Column,
    /// Whitening filter for per-sensor drift, if the drift is significant. Applied to both the measurement and the
    /// dipole responses.
    drift_filter: Option<DriftFilter>,
    /// The noise-normalised measurement with the nuisance subspace removed.
    pub(super) residual: Column,
    /// The subspace that is projected out of the measurement and of every dipole response.
    nuisance: NuisanceSubspace,
}

impl Gradient {
    /// Validates a profile and removes the common mode, which is the Earth's field and its drift. Also removes the
    /// field of the iron at known positions: the tractor, the chassis, and the container's ends and sides.
    ///
    /// # Errors
    /// Returns the name of the invalid field and the reason.
    pub(super) fn new(profile: &MagneticProfile) -> Result<Self, (&'static str, Detail)> {
        let metres = |mm: i32| f64::from(mm) / 1_000.0;
        if !(1_000..=20_000).contains(&profile.box_length_mm) {
            let reason = detail!("magnetic-length-implausible", length_mm = profile.box_length_mm);
            return Err(("box_length_mm", reason));
        }
        let earth_field_pt = profile
            .earth_pt
            .iter()
            .map(|part| f64::from(*part).powi(2))
            .sum::<f64>()
            .sqrt();
        // The field at the ground is 22 to 67 microtesla everywhere (International Geomagnetic Reference Field).
        if !(15e6..=80e6).contains(&earth_field_pt) {
            return Err((
                "earth_pt",
                detail!(
                    "magnetic-earth-field-implausible",
                    field_pt = Value::fixed(earth_field_pt, 0)
                ),
            ));
        }
        let samples = profile.positions_mm.len();
        let sensor_count = profile.sensors.len();
        if sensor_count == 0
            || sensor_count > MAGNETIC_SENSORS_MAX
            || sensor_count.saturating_mul(samples) > MAGNETIC_VALUES_MAX
        {
            return Err((
                "sensors",
                detail!("magnetic-size-unsupported", sensors = sensor_count, samples),
            ));
        }
        if profile.sensors.iter().any(|sensor| sensor.field_pt.len() != samples) {
            return Err(("sensors", detail!("magnetic-values-missing")));
        }
        if !profile.positions_mm.is_sorted() {
            return Err(("positions_mm", detail!("magnetic-positions-unsorted")));
        }
        let length = f64::from(profile.box_length_mm) / 1_000.0;
        let (min_x, max_x) = profile
            .sensors
            .iter()
            .fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), sensor| {
                (low.min(metres(sensor.x_mm)), high.max(metres(sensor.x_mm)))
            });
        let is_in_range = |position: f64| position > min_x - MARGIN_M && position < max_x + length + MARGIN_M;
        let used: Vec<usize> = (0..samples)
            .filter(|index| is_in_range(metres(profile.positions_mm[*index])))
            .collect();
        if used.len() < SAMPLES_MIN {
            let reason = detail!("magnetic-samples-too-few", samples = used.len(), min = SAMPLES_MIN);
            return Err(("positions_mm", reason));
        }
        // Even next to a tractor the field stays below a millitesla, and these sensors do not work above that.
        let is_implausible = |value: &i64| !(0..=1_000_000_000).contains(value);
        if profile
            .sensors
            .iter()
            .any(|sensor| sensor.field_pt.iter().any(is_implausible))
        {
            return Err(("field_pt", detail!("magnetic-value-out-of-range")));
        }
        let decimation = (used.len() * sensor_count).div_ceil(TARGET_VALUES).max(1);
        let groups: Vec<&[usize]> = used.chunks(decimation).collect();
        let mean = |group: &[usize], value: &dyn Fn(usize) -> f64| {
            group.iter().map(|index| value(*index)).sum::<f64>() / group.len() as f64
        };
        let positions: Vec<f64> = groups
            .iter()
            .map(|group| mean(group, &|index| metres(profile.positions_mm[index])))
            .collect();
        let sensor_positions: Vec<SensorPosition> = profile
            .sensors
            .iter()
            .map(|sensor| SensorPosition {
                x: metres(sensor.x_mm),
                y: metres(sensor.y_mm),
                z: metres(sensor.z_mm),
            })
            .collect();
        let mut measured = Column::with_capacity(groups.len() * sensor_count);
        let mut noise = Column::with_capacity(groups.len() * sensor_count);
        for sensor in &profile.sensors {
            for group in &groups {
                measured.push(mean(group, &|index| sensor.field_pt[index] as f64 - earth_field_pt));
                // Use a floor of one picotesla, because vehicle vibration alone exceeds that.
                noise.push((f64::from(sensor.noise_pt) / (decimation as f64).sqrt()).max(1.0));
            }
        }
        let is_covered = |from_front: f64| {
            sensor_positions.iter().all(|sensor| {
                positions.first().is_some_and(|first| first - sensor.x <= from_front)
                    && positions.last().is_some_and(|last| last - sensor.x >= from_front)
            })
        };
        let coverage = (0..40)
            .filter(|part| is_covered(length * (f64::from(*part) + 0.5) / 40.0))
            .count() as f64
            / 40.0;
        let mut gradient = Self {
            sensors: sensor_positions,
            positions,
            earth_direction: profile.earth_pt.map(|part| f64::from(part) / earth_field_pt),
            length,
            coverage,
            nuisance: NuisanceSubspace::new(sensor_count, &noise),
            noise,
            drift_filter: None,
            residual: Vec::new(),
        };
        // Fit the vehicle twice: first with sensor noise only, to estimate its field, then with `MODEL_ERROR` of that
        // field added to the noise.
        let mut columns = vehicle::response_columns(&gradient);
        let vehicle_field = gradient.remove_vehicle(&measured, &columns);
        let residual = gradient.residual.iter().zip(&gradient.noise);
        let residual: Column = residual.map(|(residual, noise)| residual * noise).collect();
        for (index, (noise, vehicle_field)) in gradient.noise.iter_mut().zip(vehicle_field).enumerate() {
            let sensor_noise = *noise;
            *noise = noise.hypot(MODEL_ERROR * vehicle_field);
            for value in columns.iter_mut().flatten().filter_map(|column| column.get_mut(index)) {
                *value *= sensor_noise / *noise;
            }
        }
        gradient.drift_filter = DriftFilter::estimate(&residual, &gradient.noise, groups.len());
        if let Some(filter) = gradient.drift_filter {
            gradient
                .noise
                .iter_mut()
                .for_each(|noise| *noise = filter.whitened_noise(*noise));
            gradient.nuisance = NuisanceSubspace::new(sensor_count, &gradient.noise);
            columns = vehicle::response_columns(&gradient);
            measured.chunks_mut(groups.len()).for_each(|row| filter.whiten(row));
        }
        gradient.remove_vehicle(&measured, &columns);
        Ok(gradient)
    }

    /// Removes the sensor offsets and the vehicle's field from `measured`, which is in picotesla. The `vehicle` columns
    /// are noise-normalised. Returns the fitted vehicle field without the common mode, in picotesla.
    fn remove_vehicle(&mut self, measured: &[f64], vehicle: &[Columns]) -> Column {
        let samples = self.positions.len();
        self.nuisance = NuisanceSubspace::new(self.sensors.len(), &self.noise);
        for sensor in 0..self.sensors.len() {
            let mut offset = vec![0.0; measured.len()];
            let range = sensor * samples..(sensor + 1) * samples;
            offset[range.clone()].copy_from_slice(&self.nuisance.inverse_noise()[range.clone()]);
            self.whiten(&mut offset[range], sensor);
            self.nuisance.add(offset);
        }
        let measured = measured.iter().zip(&self.noise).map(|(field, noise)| field / noise);
        let with_vehicle = self.nuisance.project_out(measured.collect());
        self.residual.clone_from(&with_vehicle);
        for columns in vehicle {
            self.nuisance
                .add_each(columns.clone(), INDEPENDENCE_TOLERANCE, &mut self.residual);
        }
        let parts = with_vehicle.iter().zip(&self.residual).zip(&self.noise);
        parts.map(|((with, without), noise)| (with - without) * noise).collect()
    }

    /// Returns the noise-normalised response to a moment of 1 A m2 along each axis at `position`.
    pub(super) fn dipole_response(&self, position: Position) -> Columns {
        let mut columns = [0; 3].map(|_| vec![0.0; self.noise.len()]);
        let samples = self.positions.len();
        for (sensor, location) in self.sensors.iter().enumerate() {
            let across = [location.y - position[1], location.z - position[2]];
            let Some(dipole) = anderson::PassingDipole::new(across, self.earth_direction) else {
                continue;
            };
            let range = sensor * samples..(sensor + 1) * samples;
            let inverse_noise = &self.nuisance.inverse_noise()[range.clone()];
            let columns = columns.each_mut().map(|column| &mut column[range.clone()]);
            dipole.field(location.x + position[0], &self.positions, inverse_noise, columns);
        }
        for column in &mut columns {
            for (sensor, sensor_values) in column.chunks_mut(samples).enumerate() {
                self.whiten(sensor_values, sensor);
            }
        }
        columns
    }

    /// Applies the drift filter, if any, to one sensor's noise-normalised values.
    fn whiten(&self, row: &mut [f64], sensor: usize) {
        if let Some(filter) = self.drift_filter {
            let first = sensor * row.len();
            row.iter_mut()
                .zip(&self.noise[first..])
                .for_each(|(value, noise)| *value *= noise);
            filter.whiten(row);
            let inverse_noise = &self.nuisance.inverse_noise()[first..];
            row.iter_mut()
                .zip(inverse_noise)
                .for_each(|(value, inverse)| *value *= inverse);
        }
    }

    /// Precomputes the projections of `columns` onto the nuisance subspace.
    pub(super) fn project(&self, columns: Columns) -> ProjectedColumns {
        self.nuisance.project(columns)
    }

    /// Returns the inner products of two sets of columns after removing the nuisance subspace.
    pub(super) fn products(&self, a: &ProjectedColumns, b: &ProjectedColumns) -> [[f64; 3]; 3] {
        self.nuisance.products(a, b)
    }

    /// Returns the columns' inner products with each other and with the residual, after removing the nuisance subspace.
    pub(super) fn gram(&self, columns: &ProjectedColumns) -> Gram {
        self.nuisance.gram(columns, &self.residual)
    }

    /// Updates `gram`, computed from `base`, for the nuisance directions that `self` has added since.
    pub(super) fn updated_gram(&self, base: &Self, gram: &Gram, columns: &Columns) -> Gram {
        self.nuisance
            .updated_gram(base.nuisance.len(), gram, columns, &self.residual)
    }

    /// Adds a dipole of arbitrary moment at `position` to the nuisance subspace, and removes it from the residual.
    pub(super) fn remove_dipole(&mut self, position: Position) {
        self.nuisance.add_each(
            self.dipole_response(position),
            MIN_OBSERVABLE_FRACTION,
            &mut self.residual,
        );
    }

    /// Returns the reduced chi-squared: the residual power per degree of freedom, which is 1 for nominal noise.
    pub(super) fn misfit(&self) -> f64 {
        let common_modes = if self.sensors.len() > 1 {
            self.positions.len()
        } else {
            0
        };
        let degrees_of_freedom = self
            .residual
            .len()
            .saturating_sub(self.nuisance.len() + common_modes)
            .max(1);
        inner_product(&self.residual, &self.residual) / degrees_of_freedom as f64
    }

    /// Returns true if the residual near `position` is concentrated in one sensor, as for an electrical spike. Compares
    /// each sensor's energy in the orthonormal Anderson basis, the three functions that describe a passing dipole.
    /// Noise adds an energy of `misfit` per function, which is subtracted first.
    ///
    /// With n sensors, common-mode removal leaves 1 - 1/n of a spike's energy in its own sensor and spreads the rest.
    /// The test therefore needs more than two sensors.
    pub(super) fn is_single_sensor_signal(&self, position: Position, misfit: f64) -> bool {
        let sensors = self.sensors.len();
        let energies: Vec<f64> = (0..sensors)
            .map(|sensor| (self.sensor_energy(sensor, position) - 3.0 * misfit).max(0.0))
            .collect();
        let (sum, largest) = energies.iter().fold((0.0, 0.0_f64), |(sum, largest), energy| {
            (sum + energy, largest.max(*energy))
        });
        sensors > 2 && largest > sum * (1.0 - 1.5 / sensors as f64)
    }

    fn sensor_energy(&self, sensor: usize, source: Position) -> f64 {
        let (location, samples) = (&self.sensors[sensor], self.positions.len());
        let closest = (location.y - source[1]).hypot(location.z - source[2]).max(0.05);
        let (mut projection, mut power) = ([0.0; 3], [0.0; 3]);
        for (position, value) in self.positions.iter().zip(&self.residual[sensor * samples..]) {
            let basis = anderson::orthonormal((location.x - (position - source[0])) / closest);
            for (index, basis) in basis.into_iter().enumerate() {
                projection[index] += basis * value;
                power[index] += basis * basis;
            }
        }
        let energies = projection.iter().zip(power).filter(|(_, power)| *power > 0.0);
        energies
            .map(|(projection, power)| projection * projection / power)
            .sum()
    }
}
