import { execSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

export default defineConfig({
  testDir: "tests",
  // An unoptimised module on a busy machine is slow. No test asserts a time.
  timeout: 600_000,
  expect: { timeout: 120_000 },
  workers: 2,
  reporter: "list",
  use: {
    viewport: { width: 1280, height: 720 },
    colorScheme: "dark",
    launchOptions: { executablePath: execSync("command -v chromium", { encoding: "utf8" }).trim() },
  },
});
