/** The ring's totals: the tiles at the top, hints, repair and the disk tier. */

import {byId, empty, facts, fill, html} from "./dom.js";
import * as format from "./format.js";
import {countKeys, isFull, memoryShare, total, totalRate} from "./model.js";
import {labelOf} from "./names.js";
import {usage} from "./node_view.js";

/** @typedef {import("./model.js").RingNode} RingNode */

/**
 * @param {string} name
 * @param {string} value
 * @param {string} note
 */
function tile(name, value, note, tone = "") {
    return html("section", `card ${tone}`, html("h2", "", name),
        html("strong", "", value), html("small", "", note));
}

/** @param {RingNode[]} nodes */
function memoryTile(nodes) {
    const [fullest] =
        [...nodes].sort((a, b) => memoryShare(b) - memoryShare(a));
    const full = nodes.filter(isFull).length;

    if (!fullest || memoryShare(fullest) === 0) {
        const bytes = total(nodes, "memory", "used_memory_rss");

        return tile("Resident memory", format.bytes(bytes), "No limit");
    }
    return tile("Resident memory",
        format.percent(memoryShare(fullest)),
        full > 1 ? `${full} nodes are full`
            : `${labelOf(fullest)}${full > 0 ? " is full" : ", the fullest"}`,
        full > 0 ? "warn" : "");
}

/**
 * @param {RingNode[]} nodes
 * @param {number} slots
 */
function keysTile(nodes, slots) {
    const {isExact, keys} = countKeys(nodes, slots);

    return isExact ? tile("Keys", keys.toLocaleString(), "In all databases")
        : tile("Keys", format.count(Math.round(keys)), "Estimated from copies");
}

/**
 * @param {RingNode[]} nodes
 * @param {number} slots
 */
function showTiles(nodes, slots) {
    const hits = totalRate(nodes, "hits");
    const misses = totalRate(nodes, "misses");
    const [allHits, allMisses, evicted] =
        ["keyspace_hits", "keyspace_misses", "primary_evicted_keys"].map(
            name => total(nodes, "stats", name));

    fill(byId("tiles"),
        keysTile(nodes, slots),
        tile("Commands per second", format.count(totalRate(nodes, "commands")),
            `${format.count(totalRate(nodes, "errors"))} errors per second`),
        tile("Hit ratio", format.percent(hits / (hits + misses)),
            allHits + allMisses === 0 ? "No reads yet"
                : `${format.percent(allHits / (allHits + allMisses))} so far`),
        tile("Evictions per second", format.count(totalRate(nodes, "evicted")),
            `${format.plural(evicted, "key")} so far`),
        memoryTile(nodes));
}

/**
 * A figure that is normally zero, and otherwise stands out.
 *
 * @param {number} amount
 * @param {string} text
 */
function unusual(amount, text) {
    return amount > 0 ? html("span", "warn", text) : "None";
}

/** @param {RingNode[]} nodes */
function showHints(nodes) {
    const waiting = total(nodes, "ring", "hints_pending_count");
    const bytes = total(nodes, "ring", "hints_pending_bytes");
    const keepers = nodes.filter(
        node => total([node], "ring", "hints_pending_count") > 0);

    fill(byId("hints"), facts([
        ["Waiting", unusual(waiting,
            `${format.plural(waiting, "hint")}, ${format.bytes(bytes)}`)],
        ["Kept by", keepers.map(labelOf).join(", ") || "\u2013"],
        ["Handed off",
            format.plural(total(nodes, "ring", "hints_delivered"), "key")],
    ]));
}

/** @param {RingNode[]} nodes */
function showRepair(nodes) {
    const [dirty, unsettled, keys, bytes] = ["ring_dirty_slots",
        "ring_unsettled", "repair_keys", "repair_record_bytes"].map(
        name => total(nodes, "ring", name));

    fill(byId("repair"), facts([
        ["Behind", unusual(dirty, `A copy of ${format.plural(dirty, "slot")}`)],
        ["Not in sync", unusual(unsettled, format.plural(unsettled, "slot"))],
        ["Repaired", `${format.plural(keys, "key")}, ${format.bytes(bytes)}`],
    ]));
}

/** @param {RingNode[]} nodes */
function showTier(nodes) {
    const tiered = nodes.filter(
        node => total([node], "persistence", "disk_max_bytes") > 0);
    /** @param {string} name */
    const sum = name => total(tiered, "persistence", name);

    fill(byId("tier"), tiered.length === 0
        ? empty("Off. With disk-max-bytes, cold values move to disk.")
        : facts([
            ["Only on disk", format.plural(sum("disk_only_keys"), "value") +
                `, ${format.bytes(sum("disk_only_bytes"))}`],
            ["Read back", format.plural(sum("disk_reads"), "value")],
            ["Files", ...usage(sum("aof_current_size"), sum("disk_max_bytes")),
                sum("disk_full") === 0 ? "" : html("p", "fault",
                    `Full on ${format.plural(sum("disk_full"), "node")}`)],
        ]));
}

/**
 * @param {RingNode[]} nodes Those that do not answer add nothing.
 * @param {number} slots
 */
export function showSummary(nodes, slots) {
    showTiles(nodes, slots);
    showHints(nodes);
    showRepair(nodes);
    showTier(nodes);
}
