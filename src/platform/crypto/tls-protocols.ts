/**
 * What our servers and their peers may agree on. The ciphers are those of TLS 1.2 with forward secrecy and GCM or
 * ChaCha20; TLS 1.3 has no others. Source: SwarmKit.
 */
export const TLS_PROTOCOLS = {
  minVersion: 'TLSv1.2',
  ciphers: [
    'ECDHE-ECDSA-AES128-GCM-SHA256',
    'ECDHE-RSA-AES128-GCM-SHA256',
    'ECDHE-ECDSA-AES256-GCM-SHA384',
    'ECDHE-RSA-AES256-GCM-SHA384',
    'ECDHE-ECDSA-CHACHA20-POLY1305',
    'ECDHE-RSA-CHACHA20-POLY1305',
  ].join(':'),
} as const;
