import { beforeAll, expect } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  MACHINES,
  startMachine,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { BRISK, nodeIs, nodes } from '../../support/lab/swarm.js';
import { STOCK_ELECTION } from '../../support/lab/test-swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { containerPids } from '../../support/traffic/host.js';
import { pagesDuring, visit, waitForPage } from '../../support/proxy/visitors.js';

/** It has no volume, so its rows last only as long as its container. */
const STORE = 'printf %s "$QUERY_STRING" >>/tmp/rows; cat /tmp/rows';
const WEB = 'echo "$(cat /run/secrets/version): $(wget -qO- "http://store/?$QUERY_STRING")"';

const SERVE = `mkdir /www/cgi-bin; echo "$0" >/www/cgi-bin/index.cgi; chmod +x /www/cgi-bin/index.cgi
  trap exit TERM; httpd -f -h /www & wait`;

requires({ ...MACHINES, earlierRelease: true })('an application in a swarm of stock Docker', () => {
  const lab = useLab();
  const step = useSteps();
  let stock: Machine;
  let ours: OurMachine;

  const urlOf = ({ address }: Machine): string => `http://${address}:8080/`;
  const urls = (): readonly string[] => [stock, ours].map(urlOf);

  /** Stock's virtual addresses and routing mesh need IPVS, which not every kernel has. */
  async function create(flags: string, script: string): Promise<void> {
    const command = words(`service create --detach --no-resolve-image --network back --endpoint-mode dnsrr ${flags}`);
    const page = `#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n${script}`;
    await stock.docker.ok([...command, ...BRISK, 'busybox', 'sh', '-c', SERVE, page]);
  }

  async function replaceSecret({ docker }: Machine, old: string, next: string): Promise<void> {
    await docker.ok(words(`secret create ${next} -`), { stdin: next });
    const flags = `--secret-rm ${old} --secret-add source=${next},target=version`;
    await docker.ok(words(`service update --detach --no-resolve-image ${flags} web`));
  }

  function waitForManagers({ docker }: Machine, expected: Readonly<Record<string, string>>): Promise<void> {
    return eventually(async () => {
      const ready = (await nodes(docker)).filter(({ Status }) => Status === 'Ready');
      expect(Object.fromEntries(ready.map((node) => [node.Hostname, node.ManagerStatus]))).toEqual(expected);
    }, STOCK_ELECTION);
  }

  async function handOver(from: Machine, to: Machine): Promise<void> {
    await waitForManagers(to, { [from.hostname]: 'Leader', [to.hostname]: 'Reachable' });
    await to.docker.ok(['node', 'demote', from.hostname], HEAVY);
    await waitForManagers(to, { [from.hostname]: '', [to.hostname]: 'Leader' });
  }

  beforeAll(async () => {
    const [network, earlier] = await Promise.all([lab.network(), installEarlier(lab)]);
    [stock, ours] = await Promise.all([
      startMachine(lab, network, 'stock'),
      startMachine(lab, network, 'ours').then((machine) => addSwarmd(lab, machine, [], earlier)),
    ]);
    // The guide to upgrades recommends this heartbeat for busy machines.
    await stock.docker.ok(words(`swarm init --advertise-addr ${stock.address} --dispatcher-heartbeat 30s`));
    await stock.docker.ok(words('network create --driver overlay back'));
    await stock.docker.ok(words('secret create first -'), { stdin: 'first' });
    await create('--name store', STORE);
    const port = '--publish mode=host,published=8080,target=80';
    await create(`--name web --mode global ${port} --secret source=first,target=version`, WEB);
    await eventually(async () => expect(await visit(`${urlOf(stock)}?a`)).toBe('first: a\n'), HEAVY);
  }, STEP_TIMEOUT_MS);

  step('spreads to a manager of the last release, and keeps answering while that takes over', async () => {
    const token = await stock.docker.ok(words('swarm join-token --quiet manager'));
    await ours.docker.ok(words(`swarm join --token ${token} ${stock.address}:2377`), HEAVY);
    await waitForPage(urls(), 'first: a\n');
    expect(await pagesDuring(urls(), () => handOver(stock, ours))).toEqual(['first: a\n']);
  });

  step('loses no request and no container in the upgrade to this version', async () => {
    const containers = () => Promise.all([stock, ours].map(({ dockerd }) => containerPids(dockerd)));
    const before = await containers();
    const pages = await pagesDuring(urls(), async () => {
      await ours.swarmd.stop();
      await ours.installAnotherBuild();
      await ours.swarmd.startActive();
      await waitForManagers(ours, { stock: '', ours: 'Leader' });
    });
    expect(pages).toEqual(['first: a\n']);
    expect(await containers()).toEqual(before);
  });

  step('is updated on both kinds of node by the upgraded manager', async () => {
    await visit(`${urlOf(ours)}?b`);
    await replaceSecret(ours, 'first', 'second');
    await waitForPage(urls(), 'second: ab\n');
  });

  step('keeps answering while stock Docker takes over again', async () => {
    const pages = await pagesDuring(urls(), async () => {
      await ours.docker.ok(words('node promote stock'));
      await handOver(ours, stock);
    });
    expect(pages).toEqual(['second: ab\n']);
  });

  step('runs with all its rows on both machines when swarmd is gone', async () => {
    await eventually(async () => void (await ours.docker.ok(words('swarm leave'), HEAVY)), HEAVY);
    await ours.swarmd.stop();
    await stock.docker.ok(words('node rm --force ours'));
    await replaceSecret(stock, 'second', 'third');
    const token = await stock.docker.ok(words('swarm join-token --quiet worker'));
    await ours.engine.ok(words(`swarm join --token ${token} ${stock.address}:2377`), HEAVY);
    await nodeIs(stock.docker, 'ours', 'Ready');
    await waitForPage(urls(), 'third: ab\n');
  });
});
