/** The page's connection to the worker, and the clock of the simulation. */

import type { PageInput, PageResponse, PanicReport } from "./messages";

/** After this time without a response the page shows that it is busy, in milliseconds. */
const BUSY_AFTER_MS = 400;

export interface ConnectionListener {
  onResponse(response: PageResponse): void;
  onBusy(): void;
  onPanic(report: PanicReport): void;
}

/** Sends input in order, and ticks while the tab is visible. */
export class WorkerConnection {
  private readonly worker: Worker;
  private inFlight = 0;
  /** The next tick, or the notice that a request takes long. */
  private timer: ReturnType<typeof setTimeout> | undefined;
  hasPanicked = false;

  constructor(
    workerSource: string,
    moduleBase64: string,
    private readonly listener: ConnectionListener,
  ) {
    this.worker = new Worker(URL.createObjectURL(new Blob([workerSource], { type: "text/javascript" })));
    this.worker.onmessage = ({ data }) => this.receive(data);
    this.worker.onerror = (error) => this.receive({ panic: error.message ?? "the worker does not start", link: null });
    this.worker.postMessage(moduleBase64);
    document.addEventListener("visibilitychange", () => this.tick());
  }

  send(input: PageInput): void {
    if (this.hasPanicked) return;
    if (this.inFlight++ === 0) this.schedule(() => this.listener.onBusy(), BUSY_AFTER_MS);
    this.worker.postMessage({ nowMs: Math.round(performance.now()), input });
  }

  private tick(): void {
    if (this.inFlight === 0 && !document.hidden) this.send({ type: "tick" });
  }

  private schedule(action: () => void, delayMs: number): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(action, delayMs);
  }

  private receive(message: PageResponse | PanicReport): void {
    if (this.hasPanicked) return;
    if ("panic" in message) {
      this.hasPanicked = true;
      clearTimeout(this.timer);
      this.worker.terminate();
      this.listener.onPanic(message);
      return;
    }
    if (--this.inFlight === 0) this.schedule(() => this.tick(), message.waitMs);
    else this.schedule(() => this.listener.onBusy(), BUSY_AFTER_MS);
    this.listener.onResponse(message);
  }
}
