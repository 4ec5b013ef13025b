import type { Journal } from '../mistakes/journal.js';

export const CHECKS = [
  'refusal: nothing has changed',
  'refusal: a flaw is refused',
  'refusal: a file without a flaw is taken',
  'success: exactly this version ran',
  'success: its migration has completed',
  'success: the revision ran again',
  'success: the command tells what the record does',
  'failure: it has a cause',
  'failure: it keeps its old version',
  'turn: the other was taken over',
  'turn: the other was stalled',
  'turn: an overtaken command says so',
  'interrupt: it says that the swarm continues',
  'once: a repeated call deploys once',
  'order: new code follows its migration',
  'data: a volume has one writer',
  'way back: it leads to what ran',
  'way back: it works',
  'way back: the swarm has taken it as it says',
  'parts: the next leader writes the rest',
  'calm: a sound file is deployed',
  'calm: nothing is left over',
] as const;

export type Check = (typeof CHECKS)[number];
export type Log = Journal<Check>;
