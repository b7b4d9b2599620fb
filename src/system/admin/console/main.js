/** Poll the node and update the page. */

import {ApiError, currentLogin, get} from "./api.js";
import * as charts from "./charts.js";
import {byId, fill, html} from "./dom.js";
import * as format from "./format.js";
import * as model from "./model.js";
import {labelOf, learnNames, nameOf} from "./names.js";
import {chosenNode, moveFocus, showNodeView} from "./node_view.js";
import * as panels from "./panels.js";
import {afterClick, repeat} from "./refresh.js";
import {drawRing} from "./ring.js";
import {askForLogin, expireLogin, signInButton, startSignIn}
    from "./sign_in.js";
import {showSummary} from "./summary.js";

/** @typedef {import("./api.js").Overview} Overview */

const AGE_MAX_MS = 9000; // older figures are not shown as current
const HISTORY_MS = 30000;
const PROBLEMS_SHOWN = 6;

/** @type {model.RingNode[]} */
let nodes = [];
/** @type {import("./api.js").RingMap} */
const map = {map_hash: "", slots: 1, primaries: []};
/** @type {import("./api.js").KeyReport["placement"] | undefined} */
let placement;
/** @type {string | undefined} The key that was last looked up. */
let watchedKey;
let updatedAt = 0;
let historyAt = -Infinity;
/** @type {unknown} Why the page is not current. */
let trouble;
/** @type {Set<string>} The cards that this user may not see. */
const forbidden = new Set();

function showTitle() {
    const number = chosenNode();

    document.title = [byId("verdict").textContent,
        number === undefined ? "" : nameOf(number),
        `Kula ${byId("ring-name").textContent}`,
    ].filter(Boolean).join(" \u2013 ");
}

/**
 * @param {string} tone
 * @param {string} word
 * @param {string} reason
 */
function showVerdict(tone, word, reason) {
    byId("verdict").className = `badge ${tone}`;
    fill(byId("verdict"), word);
    fill(byId("reason"), reason);
    showTitle();
}

/** What deserves a look, but does not change the verdict. */
function remarks() {
    return nodes.flatMap(node => [
        node.state === "probation" ? `${labelOf(node)} is on probation.` : "",
        node.activity?.refusals.length ? `${labelOf(node)} answers ` +
            `${node.activity.refusals.join(" and ")}.` : "",
    ]).filter(Boolean);
}

/** @param {Overview} overview */
function showHealth({health}) {
    const {verdict: word, findings, notes} = health;
    const lines = [...health.causes.map(format.visible), ...remarks()];
    const hidden = lines.splice(PROBLEMS_SHOWN).length;
    const tone = word === "NOT HEALTHY" ? "bad" : "warn";
    const list = byId("problems");

    if (hidden > 0) lines.push(`And ${hidden} more.`);
    list.hidden = lines.length === 0;
    byId("health").hidden = list.hidden && findings.length === 0;
    byId("health").className = `notice shared ${tone}`;
    panels.showFindings("findings", findings, nodes);
    panels.showFindings("notes", notes, nodes);
    byId("notes").hidden = notes.length === 0;
    fill(list, ...lines.map((text, index) =>
        html("li", index === 0 ? "lead" : "", text)));
    showVerdict(word === "HEALTHY" ? "good" : tone, word,
        format.visible(health.headline || health.reason));
}

/** @param {Overview} overview */
function showHeader({status}) {
    const self = nodes.find(node => node.self);

    fill(byId("ring-name"),
        ["", "kula"].includes(status.name) ? "" : `/ ${status.name}`);
    if (!self) return;
    fill(byId("viewpoint"),
        `As seen by ${labelOf(self)} at ${format.time(updatedAt)}`);
    fill(byId("version"), `Kula ${self.version}`);
}

/** @param {Overview} overview */
function showCharts(overview) {
    const fullest = Math.max(...nodes.map(model.memoryShare));
    const kept = model.total(nodes, "memory", "used_memory_protected");

    charts.addPoint(model.figuresOf(overview, nodes));
    fill(byId("latency-kind"), model.measuresQuorums(overview)
        ? "Commands across nodes" : "Execution time");
    fill(byId("memory-limit"), "Every copy" +
        (fullest > 0 ? `; fullest node at ${format.percent(fullest)}` : "") +
        (kept > 0 ? `, ${format.bytes(kept)} protected` : ""));
}

/** @param {ApiError} error */
function showDenial({status, message}) {
    const isAnonymous = status === 401;

    showVerdict("warn", isAnonymous ? "Not signed in" : "No access", "");
    fill(byId("offline"), ...isAnonymous
        ? [signInButton(), " to see this console."]
        : [html("strong", "", `${message}. `),
            signInButton("Sign in as another user")]);
}

/** @param {Error} error */
function showFailure(error) {
    const isSilent = error instanceof ApiError && error.status === 0;

    showVerdict("bad", isSilent ? "Node unreachable" : "No data", "");
    fill(byId("offline"), html("strong", "", isSilent
        ? `The node at ${location.host} is unreachable. `
        : `Cannot update the console: ${error.message}. `),
    updatedAt ? `This page shows the state at ${format.time(updatedAt)}. ` : "",
    "Retrying. Other nodes may be working; each one has its own console.");
}

/** @param {unknown} error */
function isDenial(error) {
    return error instanceof ApiError && error.isDenial;
}

/** @param {unknown} error Undefined while the node answers. */
function showConnection(error) {
    const main = byId("main");

    trouble = error;
    byId("offline").hidden = !error;
    byId("offline").className = `notice ${isDenial(error) ? "warn" : "bad"}`;
    main.classList.toggle("stale", Boolean(error));
    main.hidden = isDenial(error);
    if (main.hidden) showDenial(/** @type {ApiError} */ (error));
    else if (error instanceof Error) showFailure(error);
}

