//! `[access]`: the first administrator.

use portcullis_domain::access::{Name, NameKind};

use crate::macros::table;
use crate::validator::Validator;

table! {
    pub(super) static ACCESS = "[access]",
        "Role-based access control (RBAC). Roles are granted with `portcullis access`. Needs `[tls]`.";

    // The raw form of the table, as serde reads and writes it.
    #[derive(Debug)]
    pub(crate) struct AccessShape {
        pub(crate) administrator: Option<String> {
            Text, Absent("none"),
            "A name, such as `person/ana`, that is granted the administrator role when this node first reads it. Use \
             it for a cluster's first administrator, or to recover access after the last one is lost. The decision log \
             records that the grant came from the configuration.",
        }
    }
}

impl AccessShape {
    pub(crate) fn is_empty(&self) -> bool {
        self.administrator.is_none()
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: AccessShape, has_certificate: bool) -> Option<Name> {
    const KEY: &str = "access.administrator";
    let name = validator.ok_or_reject(KEY, shape.administrator?.parse::<Name>())?;
    if !has_certificate {
        validator.reject(KEY, "needs tls.certificate: access control is off without certificates");
    }
    if !matches!(name.kind, NameKind::Person | NameKind::System) {
        validator.reject(KEY, "expected person/ID or system/ID");
    }
    Some(name)
}
