//! Interpreter for the scenario scripts, which runs their commands against a ledger. See `ScenarioRunner::dispatch` for
//! the commands. Adding `at +5s` to any command advances the clock first.

use std::collections::{BTreeMap, VecDeque};

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{
    AbortCause, ActorBody, ActorCommand, ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand,
};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event, Leaf};
use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, Weights,
};
use portcullis_domain::explanation::{adds_up, describe_reason, explain};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{
    BootId, ClusterId, CommandNo, DeviceId, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, NodeId, PassNo,
    Principal, RequestId, SampleNo, Sequence, SourceId, Timestamp,
};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, Lane, LaneSpec};
use portcullis_domain::manifest::{Announcement, Document, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::model::Model;
use portcullis_domain::outcome::{Answer, Outcome};
use portcullis_domain::placement::{ActorKey, FUSION_SHARDS, shard_of};
use portcullis_domain::policy::{
    Coefficient, EarlyStopping, FUSION_ALGORITHM_VERSION, FamilyRule, FindingRule, ManifestModel, MaximumAge, Policy,
    Requirement, Scope, Tier,
};
use portcullis_domain::rebuilding::rebuild;
use portcullis_domain::rescan::RescanPolicy;
use portcullis_domain::version::Version;
use portcullis_ledger::{ApplyResult, Ledger, LogEntry};

mod transcript;

type Failure = String;

/// Start time of every scenario: 2026-01-01T00:00:00Z.
const START: Timestamp = Timestamp(1_767_225_600_000);

/// A conclusion that the fusion engine has computed but not yet submitted.
#[derive(Clone)]
struct Proposal {
    policy: Digest,
    evidence: Vec<u32>,
    verdict: Verdict,
}

/// The state of one run of a script.
pub(crate) struct ScenarioRunner {
    /// The version at which the cluster is bootstrapped, and which its nodes support unless the script says otherwise.
    initial_version: Version,
    ledger: Ledger,
    leaves: Vec<Leaf>,
    now: Timestamp,
    boots: BTreeMap<NodeId, BootId>,
    sequences: BTreeMap<(ActorKey, Epoch), u64>,
    readings: BTreeMap<DeviceId, u64>,
    cases: BTreeMap<EquipmentId, InspectionNo>,
    variables: BTreeMap<String, u64>,
    proposals: BTreeMap<String, Proposal>,
    policies: BTreeMap<String, Digest>,
    request_count: u64,
    last_command: Option<(CommandBody, Outcome)>,
}

/// A tokenised script line: positional words, `key=value` options, and the text after `because`.
struct Words {
    positional: VecDeque<String>,
    options: BTreeMap<String, String>,
    because: Option<String>,
}

impl Words {
    fn from_line(line: &str) -> Self {
        let (line, because) = match line.split_once(" because ") {
            Some((line, because)) => (line, Some(because.trim().to_owned())),
            None => (line, None),
        };
        let mut words = Self {
            positional: VecDeque::new(),
            options: BTreeMap::new(),
            because,
        };
        for word in line.split_whitespace() {
            match word.split_once('=') {
                Some((key, value)) => {
                    words.options.insert(key.to_owned(), value.to_owned());
                }
                None => words.positional.push_back(word.to_owned()),
            }
        }
        words
    }

    fn next(&mut self, expected: &str) -> Result<String, Failure> {
        self.positional
            .pop_front()
            .ok_or_else(|| format!("expected {expected}"))
    }

    fn parse<T: std::str::FromStr>(&mut self, expected: &str) -> Result<T, Failure> {
        parse(&self.next(expected)?, expected)
    }

    fn expect(&mut self, word: &str) -> Result<(), Failure> {
        match self.next(word)? {
            found if found == word => Ok(()),
            found => Err(format!("expected {word:?}, found {found:?}")),
        }
    }

    /// Removes `word` from any position. Returns whether it was present.
    fn flag(&mut self, word: &str) -> bool {
        let index = self.positional.iter().position(|found| found == word);
        index.and_then(|index| self.positional.remove(index)).is_some()
    }

    fn option(&mut self, key: &str) -> Option<String> {
        self.options.remove(key)
    }

    fn finish(self) -> Result<(), Failure> {
        if self.positional.is_empty() && self.options.is_empty() {
            return Ok(());
        }
        Err(format!(
            "unexpected arguments: {:?} {:?}",
            self.positional, self.options
        ))
    }
}

/// Returns the scenarios' base policy. It is defined in full so that tuning the initial policy does not affect the
/// scripts.
fn base_policy() -> Policy {
    let family = |family, prior, review, exam| FamilyRule {
        family,
        prior,
        review,
        exam,
    };
    let required = |modality, scope| Requirement {
        modality,
        scope,
        degraded_is_enough: true,
        otherwise: Tier::Review,
    };
    Policy {
        name: String::new(),
        algorithm: FUSION_ALGORITHM_VERSION,
        coefficients: [
            (Modality::Manifest, 1000),
            (Modality::Radiography, 1000),
            (Modality::Radiation, 1000),
            (Modality::Weighbridge, 800),
            (Modality::Ocr, 900),
        ]
        .map(|(modality, permille)| Coefficient { modality, permille })
        .to_vec(),
        families: vec![
            family(ThreatFamily::Narcotics, -24_000, -10_000, 5_000),
            family(ThreatFamily::Explosives, -37_000, -22_000, -5_000),
            family(ThreatFamily::Nuclear, -37_000, -25_000, -12_000),
            family(ThreatFamily::Weapons, -30_000, -14_000, 2_000),
            family(ThreatFamily::People, -33_000, -17_000, -2_000),
            family(ThreatFamily::Undeclared, -17_000, -6_000, 8_000),
        ],
        required: vec![
            required(Modality::Radiation, Scope::Every),
            required(Modality::Weighbridge, Scope::Laden),
            required(Modality::Ocr, Scope::Every),
        ],
        findings: vec![
            FindingRule {
                code: FindingCode::NeutronAlarm,
                tier: Tier::Exam,
            },
            FindingRule {
                code: FindingCode::OcrMismatch,
                tier: Tier::Review,
            },
        ],
        maximum_ages: vec![MaximumAge {
            modality: Modality::Radiation,
            seconds: 24 * 3600,
        }],
        stopping: EarlyStopping {
            least_samples: 5,
            release_margin: 12_000,
            exam_margin: 6_000,
        },
        passes_max: 8,
        calibration: Vec::new(),
        // No drift monitoring.
        watch: None,
        manifest_models: Vec::new(),
        two_officers: vec![],
        image_model: None,
        // No automatic rescans.
        look_again: None,
        exchange_rates: None,
        sensor_kinds: Vec::new(),
        custom_families: Vec::new(),
        gases: Vec::new(),
        differences: Vec::new(),
        image_review: None,
        selection: None,
    }
}

fn parse<T: std::str::FromStr>(text: &str, expected: &str) -> Result<T, Failure> {
    text.parse().map_err(|_| format!("{text:?} is not a {expected}"))
}

/// Parses a duration such as `+5s`, `-90m` or `24h` into milliseconds.
fn parse_duration_ms(text: &str) -> Result<i64, Failure> {
    let invalid_duration = || format!("{text:?} is not a duration such as +5s, 90m or -24h");
    let units = [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000_i64)];
    let (digits, unit_ms) = units
        .iter()
        .find_map(|(suffix, unit_ms)| Some((text.strip_suffix(suffix)?, unit_ms)))
        .ok_or_else(invalid_duration)?;
    let count: i64 = digits.parse().map_err(|_| invalid_duration())?;
    Ok(count * unit_ms)
}

