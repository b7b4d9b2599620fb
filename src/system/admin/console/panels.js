/** The tables and lists. Each function fills one card. */

import {badge, byId, coloured, empty, fill, html, keyed, table} from "./dom.js";
import * as format from "./format.js";
import {isFull} from "./model.js";
import {labelOf, nameOf, withNames} from "./names.js";
import {signInButton} from "./sign_in.js";

/**
 * @typedef {import("./model.js").RingNode} RingNode
 * @typedef {import("./api.js").Overview} Overview
 * @typedef {import("./dom.js").Child} Child
 */

const DEFAULT_PORT = 6379;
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
    return keyed(element, number);
}

/** @param {string} text */
function code(text) {
    return html("code", "", format.visible(text) || "\"\"");
}

/** @param {string} text If it is long, only its tooltip has all of it. */
function argument(text) {
    const characters = [...text];

    if (characters.length <= ARGUMENT_LENGTH) return code(text);
    const element =
        code(`${characters.slice(0, ARGUMENT_LENGTH).join("")}\u2026`);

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

/** What a card says instead of a node's figures. */
export function silence() {
    return empty("The node does not answer.");
}

/**
 * @param {string | number} key
 * @param {Child[]} head
 * @param {...Child} body
 */
function entry(key, head, ...body) {
    return keyed(
        html("div", "entry", html("div", "head", ...head), ...body), key);
}

/**
 * @param {RingNode} node
 * @param {"memory" | "clients"} section
 * @param {string} name
 */
function field({report}, section, name) {
    return report ? report.info[section][name] : NaN;
}

/** @param {RingNode} node It has no number until it has joined. */
function keyOfNode(node) {
    return node.number || address(node);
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
        ["Key copies", "number medium", node => format.count(node.keys)],
        ["Clients", "number wide",
            node => format.count(field(node, "clients", "connected_clients"))],
        ["Cmd/s", "number",
            ({activity}) => format.count(activity ? activity.commands : NaN)],
        ["CPU", "number medium",
            ({activity}) => format.percent(activity ? activity.cpu : NaN)],
        ["Used memory", "number", node => [
            format.bytes(node.report ? node.memory_bytes : NaN),
            html("small", "", limitOf(field(node, "memory", "maxmemory"))),
        ]],
    ], nodes, keyOfNode));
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
    ], nodes, keyOfNode));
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
        ], rows, ({a, b}) => `${a.number} ${b.number}`));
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

    return entry(number, [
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
 * Aim a kula-ctl command at the node that serves the page, as kula-ctl status
 * does. Without an address, it could reach another ring.
 *
 * @param {string} command
 * @param {RingNode[]} nodes
 */
function aimed(command, nodes) {
    const self = nodes.find(node => node.self);
    const host = self?.host || location.hostname.replace(/[[\]]/g, "");
    const port = self?.port || DEFAULT_PORT;

    return command.replace(/^kula-ctl/, name => name +
        (host === "127.0.0.1" ? "" : ` -h ${host}`) +
        (port === DEFAULT_PORT ? "" : ` -p ${port}`));
}

/**
 * @param {string} id
 * @param {import("./api.js").Finding[]} findings
 * @param {RingNode[]} nodes
 */
export function showFindings(id, findings, nodes) {
    fill(byId(id), ...findings.map(({kind, text, command}) => keyed(
        html("li", kind, text,
            ...command ? [" ", code(aimed(command, nodes))] : []),
        `${kind} ${command}`)));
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
    ], scale.signals, ({name}) => name),
    entry("state", [], html("p", "", withNames(scale.state))));
}

/** @param {Overview} overview */
export function showEvents({events = []}) {
    const rows = events.map(({time_ms: at, source, action, text}) => entry(at, [
        badge(TONES[action] ?? "", action),
        html("p", "", withNames(text), " ", html("small", "", source)),
        html("small", "", format.time(at)),
    ])).reverse();

    fill(byId("events"),
        ...rows.length > 0 ? rows : [empty("Nothing has happened yet.")]);
}

/** @param {import("./api.js").SlowLogs} logs */
export function showSlowLog({nodes}) {
    const all = nodes.flatMap(({number, slowlog}) =>
        slowlog.map(slow => ({...slow, number, key: `${number} ${slow.id}`})));
    const rows = all.sort((a, b) => b.time_s - a.time_s || b.id - a.id)
        .slice(0, SLOW_ENTRIES).map(slow => entry(slow.key, [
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
        ], colocation.rules, ({prefix}) => prefix));
}

/** @param {import("./api.js").HotKey} row */
function idOfHotKey({db, key_bytes, key}) {
    return `${db} ${key_bytes} ${key}`;
}

/** @param {import("./api.js").HotKey} row */
function nameOfHotKey({key, key_bytes}) {
    if (key_bytes <= HOT_KEY_NAME_BYTES) return [code(key)];
    // The server's cut can leave the first bytes of a character.
    return [code(key.replace(/\\x[c-f][\da-f](\\x[89ab][\da-f]){0,2}$/, "")),
        "\u2026"];
}

/** @param {import("./api.js").HotKeys} report */
export function showHotKeys({nodes}) {
    /** @type {Map<string, import("./api.js").HotKey>} */
    const sums = new Map();

    for (const row of nodes.flatMap(({hotkeys = []}) => hotkeys)) {
        const id = idOfHotKey(row);
        const sum = sums.get(id) || {...row, reads_per_s: 0, writes_per_s: 0};

        sum.reads_per_s += row.reads_per_s;
        sum.writes_per_s += row.writes_per_s;
        sums.set(id, sum);
    }
    const rows = [...sums.values()].sort((a, b) =>
        b.reads_per_s + b.writes_per_s - a.reads_per_s - a.writes_per_s);

    fill(byId("hotkeys"), rows.length === 0 ? empty("No key stands out.")
        : table([
            ["Key", "", nameOfHotKey],
            ["DB", "number", row => String(row.db)],
            ["Reads/s", "number", row => format.count(row.reads_per_s)],
            ["Writes/s", "number", row => format.count(row.writes_per_s)],
        ], rows.slice(0, HOT_KEYS), idOfHotKey));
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
            ["Key copies", "number medium", row => format.count(row.keys)],
        ], rows, ({prefix}) => prefix));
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
        ], numbers, number => number));
}

/**
 * @param {string} id The card's body.
 * @param {import("./api.js").ApiError} error
 */
export function showError(id, error) {
    fill(byId(id), error.status === 401
        ? empty(signInButton(), " to see keys and commands.")
        : empty(`Not available: ${error.message}. `,
            error.isDenial ? signInButton("Sign in as another user") : ""));
}
