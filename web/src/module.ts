/** Calls the WebAssembly module. `src/tools/web/exports.rs` is the other side. */

import type { PageRequest, PageResponse, PanicReport } from "./messages";

interface ModuleExports {
  memory: WebAssembly.Memory;
  allocate_message(length: number): void;
  message_address(): number;
  message_length(): number;
  handle_message(): void;
}

function decodeBase64(base64: string): Uint8Array<ArrayBuffer> {
  // Browsers have it since 2025.
  const { fromBase64 } = Uint8Array as { fromBase64?: (text: string) => Uint8Array<ArrayBuffer> };
  if (fromBase64 !== undefined) return fromBase64(base64);
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < binary.length; index++) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/** An instance of the module. It must not be used after a panic. */
export class ConsoleModule {
  private constructor(private readonly exports: ModuleExports) {}

  /** Compiles the module from its gzipped bytes in Base64. */
  static async load(base64: string): Promise<ConsoleModule> {
    const stream = new Blob([decodeBase64(base64)]).stream().pipeThrough(new DecompressionStream("gzip"));
    const response = new Response(stream, { headers: { "content-type": "application/wasm" } });
    const { instance } = await WebAssembly.instantiateStreaming(response);
    return new ConsoleModule(instance.exports as unknown as ModuleExports);
  }

  /** The size of its memory, which never shrinks. */
  get memoryBytes(): number {
    return this.exports.memory.buffer.byteLength;
  }

  handle(request: PageRequest): PageResponse | PanicReport {
    // Half a surrogate pair is not valid JSON for the module, and the encoder replaces it.
    const wellFormed = (_: string, value: unknown) =>
      typeof value === "string" ? new TextDecoder().decode(new TextEncoder().encode(value)) : value;
    const bytes = new TextEncoder().encode(JSON.stringify(request, wellFormed));
    this.exports.allocate_message(bytes.length);
    this.message().set(bytes);
    try {
      this.exports.handle_message();
    } catch (error) {
      // A lack of memory or stack traps without a panic, and leaves no report.
      if (this.exports.message_length() === 0) return { panic: String(error), link: null };
    }
    return JSON.parse(new TextDecoder().decode(this.message()));
  }

  private message(): Uint8Array {
    const address = this.exports.message_address() >>> 0;
    return new Uint8Array(this.exports.memory.buffer, address, this.exports.message_length());
  }
}
