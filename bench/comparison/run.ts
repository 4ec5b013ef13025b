/** run PART: measures one part of the comparison, and sends its rounds to the parent. */
import { stopOnSignals } from '../harness/child.js';
import type { Part, RoundsOf } from './cases.js';
import { deploy, largeDeploy } from './deploy.js';
import { frozenDisk } from './frozen-disk.js';
import { idleWorker } from './idle-worker.js';
import { calls, failover, idle, largeSwarm, services, servicesInTurn, startup, tasks } from './managers.js';
import { network } from './network.js';
import { rolling } from './rolling.js';
import { worker } from './worker.js';

const PARTS: { readonly [P in Part]: () => Promise<RoundsOf<P>> } = {
  deploy,
  'large-deploy': largeDeploy,
  rolling,
  network,
  worker,
  'idle-worker': idleWorker,
  tasks,
  'large-swarm': largeSwarm,
  services,
  'services-in-turn': servicesInTurn,
  'frozen-disk': frozenDisk,
  idle,
  calls,
  startup,
  failover,
};

stopOnSignals();
const rounds = await PARTS[process.argv[2] as Part]();
process.send?.(rounds, () => process.exit());
