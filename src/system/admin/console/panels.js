/** The tables and lists. Each function fills one card. */

import {badge, byId, coloured, empty, fill, html, table} from "./dom.js";
import * as format from "./format.js";
import {isFull} from "./model.js";
import {labelOf, nameOf, withNames} from "./names.js";

/**
 * @typedef {import("./model.js").RingNode} RingNode
 * @typedef {import("./api.js").Overview} Overview
 * @typedef {import("./dom.js").Child} Child
 */

const SLOW_ENTRIES = 50;
const LINKS = 50;
const LINK_SCALE_US = 5000; // the least that fills a bar
const HOT_KEYS = 10;
const HOT_KEY_NAME_BYTES = 128; // the server truncates longer names
const ARGUMENT_LENGTH = 64;
const PREFIXES = 10;
const CHILD_PREFIXES = 3;
const CHILD_SHARE_LEAST = 0.05; // of its parent

/** @type {Record<string, string>} By the action of an event. */
const TONES = {
    suspect: "bad",
    down: "bad",
    up: "good",
    restarted: "warn",
    joining: "warn",
    joined: "good",
    probation: "warn",
    stable: "good",
};

/**
 * @param {number} number
 * @param {string} label
 */
function nodeName(number, label = nameOf(number)) {
    const element = coloured(html("a", "node", label), number);

    element.setAttribute("href", `#node-${number}`);
    element.title = `Number ${number} in logs and in kula-ctl`;
    return element;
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
 * @param {number} ratio
 * @param {number} colour
 */
export function bar(ratio, colour) {
    const part = coloured(html("div", ""), colour);

    part.style.width = `${100 * ratio}%`;
    return html("div", "bar", part);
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

/** @param {number} bytes */
function limitOf(bytes) {
    return bytes > 0 ? `of ${format.bytes(bytes)}` : "";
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
    fill(byId("quorum"), !status.enabled ? "" : nodes.length === 1 ? "1 copy" :
        `${status.replicas} ${status.replicas === 1 ? "copy" : "copies"}, ` +
        `read quorum ${status.read_quorum}, ` +
        `write quorum ${status.write_quorum}, ${status.quorum_mode}`);
    fill(byId("nodes"), table([
        ["#", "", node => `${node.number}`],
        ["Node", "", node => [nodeName(node.number, labelOf(node)),
            html("small", "", address(node))]],
        ["State", "", node => [badge(node.tone, node.state),
            node.loading ? badge("warn", `${node.loaded_percent}%`) : "",
            isFull(node) ? badge("warn", "full") : ""]],
        ["Rack", "wide", node => [node.rack,
            html("small", "", node.datacenter)]],
        ["Slots held", "number medium",
            node => format.percent(node.owns / status.slots)],
        ["Keys", "number medium", node => format.count(node.keys)],
        ["Clients", "number wide",
            node => format.count(field(node, "clients", "connected_clients"))],
        ["Cmd/s", "number",
            ({activity}) => format.count(activity ? activity.commands : NaN)],
        ["CPU", "number medium",
            ({activity}) => format.percent(activity ? activity.cpu : NaN)],
        ["Memory", "number", node => [
            format.bytes(field(node, "memory", "used_memory_rss")),
            html("small", "", limitOf(field(node, "memory", "maxmemory"))),
        ]],
    ], nodes));
}

/**
 * @param {import("./api.js").Status} status
 * @param {RingNode[]} nodes
 */
export function showVitals(status, nodes) {
    /** @type {(node: RingNode, name: string) => number} */
    const vital = ({report}, name) =>
        report && report.info.ring.vitals ? report.info.ring.vitals[name] : NaN;
    /** @type {(name: string) => (node: RingNode) => string} */
    const wait = name => node => format.micros(vital(node, name) || NaN);

    fill(byId("vitals"), table([
        ["Node", "", node => nodeName(node.number, labelOf(node))],
        ["Primary of", "number", node =>
            format.percent(vital(node, "primary_slots") / status.slots)],
        ["Read", "number", wait("read_mean_us")],
        ["p99", "number wide", wait("read_p99_us")],
        ["Write", "number", wait("write_mean_us")],
        ["p99", "number wide", wait("write_p99_us")],
    ], nodes));
}

/** @param {RingNode[]} nodes Each pair appears with its slower direction. */
export function showLinks(nodes) {
    /** @type {(from: RingNode, to: RingNode) => number} */
    const trip = ({report}, {number}) => {
        const link = report && report.info.ring[`link_${number}`];

        return link ? link.round_trip_us : 0;
    };
    const rows = nodes.flatMap((a, index) => nodes.slice(index + 1).map(
        b => ({a, b, us: Math.max(trip(a, b), trip(b, a))})))
        .filter(({us}) => us > 0).sort((x, y) => y.us - x.us).slice(0, LINKS);

    fill(byId("links"), rows.length === 0 ? empty("There are no links.")
        : table([
            ["Between", "", ({a}) => nodeName(a.number)],
            ["And", "", ({b}) => nodeName(b.number)],
            ["", "share medium",
                ({us}) => bar(us / Math.max(rows[0].us, LINK_SCALE_US), 1)],
            ["Round trip", "number", ({us}) => format.micros(us)],
        ], rows));
}

/**
 * @param {number} number
 * @param {import("./api.js").Job} job
 */
function transfer(number, job) {
    const slots = job.slots_done + job.slots_left;
    const left = job.bytes_per_s > 0 && job.bytes_left > 0
        ? `, about ${format.duration(job.bytes_left / job.bytes_per_s)} left`
        : "";

    return entry([
        nodeName(number),
        job.kind === "resync" ? "is catching up" : "is receiving slots",
        html("strong", "", format.percent(job.slots_done / slots)),
    ], bar(job.slots_done / slots, number), html("small", "",
        `${job.slots_done.toLocaleString()} of ` +
        `${format.plural(slots, "slot")}, ${format.bytes(job.bytes)} at ` +
        `${format.bytes(job.bytes_per_s)}/s${left}`));
}

/** @param {Overview} overview */
export function showTransfers({nodes, topology}) {
    const rows = nodes.flatMap(({number, jobs}) =>
        jobs && jobs.kind !== "none" ? transfer(number, jobs) : []);

    fill(byId("change"), topology ? withNames(topology.description) : "");
    fill(byId("transfers"),
        ...rows.length > 0 ? rows : [empty("No data is moving.")]);
}

/**
 * @param {string} id
 * @param {import("./api.js").Finding[]} findings
 */
export function showFindings(id, findings) {
    fill(byId(id), ...findings.map(({kind, text, command}) =>
        html("li", kind, text, ...command ? [" ", code(command)] : [])));
}

/** @param {Overview} overview */
export function showScale({scale}) {
    if (!scale || scale.mode === "no") {
        fill(byId("autoscale"), "");
        fill(byId("scale"), empty("Autoscaling is off."));
        return;
    }
    fill(byId("autoscale"), `${scale.nodes} in use, ${scale.spares} spare` +
        (scale.mode === "yes" ? "" : ", dry run"));
    fill(byId("scale"), table([
        ["Signal", "", ({name}) => name],
        ["Busiest", "", ({peak, node}) => peak > 0 ? nodeName(node) : ""],
        ["Load", "number", ({peak, high, unit}) => high > 0 && peak > high
            ? badge("warn", format.count(peak) + unit)
            : format.count(peak) + unit],
        ["Mean", "number medium", ({mean, unit}) => format.count(mean) + unit],
        ["Marks", "number", ({low, high, unit}) => high === 0 ? "off"
            : `${format.count(low)}\u2013${format.count(high)}${unit}`],
    ], scale.signals), entry([], html("p", "", withNames(scale.state))));
}

/** @param {Overview} overview */
export function showEvents({events = []}) {
    const rows = events.map(({time_ms, source, action, text}) => entry([
        badge(TONES[action] ?? "", action),
        html("p", "", withNames(text), " ", html("small", "", source)),
        html("small", "", format.time(time_ms)),
    ])).reverse();

    fill(byId("events"),
        ...rows.length > 0 ? rows : [empty("Nothing has happened yet.")]);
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

/** @param {{colocation?: {rules: import("./api.js").ColocationRule[]}}} all */
export function showColocation({colocation = {rules: []}}) {
    fill(byId("colocation"), colocation.rules.length === 0
        ? empty("There are no rules.")
        : table([
            ["Prefix", "", ({prefix}) => code(prefix)],
            ["Kind", "", ({kind}) =>
                badge(["too-large", "outgrown"].includes(kind) ? "warn" : "",
                    kind)],
            ["Slot", "number", ({slot}) => slot === undefined ? "" : `${slot}`],
            ["Primary", "", ({primary}) => primary ? nodeName(primary) : ""],
        ], colocation.rules));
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

/**
 * Add up the nodes' rows. Return the largest prefixes, each followed by its
 * largest longer ones.
 *
 * @param {import("./api.js").PrefixMemory[]} reports
 */
function rankPrefixes(reports) {
    /** @type {Map<string, import("./api.js").PrefixUsage>} */
    const sums = new Map();

    for (const row of reports.flatMap(({prefixes}) => prefixes)) {
        const {bytes, keys} = sums.get(row.prefix) || {bytes: 0, keys: 0};

        sums.set(row.prefix,
            {...row, bytes: bytes + row.bytes, keys: keys + row.keys});
    }
    const rows = [...sums.values()].sort((a, b) => b.bytes - a.bytes);

    return rows.filter(row => !row.parent).slice(0, PREFIXES).flatMap(top => [
        top,
        ...rows.filter(row => row.parent && row.parent === top.prefix &&
            row.bytes >= top.bytes * CHILD_SHARE_LEAST)
            .slice(0, CHILD_PREFIXES),
    ]);
}

/** @param {{nodes: {prefixmemory?: import("./api.js").PrefixMemory}[]}} all */
export function showPrefixMemory({nodes}) {
    const reports = nodes.flatMap(({prefixmemory}) => prefixmemory || []);
    /** @param {"bytes" | "keys" | "sampled_keys"} name */
    const total = name => reports.reduce((sum, row) => sum + row[name], 0);
    const isComplete = reports.every(report => report.complete);
    const rows = rankPrefixes(reports);

    fill(byId("sampled"), isComplete || rows.length === 0
        ? "All nodes, every copy" : "Every copy, estimated from " +
          `${format.percent(total("sampled_keys") / total("keys"))} of keys`);
    fill(byId("prefixmemory"), rows.length === 0
        ? empty(isComplete ? "There are no keys." : "Sampling\u2026")
        : table([
            ["Prefix", "", ({prefix, parent}) => html("div",
                parent ? "child" : "", prefix ? code(prefix) : "No prefix")],
            ["", "share medium",
                row => bar(row.bytes / total("bytes"), row.parent ? 7 : 1)],
            ["Share", "number",
                row => format.percent(row.bytes / total("bytes"))],
            ["Memory", "number", row => format.bytes(row.bytes)],
            ["Keys", "number medium", row => format.count(row.keys)],
        ], rows));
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
            ["Node", "", number => nodeName(number)],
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
