//! The macros that expand the event table.

/// Generates `Event`, its encoding, `kind`, `subjects`, `personal_records`, `reason_records`, `disclosure`, and the
/// patterns of `area_patterns!`.
///
/// ```text
/// Area {
///     /// Documentation.
///     TAG => Variant as "name" about [FIELDS] personal [FIELDS] erasable [FIELDS] shows Whole { field: Type, ... },
/// }
/// ```
///
/// - `Area` selects the functions that apply the event to the ledger. The enum itself is flat.
/// - The encoding is the tag byte, then the fields in order.
/// - `text & facts: String` declares a sentence and a second field for its typed form, which is stored instead.
/// - The name is a literal, or a block that computes it from the fields.
/// - `about` lists the fields that name the event's subjects: see `subjects.rs`.
/// - `personal` is optional, and lists the fields that refer to the personal data store: see `personal.rs`.
/// - `erasable` is optional, and lists the fields with a reason that the command declares erasable. Without it, nodes
///   delete the reason's record as unreferenced.
/// - `shows` is the `Disclosure` to callers outside customs, or a block that computes it from the fields.
macro_rules! events {
    ($($area:ident {$(
        $(#[$doc:meta])*
        $tag:literal => $variant:ident as $name:tt about [$($subject:ident),*] $(personal [$($personal:ident),+])?
        $(erasable [$($reason:ident),+])? shows $shows:tt
        $({ $($(#[$field_doc:meta])* $field:ident $(& $facts:ident)?: $type:ty,)* })?
        $(($inner:ident: $inner_type:ty))?,
    )+})+) => {
        /// An event of the decision log.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Event {
            $($($(#[$doc])* $variant $({ $(
                $(#[$field_doc])* $field: $type,
                $(#[doc = concat!("The typed form of `", stringify!($field), "`, from cluster version 7.")]
                $facts: Option<$crate::detail::Detail>,)?
            )* })? $(($inner_type))?,)+)+
        }

        canonical!(enum Event { $($($tag => $variant $({ $($field $(& $facts)?),* })? $(($inner))?,)+)+ });

        #[allow(unused_variables, reason = "every arm binds all fields of its variant")]
        impl Event {
            /// Returns the event's name as used in the API and logs.
            pub fn kind(&self) -> &'static str {
                match self {
                    $($(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => $name,)+)+
                }
            }

            /// The inspections, container and lane that the event is about.
            pub fn subjects(&self) -> Subjects {
                let mut subjects = Subjects::default();
                match self {
                    $($(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => {
                        $(Subject::add_to($subject, &mut subjects);)*
                    })+)+
                }
                subjects
            }

            /// Returns the personal data records that this event refers to by their hashes (commitments). A record can
            /// appear in several events. Before cluster version 3, the parties named in a manifest have such hashes,
            /// but no stored records.
            pub fn personal_records(&self) -> Vec<Record> {
                let mut records = Vec::new();
                match self {
                    $($(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => {$(
                        let inspection = self.subjects().inspections.first().copied();
                        $(PersonalRecords::add_records($personal, inspection, &mut records);)+
                    )?})+)+
                }
                records
            }

            /// Returns the records of this event's sealed reasons.
            pub fn reason_records(&self) -> impl Iterator<Item = Digest> {
                use $crate::sealed_reason::{ErasableReason as _, record_of};
                let mut records = Vec::new();
                match self {
                    $($(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => {
                        $($(records.extend($reason.reason().and_then(record_of));)+)?
                    })+)+
                }
                records.into_iter()
            }

            /// Returns how much of this event callers outside customs may see.
            pub fn disclosure(&self) -> Disclosure {
                use Disclosure::{Clearance, PublicFields, Whole, Withheld};
                let declared = match self {
                    $($(Self::$variant $({ $($field $(, $facts)?),* })? $(($inner))? => $shows,)+)+
                };
                if declared == Clearance && self.clearance_change().is_none() { Withheld } else { declared }
            }
        }

        area_patterns!([] [] [] $($area [$($variant)+])+);
    };
}

/// Generates two pattern macros: `events_in!(Area)` matches the events of an area, and `events_outside!(Area)` all
/// others.
///
/// A dispatcher matches on `events_in!`. The function for an area ends its match with `events_outside!` instead of a
/// wildcard, so it does not compile until it handles every event of its area.
///
/// The macro is recursive, and each step consumes one area. It carries three accumulators: `$earlier` has the variants
/// of the areas consumed so far, `$inside` the rules of `events_in!`, and `$outside` the rules of `events_outside!`.
macro_rules! area_patterns {
    (
        [$($earlier:ident)*] [$($inside:tt)*] [$($outside:tt)*]
        $area:ident [$($own:ident)+] $($next:ident [$($later:ident)+])*
    ) => {
        area_patterns!(
            [$($earlier)* $($own)+]
            [$($inside)* ($area) => { $($crate::event::Event::$own { .. })|+ };]
            [$($outside)* ($area) => {
                $(| $crate::event::Event::$earlier { .. })* $($(| $crate::event::Event::$later { .. })+)*
            };]
            $($next [$($later)+])*
        );
    };
    ([$($all:ident)+] [$($inside:tt)+] [$($outside:tt)+]) => {
        // Exported for `portcullis-wire` only. This crate cannot name a generated macro by its exported path, hence the
        // aliases.
        #[doc(hidden)]
        #[macro_export]
        macro_rules! __events_in { $($inside)+ }

        #[doc(hidden)]
        #[macro_export]
        macro_rules! __events_outside { $($outside)+ }

        #[doc(hidden)]
        pub use {__events_in as events_in, __events_outside as events_outside};
    };
}

pub(super) use {area_patterns, events};
