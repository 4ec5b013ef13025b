import { readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { ConfigSpecSchema, create } from '../../../api/index.js';
import { payloadLabelWarning } from './payload-findings.js';

const REFERENCE = readFileSync(new URL('../../../../docs/reference/settings.md', import.meta.url), 'utf8');

it('warns of a mistyped label, and of none that the reference lists for configs', () => {
  const listed = REFERENCE.match(/(?<=^\| `)com\.swarmkit\.[\w.-]+(?=` \|[^|]*\bconfig\b)/gm) ?? [];
  const warns = (label: string): boolean =>
    payloadLabelWarning(create(ConfigSpecSchema, { annotations: { name: 'a', labels: { [label]: '3' } } })) !==
    undefined;
  expect(listed).toContain('com.swarmkit.tracked');
  expect([...listed, 'com.swarmkit.verisons'].filter(warns)).toEqual(['com.swarmkit.verisons']);
});
