//! Measures the comparison of loads on real scans, whose groups of the same goods are model-labelled. Reports a skip if
//! the scans are absent. `--nocapture` prints the rates.

use portcullis_domain::appearance::{Appearance, odd_loads};

use crate::imaging::{interpret, shipped_model};
use crate::real_scans::{load_scans, report_rate};

/// Positions among the laden scans, sorted by file name. The weights and the limit were fitted to these groups.
const TUNING_GROUPS: [&[usize]; 4] = [&[0, 3], &[14, 15, 16], &[20, 30], &[34, 35]];
const OTHER_GROUPS: [&[usize]; 4] = [&[5, 6], &[18, 19, 25, 29], &[21, 32, 47], &[36, 37, 38]];

/// Returns every subset of `group` that has `size` members.
fn subsets(group: &[usize], size: usize) -> Vec<Vec<usize>> {
    let members = |mask: usize| Vec::from_iter((0..group.len()).filter(|at| (mask >> at) & 1 == 1).map(|at| group[at]));
    let all = (0..1_usize << group.len()).map(members);
    all.filter(|subset| subset.len() == size).collect()
}

#[test]
#[ignore = "slow: statistics"]
fn the_odd_load_of_three_is_found_in_real_scans() {
    let Some(scans) = load_scans(&["laden"], 1) else {
        return;
    };
    let model = shipped_model();
    let loads = Vec::from_iter(
        scans
            .iter()
            .map(|scan| Appearance::from_findings(&interpret(&scan.strips, &scan.manifest, &model).findings).unwrap()),
    );
    assert_eq!(loads.len(), 57, "the groups refer to another set of scans");
    let odd_among = |shipment: &[usize]| odd_loads(&Vec::from_iter(shipment.iter().map(|at| loads[*at])));
    let length_code = |at: usize| scans[at].manifest.size_type.chars().next();
    let mut flagged_groups = Vec::new();
    for (name, groups) in [("tuning groups", TUNING_GROUPS), ("other groups", OTHER_GROUPS)] {
        let (mut found, mut flagged) = (Vec::new(), Vec::new());
        for group in groups {
            for pair in subsets(group, 2) {
                let others =
                    (0..loads.len()).filter(|at| !group.contains(at) && length_code(*at) == length_code(pair[0]));
                found.extend(others.map(|other| odd_among(&[pair[0], pair[1], other]) == [2]));
            }
            for shipment in subsets(group, 3) {
                let is_flagged = !odd_among(&shipment).is_empty();
                flagged.push(is_flagged);
                flagged_groups.extend(is_flagged.then_some(shipment));
            }
        }
        assert!(report_rate(&format!("{name}, odd load of three found"), found.into_iter()) >= 0.8);
        report_rate(
            &format!("{name}, uniform shipment of three flagged"),
            flagged.into_iter(),
        );
    }
    // Scan 21 is much less dense than the other two of its group.
    assert!(
        flagged_groups.iter().all(|shipment| *shipment == [21, 32, 47]),
        "{flagged_groups:?}"
    );

    let groups = [TUNING_GROUPS, OTHER_GROUPS].concat();
    let nearest = |own: usize| {
        (0..loads.len())
            .filter(|at| *at != own)
            .min_by_key(|at| loads[*at].distance(&loads[own]))
    };
    let mut has_same_goods = Vec::new();
    for group in &groups {
        has_same_goods.extend(group.iter().map(|own| group.contains(&nearest(*own).unwrap())));
    }
    assert!(report_rate("the first reference has the same goods", has_same_goods.into_iter()) >= 0.8);

    let group_of = |at: usize| {
        groups
            .iter()
            .find(|group| group.contains(&at))
            .map_or(at, |group| group[0])
    };
    let mut mixed = Vec::new();
    for a in 0..loads.len() {
        for b in (0..a).filter(|b| group_of(*b) != group_of(a)) {
            let thirds = (0..b).filter(|c| group_of(*c) != group_of(a) && group_of(*c) != group_of(b));
            mixed.extend(thirds.map(|c| !odd_among(&[a, b, c]).is_empty()));
        }
    }
    report_rate("three loads of different goods flagged", mixed.into_iter());
}
