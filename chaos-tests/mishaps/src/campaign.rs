//! Runs seeds, shrinks their violations, and reports them with the coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::thread;

use anyhow::{Result, anyhow};
use portcullis_domain::checks::CheckState;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::version::Version;

use crate::files::render;
use crate::mishap::{Mishap, Source};
use crate::oracle::pairs::cancelling_pair;
use crate::oracle::{Judgement, Oracle, Unnoticeable, Violation};
use crate::run::{Run, Runner};
use crate::story::changes::Change;
use crate::story::paperwork::{Format, Habit};
use crate::story::{Feature, SUSPECT, Story, Truck, YARD, container_number};
use crate::traffic::Traffic;

/// A search at one cluster version. It caches interpretations across seeds.
pub struct Campaign {
    version: Version,
    runner: Runner,
    /// Each draws one of a seed's stories.
    draws: &'static [fn(u64) -> Story],
    /// If set, stories with another number of mishaps are left out.
    pub mishap_count: Option<usize>,
    /// Whether the threat of a faultless story takes two officers to release.
    takes_two_officers: BTreeMap<Story, bool>,
}

/// A violation, the source that shows the threat or the change, and the mishaps and habits without which it does not occur.
type Kind = (
    Violation,
    (Option<Source>, Option<Change>),
    Vec<Mishap>,
    BTreeSet<Habit>,
);

/// The result of one story.
enum Verdict {
    Clean,
    /// The threat's truck can leave only through the listed pair of mishaps with this name.
    CancelledOut(&'static str),
    /// With the story reduced to the mishaps and habits that the violation needs.
    Violated(Violation, Story),
}

/// The results of a range of seeds.
#[derive(Debug, Default)]
pub struct Report {
    seeds: usize,
    violating_seeds: BTreeSet<u64>,
    /// The number of stories, by their number of mishaps.
    runs: BTreeMap<usize, usize>,
    /// The seeds of each listed pair that cancelled out.
    cancelled: BTreeMap<&'static str, Vec<u64>>,
    /// The seeds of each kind of violation, and the smallest story of the first.
    kinds: BTreeMap<Kind, (Vec<u64>, String)>,
    excused: BTreeMap<Unnoticeable, usize>,
    /// How often each mishap changed the files or their delivery.
    effects: BTreeMap<Mishap, usize>,
    formats: BTreeMap<Format, usize>,
    changes: BTreeMap<Change, usize>,
}

impl Campaign {
    /// Prepares a port at a cluster version from 7.
    pub fn new(version: Version) -> Result<Self> {
        Ok(Self {
            version,
            runner: Runner::new(version)?,
            draws: &[Story::draw, Story::draw_with_paperwork, Story::draw_with_change],
            mishap_count: None,
            takes_two_officers: BTreeMap::new(),
        })
    }

    /// Keeps only the stories with varied documents.
    pub fn keep_only_paperwork(&mut self) {
        self.draws = &[Story::draw_with_paperwork];
    }

    /// Leaves out the stories in which no load changes.
    pub fn keep_only_changes(&mut self) {
        self.draws = &[Story::draw_with_change];
    }

