//! The parts of a lesson.
//!
//! Invariants: every part has its line number in the file. A question has at least one right
//! answer, and each wrong one has an explanation.
//!
//! Not here: Markdown (`parse`).

pub use crate::paragraph::{
    ColumnAlignment, LessonTextSpan, Paragraph, ParagraphContainer, ParagraphKind,
};

use crate::incident_model::{IncidentEvidence, StandardCheck};
use crate::partition_name::PartitionName;
use crate::scene::SceneLayer;
use kafkarium_base::config::Timing;
use kafkarium_command::Command;
use kafkarium_command::values::KeyValueArg;
use std::ops::Range;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lesson {
    /// Its name: that of its file without `.md`.
    pub name: String,
    /// The path of its file, as it was given.
    pub file: String,
    pub title: String,
    /// What the reader learns, in a few words.
    pub teaches: String,
    /// Its audience; `None` if the file does not name one.
    pub level: Option<LessonAudience>,
    /// How many brokers its cluster has.
    pub brokers: u8,
    /// How many nodes are only controllers. With 0, the first brokers are the voters.
    pub dedicated_controllers: u8,
    /// Settings of its brokers that differ from Kafka's defaults, by Kafka's names.
    pub settings: Vec<KeyValueArg>,
    /// The highest value that each of these settings may have on the brokers of an attached
    /// cluster. The values are numbers.
    pub setting_limits: Vec<KeyValueArg>,
    /// The names of racks, as for `--racks`; empty if its brokers have none.
    pub racks: String,
    /// The preset of its timeouts.
    pub timing: Timing,
    /// The seed of its simulation.
    pub seed: u64,
    /// Whether it also runs on a live cluster.
    pub is_live: bool,
    /// Whether its cluster is secured as with `--secure`: then it only runs on a live cluster.
    pub is_secure: bool,
    /// The fields of its header that belong to other programs, such as `tags`.
    pub ignored_fields: Vec<String>,
    /// The plan of the simulated run that it is played in, with clients and faults, in the format
    /// of plan files; `None`: only the lesson's commands change the cluster.
    pub plan: Option<Arc<str>>,
    /// Its scenes, one per heading. The text before the first heading has the lesson's title.
    pub scenes: Vec<LessonScene>,
    /// Its hidden cause, if it is an incident. Then the first scene has the symptom, and the others
    /// explain what happened.
    pub incident: Option<Box<Incident>>,
    /// The text of its file.
    pub source: String,
}

/// The parts of a lesson in which the learner finds a hidden cause and repairs it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Incident {
    /// Builds the healthy cluster.
    pub setup: LessonCommandBlock,
    /// Circumstances that no repair may end. The commands of each run after the setup, and their
    /// faults have to last.
    pub constraints: Vec<IncidentRepairRequirement>,
    /// Injects the fault, and lets time pass until the symptom shows.
    pub cause: LessonCommandBlock,
    /// Where the cause shows; `None`: the learner chooses a cause at once.
    pub evidence: Option<IncidentEvidence>,
    /// The possible causes, in an order that depends on the seed.
    pub question: QuizQuestion,
    /// Hints at the cause, from the vaguest to the most specific.
    pub hints: Vec<Paragraph>,
    /// Hints at the repair, for a learner who has named the cause.
    pub repair_hints: Vec<Paragraph>,
    /// Its commands succeed if clients no longer see the symptom.
    pub symptom: Option<IncidentRepairRequirement>,
    /// The checks for harm that it has turned on.
    pub standard_checks: Vec<StandardCheck>,
    /// What else has to hold after a repair.
    pub checks: Vec<IncidentRepairRequirement>,
    /// A repair that passes every check.
    pub solution: LessonCommandBlock,
    /// Other repairs that pass every check.
    pub other_solutions: Vec<LessonCommandBlock>,
    /// Tempting repairs, each of which fails a check.
    pub wrong_repairs: Vec<LessonCommandBlock>,
}

impl Incident {
    /// All its blocks of commands.
    fn blocks(&self) -> impl Iterator<Item = &LessonCommandBlock> {
        let requirements = self.constraints.iter().chain(&self.symptom).chain(&self.checks);
        [&self.setup, &self.cause, &self.solution]
            .into_iter()
            .chain(requirements.map(|requirement| &requirement.commands))
            .chain(&self.other_solutions)
            .chain(&self.wrong_repairs)
    }
}

/// One requirement for the repair of an incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentRepairRequirement {
    /// In a sentence for the learner.
    pub requirement: String,
    /// What the business notices if it is not met; may be empty.
    pub consequence: String,
    /// Commands that all have to succeed.
    pub commands: LessonCommandBlock,
}

