// Node refuses an IP address as the server's name in TLS, and grpc-js passes it on as one. docs/guide/connect.md has this remedy.
const net = require('net');

/** The option that one of Google's clients needs to reach `host`, without a port, over TLS. */
exports.byAddress = host => (net.isIP(host.replace(/^\[|\]$/g, '')) ? { 'grpc.ssl_target_name_override': 'strata.internal' } : {});
