/** The JSON between the page and the WebAssembly module. `src/tools/web/messages.rs` documents the fields. */

export type StartChoice = "killBroker" | "firstLesson" | "firstIncident" | "scene";

export interface Viewport {
  columns: number;
  rows: number;
  sceneColumns: number;
  sceneRows: number;
  isLight: boolean;
  reducesMotion: boolean;
}

export type PageInput =
  | { type: "open"; fragment: string; seed: number; scores: string; reloadState: string }
  | ({ type: "viewport" } & Viewport)
  | { type: "tick" | "checkLessons" | "shareLink" | "endCommand" }
  | { type: "key"; name: string; control: boolean; alt: boolean; shift: boolean }
  | { type: "lessonKey" | "openScreen"; name: string }
  | { type: "text" | "paste" | "search" | "fieldSubmit"; text: string }
  | { type: "fieldEdit"; deleted: number; inserted: string }
  | { type: "history"; fragment: string | null; reloadState: string }
  | { type: "mouse"; button: number; column: number; row: number }
  | { type: "line"; line: string }
  | { type: "start"; choice: StartChoice }
  | { type: "file"; name: string; size: number; text: string }
  | { type: "runSeed"; seed: number };

export interface PageRequest {
  nowMs: number;
  input: PageInput;
}

export interface KeyButton {
  key: string;
  label: string;
  isPressed: boolean;
  isDisabled: boolean;
}

export interface TextSpan {
  text: string;
  isBold: boolean;
  color: string | null;
  background: string | null;
}

export interface TextParagraph {
  margin: TextSpan | null;
  spans: TextSpan[];
  layout: "prose" | "code" | "output" | "tableRow";
  votes: AnswerVotes | null;
}

export interface CommandOutput {
  line: string;
  paragraphs: TextParagraph[];
}

export interface AnswerVotes {
  count: number;
  total: number;
  isTyped: boolean;
}

export interface LessonText {
  title: string;
  size: "reader" | "presenter" | "smallPresenter";
  isSlide: boolean;
  isRevealed: boolean;
  paragraphs: TextParagraph[];
  answers: KeyButton[];
  votes: AnswerVotes[];
  commands: KeyButton[];
  keys: KeyButton[];
}

export interface LessonListEntry {
  name: string;
  title: string;
  summary: string;
  section: string;
  result: string;
  isSelected: boolean;
}

export interface StartScreen {
  button: KeyButton;
  secondButton: KeyButton;
  clockNotice: string;
}

export type CommandFieldMode =
  { type: "command" | "keys" } | { type: "text"; label: string; isSecret: boolean } | { type: "choice"; label: string };

export interface PageState {
  title: string | null;
  picture: "console" | "lessonCells" | "scene" | "lessonList" | "output";
  start: StartScreen | null;
  lesson: LessonText | null;
  lessons: LessonListEntry[];
  output: CommandOutput | null;
  isModal: boolean;
  field: CommandFieldMode;
  reply: string | null;
  computing: string | null;
  keys: KeyButton[];
  screens: KeyButton[];
  status: string;
  scores: Record<string, [number, number]>;
}

export type LinkTarget = "moment" | "lessonPage" | "incidentStart";

export type PageEffect =
  | { type: "address"; fragment: string; isFromHistory: boolean }
  | { type: "reloadState"; json: string }
  | { type: "shareLink"; fragment: string; target: LinkTarget }
  | { type: "copy" | "warning"; text: string }
  | { type: "download"; name: string; text: string }
  | { type: "progress"; percent: number }
  | { type: "explainInstall" }
  | { type: "report"; lines: string[] };

export interface TerminalFrame {
  columns: number;
  rows: number;
  ansi: string;
}

export interface SceneTarget {
  name: string;
  bounds: [number, number, number, number];
  commands: KeyButton[];
}

export interface SceneFrame {
  svg: string;
  sentence: string;
  targets: SceneTarget[];
}

export interface PageResponse {
  frame: TerminalFrame | null;
  scene: SceneFrame | null;
  state: PageState | null;
  effects: PageEffect[];
  waitMs: number;
}

/** The module has ended. `link` is the part after `#` of an address that repeats the run. */
export interface PanicReport {
  panic: string;
  link: string | null;
}
