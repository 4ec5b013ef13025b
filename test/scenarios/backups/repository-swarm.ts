import { assert } from 'vitest';

import {
  containerOfSpec,
  Control,
  create,
  Logs,
  timestampFromMs,
  UserSchema,
  type Task,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { allOf } from '../../../src/classic/cluster/cluster-world.test-helper.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { BACKUP_FAILURES } from '../../../src/features/backups/model/index.js';
import { openingSecrets, readBackup } from '../../../src/features/operator/manager/index.js';
import { putUser } from '../../../src/features/users/manager/records.js';
import { Node } from '../../../src/node/index.js';
import { createClient, LocalChannel } from '../../../src/rpc/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { SIM_BACKUP_CRYPTO } from '../../../src/sim/backup-crypto.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScripts } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { operated } from '../harness/operated-swarm.js';

export const KEYS = 'RESTIC_REPOSITORY=s3:https://s3.example.com/prod\nRESTIC_PASSWORD=sesame\n';
export const SET = 'cluster backup --to /restic.env --recovery-file /home/prod.recovery';
export const CALL = { signal: NEVER };

/** A repository in memory, behind the programs that the leader runs. */
class Storage {
  password = 'sesame';
  isDamaged = false;
  backupMs = 60_000;
  readonly states: Buffer[] = [];
  readonly shares: string[] = [];
  readonly expiries: string[] = [];
  readonly tasks: Task[] = [];

  readonly script: SimScripts = (task, dependencies) => {
    const { args = [], secrets = [] } = containerOfSpec(task.spec) ?? {};
    this.tasks.push(task);
    if (args[0] === 'backup') return { runMs: this.backupMs, logs: ['own line'] };
    if (args[0] === 'prune') return { runMs: 5_000, onStart: () => this.expiries.push('prune') };
    if (args[0] === 'check') {
      const onStart = () => this.shares.push(args[1] ?? '');
      return {
        runMs: 5_000,
        logs: ['all stacks'],
        onStart,
        exitCode: this.isDamaged ? BACKUP_FAILURES.damaged.exitCode : 0,
      };
    }
    return {
      exec: ([, , , , action, ...rest], input) => {
        const keys = Buffer.from(dependencies.secret(secrets[0]?.secretId ?? '')?.spec?.data ?? []).toString();
        if (!keys.includes(`=${this.password}\n`)) return { exitCode: BACKUP_FAILURES.password.exitCode };
        if (action === 'store') this.states.push(unframed(input));
        if (action === 'expire') this.expiries.push(rest.join(' '));
        return { output: '[]' };
      },
    };
  };
}

function unframed(input: Buffer): Buffer {
  const start = input.indexOf('\n') + 1;
  const end = start + Number(input.subarray(0, start));
  return end === start ? Buffer.of() : Buffer.concat([input.subarray(start, end), unframed(input.subarray(end))]);
}

export async function swarm(managers = 1) {
  const storage = new Storage();
  const cluster = new SimCluster({ seed: 1, script: storage.script });
  for (let at = 0; at < managers; at++) {
    await cluster.wait(
      (at === 0 ? cluster.addManager() : cluster.addPeerManager()).life?.node.ready ?? Promise.resolve(),
    );
  }
  await cluster.step(2_000);
  const shell = new TestWorld();
  await shell.disk.makeDirectory('/home', 0o700);
  const start = (command: string | readonly string[]) => {
    shell.channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    return shell.run(command);
  };
  const run = (command: string | readonly string[]) => cluster.wait(start(command));
  const setKeys = (text: string | Buffer) => shell.terminal.files.set('/restic.env', Buffer.from(text));
  setKeys(KEYS);
  const newest = async () => {
    await shell.disk.writeFileAtomic('/state', storage.states.at(-1) ?? Buffer.of(), 0o600);
    return readBackup(
      '/state',
      openingSecrets(await shell.disk.readFile('/home/prod.recovery'), ''),
      { disk: shell.disk, crypto: SIM_BACKUP_CRYPTO },
      NEVER,
    );
  };
  const all = <T extends 'service' | 'secret'>(table: T) => cluster.store.view((tx) => tx.find(table, by.all()));
  const codes = async () => (await operated(cluster).findings()).map(({ code }) => code);
  return { cluster, storage, shell, start, run, setKeys, newest, all, codes };
}

/** A user with the role deploy for the stack `shop`. */
export async function deployUser(cluster: SimCluster) {
  const user = create(UserSchema, {
    name: 'ci',
    role: 'deploy',
    grant: { stacks: ['shop'] },
    expires: timestampFromMs(4e12),
  });
  await cluster.wait(cluster.store.update((tx) => putUser(tx, new SeededRandom(2), user)));
  const { node } = cluster.manager.life ?? {};
  assert(node instanceof Node);
  const users = node.users();
  assert(users);
  const offer = users.controlFor({ pass: users.passes.admit('ci', undefined), address: '192.0.2.9' });
  const connect = () => new LocalChannel(offer.services, () => offer.peer);
  const channel = connect();
  const control = createClient(Control, channel);
  const asUser = (command: string) =>
    cluster.wait(Object.assign(new TestWorld(), { channel: connect(), clock: cluster.clock }).run(command));
  const logsOf = async (serviceId = '') => {
    const request = { selector: { serviceIds: [serviceId] }, options: {} };
    const replies = await cluster.wait(allOf(createClient(Logs, channel).subscribeLogs(request, CALL)));
    return replies.flatMap(({ messages }) => messages.map(({ data }) => Buffer.from(data).toString().trim()));
  };
  return { channel, control, asUser, logsOf };
}
