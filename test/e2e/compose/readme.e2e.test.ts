import { cp, readFile, writeFile } from 'node:fs/promises';

import { expect, it } from 'vitest';

import { RestoreProject } from '../../support/backups/restore-project.js';
import { words } from '../../support/engines/docker-cli.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { MACHINES } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { visit, waitForPage } from '../../support/proxy/visitors.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { Host } from '../../support/traffic/host.js';

/** The command, its question, and lines whose presence in a pipe depends on the machine's speed. */
const NOT_COMPARED = /^\$ |\[y\/N\]|^ {2}✔ build|^ {2}[>·] /;

function comparable(output: string): readonly string[] {
  const lines = output.split('\n').filter((line) => line !== '' && !NOT_COMPARED.test(line));
  return lines.map((line) => line.replace(/ \([\dms ]+\)$/, '').replaceAll(/ +/g, ' '));
}

requires({ ...MACHINES, newestClients: true, postgres: true })("the README's Compose file", () => {
  const lab = useLab();

  it('deploys at the first try, prints what the README shows, and stores a row', {
    timeout: STEP_TIMEOUT_MS,
  }, async () => {
    const readme = await readFile(`${REPOSITORY}/README.md`, 'utf8');
    const block = (language: string) => readme.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
    const host = await Host.start(lab, 'm1', await (await lab.network()).namespace(), SWARMD);
    await importPostgres('postgres:17', lab.makeDirectory(), [host.docker]);
    await host.docker.ok(words('tag busybox busybox:musl'));
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    const project = await RestoreProject.withFile(lab, {});
    await cp(`${REPOSITORY}/examples/shop/app`, project.directory, { recursive: true });
    await cp(`${REPOSITORY}/examples/shop/.env`, `${project.directory}/.env`);
    await writeFile(`${project.directory}/compose.yaml`, block('yaml'));

    const printed = await project.swarmctl(host.swarmd, 'stack deploy shop --yes');
    // The test's images are in no registry, and it reads standard output after standard error.
    const own = comparable(printed.replace(/^warning: no registry .*\n( {2}\w.*\n)*/m, ''));
    const shown = comparable(block('console'));
    expect(own.toSorted()).toEqual(shown.toSorted());
    expect(own.filter((line) => line.includes('✔'))).toEqual(shown.filter((line) => line.includes('✔')));
    const url = `http://${host.namespace.address}:8080/`;
    await waitForPage([url], 'shop 1\n\n');
    expect(await visit(url, 'tea')).toBe('shop 1\ntea\n');
  });
});