    /// Runs the seeds, and shrinks the first story of each kind of violation.
    pub fn run(&mut self, seeds: impl IntoIterator<Item = u64>) -> Result<Report> {
        let mut report = Report::default();
        let (draws, seeds) = (self.draws, Vec::from_iter(seeds));
        report.seeds = seeds.len();
        let mishap_count = self.mishap_count;
        for (seed, story) in seeds
            .into_iter()
            .flat_map(|seed| draws.iter().map(move |draw| (seed, draw(seed))))
            .filter(|(_, story)| mishap_count.is_none_or(|count| story.mishaps.len() == count))
        {
            if let Some(change) = story.change {
                *report.changes.entry(change).or_default() += 1;
            } else if let Some(format) = story.format {
                *report.formats.entry(format).or_default() += 1;
            }
            for mishap in self.effective_mishaps(&story)? {
                *report.effects.entry(mishap).or_default() += 1;
            }
            let judgement = self.judge(&story);
            if let Some(excuse) = judgement.excuse {
                *report.excused.entry(excuse).or_default() += 1;
            }
            *report.runs.entry(story.mishaps.len()).or_default() += 1;
            let (violation, story) = match self.classify(&story, &judgement) {
                Verdict::Clean => continue,
                Verdict::CancelledOut(pair) => {
                    report.cancelled.entry(pair).or_default().push(seed);
                    continue;
                }
                Verdict::Violated(violation, story) => (violation, story),
            };
            report.violating_seeds.insert(seed);
            let witness = story.suspect().and_then(|truck| truck.cargo.witness());
            let witness = witness.filter(|_| violation <= Violation::OneOfficerReleasesThreat);
            let kind = (
                violation,
                (witness, story.change),
                story.mishaps.iter().map(|(_, mishap)| *mishap).collect(),
                story.habits.clone(),
            );
            let (seeds, _) = report.kinds.entry(kind).or_insert_with(|| {
                let smallest = self.shrink(story, violation, Story::simplifications);
                (Vec::new(), self.describe(&smallest, violation))
            });
            seeds.push(seed);
        }
        Ok(report)
    }

    /// Runs the seeds on `jobs` threads. The report is the same as that of [`Self::run`].
    pub fn run_in_parallel(&self, seeds: impl IntoIterator<Item = u64>, jobs: usize) -> Result<Report> {
        let (version, draws, seeds) = (self.version, self.draws, Vec::from_iter(seeds));
        let mishap_count = self.mishap_count;
        let run = move |part: &[u64]| {
            Self {
                draws,
                mishap_count,
                ..Self::new(version)?
            }
            .run(part.iter().copied())
        };
        thread::scope(|scope| {
            let parts = seeds.chunks(seeds.len().div_ceil(jobs.max(1)).max(1));
            let mut report = Report::default();
            for job in Vec::from_iter(parts.map(|part| scope.spawn(move || run(part)))) {
                report.append(job.join().map_err(|_| anyhow!("a job panicked"))??);
            }
            Ok(report)
        })
    }

    /// Returns whether a seed has a violation, apart from the listed pairs that cancel out.
    pub fn violates(&mut self, seed: u64) -> bool {
        self.draws.iter().any(|draw| self.story_violates(&draw(seed)))
    }

    pub(crate) fn story_violates(&mut self, story: &Story) -> bool {
        let judgement = self.judge(story);
        matches!(self.classify(story, &judgement), Verdict::Violated(..))
    }

    /// Finds the worst violation that no listed pair explains. A pair explains only what needs both of its mishaps.
    fn classify(&mut self, story: &Story, judgement: &Judgement) -> Verdict {
        let mut verdict = Verdict::Clean;
        for (&violation, &(id, _)) in &judgement.violations {
            let reduced = self.shrink(story.clone(), violation, Story::with_fewer_causes);
            let releases_threat = id == SUSPECT && violation <= Violation::OneOfficerWaivesRequiredCheck;
            match cancelling_pair(&reduced).filter(|_| releases_threat) {
                Some(pair) => verdict = Verdict::CancelledOut(pair),
                None => return Verdict::Violated(violation, reduced),
            }
        }
        verdict
    }

    /// Describes a seed's smallest stories, with each container's timeline and the final cases.
    pub fn explain(&mut self, seed: u64) -> Result<String> {
        self.draws
            .iter()
            .map(|draw| self.explain_story(seed, draw(seed)))
            .collect()
    }

