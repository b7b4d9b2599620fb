/** Derive node states and rates from successive overviews. */

/**
 * @typedef {import("./api.js").Overview} Overview
 * @typedef {import("./api.js").NodeReport} NodeReport
 * @typedef {import("./api.js").Fields} Fields
 *
 * @typedef {object} Activity Of one node between two overviews, per second.
 * @property {number} commands
 * @property {number} errors
 * @property {number} hits
 * @property {number} misses
 * @property {number} evicted
 * @property {number} expired
 * @property {number} ownerReads
 * @property {number} localReads
 * @property {number} refusedLeases
 * @property {number} busBytes
 * @property {number} crossRackBytes
 * @property {number} cpu In cores; NaN for an older node.
 * @property {string[]} refusals Error prefixes that indicate a fault.
 * @property {Map<number, number>} latency Counts by upper bound, in us.
 *
 * @typedef {import("./api.js").Member & {
 *     state: string, tone: string, report?: NodeReport, activity?: Activity
 * }} RingNode
 */

const FAULTS = ["OOM", "MISCONF", "NOQUORUM", "UNCERTAIN"];
const FULL_SHARE = 0.9; // eviction keeps a node a little below its limit

/**
 * In a ring, most of a command's time is spent waiting for other nodes.
 *
 * @param {Overview} overview
 */
export function measuresQuorums({status}) {
    return status.nodes.filter(node => node.health !== "removed").length > 1;
}

/**
 * @param {NodeReport} report
 * @param {boolean} ofQuorums
 * @returns {Fields[]} Cumulative counts by upper bound.
 */
function histograms(report, ofQuorums) {
    const {ring} = report.info;

    return ofQuorums
        ? [ring.coordinator_latency_read, ring.coordinator_latency_write]
        : Object.values(report.latency).map(row => row.histogram_usec);
}

/**
 * @param {Map<number, number>} buckets
 * @param {Fields[]} cumulative
 * @param {number} factor
 */
function addBuckets(buckets, cumulative, factor) {
    for (const histogram of cumulative) {
        let below = 0;

        for (const [name, upTo] of Object.entries(histogram)) {
            const bound = Number(name.replace("le_", ""));

            if (Number.isNaN(bound)) continue;
            buckets.set(
                bound, (buckets.get(bound) || 0) + factor * (upTo - below));
            below = upTo;
        }
    }
}

/**
 * @param {NodeReport} now
 * @param {NodeReport} before
 * @param {boolean} ofQuorums
 * @returns {Activity | undefined} Nothing after a restart or a reset.
 */
function activityOf(now, before, ofQuorums) {
    const [a, b] = [now.info, before.info];
    const seconds =
        (a.server.server_time_usec - b.server.server_time_usec) / 1e6;
    /** @param {string} name */
    const rate = name => (a.stats[name] - b.stats[name]) / seconds;
    /** @param {string} name An older node lacks some. */
    const ringRate = name =>
        (Number(a.ring[name]) - Number(b.ring[name])) / seconds || 0;
    /** @type {(info: typeof a, prefix: string) => number} */
    const errors = (info, prefix) =>
        (info.errorstats[`errorstat_${prefix}`] || {count: 0}).count;
    /** @param {typeof a} info */
    const cpu = info =>
        info.cpu ? info.cpu.used_cpu_user + info.cpu.used_cpu_sys : NaN;
    const commands = rate("total_commands_processed");
    const latency = new Map();

    if (a.server.run_id !== b.server.run_id || seconds <= 0 || commands < 0) {
        return undefined;
    }
    addBuckets(latency, histograms(now, ofQuorums), 1);
    addBuckets(latency, histograms(before, ofQuorums), -1);
    return {
        commands,
        errors: rate("total_error_replies"),
        hits: rate("keyspace_hits"),
        misses: rate("keyspace_misses"),
        evicted: rate("primary_evicted_keys") || 0,
        expired: rate("primary_expired_keys") || 0,
        ownerReads: ringRate("owner_reads"),
        localReads: ringRate("local_reads"),
        refusedLeases: ringRate("read_leases_refused"),
        busBytes: ringRate("bus_input_bytes"),
        crossRackBytes: ringRate("cross_rack_input_bytes"),
        cpu: (cpu(a) - cpu(b)) / seconds,
        refusals: FAULTS.filter(name => errors(a, name) > errors(b, name)),
        latency,
    };
}

/**
 * A node that is loading has no map, and knows the others from its last run.
 *
 * @param {import("./api.js").Status} status
 */
function isBlind({nodes}) {
    return nodes.some(node => node.self && node.loading);
}

/**
 * @param {import("./api.js").Member} member
 * @param {Overview} overview
 */
function stateOf(member, {status, topology}) {
    const row = topology && topology.nodes.find(
        ({number}) => number === member.number);

    if (member.loading) return "loading";
    if (isBlind(status)) return "unknown";
    if (member.health !== "up") return member.health;
    if (!member.reachable) return "unreachable";
    if (member.phase !== "fresh" && row && row.role !== "member") {
        return row.role;
    }
    return member.phase === "normal" ? "up" : member.phase;
}

/** @param {string} state */
function toneOf(state) {
    if (["down", "suspect", "unreachable"].includes(state)) return "bad";
    return ["up", "spare"].includes(state) ? "good" : "warn";
}

