import assert from 'node:assert';

import type { Finding, Task } from '../../../src/api/index.js';
import { NEVER, Supervisor } from '../../../src/base/index.js';
import { ACCOUNTS } from '../../../src/features/proxy/model/certificates.js';
import { SimAcmeCa } from '../../../src/sim/acme-ca.test-helper.js';
import type { SimController } from '../../../src/sim/executor.js';
import { PRESENT, type Program } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { isProxyTask } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { filesOf, RestoreSwarm, SHOP } from '../backups/restore-swarm.js';
import type { Note } from '../harness/seed-run.test-helper.js';
import { withoutFaults } from './faults.js';

/** The user interrupts a command after this long. */
const COMMAND_MS = 60_000;
const ADDRESS = '192.0.2.1';

/** Runs as `swarmd` does. */
export const SUPERVISED: Program = (options, deps) => PRESENT(options, { ...deps, supervisor: new Supervisor(deps) });

/** A swarm that uses many features, and its user. */
export class Stage {
  readonly swarm: RestoreSwarm;
  /** All that commands have printed. */
  output = '';
  #rounds = 0;

  constructor(
    seed: number,
    private readonly note: Note | undefined,
  ) {
    this.swarm = new RestoreSwarm(seed);
  }

  get hostName(): string {
    return `shop${this.#rounds}.example.org`;
  }

  async start(managers: number): Promise<void> {
    const { cluster } = this.swarm;
    // Docker's timing has a tenth of the Raft ticks, and no manager fails here.
    cluster.program = (options, deps) => SUPERVISED({ ...options, timing: { tickMs: 1_000 } }, deps);
    await RestoreSwarm.start(managers, SHOP, this.swarm);
    for (const { executor } of cluster.machines.values()) {
      Object.assign(executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
      executor.intercept = (controller) => {
        if (isProxyTask(controller.task.spec)) serveRoutes(controller);
      };
    }
    await cluster.step(25_000);
    const { internet } = cluster.web;
    const ca = new SimAcmeCa('ca.test', internet, cluster.clock);
    cluster.web.helpers = () => async () => ({ exitCode: 0, output: '{"Username":"ci","Secret":"a"}' });
    const stack = '--label com.docker.stack.namespace=site --label com.swarmkit.stack.revisions=3';
    const failures = await this.#runAll([
      `proxy enable --acme-directory ${ca.directory} --detach`,
      'alert add ops --url-file -',
      'registry login a.org --helper cloud',
      'secret create key --file - --label com.swarmkit.versions=2',
      'service create --detach --name plain --image plain --replicas 2',
      `service create --detach --name site --image a.org/site --secret key ${stack}`,
    ]);
    assert.deepEqual(failures, []);
    await cluster.step(5_000);
    const thumbprint = cluster.view((tx) => ACCOUNTS.get(tx, ''))?.thumbprint;
    internet.servers.set(ADDRESS, ({ url }) => ({
      status: 200,
      headers: {},
      body: `${url.split('/').at(-1)}.${thumbprint}`,
    }));
  }

  addHostName(): void {
    this.#rounds++;
    this.swarm.cluster.web.internet.dns = new Map([[this.hostName, [ADDRESS]]]);
  }

  /** Returns the commands that have failed. */
  async work(): Promise<readonly string[]> {
    const { home, spare } = this.swarm;
    this.addHostName();
    await this.#changeLeader();
    return this.#runAll([
      'secret update key --file -',
      `service update site --detach --add-label com.swarmkit.host=${this.hostName} --lose PRINTED`,
      `data move shop_pg --to ${(this.swarm.machineOf('shop_pg') === home ? spare : home).name} --replace`,
      'data backup shop_uploads',
      'data restore shop_uploads --yes',
      'data ls',
      'service rebalance plain',
    ]);
  }

  /** Undefined if the command fails. */
  async findings(): Promise<readonly Finding[] | undefined> {
    const { out } = await this.#run('cluster doctor --json');
    return out === '' ? undefined : (JSON.parse(out) as { findings: Finding[] }).findings;
  }

  tasks(name: string): readonly Task[] {
    return this.swarm.cluster.view((tx) => tx.find('task', by.service(tx.find('service', by.name(name))[0]?.id ?? '')));
  }

  /** The tasks of a service whose containers run. */
  running(name: string): readonly Task[] {
    const { cluster } = this.swarm;
    return this.tasks(name).filter(({ id, nodeId }) => cluster.machineOf(nodeId)?.executor.running().includes(id));
  }

  /** Each task adds a file, so it must find all files of the one before it, or else exactly those of the backup. */
  checkData(): void {
    assert(this.running('shop_db').length <= 1, 'two database servers run');
    const last = new Map<string, readonly string[]>();
    for (const { volume, node, files } of this.swarm.starts) {
      const before = last.get(volume);
      const isWhole =
        before === undefined || (files.length > before.length && before.every((one) => files.includes(one)));
      const isRestored = volume === 'shop_uploads' && files.join() === filesOf('ba').join();
      assert(isWhole || isRestored, `a task has started on ${node} with ${volume}, which lacks data`);
      last.set(volume, files);
    }
  }

  async #changeLeader(): Promise<void> {
    const { cluster } = this.swarm;
    const group = cluster.leader?.life?.node.group();
    if (group === undefined || cluster.serving.length === 1) return;
    await cluster.wait(group.transferLeadership(NEVER));
    await cluster.step(10_000);
  }

  async #runAll(commands: readonly string[]): Promise<readonly string[]> {
    const failures: string[] = [];
    for (const command of commands) {
      const { code, err } = await this.#run(command);
      if (code !== 0) failures.push(`${command}: ${err}`);
      this.checkData();
    }
    return failures;
  }

  async #run(command: string) {
    const { cluster } = this.swarm;
    const running = withoutFaults(() =>
      this.swarm.begin(command, { input: `https://hooks.example.org/${this.#rounds}` }),
    );
    const result = await running.end(COMMAND_MS).catch(running.interrupt);
    this.output += result.out + result.err;
    this.note?.(`${Math.round(cluster.clock.monotonicMs())} ${command}: ${result.code} ${result.err}`);
    return result;
  }
}

/** The proxy answers with the version of its routes, and finds that every site works. */
function serveRoutes(controller: SimController): void {
  let version = '';
  Object.assign(controller, {
    writeRoutes: async (text: string) => void (version = /"version":"(\w+)"/.exec(text)?.[1] ?? ''),
    access: async function* ({ value }: { readonly value: { readonly command: readonly string[] } }) {
      const sites = value.command.flatMap((word) => URL.parse(word)?.searchParams.getAll('url') ?? []);
      yield { case: 'data', value: Buffer.from(sites.map((_url, at) => `${at} 200`).join('\n') || version) } as const;
    },
  });
}
