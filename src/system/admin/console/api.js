/** Requests to the node that served the page, and the shapes of its answers. */

/**
 * @typedef {object} Member A row of KULA.NODES.
 * @property {number} number
 * @property {string} name
 * @property {string} host
 * @property {number} port
 * @property {string} datacenter
 * @property {string} rack
 * @property {string} health
 * @property {string} phase
 * @property {boolean} reachable
 * @property {boolean} loading It is reading its log.
 * @property {number} loaded_percent
 * @property {boolean} self
 * @property {number} owns
 * @property {number} keys Its copies.
 * @property {number} memory_bytes
 * @property {number} hints
 * @property {number} unsettled
 * @property {number} dirty_slots
 * @property {string} version
 *
 * @typedef {object} Status KULA.STATUS
 * @property {string} name
 * @property {boolean} enabled
 * @property {boolean} loading
 * @property {number} slots
 * @property {number} replicas
 * @property {number} read_quorum
 * @property {number} write_quorum
 * @property {string} quorum_mode
 * @property {string} map_hash
 * @property {number} copies_wanted
 * @property {number} copies_least
 * @property {number} pending
 * @property {string} refuses_writes
 * @property {Member[]} nodes
 * @property {{number: number, name: string}[]} removed_names
 * @property {Finding[]} findings
 *
 * @typedef {{kind: string, text: string, command: string}} Finding
 *
 * @typedef {object} Job KULA.JOBS
 * @property {string} kind
 * @property {number} slots_done
 * @property {number} slots_left
 * @property {number} bytes
 * @property {number} bytes_left
 * @property {number} bytes_per_s
 *
 * @typedef {Record<string, number>} Fields
 *
 * @typedef {object} Info The sections of INFO that the console uses.
 * @property {{run_id: string, server_time_usec: number,
 *     uptime_in_seconds: number}} server
 * @property {Fields} clients
 * @property {Fields} memory
 * @property {Fields} stats
 * @property {Fields} [cpu] Older nodes do not send it.
 * @property {Fields} [persistence] Likewise.
 * @property {Record<string, {count: number}>} errorstats
 * @property {Record<string, Fields>} ring Histograms, vitals and links.
 *
 * @typedef {object} NodeReport
 * @property {number} number
 * @property {Info} info
 * @property {Job} [jobs]
 * @property {{slots: number, keys: number}} [census] Those whose primary it is.
 * @property {Finding[]} [findings] Older nodes do not send them.
 * @property {Record<string, {histogram_usec: Fields}>} latency
 *
 * @typedef {{time_ms: number, source: string, action: string, text: string}}
 *     RingEvent
 *
 * @typedef {{time_ms: number} & Partial<Fields>} Figures A point of history.
 * @typedef {{interval_ms: number, points: Figures[]}} History
 *
 * @typedef {object} Overview
 * @property {number} time_ms
 * @property {Status} status
 * @property {{verdict: string, reason: string, headline: string,
 *     causes: string[], findings: Finding[], notes: Finding[]}} health
 *     As in kula-ctl status.
 * @property {NodeReport[]} nodes Those that answered.
 * @property {RingEvent[]} [events]
 * @property {{mode: string, state: string, nodes: number, spares: number,
 *     signals: {name: string, unit: string, peak: number, node: number,
 *     mean: number, low: number, high: number}[]}} [scale]
 * @property {{description: string, busy: boolean,
 *     nodes: {number: number, role: string}[]}} [topology]
 *
 * @typedef {[number, number, number]} Range
 *     First slot, last slot, primary.
 * @typedef {{map_hash: string, slots: number, primaries: Range[]}} RingMap
 *
 * @typedef {object} SlowEntry
 * @property {number} id
 * @property {number} time_s
 * @property {number} duration_us
 * @property {string[]} command
 * @property {string} client
 * @property {string} client_name
 *
 * @typedef {{nodes: {number: number, slowlog: SlowEntry[]}[]}} SlowLogs
 *
 * @typedef {object} HotKey A row of KULA.HOTKEYS.
 * @property {string} key
 * @property {number} key_bytes
 * @property {number} db
 * @property {number} reads_per_s
 * @property {number} writes_per_s
 *
 * @typedef {{nodes: {hotkeys?: HotKey[]}[]}} HotKeys
 *
 * @typedef {{prefix: string, parent: string, bytes: number, keys: number}}
 *     PrefixUsage
 *
 * @typedef {object} PrefixMemory KULA.PREFIXMEMORY
 * @property {boolean} complete
 * @property {number} sampled_keys
 * @property {number} keys
 * @property {number} bytes
 * @property {PrefixUsage[]} prefixes
 *
 * @typedef {{prefix: string, kind: string, slot?: number, primary?: number}}
 *     ColocationRule A row of KULA.COLOCATE LIST.
 *
 * @typedef {object} KeyReport
 * @property {{slot: number, owners: number[], primary: number}} placement
 * @property {{number: number, copy?: {kind: string, stamp: string}}[]} nodes
 */

const TIMEOUT_MS = 7000;
const LOGIN = "kula-login";

/** @typedef {{user: string, password: string}} Login */

/** @returns {Login | null} It lasts as long as the tab. */
export function currentLogin() {
    return JSON.parse(sessionStorage.getItem(LOGIN) || "null");
}

/** @param {Login | null} login */
export function setLogin(login) {
    if (login) sessionStorage.setItem(LOGIN, JSON.stringify(login));
    else sessionStorage.removeItem(LOGIN);
}

/** @param {Login | null} login */
function headersFor(login) {
    // With this header, a 401 does not make the browser prompt.
    const headers = new Headers({"X-Requested-With": "fetch"});

    if (login) {
        const bytes =
            new TextEncoder().encode(`${login.user}:${login.password}`);

        headers.set("Authorization",
            `Basic ${btoa(String.fromCharCode(...bytes))}`);
    }
    return headers;
}

export class ApiError extends Error {
    /**
     * @param {string} message
     * @param {number} status The HTTP status, or 0 without a response.
     */
    constructor(message, status) {
        super(message);
        this.status = status;
        this.isDenial = status === 401 || status === 403;
    }
}

/**
 * @param {string} path Below api/v1/.
 * @returns {Promise<any>} Rejects with an ApiError.
 */
export async function get(path, login = currentLogin()) {
    // fetch rejects a base URL that contains a password.
    const url = new URL(`api/v1/${path}`, location.origin + location.pathname);
    const abort = new AbortController();
    const timer = setTimeout(() => abort.abort(), TIMEOUT_MS);
    let response, body;

    try {
        response = await fetch(url.href,
            {signal: abort.signal, headers: headersFor(login)});
        body = await response.json();
    } catch {
        const status = response && !response.ok ? response.status : 0;
        throw new ApiError(status ? `HTTP ${status}` : "no answer", status);
    } finally {
        clearTimeout(timer);
    }
    if (!body.ok) throw new ApiError(body.error, response.status);
    return body;
}
