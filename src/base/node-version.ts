const NODE_MAJOR_MIN = 24;

/** The programs bring their own Node.js, but the exports of the package run on the user's. */
export function nodeVersionProblem(subject: string): string | undefined {
  if (Number.parseInt(process.versions.node, 10) >= NODE_MAJOR_MIN) return undefined;
  return `${subject} needs Node.js ${NODE_MAJOR_MIN} or later, not ${process.version}`;
}
