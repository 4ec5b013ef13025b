import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

import { parseFilter } from '../model/filter.js';
import { boxOf, layoutMap, moved, placeAt, type MapLayout, type Place, type Tile } from '../model/map-layout.js';
import type { Swarm } from '../model/swarm.js';
import { stateName, TASK_KINDS, type TaskKind } from '../model/task-kind.js';
import { count, duration, number } from '../model/text.js';
import { shares, type Usage } from '../model/usage.js';
import { nodeHref, reasonOf, taskHref, taskLabel } from '../model/verdict.js';
import { Nodes, stateText } from './nodes.js';
import { coloursOf, paint } from './paint.js';
import { Nothing, tally, type ViewProps } from './parts.js';
import { useUsage } from './use-usage.js';

/** Below this width, a list is more useful than a map without names. */
const WIDTH_MIN = 480;

/** Before the first measurement of the width. Placing thousands of tasks twice would take too long. */
const UNMEASURED: MapLayout = { size: 'many', across: 1, tiles: [], height: 0, counts: new Map() };

/** All nodes with their tasks, drawn on a canvas. The focused place is also an element, for screen readers. */
export function MapView(props: ViewProps & { readonly filter: string }): JSX.Element {
  const { swarm, nowMs, filter } = props;
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const [place, setPlace] = useState<Place>({ tile: 0, cell: -1 });
  const [pointed, setPointed] = useState<Place>();
  // The view also renders when the pointer moves.
  const layout = useMemo(
    () => (width === 0 ? UNMEASURED : layoutMap(swarm, parseFilter(filter), width, nowMs)),
    [swarm, filter, width, nowMs],
  );
  // Larger maps have no space for it, and measuring costs every node a little.
  const usage = useUsage(layout.size === 'named' ? '' : undefined);
  const canvas = useCanvas(box, layout, swarm, usage);
  const at = (event: MouseEvent): Place | undefined => {
    const frame = box.current?.getBoundingClientRect();
    return frame === undefined ? undefined : placeAt(layout, event.clientX - frame.left, event.clientY - frame.top);
  };
  const onClick = (event: MouseEvent): void => {
    const href = hrefOf(layout, at(event));
    if (href !== undefined) location.hash = href;
  };
  const isNarrow = width > 0 && width < WIDTH_MIN && layout.size !== 'named';
  return (
    <>
      {width > 0 && <Legend layout={layout} />}
      {width > 0 && layout.tiles.length === 0 && <Nothing what="nodes" filter={filter} />}
      <div class="map-box" ref={box} style={isNarrow ? {} : { height: `${layout.height}px` }}>
        {isNarrow ? (
          <Nodes {...props} />
        ) : (
          <>
            <canvas
              ref={canvas}
              aria-hidden="true"
              onClick={onClick}
              onMouseMove={(event) => setPointed(at(event))}
              onMouseLeave={() => setPointed(undefined)}
            />
            <Cursor {...{ swarm, nowMs, usage, layout, place, setPlace }} />
            {pointed !== undefined && <Tip {...{ swarm, nowMs, usage, layout, place: pointed, width }} />}
          </>
        )}
      </div>
    </>
  );
}

function Legend({ layout: { counts, tiles } }: { readonly layout: MapLayout }): JSX.Element {
  const nodes = tiles.filter(({ node }) => node !== undefined).length;
  return (
    <p class="legend">
      <span>{count(nodes, 'node')}</span>
      {TASK_KINDS.flatMap((kind) => {
        const many = counts.get(kind);
        return many === undefined
          ? []
          : [
              <span key={kind}>
                <Cell kind={kind} /> {number(many)} {kind}
              </span>,
            ];
      })}
      <span class="quiet">Ended tasks are not shown, except failures of the last 10 min.</span>
    </p>
  );
}

/** A cell as the canvas draws it. */
function Cell({ kind }: { readonly kind: TaskKind }): JSX.Element {
  const isFull = kind === 'running' || kind === 'failed';
  return (
    <svg class="cell" viewBox="0 0 10 10" style={{ color: `var(--${kind})` }} aria-hidden="true">
      <rect x="0.75" y="0.75" width="8.5" height="8.5" class={isFull ? 'full' : ''} />
      {kind === 'starting' && <rect x="0.75" y="5" width="8.5" height="4.25" class="full" />}
      {kind === 'stopping' && <path d="M1 5h8" />}
      {kind === 'failed' && <path d="M2 2l6 6M8 2l-6 6" class="cross" />}
    </svg>
  );
}

interface PlaceProps {
  readonly usage: Usage;
  readonly swarm: Swarm;
  readonly nowMs: number;
  readonly layout: MapLayout;
  readonly place: Place;
}

/** The focused place. Arrow keys move between nodes; Enter leads to a node's tasks, and then to a task's page. */
function Cursor({
  swarm,
  nowMs,
  usage,
  layout,
  place,
  setPlace,
}: PlaceProps & { readonly setPlace: (place: Place) => void }): JSX.Element {
  const element = useRef<HTMLAnchorElement>(null);
  const isMoving = useRef(false);
  useEffect(() => {
    if (isMoving.current) element.current?.focus();
    isMoving.current = false;
  }, [place]);
  const frame = boxOf(layout, place) ?? layout.tiles[0];
  const tile = layout.tiles[place.tile] ?? layout.tiles[0];
  if (frame === undefined || tile === undefined) return <></>;
  const onKey = (event: KeyboardEvent): void => {
    const next = nextPlace(layout, tile, place, event.key);
    if (next === undefined) return;
    event.preventDefault();
    isMoving.current = next !== place;
    setPlace(next);
  };
  const { x, y, width, height } = frame;
  return (
    <a
      key={`${place.tile}.${place.cell}`}
      ref={element}
      class="map"
      href={hrefOf(layout, place) ?? '#/map'}
      aria-label={describe(swarm, nowMs, usage, tile, place.cell)}
      onKeyDown={onKey}
      style={{ left: `${x - 2}px`, top: `${y - 2}px`, width: `${width + 4}px`, height: `${height + 4}px` }}
    />
  );
}

