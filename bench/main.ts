import { readFileSync } from 'node:fs';
import { cpus, getPriority, totalmem } from 'node:os';
import { inspect } from 'node:util';

import setUp from '../test/support/runner/global-setup.js';
import * as agents from './managers/agents.bench.js';
import { runApart } from './harness/apart.js';
import { keepBusy } from './harness/busy.js';
import { stopOnSignals } from './harness/child.js';
import * as classic from './classic/classic.bench.js';
import { CASES, isPart, type Part, type Rounds } from './comparison/cases.js';
import { renderComparison } from './comparison/table.js';
import * as compose from './compose/compose.bench.js';
import * as converge from './managers/converge.bench.js';
import * as daily from './managers/daily.bench.js';
import * as dashboard from './dashboard/dashboard.bench.js';
import * as deadHosts from './dead-hosts/dead-hosts.bench.js';
import * as dumps from './dumps/dumps.bench.js';
import * as embedded from './embedded/embedded.bench.js';
import * as leases from './embedded/leases.bench.js';
import * as updates from './embedded/updates.bench.js';
import * as growth from './managers/growth.bench.js';
import * as hold from './components/hold.bench.js';
import * as hosts from './hosts/hosts.bench.js';
import * as log from './components/log.bench.js';
import * as managers from './managers/managers.bench.js';
import * as memory from './components/memory.bench.js';
import * as moves from './moves/moves.bench.js';
import * as pauses from './pauses/pauses.bench.js';
import * as projects from './projects/projects.bench.js';
import { IS_QUICK } from './harness/quick.js';
import * as hostNames from './proxy/host-names.bench.js';
import * as proxyReplicas from './proxy/proxy-replicas.bench.js';
import * as proxy from './proxy/proxy.bench.js';
import * as raft from './components/raft.bench.js';
import * as reads from './managers/reads.bench.js';
import * as remotes from './components/remotes.bench.js';
import type { Benchmark, Row } from './harness/row.js';
import * as rpc from './components/rpc.bench.js';
import * as scheduler from './components/scheduler.bench.js';
import * as scale from './scale/scale.bench.js';
import * as sparse from './sparse/sparse.bench.js';
import * as ssh from './compose/ssh.bench.js';
import * as start from './managers/start.bench.js';
import { IS_ROOT, STOCK_NEEDS, stockVersion } from './harness/stock.js';
import * as store from './components/store.bench.js';
import * as sweep from './sweep/sweep.bench.js';
import { PROTOCOL } from './managers/surroundings.js';
import { renderTable } from './harness/table.js';
import * as standbys from './standbys/standbys.bench.js';
import * as storedLogs from './stored-logs/stored-logs.bench.js';
import * as traffic from './traffic/traffic.bench.js';
import * as tunnels from './tunnels/tunnels.bench.js';
import * as update from './managers/update.bench.js';
import * as users from './managers/users.bench.js';

const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  start,
  daily,
  compose,
  ssh,
  projects,
  growth,
  sweep,
  converge,
  update,
  reads,
  users,
  managers,
  store,
  scheduler,
  dashboard,
  hold,
  log,
  memory,
  raft,
  rpc,
  remotes,
  scale,
  agents,
  classic,
  traffic,
  'dead-hosts': deadHosts,
  proxy,
  'proxy-replicas': proxyReplicas,
  'host-names': hostNames,
  hosts,
  tunnels,
  moves,
  standbys,
  'stored-logs': storedLogs,
  dumps,
  pauses,
  sparse,
  embedded,
  leases,
  updates,
};

const NAMES = [...Object.keys(CASES), ...Object.keys(BENCHMARKS)];
const RUN_PART = new URL('comparison/run.js', import.meta.url);
/** Ends a part that hangs. */
const PART_MS_MAX = 900_000;

const isBusy = process.argv.includes('--busy');
const given = process.argv.slice(2).filter((argument) => argument !== '--busy' && argument !== '--quick');
const unknown = given.filter((name) => !NAMES.includes(name));
if (unknown.length > 0) {
  process.stderr.write(`bench: no benchmark ${unknown.join(', ')}: there are ${NAMES.join(', ')}\n`);
  process.exit(1);
}

const LARGE_PAGES = '/sys/kernel/mm/transparent_hugepage';

/** Whether the kernel gives programs memory in pages of 64 KB, which it does not by default. Calls can be slower then. */
function givesLargePages(): boolean {
  const mode = (name: string): string => /\[(\w+)\]/.exec(readFileSync(`${LARGE_PAGES}/${name}`, 'latin1'))?.[1] ?? '';
  try {
    const own = mode('hugepages-64kB/enabled');
    return (own === 'inherit' ? mode('enabled') : own) === 'always';
  } catch {
    return false;
  }
}

function conditions(): string {
  const processors = cpus();
  const version = stockVersion();
  return [
    `${processors.length} × ${processors[0]?.model ?? 'processor'}`,
    `${Math.round(totalmem() / 2 ** 30)} GiB`,
    `Node.js ${process.versions.node}`,
    version === undefined ? `no stock (${STOCK_NEEDS})` : `Docker Engine ${version}`,
    `nice ${getPriority()}`,
    ...(PROTOCOL === 'own' ? ['simulated agents with our own protocol'] : []),
    ...(givesLargePages() ? ['pages of 64 KB'] : []),
    ...(isBusy ? ['beside busy programs'] : []),
    ...(IS_QUICK ? ['a quick run'] : []),
  ].join(', ');
}

/** The other benchmarks continue. */
function reportFailure(error: unknown): readonly never[] {
  if (!stopping.aborted) process.stderr.write(`${inspect(error)}\n`);
  process.exitCode = 1;
  return [];
}

const stopping = stopOnSignals();
if (IS_ROOT) process.on('exit', await setUp());
if (isBusy) keepBusy();
const parts = new Map<Part, Rounds>();
const rows: Row[] = [];
for (const name of given.length === 0 ? Object.keys(CASES) : given) {
  if (stopping.aborted) break;
  process.stderr.write(`${Math.round(process.uptime())} s: running ${name} …\n`);
  if (isPart(name)) {
    const args = IS_QUICK ? [name, '--quick'] : [name];
    const [rounds = {}] = await runApart<Rounds>(RUN_PART, args, PART_MS_MAX).catch(reportFailure);
    parts.set(name, rounds);
  } else rows.push(...((await BENCHMARKS[name]?.run().catch(reportFailure)) ?? []));
}
process.stdout.write(`${conditions()}\n`);
if (parts.size > 0) process.stdout.write(`\n${renderComparison(parts)}`);
if (rows.length > 0) process.stdout.write(`\n${renderTable(rows)}`);
