//! The requests of the page, and the responses. `web/src/messages.ts` has the same types.

use kafkarium_tui::key_binding::ScreenKeymap;
use kafkarium_tui::model::Model;
use kafkarium_tui::screens::learn::LessonScores;
use serde::{Deserialize, Serialize};

/// One input, with the time.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PageRequest {
    /// Real time in milliseconds, since any start.
    pub now_ms: u64,
    pub input: PageInput,
}

/// What has happened on the page.
#[derive(Debug, Clone, Deserialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum PageInput {
    /// The page starts. `fragment` is the address after `#`, `seed` is random, and `scores` is the
    /// stored JSON of [`LessonScores`]. `reload_state` is that of this entry of the history.
    Open {
        fragment: String,
        seed: u32,
        scores: String,
        #[serde(default)]
        reload_state: String,
    },
    Viewport(Viewport),
    /// Only time has passed.
    Tick,
    /// A key, by its name in the console's key tables, or `Backspace`, `Delete` or `F1` to `F12`.
    Key {
        name: String,
        control: bool,
        alt: bool,
        shift: bool,
    },
    /// A key of the Learn screen, on any screen.
    LessonKey {
        name: String,
    },
    /// Typed characters.
    Text {
        text: String,
    },
    Paste {
        text: String,
    },
    /// A press or a drag, as xterm reports it (mode 1006), with a cell that counts from 0.
    Mouse {
        button: u16,
        column: u16,
        row: u16,
    },
    /// The command of a button. It closes an open dialog.
    Line {
        line: String,
    },
    /// The end of the command field has changed while it follows a dialog. `deleted` counts
    /// characters.
    FieldEdit {
        deleted: u16,
        inserted: String,
    },
    /// Enter in the command field, which has this text.
    FieldSubmit {
        text: String,
    },
    /// Ends the command of [`PageState::computing`].
    EndCommand,
    /// Asks for the link to this moment. An open dialog stays.
    ShareLink,
    /// Opens a screen by its name. It closes an open dialog.
    OpenScreen {
        name: String,
    },
    /// Back or Forward has reached an earlier address of this page. `None`: the user's file.
    History {
        fragment: Option<String>,
        #[serde(default)]
        reload_state: String,
    },
    Start {
        choice: StartChoice,
    },
    /// Filters the list of lessons.
    Search {
        text: String,
    },
    /// A lesson of the user.
    File {
        name: String,
        /// The size of the file, in bytes.
        size: u64,
        /// As the browser has decoded it, with U+FFFD for invalid bytes.
        text: String,
    },
    /// Plays every lesson and incident as `play --check` does.
    CheckLessons,
    /// Runs a seed as `sim` does.
    RunSeed {
        seed: u64,
    },
}

/// The buttons of the page's header.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum StartChoice {
    KillBroker,
    FirstLesson,
    FirstIncident,
    /// The first screen, with the present cluster.
    Scene,
}

/// The room for the terminal and for the scene, in cells, and the preferences of the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Viewport {
    pub columns: u16,
    pub rows: u16,
    pub scene_columns: u16,
    pub scene_rows: u16,
    pub is_light: bool,
    pub reduces_motion: bool,
}

/// What the page has to change.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PageResponse {
    pub frame: Option<TerminalFrame>,
    /// `None` if it has not changed.
    pub scene: Option<SceneFrame>,
    /// `None` if it has not changed.
    pub state: Option<PageState>,
    pub effects: Vec<PageEffect>,
    /// When the next [`PageInput::Tick`] is due.
    pub wait_ms: u64,
}

/// The rows of the terminal that have changed.
#[derive(Debug, Clone, Serialize)]
pub struct TerminalFrame {
    pub columns: u16,
    pub rows: u16,
    pub ansi: String,
}

/// A scene as a drawing.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SceneFrame {
    pub svg: String,
    /// What happens now.
    pub sentence: String,
    /// The brokers and links that offer faults. Later ones cover earlier ones.
    pub targets: Vec<SceneTarget>,
}

/// A broker or a link of a scene.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SceneTarget {
    pub name: String,
    /// Left, top, width and height, in thousandths of the drawing.
    pub bounds: [i32; 4],
    /// Each has its line as its key.
    pub commands: Vec<KeyButton>,
}

/// What the main part of the page shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum PagePicture {
    #[default]
    Console,
    /// The terminal, with only the part of the cluster that a lesson describes.
    LessonCells,
    Scene,
    LessonList,
    /// The output of a command that is too wide for the terminal.
    Output,
}

/// Everything on the page outside the terminal and the scene.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PageState {
    /// The title of the open lesson or incident, for the browser's tab and history.
    pub title: Option<String>,
    pub picture: PagePicture,
    /// `Some` on the first screen.
    pub start: Option<StartScreen>,
    pub lesson: Option<LessonText>,
    /// The lessons that match the search, while the picture is their list.
    pub lessons: Vec<LessonListEntry>,
    /// `Some` while it is the picture.
    pub output: Option<CommandOutput>,
    /// Whether a dialog or a count of hands takes all keys.
    pub is_modal: bool,
    pub field: CommandFieldMode,
    /// The reply to a command, while no terminal shows it.
    pub reply: Option<String>,
    /// The simulated time that a long command has reached, while it runs.
    pub computing: Option<String>,
    /// The keys of the visible screen or dialog.
    pub keys: Vec<KeyButton>,
    /// The tabs; the visible one is pressed.
    pub screens: Vec<KeyButton>,
    /// The headline, or the newest message of the console.
    pub status: String,
    pub scores: LessonScores,
}