/// The audience of a lesson, in the order of learning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum LessonAudience {
    /// Developers of programs that use Kafka, and people new to Kafka.
    Beginners,
    /// Operators of clusters.
    Operators,
    /// People with an interest in how Kafka works inside.
    Experts,
}

impl LessonAudience {
    /// Every level, the first one first.
    pub const ALL: &[LessonAudience] = <LessonAudience as strum::VariantArray>::VARIANTS;

    /// Its name, in files and after “for”.
    pub fn name(self) -> &'static str {
        match self {
            LessonAudience::Beginners => "beginners",
            LessonAudience::Operators => "operators",
            LessonAudience::Experts => "experts",
        }
    }
}

impl FromStr for LessonAudience {
    type Err = String;

    fn from_str(text: &str) -> Result<LessonAudience, String> {
        let found = LessonAudience::ALL.iter().copied().find(|level| level.name() == text);
        found.ok_or_else(|| format!("level is beginners, operators or experts, not `{text}`"))
    }
}

/// The parts under one heading.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LessonScene {
    /// The heading.
    pub title: String,
    /// In order.
    pub parts: Vec<LessonSceneElement>,
}

/// A piece of a scene.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonSceneElement {
    Text(Paragraph),
    /// Commands on the cluster.
    Commands(LessonCommandBlock),
    Question(QuizQuestion),
    /// Commands on a copy of the cluster, which the reader does not see.
    HiddenCommands(LessonCommandBlock),
}

/// Commands that run one after the other.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LessonCommandBlock {
    /// One command a line.
    pub lines: Vec<LessonScriptLine>,
    /// The expected output of the last one, if the lesson has it.
    pub expected: Option<ExpectedLessonOutput>,
}

/// One command of a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LessonScriptLine {
    /// Its line in the file, from 1.
    pub number: usize,
    /// Its text in the file.
    pub text: String,
    /// Whether the command has to fail (`! produce …`): its output is then the reason.
    pub must_fail: bool,
    pub action: LessonScriptAction,
}

/// What a line of a block does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonScriptAction {
    /// A command of the command language.
    Command(Box<Command>),
    /// `run 2s`: time passes.
    Advance(Duration),
    /// `pace 0.1`: the speed of the cluster's clock, in thousandths.
    Pace(u32),
    /// `focus partition orders-0`: the part of the console to look at.
    LessonFocus(LessonFocus),
    /// `expect broken RULE`: the first broken rule of the simulator has this name; empty: any name.
    ExpectBroken(String),
    /// `screenshot NAME [CAPTION]`: a slide, which `play --screenshots` writes.
    Screenshot(LessonScreenshot),
}

/// The arguments of a line `screenshot`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LessonScreenshot {
    /// The name of a file without a folder.
    pub file: String,
    /// Empty if the author has given none.
    pub caption: String,
}

impl LessonScriptLine {
    /// The command as a person would type it; `None` if the line only waits, checks or directs the
    /// lesson.
    pub fn typed_command(&self) -> Option<&str> {
        let LessonScriptAction::Command(command) = &self.action else { return None };
        match **command {
            Command::Wait { .. } | Command::Expect { .. } => None,
            _ => Some(self.text.trim_start_matches('!').trim_start()),
        }
    }
}

/// The part of the console to look at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LessonFocus {
    /// `cluster`: brokers and partitions.
    Cluster,
    /// `partition orders-0`: the replicas of a partition.
    Partition(PartitionName),
    /// `group app`: a consumer group.
    Group(Arc<str>),
    /// `quorum`: the voters.
    Quorum,
    /// `wire produce`: messages that match the words.
    Wire(String),
    /// `pipelines`: applications and their topics.
    Pipelines,
    /// `scene orders offsets isr`: records on their way through a topic, with layers.
    Scene(Arc<str>, Vec<SceneLayer>),
}

/// The topic and the layers after `focus scene`.
fn parse_scene_focus(text: &str) -> Result<LessonFocus, String> {
    let mut words = text.split_whitespace();
    let topic = words.next().ok_or("focus on which topic? `focus scene orders`")?;
    let layer = |word: &str| {
        let known = SceneLayer::ALL.iter().copied().find(|layer| layer.name() == word);
        known.ok_or_else(|| {
            let names: Vec<&str> = SceneLayer::ALL.iter().map(|layer| layer.name()).collect();
            format!("`{word}` is no layer: {}", names.join(", "))
        })
    };
    Ok(LessonFocus::Scene(topic.into(), words.map(layer).collect::<Result<_, _>>()?))
}

