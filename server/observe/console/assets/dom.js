// Building blocks of the pages. Data enters the document only as text nodes and attribute values, never as markup.

function build(element, classes, content) {
  element.classList.add(...classes.filter(Boolean));
  for (const item of content.flat(Infinity)) {
    if (item === null || item === undefined || item === false) continue;
    if (item instanceof Node || typeof item !== 'object') {
      element.append(item);
      continue;
    }
    for (const [name, value] of Object.entries(item)) {
      if (name.startsWith('--')) element.style.setProperty(name, value);
      else element.setAttribute(name, value);
    }
  }
  return element;
}

/** Creates an element from 'tag.class.class'. Plain objects in content set attributes and CSS variables. */
export function h(selector, ...content) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElement(tag || 'div'), classes, content);
}

/** Like h, for SVG elements. */
export function svg(selector, ...content) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), classes, content);
}

const colors = 8; // the number of --series variables in console.css
export const seriesColor = i => `var(--series-${i % colors})`;
export const partitionColor = id => seriesColor(id - 1);
export const partitionChip = id => h('span.chip', {'--color': partitionColor(id), title: `Partition ${id}`}, `P${id}`);
export const badge = (tone, text) => h(`span.badge.${tone}`, text);
export const bar = share => h('.bar', {'--share': share});
export const figure = (value, label) => h('.figure', h('strong', value), h('small', label));
export const statementText = text => h('code.statement', {title: text ?? ''}, text);
export const empty = (title, ...advice) => h('.empty', h('strong', title), h('p', advice));

/** Describes an error of the API or of a section. */
export function failure(error) {
  const denied = error.code === '42501';
  return h(denied ? '.empty' : '.failure', h('strong', denied ? 'Your role may not see this' : error.message),
    h('p', [denied && `${error.message}.`, error.detail, error.hint].filter(Boolean).join(' ')));
}

/** A titled box whose content changes. */
export class Panel {
  constructor(id, title, description) {
    this.aside = h('.aside');
    this.body = h('.body', h('.empty', 'Loading…'));
    this.element = h('section.panel', {id}, h('.heading', h('div', h('h2', title), h('p', description)), this.aside), this.body);
  }

  show(...content) {
    this.body.replaceChildren(...content.flat().filter(Boolean));
  }

  /** Shows a section of a response: its error, whenEmpty, or the result of render(rows). */
  showSection(section, whenEmpty, render) {
    if (section.error) this.show(failure(section.error));
    else if (section.rows.length === 0 && !section.truncated) this.show(whenEmpty);
    else this.show(render(section.rows), section.truncated && h('p.note', `Only the first ${section.rows.length} rows are shown.`));
  }
}

/** Creates a table. A column is [title, row => content, class]. */
export function table(columns, rows) {
  return h('table',
    h('thead', h('tr', columns.map(([title, , kind = '']) => h(`th.${kind}`, title)))),
    h('tbody', rows.map(row => h('tr', columns.map(([, cell, kind = '']) => h(`td.${kind}`, cell(row)))))));
}

const tooltips = new WeakMap();

/** Shows the result of describe(event) next to the pointer while it is over element. */
export function withTooltip(element, describe) {
  tooltips.set(element, describe);
  return element;
}

/** Updates the tooltip after the pointer has moved. */
export function moveTooltip(event) {
  const tooltip = document.getElementById('tooltip');
  const content = tooltips.get(event.composedPath().find(element => tooltips.has(element)))?.(event);
  tooltip.hidden = !content;
  if (!content) return;
  tooltip.replaceChildren(h('div', content));
  const fits = event.clientX + tooltip.offsetWidth + 32 < innerWidth;
  tooltip.style.left = `${Math.max(0, fits ? event.clientX + 14 : event.clientX - tooltip.offsetWidth - 14)}px`;
  tooltip.style.top = `${Math.min(event.clientY + 14, innerHeight - tooltip.offsetHeight - 8)}px`;
}
