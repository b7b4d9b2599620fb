/** The picture of the ring: slots on the inner circle, nodes around it. */

import {byId, coloured, fill, svg} from "./dom.js";
import {labelOf} from "./names.js";

/**
 * @typedef {import("./model.js").RingNode} RingNode
 * @typedef {import("./api.js").Range} Range
 * @typedef {import("./api.js").KeyReport["placement"]} Placement
 */

const SLOT_RADIUS = 86;
const NODE_RADIUS = 126;

/**
 * @param {number} turn Clockwise from the top, from 0 to 1.
 * @param {number} radius
 */
function position(turn, radius) {
    const angle = 2 * Math.PI * turn;

    return [radius * Math.sin(angle), -radius * Math.cos(angle)];
}

/**
 * @param {number} from
 * @param {number} to
 */
function arc(from, to) {
    // Two halves, because one SVG arc cannot be a whole circle.
    const halves = [(from + to) / 2, to].map(turn =>
        `A${SLOT_RADIUS} ${SLOT_RADIUS} 0 0 1 ${position(turn, SLOT_RADIUS)}`);

    return `M${position(from, SLOT_RADIUS)}${halves.join("")}`;
}

/**
 * @param {RingNode} node
 * @param {Range[]} ranges
 * @param {number} slots
 */
function slotsOf(node, ranges, slots) {
    /** @type {number[][]} */
    const spans = [];

    for (const [first, last, primary] of ranges) {
        const previous = spans[spans.length - 1];

        if (primary !== node.number) continue;
        if (previous && previous[1] === first) previous[1] = last + 1;
        else spans.push([first, last + 1]);
    }
    const d = spans.map(([from, to]) => arc(from / slots, to / slots)).join("");

    return coloured(svg("path", {class: `arc ${node.tone}`, d}), node.number);
}

/**
 * @param {RingNode} node
 * @param {number} turn
 * @param {number} size The marker's radius.
 */
function marker(node, turn, size) {
    const [x, y] = position(turn, NODE_RADIUS);
    const group = svg("g", {
        "class": `member ${node.tone}`,
        "transform": `translate(${x} ${y})`,
        "data-node": node.number,
        "data-state": node.state,
    }, svg("title", {}, `${labelOf(node)}: ${node.state}`),
    svg("circle", {r: size}));

    if (size >= 8) {
        const label = `${node.number}`;

        group.append(svg("text",
            {"font-size": size * (label.length > 2 ? 0.65 : 0.9)}, label));
    }
    if (node.state !== "up" && size >= 14) {
        group.append(svg("text",
            {class: "state", y: (y < 0 ? -1 : 1) * (size + 9)}, node.state));
    }
    return coloured(group, node.number);
}

/**
 * Mark a key's slot and its owners.
 *
 * @param {Placement} placement
 * @param {RingNode[]} nodes
 * @param {number} slots
 * @param {number} size
 */
function highlights({slot, owners}, nodes, slots, size) {
    const [x, y] = position(slot / slots, SLOT_RADIUS);
    const halos = nodes.flatMap((node, index) => {
        const [cx, cy] = position(index / nodes.length, NODE_RADIUS);

        return owners.includes(node.number)
            ? svg("circle", {class: "halo", cx, cy, r: size + 7}) : [];
    });

    return [...halos, svg("circle", {class: "pointer", cx: x, cy: y, r: 7}),
        svg("text", {class: "caption", y: 38}, `\u25cf slot ${slot}`)];
}

/**
 * @param {RingNode[]} nodes
 * @param {Range[]} ranges
 * @param {number} slots
 * @param {Placement} [placement] Of the key that was looked up.
 */
export function drawRing(nodes, ranges, slots, placement) {
    const size = Math.min(16, 2.4 * NODE_RADIUS / nodes.length);
    const up = nodes.some(node => node.state === "unknown") ? "?"
        : nodes.filter(node => node.tone !== "bad" && !node.loading).length;

    fill(byId("ring"),
        svg("circle", {class: "track", r: NODE_RADIUS}),
        svg("circle", {"class": "track", "r": SLOT_RADIUS, "stroke-width": 14}),
        ...nodes.map(node => slotsOf(node, ranges, slots)),
        ...placement ? highlights(placement, nodes, slots, size) : [],
        ...nodes.map((node, index) => marker(node, index / nodes.length, size)),
        svg("text", {class: "count", y: -8}, `${up} of ${nodes.length}`),
        svg("text", {class: "caption", y: 20}, "nodes up"));
}
