import { fits, isEmpty, nodeTexts, taskTexts, type Filter } from './filter.js';
import type { NodeRow, TaskRow } from './rows.js';
import type { Swarm } from './swarm.js';
import { hasEnded, kindOf, type TaskKind } from './task-kind.js';
import { inOrder } from './text.js';

/** How long failed tasks stay on the map after they have ended. */
const FAILED_SHOWN_MS = 10 * 60_000;

/** Up to this many nodes and tasks, the map shows the name of each task. */
const NAMED_NODES_MAX = 12;
const NAMED_TASKS_MAX = 150;

/** Wider tiles would only be emptier. */
const TILE_MAX = 420;

export const GAP = 8;
export const PAD = 8;
export const HEAD = 24;
/** The line with what a node uses, on maps with names. */
export const USE = 18;

/** In pixels: the width of the narrowest tile, and the size of a cell including the space after it. */
const SIZES = {
  named: { tile: 210, cellWidth: Number.POSITIVE_INFINITY, cellHeight: 22 },
  few: { tile: 116, cellWidth: 14, cellHeight: 14 },
  many: { tile: 84, cellWidth: 12, cellHeight: 12 },
} as const;

export type MapSize = keyof typeof SIZES;

/** A node with its tasks. The tile without `node` has the tasks that are not assigned yet. */
export interface Tile {
  readonly node: NodeRow | undefined;
  readonly tasks: readonly TaskRow[];
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** Number of cells per row. */
  readonly columns: number;
}

export interface MapLayout {
  readonly size: MapSize;
  /** Number of nodes per row. */
  readonly across: number;
  readonly tiles: readonly Tile[];
  readonly height: number;
  /** Number of visible tasks by kind. */
  readonly counts: ReadonlyMap<TaskKind, number>;
}

/** Places every node with its tasks, those with problems first. */
export function layoutMap(swarm: Swarm, filter: Filter, width: number, nowMs: number): MapLayout {
  const { groups, waiting } = groupsOf(swarm, filter, nowMs);
  const tasks = groups.reduce((sum, group) => sum + group.tasks.length, waiting.length);
  const size = sizeFor(groups.length, tasks);
  const { tile, cellWidth, cellHeight } = SIZES[size];
  const columnsMax = Math.floor((width + GAP) / (tile + GAP));
  // A few nodes share the whole width, so that names have space.
  const across = Math.max(1, size === 'named' ? Math.min(columnsMax, groups.length) : columnsMax);
  const tileWidth = Math.min(Math.floor((width - GAP * (across - 1)) / across), TILE_MAX);
  const columns = Math.max(1, Math.floor((tileWidth - 2 * PAD + 2) / cellWidth));
  const heightFor = (many: number, beside: number): number =>
    headOf(size) + Math.max(1, Math.ceil(many / beside)) * cellHeight + PAD;
  const tiles: Tile[] = [];
  let y = 0;
  if (waiting.length > 0) {
    // There may be many of them, so they have a row of their own.
    const beside = Math.max(1, Math.floor((width - 2 * PAD + 2) / Math.min(cellWidth, tile)));
    tiles.push({
      node: undefined,
      tasks: waiting,
      x: 0,
      y,
      width,
      height: heightFor(waiting.length, beside),
      columns: beside,
    });
    y += heightFor(waiting.length, beside) + GAP;
  }
  for (let from = 0; from < groups.length; from += across) {
    const row = groups.slice(from, from + across);
    const height = heightFor(Math.max(...row.map((group) => group.tasks.length)), columns);
    row.forEach((group, at) =>
      tiles.push({ ...group, x: at * (tileWidth + GAP), y, width: tileWidth, height, columns }),
    );
    y += height + GAP;
  }
  return {
    size,
    across,
    tiles,
    height: Math.max(0, y - GAP),
    counts: countsOf([waiting, ...groups.map((group) => group.tasks)]),
  };
}

function headOf(size: MapSize): number {
  return size === 'named' ? HEAD + USE : HEAD;
}

function sizeFor(nodes: number, tasks: number): MapSize {
  if (nodes <= NAMED_NODES_MAX && tasks <= NAMED_TASKS_MAX) return 'named';
  return nodes <= 100 ? 'few' : 'many';
}

interface Group {
  readonly node: NodeRow;
  readonly tasks: readonly TaskRow[];
}

