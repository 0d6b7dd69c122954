/** Runs the module on its own thread, so that a long command does not block the page. The first message is the module. */

import type { PageRequest, PanicReport } from "./messages";
import { ConsoleModule } from "./module";

let loaded: Promise<ConsoleModule> | undefined;

self.onmessage = async ({ data }: MessageEvent<string | PageRequest>) => {
  if (typeof data === "string") {
    loaded = ConsoleModule.load(data);
    return;
  }
  try {
    postMessage((await loaded)?.handle(data));
  } catch (error) {
    postMessage({ panic: String(error), link: null } satisfies PanicReport);
  }
};
