/** One node's own view, at the address #node-NUMBER. */

import {badge, byId, facts, fill, html} from "./dom.js";
import * as format from "./format.js";
import {labelOf, nameOf} from "./names.js";
import {address, bar, silence} from "./panels.js";

/**
 * @typedef {import("./model.js").RingNode} RingNode
 * @typedef {import("./api.js").Info} Info
 * @typedef {import("./dom.js").Child} Child
 * @typedef {import("./dom.js").Fact} Fact
 */

/** @returns {number | undefined} The node whose view is open. */
export function chosenNode() {
    const match = /^#node-(\d+)$/.exec(location.hash);

    return match ? Number(match[1]) : undefined;
}

/**
 * A change of the view hides the link that had the focus.
 *
 * @param {string} oldHash
 */
export function moveFocus(oldHash) {
    const links = [...byId("nodes").querySelectorAll("a")];

    if (chosenNode() !== undefined) byId("all-nodes").focus();
    else links.find(link => link.hash === oldHash)?.focus();
}

/**
 * @param {string} id
 * @param {Fact[]} rows
 */
function showFacts(id, rows) {
    fill(byId(id), rows.length === 0 ? silence() : facts(rows));
}

/**
 * @param {number} used
 * @param {number} limit
 * @returns {Child[]}
 */
export function usage(used, limit) {
    if (!(limit > 0)) return [`${format.bytes(used)}, no limit`];
    return [`${format.bytes(used)} of ${format.bytes(limit)} ` +
        `(${format.percent(used / limit)})`, bar(Math.min(used / limit, 1), 1)];
}

/**
 * @param {Info} info
 * @param {number} seconds Unix time.
 */
function ago({server}, seconds) {
    const age = Math.max(server.server_time_usec / 1e6 - seconds, 0);

    return `${format.duration(age)} ago, at ${format.time(seconds * 1000)}`;
}

/**
 * @param {RingNode} node
 * @param {number} slots
 * @returns {Fact[]}
 */
function identity(node, slots) {
    const {report} = node;

    return [
        ["State", badge(node.tone,
            node.loading ? `loading, ${node.loaded_percent}%` : node.state)],
        ["Address", address(node)],
        ["Rack", [node.rack, node.datacenter].filter(Boolean).join(", ")],
        ["Version", node.version],
        ["Uptime", report
            ? format.duration(report.info.server.uptime_in_seconds) : "\u2013"],
        ["Slots held", format.percent(node.owns / slots)],
    ];
}

/**
 * @param {RingNode} node
 * @param {Info} info
 * @returns {Fact[]}
 */
function memory(node, info) {
    return [
        ["Used", ...usage(node.memory_bytes, info.memory.maxmemory)],
        ["Resident", ...usage(info.memory.used_memory_rss,
            info.memory.maxmemory)],
        ["Data", format.bytes(info.memory.used_memory_dataset)],
        ["Saved by compression",
            format.bytes(info.memory.compression_saved_bytes || 0)],
        ["Key copies", format.count(node.keys)],
        ["When full", `${info.memory.maxmemory_policy}`],
        ["Evicted", format.plural(info.stats.evicted_keys, "key")],
    ];
}

/**
 * @param {Info} info
 * @returns {Fact[]}
 */
function disk(info) {
    const {persistence: saved} = info;
    const [free, total, backup] = ["dir_free_bytes", "dir_total_bytes",
        "last_backup_time"].map(name => Number(info.ring[name]));

    if (!saved) return [["Disk", "This version does not report it."]];
    return [
        ["File system", ...total > 0 ? usage(total - free, total) : ["\u2013"]],
        ["Commit log", ...saved.aof_enabled
            ? usage(saved.aof_current_size, saved.disk_max_bytes) : ["Off"],
        saved.log_error ? html("p", "fault", `${saved.log_error}`) : ""],
        ["Last snapshot", saved.rdb_saves > 0
            ? ago(info, saved.rdb_last_save_time) : "None since the start",
        `${saved.rdb_last_bgsave_status}` === "ok" ? ""
            : html("p", "fault", "The last attempt failed")],
        ["Last backup",
            backup > 0 ? ago(info, backup) : "None since the start"],
    ];
}

/**
 * @param {RingNode} node
 * @param {Info} info
 * @returns {Fact[]}
 */
function load({activity}, {clients, ring: {vitals}}) {
    /** @param {string} kind */
    const waits = kind => vitals?.[`${kind}_mean_us`]
        ? `${format.micros(vitals[`${kind}_mean_us`])}, ` +
          `p99 ${format.micros(vitals[`${kind}_p99_us`])}` : "\u2013";

    return [
        ["Clients", format.count(clients.connected_clients)],
        ["Commands/s", format.count(activity ? activity.commands : NaN)],
        ["Errors/s", format.count(activity ? activity.errors : NaN)],
        ["CPU", format.percent(activity ? activity.cpu : NaN)],
        ["Reads wait", waits("read")],
        ["Writes wait", waits("write")],
    ];
}

/**
 * Switch between the ring's view and the chosen node's, and fill the latter.
 *
 * @param {RingNode[]} nodes
 * @param {number} slots
 */
export function showNodeView(nodes, slots) {
    const number = chosenNode();
    const node = nodes.find(each => each.number === number);
    const info = node?.report?.info;

    document.body.classList.toggle("one-node", number !== undefined);
    for (const scope of document.querySelectorAll(".scope")) {
        fill(scope, number === undefined ? "All nodes" : "This node");
    }
    if (number === undefined) return;
    fill(byId("node-name"), node ? labelOf(node) : nameOf(number));
    showFacts("node-identity",
        node ? identity(node, slots) : [["State", "Not a member"]]);
    showFacts("node-memory", node && info ? memory(node, info) : []);
    showFacts("node-disk", info ? disk(info) : []);
    showFacts("node-load", node && info ? load(node, info) : []);
}
