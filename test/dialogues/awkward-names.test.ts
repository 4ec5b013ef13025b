import { execFileSync } from 'node:child_process';

import fc from 'fast-check';
import { expect, it } from 'vitest';

import {
  create,
  Data,
  DataRecordSchema,
  NodeSchema,
  NodeSpec_Availability,
  NodeStatus_State,
  ServiceSchema,
  VolumeTrouble,
  type Finding,
} from '../../src/api/index.js';
import { commandLine, NEVER, printable, SILENT_LOGGER } from '../../src/base/index.js';
import { renderFinding } from '../../src/cli/swarmctl/nouns/doctor.js';
import { TestWorld } from '../../src/cli/swarmctl/world.test-helper.js';
import { decide } from '../../src/features/alerts/manager/decide.js';
import { BACKUP_LABEL } from '../../src/features/backups/model/index.js';
import { putDataRecord } from '../../src/features/data/model/index.js';
import { wayBackCommand } from '../../src/features/stacks/model/index.js';
import { findingFrom, findingsResponse, FindingsWatch } from '../../src/features/findings/manager/index.js';
import { bindService } from '../../src/rpc/index.js';
import { SeededRandom, SimClock } from '../../src/sim/index.js';
import { MemoryStore } from '../../src/store/index.js';

const PIECES = ['a', '  ', "'", '"', '$(echo M)', '`echo M`', ';', '-', '\n', '\u001b[31m', '\u202e', '\\', '*', 'é'];
const NAME = fc.array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(''));
const SESSION = { command: 'swarmctl --context prod', hinted: (text: string) => text };

/** A drained node has lost one volume, and has one that a database has left. A third one's node was removed. */
async function findingsAbout(hostname: string, volume: string, stack: string): Promise<readonly Finding[]> {
  const [clock, random] = [new SimClock(), new SeededRandom(1)];
  const store = new MemoryStore({}, { clock });
  const mount = { type: 1, source: volume, target: '/d', volumeOptions: { labels: { [BACKUP_LABEL]: '0 3 * * *' } } };
  await store.update((tx) => {
    const node = { id: 'n1', description: { hostname }, status: { state: NodeStatus_State.READY } };
    tx.create('node', create(NodeSchema, { ...node, spec: { availability: NodeSpec_Availability.DRAIN } }));
    const spec = {
      annotations: { name: 'db', labels: { 'com.docker.stack.namespace': stack } },
      task: {
        runtime: {
          case: 'container' as const,
          value: { image: 'db', mounts: [mount, { type: 1, source: 'pg', target: '/pg' }] },
        },
      },
      mode: { case: 'replicated' as const, value: { replicas: 0n } },
    };
    tx.create('service', create(ServiceSchema, { id: 's1', spec }));
    const check = { nodeId: 'n1', trouble: VolumeTrouble.MISSING };
    putDataRecord(tx, random, create(DataRecordSchema, { volume: 'pg', nodeId: 'n1', check }));
    putDataRecord(tx, random, create(DataRecordSchema, { volume: `${volume}2`, nodeId: 'gone', hostname }));
    const uses = [{ service: 'old', stack, target: '/d', serverDirectory: '.' }];
    putDataRecord(tx, random, create(DataRecordSchema, { volume: `${volume}3`, nodeId: 'n1', uses }));
  });
  const found = await new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER);
  return findingsResponse(found).findings.map(findingFrom);
}

function readByShell(lines: readonly string[]): readonly (readonly string[])[] {
  const script = lines.map((line) => `printf '%s\\0' ${line}; printf '\\1'`).join('\n');
  const answers = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\u0001');
  return answers.slice(0, -1).map((answer) => answer.split('\0').slice(0, -1));
}

