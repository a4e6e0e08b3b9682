//! Per-axle analysis: consistency checks, overload detection and load position.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::reading::Weighing;

use super::scale::{AXLE_ERROR_FACTOR, Tare, relative_sigma, sigma_kg, speed_kmh};

/// Maximum rounding error of one axle load.
const ROUNDING_KG: f64 = 10.0;
/// Significance threshold, in standard deviations.
const THRESHOLD_SIGMAS: f64 = 3.0;

/// The result of validating a weighing's axle loads.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum AxleCheck {
    /// The scale reports no axle loads.
    None,
    /// The axle loads add up to the gross mass.
    Consistent(AxleLoads),
    /// An axle reports zero, or all report exactly the same load.
    Implausible(Detail),
    /// The sum of the axle loads minus the gross mass, in kilograms.
    SumMismatch(f64),
}

/// Validated axle loads.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct AxleLoads {
    axles_kg: Vec<f64>,
    /// Number of tractor axles, if it can be inferred from the total count.
    tractor_axles: Option<usize>,
    /// Relative standard deviation of an axle load.
    sigma: f64,
}

impl AxleCheck {
    /// Validates the axle loads of a weighing.
    pub(super) fn from_weighing(weighing: &Weighing) -> Self {
        let axles_kg: Vec<f64> = weighing.axles_kg.iter().map(|kg| f64::from(*kg)).collect();
        if axles_kg.is_empty() {
            return Self::None;
        }
        if let Some(index) = axles_kg.iter().position(|kg| *kg <= 0.0) {
            return Self::Implausible(detail!("weighing-axle-silent", axle = index + 1));
        }
        // Three or more identical loads indicate a repeated value, not measurements.
        if axles_kg.len() >= 3 && axles_kg.windows(2).all(|pair| pair.first() == pair.last()) {
            return Self::Implausible(detail!("weighing-axles-identical", axles = axles_kg.len()));
        }
        let gross = weighing.gross_mass_kg as f64;
        let sigma = AXLE_ERROR_FACTOR * relative_sigma(speed_kmh(weighing)).max(sigma_kg(weighing) / gross.max(1.0));
        let difference = axles_kg.iter().sum::<f64>() - gross;
        let axle_sum_sigma = axles_kg.iter().map(|kg| (sigma * kg).powi(2)).sum::<f64>().sqrt();
        let tolerance_kg =
            THRESHOLD_SIGMAS * axle_sum_sigma.hypot(sigma_kg(weighing)) + ROUNDING_KG * axles_kg.len() as f64;
        if difference.abs() > tolerance_kg {
            return Self::SumMismatch(difference);
        }
        // Container trucks are a tractor plus a semi-trailer, with 2+2, 2+3 or 3+3 axles.
        let tractor_axles = match axles_kg.len() {
            4 | 5 => Some(2),
            6 => Some(3),
            _ => None,
        };
        Self::Consistent(AxleLoads {
            axles_kg,
            tractor_axles,
            sigma,
        })
    }
}

/// EU load limit for a driven axle (Directive 96/53/EC, annex I, 3.4). Other axles have lower limits.
const SINGLE_MAX_KG: f64 = 11_500.0;
/// Highest limit for a semi-trailer's two-axle group, at any axle spacing (annex I, 3.2).
const TANDEM_MAX_KG: f64 = 20_000.0;
/// Highest limit for a semi-trailer's three-axle group, at any axle spacing (annex I, 3.3).
const TRIPLE_MAX_KG: f64 = 24_000.0;
/// Gross mass limits by axle count (annex I, 2.2). The limits for five (2+3) and six (3+3) axles are those for
/// intermodal transport.
const VEHICLE_MAX_KG: [(usize, f64); 3] = [(4, 38_000.0), (5, 42_000.0), (6, 44_000.0)];

impl AxleLoads {
    /// Returns a message for the officer if a legal limit is exceeded by more than the scale's error.
    pub(super) fn describe_overload(&self) -> Option<Detail> {
        let exceeds =
            |kg: f64, limit: f64, axles: f64| kg * (1.0 - THRESHOLD_SIGMAS * self.sigma / axles.sqrt()) > limit;
        if let Some((index, kg)) = self
            .axles_kg
            .iter()
            .enumerate()
            .find(|(_, kg)| exceeds(**kg, SINGLE_MAX_KG, 1.0))
        {
            return Some(detail!(
                "weighing-axle-overloaded",
                axle = index + 1,
                load_kg = Value::fixed(*kg, 0),
                limit_kg = Value::fixed(SINGLE_MAX_KG, 0)
            ));
        }
        let (trailer_kg, count) = self.trailer_load()?;
        let limit = if count == 2 { TANDEM_MAX_KG } else { TRIPLE_MAX_KG };
        if exceeds(trailer_kg, limit, count as f64) {
            return Some(detail!(
                "weighing-trailer-overloaded",
                axles = count,
                load_kg = Value::fixed(trailer_kg, 0),
                limit_kg = Value::fixed(limit, 0)
            ));
        }
        let gross: f64 = self.axles_kg.iter().sum();
        let count = self.axles_kg.len();
        let (_, limit) = VEHICLE_MAX_KG.into_iter().find(|(axles, _)| *axles == count)?;
        exceeds(gross, limit, count as f64).then(|| {
            detail!(
                "weighing-vehicle-overloaded",
                axles = count,
                gross_kg = Value::fixed(gross, 0),
                limit_kg = Value::fixed(limit, 0)
            )
        })
    }

