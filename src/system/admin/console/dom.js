/** Build elements. A string always becomes a text node, never markup. */

import {patchChildren} from "./patch.js";

/**
 * @typedef {Node | string} Child
 * @typedef {[string, ...Child[]]} Fact A name and its value.
 */

const COLOURS = 8; // as in console.css

/** @param {string} id */
export function byId(id) {
    return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * @param {string} tag
 * @param {string} className
 * @param {...Child} children
 */
export function html(tag, className, ...children) {
    const element = document.createElement(tag);

    if (className) element.className = className;
    element.append(...children);
    return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {...Child} children
 */
export function svg(tag, attributes, ...children) {
    const element = document.createElementNS("http://www.w3.org/2000/svg", tag);

    for (const [name, value] of Object.entries(attributes)) {
        element.setAttribute(name, String(value));
    }
    element.append(...children);
    return element;
}

/**
 * Give the parent these children, but keep those that it has already.
 *
 * @param {Element} parent
 * @param {...Child} children
 */
export function fill(parent, ...children) {
    patchChildren(parent, children.map(child =>
        typeof child === "string" ? new Text(child) : child));
}

/**
 * Let fill() recognize an element when it moves among its siblings.
 *
 * @param {HTMLElement} element
 * @param {string | number} key
 */
export function keyed(element, key) {
    element.dataset.key = `${key}`;
    return element;
}

/**
 * @template {HTMLElement | SVGElement} T
 * @param {T} element
 * @param {number} number Of a node or series, from 1.
 */
export function coloured(element, number) {
    const index = Math.max(number - 1, 0) % COLOURS;

    element.style.setProperty("--colour", `var(--colour-${index})`);
    return element;
}

/** @param {...Child} children */
export function empty(...children) {
    return html("p", "empty", ...children);
}

/**
 * @param {string} tone
 * @param {string} text
 */
export function badge(tone, text) {
    return html("span", `badge ${tone}`, text);
}

/** @param {Fact[]} rows */
export function facts(rows) {
    return html("dl", "", ...rows.flatMap(([name, ...value]) =>
        [html("dt", "", name), html("dd", "", ...value)].map(
            element => keyed(element, name))));
}

/**
 * @template Row
 * @param {[string, string, (row: Row) => Child | Child[]][]} columns
 *     Heading, class name, cell.
 * @param {Row[]} rows
 * @param {(row: Row) => string | number} keyOf What a row is about.
 */
export function table(columns, rows, keyOf) {
    const head = columns.map(([title, name]) => html("th", name, title));
    const body = rows.map(row => keyed(html("tr", "", ...columns.map(
        ([, name, cell]) => html("td", name, ...[cell(row)].flat()))),
    keyOf(row)));

    return html("table", "", html("thead", "", html("tr", "", ...head)),
        html("tbody", "", ...body));
}
