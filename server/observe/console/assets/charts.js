// Charts over time.

import {h, svg, partitionChip, withTooltip} from './dom.js';
import * as format from './format.js';

const minute = 60000;
const sampleInterval = 5000;

/** The time range of a chart. It grows from one minute to the 15 minutes that the node keeps. */
class TimeAxis {
  constructor(times) {
    this.times = times;
    this.end = times.at(-1);
    this.span = Math.max(this.end - times[0], minute);
  }

  /** Returns the position of a time, from 0 to 1. */
  position(time) {
    return 1 - (this.end - time) / this.span;
  }

  /** Returns the index of the sample under the pointer, or -1. */
  indexAt(event, element) {
    const box = element.getBoundingClientRect();
    const time = this.end - this.span * (1 - (event.clientX - box.left) / box.width);
    return this.times.findIndex(t => Math.abs(t - time) <= sampleInterval * 0.6);
  }

  labels() {
    const step = [15000, 30000, minute, 2 * minute, 3 * minute].find(s => this.span / s <= 5.5) ?? 5 * minute;
    const labels = [];
    for (let t = Math.ceil((this.end - this.span) / step) * step; t <= this.end; t += step) {
      const x = this.position(t);
      if (x > 0.04 && x < 0.96) labels.push(h('span', {'--x': x}, format.clock(t, step < minute)));
    }
    return h('.time-axis', labels);
  }
}

// A scale has the values of its grid lines, and gives the height of a value from 0 to 1.

function linearScale(values) {
  const max = Math.max(0, ...values) || 4;
  const magnitude = 10 ** Math.floor(Math.log10(max));
  const top = magnitude * [1, 1.2, 1.6, 2, 2.4, 3.2, 4, 6, 8, 10].find(m => m * magnitude >= max); // these have round quarters
  return {ticks: [0, 1, 2, 3, 4].map(i => (top * i) / 4), height: value => value / top};
}

/** Unlike a linear scale, this one does not let a single outlier flatten a chart. */
export function logScale(values) {
  const exponents = values.length > 0 ? values.map(Math.log10) : [0];
  const low = Math.floor(Math.min(...exponents));
  const decades = Math.max(Math.ceil(Math.max(...exponents)) - low, 2);
  return {ticks: Array.from({length: decades + 1}, (_, i) => 10 ** (low + i)), height: value => Math.max(0, (Math.log10(value) - low) / decades)};
}

const known = values => values.filter(value => value !== undefined);

/** Draws values in a 100 by 100 box, with the area down to base. Missing values leave a gap. */
function curve(axis, values, base, scale, color) {
  const at = (i, value) => `${(axis.position(axis.times[i]) * 100).toFixed(2)},${(100 - scale.height(value) * 100).toFixed(2)}`;
  const runs = [[]];
  values.forEach((value, i) => (value === undefined ? runs.push([]) : runs.at(-1).push(i)));
  return runs.filter(run => run.length > 0).map(run => {
    const line = `M${run.map(i => at(i, values[i])).join('L')}`;
    const back = run.toReversed().map(i => at(i, base?.[i] ?? 0)).join('L');
    return svg('g', {'--color': color}, svg('path.area', {d: `${line}L${back}Z`}), svg(run.length > 1 ? 'path.line' : 'path.line.lone', {d: `${line}h0`}));
  });
}

const canvas100 = {viewBox: '0 0 100 100', preserveAspectRatio: 'none'};

/** Draws series of {name, color, values}, with a value for each of times. */
export function timeChart({label, times, series, unit, stacked, scaleOf = linearScale}) {
  const axis = new TimeAxis(times);
  let base = times.map(() => 0);
  const layers = series.map(({color, values}) => {
    if (!stacked) return {color, values};
    const layer = {color, base, values: values.map((v, i) => (v === undefined ? v : v + base[i]))};
    base = base.map((v, i) => v + (values[i] ?? 0));
    return layer;
  });
  const scale = scaleOf(layers.flatMap(l => known(l.values)));
  const plot = h('.plot',
    scale.ticks.map(tick => h('.gridline', {'--y': scale.height(tick)}, h('span', unit(tick)))),
    svg(stacked ? 'svg.stacked' : 'svg', canvas100, {role: 'img', 'aria-label': label}, layers.map(l => curve(axis, l.values, l.base, scale, l.color))));
  withTooltip(plot, event => {
    const i = axis.indexAt(event, plot);
    return i >= 0 && [h('strong', format.clock(times[i])), series.map(s => h('.pair', legendItem(s), unit(s.values[i])))];
  });
  return h('.chart', plot, axis.labels());
}

export const legendItem = ({name, color}) => h('span.legend', {'--color': color}, name);

export function sparkline(times, values, color) {
  return svg('svg.sparkline', canvas100, {'aria-hidden': true}, curve(new TimeAxis(times), values, null, linearScale(known(values)), color));
}

// The heat map's colors, from idle to busiest. The .ramp rule in console.css shows the same ones.
const ramp = [[17, 19, 40], [58, 28, 113], [146, 43, 133], [226, 76, 95], [253, 150, 68], [255, 236, 160]];

function heatColor(share) {
  const x = Math.sqrt(share) * (ramp.length - 1); // the root keeps quiet rows visible next to a hot one
  const i = Math.min(Math.floor(x), ramp.length - 2);
  return ramp[i].map((from, channel) => from + (ramp[i + 1][channel] - from) * (x - i));
}

/** Draws one row per placement group and one column per sample, and marks each change of partition. */
export function heatMap({times, rows}) {
  const axis = new TimeAxis(times);
  const top = Math.max(...rows.flatMap(row => row.rates)) || 1;
  const keyOf = row => (row.key === null ? h('em', 'hidden key') : h('span.key', row.key));
  const lines = rows.map(row => {
    const canvas = h('canvas', {width: 1800, height: 1});
    const context = canvas.getContext('2d');
    const moves = [];
    let partition = 0;
    times.forEach((time, i) => {
      const x = axis.position(time - sampleInterval / 2);
      context.fillStyle = `rgb(${heatColor(row.rates[i] / top)})`;
      context.fillRect(Math.round(x * canvas.width), 0, 2 * canvas.width, 1); // later samples paint over the rest
      if (partition && row.partitions[i] && row.partitions[i] !== partition) {
        moves.push(h(x > 0.88 ? 'span.moved.late' : 'span.moved', {'--x': x}, h('span', `P${partition} → P${row.partitions[i]}`)));
      }
      partition = row.partitions[i] || partition;
    });
    const name = format.qualified(row.schema, row.name);
    const strip = withTooltip(h('.strip', canvas, moves), event => {
      const i = axis.indexAt(event, strip);
      return i >= 0 && [h('strong', name, ' ', keyOf(row)), h('.pair', h('span', format.clock(times[i])),
        row.partitions[i] ? `${format.count(row.rates[i])} commands/s in P${row.partitions[i]}` : 'not among the busiest')];
    });
    return h('.heat-row', h('.label', {title: row.key ?? 'Your role may not read every table of this placement group'}, h('small', name), keyOf(row)),
      strip, partitionChip(partition), h('span.number', `${format.count(row.rates.at(-1))}/s`));
  });
  return {
    map: h('.heat', lines, h('.heat-row', h('span'), axis.labels())),
    scale: h('.scale', '0', h('span.ramp'), `${format.count(top)} commands/s`),
  };
}
