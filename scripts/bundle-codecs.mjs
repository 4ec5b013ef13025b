/** One entry of the table in src/api/gen/codecs.ts, with the name of its type. */
const CODEC_ENTRY = /case ["']([\w.]+)["']:\s*return codec\([^)]*\);/g;

/** The types that the network process creates, encodes or decodes. */
const NETWORK_TYPES = /^docker\.engine\.gossip\.|^docker\.swarmkit\.v1\.EncryptionKey$/;

/**
 * A plugin for the bundler that keeps only the generated codecs of the network process. The others would be half of its
 * code. A type without a codec still works, through the library.
 */
export const onlyNetworkCodecs = {
  name: 'only-network-codecs',
  transform: {
    filter: { id: /api[\\/]gen[\\/]codecs\.js$/ },
    handler(code) {
      const kept = code.replace(CODEC_ENTRY, (entry, typeName) => (NETWORK_TYPES.test(typeName) ? entry : ''));
      if (kept === code) throw new Error('cannot find the table of codecs: adapt CODEC_ENTRY to the generated code');
      return kept;
    },
  },
};
