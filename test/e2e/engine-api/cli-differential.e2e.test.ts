import { setTimeout as delay } from 'node:timers/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import {
  ENGINE_ADDRESS,
  isStockOld,
  normalizeText,
  startPair,
  TODAYS_API,
} from '../../support/differential/differential.js';
import { SERVICE_COMMANDS, STACK_COMMANDS, STACK_DEPLOYMENT } from '../../support/differential/commands.js';
import type { DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { everyCli, requires, type InstalledCli } from '../../support/runner/requirements.js';
import { periodAfter } from '../../support/lab/wait.js';

/** These commands show work in the background, in which one engine may be ahead. So they are repeated. */
const READS = /^\w+ (inspect|ls|ps|services)\b/;
/** The commands that create and change the service with every flag. */
const MUST_WORK = /^service (create .*--name all |update .* all$)/s;
const CATCH_UP_MS = 60_000;

requires({ root: true, dockerd: true, netns: true, cli: true })('a stock engine and ours', () => {
  describe.each(everyCli())('with CLI $version', (cli) => comparison(cli));
});

/** A stock engine takes start-first with a host port in silence, and then waits forever. */
const PORT_ORDER_WARNING =
  'with a port in host mode, old tasks stop first, as new ones need their ports: remove start-first';

function comparison(cli: InstalledCli): void {
  const lab = useLab();
  // A version that both engines and the client know. The client might otherwise send more to ours.
  const env = { DOCKER_API_VERSION: isStockOld() || Number.parseInt(cli.version, 10) < 28 ? '1.41' : TODAYS_API };
  const failed = new Set<string>();
  let engines: readonly DockerCli[] = [];

  beforeAll(async () => {
    engines = (await startPair(lab)).map(({ daemon }) => lab.cli(cli.path, daemon));
    for (const docker of engines) await docker.ok(['swarm', 'init', '--advertise-addr', ENGINE_ADDRESS]);
  });

  /** Output and exit code of a command. Lines are sorted if their order is not defined. */
  async function shown(docker: DockerCli, line: string, isOrdered: boolean): Promise<readonly string[]> {
    const node = line.includes('$node') ? await docker.ok(['node', 'ls', '--quiet']) : '';
    const { code, stdout, stderr } = await docker.run(wordsOf(line.replace('$node', node)), { env });
    if (code !== 0) failed.add(line);
    const lines = neutral(`exit code ${code}\n${stdout}${stderr.replaceAll(`${PORT_ORDER_WARNING}\n`, '')}`).split(
      '\n',
    );
    return isOrdered ? lines : lines.sort();
  }

  async function difference(line: string, isOrdered: boolean, waitMs: number): Promise<readonly string[]> {
    const beganMs = Date.now();
    for (;;) {
      const [stock = [], ours = []] = await Promise.all(engines.map((docker) => shown(docker, line, isOrdered)));
      if (stock.join('\n') === ours.join('\n')) return [];
      const waitedMs = Date.now() - beganMs;
      if (waitedMs >= waitMs) return [`${line}\n  stock:\n    ${only(stock, ours)}\n  ours:\n    ${only(ours, stock)}`];
      await delay(periodAfter(waitedMs));
    }
  }

  async function differences(commands: readonly string[], isOrdered: boolean): Promise<string> {
    const found: string[] = [];
    for (const line of commands) {
      found.push(...(await difference(line, isOrdered, found.length === 0 && READS.test(line) ? CATCH_UP_MS : 0)));
    }
    return found.join('\n');
  }

  it('show the same output for services with every flag', async () => {
    const isOld = Number.parseInt(cli.version, 10) < 25;
    const commands = SERVICE_COMMANDS.map((line) =>
      isOld ? line.replace('bind-recursive=disabled', 'bind-nonrecursive') : line,
    );
    expect(await differences(commands, true)).toBe('');
    // A flag that the client itself refuses would fail alike at both engines.
    expect(commands.filter((line) => MUST_WORK.test(line) && failed.has(line))).toEqual([]);
  });

  it('show the same output for a stack with every field', async () => {
    for (const docker of engines) await docker.ok(wordsOf(STACK_DEPLOYMENT), { env });
    expect(await differences(STACK_COMMANDS, false)).toBe('');
  });
}

function only(lines: readonly string[], others: readonly string[]): string {
  return lines.filter((each) => !others.includes(each)).join('\n    ');
}

function wordsOf(line: string): readonly string[] {
  return (line.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'(.*)'$/, '$1'));
}

/** Replaces ids, times, versions, and addresses that depend on the order of requests. */
function neutral(text: string): string {
  return normalizeText(text)
    .replaceAll(/(Less than a|\d+) seconds? ago/g, '<a moment> ago')
    .replaceAll(/"Index": \d+/g, '"Index": <index>')
    .replaceAll(/"Addr": "10\.0\.(\d+)\.\d+\/24"/g, '"Addr": "10.0.$1.<host>/24"');
}
