/** Without it, only the manager is measured. */
export const CHROMIUM = '/usr/bin/chromium';

/** A request to the process that opens the dashboard. */
export type PageRequest =
  /** Opens pages as far as the server can tell: each loads the picture and follows the changes. */
  | { readonly kind: 'follow'; readonly link: string; readonly pages: number }
  /** Opens the page in Chromium, each time as a new visitor. The last one stays open. */
  | { readonly kind: 'open'; readonly links: readonly string[] }
  /** Goes through the views of that page. */
  | { readonly kind: 'browse' };

/** What it takes to open the page. Medians, but for the longest step. */
export interface OpenedFigures {
  /** Time from the request of the page until it shows the swarm. */
  readonly firstMs: number;
  /** The same in processor time of the page's main thread. */
  readonly firstCpuMs: number;
  /** The longest step of the main thread in processor time, so that other programs do not count. */
  readonly stepCpuMs: number;
}

/** What the open page costs in the browser. */
export interface PageFigures {
  readonly stepCpuMs: number;
  /** The view with that step. */
  readonly slowest: string;
  /** Share of a processor that the main thread needs while the page is open and the swarm changes. */
  readonly openShare: number;
  readonly heapMb: number;
  /** Everything that was loaded, compressed, without the data of the swarm. */
  readonly packedKb: number;
}
