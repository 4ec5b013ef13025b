// Tasks outlive their node by design. This ends those of stopped nodes, by the records of the process executor.
import { spawnSync } from 'node:child_process';
// Node.js 20 has no globSync, and must get as far as the check of its version.
import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';

/** Kills the tasks of the nodes below a directory, and removes their secrets and configs. */
export function killLeftoverTasks(directory) {
  for (const task of fs.globSync('*/process/tasks/*', { cwd: directory })) {
    const supervisor = readRecord(`${directory}/${task}/supervisor.json`);
    if (supervisor !== undefined) killGroup(supervisor);
    const { environment = {} } = readRecord(`${directory}/${task}/plan.json`) ?? {};
    for (const files of [environment.SWARM_SECRETS_DIR, environment.SWARM_CONFIGS_DIR]) {
      const isOwn = files !== undefined && basename(dirname(files)) === basename(task);
      if (isOwn) fs.rmSync(dirname(files), { recursive: true, force: true });
    }
  }
}

function readRecord(path) {
  return fs.existsSync(path) ? JSON.parse(fs.readFileSync(path, 'utf8')) : undefined;
}

function killGroup({ pid, startTime }) {
  try {
    // Another process may have this id by now.
    if (startTimeOf(pid) === startTime) process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error;
  }
}

/** As `identify` of the process executor records it, which the npm package does not export. Source: proc(5). */
function startTimeOf(pid) {
  if (!fs.existsSync('/proc/self/stat')) {
    const options = { env: { PATH: '/bin:/usr/bin', LC_ALL: 'C', TZ: 'UTC' }, encoding: 'latin1' };
    return spawnSync('ps', ['-p', `${pid}`, '-o', 'lstart='], options)
      .stdout.trim()
      .replaceAll(/\s+/g, ' ');
  }
  const stat = fs.readFileSync(`/proc/${pid}/stat`, 'latin1');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
}