fn parse_ability(text: &str) -> Option<DetectionCapability> {
    [
        DetectionCapability::Clear,
        DetectionCapability::Degraded,
        DetectionCapability::Shielded,
    ]
    .into_iter()
    .find(|ability| ability.as_str() == text)
}

fn parse_tier(text: &str) -> Result<Tier, Failure> {
    [Tier::Release, Tier::Review, Tier::Exam]
        .into_iter()
        .find(|tier| tier.as_str() == text)
        .ok_or_else(|| format!("{text:?} is not a tier"))
}

fn parse_actor_key(text: &str) -> Result<ActorKey, Failure> {
    match text.split_once('/') {
        Some(("lane", id)) => Ok(ActorKey::Lane(LaneId(parse(id, "lane")?))),
        Some(("fusion", shard)) => Ok(ActorKey::Fusion(parse(shard, "shard")?)),
        Some(("scheduler", terminal)) => Ok(ActorKey::Scheduler(parse(terminal, "terminal")?)),
        None if text == "placement" => Ok(ActorKey::Placement),
        _ => Err(format!("{text:?} is not an actor")),
    }
}

impl ScenarioRunner {
    pub(crate) fn new() -> Self {
        Self {
            initial_version: Version::NEWEST,
            ledger: Ledger::new(),
            leaves: Vec::new(),
            now: START,
            boots: BTreeMap::new(),
            sequences: BTreeMap::new(),
            readings: BTreeMap::new(),
            cases: BTreeMap::new(),
            variables: BTreeMap::new(),
            proposals: BTreeMap::new(),
            policies: BTreeMap::new(),
            request_count: 0,
            last_command: None,
        }
    }

