// The options of `npm run sim`.
import { parseArgs } from 'node:util';

/** The simulators with their default numbers of seeds. */
export const SIMULATORS = {
  quorum: { seeds: 50, about: 'several managers under random operators and faults' },
  snapshots: { seeds: 30, about: 'managers that all go back to disk snapshots of different times' },
  histories: { seeds: 846, about: 'every case in which managers with an old state meet the others' },
  scenario: { seeds: 100, about: 'one manager under random operators and faults' },
  upgrades: { seeds: 20, about: 'managers of the previous release that are upgraded one at a time' },
  rollouts: { seeds: 100, about: 'updates and jobs with random settings' },
  automation: { seeds: 50, about: 'cron jobs, changed secrets and stacks that go back' },
  mistakes: { seeds: 100, about: 'a user who makes mistakes and corrects them' },
  migrations: { seeds: 100, about: 'a user whose migrations fail' },
  deployments: { seeds: 100, about: 'two users who deploy, interrupt and roll back at once' },
  data: { seeds: 100, about: 'a careless user with a database, and moves of volumes that fail' },
  'stack-files': { seeds: 50, about: 'a database that is run with the docker command alone, and without labels' },
  takeovers: { seeds: 100, about: 'a careless user who takes a Compose project over, and goes back' },
  copies: { seeds: 100, about: 'pairs of actions that leave copies of volumes, in applications of all shapes' },
  members: { seeds: 100, about: 'replicated groups that are updated, drained and moved while members fail' },
  bugs: { seeds: 10, about: 'errors in random functions of random features' },
  crowds: { seeds: 100, about: 'many tasks that compete for resources' },
  volumes: { seeds: 100, about: 'cluster volumes with faulty plugins' },
  'raft-core': { seeds: 1_000, about: 'the Raft core on a faulty network' },
  'raft-member': { seeds: 200, about: 'Raft members with their logs and snapshots' },
  gossip: { seeds: 100, about: 'what nodes tell each other about networks' },
  overload: { seeds: 50, about: 'the gossip of 3 to 300 nodes that share overloaded processors' },
  networks: { seeds: 100, about: 'requests to tasks while processes, machines and commands fail' },
};

/** Seeds are numbers of 32 bits. */
const SEEDS_MAX = 2 ** 32;

const NAMES = Object.keys(SIMULATORS);

export const HELP = `Runs the simulators with random faults, over new seeds.

usage: npm run sim -- [--seeds N] [--first N] [--only NAME,…] [--processes N] [--trace]

  --seeds N      seeds for each simulator (default: see below)
  --first N      the first seed (default: a new one, from the clock)
  --only NAME,…  only these simulators
  --processes N  seeds that run at a time (default and maximum: one per processor)
  --trace        print the whole trace of each seed
  --help         print this text

simulators, with their default number of seeds:
${NAMES.map((name) => `  ${name.padEnd(12)} ${String(SIMULATORS[name].seeds).padStart(5)}  ${SIMULATORS[name].about}\n`).join('')}
Ctrl-C ends the run and prints the totals so far. The exit code is 1 if a seed failed.
`;

/**
 * Reads the options. `seeds` is undefined unless it is set.
 * @throws an Error that says what is allowed.
 */
export function parseOptions(args, { nowMs, processors }) {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: 'string' },
      first: { type: 'string' },
      only: { type: 'string', multiple: true },
      processes: { type: 'string' },
      trace: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const { trace, help } = values;
  const seeds = wholeNumber('seeds', values.seeds, 1, SEEDS_MAX);
  const only = simulators(values.only);
  const most = seeds ?? Math.max(...only.map((name) => SIMULATORS[name].seeds));
  const first = wholeNumber('first', values.first, 0, SEEDS_MAX - most) ?? nowMs % (SEEDS_MAX - most + 1);
  const processes = wholeNumber('processes', values.processes, 1, processors) ?? processors;
  return { seeds, first, only, processes, trace, help };
}

/** The command that runs these seeds. */
export function commandOf({ seeds, first, only, trace }) {
  const parts = [
    only.length < NAMES.length ? ` --only ${only.join()}` : '',
    ` --first ${first}`,
    seeds === undefined ? '' : ` --seeds ${seeds}`,
    trace ? ' --trace' : '',
  ];
  return `npm run sim --${parts.join('')}`;
}

function simulators(lists) {
  if (lists === undefined) return NAMES;
  const wanted = lists.flatMap((list) => list.split(',')).map((name) => name.trim());
  const unknown = wanted.find((name) => !NAMES.includes(name));
  if (unknown !== undefined)
    throw new Error(`--only: there is no simulator "${unknown}"; allowed: ${NAMES.join(', ')}`);
  return NAMES.filter((name) => wanted.includes(name));
}

function wholeNumber(name, text, min, max) {
  if (text === undefined) return undefined;
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new Error(`--${name}: "${text}" is not allowed; it is a whole number from ${min} to ${max}`);
}