    fn explain_story(&mut self, seed: u64, mut story: Story) -> Result<String> {
        if let Some(&violation) = self.judge(&story).violations.keys().next() {
            story = self.shrink(story, violation, Story::simplifications);
        }
        let (Run { timelines, ledger, .. }, judgement) = self.play(&story)?;
        let mut text = format!("seed {seed}: {:?}\n{story}", judgement.violations.keys());
        let seconds = |at_ms: u64| at_ms.wrapping_sub(story.start_ms).cast_signed() / 1000;
        for (id, mut timeline) in timelines {
            timeline.dedup_by(|next, previous| next.1 == previous.1);
            let changes = Vec::from_iter(
                timeline
                    .iter()
                    .map(|(at_ms, seen)| format!("{} s {seen}", seconds(*at_ms))),
            );
            writeln!(text, "truck {id}, {}: {}", container_number(id), changes.join("; "))?;
        }
        for case in ledger.inspections_from(InspectionNo(0)) {
            write!(
                text,
                "{} {:?} {:?} {:?}",
                case.equipment,
                case.stage,
                Vec::from_iter(case.findings.iter().map(|finding| finding.code)),
                ledger.release_blockers(case)
            )?;
            let checks = ledger
                .checks(case)
                .into_iter()
                .filter(|check| matches!(check.state, CheckState::Failed | CheckState::NotMade(_)));
            writeln!(
                text,
                " {:?}",
                Vec::from_iter(checks.map(|check| (check.kind, check.state)))
            )?;
            for recorded in &case.scans {
                let (scan, evidence) = (&recorded.scan, case.scan_evidence(recorded));
                let measured = evidence
                    .iter()
                    .flat_map(|item| &item.findings)
                    .map(|item| &item.finding);
                let codes = Vec::from_iter(scan.findings.iter().chain(measured).map(|finding| finding.code));
                let scanner = scan.origin.scanner().map(ToString::to_string).unwrap_or_default();
                let (captured, received) = (seconds(scan.captured_at.0), seconds(recorded.at.0));
                let (tier, flaw) = (recorded.suspicion, case.flaw_of(recorded));
                writeln!(
                    text,
                    "    {scanner} of {captured} s at {received} s: {tier}, flaw {flaw:?}, {codes:?}"
                )?;
            }
        }
        writeln!(
            text,
            "alarms {:?}",
            Vec::from_iter(ledger.alarms().iter().map(|(key, _)| key.to_string()))
        )?;
        Ok(text)
    }

    fn play(&mut self, story: &Story) -> Result<(Run, Judgement)> {
        let run = self.runner.play(
            story,
            &Vec::from_iter(story.trucks.iter().map(|truck| truck.id).chain([YARD])),
        )?;
        let judge = |takes_two_officers| {
            Oracle {
                story,
                traffic: &run.traffic,
                timelines: &run.timelines,
                takes_two_officers,
            }
            .judge()
        };
        let mut judgement = judge(true);
        // The faultless run is played only where it can change the judgement.
        if judgement.violations.contains_key(&Violation::OneOfficerReleasesThreat) {
            judgement = judge(self.faultless_takes_two_officers(story)?);
        }
        Ok((run, judgement))
    }

    pub(crate) fn judge(&mut self, story: &Story) -> Judgement {
        let failed = |_| Judgement {
            violations: [(Violation::RunFailed, (SUSPECT, story.start_ms))].into(),
            excuse: None,
        };
        self.play(story).map_or_else(failed, |(_, judgement)| judgement)
    }

    /// Plays the threat alone and without mishaps, under the story's policy.
    fn faultless_takes_two_officers(&mut self, story: &Story) -> Result<bool> {
        let alone = story.suspect().map(|truck| Truck {
            arrives_s: 60,
            returns: false,
            ..*truck
        });
        let mut faultless = Story::new(Vec::from_iter(alone));
        faultless.format = story.format;
        faultless.features.extend(story.features.range(..=Feature::Analysts));
        if let Some(known) = self.takes_two_officers.get(&faultless) {
            return Ok(*known);
        }
        let timelines = self.runner.play(&faultless, &[SUSPECT])?.timelines;
        let takes_two = timelines
            .values()
            .filter_map(|timeline| timeline.last())
            .all(|(_, seen)| !seen.one_officer_can_release);
        self.takes_two_officers.insert(faultless, takes_two);
        Ok(takes_two)
    }

