//! Declares all configuration keys, with one module per section. Range checks, key suggestions and
//! `docs/reference/configuration.md` are derived from these declarations.
//!
//! Each module declares its keys with the macros in [`crate::macros`] and implements any validation beyond range
//! checks.

pub(crate) mod access;
pub(crate) mod archive;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod costs;
pub(crate) mod goods;
pub(crate) mod lanes;
pub(crate) mod limits;
pub(crate) mod lists;
pub(crate) mod liveness;
pub(crate) mod log;
pub(crate) mod login;
pub(crate) mod model_servers;
pub(crate) mod node;
pub(crate) mod partners;
pub(crate) mod raft;
pub(crate) mod shifts;
pub(crate) mod telemetry;
pub(crate) mod tls;
pub(crate) mod visits;
pub(crate) mod webhooks;
pub(crate) mod witnesses;

use crate::table::{Key, Kind, Preset, Table};

/// The root table. The configuration reference lists the sections in this order.
pub(crate) static ROOT_TABLE: Table = Table {
    heading: "",
    about: "",
    keys: &[
        table("cluster", &cluster::CLUSTER),
        table("node", &node::NODE),
        table("raft", &raft::RAFT),
        table("liveness", &liveness::LIVENESS),
        table("limits", &limits::LIMITS),
        table("clock", &clock::CLOCK),
        table("log", &log::LOG),
        table("telemetry", &telemetry::TELEMETRY),
        table("tls", &tls::TLS),
        table("access", &access::ACCESS),
        table("login", &login::LOGIN),
        table("archive", &archive::ARCHIVE),
        table("costs", &costs::COSTS),
        table("lists", &lists::LISTS),
        table("shifts", &shifts::SHIFTS),
        table("visits", &visits::VISITS),
        table("goods", &goods::GOODS),
        table("webhooks", &webhooks::WEBHOOKS),
        list("model_servers", &model_servers::MODEL_SERVERS, "no external algorithms"),
        list("partners", &partners::PARTNERS, "no partners"),
        list("witnesses", &witnesses::WITNESSES, "no cosignatures"),
        list("lanes", &lanes::LANES, "no lanes"),
    ],
};

const fn table(name: &'static str, table: &'static Table) -> Key {
    Key {
        name,
        kind: Kind::Table(table),
        preset: Preset::Absent(""),
        about: "",
    }
}

/// Declares a list of tables. `meaning_if_empty` describes the meaning of an empty list.
const fn list(name: &'static str, table: &'static Table, meaning_if_empty: &'static str) -> Key {
    Key {
        name,
        kind: Kind::Tables(table),
        preset: Preset::Absent(meaning_if_empty),
        about: "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_a_description_and_a_valid_env_var_name() {
        for table in ROOT_TABLE.with_descendants().into_iter().skip(1) {
            assert!(table.about.ends_with('.'), "{}", table.path());
            for key in table.keys {
                assert!(key.about.ends_with('.'), "{}.{}", table.path(), key.name);
                assert!(
                    key.name.chars().all(|c| c.is_ascii_lowercase() || c == '_'),
                    "{}",
                    key.name
                );
                // Two underscores separate the levels of a variable's name.
                assert!(!key.name.contains("__") && !key.name.starts_with('_') && !key.name.ends_with('_'));
            }
        }
    }
}
