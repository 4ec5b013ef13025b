import { expect, it } from 'vitest';

import { create, HandbackPlanSchema } from '../../../api/index.js';
import { startLine } from './compose-start.js';

it.each([
  [[], ''],
  [['compose.yaml'], ''],
  [['docker-compose.yml', 'docker-compose.override.yml'], ''],
  [['compose.yaml', 'compose.prod.yaml'], '-f compose.yaml -f compose.prod.yaml '],
  [['deploy/my app.yaml'], "--project-directory . -f 'deploy/my app.yaml' "],
])('starts a project that had the files %j with the same ones', (files, flags) => {
  const composeFiles = files.map((file) => `/srv/shop/${file}`);
  const plan = create(HandbackPlanSchema, { project: 'shop', directory: '/srv/shop', isAdopted: true, composeFiles });
  expect(startLine(plan).split(': ')[1]).toBe(`cd /srv/shop && docker compose ${flags}up -d --build`);
});