    /// Runs one command and returns its result.
    pub(crate) fn dispatch(&mut self, line: &str) -> Result<Vec<String>, Failure> {
        let mut words = Words::from_line(line);
        if let Some(index) = words.positional.iter().position(|word| word == "at")
            && let Some(delay) = words.positional.get(index + 1).filter(|word| word.starts_with('+'))
        {
            self.advance_clock(&delay.clone())?;
            words.positional.drain(index..index + 2);
        }
        let verb = words.next("a command")?;
        match verb.as_str() {
            "wait" => {
                let time = words.next("a duration")?;
                self.advance_clock(&time)?;
                Ok(Vec::new())
            }
            "let" => self.set_variable(&mut words),
            "port" => self.set_up_port(),
            "found" => self.bootstrap(words),
            "node" => self.node(words),
            "join" | "enrol" | "drain" | "undrain" | "remove" | "detach" | "restore" => self.membership(&verb, words),
            "place" | "hand" => self.place(&verb, words),
            "activate" if words.positional.front().is_some_and(|word| word == "version") => {
                words.expect("version")?;
                let version = words.parse("version")?;
                self.cluster(ClusterCommand::ActivateVersion { version })
            }
            "finish" => {
                words.expect("upgrade")?;
                let version = Version::NEWEST;
                self.external(words, "operations", ExternalBody::FinishUpgrade { version })
            }
            "add" if words.positional.front().is_some_and(|word| word == "model") => {
                words.expect("model")?;
                let name = words.next("a name")?;
                let model = Model::new(name.as_bytes()).map_err(|error| error.to_string())?;
                self.external(words, "customs", ExternalBody::AddModel(model))
            }
            "activate" | "add" | "adopt" => self.change_policy(&verb, words),
            "define" => self.define_lane(words),
            "open" | "close" => {
                words.expect("lane")?;
                let lane = words.parse("lane")?;
                let body = match verb.as_str() {
                    "open" => ExternalBody::OpenLane { lane },
                    _ => ExternalBody::CloseLane { lane },
                };
                self.external(words, "operations", body)
            }
            "announce" => self.announce(words),
            "adjudicate" | "decide" => self.adjudicate(&verb, words),
            "depart" => {
                let equipment = equipment(&words.next("container")?)?;
                self.external(words, "gate", ExternalBody::ReportDeparture { equipment })
            }
            "exit" => {
                let equipment = equipment(&words.next("container")?)?;
                let gate = words.option("gate").unwrap_or_default();
                self.external(words, "gate", ExternalBody::RecordExit { equipment, gate })
            }
            "amend" => self.amend(words),
            "withdraw" => {
                let equipment = equipment(&words.next("container")?)?;
                let reason = words.because.take().unwrap_or_default();
                self.external(words, "tos", ExternalBody::Withdraw { equipment, reason })
            }
            "acknowledge" | "shelve" => self.acknowledge_or_shelve(&verb, words),
            "raise" => {
                let alarm = words.parse("alarm")?;
                let detail = words.because.take().unwrap_or_default();
                self.cluster(ClusterCommand::RaiseAlarm {
                    alarm,
                    detail,
                    facts: None,
                })
            }
            "clear" => {
                let alarm = words.parse("alarm")?;
                self.cluster(ClusterCommand::ClearAlarm { alarm })
            }
            "alarms" => Ok(self.format_alarms()),
            "profile" => self.profile(words),
            "enqueue" => {
                let case = self.case(&words.next("container")?)?;
                let key = ActorKey::Scheduler(case.terminal.clone());
                let inspection = case.no;
                self.actor(key, words, ActorBody::Enqueue { inspection })
            }
            "assign" => self.assign(words),
            "claim" => {
                let inspection = self.case(&words.next("container")?)?.no;
                let key = parse_on_lane(&mut words)?;
                self.actor(key, words, ActorBody::Claim { inspection })
            }
            "start" => {
                words.expect("pass")?;
                let inspection = self.case(&words.next("container")?)?.no;
                let key = parse_on_lane(&mut words)?;
                self.actor(key, words, ActorBody::StartPass { inspection })
            }
            "evidence" => self.evidence(line),
            "complete" => {
                let case = self.case(&words.next("container")?)?;
                let body = ActorBody::RecordEvidence {
                    inspection: case.no,
                    pass: case.passes,
                    evidence: Vec::new(),
                    completes_pass: true,
                };
                let key = parse_on_lane(&mut words)?;
                self.actor(key, words, body)
            }
            "abort" => {
                let inspection = self.case(&words.next("container")?)?.no;
                let key = parse_on_lane(&mut words)?;
                let cause = abort_cause(&words.next("a cause")?)?;
                self.actor(key, words, ActorBody::Abort { inspection, cause })
            }
            "propose" => {
                let case = self.case(&words.next("container")?)?;
                words.expect("as")?;
                let name = words.next("a name")?;
                let proposal = self.proposal(&case)?;
                let line = format!("would conclude {}", self.format_verdict(&proposal.verdict));
                self.proposals.insert(name, proposal);
                Ok(vec![line])
            }
            "look" => {
                words.expect("again")?;
                let case = self.case(&words.next("container")?)?;
                let Proposal { policy, verdict, .. } = self.proposal(&case)?;
                let body = ActorBody::LookAgain {
                    inspection: case.no,
                    policy,
                    verdict,
                };
                self.actor(ActorKey::Fusion(shard_of(case.no)), words, body)
            }
            "conclude" => self.conclude(words),
            "again" => self.repeat_last_command(),
            "snapshot" => {
                let bytes = to_bytes(&self.ledger);
                let decoded: Ledger = from_bytes(&bytes).map_err(|error| error.to_string())?;
                let same = decoded == self.ledger;
                self.ledger = decoded;
                Ok(vec![match same {
                    true => "written and read back: the same ledger".to_owned(),
                    false => "written and read back: ANOTHER LEDGER".to_owned(),
                }])
            }
            "barrier" => {
                let case = self.case(&words.next("container")?)?;
                Ok(vec![self.format_barrier(&case)])
            }
            "explain" => {
                let case = self.case(&words.next("container")?)?;
                self.explain(&case)
            }
            "show" => {
                let case = self.case(&words.next("container")?)?;
                Ok(self.format_case(&case))
            }
            _ => Err("no such command".to_owned()),
        }
    }

    /// Sets up the standard two-lane port used by most scripts.
    fn set_up_port(&mut self) -> Result<Vec<String>, Failure> {
        for line in [
            "found",
            "node 1 up",
            "node 2 up",
            "define lane 1 radiation weighbridge ocr",
            "define lane 2 radiation weighbridge ocr",
            "place lane/1 on 1",
            "place lane/2 on 2",
            "place scheduler/north on 2",
            "place fusion on 2",
        ] {
            self.dispatch(line)?;
        }
        Ok(vec![format!(
            "ready at {}: lane-1 on node-1; lane-2, scheduler and fusion on node-2",
            self.ledger.last_command_no()
        )])
    }

    fn advance_clock(&mut self, text: &str) -> Result<(), Failure> {
        let millis = u64::try_from(parse_duration_ms(text)?).map_err(|_| "negative duration".to_owned())?;
        self.now = self.now.plus_millis(millis);
        Ok(())
    }

    fn set_variable(&mut self, words: &mut Words) -> Result<Vec<String>, Failure> {
        // `let old be epoch of lane/1`, `let seen be version of MSKU1234565`, `let one be boot of 1`
        let name = words.next("a name")?;
        words.expect("be")?;
        let property = words.next("epoch, version or boot")?;
        words.expect("of")?;
        let subject = words.next("an actor, container or node")?;
        let value = match property.as_str() {
            "epoch" => self.epoch_of(&parse_actor_key(&subject)?).0,
            "version" => self.case(&subject)?.version.0,
            "boot" => self.boots.get(&parse(&subject, "node")?).map_or(0, |boot| boot.0),
            other => return Err(format!("{other:?} is not epoch, version or boot")),
        };
        self.variables.insert(name, value);
        Ok(Vec::new())
    }

    /// Resolves a variable name or a numeric literal.
    fn resolve_number(&self, text: &str) -> Result<u64, Failure> {
        match self.variables.get(text) {
            Some(value) => Ok(*value),
            None => parse(text, "number or name"),
        }
    }

    fn epoch_of(&self, key: &ActorKey) -> Epoch {
        self.ledger
            .placement(key)
            .map_or(Epoch::NONE, |placement| placement.epoch)
    }

    fn case(&self, name: &str) -> Result<Inspection, Failure> {
        let no = self
            .cases
            .get(&equipment(name)?)
            .ok_or_else(|| format!("{name} was never announced"))?;
        match self.ledger.inspection(*no) {
            Some(case) => Ok((**case).clone()),
            None => self.closed_case(*no),
        }
    }

    /// Rebuilds a closed inspection from the log.
    fn closed_case(&self, no: InspectionNo) -> Result<Inspection, Failure> {
        let entries = (0..)
            .map(EntryNo)
            .zip(self.leaves.iter().cloned())
            .filter(|(_, leaf)| leaf.event.subjects().inspections.contains(&no));
        rebuild(entries).map_err(|error| error.to_string())
    }

