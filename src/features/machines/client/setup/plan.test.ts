import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { describe, expect, it } from 'vitest';

import { needsProgram } from '../../../../base/needs.test-helper.js';
import { SETTINGS } from './fake-host.test-helper.js';
import { shellText, stepsTo, wantedUnits } from './plan.js';
import { UNIT_FILES } from './units.js';

const ANALYZE = '/usr/bin/systemd-analyze';
const ODD_FLAGS = ['--label', 'a=50% "$HOME" \\'];

describe('the units of a node', () => {
  it('serve the swarm at the usual Docker socket, and move the engine to another one', () => {
    const { socket, engineSocket, service } = wantedUnits(SETTINGS);
    expect(socket).toContain('\nListenStream=/run/docker.sock\nSocketMode=0660\nSocketUser=root\nSocketGroup=docker\n');
    expect(engineSocket).toContain('\nListenStream=\nListenStream=/run/engine.sock\n');
    expect(service).toContain(
      'ExecStart=/opt/bin/swarmd --executor docker --engine-addr unix:///run/engine.sock --engine-api fd://\n',
    );
    for (const line of [
      'KillMode=process',
      'Delegate=yes',
      'Restart=always',
      'CPUWeight=1000',
      'OOMScoreAdjust=-500',
    ]) {
      expect(service).toContain(`\n${line}\n`);
    }
  });

  it('open the swarm’s socket while the engine is stopped', () => {
    const current = { units: {}, isMoved: false, hasApiSocket: true, dependents: [] };
    const steps = stepsTo(wantedUnits(SETTINGS), current, SETTINGS.program);
    expect(steps.filter(({ kind }) => kind === 'run').map(shellText)).toEqual([
      'systemctl daemon-reload',
      'systemctl stop swarmd.socket swarmd.service',
      'systemctl reset-failed docker.socket docker.service || true',
      'systemctl stop docker.socket docker.service',
      'rm -df /run/docker.sock /run/engine.sock',
      'systemctl enable --now swarmd.socket',
      'systemctl start docker.socket docker.service',
      'systemctl enable swarmd.service',
      'systemctl restart swarmd.service',
    ]);
  });

  it('are one service with the usual weight if its control group holds the tasks', () => {
    const service = expect.not.stringMatching(/docker|swarmd\.socket|CPUWeight/);
    const others = { tasks: expect.any(String), needrestart: expect.any(String) };
    expect(wantedUnits({ ...SETTINGS, executor: 'process' })).toEqual({ service, ...others });
  });

  it.each(['--state-dir /srv/s', '--state-dir=/srv/s', '-d /srv/s'])('stop the tasks of the node with %s', (flag) => {
    const { tasks } = wantedUnits({
      ...SETTINGS,
      executor: 'process',
      flags: `--label a=b ${flag} --debug`.split(' '),
    });
    expect(tasks).toContain(`\nExecStop=/opt/bin/swarmd stop-tasks ${flag}\n`);
  });

  it('exempt swarmd, and nothing else, from needrestart', () => {
    const matches = 'print grep { my $unit = $_; grep { $unit =~ $_ } keys %{$nrconf{override_rc}} } @ARGV';
    const units = ['swarmd.service', 'swarmd-service', 'myswarmd.service'];
    const { stdout } = spawnSync('perl', ['-e', `${wantedUnits(SETTINGS).needrestart}${matches}`, ...units]);
    expect(String(stdout)).toBe('swarmd.service');
  });

  it('quote flags with special characters', () => {
    const { service } = wantedUnits({ ...SETTINGS, flags: ODD_FLAGS });
    expect(service).toContain(String.raw`fd:// --label "a=50%% \"$$HOME\" \\"` + '\n');
  });

  it('pass systemd-analyze verify', needsProgram(ANALYZE), () => {
    const directory = mkdtempSync(join(tmpdir(), 'swarmkit-units-'));
    try {
      const units = wantedUnits({ ...SETTINGS, program: '/bin/true', flags: ODD_FLAGS });
      const files = {
        '/etc/systemd/system/docker.service': '[Service]\nExecStart=/bin/true\n',
        '/etc/systemd/system/docker.socket': '[Socket]\nListenStream=/run/docker.sock\n',
        [UNIT_FILES.service]: units.service,
        [UNIT_FILES.socket]: units.socket,
        [UNIT_FILES.engineSocket]: units.engineSocket,
      };
      for (const [path, text = ''] of Object.entries(files)) {
        mkdirSync(dirname(directory + path), { recursive: true });
        writeFileSync(directory + path, text);
      }
      const env = { SYSTEMD_UNIT_PATH: `${directory}/etc/systemd/system:` };
      const names = ['swarmd.service', 'swarmd.socket', 'docker.socket'];
      const { status, stderr } = spawnSync(ANALYZE, ['verify', '--man=no', ...names], { env, encoding: 'utf8' });
      expect([status, stderr]).toEqual([0, '']);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});
