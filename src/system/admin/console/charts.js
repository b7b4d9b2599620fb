/**
 * The charts: the serving node's history, followed by the points that this page
 * has measured since it last fetched that.
 */

import {Chart} from "./chart.js";
import {byId} from "./dom.js";
import * as format from "./format.js";

/** @typedef {import("./api.js").Figures} Figures */

const LIVE_POINTS = 300;

/** @type {[Chart, (point: Figures) => (number | undefined)[]][]} */
const charts = [
    [new Chart(byId("traffic"), ["All", "Errors"], format.count),
        point => [point.commands_per_s, point.errors_per_s]],
    [new Chart(byId("latency"), ["Median", "p99"], format.micros),
        point => [point.latency_median_us, point.latency_p99_us]],
    [new Chart(byId("hits"), ["Hits"], format.percent),
        ({hits_per_s: hits = NaN, misses_per_s: misses = NaN}) =>
            [hits / (hits + misses)]],
    [new Chart(byId("cpu"), ["Mean", "Busiest node"],
        value => format.percent(value / 100)),
    ({cpu_mean: mean = NaN, cpu_busiest: busiest = NaN}) =>
        [100 * mean, 100 * busiest]],
    [new Chart(byId("memory"), ["Resident", "Data"], format.bytes, 1024),
        point => [point.resident_bytes, point.dataset_bytes]],
    [new Chart(byId("evictions"), ["Evicted", "Expired"], format.count),
        point => [point.evicted_per_s, point.expired_per_s]],
    [new Chart(byId("local-reads"), ["Local"], format.percent),
        ({local_reads_per_s: local = NaN, owner_reads_per_s: all = NaN}) =>
            [Math.min(local, all) / all]],
    [new Chart(byId("leases"), ["Refused"], format.count),
        point => [point.refused_leases_per_s]],
    [new Chart(byId("bus"), ["All", "Between racks"], format.bytes, 1024),
        point => [point.bus_bytes_per_s, point.cross_rack_bytes_per_s]],
];
const range = /** @type {HTMLSelectElement} */ (byId("range"));

/** @type {import("./api.js").History} */
let history = {interval_ms: 10000, points: []};
/** @type {Figures[]} */
let live = [];

export function draw() {
    const recorded = history.points;
    const end = recorded.length > 0 ? recorded[recorded.length - 1].time_ms : 0;
    const all = [...recorded, ...live.filter(point => point.time_ms > end)];

    if (all.length === 0) return;
    const from = all[all.length - 1].time_ms - Number(range.value) * 1000;
    const shown = all.filter(point => point.time_ms >= from);

    for (const [chart, pick] of charts) {
        chart.show(shown.map(point => ({
            at: point.time_ms,
            values: pick(point).map(value => value === undefined ? NaN : value),
        })), 2.5 * history.interval_ms);
    }
}

/** @param {import("./api.js").History} fetched */
export function setHistory(fetched) {
    if (fetched.points.length === 0) return;
    // A node that has restarted has forgotten what this page still knows.
    const start = fetched.points[0].time_ms;
    const older = history.points.filter(
        ({time_ms: at}) => at < start && at > start - 3600 * 1000);

    history = {...fetched, points: [...older, ...fetched.points]};
    draw();
}

/** @param {Figures} point */
export function addPoint(point) {
    // The first overview has no rates yet, and would leave a gap.
    if (Number.isNaN(point.commands_per_s) && history.points.length > 0) return;
    live = [...live.slice(-LIVE_POINTS), point];
    draw();
}

range.addEventListener("change", draw);
byId("more").addEventListener("toggle", draw);
