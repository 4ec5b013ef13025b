import { spawnSync } from 'node:child_process';

import { beforeAll, describe, expect, it } from 'vitest';

import { TestWorld } from './world.test-helper.js';

/** Replaces swarmctl with fixed output. */
const SWARMCTL = `swarmctl() { printf 'ID Name\\n1 web\\n2 worker\\n'; }`;

let script: string;
beforeAll(async () => {
  const { code, out } = await new TestWorld().run('completion bash');
  expect(code).toBe(0);
  script = out;
});

/** Bash's suggestions for the last word of a line. */
function offered(line: string): readonly string[] {
  const words = line.split(' ').map((word) => `'${word}'`);
  const asked = `COMP_WORDS=(${words.join(' ')}); COMP_CWORD=${words.length - 1}; _swarmctl; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const { stdout, stderr } = spawnSync('bash', ['--norc', '-c', `${script}\n${SWARMCTL}\n${asked}`], {
    encoding: 'utf8',
  });
  expect(stderr).toBe('');
  return stdout.trim().split('\n');
}

describe('completion', () => {
  it.each([
    ['swarmctl ser', ['service']],
    ['swarmctl svc ro', ['rollback']],
    ['swarmctl --json node d', ['demote', 'drain']],
    ['swarmctl service create --na', ['--name']],
    ['swarmctl node ls --format ', ['table', 'json']],
    ['swarmctl service inspect w', ['web', 'worker']],
    ['swarmctl service create --env-file /etc/passw', ['/etc/passwd']],
  ])('of "%s"', (line, words) => {
    expect(offered(line)).toEqual(expect.arrayContaining(words));
    expect(offered(line).length).toBeLessThan(5);
  });

  it('is available for zsh and fish, and refused for other shells', async () => {
    const world = new TestWorld();
    expect((await world.run('completion zsh')).out).toMatch(/^#compdef swarmctl\n.*bashcompinit/);
    expect((await world.run('completion fish')).out).toMatch(
      /^complete -c swarmctl -n 'not .*' -f -a 'service svc' -d 'Services'$/m,
    );
    expect(await world.run('completion tcsh')).toMatchObject({
      code: 2,
      err: 'swarmctl: shell tcsh: must be one of bash, zsh, fish\n',
    });
    expect(world.dialled.length).toBeLessThanOrEqual(3);
  });
});
