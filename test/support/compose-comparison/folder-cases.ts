import { randomBytes } from 'node:crypto';

import { inside, type Case } from './case.js';

const MANY = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`many/${at}`, at === 0 ? '' : 'a']));

/** More than one message between nodes holds, even compressed. */
const LARGE = randomBytes(6 * 2 ** 20).toString('base64');

/** They show the same on a manager and through a context. */
export const FOLDER_CASES: Readonly<Record<string, Case>> = {
  'a folder that services share': {
    services: {
      reader: { volumes: ['./common:/common:ro', './filled:/filled'] },
      writer: {
        command: ['sh', '-c', 'echo written >/inner/file; exec httpd -f -h /inner'],
        volumes: ['./common/inner:/inner', './common:/common'],
      },
    },
    files: { 'filled/deep/run': '#!/bin/sh\necho ran\n' },
    observations: [
      inside('cat /common/inner/file; touch /common/a', 'written\ntouch: /common/a: Read-only file system'),
      inside('/filled/deep/run >/filled/deep/out; cat /filled/deep/out', 'ran'),
    ],
  },
  'a small folder in the place of one that the image has': {
    services: { covered: { build: { context: 'covered', network: 'none' }, volumes: ['./small:/usr:ro'] } },
    files: { 'small/own': 'own', 'covered/Dockerfile': 'FROM busybox\nCOPY Dockerfile /usr/default\n' },
    observations: [inside('ls /usr; touch /usr/a', 'own\ntouch: /usr/a: Read-only file system')],
  },
  'settings that no config can carry': {
    services: {
      settings: {
        volumes: [
          './app.ini:/app.ini',
          './many:/many:ro',
          './large:/large:ro',
          './absent:/www/absent:ro',
          '${DIR}-node/new:/new',
        ],
      },
    },
    files: { ...MANY, 'app.ini': 'sent\n', large: LARGE },
    observations: [
      inside('grep -q own /app.ini || echo own >>/app.ini; cat /app.ini', 'sent\nown'),
      inside('touch /new/file && ls /new', 'file'),
      { onHost: 'ls "$DIR-node/new"', is: 'file' },
      inside('ls /many | wc -l; wc -c </large; ls -d /www/absent/', '40\n8388608\n/www/absent/'),
    ],
  },
};
