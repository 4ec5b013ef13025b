import { humanSize } from '../../../base/index.js';

/** Such as `1.2 GiB of 5 GiB, 98 MiB/s, 40s left`. The total is 0 if it is unknown. */
export function copyProgress(bytes: bigint, totalBytes: bigint, elapsedMs: number): string {
  const amount = totalBytes >= bytes ? `${humanSize(bytes)} of ${humanSize(totalBytes)}` : humanSize(bytes);
  if (elapsedMs <= 0 || bytes === 0n) return amount;
  const bytesPerMs = Number(bytes) / elapsedMs;
  const rate = `${amount}, ${humanSize(BigInt(Math.round(1_000 * bytesPerMs)))}/s`;
  return totalBytes > bytes ? `${rate}, ${roundedTime(Number(totalBytes - bytes) / bytesPerMs)} left` : rate;
}

/** Such as `2.4s`, `40s`, `3m20s` or `2h5m`. */
export function roundedTime(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 10) return `${(ms / 1_000).toFixed(1)}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes === 0) return `${seconds}s`;
  return minutes < 60 ? `${minutes}m${seconds % 60}s` : `${Math.floor(minutes / 60)}h${minutes % 60}m`;
}
