/** Poll the node and update the page. */

import {ApiError, get} from "./api.js";
import {Chart} from "./chart.js";
import {byId, fill, html} from "./dom.js";
import * as format from "./format.js";
import * as model from "./model.js";
import * as panels from "./panels.js";
import {drawRing} from "./ring.js";

/** @typedef {import("./api.js").Overview} Overview */

const POLL_MS = 2000;
const PROBLEMS_SHOWN = 6;

const traffic = new Chart(byId("traffic"), ["All", "Errors"], format.count);
const latency = new Chart(byId("latency"), ["Median", "p99"], format.micros);
const hits = new Chart(byId("hits"), ["Hits"], format.percent);
const memory =
    new Chart(byId("memory"), ["Resident", "Data"], format.bytes, 1024);

/** @type {model.RingNode[]} */
let nodes = [];
/** @type {import("./api.js").RingMap} */
const map = {map_hash: "", slots: 1, ranges: []};
/** @type {import("./api.js").KeyReport["placement"] | undefined} */
let placement;
/** @type {string | undefined} The key that was last looked up. */
let watchedKey;
let updatedAt = 0;
/** @type {Set<string>} The cards that this user may not see. */
const forbidden = new Set();

/**
 * @param {string} tone
 * @param {string} text
 */
function showVerdict(tone, text) {
    byId("verdict").className = `badge ${tone}`;
    fill(byId("verdict"), text);
    document.title = `${text} \u2013 Kula`;
}

/** @param {Overview} overview */
function showHealth(overview) {
    const problems = model.problemsOf(overview, nodes);
    const hidden = problems.splice(PROBLEMS_SHOWN).length;
    const tone = nodes.some(node => node.tone === "bad") ? "bad" : "warn";
    const list = byId("problems");

    if (hidden > 0) problems.push(`And ${hidden} more.`);
    list.hidden = problems.length === 0;
    list.className = `notice ${tone}`;
    fill(list, ...problems.map(text => html("li", "", text)));
    if (overview.status.loading) showVerdict("warn", "Starting");
    else if (list.hidden) showVerdict("good", "Healthy");
    else showVerdict(tone, tone === "bad" ? "Degraded" : "Needs attention");
}

/** @param {Overview} overview */
function showHeader({status}) {
    const self = nodes.find(node => node.self);

    fill(byId("ring-name"),
        ["", "kula"].includes(status.name) ? "" : `/ ${status.name}`);
    if (!self) return;
    fill(byId("viewpoint"),
        `As seen by node ${self.number} at ${format.time(updatedAt)}`);
    fill(byId("version"), `Kula ${self.version}`);
}

/** @param {Overview} overview */
function showCharts(overview) {
    const found = model.totalRate(nodes, "hits");
    const limit = model.totalMemory(nodes, "maxmemory");
    const answered = nodes.filter(node => node.report).length;

    traffic.add(model.totalRate(nodes, "commands"),
        model.totalRate(nodes, "errors"));
    latency.add(model.latencyQuantile(nodes, 0.5),
        model.latencyQuantile(nodes, 0.99));
    hits.add(found / (found + model.totalRate(nodes, "misses")));
    memory.add(model.totalMemory(nodes, "used_memory_rss"),
        model.totalMemory(nodes, "used_memory_dataset"));
    fill(byId("latency-kind"), model.measuresQuorums(overview)
        ? "Commands across nodes" : "Execution time");
    fill(byId("memory-limit"), format.plural(answered, "node") +
        (limit > 0 ? `, limit ${format.bytes(limit)}` : ""));
}

/** @param {unknown} error Undefined while the node answers. */
function showConnection(error) {
    const notice = byId("offline");

    notice.hidden = !error;
    document.querySelectorAll("main").forEach(
        main => main.classList.toggle("stale", Boolean(error)));
    if (!(error instanceof Error)) return;
    const isSilent = error instanceof ApiError && error.status === 0;

    showVerdict("bad", isSilent ? "Node unreachable" : "No data");
    fill(notice, html("strong", "", isSilent
        ? `The node at ${location.host} is unreachable. `
        : `Cannot update the console: ${error.message}. `),
    updatedAt ? `This page shows the state at ${format.time(updatedAt)}. ` : "",
    "Retrying. Other nodes may be working; each one has its own console.");
}

async function updateOverview() {
    /** @type {Overview} */
    const overview = await get("overview");
    const {status} = overview;

    if (status.map_hash !== map.map_hash) {
        const {ring} = await get("ring");

        if (!status.enabled) ring.ranges = [[0, ring.slots - 1, [0], 0]];
        Object.assign(map, ring);
    }
    nodes = model.nodesOf(overview, nodes);
    updatedAt = Date.now();
    showHeader(overview);
    showHealth(overview);
    showCharts(overview);
    drawRing(nodes, map.ranges, map.slots, placement);
    panels.showNodes(status, nodes);
    panels.showTransfers(overview);
    panels.showEvents(overview);
}

/**
 * Update a card that shows users' data.
 *
 * @param {string} name Of the card and of its path.
 * @param {(report: any) => void} show
 */
async function updatePrivate(name, show) {
    if (forbidden.has(name)) return;
    try {
        show(await get(name));
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (error.status !== 403) return;
        forbidden.add(name);
        panels.showError(name, error);
    }
}

/** @param {ApiError} error */
function showKeyError(error) {
    if (error.status === 403) watchedKey = undefined;
    placement = undefined;
    panels.showError("placement", error);
}

async function updateKey() {
    const key = watchedKey;

    if (key === undefined) return;
    try {
        const report = await get(`key?name=${encodeURIComponent(key)}`);

        if (key !== watchedKey) return;
        placement = report.placement;
        panels.showKey(key, report, nodes);
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (key === watchedKey) showKeyError(error);
    }
    drawRing(nodes, map.ranges, map.slots, placement);
}

async function poll() {
    try {
        await updateOverview();
        showConnection(undefined);
        await updateKey();
        await updatePrivate("slowlog", panels.showSlowLog);
        await updatePrivate("hotkeys", panels.showHotKeys);
    } catch (error) {
        showConnection(error);
    }
    setTimeout(poll, POLL_MS);
}

byId("lookup").addEventListener("submit", event => {
    event.preventDefault();
    watchedKey = /** @type {HTMLInputElement} */ (byId("key")).value;
    updateKey();
});
poll();
