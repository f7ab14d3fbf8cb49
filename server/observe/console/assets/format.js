// Formatting of numbers and times. A missing value is shown as a dash.

const orDash = format => value => (value === null || value === undefined ? '–' : format(value));
const digits = n => String(Number(n.toPrecision(n < 10 ? 2 : 3)));

function scaled(n, base, units) {
  let i = 0;
  for (; n >= 999.5 && i < units.length - 1; i++) n /= base;
  return digits(n) + units[i];
}

export const count = orDash(n => scaled(n, 1000, ['', 'k', 'M', 'G', 'T']));
export const bytes = orDash(n => scaled(n, 1024, [' B', ' kB', ' MB', ' GB', ' TB']));
export const latency = orDash(ms => (ms < 999.5 ? `${digits(ms)} ms` : `${digits(ms / 1000)} s`));
export const percent = share => (share > 0 && share < 0.005 ? '<1%' : `${Math.round(share * 100)}%`);

export const duration = orDash(ms => {
  const s = Math.max(0, Math.floor(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  return s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
});

export const clock = (ms, seconds = true) =>
  new Date(ms).toLocaleTimeString([], {hour: '2-digit', minute: '2-digit', second: seconds ? '2-digit' : undefined, hourCycle: 'h23'});

export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
export const list = items => new Intl.ListFormat('en').format(items.map(String));
export const qualified = (schema, name) => (!schema || schema === 'public' ? name : `${schema}.${name}`);
export const sum = numbers => numbers.reduce((total, n) => total + (n ?? 0), 0);
