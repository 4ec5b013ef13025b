import type { JSX } from 'preact';

import type { VolumeRow } from '../model/inventory.js';
import { ago } from '../model/text.js';
import { Asked } from './asked.js';
import type { ObjectProps } from './parts.js';

/** A button for each stack whose data are lost with their node, and have a standby copy. */
export function Failovers({ nowMs, canAct, act }: Pick<ObjectProps, 'nowMs' | 'canAct' | 'act'>): JSX.Element {
  const buttons = (volumes: readonly VolumeRow[]): JSX.Element => {
    const ready = volumes.flatMap(({ data }) => (data?.standby?.isNeeded === true ? data.standby : []));
    return (
      <div class="buttons">
        {[...new Map(ready.map((standby) => [standby.stack, standby])).values()].map(({ stack, hostname, atMs }) => (
          <button key={stack} type="button" disabled={!canAct} onClick={() => act({ kind: 'fail-over', stack })}>
            Continue {stack} on {hostname}, as of {ago(atMs, nowMs)}
          </button>
        ))}
      </div>
    );
  };
  return <Asked path="/volumes">{buttons}</Asked>;
}
