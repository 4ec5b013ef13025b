import { Session } from 'node:inspector/promises';

/** Records a CPU profile of this process until `wait` resolves, as a `.cpuprofile` for browsers and editors. */
export async function cpuProfile(wait: Promise<void>): Promise<string> {
  const session = new Session();
  session.connect();
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.start');
    await wait;
    const { profile } = await session.post('Profiler.stop');
    return JSON.stringify(profile);
  } finally {
    session.disconnect();
  }
}
