/** What the module asks of the browser: the address, downloads, the clipboard, dialogs and storage. */

import { byId, ignoreRefusal, setText } from "./dom";
import { addressOf, saveReloadState, setAddress } from "./history";
import type { LinkTarget, PageEffect, PageState, PanicReport } from "./messages";

const SCORES_KEY = "kafkarium.lessons";
const LINK_TITLES: Record<LinkTarget, string> = {
  moment: "The link to this moment",
  lessonPage: "The link to this page of the lesson",
  incidentStart: "The link to the beginning of this incident",
};

export function applyEffect(effect: PageEffect): void {
  switch (effect.type) {
    case "address":
      setAddress(effect.fragment, effect.isFromHistory);
      break;
    case "reloadState":
      saveReloadState(effect.json);
      break;
    case "shareLink":
      showLink(addressOf(effect.fragment), effect.target);
      break;
    case "copy":
      navigator.clipboard?.writeText(effect.text).catch(() => showWarning("The browser does not allow copying here."));
      break;
    case "download":
      download(effect.name, effect.text);
      break;
    case "warning":
      showWarning(effect.text);
      break;
    case "progress":
      showBusy(`Opening the link: ${effect.percent} %`);
      break;
    case "explainInstall":
      byId<HTMLDialogElement>("install").showModal();
      break;
    case "report":
      break;
  }
}

export function showBusy(text: string): void {
  Object.assign(byId("busy"), { textContent: text, hidden: text === "" });
}

export function showWarning(text: string): void {
  byId("warning-text").textContent = text;
  byId("warning").hidden = text === "";
}

function showLink(address: string, target: LinkTarget): void {
  setText(byId("link-title"), LINK_TITLES[target]);
  byId("link-omits").hidden = target === "moment";
  const field = byId<HTMLInputElement>("link-address");
  field.value = address;
  byId("link-copied").hidden = true;
  byId<HTMLDialogElement>("link").showModal();
  field.select();
  const setCopied = (isCopied: boolean) => () => byId("link-copied").toggleAttribute("hidden", !isCopied);
  navigator.clipboard?.writeText(address).then(setCopied(true), setCopied(false));
}

function download(name: string, text: string): void {
  const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

export function showPanic({ panic, link }: PanicReport): void {
  showBusy("");
  byId("panic-text").textContent = panic;
  const repeat = byId<HTMLAnchorElement>("panic-link");
  repeat.href = link === null ? location.href : addressOf(link);
  // The address may be the same, and then a click alone loads nothing.
  repeat.onclick = () => {
    if (repeat.href === location.href) location.reload();
  };
  byId<HTMLAnchorElement>("panic-restart").href = addressOf("");
  byId<HTMLDialogElement>("panic").showModal();
}

/** The finished lessons as JSON. */
export function loadScores(): string {
  return ignoreRefusal(() => localStorage.getItem(SCORES_KEY)) ?? "{}";
}

/** Adds the finished lessons to those of other tabs. */
export function saveScores(scores: PageState["scores"]): void {
  const stored = loadScores();
  const merged = JSON.stringify({ ...ignoreRefusal(() => JSON.parse(stored)), ...scores });
  if (merged !== stored) ignoreRefusal(() => localStorage.setItem(SCORES_KEY, merged));
}
