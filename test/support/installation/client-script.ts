// Runs beside an installed package, against a swarm with the config `motto`. It fails at the first wrong answer.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';

import { connect, type ClientError } from 'swarmkit-ts/client';

const source = { stack: 'sign', stackFiles: ['sign.json'] };

function write(script: string): void {
  const deploy = { update_config: { monitor: '1s' }, restart_policy: { delay: '0s', max_attempts: 1 } };
  const web = { image: 'busybox', command: ['sh', '-c', script], configs: ['motto'], deploy };
  writeFileSync('sign.json', JSON.stringify({ services: { web }, configs: { motto: { external: true } } }));
}

await assert.rejects(connect({ context: 'nowhere' }), { code: 'unreachable', message: /context nowhere: / });
using swarm = await connect({ context: 'default' });
await assert.rejects(swarm.deploy(source, { dryRun: true } as object), {
  code: 'refused',
  message: /no option dryRun/,
});
await assert.rejects(swarm.plan(source), { code: 'refused', message: /sign\.json: no such file/ });
await assert.rejects(swarm.plan({ stack: 'sign', composeFiles: ['sign.json'] }), {
  message: /sign\.json: no such file/,
});

write('test -s /motto || exit 1; trap exit TERM; sleep 999 & wait');
assert.deepEqual((await swarm.plan(source)).steps, [
  { kind: 'network', name: 'sign_default', action: 'create' },
  { kind: 'service', name: 'sign_web', action: 'create' },
]);
await assert.rejects(swarm.deploy(source, { confirm: () => false }), { code: 'declined' });
await assert.rejects(swarm.follow('sign'), { code: 'not-found' });
assert.equal((await swarm.deploy(source, { detach: true })).state, 'running');
assert.partialDeepStrictEqual(await swarm.follow('sign'), { state: 'succeeded', revision: 1 });

write('echo out of paint; exit 3');
await assert.rejects(swarm.deploy(source), ({ code, message, deployment }: ClientError) => {
  assert.match(message, /sign_web \| out of paint/);
  assert.deepEqual([code, deployment?.state, deployment?.previousRevision], ['failed', 'failed', 1]);
  return true;
});
const findings = await swarm.findings();
assert.ok(
  findings.some(
    ({ subject, remedy }) => subject.startsWith('sign') && remedy.some(({ command }) => command?.[0] === 'swarmctl'),
  ),
  JSON.stringify(findings),
);

await assert.rejects(swarm.rollBack('sign', { revision: 9 }), { code: 'not-found', message: /no revision 9/ });
const states: string[] = [];
await swarm.rollBack('sign', { revision: 1, onProgress: ({ state }) => states.push(state) });
assert.deepEqual([states[0], states.at(-1)], ['running', 'succeeded']);