    /// Returns the trailer axles' total load in kilograms, and their count.
    fn trailer_load(&self) -> Option<(f64, usize)> {
        let trailer = self.axles_kg.get(self.tractor_axles?..)?;
        Some((trailer.iter().sum(), trailer.len()))
    }

    /// Estimates how far the goods' centre of mass lies behind the middle of the container.
    ///
    /// The load rests on the king pin (the trailer's coupling to the tractor) and the trailer axles, so the trailer
    /// axle load determines its position. The chassis geometry is not reported, so typical dimensions are assumed, with
    /// a wide error. Returns `None` if the load is too light.
    pub(super) fn load_offset(&self, goods_kg: f64, container: Tare, geometry: ChassisGeometry) -> Option<LoadOffset> {
        /// The effect of lighter goods is smaller than the uncertainty about the chassis.
        const GOODS_MIN_KG: f64 = 5_000.0;
        if goods_kg < GOODS_MIN_KG {
            return None;
        }
        let (trailer_kg, count) = self.trailer_load()?;
        let goods_on_trailer_kg = trailer_kg - CHASSIS_ON_AXLES_KG - geometry.trailer_share * container.kg;
        let share = goods_on_trailer_kg / goods_kg;
        let trailer_sigma_kg = self.sigma * trailer_kg / (count as f64).sqrt();
        let share_sigma = trailer_sigma_kg
            .hypot(CHASSIS_SIGMA_KG)
            .hypot(geometry.trailer_share_sigma * container.kg)
            / goods_kg;
        Some(LoadOffset {
            metres: (share - geometry.trailer_share) * geometry.wheelbase_m,
            sigma_m: share_sigma.hypot(geometry.trailer_share_sigma) * geometry.wheelbase_m,
        })
    }
}

/// Assumed part of the trailer's own mass on its axles (two thirds of 4 to 6 t).
const CHASSIS_ON_AXLES_KG: f64 = 3_300.0;
/// Standard deviation of `CHASSIS_ON_AXLES_KG`.
const CHASSIS_SIGMA_KG: f64 = 400.0;

/// Typical chassis geometry for one container length, estimated from manufacturers' drawings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct ChassisGeometry {
    pub(super) container_length_m: f64,
    /// Distance from the king pin to the centre of the trailer axles.
    wheelbase_m: f64,
    /// Share of an even load that the trailer's axles carry.
    trailer_share: f64,
    /// Standard deviation of `trailer_share` between chassis.
    trailer_share_sigma: f64,
}

impl ChassisGeometry {
    /// Returns the geometry for an ISO 6346 size code, or `None` for uncommon lengths.
    pub(super) fn for_size_type(size_type: &str) -> Option<Self> {
        let geometry = |container_length_m, wheelbase_m, trailer_share_sigma| Self {
            container_length_m,
            wheelbase_m,
            trailer_share: 0.62,
            trailer_share_sigma,
        };
        match size_type.chars().next()? {
            // The position of a short container varies more between chassis.
            '2' => Some(geometry(6.058, 4.8, 0.08)),
            '4' => Some(geometry(12.192, 8.1, 0.05)),
            'L' => Some(geometry(13.716, 8.3, 0.06)),
            _ => None,
        }
    }
}

/// Distance of the centre of mass behind the middle of the container.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct LoadOffset {
    /// Negative values are towards the front.
    pub(super) metres: f64,
    /// Standard deviation of `metres`.
    pub(super) sigma_m: f64,
}

impl LoadOffset {
    /// Returns whether the offset exceeds a tenth of the container length plus the measurement error. The CTU Code
    /// (IMO/ILO/UNECE 2014) allows at most 60 % of the load in one half. That corresponds to an offset of a twentieth
    /// of the length, if each half is evenly loaded.
    pub(super) fn is_uneven(self, geometry: ChassisGeometry) -> bool {
        self.metres.abs() > 0.1 * geometry.container_length_m + 2.0 * self.sigma_m
    }

