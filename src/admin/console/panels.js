/** The tables and lists. Each function fills one card. */

import {badge, byId, coloured, empty, fill, html, table} from "./dom.js";
import * as format from "./format.js";

/**
 * @typedef {import("./model.js").RingNode} RingNode
 * @typedef {import("./api.js").Overview} Overview
 * @typedef {import("./dom.js").Child} Child
 */

const SLOW_ENTRIES = 50;
const HOT_KEYS = 10;
const HOT_KEY_NAME_BYTES = 128; // the server truncates longer names
const ARGUMENT_LENGTH = 64;

/** @param {number} number */
function nodeName(number) {
    return coloured(html("span", "node", `Node ${number}`), number);
}

/** @param {string} text */
function code(text) {
    return html("code", "", format.visible(text) || "\"\"");
}

/** @param {string} text If it is long, only its tooltip has all of it. */
function argument(text) {
    if (text.length <= ARGUMENT_LENGTH) return code(text);
    const element = code(`${text.slice(0, ARGUMENT_LENGTH)}\u2026`);

    element.title = format.visible(text);
    return element;
}

/**
 * @param {Child[]} head
 * @param {...Child} body
 */
function entry(head, ...body) {
    return html("div", "entry", html("div", "head", ...head), ...body);
}

/**
 * @param {RingNode} node
 * @param {"memory" | "clients"} section
 * @param {string} name
 */
function field({report}, section, name) {
    return report ? report.info[section][name] : NaN;
}

