import { readdirSync, statSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';
import { init, join, leaderAmong, restart, shows, SLOW, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const CONFIGS = 320;
const CONFIG_BYTES = 20 * 1024;
/** Number of parallel writers. */
const WRITERS = 8;
/** Maximum size of a message from a Docker manager. It splits larger snapshots. */
const PIECE_BYTES = 4 * 1024 * 1024;

function nameOf(at: number): string {
  return `config-${String(at).padStart(3, '0')}`;
}

async function fill({ engine }: Member): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    for (let at = next++; at < CONFIGS; at = next++) {
      const Data = Buffer.alloc(CONFIG_BYTES, `${nameOf(at)} `).toString('base64');
      await engine.json('POST', '/configs/create', { body: { Name: nameOf(at), Data } });
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/** Sets a short snapshot interval, and a log that keeps almost no old entries. The CLI has no flag for the latter. */
async function compactSoon({ docker, engine }: Member): Promise<void> {
  await docker.ok(['swarm', 'update', '--snapshot-interval', '100', '--max-snapshots', '0']);
  type Swarm = { Version: { Index: number }; Spec: { Raft: object } };
  const { Version, Spec } = await engine.json<Swarm>('GET', '/swarm');
  const Raft = { ...Spec.Raft, LogEntriesForSlowFollowers: 1 };
  await engine.json('POST', `/swarm/update?version=${Version.Index}`, { body: { ...Spec, Raft } });
}

/** Sizes of a manager's snapshot files. */
function snapshotBytes({ kind, swarmDir }: Member): readonly number[] {
  const directory = `${swarmDir}/raft/${kind === 'stock' ? 'snap-v3-encrypted' : 'snap'}`;
  return readdirSync(directory).map((name) => statSync(`${directory}/${name}`).size);
}

async function hasAll({ docker }: Member): Promise<void> {
  const names = await docker.lines(['config', 'ls', '--format', '{{.Name}}'], SLOW);
  expect(names.filter((name) => name.startsWith('config-')).sort()).toEqual(
    Array.from({ length: CONFIGS }, (_, at) => nameOf(at)),
  );
  for (const name of [nameOf(0), nameOf(CONFIGS - 1)]) {
    const { Spec } = await docker.json<{ Spec: { Data: string } }>([
      'config',
      'inspect',
      '--format',
      '{{json .}}',
      name,
    ]);
    expect(Buffer.from(Spec.Data, 'base64')).toEqual(Buffer.alloc(CONFIG_BYTES, `${name} `));
  }
}

const e2e = requires({ root: true, dockerd: true, netns: true, cli: true });

for (const kind of ['ours', 'stock'] as const) {
  const other = kind === 'ours' ? 'stock' : 'ours';
  e2e(`a swarm with a leader of ${kind} and a snapshot larger than one message`, () => {
    const swarm = new TestSwarm(useLab(), { withStock: true });
    let leader: Member;
    let joiner: Member;

    beforeAll(async () => {
      [leader, joiner] = await Promise.all([swarm[kind]('leader'), swarm[other]('joiner')]);
      await init(leader);
      await compactSoon(leader);
      await fill(leader);
      await waitFor('a snapshot', () => snapshotBytes(leader).some((bytes) => bytes > PIECE_BYTES));
    });

    it(`sends its snapshot to a new manager of ${other}, which stores it`, async () => {
      await join(joiner, leader, 'manager');
      await waitFor('the snapshot to be on its disk', () => snapshotBytes(joiner).some((bytes) => bytes > PIECE_BYTES));
      await shows(joiner, { leader: 'Leader', joiner: 'Reachable' });
      await restart(joiner);
      // If the restart takes 10 s, the leader has stepped down. Then either manager may be elected.
      await leaderAmong(joiner, [leader, joiner]);
      await hasAll(joiner);
    });

    it('keeps all its data when the new manager becomes the leader', async () => {
      await joiner.docker.ok(['node', 'demote', 'leader'], SLOW);
      await shows(joiner, { joiner: 'Leader', leader: '' });
      await joiner.docker.ok(['config', 'create', 'after', '-'], { stdin: 'after', ...SLOW });
      await hasAll(joiner);
    });
  });
}
