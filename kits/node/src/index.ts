/** The entry for `import`. The kit itself is CommonJS, which Jest loads without a transform. */

export type * from "./cluster.cjs";
export { Cluster, KafkariumError, start } from "./cluster.cjs";