impl FromStr for LessonFocus {
    type Err = String;

    fn from_str(text: &str) -> Result<LessonFocus, String> {
        let (screen, object) = text.split_once(' ').unwrap_or((text, ""));
        let object = object.trim();
        let partition = || {
            let (topic, partition) = object.rsplit_once('-')?;
            Some(LessonFocus::Partition(PartitionName::new(topic, partition.parse().ok()?)))
        };

        match screen {
            "cluster" if object.is_empty() => Ok(LessonFocus::Cluster),
            "quorum" if object.is_empty() => Ok(LessonFocus::Quorum),
            "pipelines" if object.is_empty() => Ok(LessonFocus::Pipelines),
            "scene" => parse_scene_focus(object),
            "wire" => Ok(LessonFocus::Wire(object.to_owned())),
            "group" if !object.is_empty() => Ok(LessonFocus::Group(object.into())),
            "partition" => partition()
                .ok_or_else(|| "focus on which partition? `focus partition orders-0`".to_owned()),
            _ => Err("focus takes cluster, scene orders, partition orders-0, group app, quorum, \
                      pipelines, or wire with words"
                .to_owned()),
        }
    }
}

/// A part of a lesson as it was shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShownLessonPart {
    /// A scene begins: its title.
    LessonScene(String),
    Text(Paragraph),
    /// A command that was run.
    Command {
        /// The line of the lesson.
        line: LessonScriptLine,
        /// The output of the command; may be empty.
        output: String,
    },
    Question(QuizQuestion),
}

/// The expected output of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpectedLessonOutput {
    /// The first line of the output in the file, from 1.
    pub line: usize,
    /// The position of the output in the source, in bytes.
    pub range: Range<usize>,
    pub text: String,
}

/// A question that asks the reader for a prediction.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QuizQuestion {
    /// Its line in the file, from 1.
    pub line: usize,
    /// The question, with a line for each paragraph.
    pub text: String,
    /// The possible answers.
    pub choices: Vec<QuizChoice>,
}

/// An answer to choose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuizChoice {
    /// The answer.
    pub text: String,
    /// Whether it is right.
    pub is_right: bool,
    /// The explanation: it is shown after this answer, and with the right one.
    pub explanation: String,
}

impl LessonScene {
    pub fn paragraphs(&self) -> impl Iterator<Item = &Paragraph> {
        self.parts.iter().filter_map(|part| {
            if let LessonSceneElement::Text(text) = part { Some(text) } else { None }
        })
    }
}

impl Lesson {
    /// Whether a line expects a broken rule. Then that rule does not end the lesson.
    pub fn expects_broken_rule(&self) -> bool {
        self.command_lines().any(|line| matches!(line.action, LessonScriptAction::ExpectBroken(_)))
    }

    /// The paragraphs of all scenes.
    pub fn prose(&self) -> impl Iterator<Item = &Paragraph> {
        let parts = self.scenes.iter().flat_map(|scene| &scene.parts);
        parts.filter_map(|part| {
            if let LessonSceneElement::Text(paragraph) = part { Some(paragraph) } else { None }
        })
    }

    /// Every command that changes its cluster, in order, without hidden commands.
    pub fn command_lines(&self) -> impl Iterator<Item = &LessonScriptLine> {
        self.command_blocks().flat_map(|block| &block.lines)
    }

    /// Every command of the file, also the hidden ones and those of an incident.
    pub fn all_commands(&self) -> impl Iterator<Item = &Command> {
        let parts = self.scenes.iter().flat_map(|scene| &scene.parts);
        let of_scenes = parts.filter_map(|part| match part {
            LessonSceneElement::Commands(block) | LessonSceneElement::HiddenCommands(block) => {
                Some(block)
            }
            LessonSceneElement::Text(_) | LessonSceneElement::Question(_) => None,
        });
        let of_incident = self.incident.iter().flat_map(|incident| incident.blocks());

        let lines = of_scenes.chain(of_incident).flat_map(|block| &block.lines);
        lines.filter_map(|line| match &line.action {
            LessonScriptAction::Command(command) => Some(&**command),
            _ => None,
        })
    }

    /// Every block of the commands that change its cluster, in order.
    pub fn command_blocks(&self) -> impl Iterator<Item = &LessonCommandBlock> {
        self.scenes.iter().flat_map(|scene| &scene.parts).filter_map(|part| match part {
            LessonSceneElement::Commands(block) => Some(block),
            LessonSceneElement::Text(_)
            | LessonSceneElement::Question(_)
            | LessonSceneElement::HiddenCommands(_) => None,
        })
    }
}