/** @param {RingNode} node */
export function address({host, port}) {
    return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * @param {import("./api.js").Status} status
 * @param {RingNode[]} nodes
 */
export function showNodes(status, nodes) {
    fill(byId("quorum"), !status.enabled ? "" :
        `N ${status.replicas}, R ${status.read_quorum}, ` +
        `W ${status.write_quorum}, ${status.quorum_mode} quorums`);
    fill(byId("nodes"), table([
        ["Node", "", node => [nodeName(node.number),
            html("small", "", node.name || address(node))]],
        ["State", "", node => badge(node.tone, node.state)],
        ["Rack", "wide", node => [node.rack,
            html("small", "", node.datacenter)]],
        ["Slots held", "number medium",
            node => format.percent(node.owns / status.slots)],
        ["Keys", "number medium", node => format.count(node.keys)],
        ["Clients", "number wide",
            node => format.count(field(node, "clients", "connected_clients"))],
        ["Cmd/s", "number",
            ({activity}) => format.count(activity ? activity.commands : NaN)],
        ["Memory", "number",
            node => format.bytes(field(node, "memory", "used_memory_rss"))],
    ], nodes));
}

/**
 * @param {number} number
 * @param {import("./api.js").Job} job
 */
function transfer(number, job) {
    const slots = job.slots_done + job.slots_left;
    const done = coloured(html("div", ""), number);
    const left = job.bytes_per_s > 0 && job.bytes_left > 0
        ? `, about ${format.duration(job.bytes_left / job.bytes_per_s)} left`
        : "";

    done.style.width = `${100 * job.slots_done / slots}%`;
    return entry([
        nodeName(number),
        job.kind === "resync" ? "is catching up" : "is receiving slots",
        html("strong", "", format.percent(job.slots_done / slots)),
    ], html("div", "bar", done), html("small", "",
        `${job.slots_done.toLocaleString()} of ` +
        `${format.plural(slots, "slot")}, ${format.bytes(job.bytes)} at ` +
        `${format.bytes(job.bytes_per_s)}/s${left}`));
}

/** @param {Overview} overview */
export function showTransfers({nodes, topology}) {
    const rows = nodes.flatMap(({number, jobs}) =>
        jobs && jobs.kind !== "none" ? transfer(number, jobs) : []);

    fill(byId("change"), topology ? topology.description : "");
    fill(byId("transfers"),
        ...rows.length > 0 ? rows : [empty("No data is moving.")]);
}

/** @param {Overview} overview */
export function showEvents({events = [], scale}) {
    const rows = events.map(event => entry([
        html("strong", "", event.action),
        badge("", event.source),
        html("small", "", format.time(event.time_ms)),
    ], html("p", "", event.text))).reverse();

    fill(byId("autoscale"), !scale || scale.mode === "no" ? "Autoscaling is off"
        : `Autoscaling${scale.mode === "yes" ? "" : " (dry run)"}: ` +
          scale.state);
    fill(byId("events"),
        ...rows.length > 0 ? rows : [empty("No changes have been recorded.")]);
}

/** @param {import("./api.js").SlowLogs} logs */
export function showSlowLog({nodes}) {
    const all = nodes.flatMap(({number, slowlog}) =>
        slowlog.map(slow => ({...slow, number})));
    const rows = all.sort((a, b) => b.time_s - a.time_s || b.id - a.id)
        .slice(0, SLOW_ENTRIES).map(slow => entry([
            nodeName(slow.number),
            badge("warn", format.micros(slow.duration_us)),
            html("small", "", format.time(slow.time_s * 1000)),
        ], html("p", "", ...slow.command.map(argument)), html("p", "muted",
            ...[slow.client, slow.client_name].filter(Boolean).map(code))));

    fill(byId("slowlog"),
        ...rows.length > 0 ? rows : [empty("No slow commands.")]);
}

/** @param {import("./api.js").HotKeys} report */
export function showHotKeys({nodes}) {
    /** @type {Map<string, import("./api.js").HotKey>} */
    const sums = new Map();

    for (const row of nodes.flatMap(({hotkeys = []}) => hotkeys)) {
        const id = `${row.db} ${row.key_bytes} ${row.key}`;
        const sum = sums.get(id) || {...row, reads_per_s: 0, writes_per_s: 0};

        sum.reads_per_s += row.reads_per_s;
        sum.writes_per_s += row.writes_per_s;
        sums.set(id, sum);
    }
    const rows = [...sums.values()].sort((a, b) =>
        b.reads_per_s + b.writes_per_s - a.reads_per_s - a.writes_per_s);

    fill(byId("hotkeys"), rows.length === 0 ? empty("No key stands out.")
        : table([
            ["Key", "", ({key, key_bytes}) =>
                [code(key), key_bytes > HOT_KEY_NAME_BYTES ? "\u2026" : ""]],
            ["DB", "number", row => String(row.db)],
            ["Reads/s", "number", row => format.count(row.reads_per_s)],
            ["Writes/s", "number", row => format.count(row.writes_per_s)],
        ], rows.slice(0, HOT_KEYS)));
}

/** @param {{kind: string} | undefined} copy */
function describeCopy(copy) {
    /** @type {Record<string, string>} */
    const names = {none: "absent", tombstone: "deleted", stub: "version only"};

    if (!copy) return badge("bad", "no answer");
    return badge(names[copy.kind] ? "" : "good", names[copy.kind] || copy.kind);
}

/**
 * @param {string} key
 * @param {import("./api.js").KeyReport} report
 * @param {RingNode[]} members
 */
export function showKey(key, {placement, nodes}, members) {
    const {slot, owners, primary} = placement;
    const copies = new Map(nodes.map(({number, copy}) => [number, copy]));
    // Without a ring, the only node has the number 0 and no owner list.
    const others = nodes.filter(({number, copy}) => !owners.includes(number) &&
        (owners.length === 0 || (copy && copy.kind !== "none")));
    const numbers = [...owners, ...others.map(({number}) => number)];

    fill(byId("placement"),
        html("p", "", code(key), ` is in slot ${slot}.`),
        table([
            ["Node", "", nodeName],
            ["Address", "medium", number =>
                members.filter(node => node.number === number).map(address)],
            ["Role", "", number => {
                if (number === primary) return "primary";
                return owners.includes(number) ? "owner" : "not an owner";
            }],
            ["In database 0", "", number => describeCopy(copies.get(number))],
        ], numbers));
}

/**
 * @param {string} id The card's body.
 * @param {import("./api.js").ApiError} error
 */
export function showError(id, error) {
    const link = html("a", "", "Sign in");

    link.setAttribute("href", "login");
    fill(byId(id), error.message.startsWith("NOAUTH")
        ? empty(link, " to see keys and commands.")
        : empty(`Not available: ${error.message}.`));
}