/** Undefined for keys that have no function here. */
function nextPlace(layout: MapLayout, tile: Tile, place: Place, key: string): Place | undefined {
  if (key.startsWith('Arrow')) return moved(layout, place, key);
  if (key === 'Enter' && place.cell < 0 && tile.tasks.length > 0) return { ...place, cell: 0 };
  if (key === 'Escape' && place.cell >= 0) return { ...place, cell: -1 };
  return undefined;
}

function hrefOf({ tiles }: MapLayout, place: Place | undefined): string | undefined {
  const tile = place === undefined ? undefined : tiles[place.tile];
  const task = tile?.tasks[place?.cell ?? -1];
  if (task !== undefined) return taskHref(task);
  return tile?.node === undefined ? undefined : nodeHref(tile.node);
}

function describe(swarm: Swarm, nowMs: number, usage: Usage, { node, tasks }: Tile, cell: number): string {
  const task = tasks[cell];
  if (task === undefined) {
    if (node === undefined) return `No node yet: ${tally(tasks)}`;
    const used = shares(usage.nodes[node.id], node);
    return `${node.name}, ${stateText(node)}: ${tally(tasks)}${used === '' ? '' : `; ${used}`}`;
  }
  const reason = reasonOf(task);
  return `${taskLabel(swarm, task)}, ${stateName(task.state)} for ${duration(nowMs - task.atMs)}${reason === '' ? '' : `: ${reason}`}`;
}

/** The tooltip for the place under the pointer. */
function Tip({ swarm, nowMs, usage, layout, place, width }: PlaceProps & { readonly width: number }): JSX.Element {
  const frame = boxOf(layout, place);
  const tile = layout.tiles[place.tile];
  if (frame === undefined || tile === undefined) return <></>;
  const top = place.cell < 0 ? frame.y + 24 : frame.y + frame.height + 6;
  const side = frame.x > width / 2 ? { right: `${width - frame.x - frame.width}px` } : { left: `${frame.x}px` };
  return (
    <div class="tip" aria-hidden="true" style={{ top: `${top}px`, ...side }}>
      {describe(swarm, nowMs, usage, tile, place.cell)}
    </div>
  );
}

function useWidth(box: { readonly current: HTMLElement | null }): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    if (box.current === null) return undefined;
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry?.contentRect.width ?? 0)));
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  return width;
}

/** Setting the size of a canvas clears it, even if the size stays the same. */
function resize(canvas: HTMLCanvasElement, width: number, height: number): void {
  const across = Math.round(width * devicePixelRatio);
  const down = Math.round(height * devicePixelRatio);
  if (canvas.width === across && canvas.height === down) return;
  Object.assign(canvas, { width: across, height: down });
  canvas.style.height = `${height}px`;
}

/** A canvas as high as the window, which draws only the visible part of the map. */
function useCanvas(
  box: { readonly current: HTMLElement | null },
  layout: MapLayout,
  swarm: Swarm,
  usage: Usage,
): { current: HTMLCanvasElement | null } {
  const canvas = useRef<HTMLCanvasElement>(null);
  const colours = useRef<ReturnType<typeof coloursOf> | undefined>(undefined);
  const draw = useRef<() => void>(() => undefined);
  draw.current = () => {
    const frame = box.current?.getBoundingClientRect();
    const target = canvas.current;
    const context = target?.getContext('2d');
    if (frame === undefined || target === null || context === null || context === undefined) return;
    const width = frame.width;
    const height = Math.min(layout.height, innerHeight);
    resize(target, width, height);
    context.setTransform(devicePixelRatio, 0, 0, devicePixelRatio, 0, 0);
    const labels = {
      ofTile: ({ node }: Tile) => node?.name ?? 'No node yet',
      ofUse: ({ node }: Tile) => (node === undefined ? '' : shares(usage.nodes[node.id], node)),
      ofTask: ({ tasks }: Tile, at: number) => (tasks[at] === undefined ? '' : taskLabel(swarm, tasks[at])),
    };
    const top = target.getBoundingClientRect().top - frame.top;
    colours.current ??= coloursOf(target);
    paint(context, layout, { top, height, width }, labels, colours.current);
  };
  const pending = useRef<number | undefined>(undefined);
  const later = (): void => {
    pending.current ??= requestAnimationFrame(() => {
      pending.current = undefined;
      draw.current();
    });
  };
  // Placing the tasks and drawing them are two steps, so that neither holds up the page.
  useLayoutEffect(later);
  useEffect(() => {
    const theme = matchMedia('(prefers-color-scheme: dark)');
    addEventListener('scroll', later, { passive: true });
    addEventListener('resize', later);
    const onTheme = (): void => {
      colours.current = undefined;
      later();
    };
    theme.addEventListener('change', onTheme);
    return () => {
      removeEventListener('scroll', later);
      removeEventListener('resize', later);
      theme.removeEventListener('change', onTheme);
    };
  }, []);
  return canvas;
}