/**
 * Several slow answers, or a computer's sleep, age the figures without any
 * request failing. A hidden tab is left alone, since browsers delay its polls.
 */
function checkAge() {
    if (trouble || !updatedAt || document.hidden) return;
    if (Date.now() - updatedAt > AGE_MAX_MS) {
        showConnection(new Error("the node has not answered yet"));
    }
}

/**
 * Primaries move without a change of the map's hash.
 *
 * @param {Overview} overview
 */
function isMapStale({status, nodes: reports}) {
    /** @param {number} number */
    const drawn = number => map.primaries.filter(run => run[2] === number)
        .reduce((sum, [first, last]) => sum + last - first + 1, 0);

    return status.map_hash !== map.map_hash ||
        performance.now() - historyAt > HISTORY_MS ||
        reports.some(({number, info: {ring: {vitals}}}) =>
            vitals && vitals.primary_slots !== drawn(number));
}

async function updateOverview() {
    /** @type {Overview} */
    const overview = await get("overview");
    const {status} = overview;

    if (isMapStale(overview)) {
        const {ring} = await get("ring");

        // A node on its own elects no primary.
        if (status.nodes.length === 1) {
            ring.primaries = [[0, ring.slots - 1, status.nodes[0].number]];
        }
        Object.assign(map, ring);
    }
    if (performance.now() - historyAt > HISTORY_MS) {
        historyAt = performance.now();
        charts.setHistory((await get("history")).history);
    }
    updatedAt = Date.now();
    await afterClick();
    showConnection(undefined);
    learnNames([...status.removed_names, ...status.nodes]);
    nodes = model.nodesOf(overview, nodes);
    showHeader(overview);
    showHealth(overview);
    showCharts(overview);
    drawRing(nodes, map.primaries, map.slots, placement);
    showSummary(nodes, status.slots);
    panels.showNodes(status, nodes);
    showNodeView(nodes, status.slots);
    panels.showVitals(status, nodes);
    panels.showLinks(nodes);
    panels.showTransfers(overview);
    panels.showScale(overview);
    panels.showEvents(overview);
}

/**
 * Update a card that shows users' data.
 *
 * @param {string} name Of the card and of its path.
 * @param {(report: any) => void} show
 */
async function updatePrivate(name, show) {
    const asker = JSON.stringify(currentLogin());

    if (forbidden.has(name) || trouble) return;
    const report = await get(name).catch(error => error);

    await afterClick();
    if (asker !== JSON.stringify(currentLogin())) return;
    if (report instanceof ApiError) {
        if (report.isDenial) forbidden.add(name);
        if (report.status !== 0) panels.showError(name, report);
        return;
    }
    const chosen = chosenNode();

    if (chosen !== undefined && report.nodes) {
        report.nodes = report.nodes.filter(
            (/** @type {any} */ node) => node.number === chosen);
    }
    if (report.nodes?.length === 0) fill(byId(name), panels.silence());
    else show(report);
}

/** @param {ApiError} error */
function showKeyError(error) {
    if (error.isDenial) watchedKey = undefined;
    placement = undefined;
    panels.showError("placement", error);
}

async function updateKey() {
    const key = watchedKey;

    if (key === undefined) return;
    try {
        const report = await get(`key?name=${encodeURIComponent(key)}`);

        await afterClick();
        if (key !== watchedKey) return;
        placement = report.placement;
        panels.showKey(key, report, nodes);
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (key === watchedKey) showKeyError(error);
    }
    drawRing(nodes, map.primaries, map.slots, placement);
}

async function updateKeyCards() {
    if (!trouble) await updateKey();
    await updatePrivate("slowlog", panels.showSlowLog);
    await updatePrivate("hotkeys", panels.showHotKeys);
    await updatePrivate("prefixmemory", panels.showPrefixMemory);
    await updatePrivate("colocation", panels.showColocation);
    for (const card of document.querySelectorAll(".optional")) {
        card.classList.toggle("idle", card.querySelector(".empty") !== null);
    }
}

async function poll() {
    const asker = JSON.stringify(currentLogin());
    const isBack = !updatedAt || trouble;

    try {
        await updateOverview();
        if (!isBack) return;
        forbidden.clear();
        hurryCards();
    } catch (error) {
        if (asker !== JSON.stringify(currentLogin())) return;
        if (error instanceof ApiError && error.status === 401) {
            if (currentLogin()) expireLogin();
            else if (!isDenial(trouble)) askForLogin();
        }
        showConnection(error);
    }
}

// The cards have a loop of their own, so that they cannot delay the verdict.
const hurryOverview = repeat(poll);
const hurryCards = repeat(async () => {
    if (updatedAt) await updateKeyCards();
});

setInterval(checkAge, 500);
document.addEventListener("visibilitychange", hurryOverview);
startSignIn(() => {
    forbidden.clear();
    hurryOverview();
    hurryCards();
});
byId("lookup").addEventListener("submit", event => {
    event.preventDefault();
    watchedKey = /** @type {HTMLInputElement} */ (byId("key")).value;
    updateKey();
});
addEventListener("hashchange", ({oldURL}) => {
    showNodeView(nodes, map.slots);
    showTitle();
    moveFocus(new URL(oldURL).hash);
    scrollTo(0, 0);
    charts.draw();
    for (const name of ["slowlog", "hotkeys"]) {
        if (!forbidden.has(name)) fill(byId(name)); // they were of other nodes
    }
    hurryCards();
});
