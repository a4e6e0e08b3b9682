//! Distribution and quantile functions used to compute confidence intervals.

use libm::{erfc, exp, lgamma, log, log1p, sqrt};

/// Finds by bisection the `x` between `low` and `high` at which an increasing function equals `target`.
fn bisect(target: f64, (mut low, mut high): (f64, f64), function: impl Fn(f64) -> f64) -> f64 {
    for _ in 0..44 {
        let middle = f64::midpoint(low, high);
        *(if function(middle) < target { &mut low } else { &mut high }) = middle;
    }
    f64::midpoint(low, high)
}

/// Returns the value that a standard normal variable exceeds with probability `tail`.
pub fn normal_upper_quantile(tail: f64) -> f64 {
    -bisect(tail, (-40.0, 40.0), |x| erfc(-x / std::f64::consts::SQRT_2) / 2.0)
}

/// Computes the CDF of Beta(a, b) from its continued fraction (DLMF 8.17.22), using Lentz's method.
pub fn beta_cdf(a: f64, b: f64, x: f64) -> f64 {
    if x <= 0.0 || x >= 1.0 {
        return x.clamp(0.0, 1.0);
    }
    let (mirrored, prefactor) = (
        x > (a + 1.0) / (a + b + 2.0),
        exp(lgamma(a + b) - lgamma(a) - lgamma(b) + a * log(x) + b * log1p(-x)),
    );
    let (a, b, x) = if mirrored { (b, a, 1.0 - x) } else { (a, b, x) };
    let nonzero = |value: f64| if value.abs() < 1e-300 { 1e-300 } else { value };
    let (mut fraction, mut c, mut d) = (1.0, 1.0, 0.0);
    for step in 1..100_000_u32 {
        let m = f64::from(step / 2);
        let term = match step % 2 {
            0 => m * (b - m) * x / ((a + 2.0 * m - 1.0) * (a + 2.0 * m)),
            _ => -(a + m) * (a + b + m) * x / ((a + 2.0 * m) * (a + 2.0 * m + 1.0)),
        };
        (c, d) = (nonzero(1.0 + term / c), 1.0 / nonzero(1.0 + term * d));
        fraction *= c * d;
        if step % 2 == 1 && (c * d - 1.0).abs() < 1e-13 {
            break;
        }
    }
    let tail_probability = prefactor / (a * fraction);
    if mirrored {
        1.0 - tail_probability
    } else {
        tail_probability
    }
}

/// Returns a quantile of Beta(a, b).
pub fn beta_quantile(a: f64, b: f64, probability: f64) -> f64 {
    bisect(probability, (0.0, 1.0), |x| beta_cdf(a, b, x))
}

/// Returns a quantile of the gamma distribution with scale 1, using the series expansion of its CDF (DLMF 8.7.1).
pub fn gamma_quantile(shape: f64, probability: f64) -> f64 {
    let search_radius = 10.0 * sqrt(shape) + 40.0;
    bisect(
        probability,
        ((shape - search_radius).max(0.0), shape + search_radius),
        |x| {
            let (mut sum, mut term, mut divisor) = (1.0, 1.0, shape);
            while term > 1e-15 * sum {
                divisor += 1.0;
                term *= x / divisor;
                sum += term;
            }
            sum * exp(shape * log(x) - x - lgamma(shape + 1.0))
        },
    )
}

/// Returns the value that Student's t exceeds with probability `tail`, which must be below 0.5.
pub fn student_upper_quantile(degrees_of_freedom: f64, tail: f64) -> f64 {
    sqrt(degrees_of_freedom * (1.0 / beta_quantile(degrees_of_freedom / 2.0, 0.5, 2.0 * tail) - 1.0))
}

/// Returns the probability of at least `events` successes in `trials` trials with success probability `rate`. This is
/// the p-value of an exact one-sided test.
pub fn binomial_tail(events: u64, trials: u64, rate: f64) -> f64 {
    match events {
        0 => 1.0,
        _ if events > trials => 0.0,
        _ => beta_cdf(events as f64, (trials - events + 1) as f64, rate),
    }
}
