/** The JSON between the page and the WebAssembly module. `src/web/messages.rs` documents the fields. */

export type StartChoice = "killBroker" | "firstLesson" | "firstIncident";

export interface Viewport {
  columns: number;
  rows: number;
  isCompact: boolean;
  isLight: boolean;
  reducesMotion: boolean;
}

export type PageInput =
  | { type: "open"; fragment: string; seed: number; scores: string }
  | ({ type: "viewport" } & Viewport)
  | { type: "tick" | "checkLessons" }
  | { type: "key"; name: string; control: boolean; alt: boolean; shift: boolean }
  | { type: "lessonKey"; name: string }
  | { type: "text" | "paste"; text: string }
  | { type: "mouse"; button: number; column: number; row: number }
  | { type: "line"; line: string }
  | { type: "start"; choice: StartChoice }
  | { type: "file"; name: string; bytes: number[] }
  | { type: "runSeed"; seed: number };

export interface PageRequest {
  nowMs: number;
  input: PageInput;
}

export interface KeyButton {
  key: string;
  label: string;
  isPressed: boolean;
}

export interface TextSpan {
  text: string;
  isBold: boolean;
  color: string | null;
  background: string | null;
}

export interface TextParagraph {
  spans: TextSpan[];
  isMonospace: boolean;
}

export interface LessonText {
  title: string;
  paragraphs: TextParagraph[];
  answers: KeyButton[];
  commands: KeyButton[];
  keys: KeyButton[];
}

export interface PageState {
  title: string | null;
  lesson: LessonText | null;
  keys: KeyButton[];
  screens: KeyButton[];
  status: string;
  scores: Record<string, [number, number]>;
}

export type PageEffect =
  | { type: "address" | "shareLink"; fragment: string }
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

export interface PageResponse {
  frame: TerminalFrame | null;
  state: PageState | null;
  effects: PageEffect[];
  waitMs: number;
}

/** The module has ended. `link` is the part after `#` of an address that repeats the run. */
export interface PanicReport {
  panic: string;
  link: string | null;
}
