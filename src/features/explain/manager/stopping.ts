import { isDrained, stopGraceMs, taskState, TaskState, type Service, type Task } from '../../../api/index.js';
import { movedFrom } from '../../../specs/labels.js';
import type { Reason, TaskFacts } from './facts.js';
import { contactWords, durationWords, nodeWords, sinceWords, statusWords } from './words.js';

/** Why a task that has not ended should stop, and what it still waits for. */
export function stoppingReasons(facts: TaskFacts): readonly Reason[] {
  return [unwantedReason(facts), endReason(facts)];
}

/** Why a task should not run, whether it has ended or not. */
export function unwantedReason({ task, service, node, siblings }: TaskFacts): Reason {
  if (task.serviceId !== '' && service === undefined) {
    return { kind: 'service-removed', text: 'its service was removed' };
  }
  const replacement = siblings.find((sibling) => movedFrom(sibling) === task.id);
  if (replacement !== undefined)
    return { kind: 'moved', text: `task ${replacement.id} has replaced it on another node` };
  if (task.desiredState === TaskState.REMOVE) {
    return { kind: 'scaled-down', text: `its service was scaled down${replicasWords(service)}` };
  }
  if (task.wasHalted === true) return { kind: 'unwanted', text: 'a user has stopped or restarted its service' };
  if (isDrained(node)) {
    return { kind: 'drained', text: `${nodeWords(node, task.nodeId)} is drained` };
  }
  const newer = siblings.find((sibling) => isNewerVersion(sibling, task));
  if (newer !== undefined) return { kind: 'updated', text: `an update of its service replaced it by task ${newer.id}` };
  return { kind: 'unwanted', text: 'it is not meant to run any more' };
}

function endReason({ task, node, nowMs }: TaskFacts): Reason {
  if (taskState(task) < TaskState.ASSIGNED || task.nodeId === '') {
    return { kind: 'stopping', text: 'it never had a node, and is about to be ended' };
  }
  const lost = contactWords(node, task.nodeId, nowMs);
  if (lost !== undefined) {
    return { kind: 'agent-contact', text: `${lost}, so it is unknown whether it has stopped` };
  }
  const periodMs = stopGraceMs(task);
  const limit =
    periodMs < 0 ? 'however long that takes' : `which may take ${durationWords(periodMs)} until it is killed`;
  const where = nodeWords(node, task.nodeId);
  return {
    kind: 'stopping',
    text: `${where} is stopping it, ${limit}${sinceWords(task, nowMs)}${statusWords(task)}`,
  };
}

function replicasWords(service: Service | undefined): string {
  const mode = service?.spec?.mode;
  return mode?.case === 'replicated' ? ` to ${mode.value.replicas}` : '';
}

function isNewerVersion(sibling: Task, task: Task): boolean {
  return (sibling.specVersion?.index ?? 0n) > (task.specVersion?.index ?? 0n);
}
