//! A port's export progress, stored as a row of the `ports` table. Progress is saved only after the data files that it
//! covers have been written.

use portcullis_domain::id::Timestamp;

use crate::table::{Row, table};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    pub(crate) name: Option<String>,
    pub(crate) cluster: String,
    /// Number of log entries exported. `None` while the port's files are being archived.
    pub(crate) entries: Option<u64>,
    pub(crate) last_at: Option<Timestamp>,
    pub(crate) last_sha256: Option<String>,
}

table! {
    PORTS = "ports", pub(crate) fn row(port: &str, cursor: &Cursor) {
        port: Text = port;
        name: Text = cursor.name.as_deref();
        cluster_id: Text = cursor.cluster.as_str();
        entries: Int = cursor.entries;
        last_entry_at: Time = cursor.last_at;
        last_entry_sha256: Text = cursor.last_sha256.as_deref();
    }
}

impl Cursor {
    pub(crate) fn from_row(row: &Row) -> Self {
        let text = |column| PORTS.get(row, column).text().map(str::to_owned);
        Self {
            name: text("name"),
            cluster: text("cluster_id").unwrap_or_default(),
            entries: PORTS.get(row, "entries").number(),
            last_at: PORTS.get(row, "last_entry_at").number().map(Timestamp),
            last_sha256: text("last_entry_sha256"),
        }
    }
}
