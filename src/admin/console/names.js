/**
 * What nodes are called. The ring assigns numbers in any order, so a node that
 * has a node-name never appears under its number.
 */

import {visible} from "./format.js";

const SHORT_LENGTH = 3;
const NODE_LIST = /\bnode (\d+(?:, \d+(?=[,:]| \(|$))*)/g;

/** @type {Map<number, string>} */
let names = new Map();
let sharedLength = 0;

/**
 * The length of the start that all texts share, without splitting a number.
 *
 * @param {string[]} texts
 */
function sharedStart(texts) {
    let start = texts.length > 1 ? texts[0] : "";

    for (const text of texts) {
        while (!text.startsWith(start) || (start && text === start)) {
            start = start.slice(0, -1);
        }
    }
    return start.replace(/\d+$/, "").length;
}

/** @param {import("./api.js").Member[]} members Including removed ones. */
export function learnNames(members) {
    const named = members.filter(({name, number}) => name && number > 0);

    names = new Map(named.map(({number, name}) => [number, visible(name)]));
    sharedLength = sharedStart([...new Set(named
        .filter(({health}) => health !== "removed")
        .map(({name}) => visible(name)))]);
}

/** @param {number} number */
export function nameOf(number) {
    return names.get(number) || `Node ${number}`;
}

/**
 * A member that waits for its number has only its name.
 *
 * @param {{number: number, name: string}} member
 */
export function labelOf({number, name}) {
    return visible(name) || nameOf(number);
}

/**
 * The part of a name that tells it from the others: "4" for "cache-4".
 *
 * @param {{number: number, name: string}} member
 */
export function shortLabelOf({number, name}) {
    if (!name) return names.size > 0 ? `#${number}` : `${number}`;
    const rest = visible(name).slice(sharedLength) || visible(name);
    const word = /\d+$|[\p{L}\d]+/u.exec(names.size > 1 ? rest
        : rest.replace(/^.*\D(?=\d+$)/, ""));

    return word ? word[0].slice(0, SHORT_LENGTH) : "?";
}

/**
 * Replace "node 3" and "node 3, 4" in one of the server's sentences.
 *
 * @param {string} text
 */
export function withNames(text) {
    return text.replace(NODE_LIST, (all, list) => {
        /** @type {number[]} */
        const numbers = list.split(", ").map(Number);

        return !numbers.some(number => names.has(number)) ? all : numbers.map(
            number => names.get(number) || `node ${number}`).join(", ");
    });
}
