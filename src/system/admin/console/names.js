/**
 * What nodes are called. Sentences use the node-name if there is one. The ring
 * and the table of nodes also show the number, as kula-ctl does.
 */

import {visible} from "./format.js";

const NODE_LIST = /\bnode (\d+(?:, \d+(?=[,:]| \(|$))*)/g;

/** @type {Map<number, string>} */
let names = new Map();

/** @param {{number: number, name: string}[]} members Including removed ones. */
export function learnNames(members) {
    const named = members.filter(({name, number}) => name && number > 0);

    names = new Map(named.map(({number, name}) => [number, visible(name)]));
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
