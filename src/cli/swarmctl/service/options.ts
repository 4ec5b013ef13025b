import { Option } from 'commander';

import { labelOptions, listOption, pairsOption, repeatedOption, switchOptions } from '../program.js';

export const WAIT_OPTIONS = (): readonly Option[] => [
  new Option('-d, --detach', 'do not wait for the service to converge'),
  new Option('--timeout <duration>', 'stop waiting after this time, with exit code 1 (default: never)'),
];

/** Options of both create and update. */
export function serviceOptions(): readonly Option[] {
  return [...identity(), ...process(), ...resources(), ...updates(), ...mounts()];
}

/** The lists of a new service. */
export function listOptions(): readonly Option[] {
  return [
    pairsOption('--label <list>', 'service labels (key=value); see swarmctl help labels'),
    repeatedOption('--container-label <key=value>', 'a label of the containers; may be repeated'),
    ...wholeLists(''),
  ];
}

/** Options of create only. */
export function createOptions(): readonly Option[] {
  return [
    new Option('--mode <mode>', 'replicated, global, replicated-job or global-job (default replicated)'),
    listOption('--secret <list>', 'give a secret to the service: name[:file]'),
    listOption('--config <list>', 'give a config to the service: name[:file]'),
  ];
}

/** Options of update only. */
export function updateOptions(): readonly Option[] {
  return [
    repeatedOption('--env-add <NAME=value>', 'add or change a variable; NAME alone takes the value from your shell'),
    listOption('--env-rm <list>', 'remove variables by name'),
    ...labelOptions("replace all labels (key=value), except a stack's own"),
    repeatedOption('--container-label-add <key=value>', 'add or change a label of the containers; may be repeated'),
    listOption('--container-label-rm <list>', 'remove labels of the containers by key'),
    listOption('--secret-add <list>', 'add secrets: name[:file]'),
    listOption('--secret-rm <list>', 'remove secrets by name'),
    listOption('--config-add <list>', 'add configs: name[:file]'),
    listOption('--config-rm <list>', 'remove configs by name'),
    listOption('--cap-add <list>', 'add capabilities'),
    listOption('--cap-drop <list>', 'drop capabilities'),
    listOption('--constraint-add <list>', 'add placement constraints'),
    listOption('--constraint-rm <list>', 'remove placement constraints'),
    listOption('--placement-pref-add <list>', 'add preferences for spreading tasks'),
    listOption('--placement-pref-rm <list>', 'remove preferences for spreading tasks'),
    listOption('--publish-add <list>', 'publish ports (e.g. 8080:80) on all nodes, unless --publish-mode is host'),
    listOption('--publish-rm <list>', 'remove published ports by their target (e.g. 80, 53/udp, 8080:80)'),
    listOption('--network-add <list>', 'connect to networks'),
    listOption('--network-rm <list>', 'disconnect from networks'),
    listOption('--ulimit-add <list>', 'add or change ulimits'),
    listOption('--ulimit-rm <list>', 'remove ulimits by name'),
    listOption('--mount-rm <list>', 'remove mounts by their target path'),
    ...wholeLists('replace all '),
    new Option('--force', 'replace all tasks even if nothing has changed'),
  ];
}

function identity(): readonly Option[] {
  return [
    new Option('--name <name>', 'service name'),
    new Option(
      '--replicas <count>',
      'number of tasks of a replicated service, or completions of a replicated job (default 1)',
    ),
    new Option('--max-concurrent <count>', 'tasks of a replicated job that run at a time (default: all)'),
    new Option('--replicas-max-per-node <count>', 'maximum number of tasks on one node (default 0: unlimited)'),
  ];
}

function process(): readonly Option[] {
  return [
    new Option('--image <image>', 'container image'),
    new Option('--hostname <name>', 'hostname inside the container'),
    listOption('--command <list>', 'command instead of the image’s entry point'),
    listOption('--args <list>', 'arguments of the command'),
    new Option('--dir <path>', 'working directory'),
    new Option('--user <user[:group]>', 'user that runs the command'),
    ...switchOptions('tty', 'allocate a pseudo-TTY'),
    ...switchOptions('open-stdin', 'keep standard input open'),
    ...switchOptions('read-only', 'mount the container’s root file system read-only'),
    ...switchOptions('init', 'run an init process that forwards signals and reaps processes'),
    new Option('--stop-grace-period <duration>', 'time between asking a task to stop and killing it (default 10s)'),
    new Option('--oom-score-adj <number>', 'OOM score adjustment (-1000 to 1000, default 0)'),
  ];
}