    fn name_of(&self, no: InspectionNo) -> String {
        let known = self.cases.iter().find(|(_, known)| **known == no);
        known.map_or_else(|| no.to_string(), |(equipment, _)| equipment.to_string())
    }

    // Cluster commands.

    /// Bootstraps the cluster and immediately upgrades it to its initial version, like a real new cluster.
    fn bootstrap(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        if let Some(text) = words.option("version") {
            self.initial_version = Version::from_number(parse(&text, "version")?).ok_or("no such version")?;
        }
        let policy = self.policy("first", &mut words)?.into();
        words.finish()?;
        let cluster = ClusterId([7; 16]);
        let lines = self.cluster(ClusterCommand::Found { cluster, policy })?;
        let version = self.initial_version;
        if self.ledger.version() < version.number() {
            let bootstrap_command = self.last_command.take();
            let words = Words::from_line("request initial-version");
            self.external(words, "operations", ExternalBody::FinishUpgrade { version })?;
            self.last_command = bootstrap_command;
        }
        Ok(lines)
    }

    fn node(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let node: NodeId = words.parse("node")?;
        let state = words.next("up or down")?;
        let last_boot = self.boots.get(&node).copied();
        let explicit_boot = words.option("boot");
        let explicit_boot = explicit_boot
            .map(|text| self.resolve_number(&text))
            .transpose()?
            .map(BootId);
        let body = match state.as_str() {
            "up" => {
                let boot = explicit_boot.unwrap_or(BootId(last_boot.map_or(node.0 * 100 + 1, |boot| boot.0 + 1)));
                let expect = match words.option("expect") {
                    Some(text) => Some(BootId(self.resolve_number(&text)?)),
                    None => last_boot,
                };
                let version = match words.option("version") {
                    Some(text) if text == "newest" => Version::NEWEST.number(),
                    Some(text) => parse(&text, "version")?,
                    None => self.initial_version.number(),
                };
                ClusterCommand::NodeUp {
                    node,
                    boot,
                    expect,
                    capacity: 100,
                    version,
                }
            }
            "down" => ClusterCommand::NodeDown {
                node,
                boot: explicit_boot.or(last_boot).ok_or("this node never came up")?,
            },
            other => return Err(format!("expected up or down, found {other:?}")),
        };
        words.finish()?;
        self.cluster(body)
    }

    /// `join ADDRESS folder=N [node=ID]`, `enrol ID ADDRESS folder=N`, `drain ID`, `undrain ID`, `remove ID`, `detach`,
    /// `restore as N [frozen]`.
    fn membership(&mut self, verb: &str, mut words: Words) -> Result<Vec<String>, Failure> {
        let parse_incarnation = |words: &mut Words| -> Result<Incarnation, Failure> {
            let text = words.option("folder").ok_or("expected folder=N")?;
            Ok(Incarnation([parse(&text, "folder")?; 16]))
        };
        match verb {
            "detach" => {
                self.ledger = self.ledger.clone_for_restore();
                words.finish()?;
                let former = self
                    .ledger
                    .former_cluster()
                    .map_or_else(|| "nobody".to_owned(), |id| id.to_string());
                Ok(vec![format!("a ledger of no cluster, formerly of {}", &former[..4])])
            }
            "restore" => {
                words.expect("as")?;
                let cluster = ClusterId([words.parse("a number")?; 16]);
                let frozen = words.flag("frozen");
                words.finish()?;
                let former = self.ledger.former_cluster().ok_or("this ledger is not detached")?;
                if frozen {
                    let until = self.now;
                    return self.cluster(ClusterCommand::RestoreFrozen { cluster, until });
                }
                let (size, root) = (self.ledger.log().size(), self.ledger.log().root());
                self.cluster(ClusterCommand::Restore {
                    cluster,
                    former,
                    size,
                    root,
                })
            }
            "join" => {
                let wanted = words.option("node").map(|text| parse(&text, "node")).transpose()?;
                let address = words.next("an address")?;
                let incarnation = parse_incarnation(&mut words)?;
                // The exclusive lower bound for an allocated node id.
                let above = NodeId(words.option("above").map_or(Ok(0), |text| parse(&text, "node"))?);
                let body = ExternalBody::AddNode {
                    wanted,
                    above,
                    incarnation,
                    address,
                };
                self.external(words, "operations", body)
            }
            "enrol" => {
                let node = words.parse("node")?;
                let address = words.next("an address")?;
                let incarnation = parse_incarnation(&mut words)?;
                words.finish()?;
                self.cluster(ClusterCommand::Enrol {
                    node,
                    incarnation,
                    address,
                })
            }
            _ => {
                let node = words.parse("node")?;
                let body = match verb {
                    "drain" => ExternalBody::DrainNode { node },
                    "undrain" => ExternalBody::UndrainNode { node },
                    _ => ExternalBody::RemoveNode { node },
                };
                self.external(words, "operations", body)
            }
        }
    }

    fn place(&mut self, verb: &str, mut words: Words) -> Result<Vec<String>, Failure> {
        if verb == "hand" {
            words.expect("over")?;
        }
        let actor = words.next("an actor")?;
        words.expect(if verb == "hand" { "to" } else { "on" })?;
        let node: NodeId = words.parse("node")?;
        let boot = match words.option("boot") {
            Some(text) => BootId(self.resolve_number(&text)?),
            None => self.boots.get(&node).copied().unwrap_or(BootId(0)),
        };
        if actor == "fusion" {
            let mut applied = 0;
            for shard in 0..FUSION_SHARDS {
                let key = ActorKey::Fusion(shard);
                let expect = self.epoch_of(&key);
                let body = ClusterCommand::Place {
                    key,
                    expect,
                    node,
                    boot,
                };
                let result = self.apply(CommandBody::Cluster(body));
                applied += u32::from(result.outcome.refusal().is_none());
            }
            return Ok(vec![format!("applied {applied} of {FUSION_SHARDS}: placed on {node}")]);
        }
        let key = parse_actor_key(&actor)?;
        let expect = match words.option("expect") {
            Some(text) => Epoch(self.resolve_number(&text)?),
            None => self.epoch_of(&key),
        };
        words.finish()?;
        self.cluster(match verb {
            "hand" => ClusterCommand::HandOver {
                key,
                expect,
                node,
                boot,
            },
            _ => ClusterCommand::Place {
                key,
                expect,
                node,
                boot,
            },
        })
    }

