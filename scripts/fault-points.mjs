const FEATURE_FILE = /\/src\/features\/([^/]+\/(?:manager|agent|model)\/.*\.ts)$/;

/**
 * A plugin for the bundler, which the simulator `bugs` needs. Each function and method of a feature first calls
 * `globalThis.faultPoint` with its file and name, so that the simulator can throw there. The product has no such calls.
 */
export function faultPoints() {
  return {
    name: 'fault-points',
    transform: {
      filter: { id: FEATURE_FILE },
      handler(source, id) {
        const file = FEATURE_FILE.exec(id)[1];
        let code = source;
        for (const { name, body } of this.parse(source, { lang: 'ts' }).body.flatMap(functionsIn).toReversed()) {
          if (!body || !name || onlyReturnsFunction(body)) continue;
          const at = body.start + 1;
          code = `${code.slice(0, at)}globalThis.faultPoint?.('${file} ${name}');${code.slice(at)}`;
        }
        return { code, map: null };
      },
    },
  };
}

function functionsIn(node) {
  if (node.declaration) return functionsIn(node.declaration);
  if (node.type === 'ClassDeclaration') return node.body.body.flatMap(functionsIn);
  if (node.type === 'FunctionDeclaration') return [{ name: node.id.name, body: node.body }];
  return node.kind === 'method' ? [{ name: node.key.name, body: node.value.body }] : [];
}

/** It cannot throw. An error in it would leave `work().catch(handlerFor(…))` without a handler, as no real bug does. */
function onlyReturnsFunction({ body: [first] }) {
  return first?.type === 'ReturnStatement' && first.argument?.type === 'ArrowFunctionExpression';
}
