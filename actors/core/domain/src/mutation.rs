//! The macro that marks where mutation tests can inject a deliberate bug (a *mutant*). Without the feature `mutants`,
//! which no shipped build enables, only the correct expression is compiled.

/// `mutant!(Name, broken, correct)` evaluates `correct`, or `broken` if the feature `mutants` is enabled and that
/// mutant is active. Without `correct`, the macro is a statement that runs `broken` if the mutant is active, and
/// otherwise does nothing.
#[cfg(not(feature = "mutants"))]
#[macro_export]
macro_rules! mutant {
    ($name:ident, $broken:expr, $correct:expr $(,)?) => {
        $correct
    };
    ($name:ident, $broken:expr $(,)?) => {};
}

/// `mutant!(Name, broken, correct)` evaluates `correct`, or `broken` if that mutant is active. Without `correct`, the
/// macro is a statement that runs `broken` if the mutant is active, and otherwise does nothing.
#[cfg(feature = "mutants")]
#[macro_export]
macro_rules! mutant {
    ($name:ident, $broken:expr, $correct:expr $(,)?) => {
        if $crate::mutant::is_active($crate::mutant::Mutant::$name) {
            $broken
        } else {
            $correct
        }
    };
    ($name:ident, $broken:expr $(,)?) => {
        if $crate::mutant::is_active($crate::mutant::Mutant::$name) {
            $broken
        }
    };
}

/// Whether this process runs with a mutant.
pub fn is_any_active() -> bool {
    #[cfg(feature = "mutants")]
    return crate::mutant::is_any_active();
    #[cfg(not(feature = "mutants"))]
    false
}
