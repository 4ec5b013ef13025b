/** The time in which nothing may write to the source, in milliseconds since 1970. */
export interface Pause {
  readonly sinceMs: number;
  readonly untilMs: number;
}