function resources(): readonly Option[] {
  return [
    new Option('--memory-reservation <size>', 'memory reserved for a task (e.g. 512m)'),
    new Option('--memory-limit <size>', 'maximum memory of a task (e.g. 512m)'),
    new Option('--cpu-reservation <cores>', 'CPU cores reserved for a task (e.g. 0.5)'),
    new Option('--cpu-limit <cores>', 'maximum number of CPU cores of a task (e.g. 0.5)'),
  ];
}

function updates(): readonly Option[] {
  const failure = { update: 'pause, continue or rollback', rollback: 'pause or continue' };
  return [
    ...(['update', 'rollback'] as const).flatMap((kind) => [
      new Option(`--${kind}-parallelism <count>`, `tasks replaced at once in ${an(kind)} (default 1; 0: all)`),
      new Option(`--${kind}-delay <duration>`, 'delay between tasks (default 0s)'),
      new Option(`--${kind}-on-failure <action>`, `${failure[kind]} (default pause)`),
      new Option(`--${kind}-order <order>`, 'stop-first or start-first (default stop-first)'),
      new Option(`--${kind}-monitor <duration>`, 'how long to monitor a new task for failure (default 5s)'),
      new Option(`--${kind}-max-failure-ratio <ratio>`, 'fraction of tasks that may fail (default 0)'),
    ]),
    new Option('--restart-condition <condition>', 'when to restart a task: any, failure or none (default any)'),
    new Option('--restart-delay <duration>', 'delay between restart attempts (default 5s)'),
    new Option('--restart-max-attempts <count>', 'maximum number of restarts (default 0: unlimited)'),
    new Option('--restart-window <duration>', 'window in which restarts are counted (default 0s: all)'),
  ];
}

function an(kind: 'update' | 'rollback'): string {
  return kind === 'update' ? 'an update' : 'a rollback';
}

function wholeLists(verb: '' | 'replace all '): readonly Option[] {
  return [
    pairsOption('--env <list>', `${verb}environment variables (NAME=value)`),
    repeatedOption('--env-file <file>', `${verb}environment variables, from a file with one NAME=value per line`),
    listOption('--constraint <list>', `${verb}placement constraints (e.g. node.labels.disk==ssd)`),
    listOption('--placement-pref <list>', `${verb}preferences for spreading tasks (e.g. spread=node.labels.zone)`),
    listOption('--ports <list>', `${verb}ports (e.g. 8080:80, dns:53/udp, web:80:8080)`),
    new Option('--publish-mode <mode>', 'with --ports: host (on each task’s node) or ingress (default host)'),
    listOption('--network <list>', `${verb}networks, by name or id`),
    listOption('--ulimit <list>', `${verb}ulimits (e.g. nofile=1024:2048)`),
    new Option('--generic-resources <list>', `${verb}user-defined resources (e.g. gpu=3,fpga=1)`),
    new Option('--log-driver <name>', 'log driver, with only the options of --log-opt'),
    listOption('--log-opt <list>', `${verb}options of the log driver (key=value)`),
  ];
}

function mounts(): readonly Option[] {
  return [
    listOption('--bind <list>', 'bind mounts (source:target)'),
    listOption('--volume <list>', 'local volumes ([name:]target)'),
    listOption('--cluster-volume <list>', 'cluster volumes (volume:target[:ro], or group:name:target[:ro])'),
    repeatedOption('--tmpfs <mount>', 'tmpfs mounts (target[:size=64m,mode=755,ro,noexec])'),
    listOption('--npipe <list>', 'named pipes of a Windows node (source:target)'),
  ];
}

export function showValuesOption(): Option {
  return new Option('--show-values', 'show the values that the plan and errors hide; they may be passwords');
}
