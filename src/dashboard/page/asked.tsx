import type { JSX } from 'preact';

import { Empty } from './parts.js';
import { usePolled } from './use-polled.js';

/** The leader answers again for each browser. */
const PERIOD_MS = 10_000;

/** Shows the answer to a repeated query, or why there is none. A new `refreshKey` has it asked at once. */
export function Asked(props: {
  readonly path: string;
  readonly refreshKey?: string;
  readonly periodMs?: number;
  readonly children: (answer: never) => JSX.Element;
}): JSX.Element {
  const { path, refreshKey = '', periodMs = PERIOD_MS, children } = props;
  const answer = usePolled<object | string>(path, { periodMs, refreshKey }, (reason) => reason);
  if (answer === undefined) return <p class="quiet">Loading</p>;
  if (typeof answer !== 'string') return children(answer as never);
  return (
    <Empty title="This cannot be read at the moment">
      <p>{answer}</p>
    </Empty>
  );
}
