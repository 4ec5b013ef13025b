import type {
  DescField,
  DescMethod,
  DescMethodBiDiStreaming,
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
} from '@bufbuild/protobuf';

import { errorText } from '../../src/base/index.js';
import { TABLE_NAMES } from '../../src/store/index.js';
import { effectOf, type Target, type Use } from './target.js';

/** Every method at the manager's socket. Its request names the target's objects, and sends their specs back. */
export function callUses({ swarm }: Target): readonly Use[] {
  return swarm.services
    .flatMap(({ service }) => service.methods)
    .map((method) => ({
      name: `call ${method.parent.name}.${method.name}`,
      effect: effectOf(method.name, /^(Get|List|Read|Plan|Check|Explain)/.test(method.name)),
      run: (target, signal) =>
        call(method, target, signal).then(
          () => undefined,
          (error: unknown) => (signal.aborted ? undefined : errorText(error)),
        ),
    }));
}

async function call(method: DescMethod, target: Target, signal: AbortSignal): Promise<void> {
  const request = Object.fromEntries(method.input.fields.map((field) => [field.localName, valueOf(field, target)]));
  const channel = target.swarm.channel();
  const requests = ReadableStream.from([request]);
  switch (method.methodKind) {
    case 'unary':
      return void (await channel.unary(method as DescMethodUnary, request, { signal }));
    case 'client_streaming':
      return void (await channel.clientStream(method as DescMethodClientStreaming, requests, { signal }));
    case 'server_streaming':
      return void (await Array.fromAsync(
        channel.serverStream(method as DescMethodServerStreaming, request, { signal }),
      ));
    case 'bidi_streaming':
      return void (await Array.fromAsync(channel.bidiStream(method as DescMethodBiDiStreaming, requests, { signal })));
  }
}

function valueOf({ localName, fieldKind, message }: DescField, target: Target): unknown {
  if (localName === 'stack') return target.stack;
  const table = TABLE_NAMES.find((name) => localName.startsWith(name) || message?.name.toLowerCase() === `${name}spec`);
  const object = table && target.object(table);
  if (object === undefined) return undefined;
  if (localName === 'spec') return 'spec' in object ? object.spec : undefined;
  if (localName.endsWith('Version')) return object.meta?.version;
  if (!/Ids?$|^services$/.test(localName)) return undefined;
  return fieldKind === 'list' ? [object.id] : object.id;
}
