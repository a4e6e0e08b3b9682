//! `[costs]`: the port's own cost rates, for the KPI report.

use portcullis_domain::evidence::Modality;
use portcullis_domain::lane::DeviceKind;

use crate::macros::table;

const RATE_MAX: f64 = 1e12;

table! {
    pub(super) static COSTS = "[costs]",
        "The port's own cost rates, for `portcullis report kpi`. The node that computes a report uses its rates, so \
         set the same on every node.";

    /// The cost rates of screening. Unset rates count as zero.
    #[derive(Debug, Clone, Default, PartialEq)]
    pub struct CostsSection {
        /// The ISO 4217 currency code of all rates. May be `None` only if no rate is set.
        pub currency: Option<String> {
            Text, Absent("the report has no costs"),
            "ISO 4217 code of all rates, such as `EUR`.",
        }
        /// The cost per hour that a lane is open.
        pub lane_hour: Option<f64> {
            PositiveNumber(RATE_MAX), Absent("no cost"),
            "Cost per hour that a lane is open, including staff and depreciation.",
        }
        /// The cost per scanned container.
        pub scan: Option<f64> {
            PositiveNumber(RATE_MAX), Absent("no cost"),
            "Cost per scanned container, on top of `lane_hour`.",
        }
        /// The cost per ruling by an officer.
        pub ruling: Option<f64> {
            PositiveNumber(RATE_MAX), Absent("no cost"),
            "Cost per decision by an officer.",
        }
        /// The cost per examined container.
        pub examination: Option<f64> {
            PositiveNumber(RATE_MAX), Absent("no cost"),
            "Cost per examined container.",
        }
        /// The cost per recorded hour of an examination.
        pub examination_hour: Option<f64> {
            PositiveNumber(RATE_MAX), Absent("no cost"),
            "Cost per recorded hour of an examination, on top of `examination`.",
        }
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        sensors: Vec<SensorCost> {
            Tables(&SENSOR_COSTS), Absent("all lanes cost the same"),
            "Additional lane costs by sensor kind.",
        }
    }
}

table! {
    static SENSOR_COSTS = "[[costs.sensors]]", "The additional cost for each lane that has a given kind of sensor.";

    #[derive(Debug, Clone, PartialEq)]
    struct SensorCost {
        kind: String {
            Text, Required,
            "Sensor kind as in `lanes.devices`, such as `nqr` or `custom:NAME`.",
        }
        hour: f64 {
            PositiveNumber(RATE_MAX), Required,
            "Cost of the sensor per hour that its lane is open.",
        }
    }
}

impl SensorCost {
    fn modality(&self) -> Result<Modality, String> {
        match self.kind.parse::<DeviceKind>().map_err(|error| error.why)? {
            DeviceKind::Sensor(modality) => Ok(modality),
            DeviceKind::Controller => Err("a controller is not a sensor; include it in `costs.lane_hour`".to_owned()),
        }
    }
}

impl CostsSection {
    /// Returns each sensor kind's additional cost per hour that a lane is open.
    pub fn sensor_hourly_rates(&self) -> Vec<(Modality, f64)> {
        let sensors = self.sensors.iter();
        sensors
            .filter_map(|sensor| Some((sensor.modality().ok()?, sensor.hour)))
            .collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Validates the currency and sensor kinds. Errors are `(key, reason)`.
    pub(crate) fn check(&self) -> Result<(), (String, String)> {
        let is_code = |code: &str| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        if !self.is_empty() && !self.currency.as_deref().is_some_and(is_code) {
            let reason = "cost rates need an ISO 4217 currency code, such as \"EUR\"";
            return Err(("costs.currency".to_owned(), reason.to_owned()));
        }
        for (index, sensor) in self.sensors.iter().enumerate() {
            let key = || format!("costs.sensors[{index}].kind");
            sensor.modality().map_err(|reason| (key(), reason))?;
            if self.sensors[..index].iter().any(|other| other.kind == sensor.kind) {
                return Err((key(), format!("{} is listed twice; keep one rate", sensor.kind)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeConfig, to_toml};

    fn load(text: &str) -> Result<NodeConfig, String> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        NodeConfig::load(Some(&file), std::iter::empty(), &[]).map_err(|error| error.to_string())
    }

    const COSTS: &str = "[node]\nid = 1\ndata_dir = \"data\"\n[costs]\ncurrency = \"EUR\"\nscan = 12\n";
    const NQR: &str = "[[costs.sensors]]\nkind = \"nqr\"\nhour = 7.5\n";

    #[test]
    fn rates_round_trip_and_require_a_currency_and_known_sensors() {
        let config = load(&format!("{COSTS}{NQR}")).unwrap();
        assert_eq!(
            (config.costs.scan, config.costs.sensor_hourly_rates()),
            (Some(12.0), vec![(Modality::Nqr, 7.5)])
        );
        assert_eq!(load(&to_toml(&config)).unwrap().costs, config.costs);
        for (text, expected) in [
            (COSTS.replace("EUR", "euro"), "ISO 4217"),
            (format!("{COSTS}{NQR}{NQR}"), "listed twice"),
            (format!("{COSTS}{}", NQR.replace("nqr", "sonar")), "expected one of"),
        ] {
            let error = load(&text).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
