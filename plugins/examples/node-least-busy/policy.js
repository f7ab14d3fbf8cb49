#!/usr/bin/env node
// A placement policy in JavaScript: new rows go to the partition that executes the fewest
// commands per second. A table option can restrict the choice to partitions with a label.
'use strict';
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const grpc = require('@grpc/grpc-js');
const protoLoader = require('@grpc/proto-loader');
const { HealthImplementation } = require('grpc-health-check');

// The placement logic.

const labelOption = 'busy.label';

// validateOptions returns an OptionError for the first invalid table option, or null.
function validateOptions(options) {
  for (const [option, value] of Object.entries(options)) {
    if (option !== labelOption) return { option, value, allowed: labelOption };
    if (!/^[^=]+=.+$/.test(value)) return { option, value, allowed: "a partition label, for example 'disk=ssd'" };
  }
  return null;
}

// candidates returns the partitions that may receive a table's objects, least busy first.
function candidates(partitions, options) {
  const [label, value] = (options[labelOption] || '').split(/=(.*)/s);
  const open = partitions.filter((p) => !p.closed && (label === '' || p.labels[label] === value));
  return open.sort((a, b) => a.commands_per_second - b.commands_per_second || a.id - b.id);
}

// place chooses a partition for each object. All objects of a statement go to the same
// partition, so that the statement needs only one log entry.
function place({ options, objects: { homes }, partitions }) {
  const [best] = candidates(partitions, options);
  const reason = best ? `${best.commands_per_second.toFixed(1)} commands per second, the fewest` : 'no eligible partition: using the home partition';
  return {
    partitions: homes.map((home) => (best ? best.id : home)),
    reasons: [reason], // shared by all objects
    reason_of: homes.map(() => 0),
  };
}

const policy = {
  Describe: ({ options }) => ({
    name: 'least-busy',
    version: '1.0',
    deterministic: true,
    error: Object.keys(options).length > 0 ? 'policy does not accept any options' : '',
  }),
  // The policy reads no columns, so the server sends none. Its choice depends only on the
  // partitions, so the server may cache it (objectwise) until their statistics change.
  Configure: ({ options }) => ({ error: validateOptions(options), read_columns: { names: [] }, objectwise: true }),
  Place: place,
};

// The gRPC server and the go-plugin handshake.

// The cookie is not a secret. It only stops people from running the plugin by hand.
if (process.env.SSMR_PLACEMENT_POLICY !== '4f6d3b52-placement') {
  console.error('This is a placement policy plugin. It must be started by ssmr-server.');
  process.exit(1);
}

// The server holds the other end of standard input, so EOF means that the server is gone.
process.stdin.resume().on('end', () => process.exit(0));
process.on('SIGTERM', () => process.exit(0));

const proto = protoLoader.loadSync(path.join(__dirname, 'placement.proto'), { keepCase: true, longs: Number, defaults: true });
const { Policy } = grpc.loadPackageDefinition(proto).ssmr.placement.v1;

// gRPC returns UNIMPLEMENTED for the methods that the policy omits, such as Replace.
const methods = Object.fromEntries(Object.entries(policy).map(([name, method]) => [name, (call, callback) => {
  try {
    callback(null, method(call.request));
  } catch (e) {
    console.error(e.stack);
    callback({ code: grpc.status.UNKNOWN, details: e.message });
  }
}]));

const server = new grpc.Server({ 'grpc.max_receive_message_length': 128 << 20 });
server.addService(Policy.service, methods);
new HealthImplementation({ plugin: 'SERVING' }).addToServer(server);

const socketDir = process.env.PLUGIN_UNIX_SOCKET_DIR || fs.mkdtempSync(path.join(os.tmpdir(), 'least-busy-'));
const socket = path.join(socketDir, `policy-${process.pid}`);
server.bindAsync(`unix:${socket}`, grpc.ServerCredentials.createInsecure(), (err) => {
  if (err) throw err;
  console.log(`1|1|unix|${socket}|grpc`);
});