/** Nodes with their tasks, and the tasks that are not assigned yet. */
function groupsOf(
  swarm: Swarm,
  filter: Filter,
  nowMs: number,
): { readonly groups: readonly Group[]; readonly waiting: readonly TaskRow[] } {
  const placed = tasksByNode(swarm, filter, nowMs);
  const all = [...swarm.nodes.values()]
    .map((node) => ({ node, tasks: placed.get(node.id) ?? NONE }))
    .filter(({ node, tasks }) => tasks.length > 0 || fits(filter, nodeTexts(node)));
  const groups = inOrder(all, ({ node }) => node.name, trouble);
  return { groups, waiting: placed.get('') ?? NONE };
}

const NONE: readonly TaskRow[] = [];

/** The tasks to show on each node, by service and slot. Those without a node have the key ''. */
function tasksByNode(swarm: Swarm, filter: Filter, nowMs: number): ReadonlyMap<string, readonly TaskRow[]> {
  const placed = new Map<string, TaskRow[]>();
  const isFiltered = !isEmpty(filter);
  const place = (task: TaskRow): void => {
    if (!isShown(task, nowMs) || (isFiltered && !fits(filter, taskTexts(swarm, task)))) return;
    const known = placed.get(task.node);
    if (known === undefined) placed.set(task.node, [task]);
    else known.push(task);
  };
  // Tasks of a removed service run until they have stopped.
  for (const task of swarm.tasks.values()) if (!swarm.services.has(task.service)) place(task);
  for (const { id } of inOrder(swarm.services.values(), ({ name }) => name)) {
    for (const task of [...swarm.tasksOfService(id).values()].sort((a, b) => a.slot - b.slot)) place(task);
  }
  return placed;
}

function isShown(task: TaskRow, nowMs: number): boolean {
  if (!hasEnded(task)) return true;
  return kindOf(task) === 'failed' && nowMs - task.atMs < FAILED_SHOWN_MS;
}

function trouble({ node, tasks }: Group): number {
  if (node.state !== 'ready') return 0;
  return tasks.some((task) => kindOf(task) === 'failed') ? 1 : 2;
}

function countsOf(groups: readonly (readonly TaskRow[])[]): ReadonlyMap<TaskKind, number> {
  const counts = new Map<TaskKind, number>();
  for (const tasks of groups) {
    for (const task of tasks) counts.set(kindOf(task), (counts.get(kindOf(task)) ?? 0) + 1);
  }
  return counts;
}

/** A place on the map: a tile, and one of its cells, or -1 for its header. */
export interface Place {
  readonly tile: number;
  readonly cell: number;
}

export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** The box of a cell, or of the whole tile for -1. */
export function boxOf({ size, tiles }: MapLayout, { tile: at, cell }: Place): Box | undefined {
  const tile = tiles[at];
  if (tile === undefined || cell < 0) return tile;
  const { cellWidth, cellHeight } = SIZES[size];
  const width = Math.min(cellWidth, tile.node === undefined ? SIZES[size].tile : tile.width - 2 * PAD);
  const column = cell % tile.columns;
  const line = Math.floor(cell / tile.columns);
  return {
    x: tile.x + PAD + column * width,
    y: tile.y + headOf(size) + line * cellHeight,
    width: width - 2,
    height: cellHeight - 2,
  };
}

/** The place at a point; undefined between the tiles. */
export function placeAt(layout: MapLayout, x: number, y: number): Place | undefined {
  const at = layout.tiles.findIndex((tile) => isIn(tile, x, y));
  const tile = layout.tiles[at];
  if (tile === undefined) return undefined;
  const cell = tile.tasks.findIndex((_, index) => isIn(boxOf(layout, { tile: at, cell: index }), x, y));
  return { tile: at, cell };
}

function isIn(box: Box | undefined, x: number, y: number): boolean {
  return box !== undefined && x >= box.x && x < box.x + box.width && y >= box.y && y < box.y + box.height;
}

/** Where an arrow key leads: from tile to tile, or from cell to cell within one. */
export function moved(layout: MapLayout, place: Place, key: string): Place {
  const step = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] }[key];
  const tile = layout.tiles[place.tile];
  if (step === undefined || tile === undefined) return place;
  const [across = 0, down = 0] = step;
  if (place.cell >= 0) {
    const cell = place.cell + across + down * tile.columns;
    return tile.tasks[cell] === undefined ? place : { ...place, cell };
  }
  // Tasks without a node have a row of their own above the others.
  const hasWaiting = layout.tiles[0]?.node === undefined;
  const isLeaving = hasWaiting && (place.tile === 0 || place.tile + down * layout.across < 1);
  const next = down === 0 || !isLeaving ? place.tile + across + down * layout.across : place.tile === 0 ? down : 0;
  return layout.tiles[next] === undefined ? place : { tile: next, cell: -1 };
}
