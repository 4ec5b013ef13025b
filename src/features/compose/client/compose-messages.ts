/** The message in a log line of Compose, without its time and level. */
export function messageOf(line: string): string {
  return /^time=.* msg="(.*)"$/.exec(line)?.[1]?.replaceAll('\\"', '"') ?? line;
}

/** Turns an error of Compose into a message with a remedy. */
export function failureText(message: string, { isPreview }: { readonly isPreview: boolean }): string {
  if (message.includes('no configuration file provided')) {
    return 'there is no compose.yaml in this folder or above: change to the project, or name its file with --file';
  }
  // For a missing variable or env file, the usual advice is to import the values with `swarmctl stack env import`. A
  // preview is told to set test values instead. Nothing can be stored for a preview before its first deployment, and it
  // must not get the values of production.
  if (isPreview && /env file .* not found/.test(message))
    return `docker compose: ${message}. For a preview, write that file first, with test values, and name it with --env-file`;
  if (isPreview && /required variable .* is missing a value/.test(message))
    return `docker compose: ${message}. For a preview, set a test value in the shell or with --env-file`;
  if (/required variable .* is missing a value|env file .* not found/.test(message))
    return `docker compose: ${message}. If another checkout has the values, run swarmctl stack env import STACK there`;
  // A zero byte means that the env file is UTF-16. Compose's own message is replaced, because it prints a line of the
  // file, which may hold a password.
  const wide = /failed to read (.*?): line \d+: .*\\x00/.exec(message)?.[1];
  return wide === undefined
    ? `docker compose: ${message}`
    : `env_file ${wide}: Compose cannot read UTF-16: save the file as UTF-8`;
}
