/** Images name architectures as Go does, and engines as the kernel does. */
const ENGINE_NAMES: ReadonlyMap<string, string> = new Map([
  ['amd64', 'x86_64'],
  ['arm64', 'aarch64'],
  ['arm', 'armv7l'],
  ['386', 'i686'],
  ['loong64', 'loongarch64'],
  ['mips64le', 'mips64'],
]);

/** The programs of 32 bits that a machine runs besides its own. */
const ALSO_RUNS: readonly (readonly [RegExp, string])[] = [
  [/^(x86_64|i\d86)$/, 'i686'],
  [/^(aarch64|armv\d+l)$/, 'armv7l'],
];

/** The name that nodes report: x86_64 for amd64. */
export function engineArchitecture(name: string): string {
  return ENGINE_NAMES.get(name) ?? name;
}

/** Whether a node runs an image without emulation. Each may be named either way. What is not known counts as yes. */
export function runsArchitecture(node: string, image: string): boolean {
  const own = engineArchitecture(node);
  const wanted = engineArchitecture(image);
  const isNarrower = ALSO_RUNS.some(([machines, narrow]) => machines.test(own) && wanted === narrow);
  return own === '' || wanted === '' || own === wanted || isNarrower;
}