    fn cluster(&mut self, body: ClusterCommand) -> Result<Vec<String>, Failure> {
        Ok(self.apply_and_describe(CommandBody::Cluster(body)))
    }

    // External commands.

    fn external(&mut self, mut words: Words, default_sender: &str, body: ExternalBody) -> Result<Vec<String>, Failure> {
        let mut source = default_sender.to_owned();
        let mut request = None;
        let mut principal = default_sender.to_owned();
        while let Some(word) = words.positional.pop_front() {
            match word.as_str() {
                "by" => source = words.next("a source")?,
                "request" => request = Some(words.next("a request id")?),
                "through" => principal = words.next("a principal")?,
                other => return Err(format!("unexpected argument: {other:?}")),
            }
        }
        let request = match request {
            Some(request) => request,
            None => {
                self.request_count += 1;
                format!("auto-{}", self.request_count)
            }
        };
        words.finish()?;
        let command = ExternalCommand {
            source: SourceId::new(source).map_err(|error| error.to_string())?,
            request: RequestId::new(request).map_err(|error| error.to_string())?,
            principal: Principal::new(principal).map_err(|error| error.to_string())?,
            body,
        };
        Ok(self.apply_and_describe(CommandBody::External(command)))
    }

    /// Builds a manifest from the arguments `goods=`, `mass_kg=`, `reference=`, `importer=`, `salt=`, `unverified` and
    /// `empty`.
    fn manifest(equipment: &EquipmentId, words: &mut Words) -> Result<Manifest, Failure> {
        let mass_kg: u64 = words
            .option("mass_kg")
            .map_or(Ok(12_000), |text| parse(&text, "mass"))?;
        let goods = words.option("goods").unwrap_or_else(|| "870323".to_owned());
        let salt: u8 = words.option("salt").map_or(Ok(1), |text| parse(&text, "salt"))?;
        let parties = words.option("importer").map(|value| Party {
            role: PartyRole::Importer,
            identity: Personal::Open {
                salt: [salt; 16],
                value,
            },
        });
        let reference = words.option("reference").map(Into::into);
        let document = (!words.flag("unverified")).then(|| Document {
            digest: Digest::of(format!("{equipment} {goods} {mass_kg}").as_bytes()),
            format: "wco-dm/3.6".into(),
            reference,
        });
        Ok(Manifest {
            document,
            goods: vec![GoodsItem {
                sequence: 1,
                commodity_code: goods.into(),
                gross_mass_g: Some(mass_kg * 1000),
                ..GoodsItem::default()
            }],
            empty: words.flag("empty"),
            parties: parties.into_iter().collect(),
            ..Manifest::default()
        })
    }

    /// `amend CONTAINER [terminal=T] [priority=N] [ready=+5m] [due=+5m] [goods=CODE ...] [replaces=REFERENCE]`
    fn amend(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let equipment = equipment(&words.next("container")?)?;
        let now = self.now.0;
        let time =
            |text: String| parse_duration_ms(&text).map(|offset_ms| Timestamp(now.saturating_add_signed(offset_ms)));
        let amendment = Amendment {
            terminal: words
                .option("terminal")
                .map(|text| parse(&text, "terminal"))
                .transpose()?,
            ready_at: words.option("ready").map(time).transpose()?,
            due_at: words.option("due").map(time).transpose()?,
            priority: words
                .option("priority")
                .map(|text| parse(&text, "priority"))
                .transpose()?,
        };
        let declaration = match words.options.contains_key("goods") {
            true => Some(Self::manifest(&equipment, &mut words)?.into()),
            false => None,
        };
        let body = ExternalBody::Amend {
            equipment,
            amendment,
            declaration,
            replaces: words.option("replaces").map(Into::into),
            findings: Vec::new(),
        };
        self.external(words, "tos", body)
    }

    fn acknowledge_or_shelve(&mut self, verb: &str, mut words: Words) -> Result<Vec<String>, Failure> {
        let alarm = words.parse("alarm")?;
        let reason = words.because.take().unwrap_or_default();
        let body = match verb {
            "shelve" => {
                let offset_ms = parse_duration_ms(&words.option("until").ok_or("expected until=+8h")?)?;
                ExternalBody::ShelveAlarm {
                    alarm,
                    until: Timestamp(self.now.0.saturating_add_signed(offset_ms)),
                    reason,
                }
            }
            _ => ExternalBody::AcknowledgeAlarm { alarm, reason },
        };
        self.external(words, "operations", body)
    }

    fn announce(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let equipment = equipment(&words.next("container")?)?;
        let terminal = words.option("terminal").unwrap_or_else(|| "north".to_owned());
        let ready = words.option("ready").map(|text| parse_duration_ms(&text)).transpose()?;
        let manifest = Self::manifest(&equipment, &mut words)?;
        let findings = words
            .flag("simulated")
            .then(|| Finding::new(FindingCode::Simulated, "simulated", "an exercise"));
        let announcement = Announcement {
            equipment,
            terminal: parse(&terminal, "terminal")?,
            ready_at: ready.map(|offset_ms| Timestamp(self.now.0.saturating_add_signed(offset_ms))),
            due_at: None,
            priority: 0,
            manifest: manifest.into(),
            findings: findings.into_iter().collect(),
        };
        self.external(words, "tos", ExternalBody::Announce(announcement))
    }