it('prints commands that a shell reads back, and no control character, whatever the names are', async () => {
  const property = fc.asyncProperty(NAME, NAME, NAME, async (hostname, volume, stack) => {
    const findings = await findingsAbout(hostname, volume, stack);
    expect(findings.map(({ code }) => code)).toEqual(
      expect.arrayContaining(['data-missing', 'data-node-removed', 'data-stranded', 'backup-missing']),
    );
    const commands = findings.flatMap(({ steps }) => steps.flatMap(({ command }) => (command ? [command] : [])));
    const guarded = hostname.startsWith('-') ? ['--'] : [];
    expect(commands).toContainEqual(['swarmctl', 'node', 'activate', ...guarded, hostname]);
    const lines = findings.flatMap((finding) => renderFinding(SESSION, finding, 0).split('\n'));
    expect(lines.map(printable)).toEqual(lines);
    const printed = lines.filter((line) => line.startsWith('         swarmctl '));
    expect(printed.join('\n')).toMatch(/ --secret SECRET\b/);
    const back = wayBackCommand({ stack, wayBack: 1, wayBackPrunes: false } as never) ?? [];
    expect(back).toContain(stack);
    expect(readByShell([...printed, commandLine(back)])).toEqual([
      ...commands.map(([, ...args]) => ['swarmctl', '--context', 'prod', ...args]),
      back,
    ]);
  });
  await fc.assert(property, { seed: 70, numRuns: 40 });
});

it('prints commands that swarmctl understands if a name begins with a dash', async () => {
  const world = new TestWorld();
  const drained = { availability: NodeSpec_Availability.DRAIN };
  await world.put('node', create(NodeSchema, { id: 'n1', description: { hostname: '-w1' }, spec: drained }));
  world.extraServices = [bindService(Data, { listData: async () => ({}) })];
  const commands = (await findingsAbout('-w1', '--json', '-s')).flatMap(({ steps }) =>
    steps.flatMap(({ command = [] }) => (command.join(' ').match(/ -- |=-/) ? [command.slice(1)] : [])),
  );
  expect(commands).toEqual(
    expect.arrayContaining([
      ['node', 'activate', '--', '-w1'],
      ['data', 'assign', 'pg', '--node=-w1'],
      ['data', 'assign', '--node', 'NODE', '--', '--json2'],
    ]),
  );
  // Exit code 2 stands for a wrong command line. This manager lacks the volumes, so most commands fail after that.
  for (const command of commands)
    expect(await world.runInTime(command), command.join(' ')).not.toMatchObject({ code: 2 });
  expect(world.store.view((tx) => tx.get('node', 'n1')?.spec?.availability)).toBe(NodeSpec_Availability.ACTIVE);
  const back = wayBackCommand({ stack: '-s', wayBack: 1, wayBackPrunes: true } as never) ?? [];
  expect(await world.run(back.slice(1))).toMatchObject({ code: 1, err: 'swarmctl: stack -s not found\n' });
});

it('gives an alert only whole commands, with their quotes', async () => {
  const alertAbout = async (node: string): Promise<string | undefined> => {
    const wanted = (await findingsAbout(node, 'files', 'shop')).filter(({ code }) => code === 'data-missing');
    const sight = { wanted, currentIds: new Set<string>(), isMuted: false, at: { nowMs: 0, monotonicMs: 60_000 } };
    return decide([], sight, { seen: new Map(wanted.map(({ id }) => [id, 0])), missed: new Map() }).entries[0]?.action;
  };
  expect(await alertAbout("Ann's  PC")).toBe(
    "to start with an empty volume: swarmctl data assign pg --node 'Ann'\\''s  PC'",
  );
  expect(await alertAbout(';'.repeat(480))).toBe('to start with an empty volume:');
});

it('prints the remedy of an older manager, which sends no steps', async () => {
  const [listed] = findingsResponse(await findingsAbout('w1', 'pg', 'shop')).findings;
  const finding = findingFrom({ ...(listed as NonNullable<typeof listed>), steps: [], action: 'see\u001b it' });
  expect(renderFinding(SESSION, finding, 0)).toContain('\n  do:  see  it\n');
});