    pub(crate) fn effective_mishaps(&mut self, story: &Story) -> Result<Vec<Mishap>> {
        let mut inputs = |story: &Story| {
            let traffic = Traffic::of(story);
            render(story, &traffic, &mut self.runner.images).map(|writes| (writes, traffic.backlogs))
        };
        let (with_all, mut effective) = (inputs(story)?, Vec::new());
        for ((_, mishap), without) in story.mishaps.iter().zip(story.with_fewer_mishaps()) {
            effective.extend((inputs(&without)? != with_all).then_some(*mishap));
        }
        Ok(effective)
    }

    fn shrink(&mut self, story: Story, violation: Violation, simplify: fn(&Story) -> Vec<Story>) -> Story {
        story.shrink(simplify, |simpler| {
            self.judge(simpler).violations.contains_key(&violation)
        })
    }

    fn describe(&mut self, story: &Story, violation: Violation) -> String {
        match self
            .play(story)
            .map(|(_, judgement)| judgement.violations.get(&violation).copied())
        {
            Ok(Some((id, at_ms))) => format!("{story}    seen on truck {id} at {} s", (at_ms - story.start_ms) / 1000),
            Ok(None) => format!("{story}    not reproduced"),
            Err(error) => format!("{story}    {error:#}"),
        }
    }
}

impl Report {
    /// Returns whether no seed had a violation.
    pub fn is_clean(&self) -> bool {
        self.kinds.is_empty()
    }

    /// Adds the results of later seeds.
    fn append(&mut self, later: Self) {
        fn add<K: Ord>(counts: &mut BTreeMap<K, usize>, more: BTreeMap<K, usize>) {
            for (key, count) in more {
                *counts.entry(key).or_default() += count;
            }
        }
        self.seeds += later.seeds;
        self.violating_seeds.extend(later.violating_seeds);
        add(&mut self.runs, later.runs);
        add(&mut self.excused, later.excused);
        add(&mut self.effects, later.effects);
        add(&mut self.formats, later.formats);
        add(&mut self.changes, later.changes);
        for (pair, seeds) in later.cancelled {
            self.cancelled.entry(pair).or_default().extend(seeds);
        }
        for (kind, (seeds, story)) in later.kinds {
            self.kinds.entry(kind).or_insert((Vec::new(), story)).0.extend(seeds);
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A violation counts under the number of mishaps that it needs, which can be less than its story has.
        let mut totals = BTreeMap::<usize, BTreeMap<_, usize>>::new();
        for ((violation, _, mishaps, _), (seeds, story)) in &self.kinds {
            writeln!(f, "{violation:?}, seeds {seeds:?}\n{story}")?;
            *totals.entry(mishaps.len()).or_default().entry(violation).or_default() += seeds.len();
        }
        writeln!(
            f,
            "{} of {} seeds have a violation.",
            self.violating_seeds.len(),
            self.seeds
        )?;
        for (mishaps, label) in ["No mishap", "One mishap", "Two mishaps"].into_iter().enumerate() {
            let (runs, violations) = (
                self.runs.get(&mishaps).unwrap_or(&0),
                totals.remove(&mishaps).unwrap_or_default(),
            );
            let count: usize = violations.values().sum();
            writeln!(f, "{label}: {runs} runs, {count} violations {violations:?}")?;
        }
        let cancelled: usize = self.cancelled.values().map(Vec::len).sum();
        writeln!(
            f,
            "Listed pairs that cancelled out: {cancelled}, in seeds {:?}",
            self.cancelled
        )?;
        writeln!(f, "Releases that no system could notice: {:?}", self.excused)?;
        writeln!(f, "Stories with varied documents: {:?}", self.formats)?;
        writeln!(f, "Stories with a change: {:?}", self.changes)?;
        let mut unused = Mishap::catalogue();
        let (total, least) = (unused.len(), self.effects.values().min().unwrap_or(&0));
        writeln!(
            f,
            "{} of {total} mishaps took effect, each at least {least} times.",
            self.effects.len()
        )?;
        unused.retain(|mishap| !self.effects.contains_key(mishap));
        if self.seeds >= total && !unused.is_empty() {
            writeln!(f, "Without effect: {unused:?}")?;
        }
        Ok(())
    }
}
