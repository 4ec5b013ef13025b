import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import type { DescField } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NEEDS_PRIVILEGES } from '../base/needs.test-helper.js';
import {
  ContainerSpec_Isolation,
  ContainerSpecSchema,
  Mount_Type,
  Privileges_SeccompOpts_SeccompMode,
  durationFromMs,
} from '../api/index.js';
import { createRequest } from '../executors/docker/containers/container-config.js';
import { NEVER, NO_DEPENDENCIES, World, shell, type taskOf } from '../executors/process/process.test-helper.js';

type Container = Parameters<typeof taskOf>[0];

/** The effect of a field: it changes the started task, takes effect elsewhere, is refused by name, or has no effect. */
type Fate = 'started' | 'elsewhere' | 'refused' | 'harmless';

const file = { case: 'file' as const, value: { name: 'f' } };

/** A value for each field of a container, with its effect in the docker executor and in the process executor. */
const FIELDS: Readonly<Record<string, readonly [Container, docker: Fate, process: Fate]>> = {
  // Processes need no image, so the name is only recorded.
  image: [{ image: 'other' }, 'started', 'harmless'],
  labels: [{ labels: { a: 'b' } }, 'started', 'harmless'],
  command: [{ command: ['/bin/true'] }, 'started', 'started'],
  args: [{ args: ['x'] }, 'started', 'started'],
  hostname: [{ hostname: 'h' }, 'started', 'started'],
  env: [{ env: ['A=b'] }, 'started', 'started'],
  dir: [{ dir: '/tmp' }, 'started', 'started'],
  user: [{ user: '65534' }, 'started', 'started'],
  groups: [{ groups: ['1234'] }, 'started', 'started'],
  privileges: [
    { privileges: { noNewPrivileges: true, seccomp: { mode: Privileges_SeccompOpts_SeccompMode.UNCONFINED } } },
    'started',
    'started',
  ],
  // The supervisor reaps dead children anyway.
  init: [{ init: true }, 'started', 'harmless'],
  tty: [{ tty: true }, 'started', 'refused'],
  openStdin: [{ openStdin: true }, 'started', 'refused'],
  readOnly: [{ readOnly: true }, 'started', 'refused'],
  // Used when the task is stopped.
  stopSignal: [{ stopSignal: 'SIGINT' }, 'started', 'started'],
  stopGracePeriod: [{ stopGracePeriod: durationFromMs(5) }, 'started', 'started'],
  mounts: [{ mounts: [{ type: Mount_Type.TMPFS, target: '/t' }] }, 'started', 'refused'],
  // Used when the image is pulled.
  pullOptions: [{ pullOptions: { registryAuth: 'x' } }, 'elsewhere', 'harmless'],
  // Written to files. Without them the task is rejected.
  secrets: [{ secrets: [{ secretId: 's', secretName: 's', target: file }] }, 'elsewhere', 'refused'],
  configs: [{ configs: [{ configId: 'c', configName: 'c', target: file }] }, 'elsewhere', 'refused'],
  hosts: [{ hosts: ['10.0.0.1 a'] }, 'started', 'refused'],
  dnsConfig: [{ dnsConfig: { nameservers: ['10.0.0.1'] } }, 'started', 'refused'],
  healthcheck: [{ healthcheck: { test: ['CMD', 'true'] } }, 'started', 'started'],
  isolation: [{ isolation: ContainerSpec_Isolation.PROCESS }, 'started', 'refused'],
  pidsLimit: [{ pidsLimit: 50n }, 'started', 'started'],
  sysctls: [{ sysctls: { a: 'b' } }, 'started', 'refused'],
  capabilityAdd: [{ capabilityAdd: ['CAP_CHOWN'], capabilityDrop: ['ALL'] }, 'started', 'started'],
  capabilityDrop: [{ capabilityDrop: ['CAP_CHOWN'] }, 'started', 'started'],
  ulimits: [{ ulimits: [{ name: 'nofile', soft: 10n, hard: 20n }] }, 'started', 'started'],
  oomScoreAdj: [{ oomScoreAdj: 500n }, 'started', 'started'],
};

describe('every field of a container', () => {
  it('is listed with its effect in each executor', () => {
    expect(ContainerSpecSchema.fields.map(({ localName }) => localName).sort()).toEqual(Object.keys(FIELDS).sort());
  });

  it.each(Object.entries(FIELDS))('%s reaches a container', (_name, [container, docker]) => {
    const body = (given: Container) =>
      JSON.stringify(createRequest({ ...shell('true', given), id: 't' }, { boundFiles: [] }));
    expect(body(container) !== body({})).toBe(docker === 'started');
  });
});

describe('every field of a container, where tasks are processes of root', NEEDS_PRIVILEGES, () => {
  let world: World;
  let cgroupRoot: string;
  beforeEach(() => {
    world = new World();
    cgroupRoot = join(world.dir, 'cgroup');
    for (const controller of ['memory', 'cpu', 'pids']) mkdirSync(join(cgroupRoot, controller), { recursive: true });
    world.cgroupRoot = cgroupRoot;
  });
  afterEach(async () => {
    rmSync(cgroupRoot, { recursive: true });
    await world.dispose();
  });

  /** All files that were written to start a task. */
  async function written(container: Container): Promise<string> {
    const task = shell('true', container);
    const controller = world.executor.controller(task, NO_DEPENDENCIES);
    await controller.prepare(NEVER);
    const dir = join(world.dir, 'state', 'tasks', task.id);
    const texts = ['run', 'probe', 'plan.json'].map((name) => {
      try {
        return readFileSync(join(dir, name), 'utf8');
      } catch {
        return '';
      }
    });
    return texts.join('\n').replaceAll(task.id, '<task>');
  }

  const protoName = (localName: string): string =>
    (ContainerSpecSchema.fields.find((field: DescField) => field.localName === localName)?.name ?? '').replace(
      /s$/,
      '',
    );

  it.each(Object.entries(FIELDS))('%s is applied, ignored or refused', async (name, [container, , fate]) => {
    if (fate === 'refused') await expect(written(container)).rejects.toThrow(protoName(name));
    else expect((await written(container)) !== (await written({}))).toBe(fate === 'started');
  });
});