    /// Returns the natural-log likelihood ratio for undeclared goods. A heavy addition at one end shifts the centre of
    /// mass, but compliant loads can also be uneven, so the weight is at most 4 decibans. The rates are assumptions.
    pub(super) fn log_ratio(self, geometry: ChassisGeometry) -> f64 {
        const UNEVEN_RATE_COMPLIANT: f64 = 0.10;
        const UNEVEN_RATE_THREAT: f64 = 0.25;
        let density = |relative_spread: f64| {
            let sigma = self.sigma_m.hypot(relative_spread * geometry.container_length_m);
            (-0.5 * (self.metres / sigma).powi(2)).exp() / sigma
        };
        let (even, uneven) = (density(0.05), density(0.15));
        let mixture_density = |uneven_rate: f64| uneven_rate * uneven + (1.0 - uneven_rate) * even;
        let ratio = mixture_density(UNEVEN_RATE_THREAT) / mixture_density(UNEVEN_RATE_COMPLIANT);
        // Beyond about 40 sigma, both densities underflow to 0.
        if ratio.is_finite() {
            ratio.ln()
        } else {
            (UNEVEN_RATE_THREAT / UNEVEN_RATE_COMPLIANT).ln()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn weighing(axles_kg: &[u32]) -> Weighing {
        Weighing {
            gross_mass_kg: axles_kg.iter().map(|kg| i64::from(*kg)).sum(),
            vehicle_mass_kg: Some(14_000),
            sigma_kg: None,
            speed_mm_s: 1_000,
            axles_kg: axles_kg.to_vec(),
        }
    }

    fn valid_loads(axles_kg: &[u32]) -> AxleLoads {
        match AxleCheck::from_weighing(&weighing(axles_kg)) {
            AxleCheck::Consistent(loads) => loads,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn validates_axle_loads() {
        assert_eq!(AxleCheck::from_weighing(&weighing(&[])), AxleCheck::None);
        assert!(matches!(
            AxleCheck::from_weighing(&weighing(&[6_000, 9_000, 0, 6_000, 6_000])),
            AxleCheck::Implausible(_)
        ));
        assert!(matches!(
            AxleCheck::from_weighing(&weighing(&[6_000; 5])),
            AxleCheck::Implausible(_)
        ));
        let mut light = weighing(&[6_000, 9_000, 6_000, 6_020, 6_000]);
        light.gross_mass_kg += 4_000;
        assert_eq!(AxleCheck::from_weighing(&light), AxleCheck::SumMismatch(-4_000.0));
        valid_loads(&[6_000, 9_000, 6_000, 6_020, 6_000]);
        valid_loads(&[6_000, 6_000]);
    }

    #[test]
    fn detects_axle_group_and_vehicle_overloads() {
        assert_eq!(
            valid_loads(&[6_000, 11_000, 7_500, 7_500, 7_480]).describe_overload(),
            None
        );
        for (axles, expected_text) in [
            (&[6_000, 12_500, 7_000, 7_000, 7_100][..], "axle 2"),
            (&[6_000, 9_000, 8_600, 8_600, 8_620], "3 axles of the trailer"),
            (&[9_000, 11_400, 7_900, 7_900, 7_880], "weighs"),
        ] {
            let found = valid_loads(axles).describe_overload().unwrap().to_string();
            assert!(found.contains(expected_text), "{found}");
        }
    }

    #[test]
    fn offset_is_positive_for_rear_load_and_negative_for_front_load() {
        let container = Tare {
            kg: 3_900.0,
            sigma_kg: 50.0,
        };
        let forty_foot = ChassisGeometry::for_size_type("45G1").unwrap();
        // 14 t of goods: the trailer carries 3.3 t of the chassis, 62 % of the empty container, and a share of the
        // goods.
        let offset = |share: f64| {
            let trailer_kg = 3_300.0 + 0.62 * 3_900.0 + share * 14_000.0;
            let axle = (trailer_kg / 3.0) as u32;
            valid_loads(&[6_000, 9_000, axle, axle, axle + 20])
                .load_offset(14_000.0, container, forty_foot)
                .unwrap()
        };
        assert!(offset(0.62).metres.abs() < 0.05);
        assert!((offset(0.80).metres - 0.18 * 8.1).abs() < 0.05);
        assert!(offset(0.45).metres < -1.0);
        assert!(!offset(0.66).is_uneven(forty_foot) && offset(0.98).is_uneven(forty_foot));
        let ratios = [0.62, 0.80, 0.98].map(|share| offset(share).log_ratio(forty_foot));
        assert!(ratios.is_sorted() && ratios[0] < 0.0 && ratios[2] > 0.3, "{ratios:?}");
        assert!(ratios[2] < 0.93, "{ratios:?}");
        assert_eq!(
            valid_loads(&[6_000, 9_000, 6_000, 6_000, 6_020]).load_offset(4_000.0, container, forty_foot),
            None
        );
    }

    #[test]
    fn absurd_offsets_stay_bounded() {
        let forty_foot = ChassisGeometry::for_size_type("45G1").unwrap();
        let absurd = LoadOffset {
            metres: 1e6,
            sigma_m: 0.1,
        };
        assert!(absurd.log_ratio(forty_foot) <= 0.93);
    }
}
