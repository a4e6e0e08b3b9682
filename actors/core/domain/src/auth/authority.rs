//! Who may send a command.

use crate::auth::access::Role;
use crate::screening::visit::Agency;
use crate::sensing::device_duty::DutyChange;

/// The callers that may send a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Authority {
    /// Whoever may call this API method, which is written `Service/Method`.
    Method(&'static str),
    /// Whoever has one of these roles.
    Roles(&'static [Role]),
}

impl From<&'static str> for Authority {
    fn from(method: &'static str) -> Self {
        Self::Method(method)
    }
}

impl From<&'static [Role]> for Authority {
    fn from(roles: &'static [Role]) -> Self {
        Self::Roles(roles)
    }
}

impl Agency {
    /// Returns the roles that act for the agency, such as by placing and lifting its holds.
    pub fn roles(self) -> &'static [Role] {
        match self {
            Self::Customs => &[Role::Officer, Role::SeniorOfficer],
            Self::FoodSafety => &[Role::FoodSafety],
            Self::Police => &[Role::Police],
        }
    }
}

impl DutyChange {
    /// Returns the roles that may make this change.
    pub(crate) fn roles(self) -> &'static [Role] {
        match self {
            // These roles change the policy or the scanners.
            Self::MakeOptional | Self::MakeDue => &[Role::Operator, Role::Analyst, Role::Administrator],
            Self::ProposeWaiver { .. } | Self::ConfirmWaiver(_) | Self::EndWaiver => Agency::Customs.roles(),
        }
    }
}
