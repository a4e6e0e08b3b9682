//! The macros that declare a table of the configuration file, with one entry per key.
//!
//! The braces of an entry hold the key's [`Kind`](crate::table::Kind), its default as a
//! [`Preset`](crate::table::Preset), and its description for the reference. The variants of both enums are in scope
//! there.
//!
//! A *shape* is a table as serde reads and writes it. `None` is never written. A list that may be absent needs
//! `#[serde(default, skip_serializing_if = "Vec::is_empty")]`.

/// Declares a static [`Table`](crate::table::Table) and its shape, whose fields are the keys.
///
/// Use it where the shape is itself the public type, or where the public type has a different structure and is
/// converted by hand. Otherwise use `section!`.
macro_rules! table {
    (
        $table_vis:vis static $table:ident = $heading:literal, $about:literal;

        $(#[$attribute:meta])*
        $vis:vis struct $shape:ident {$(
            $(#[$key_attribute:meta])*
            $key_vis:vis $key:ident: $type:ty { $kind:expr, $preset:expr, $key_about:literal, }
        )*}
    ) => {
        $table_vis static $table: $crate::table::Table = {
            use $crate::table::{Kind::*, Preset::*};
            $crate::table::Table {
                heading: $heading,
                about: $about,
                keys: &[$(
                    $crate::table::Key { name: stringify!($key), kind: $kind, preset: $preset, about: $key_about },
                )*],
            }
        };

        $(#[$attribute])*
        #[derive(serde::Serialize, serde::Deserialize)]
        #[serde(deny_unknown_fields)]
        $vis struct $shape {$(
            $(#[$key_attribute])*
            $key_vis $key: $type,
        )*}
    };
}

/// Declares a table, its shape and its public struct, with the conversions `Shape::to_section` and `Shape::from`.
///
/// An entry has one of three forms:
///
/// ```text
/// /// The key has the name of the field. `convert::Plain` converts it.
/// pub capacity: u32 { Integer(0, 10_000), Value("100"), "Description.", }
///
/// /// The key has its own name and a unit, which is another `convert::Convert`.
/// pub beat: Duration as beat_ms in Millis { Integer(10, 10_000), Value("250"), "Description.", }
///
/// /// Validation computes the field and passes it to `to_section`. The entry gives the written type and value.
/// pub listen: SocketAddr { Text, Required, "Description.", custom String = |node| node.listen.to_string(), }
/// ```
///
/// A `#[serde(...)]` attribute after the doc comment applies to the shape. Fields without a key go in a `derived` block
/// after the struct; they are the first parameters of `to_section`.
macro_rules! section {
    (
        $table_vis:vis static $table:ident = $heading:literal, $about:literal;

        struct $shape:ident;

        $(#[$attribute:meta])*
        pub struct $section:ident {$(
            $(#[doc = $doc:literal])*
            $(#[serde $serde:tt])?
            pub $field:ident: $type:ty $(as $key:ident in $unit:ty)? {
                $kind:expr, $preset:expr, $key_about:literal,
                $(custom $written:ty = |$source:ident| $write:expr,)?
            }
        )*}

        $(derived {$(
            $(#[doc = $derived_doc:literal])*
            pub $derived:ident: $derived_type:ty,
        )*})?
    ) => {
        $(#[$attribute])*
        pub struct $section {
            $($($(#[doc = $derived_doc])* pub $derived: $derived_type,)*)?
            $($(#[doc = $doc])* pub $field: $type,)*
        }

        $crate::macros::section! {
            @shape [$table_vis static $table = $heading, $about;] $shape, $section, [$($($derived: $derived_type,)*)?]
            $({
                $(#[serde $serde])?
                $field: $type, [$($key in $unit,)? $field in $crate::convert::Plain,] [$kind, $preset, $key_about,]
                $(custom $field: $type, $written, $source, $write)?
            })*
        }
    };
    // Internal rule. The rule above gave each entry a list of `key in conversion` pairs: the explicit pair, if there is
    // one, and then the fallback `field in Plain`. This rule uses the first pair and ignores the rest.
    (
        @shape [$($table:tt)*] $shape:ident, $section:ident, [$($derived:ident: $derived_type:ty,)*]
        $({
            $(#[serde $serde:tt])?
            $field:ident: $type:ty, [$key:ident in $convert:ty, $($unused:tt)*] [$($schema:tt)*]
            $(custom $parameter:ident: $parameter_type:ty, $written:ty, $source:ident, $write:expr)?
        })*
    ) => {
        $crate::macros::table! {
            $($table)*

            #[derive(Debug, Default)]
            pub(crate) struct $shape {$(
                $(#[serde $serde])?
                pub(super) $key: $crate::macros::first!(
                    $([$written])? [<$convert as $crate::convert::Convert<$type>>::Written]
                ) { $($schema)* }
            )*}
        }

        impl $shape {
            pub(crate) fn to_section(
                &self,
                $($derived: $derived_type,)*
                $($($parameter: $parameter_type,)?)*
            ) -> $section {
                $section {
                    $($derived,)*
                    $($field: $crate::macros::first!(
                        $([$parameter])? [<$convert as $crate::convert::Convert<$type>>::read(&self.$key)]
                    ),)*
                }
            }
        }

        impl From<&$section> for $shape {
            fn from(section: &$section) -> Self {
                Self {$(
                    $key: $crate::macros::first!(
                        $([{ let $source = section; $write }])?
                        [<$convert as $crate::convert::Convert<$type>>::write(&section.$field)]
                    ),
                )*}
            }
        }
    };
}

/// Expands to the contents of its first bracketed argument. Callers pass an optional argument followed by a fallback,
/// so the fallback is used only if the optional argument is absent.
macro_rules! first {
    ([$($chosen:tt)*] $($unused:tt)*) => { $($chosen)* };
}

pub(crate) use {first, section, table};
