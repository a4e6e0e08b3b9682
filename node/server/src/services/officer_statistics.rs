//! Statistics of an officer's recent rulings, shown only to that officer.

use portcullis_consensus::View;
use portcullis_domain::finding::Exercise;
use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::inspection::{Adjudication, Ruling};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::search::Queries;

/// The number of recent inspections that are counted.
const WINDOW: usize = 1_000;

impl Queries {
    pub(super) async fn officer_statistics(
        &self,
        view: &View,
        officer: &Principal,
    ) -> Result<pb::GetOwnFiguresResponse, Status> {
        let officer = officer.clone();
        let counted = self.fold_concluded(
            view,
            WINDOW,
            Default::default(),
            move |(figures, took), case, conclusion| match Exercise::of(&case.findings) {
                Some(exercise) => count_exercise(figures, &exercise, &case.adjudications, &officer),
                None => count(figures, took, &case.adjudications, conclusion.at, &officer),
            },
        );
        let (mut figures, mut took): (pb::GetOwnFiguresResponse, Vec<u64>) = counted.await?;
        took.sort_unstable();
        figures.usual_ms = took.get(took.len().saturating_sub(1) / 2).copied();
        Ok(figures)
    }
}

fn count(
    figures: &mut pb::GetOwnFiguresResponse,
    took: &mut Vec<u64>,
    all: &[Adjudication],
    concluded: Timestamp,
    officer: &Principal,
) {
    figures.containers += 1;
    let seized = all.last().is_some_and(|one| one.ruling == Ruling::Seize);
    let mut mine = all.iter().filter(|one| one.by == *officer).peekable();
    took.extend(mine.peek().map(|first| first.at.0.saturating_sub(concluded.0)));
    for decided in mine {
        match decided.ruling {
            Ruling::Release => figures.released += 1,
            Ruling::Seize => figures.seized += 1,
            Ruling::Hold => {
                figures.held += 1;
                figures.found += u32::from(seized);
            }
        }
        let same = |other: &Adjudication| other.by != *officer && other.ruling == decided.ruling;
        figures.confirmed += u32::from(all.iter().any(same));
    }
}

/// Counts an officer's ruling on an exercise whose ground truth is known.
fn count_exercise(
    figures: &mut pb::GetOwnFiguresResponse,
    exercise: &Exercise,
    all: &[Adjudication],
    officer: &Principal,
) {
    let own = all.iter().find(|one| one.by == *officer);
    if let Some((own, threat)) = own.zip(exercise.threat) {
        figures.exercises += 1;
        figures.exercises_right += u32::from((own.ruling == Ruling::Release) != threat);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_officer_reads_of_his_own_decisions_alone() {
        let decided = |ruling, by: &str, at| Adjudication {
            ruling,
            by: Principal::new(by).unwrap(),
            reason: "seen".to_owned(),
            at: Timestamp(at),
        };
        let courses = [
            vec![
                decided(Ruling::Release, "ana", 1_000),
                decided(Ruling::Release, "ben", 3_000),
            ],
            vec![
                decided(Ruling::Hold, "ana", 7_000),
                decided(Ruling::Seize, "ben", 9_000),
            ],
            vec![
                decided(Ruling::Hold, "eva", 5_000),
                decided(Ruling::Seize, "eva", 8_000),
            ],
            // Two officers disagree, and a third breaks the tie.
            vec![
                decided(Ruling::Release, "ana", 1_000),
                decided(Ruling::Seize, "ben", 2_000),
                decided(Ruling::Release, "eva", 3_000),
            ],
        ];
        let of = |officer: &str| {
            let (mut figures, mut took) = (pb::GetOwnFiguresResponse::default(), Vec::new());
            for course in &courses {
                count(
                    &mut figures,
                    &mut took,
                    course,
                    Timestamp(500),
                    &Principal::new(officer).unwrap(),
                );
            }
            (figures, took)
        };
        let (ana, took) = of("ana");
        assert_eq!(
            (ana.containers, ana.released, ana.held, ana.found, ana.confirmed),
            (4, 2, 1, 1, 2)
        );
        assert_eq!(took, [500, 6_500, 500]);
        let (ben, _) = of("ben");
        assert_eq!((ben.released, ben.held, ben.seized, ben.confirmed), (1, 0, 2, 1));
        let (eva, took) = of("eva");
        assert_eq!(
            (eva.released, eva.held, eva.found, eva.seized, eva.confirmed),
            (1, 1, 1, 1, 1)
        );
        assert_eq!(took, [4_500, 2_500]);

        let mut figures = pb::GetOwnFiguresResponse::default();
        for (threat, course) in [(Some(true), 1), (Some(true), 0), (Some(false), 0), (None, 0)] {
            let exercise = Exercise {
                threat,
                ..Exercise::default()
            };
            count_exercise(
                &mut figures,
                &exercise,
                &courses[course],
                &Principal::new("ana").unwrap(),
            );
        }
        assert_eq!(
            (figures.exercises, figures.exercises_right, figures.containers),
            (3, 2, 0)
        );
    }
}
