// Tries the connection strings of standard input, a list, and prints what became of each.
'use strict';
const { Client } = require('pg');
const urls = JSON.parse(require('node:fs').readFileSync(0, 'utf8'));

async function login(url) {
  const binding = url.includes('channel_binding=require');
  const client = new Client({ connectionString: url.replace('&channel_binding=require', ''), enableChannelBinding: binding });
  client.on('error', () => {});
  try {
    await client.connect();
    await client.query('SELECT 1');
    await client.end();
  } catch (e) {
    return /^[0-9A-Z]{5}$/.test(e.code) ? e.code + ' ' + e.message : 'client: ' + e.message;
  }
  return '';
}

(async () => {
  const answers = [];
  for (const url of urls) answers.push(await login(url));
  process.stdout.write(JSON.stringify(answers));
  process.exit(0);
})();
