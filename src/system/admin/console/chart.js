/** A line chart over time, with the latest values as its legend. */

import {coloured, fill, html, svg} from "./dom.js";
import {duration, time} from "./format.js";

/** @typedef {{at: number, values: number[]}} Point */

const SPAN_MIN_MS = 20 * 1000;
const HEIGHT = 120;
const TOP = 6;
const BOTTOM = HEIGHT - 18;
const LEFT = 52;

/**
 * The next axis limit that looks round in units of `base`, also when halved.
 *
 * @param {number} value
 * @param {number} base
 */
function roundUp(value, base) {
    if (value <= 1) return 1;
    const unit = base ** Math.floor(Math.log(value) / Math.log(base));
    const decade = unit * 10 ** Math.floor(Math.log10(value / unit));
    const step = [1, 2, 3, 4, 6, 8].find(n => n * decade >= value) || 10;

    return Math.min(step * decade, unit * base);
}

export class Chart {
    /**
     * @param {HTMLElement} card
     * @param {string[]} names Of the series.
     * @param {(value: number) => string} format
     * @param {number} base Of the units that `format` uses.
     */
    constructor(card, names, format, base = 1000) {
        this.names = names;
        this.format = format;
        this.base = base;
        /** @type {Point[]} */
        this.points = [];
        this.gapMs = 0;
        this.pointerX = NaN;
        this.legend = html("div", "legend");
        this.plot = svg("svg", {"aria-hidden": "true"});
        card.append(this.legend, this.plot);
        this.plot.addEventListener("pointermove", event => this.pointAt(
            event.clientX - this.plot.getBoundingClientRect().left));
        this.plot.addEventListener("pointerleave", () => this.pointAt(NaN));
        addEventListener("resize", () => this.draw());
    }

    /**
     * @param {Point[]} points With a value for each series; NaN leaves a gap.
     * @param {number} gapMs No line is drawn across a longer pause.
     */
    show(points, gapMs) {
        this.points = points;
        this.gapMs = gapMs;
        this.draw();
    }

    /** @param {number} x */
    pointAt(x) {
        this.pointerX = x;
        this.draw();
    }

    /**
     * Split a series at its gaps.
     *
     * @param {number} series
     * @returns {Point[][]}
     */
    runs(series) {
        /** @type {Point[][]} */
        const runs = [];
        let lastAt = -Infinity;

        for (const point of this.points) {
            if (Number.isNaN(point.values[series])) {
                lastAt = -Infinity;
                continue;
            }
            if (point.at - lastAt > this.gapMs) runs.push([]);
            runs[runs.length - 1].push(point);
            lastAt = point.at;
        }
        return runs;
    }

    /**
     * @param {number} series
     * @param {(point: Point) => number} x
     * @param {(value: number) => number} y
     */
    lines(series, x, y) {
        return this.paint(svg("g", {}, ...this.runs(series).flatMap(run => {
            const steps = run.map(p => `${x(p)} ${y(p.values[series])}`);
            const path = `M${steps.join("L")}`;
            const line = svg("path", {class: "line", d: path});
            const end = run[run.length - 1];
            const dot = svg("circle",
                {class: "dot", cx: x(end), cy: y(end.values[series]), r: 2.5});
            const outline = `${path}V${BOTTOM}H${x(run[0])}Z`;

            return series > 0 ? [line, dot]
                : [svg("path", {class: "area", d: outline}), line, dot];
        })), series);
    }

    /**
     * @template {HTMLElement | SVGElement} T
     * @param {T} element
     * @param {number} series
     */
    paint(element, series) {
        if (this.names[series] !== "Errors") {
            return coloured(element, series + 1);
        }
        element.style.setProperty("--colour", "var(--bad)");
        return element;
    }

    /** @param {Point} point */
    showValues(point) {
        fill(this.legend, ...this.names.map((name, series) => html("div", "",
            html("strong", "", this.format(point.values[series])),
            this.paint(html("span", "", name), series))));
    }

    draw() {
        const {points} = this;
        if (points.length === 0) return;
        const last = points[points.length - 1];
        const span = Math.max(SPAN_MIN_MS, last.at - points[0].at);
        const right = this.plot.clientWidth - 3;
        const values = points.flatMap(p => p.values).filter(Number.isFinite);
        const top = roundUp(Math.max(0, ...values), this.base);
        /** @param {Point} point */
        const x = point => right - (last.at - point.at) / span * (right - LEFT);
        /** @param {number} value */
        const y = value => BOTTOM - value / top * (BOTTOM - TOP);
        /** @type {(x: number, y: number, at: string, text: string) => Node} */
        const label = (left, base, anchor, text) =>
            svg("text", {"x": left, "y": base, "text-anchor": anchor}, text);
        const shown = points.find(point => x(point) >= this.pointerX) || last;
        const grid = [0, top / 2, top].flatMap(value => [
            svg("path", {class: "grid", d: `M${LEFT} ${y(value)}H${right}`}),
            label(LEFT - 6, y(value) + 4, "end",
                values.length > 0 ? this.format(value) : ""),
        ]);

        this.showValues(shown);
        fill(this.plot, ...grid,
            values.length > 0 ? ""
                : label((LEFT + right) / 2, 40, "middle", "No requests yet"),
            ...this.names.map((_, i) => this.lines(i, x, y)).reverse(),
            label(LEFT, HEIGHT - 3, "start", `${duration(span / 1000)} ago`),
            label(right, HEIGHT - 3, "end", time(shown.at)),
            shown === last ? "" : svg(
                "path", {class: "cursor", d: `M${x(shown)} ${TOP}V${BOTTOM}`}));
    }
}
