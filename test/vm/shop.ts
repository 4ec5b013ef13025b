import { writeFile } from 'node:fs/promises';

import type { Lab } from '../support/lab/lab.js';
import { makePostgres } from '../support/images/postgres-image.js';
import { SITE_IMAGE } from '../support/proxy/proxy-lab.js';
import type { Server } from './server.js';

/** Its registry refuses at once. */
export const POSTGRES_IMAGE = '127.0.0.1:1/postgres';

/** Answers with the name of its node, and at /cgi-bin/sum with the checksum of the request's body. */
const SITE = `mkdir -p /www/cgi-bin; echo $NODE >/www/index.html
printf '#!/bin/sh\\necho; head -c $CONTENT_LENGTH | md5sum' >/www/cgi-bin/sum; chmod +x /www/cgi-bin/sum
trap exit TERM; httpd -f -h /www & wait`;

/** The database hears its signal only after 25 s, like one that has much to write. */
const SLOW_STOP = `/bin/start & trap 'sleep 25; kill -INT $!; wait' INT; wait`;

function site(node: string): object {
  return {
    image: SITE_IMAGE,
    command: ['sh', '-c', SITE.replaceAll('$', '$$$$')],
    environment: { NODE: node },
    deploy: { placement: { constraints: [`node.hostname==${node}`] } },
  };
}

/** Writes compose.yaml: a client on node1, and on node2 a web server and PostgreSQL, whose image it provides. */
export async function prepareShop(lab: Lab, folder: string, node2: Server): Promise<void> {
  await node2.importImage(POSTGRES_IMAGE, await makePostgres(lab.makeDirectory(), SLOW_STOP));
  const placement = { constraints: ['node.hostname==node2'] };
  const services = {
    client: site('node1'),
    web: { ...site('node2'), ports: ['8080:80'] },
    db: {
      image: POSTGRES_IMAGE,
      environment: { POSTGRES_PASSWORD: 'tea' },
      volumes: ['data:/var/lib/postgresql/data'],
      stop_grace_period: '60s',
      deploy: { placement },
    },
  };
  await writeFile(`${folder}/compose.yaml`, JSON.stringify({ services, volumes: { data: {} } }));
}

/** A script that runs a command in the container of a service, on the server that has it. */
export function inTask(service: string, command: string): string {
  return `docker exec "$(docker ps --quiet --filter label=com.docker.swarm.service.name=${service})" ${command}`;
}
