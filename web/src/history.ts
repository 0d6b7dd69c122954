/** The address and the browser's history. Back and Forward change the place, and keep the user's cluster. */

import { ignoreRefusal } from "./dom";
import type { PageInput } from "./messages";

/** What the page stores in an entry of the history. An address that the user has typed has none. */
interface HistoryEntry {
  /** A random number that the entries of one cluster share. */
  clusterId: number;
  place: string;
  /** What the module keeps besides the address, such as a lesson of the user and the cluster below it. */
  reloadState?: string;
}

/** The place of a lesson from the user's file, which has no address. */
const FILE_PLACE = "file";

const currentEntry = (): HistoryEntry | null => history.state;

export const loadReloadState = (): string => currentEntry()?.reloadState ?? "";

export function saveReloadState(reloadState: string): void {
  const entry = currentEntry();
  if (entry === null || entry.reloadState === reloadState) return;
  ignoreRefusal(() => history.replaceState({ ...entry, reloadState }, ""));
}

export function addressOf(fragment: string): string {
  return Object.assign(new URL(location.href), { hash: fragment }).href;
}

/** The part of the page that an address opens: a lesson, an incident, the first screen, the list or the console. */
export function placeOf(fragment: string): string {
  const fields = new URLSearchParams(fragment);
  const lesson = fields.get("lesson") ?? fields.get("incident") ?? fields.get("text");
  if (lesson !== null) return `lesson ${lesson}`;
  const screen = fragment === "" ? "start" : fields.get("screen");
  return screen === "start" || screen === "learn" ? screen : "console";
}

/** Passes Back and Forward to the module. Any other address, or one that the module cannot take now, is loaded. */
export function followHistory(send: (input: PageInput) => void, isRunning: () => boolean): void {
  // After a reload the cluster is the same: the address or the entry of a lesson has its commands.
  const loaded = currentEntry();
  const clusterId = loaded?.clusterId ?? Math.random();
  const place = loaded?.place === FILE_PLACE ? FILE_PLACE : placeOf(location.hash.slice(1));
  const first: HistoryEntry = { clusterId, place, reloadState: loadReloadState() };
  ignoreRefusal(() => history.replaceState(first, ""));

  addEventListener("popstate", () => {
    const entry = currentEntry();
    if (entry?.clusterId !== clusterId || !isRunning()) return location.reload();
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    const fragment = entry.place === FILE_PLACE ? null : location.hash.slice(1);
    send({ type: "history", fragment, reloadState: loadReloadState() });
  });
}

/** Each place gets an entry in the history. A frame adds none, because its host shares the history. */
export function setAddress(fragment: string, isFromHistory: boolean): void {
  const before = currentEntry();
  if (before === null) return;
  const entry = { ...before, place: fragment === "" ? FILE_PLACE : placeOf(fragment) };
  if (entry.place === before.place || window !== window.top) {
    ignoreRefusal(() => history.replaceState(entry, "", addressOf(fragment)));
  } else if (!isFromHistory) {
    ignoreRefusal(() => history.pushState(entry, "", addressOf(fragment)));
  }
}
