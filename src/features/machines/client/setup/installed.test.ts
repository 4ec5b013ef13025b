import { describe, expect, it, vi } from 'vitest';

import { SETTINGS } from './fake-host.test-helper.js';
import { lastOptions, warnOfEarlierUnit } from './installed.js';
import { wantedUnits } from './plan.js';

import * as fc from 'fast-check';

const { service: UNIT = '' } = wantedUnits(SETTINGS);

describe('the unit of the last setup', () => {
  it('gives its flags back', () => {
    const flags = fc.array(fc.string({ unit: fc.constantFrom('a', 'n', ' ', '%', '$', '"', "'", '\\', '\n') }));
    fc.assert(
      fc.property(fc.record({ executor: fc.constantFrom('docker', 'process'), flags }), (options) => {
        expect(lastOptions({ read: () => wantedUnits({ ...SETTINGS, ...options }).service })).toEqual(options);
      }),
    );
  });

  it('is not upgraded if it is missing, or if its command line would change', () => {
    expect(() => lastOptions({ read: () => undefined })).toThrow('not set up yet');
    expect(() => lastOptions({ read: () => UNIT.replace('fd://', 'fd:// $MORE') })).toThrow('was edited');
  });

  it('makes its swarmd warn if it lacks settings', () => {
    const warnings = (unit: string, group: string): unknown => {
      const warn = vi.fn<() => void>();
      warnOfEarlierUnit({ read: (path) => (path.startsWith('/proc') ? `0::/system.slice/${group}` : unit) }, { warn });
      return warn.mock.calls;
    };
    const earlier = UNIT.replaceAll(/^(OOM|CPU).*\n/gm, '');
    expect(warnings(earlier, 'swarmd.service')).toEqual([
      [{ missing: 'OOMScoreAdjust, CPUWeight' }, expect.stringContaining('swarmd setup --upgrade')],
    ]);
    expect([warnings(UNIT, 'swarmd.service'), warnings(earlier, 'ssh.service')]).toEqual([[], []]);
  });
});
