//! The macro that marks a mutation point for mutation tests. Without the feature `mutants`, which no shipped build enables, only
//! the correct expression is compiled.

/// `mutant!(Name, broken, right)` evaluates `right`, or `broken` if the feature `mutants` is enabled and that mutant is active.
/// Without `right`, it is a statement that only the mutant runs.
#[cfg(not(feature = "mutants"))]
#[macro_export]
macro_rules! mutant {
    ($name:ident, $broken:expr, $right:expr $(,)?) => {
        $right
    };
    ($name:ident, $broken:expr $(,)?) => {};
}

/// `mutant!(Name, broken, right)` evaluates `right`, or `broken` if that mutant is active. Without `right`, it is a statement
/// that only the mutant runs.
#[cfg(feature = "mutants")]
#[macro_export]
macro_rules! mutant {
    ($name:ident, $broken:expr, $right:expr $(,)?) => {
        if $crate::mutant::is_active($crate::mutant::Mutant::$name) {
            $broken
        } else {
            $right
        }
    };
    ($name:ident, $broken:expr $(,)?) => {
        if $crate::mutant::is_active($crate::mutant::Mutant::$name) {
            $broken
        }
    };
}

/// Whether this process runs with a mutant.
pub(crate) fn is_any_active() -> bool {
    #[cfg(feature = "mutants")]
    return crate::mutant::is_any_planted();
    #[cfg(not(feature = "mutants"))]
    false
}
