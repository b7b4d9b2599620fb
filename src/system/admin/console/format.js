/** Numbers and names as text. NaN means "no value". */

/**
 * @param {number} value
 * @param {number} base
 * @param {string[]} units
 */
function scaled(value, base, units) {
    let unit = 0;

    if (!Number.isFinite(value)) return "\u2013";
    for (; value >= 999.5 && unit < units.length - 1; unit++) value /= base;
    return Number(value.toPrecision(3)) + units[unit];
}

/** @param {number} value */
export function count(value) {
    return scaled(Math.round(value * 10) / 10, 1000, ["", "k", "M", "G"]);
}

/** @param {number} value */
export function bytes(value) {
    return scaled(value, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]);
}

/** @param {number} value */
export function micros(value) {
    return scaled(Math.round(value * 10) / 10, 1000, [" \u00b5s", " ms", " s"]);
}

/** @param {number} ratio */
export function percent(ratio) {
    return scaled(Math.round(ratio * 1000) / 10, 1, ["%"]);
}

/** @param {number} seconds */
export function duration(seconds) {
    if (seconds < 90) return `${Math.ceil(seconds)} s`;
    if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
    if (seconds < 72 * 3600) return `${Math.round(seconds / 3600)} h`;
    return `${Math.round(seconds / 86400)} days`;
}

/**
 * The local time, with the date unless it is today.
 *
 * @param {number} ms
 */
export function time(ms) {
    const date = new Date(ms);

    return date.toDateString() === new Date().toDateString()
        ? date.toLocaleTimeString() : date.toLocaleString();
}

/**
 * @param {number} amount
 * @param {string} noun
 */
export function plural(amount, noun) {
    return `${amount.toLocaleString()} ${noun}${amount === 1 ? "" : "s"}`;
}

/**
 * Show control characters and bidirectional overrides as escapes.
 *
 * @param {string} text
 */
export function visible(text) {
    return text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, character => {
        const hex = character.charCodeAt(0).toString(16);

        return hex.length > 2 ? `\\u${hex}` : `\\x${hex.padStart(2, "0")}`;
    });
}