/**
 * @param {import("./api.js").Member} a
 * @param {import("./api.js").Member} b
 */
function byNumber(a, b) {
    return a.number - b.number;
}

/**
 * @param {Overview} overview
 * @param {RingNode[]} previous The last result.
 * @returns {RingNode[]}
 */
export function nodesOf(overview, previous) {
    const ofQuorums = measuresQuorums(overview);
    const members = overview.status.nodes.filter(
        member => member.health !== "removed");

    return members.sort(byNumber).map(member => {
        /** @param {{number: number}} other */
        const isSame = other => other.number === member.number;
        const report = overview.nodes.find(isSame);
        const before = (previous.find(isSame) || {}).report;
        const state = stateOf(member, overview);

        return {
            ...member, state, tone: toneOf(state), report,
            owns: isBlind(overview.status) ? NaN : member.owns,
            keys: state === "unknown" ? NaN : member.keys,
            activity: report && before && activityOf(report, before, ofQuorums),
        };
    });
}

/**
 * @param {RingNode[]} nodes
 * @param {Exclude<keyof Activity, "refusals" | "latency">} name
 * @returns {number} NaN if no node has a rate yet.
 */
export function totalRate(nodes, name) {
    const rates = nodes.flatMap(({activity}) => activity ? activity[name] : []);

    return rates.length > 0 ? rates.reduce((a, b) => a + b) : NaN;
}

/**
 * Add up a field of INFO. An older node lacks some.
 *
 * @param {RingNode[]} nodes
 * @param {"memory" | "stats" | "ring" | "persistence"} section
 * @param {string} name
 */
export function total(nodes, section, name) {
    return nodes.reduce((sum, {report}) =>
        sum + Number(report?.info[section]?.[name] ?? 0), 0);
}

/**
 * Count each key at its primary, as DBSIZE does. Unless each slot has one that
 * answers, estimate the number from the copies.
 *
 * @param {RingNode[]} nodes
 * @param {number} slots
 */
export function countKeys(nodes, slots) {
    /** @param {(node: RingNode) => number | undefined} pick */
    const sum = pick => nodes.filter(node => node.report && !node.loading)
        .reduce((all, node) => all + (pick(node) ?? 0), 0);
    const isExact = sum(({report}) => report?.census?.slots) === slots;

    return {isExact, keys: isExact ? sum(({report}) => report?.census?.keys)
        : sum(node => node.keys) * slots / sum(node => node.owns)};
}

/**
 * @param {RingNode} node
 * @returns {number} Of maxmemory; 0 without a limit or an answer.
 */
export function memoryShare({report}) {
    const memory = report?.info.memory;

    return memory?.maxmemory ? memory.used_memory_rss / memory.maxmemory : 0;
}

/** @param {RingNode} node */
export function isFull(node) {
    return memoryShare(node) >= FULL_SHARE;
}

/**
 * Interpolate within a bucket, whose lower bound is half its upper one.
 *
 * @param {RingNode[]} nodes
 * @param {number} fraction
 * @returns {number} Microseconds; NaN without requests.
 */
function latencyQuantile(nodes, fraction) {
    const merged = new Map();

    for (const {activity} of nodes) {
        for (const [bound, amount] of activity ? activity.latency : []) {
            if (amount <= 0) continue;
            merged.set(bound, (merged.get(bound) || 0) + amount);
        }
    }
    let rank = fraction * [...merged.values()].reduce((a, b) => a + b, 0);

    for (const [bound, amount] of [...merged].sort((a, b) => a[0] - b[0])) {
        if (rank <= amount) return bound * (1 + rank / amount) / 2;
        rank -= amount;
    }
    return NaN;
}

/**
 * A point like those of the server's history (admin/history.c).
 *
 * @param {Overview} overview
 * @param {RingNode[]} nodes
 * @returns {import("./api.js").Figures}
 */
export function figuresOf(overview, nodes) {
    const cpus = nodes.map(({activity}) => activity ? activity.cpu : NaN)
        .filter(Number.isFinite);

    return {
        time_ms: overview.time_ms,
        commands_per_s: totalRate(nodes, "commands"),
        errors_per_s: totalRate(nodes, "errors"),
        hits_per_s: totalRate(nodes, "hits"),
        misses_per_s: totalRate(nodes, "misses"),
        evicted_per_s: totalRate(nodes, "evicted"),
        expired_per_s: totalRate(nodes, "expired"),
        owner_reads_per_s: totalRate(nodes, "ownerReads"),
        local_reads_per_s: totalRate(nodes, "localReads"),
        refused_leases_per_s: totalRate(nodes, "refusedLeases"),
        bus_bytes_per_s: totalRate(nodes, "busBytes"),
        cross_rack_bytes_per_s: totalRate(nodes, "crossRackBytes"),
        cpu_mean: cpus.reduce((a, b) => a + b, 0) / cpus.length,
        cpu_busiest: cpus.length > 0 ? Math.max(...cpus) : NaN,
        resident_bytes: total(nodes, "memory", "used_memory_rss"),
        dataset_bytes: total(nodes, "memory", "used_memory_dataset"),
        latency_median_us: latencyQuantile(nodes, 0.5),
        latency_p99_us: latencyQuantile(nodes, 0.99),
    };
}
