//! The macros that expand the tables of commands.

/// Generates an enum of commands, its encoding and `first_version`.
///
/// ```text
/// /// Documentation.
/// Name {
///     /// Documentation.
///     TAG => Variant since V8 { field: Type, ... },
///     TAG => Variant since { EXPRESSION } (field: Type),
/// }
/// ```
///
/// - The encoding is the tag byte, then the fields in order. Never change or reuse a tag, or reorder fields.
/// - `since` is the first cluster version that allows the command, or a block that computes it from the fields.
/// - `text & facts: String` declares a sentence and a second field for its typed form, which is stored instead.
macro_rules! commands {
    ($(#[$enum_doc:meta])* $name:ident {$(
        $(#[$doc:meta])*
        $tag:literal => $variant:ident since $since:tt
        $({ $($(#[$field_doc:meta])* $field:ident $(& $facts:ident)?: $type:ty,)* })?
        $(($inner:ident: $inner_type:ty))?,
    )+}) => {
        $(#[$enum_doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name {$(
            $(#[$doc])* $variant $({ $(
                $(#[$field_doc])* $field: $type,
                $(#[doc = concat!("The typed form of `", stringify!($field), "`, from cluster version 7.")]
                $facts: Option<$crate::detail::Detail>,)?
            )* })? $(($inner_type))?,
        )+}

        $crate::codec::canonical!(enum $name { $($tag => $variant $({ $($field $(& $facts)?),* })? $(($inner))?,)+ });

        #[allow(unused_variables, reason = "every arm binds all fields of its variant")]
        impl $name {
            /// Returns the first cluster version that allows this kind of command.
            pub(super) fn first_version(&self) -> $crate::version::Version {
                #[allow(unused_imports, reason = "a table of nested commands names no version")]
                use $crate::version::Version::*;
                match self {
                    $(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => $since,)+
                }
            }
        }
    };
}

/// Like `commands!`, for commands that clients send. Also generates `authority` and the erasable reason.
///
/// ```text
/// TAG => Variant since V8 via "Service/Method" erasable [FIELD if CONDITION] { field: Type, ... },
/// ```
///
/// - `via` is the API method whose callers may send the command, or a block that computes an `Authority`.
/// - `erasable` is optional, and so is its condition. It names the field with a reason about cargo or a party: see
///   `sealed_reason.rs`.
macro_rules! external_commands {
    ($(#[$enum_doc:meta])* $name:ident {$(
        $(#[$doc:meta])*
        $tag:literal => $variant:ident since $since:tt via $via:tt $(erasable [$reason:ident $(if $condition:expr)?])?
        $({ $($(#[$field_doc:meta])* $field:ident: $type:ty,)* })?
        $(($inner:ident: $inner_type:ty))?,
    )+}) => {
        $crate::command::table::commands! {
            $(#[$enum_doc])* $name {$(
                $(#[$doc])* $tag => $variant since $since
                $({ $($(#[$field_doc])* $field: $type,)* })? $(($inner: $inner_type))?,
            )+}
        }

        #[allow(unused_variables, reason = "every arm binds all fields of its variant")]
        impl $name {
            /// Returns who may send this command.
            pub fn authority(&self) -> $crate::command::Authority {
                match self {
                    $(Self::$variant $({ $($field),* })? $(($inner))? => $via.into(),)+
                }
            }
        }

        #[allow(unused_variables, reason = "every arm binds all fields of its variant")]
        impl $crate::sealed_reason::ErasableReason for $name {
            fn reason(&self) -> Option<&str> {
                match self {$(
                    Self::$variant $({ $($field),* })? $(($inner))? => {
                        None $(.or($crate::sealed_reason::ErasableReason::reason($reason) $(.filter(|_| $condition))?))?
                    }
                )+}
            }
        }

        #[allow(unused_variables, reason = "every arm binds all fields of its variant")]
        impl $crate::sealed_reason::SealableReason for $name {
            fn reason_mut(&mut self) -> Option<&mut String> {
                match self {$(
                    Self::$variant $({ $($field),* })? $(($inner))? => {
                        None $(.or($crate::sealed_reason::SealableReason::reason_mut($reason) $(.filter(|_| $condition))?))?
                    }
                )+}
            }
        }
    };
}

pub(super) use {commands, external_commands};