    /// `decide` sends the command that supports four-eyes approval; `adjudicate` sends the older command.
    fn adjudicate(&mut self, verb: &str, mut words: Words) -> Result<Vec<String>, Failure> {
        let inspection = self.case(&words.next("container")?)?.no;
        let ruling = words.next("a ruling")?;
        let ruling = [Ruling::Release, Ruling::Hold, Ruling::Seize]
            .into_iter()
            .find(|known| known.as_str() == ruling)
            .ok_or("a ruling is release, hold or seize")?;
        let reason = words.because.take().unwrap_or_default();
        let body = match verb {
            "decide" => ExternalBody::Decide {
                inspection,
                ruling,
                reason,
                // The case version that the officer saw. 0 skips the staleness check.
                facts: CommandNo(0),
                // This is not an emergency release by a single officer.
                alone: false,
                salt: [1; 16],
            },
            _ => ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason,
            },
        };
        self.external(words, "customs", body)
    }

    fn define_lane(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        words.expect("lane")?;
        let id: LaneId = words.parse("lane")?;
        let scheduled = !words.flag("unscheduled");
        let terminal = words.option("terminal").unwrap_or_else(|| "north".to_owned());
        let device = |name: String, kind| -> Result<DeviceSpec, Failure> {
            Ok(DeviceSpec {
                id: parse(&name, "device")?,
                kind,
                public_key: Digest::of(name.as_bytes()).0,
            })
        };
        let mut devices = vec![device(format!("l{}-control", id.0), DeviceKind::Controller)?];
        let sensor_count = words.positional.iter().take_while(|word| !is_clause(word)).count();
        for word in words.positional.drain(..sensor_count).collect::<Vec<_>>() {
            let modality: Modality = parse(&word, "modality")?;
            let same_kind_count = devices
                .iter()
                .filter(|device| device.kind == DeviceKind::Sensor(modality))
                .count();
            let name = match same_kind_count {
                0 => format!("l{}-{modality}", id.0),
                _ => format!("l{}-{modality}-{}", id.0, same_kind_count + 1),
            };
            devices.push(device(name, DeviceKind::Sensor(modality))?);
        }
        let spec = LaneSpec {
            id,
            terminal: parse(&terminal, "terminal")?,
            devices,
            nodes: Vec::new(),
            usual_pass_s: 180,
            scheduled,
        };
        self.external(words, "operations", ExternalBody::DefineLane(spec))
    }

    fn policy(&mut self, name: &str, words: &mut Words) -> Result<Policy, Failure> {
        let mut policy = base_policy();
        policy.name = name.to_owned();
        if let Some(passes) = words.option("passes_max") {
            policy.passes_max = parse(&passes, "number")?;
        }
        if let Some(samples) = words.option("least_samples") {
            policy.stopping.least_samples = parse(&samples, "number")?;
        }
        if let Some(prefix) = words.option("of_goods") {
            let modality = words.option("require").ok_or("of_goods= needs require=")?;
            policy.required.push(Requirement {
                modality: parse(&modality, "modality")?,
                scope: Scope::Commodity(prefix),
                degraded_is_enough: false,
                otherwise: Tier::Exam,
            });
        }
        if let Some(modality) = words.option("require") {
            policy.required.push(Requirement {
                modality: parse(&modality, "modality")?,
                scope: Scope::Every,
                degraded_is_enough: false,
                otherwise: Tier::Exam,
            });
        }
        if let Some(algorithm) = words.option("algorithm") {
            policy.algorithm = parse(&algorithm, "version")?;
        }
        if let Some(spec) = words.option("model") {
            let (family, model) = spec.split_once(':').ok_or("expected model=FAMILY:NAME")?;
            policy.manifest_models.push(ManifestModel {
                family: ThreatFamily::ALL
                    .into_iter()
                    .find(|candidate| candidate.as_str() == family)
                    .ok_or("no such family")?,
                model: Digest::of(model.as_bytes()),
            });
        }
        if let Some(rescan) = words.option("look_again") {
            let (rescan_modality, makes_up_for) =
                rescan.split_once(':').ok_or("expected look_again=WITH:MAKES_UP_FOR")?;
            // Rescan a container once a score reaches `from`, and then reduce the review thresholds by `lowers`.
            policy.look_again = Some(RescanPolicy {
                with: parse(rescan_modality, "modality")?,
                from: -8_000,
                lowers: 3_000,
                makes_up_for: parse(makes_up_for, "modality")?,
                wait_s: 900,
            });
        }
        if let Some(score) = words.option("review_undeclared") {
            let score: i32 = parse(&score, "score")?;
            for rule in &mut policy.families {
                if rule.family == ThreatFamily::Undeclared {
                    rule.review = score;
                }
            }
        }
        self.policies.insert(name.to_owned(), policy.digest());
        Ok(policy)
    }

    fn change_policy(&mut self, verb: &str, mut words: Words) -> Result<Vec<String>, Failure> {
        words.expect("policy")?;
        let name = words.next("a name")?;
        let body = match verb {
            "add" => ExternalBody::AddPolicy(self.policy(&name, &mut words)?.into()),
            "adopt" => ExternalBody::AdoptPolicy {
                policy: self.policy(&name, &mut words)?.into(),
                reason: words.because.take().unwrap_or_default(),
            },
            _ => ExternalBody::ActivatePolicy {
                policy: self.policies.get(&name).copied().unwrap_or(Digest::of(name.as_bytes())),
            },
        };
        self.external(words, "customs", body)
    }

    // Actor commands.

    fn actor(&mut self, key: ActorKey, mut words: Words, body: ActorBody) -> Result<Vec<String>, Failure> {
        let epoch = match words.option("epoch") {
            Some(text) => Epoch(self.resolve_number(&text)?),
            None => self.epoch_of(&key),
        };
        let next = self.sequences.entry((key.clone(), epoch)).or_insert(0);
        let sequence = match words.option("seq") {
            Some(text) => parse(&text, "sequence number")?,
            None => *next + 1,
        };
        *next = (*next).max(sequence);
        words.finish()?;
        let command = ActorCommand {
            key,
            epoch,
            sequence: Sequence(sequence),
            body,
        };
        Ok(self.apply_and_describe(CommandBody::Actor(command)))
    }

    fn profile(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let case = self.case(&words.next("container")?)?;
        let mut weights = Weights::ZERO;
        for family in ThreatFamily::ALL {
            if let Some(weight) = words.option(family.as_str()) {
                weights = weights.with_weight(family, parse(&weight, "weight")?);
            }
        }
        let evidence = Evidence {
            modality: Modality::Manifest,
            readings: None,
            digest: case.manifest_digest(),
            interpreter: "manifest-risk/1".to_owned(),
            score: None,
            gases: Vec::new(),
            captured_at: case.announced_at,
            findings: Vec::new(),
            steps: vec![Step {
                sample: SampleNo(0),
                ability: DetectionCapability::Clear,
                weights,
            }],
        };
        let body = ActorBody::Profile {
            inspection: case.no,
            evidence,
        };
        self.actor(ActorKey::Fusion(shard_of(case.no)), words, body)
    }

    fn assign(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let case = self.case(&words.next("container")?)?;
        words.expect("to")?;
        let lane: LaneId = words.parse("lane")?;
        let expect = match words.option("expect") {
            Some(text) => CommandNo(self.resolve_number(&text)?),
            None => case.version,
        };
        let lane_epoch = match words.option("lane_epoch") {
            Some(text) => Epoch(self.resolve_number(&text)?),
            None => self.epoch_of(&ActorKey::Lane(lane)),
        };
        let body = ActorBody::Assign {
            inspection: case.no,
            expect,
            lane,
            lane_epoch,
        };
        self.actor(ActorKey::Scheduler(case.terminal), words, body)
    }

    /// `evidence CONTAINER on LANE [pass=P] [complete] : SOURCE words / SOURCE words`
    fn evidence(&mut self, line: &str) -> Result<Vec<String>, Failure> {
        let (head, tail) = line.split_once(':').ok_or("expected a colon before the sources")?;
        let mut words = Words::from_line(head);
        words.expect("evidence")?;
        let case = self.case(&words.next("container")?)?;
        let key = parse_on_lane(&mut words)?;
        let completes_pass = words.flag("complete");
        let pass = words
            .option("pass")
            .map_or(Ok(case.passes), |text| parse(&text, "pass").map(PassNo))?;
        let evidence = tail
            .split('/')
            .map(|source| self.parse_source(&key, source))
            .collect::<Result<Vec<_>, _>>()?;
        let body = ActorBody::RecordEvidence {
            inspection: case.no,
            pass,
            evidence,
            completes_pass,
        };
        self.actor(key, words, body)
    }

    /// Parses one evidence source, such as
    /// `radiation clear nuclear=-9000 @3 shielded all=0 finding=NEUTRON_ALARM captured=-25h readings=1..9 device=...`.
    fn parse_source(&mut self, key: &ActorKey, text: &str) -> Result<Evidence, Failure> {
        let mut words = text.split_whitespace();
        let modality: Modality = parse(words.next().ok_or("a source is missing")?, "modality")?;
        let ActorKey::Lane(lane) = key else {
            return Err("only lanes can record evidence".to_owned());
        };
        let mut device: DeviceId = parse(&format!("l{}-{modality}", lane.0), "device")?;
        let mut captured_at = self.now;
        let mut readings = None;
        let mut findings = Vec::new();
        let mut steps: Vec<Step> = Vec::new();
        let push_step = |steps: &mut Vec<Step>, sample| {
            steps.push(Step {
                sample: SampleNo(sample),
                ability: DetectionCapability::Clear,
                weights: Weights::ZERO,
            });
        };
        for word in words {
            if let Some(sample) = word.strip_prefix('@') {
                push_step(&mut steps, parse(sample, "sample")?);
                continue;
            }
            if let Some(value) = word.strip_prefix("device=") {
                device = parse(value, "device")?;
                continue;
            }
            if let Some(value) = word.strip_prefix("captured=") {
                captured_at = Timestamp(self.now.0.saturating_add_signed(parse_duration_ms(value)?));
                continue;
            }
            if let Some(value) = word.strip_prefix("readings=") {
                let (first, last) = value.split_once("..").ok_or("expected readings=FIRST..LAST")?;
                readings = Some((parse(first, "number")?, parse(last, "number")?));
                continue;
            }
            if steps.is_empty() {
                push_step(&mut steps, 10);
            }
            let Some(current) = steps.last_mut() else {
                continue;
            };
            if let Some(ability) = parse_ability(word) {
                current.ability = ability;
            } else if let Some(code) = word.strip_prefix("finding=") {
                findings.push(SampleFinding {
                    sample: current.sample,
                    finding: Finding::new(parse(code, "finding code")?, "reading", "as told"),
                });
            } else if let Some(weight) = word.strip_prefix("all=") {
                current.weights = Weights([parse(weight, "weight")?; 6]);
            } else if let Some((name, weight)) = word.split_once('=') {
                let family = ThreatFamily::ALL
                    .into_iter()
                    .find(|family| family.as_str() == name)
                    .ok_or_else(|| format!("{name:?} is not a threat family"))?;
                current.weights = current.weights.with_weight(family, parse(weight, "weight")?);
            } else {
                return Err(format!("unexpected argument: {word:?}"));
            }
        }
        if steps.is_empty() {
            push_step(&mut steps, 10);
        }
        let last_reading = self.readings.entry(device.clone()).or_insert(0);
        let (first, last) = readings.unwrap_or((*last_reading + 1, *last_reading + 10));
        *last_reading = (*last_reading).max(last);
        Ok(Evidence {
            modality,
            digest: Digest::of(format!("{device} {first}..{last}").as_bytes()),
            readings: Some(ReadingRange {
                device,
                boot: 1,
                first,
                last,
            }),
            interpreter: format!("{modality}/1"),
            score: None,
            gases: Vec::new(),
            captured_at,
            findings,
            steps,
        })
    }

    /// Returns the conclusion that a correct fusion engine would propose in the current state.
    fn proposal(&self, case: &Inspection) -> Result<Proposal, Failure> {
        let (policy, active_policy) = self.ledger.policy().ok_or("no policy is active")?;
        let mut ledger = self.ledger.clone();
        // The fusion engine uses the current time, which may be later than the ledger's. Advance the cloned ledger to
        // that time with a command that the ledger refuses.
        ledger.apply(Command {
            at: self.now,
            traceparent: String::new(),
            body: CommandBody::Cluster(ClusterCommand::NodeDown {
                node: NodeId(u64::MAX),
                boot: BootId(0),
            }),
        });
        Ok(Proposal {
            policy,
            evidence: case.evidence_set(),
            verdict: ledger.compute_verdict(case, active_policy),
        })
    }

    fn conclude(&mut self, mut words: Words) -> Result<Vec<String>, Failure> {
        let case = self.case(&words.next("container")?)?;
        let mut proposal = match words.flag("with") {
            true => {
                let name = words.next("a proposal")?;
                let known = self.proposals.get(&name).cloned();
                known.ok_or_else(|| format!("nothing was proposed as {name:?}"))?
            }
            false => self.proposal(&case)?,
        };
        if let Some(list) = words.option("evidence") {
            proposal.evidence = list
                .split(',')
                .map(|position| parse(position, "position"))
                .collect::<Result<_, _>>()?;
        }
        if let Some(claimed) = words.option("claiming") {
            proposal.verdict.tier = parse_tier(&claimed)?;
        }
        let body = ActorBody::Conclude {
            inspection: case.no,
            policy: proposal.policy,
            evidence: proposal.evidence,
            verdict: proposal.verdict,
        };
        self.actor(ActorKey::Fusion(shard_of(case.no)), words, body)
    }

    fn repeat_last_command(&mut self) -> Result<Vec<String>, Failure> {
        let (body, first_outcome) = self.last_command.clone().ok_or("no previous command")?;
        let lines = self.apply_and_describe(body.clone());
        let (_, repeated_outcome) = self.last_command.clone().ok_or("no previous command")?;
        if to_bytes(&first_outcome) == to_bytes(&repeated_outcome) {
            return Ok(vec!["the first answer, byte for byte".to_owned()]);
        }
        self.last_command = Some((body, first_outcome));
        Ok(lines)
    }

    // Applying commands and formatting their results.

    fn apply(&mut self, body: CommandBody) -> ApplyResult {
        let result = self.ledger.apply(Command {
            at: self.now,
            traceparent: String::new(),
            body: body.clone(),
        });
        // `result.alarms` holds all additional log entries of the command, whether or not they are alarms.
        let mut entries = Vec::from_iter(result.entry.iter().chain(&result.alarms));
        entries.sort_by_key(|entry| entry.no);
        for leaf in entries.into_iter().map(LogEntry::leaf) {
            if let Event::Announced {
                inspection,
                announcement,
                ..
            } = &leaf.event
            {
                self.cases.insert(announcement.equipment.clone(), *inspection);
            }
            if let Event::NodeUp { node, boot, .. } = &leaf.event {
                self.boots.insert(*node, *boot);
            }
            self.leaves.push(leaf);
        }
        self.last_command = Some((body, result.outcome.clone()));
        result
    }

    fn apply_and_describe(&mut self, body: CommandBody) -> Vec<String> {
        let before = self.ledger.clone();
        let result = self.apply(body);
        let mut lines = vec![self.format_outcome(&result)];
        for leaf in result.alarms.iter().map(LogEntry::leaf) {
            lines.push(format!(
                "also {}{}",
                leaf.event.kind(),
                self.format_event_details(&leaf.event)
            ));
        }
        for case in self.ledger.changed_since(before.last_command_no()) {
            let previous = before.inspection(case.no).map(|previous| previous.stage);
            if previous == Some(case.stage) {
                continue;
            }
            lines.push(match previous {
                Some(previous) => format!("{}: {previous} -> {}", case.equipment, case.stage),
                None => format!("{}: {}", case.equipment, case.stage),
            });
            if case.stage == Stage::Released && !self.ledger.may_leave(case) {
                lines.push(self.format_barrier(case));
            }
        }
        for case in before.inspections_from(InspectionNo(0)) {
            if self.ledger.inspection(case.no).is_none() {
                let stage = self.closed_case(case.no).map_or(Stage::Departed, |closed| closed.stage);
                lines.push(format!("{}: {} -> {stage}", case.equipment, case.stage));
            }
        }
        let lane_state = |lane: &Lane| (lane.open, lane.next, lane.current);
        for (id, lane) in self.ledger.lanes() {
            if before.lane(id).map(lane_state) == Some(lane_state(lane)) {
                continue;
            }
            let name = |no: Option<InspectionNo>| no.map_or_else(|| "nobody".to_owned(), |no| self.name_of(no));
            let open = if lane.open { "open" } else { "closed" };
            lines.push(format!(
                "{id}: {open}, next {}, current {}",
                name(lane.next),
                name(lane.current)
            ));
        }
        lines
    }

    /// Checks that the decision log can be re-derived, and that replaying it produces the same root hash, inspections
    /// and lanes.
    pub(crate) fn check_replay(&self) -> Result<(), Failure> {
        crate::replay::verify_by_replay(&self.leaves)?;
        let mut replayed = Ledger::new();
        for leaf in &self.leaves {
            replayed.replay(leaf.clone());
        }
        if replayed.log() != self.ledger.log() {
            return Err("the log's root hash does not match its leaves".to_owned());
        }
        if !replayed
            .inspections_from(InspectionNo(0))
            .eq(self.ledger.inspections_from(InspectionNo(0)))
        {
            return Err("replaying the log produces different inspections".to_owned());
        }
        if !replayed.lanes().eq(self.ledger.lanes()) {
            return Err("replaying the log produces different lanes".to_owned());
        }
        Ok(())
    }
}

fn equipment(text: &str) -> Result<EquipmentId, Failure> {
    EquipmentId::new(text).map_err(|error| error.to_string())
}

/// Returns whether `word` starts one of the optional clauses that every external command accepts.
fn is_clause(word: &str) -> bool {
    matches!(word, "by" | "request" | "through")
}

fn parse_on_lane(words: &mut Words) -> Result<ActorKey, Failure> {
    words.expect("on")?;
    Ok(ActorKey::Lane(words.parse("lane")?))
}

fn abort_cause(text: &str) -> Result<AbortCause, Failure> {
    [
        AbortCause::NodeLost,
        AbortCause::LaneMoved,
        AbortCause::DeviceLost,
        AbortCause::TimedOut,
        AbortCause::LaneClosed,
    ]
    .into_iter()
    .find(|cause| cause.as_str() == text)
    .ok_or_else(|| format!("{text:?} is not a cause"))
}
