/** The ring's verdict, problems and findings, as kula-ctl status has them. */

import {plural} from "./format.js";
import {labelOf} from "./names.js";

/**
 * @typedef {import("./api.js").Overview} Overview
 * @typedef {import("./api.js").Finding} Finding
 * @typedef {import("./model.js").RingNode} RingNode
 */

const NAMES_LISTED = 6;
// The kinds of findings (diagnosis/diagnosis.h), in the order of kula-ctl.
const KINDS = ["unusable", "certificate", "failing", "full", "working", "setup",
    "fix", "sick", "clock"];
const SETUP_KINDS = ["unusable", "certificate", "setup"];
const OWN_KINDS = [...SETUP_KINDS, "full"];
const FAILING_KINDS = ["unusable", "failing", "full"];
const DEGRADING_KINDS = ["certificate", "sick", "clock"];

/**
 * The serving node's findings, and those that other nodes have about
 * themselves.
 *
 * @param {Overview} overview
 * @param {RingNode[]} nodes
 * @returns {Finding[]} The most urgent first.
 */
export function findingsOf({status}, nodes) {
    /** @type {Map<string, {finding: Finding, at: RingNode[]}>} */
    const byText = new Map();
    const reporting = nodes.filter(node => node.self || node.report?.findings);

    for (const node of reporting) {
        const all = node.self ? status.findings : node.report?.findings || [];

        for (const finding of all) {
            const row = byText.get(finding.text) || {finding, at: []};

            if (!node.self && !OWN_KINDS.includes(finding.kind)) continue;
            row.at.push(node);
            byText.set(finding.text, row);
        }
    }
    return [...byText.values()].map(({finding, at}) => {
        const more = at.length - NAMES_LISTED;
        const names = at.slice(0, NAMES_LISTED).map(labelOf).join(", ") +
            (more > 0 ? ` and ${more} more` : "");

        return SETUP_KINDS.includes(finding.kind) &&
            at.length < reporting.length
            ? {...finding, text: `At ${names}: ${finding.text}`} : finding;
    }).sort((a, b) => rankOf(a) - rankOf(b));
}

/** @param {Finding} finding */
function rankOf({kind}) {
    return KINDS.includes(kind) ? KINDS.indexOf(kind) : KINDS.length;
}

/**
 * What makes the ring NOT HEALTHY, by the rules of ctl/status/status.c. A node
 * on probation has all its copies.
 *
 * @param {Overview} overview
 * @param {RingNode[]} nodes
 * @returns {string[]} The most important first.
 */
export function problemsOf({status, topology}, nodes) {
    const live = nodes.filter(node => node.tone !== "bad");
    /** @param {"hints" | "unsettled" | "dirty_slots"} name */
    const total = name => live.reduce((sum, node) => sum + node[name], 0);
    const behind = total("unsettled") + total("dirty_slots");
    /** @param {RingNode} node */
    const state = node => `${labelOf(node)} is ${node.state}.`;

    if (status.loading) {
        return ["This node is loading its data or has not found its ring."];
    }
    return [
        ...nodes.filter(node => node.tone === "bad").map(state),
        status.refuses_writes &&
            `This node refuses writes: ${status.refuses_writes}.`,
        ...live.filter(node => node.tone !== "good" &&
            node.state !== "probation").map(state),
        status.pending > 0 || topology?.busy ? "A change is in progress." : "",
        behind > 0 ? `${plural(behind, "slot")} to sync.` : "",
        total("hints") > 0
            ? `${plural(total("hints"), "hinted write")} to deliver.` : "",
    ].filter(Boolean);
}

/**
 * What deserves a look, but does not change the verdict.
 *
 * @param {RingNode[]} nodes
 */
export function remarksOf(nodes) {
    return nodes.flatMap(node => [
        node.state === "probation" ? `${labelOf(node)} is on probation.` : "",
        node.activity?.refusals.length ? `${labelOf(node)} answers ` +
            `${node.activity.refusals.join(" and ")}.` : "",
    ]).filter(Boolean);
}

/**
 * The verdict in the words of kula-ctl status.
 *
 * @param {string[]} problems
 * @param {Finding[]} findings
 * @returns {{word: string, reason: string}}
 */
export function verdictOf(problems, findings) {
    const failure = findings.find(({kind}) => FAILING_KINDS.includes(kind));
    const flaw = findings.find(({kind}) => DEGRADING_KINDS.includes(kind));

    if (failure || problems.length > 0) {
        return {
            word: "NOT HEALTHY",
            reason: [problems[0], failure?.text].filter(Boolean).join(" "),
        };
    }
    return flaw ? {word: "DEGRADED", reason: flaw.text}
        : {word: "HEALTHY", reason: ""};
}
