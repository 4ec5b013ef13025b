import { runRaftMembers } from '../../../src/consensus/member/raft-simulation.test-helper.js';
import { runGossip } from '../../../src/gossip/gossip-simulation.test-helper.js';
import { runOverload } from '../../../src/gossip/overload-simulation.test-helper.js';
import { runRandomNetwork } from '../../../src/raft/random-network.test-helper.js';
import type { Program } from '../../../src/sim/machine.js';
import { runAutomation } from '../tasks/automation.js';
import { runBugs } from '../bugs/scenario.js';
import { runCopies } from '../copies/scenario.js';
import { runCrowd, SMALL_CROWD } from '../tasks/crowd.js';
import { runData } from '../data/scenario.js';
import { runStackFiles } from '../data/stack-files.js';
import { runDeployments } from '../deployments/scenario.js';
import { earlierProgram } from '../releases/earlier-program.js';
import { runMembers } from '../members/scenario.js';
import { runMigrations } from '../mistakes/migrations/scenario.js';
import { runMistakes } from '../mistakes/scenario.js';
import { runNetworks } from '../networks/scenario.js';
import { runQuorumScenario } from '../quorum/quorum-scenario.js';
import { runTwoHistories } from '../quorum/two-histories.js';
import { runQuorumSnapshots } from '../quorum/quorum-snapshots.js';
import { runRollout } from '../tasks/rollout.js';
import { runScenario } from '../tasks/scenario.js';
import type { SeedOptions } from './seed-run.test-helper.js';
import { runTakeovers } from '../takeovers/scenario.js';
import { runVolumeScenario } from '../tasks/volume-scenario.js';

/** Machine whose complete log goes into the trace of several managers. */
const VERBOSE = process.env['SIM_VERBOSE'] === undefined ? {} : { verbose: process.env['SIM_VERBOSE'] };

let earlier: Program | undefined;

/** Runs a seed. Rejects if a rule is broken, with the trace in the message and the broken rule as the cause. */
export type Simulator = (options: SeedOptions) => Promise<{
  readonly trace: readonly string[];
  /** The pairs of actions that the seed has met. */
  readonly met?: readonly string[];
}>;

/** The simulators of `npm run sim`, by name. */
export const SIMULATORS: Readonly<Record<string, Simulator>> = {
  quorum: (options) => runQuorumScenario({ ...options, ...VERBOSE }),
  snapshots: runQuorumSnapshots,
  histories: runTwoHistories,
  scenario: runScenario,
  upgrades: (options) => runQuorumScenario({ ...options, ...VERBOSE, earlier: (earlier ??= earlierProgram()) }),
  rollouts: runRollout,
  automation: runAutomation,
  mistakes: runMistakes,
  migrations: runMigrations,
  deployments: runDeployments,
  data: runData,
  'stack-files': runStackFiles,
  takeovers: runTakeovers,
  copies: runCopies,
  members: runMembers,
  bugs: runBugs,
  crowds: (options) => runCrowd({ ...SMALL_CROWD, ...options }),
  volumes: ({ seed, tailLines }) => runVolumeScenario(seed, tailLines),
  'raft-core': runRandomNetwork,
  'raft-member': runRaftMembers,
  gossip: runGossip,
  overload: runOverload,
  networks: runNetworks,
};
