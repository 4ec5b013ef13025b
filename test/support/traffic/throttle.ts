import { shell } from './shell.js';

/** Lets a network namespace send half a megabyte in a second, so that a test can act in the middle of a copy. */
export async function throttle(netns: string): Promise<AsyncDisposable> {
  await shell('tc -n "$netns" qdisc add dev eth0 root tbf rate 4mbit burst 128kb latency 50ms', { netns });
  return { [Symbol.asyncDispose]: async () => void (await shell('tc -n "$netns" qdisc del dev eth0 root', { netns })) };
}
