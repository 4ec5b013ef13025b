import type { DataVolume } from '../../../api/index.js';
import { backupStateOf } from '../../../features/data/client/volumes.js';
import { ago } from './human.js';

export function backupText(volume: DataVolume, nowMs: number): string {
  const state = backupStateOf(volume);
  const good = ago(volume.backedUpAt, nowMs);
  if (state === 'good') return good;
  return state === 'failed' && good !== '' ? `failed; last good ${good}` : state;
}
