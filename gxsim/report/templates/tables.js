// Make every table sortable, and long ones searchable. The helpers at the top also serve the other scripts.
// Text from the input is only ever inserted as text.
"use strict";
const DAY_S = 86400, MIN_ROWS_TO_SEARCH = 6;
const all = (selector, within = document) => [...within.querySelectorAll(selector)];

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}
const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
const button = (label, onclick) => Object.assign(html("button", {type: "button"}, label), {onclick});

const UNITS = {
  ms: 1e-3, s: 1, m: 60, min: 60, h: 3600, d: DAY_S, y: 365 * DAY_S, k: 1e3, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12,
  Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40,
};

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const PERIODS = {minute: 60, hour: 3600, day: DAY_S, month: 30.44 * DAY_S, year: 365.25 * DAY_S};

// Parse the beginning of "now", "in 3–6 months", an ISO date, "Oct–Dec 2027" or "end of 2027" in seconds, or return NaN.
function parseTime(text) {
  if (/^now\b/.test(text)) return 0;
  const period = text.match(/^(?:in )?([\d.]+)(?:–[\d.]+)? (minute|hour|day|month|year)/);
  if (period) return period[1] * PERIODS[period[2]];
  if (/^\d{4}-\d\d-\d\d/.test(text)) return Date.parse(text.slice(0, 10)) / 1000;
  const [, end, name = "Dec", year] = text.match(/^(end of )?(?:([A-Z][a-z]{2})[a-z]*(?:–[A-Z][a-z]{2})? )?(\d{4})\b/) ?? [];
  const isMonth = MONTHS.includes(name) && (end || text.startsWith(name));
  return isMonth ? Date.UTC(year, MONTHS.indexOf(name), end ? 28 : 1) / 1000 : NaN;
}

// Parse the leading amount of a cell, or return NaN. "m" means minutes, or millicores in a column without times.
function parseAmount(text, isMilli) {
  const time = parseTime(text);
  if (!isNaN(time)) return time;
  const clock = text.match(/^(\d\d):(\d\d)(?::(\d\d))?(?: \+(\d+)d)?/);
  if (clock) return 3600 * clock[1] + 60 * clock[2] + +(clock[3] ?? 0) + DAY_S * (clock[4] ?? 0);
  if (/^(never|until )/.test(text)) return Infinity;
  const first = text.replace(/(?<=\d)[,\s](?=\d{3})|(?<=\d) (?=[kKMGT]i?B)/g, "").match(/^(?:up to)?[<>≥≤~ ]*(-?(?:\d[\d.]*[a-zA-Z]*)+)/);
  if (!first) return NaN;
  const factor = unit => (unit === "m" && isMilli ? 1e-3 : UNITS[unit] ?? 1);
  return [...first[1].matchAll(/(-?[\d.]+)([a-zA-Z]*)/g)].reduce((sum, [, number, unit]) => sum + number * factor(unit), 0);
}

// A row with an empty first cell continues the row above, so they sort together.
function groupRows(table) {
  const groups = [];
  for (const row of table.tBodies[0].rows) {
    if (groups.length && !row.cells[0].textContent) groups.at(-1).push(row);
    else groups.push([row]);
  }
  return groups;
}

function sortGroups(groups, heading, sign) {
  const texts = groups.map(group => group[0].cells[heading.cellIndex].textContent.trim());
  const isMilli = /cpu|offers/i.test(heading.textContent) && !texts.some(text => /\d[sh]\b/.test(text));
  const keyed = groups.map((group, i) => ({group, text: texts[i], amount: parseAmount(texts[i], isMilli)}));
  keyed.sort((a, b) => isNaN(a.amount) - isNaN(b.amount)
    || sign * (a.amount - b.amount || a.text.localeCompare(b.text, "en", {numeric: true})));
  return keyed.map(({group}) => group);
}

function makeSortable(table, groups) {
  const headings = all("th", table);
  for (const heading of headings) {
    // Chromium does not print buttons in a repeated table header.
    heading.replaceChildren(html("span", {class: "on-paper"}, heading.textContent), button(heading.textContent, () => {
      const order = {ascending: "descending", descending: null, null: "ascending"}[heading.getAttribute("aria-sort")];
      headings.forEach(other => other.removeAttribute("aria-sort"));
      if (order) heading.setAttribute("aria-sort", order);
      table.tBodies[0].append(...(order ? sortGroups(groups, heading, order === "ascending" ? 1 : -1) : groups).flat());
    }));
  }
}

function makeSearchable(table, groups) {
  const box = table.closest(".box"), matchCount = html("span", {class: "note", role: "status"});
  const field = html("input", {type: "search", placeholder: "Search", "aria-label": `Search: ${box.ariaLabel}`});
  const texts = groups.map(group => group.flatMap(row => [...row.cells].map(cell => cell.textContent)).join(" ").toLowerCase());
  field.oninput = () => {
    const words = field.value.toLowerCase().split(/\s+/);
    groups.forEach((group, i) => group.forEach(row => { row.hidden = !words.every(word => texts[i].includes(word)); }));
    const rows = groups.flat();
    matchCount.textContent = field.value ? `${rows.filter(row => !row.hidden).length} of ${rows.length} rows` : "";
  };
  if (!box.previousElementSibling?.matches(".filter")) box.before(html("div", {class: "filter"}));
  box.previousElementSibling.append(field, matchCount);
}

const overflow = new ResizeObserver(entries => requestAnimationFrame(() => entries.forEach(({target}) =>
  target.classList.toggle("wide", target.scrollWidth > target.clientWidth + 1))));

for (const table of all(".box > table")) {
  overflow.observe(table.closest(".box"));
  const groups = groupRows(table);
  if (groups.length > 1) makeSortable(table, groups);
  if (groups.flat().length >= MIN_ROWS_TO_SEARCH && table.closest("details")) makeSearchable(table, groups);
}