/// What the command field does with typed text.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum CommandFieldMode {
    /// It takes a command.
    #[default]
    Command,
    /// It passes on the keys of a dialog that has no field. Other text is a command.
    Keys,
    /// It fills a field of the console.
    Text { label: String, is_secret: bool },
    /// Its first character chooses an option of a form, or an item of a menu.
    Choice { label: String },
}

/// The controls of the first screen.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StartScreen {
    /// It breaks the cluster, or heals it. It has its line as its key.
    pub button: KeyButton,
    /// It kills the new leader after a failover, and is disabled at other times.
    pub second_button: KeyButton,
    /// How time passes, if that is not real time.
    pub clock_notice: String,
}

/// A lesson or an incident in the list.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LessonListEntry {
    pub name: String,
    pub title: String,
    pub summary: String,
    pub section: String,
    /// Empty until it is finished.
    pub result: String,
    pub is_selected: bool,
}

/// The size of a lesson's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum LessonTextSize {
    Reader,
    Presenter,
    SmallPresenter,
}

/// The hands of a class for an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AnswerVotes {
    pub count: u32,
    /// The hands for all answers.
    pub total: u32,
    /// Whether the presenter types this count.
    pub is_typed: bool,
}

/// The present step of a lesson.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LessonText {
    pub title: String,
    pub size: LessonTextSize,
    /// Whether it is a slide of a talk: `Space` continues too, and every key that continues first
    /// scrolls to text that is cut off.
    pub is_slide: bool,
    /// Whether it ends with the revealed answers of a question.
    pub is_revealed: bool,
    pub paragraphs: Vec<TextParagraph>,
    /// The answers to the open question; the chosen one is pressed.
    pub answers: Vec<KeyButton>,
    /// For each of the answers, if the class has voted.
    pub votes: Vec<AnswerVotes>,
    /// The commands that the hints of an incident name. Each has its line as its key.
    pub commands: Vec<KeyButton>,
    pub keys: Vec<KeyButton>,
}

/// A command with its output.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct CommandOutput {
    pub line: String,
    pub paragraphs: Vec<TextParagraph>,
}

/// How a paragraph is set. Neighbouring lines of output and rows of tables form one block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum ParagraphLayout {
    Prose,
    /// A command, or a line of code.
    Code,
    /// A sentence in the output of a command.
    Output,
    /// It never wraps: its table shrinks or scrolls.
    TableRow,
}

/// A paragraph of a lesson, or a line of code, of output or of a table.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TextParagraph {
    /// An indent, a prompt or the mark of an item. All lines of `spans` are to the right of it.
    pub margin: Option<TextSpan>,
    pub spans: Vec<TextSpan>,
    pub layout: ParagraphLayout,
    /// `Some` for a revealed answer on which a class has voted.
    pub votes: Option<AnswerVotes>,
}

/// A piece of a paragraph.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TextSpan {
    pub text: String,
    pub is_bold: bool,
    /// As in CSS.
    pub color: Option<String>,
    pub background: Option<String>,
}

/// A button that presses a key.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct KeyButton {
    /// The name of the key, as in [`PageInput::Key`].
    pub key: String,
    pub label: String,
    pub is_pressed: bool,
    /// It has no effect now, and stays so that the other buttons keep their places.
    pub is_disabled: bool,
}

impl KeyButton {
    pub(crate) fn new(key: impl Into<String>, label: impl Into<String>) -> KeyButton {
        KeyButton { key: key.into(), label: label.into(), is_pressed: false, is_disabled: false }
    }

    pub(crate) fn disabled(key: &str, label: &str) -> KeyButton {
        KeyButton { is_disabled: true, ..KeyButton::new(key, label) }
    }
}

/// The hints that name a single key.
pub(crate) fn hint_buttons(model: &Model, keymap: ScreenKeymap) -> Vec<KeyButton> {
    keymap.button_hints(model).into_iter().map(|(key, label)| KeyButton::new(key, label)).collect()
}

/// What a link opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum LinkTarget {
    /// The present moment of a cluster.
    Moment,
    /// The present page, without the reader's answers and faults.
    LessonPage,
    /// The symptom, without the learner's progress.
    IncidentStart,
}

/// Something that only the page can do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum PageEffect {
    /// Replace the address after `#`. It is empty for the user's file.
    Address {
        fragment: String,
        /// It answers [`PageInput::History`], and so adds no entry to the history.
        is_from_history: bool,
    },
    /// Store this text in the present entry of the history, and return it with that entry.
    ReloadState {
        json: String,
    },
    /// Offer a link.
    ShareLink {
        fragment: String,
        target: LinkTarget,
    },
    Copy {
        text: String,
    },
    Download {
        name: String,
        text: String,
    },
    /// Show a message until the user closes it.
    Warning {
        text: String,
    },
    /// A link is being opened.
    Progress {
        percent: u64,
    },
    ExplainInstall,
    /// The result of [`PageInput::CheckLessons`] or [`PageInput::RunSeed`], a line each.
    Report {
        lines: Vec<String>,
    },
}
