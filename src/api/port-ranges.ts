import type { PortConfig } from './messages.js';

/** Fewer consecutive ports were probably declared singly, and are shown so. */
const RANGE_LENGTH_MIN = 5;

type Port = Pick<PortConfig, 'publishedPort' | 'targetPort' | 'protocol' | 'publishMode'> & {
  readonly address?: string;
};

/** One port or several consecutive ones, with their numbers as Compose writes them: `80` or `49152-65535`. */
export interface PortRange<T> {
  readonly first: T;
  /** `any` if the swarm chooses the ports. */
  readonly published: string;
  readonly target: string;
}

/** Joins the ports into which a declared range was expanded, for texts that would otherwise list thousands. */
export function portRanges<T extends Port>(ports: readonly T[]): readonly PortRange<T>[] {
  const runs: [T, ...T[]][] = [];
  for (const port of ports) {
    const run = runs.at(-1);
    if (run !== undefined && continues(run, port)) run.push(port);
    else runs.push([port]);
  }
  return runs.flatMap((run) =>
    run.length < RANGE_LENGTH_MIN ? run.map((port) => rangeFrom(port, 1)) : rangeFrom(run[0], run.length),
  );
}

function continues(run: readonly [Port, ...Port[]], port: Port): boolean {
  const [first] = run;
  const isAlike =
    port.protocol === first.protocol && port.publishMode === first.publishMode && port.address === first.address;
  const nextPublished = first.publishedPort === 0 ? 0 : first.publishedPort + run.length;
  return isAlike && port.publishedPort === nextPublished && port.targetPort === first.targetPort + run.length;
}

function rangeFrom<T extends Port>(first: T, length: number): PortRange<T> {
  const textFrom = (start: number): string => (length === 1 ? `${start}` : `${start}-${start + length - 1}`);
  const published = first.publishedPort === 0 ? 'any' : textFrom(first.publishedPort);
  return { first, published, target: textFrom(first.targetPort) };
}
