// plot.js: one chart, of latencies or of rates. It is the only file that calls dygraphs.
//
// dygraphs writes its labels as HTML, so it gets no text of the user: legend and tooltip are made
// here. This file must not know what a run is.
"use strict";

/**
 * @typedef {object} Point
 * @property {number} x
 * @property {number | null} y nanoseconds, or a rate; null leaves a gap
 * @property {boolean} [invalid] drawn as a cross
 * @property {boolean} [hollow] drawn as a ring
 * @property {string} [note] for the tooltip
 *
 * @typedef {object} Series
 * @property {string} name
 * @property {string} color
 * @property {keyof typeof STROKES} stroke
 * @property {Point[]} points
 *
 * @typedef {object} LegendItem
 * @property {string} name
 * @property {string} [color] a system
 * @property {keyof typeof STROKES} [stroke] a kind of line
 *
 * @typedef {object} Axis
 * @property {string} title
 * @property {Format} format
 * @property {boolean} logarithmic
 * @property {(min: number, max: number) => number[]} [ticks]
 *
 * @typedef {object} Chart
 * @property {Series[]} series
 * @property {LegendItem[]} legend
 * @property {Axis} x
 * @property {boolean} [rates] y is a rate on a linear axis, not a latency on a logarithmic one
 * @property {boolean} [measured] few points, each marked, and joined in their order, not that of x
 * @property {{ns: number, name: string}[]} [limits] horizontal lines
 * @property {{from: number, to: number, lane: number, color: string}[]} [marks] strips at the top
 */

const STROKES = {
    solid: {width: 2, pattern: /** @type {number[]} */ ([])},
    thin: {width: 1, pattern: []},
    dashed: {width: 1.25, pattern: [6, 4]},
    dotted: {width: 1.5, pattern: [2, 3]},
};
const LANE_PIXELS = 5;
const TICKS_MAX = 8;

/**
 * The charts on the page, by their element.
 * @type {Map<HTMLElement, {chart: Chart, graph: any}>}
 */
const plots = new Map();

/**
 * Round values for a logarithmic axis, as finely as TICKS_MAX allows.
 * @param {number} min
 * @param {number} max
 */
function logarithmicTicks(min, max) {
    const steps = [[1, 1.2, 1.4, 1.6, 1.8, 2, 2.5, 3, 3.5, 4, 5, 6, 7, 8, 9], [1, 1.5, 2, 3, 5, 7],
        [1, 2, 5], [1, 3], [1]];
    const first = Math.floor(Math.log10(min));
    const last = Math.ceil(Math.log10(max));
    const decades = Array.from({length: last - first + 1}, (_, i) => first + i);
    const choices = steps.map((factors) => decades
        .flatMap((decade) => factors.map((factor) => factor * 10 ** decade))
        .filter((value) => value >= min && value <= max));
    return choices.find((ticks) => ticks.length <= TICKS_MAX) ?? choices[choices.length - 1];
}

/**
 * @param {(min: number, max: number) => number[]} ticks
 * @param {Format} format
 * @returns {(min: number, max: number) => {v: number, label: string}[]}
 */
function ticker(ticks, format) {
    return (min, max) => ticks(min, max).map((v) => ({v, label: trimmed(format)(v)}));
}

/**
 * The points that the axes can show. A logarithmic axis has no place for 0.
 * @param {Chart} chart
 * @returns {Series[]}
 */
function drawableSeries(chart) {
    return chart.series
        .map((series) => ({...series, points: series.points
            .filter((point) => point.x > 0 || !chart.x.logarithmic)
            .map((point) => ({...point, y: chart.rates ? point.y : point.y || null}))}))
        .filter((series) => series.points.some((point) => point.y !== null));
}

/**
 * The table that dygraphs takes: a row for each x. It skips null, and leaves a gap at NaN.
 * @param {Series[]} all
 */
function rowsOf(all) {
    /** @type {Map<number, number[]>} */
    const rows = new Map();
    all.forEach((series, column) => series.points.forEach((point) => {
        const row = rows.get(point.x) ?? [point.x, ...Array(all.length).fill(null)];
        row[column + 1] = point.y ?? NaN;
        rows.set(point.x, row);
    }));
    return [...rows.values()].sort((a, b) => a[0] - b[0]);
}

/** @param {number[]} values too many for the arguments of one call */
function extremes(values) {
    return [values.reduce((a, b) => Math.min(a, b)), values.reduce((a, b) => Math.max(a, b))];
}

/** @param {Chart} chart */
function valueRange(chart) {
    const values = chart.series.flatMap((series) => series.points.flatMap((point) => point.y ?? []))
        .concat((chart.limits ?? []).map((limit) => limit.ns));
    const [min, max] = extremes(values);
    if (chart.rates) {
        return [0, 1.1 * max || 1];
    }
    const margin = Math.max(1.15, (max / min) ** 0.06);
    return [min / margin, max * margin ** (chart.marks?.length ? 2 : 1)];
}

/**
 * With a margin for the marks. The margin of dygraphs is linear, which breaks a logarithmic axis.
 * @param {Chart} chart
 */
function xRange(chart) {
    const [min, max] = extremes(chart.series.flatMap((series) => series.points.map(({x}) => x)));
    const share = chart.measured ? 0.04 : 0.01;
    if (chart.x.logarithmic) {
        // The range spans a factor of two at least, so that it has a round value for a label.
        const factor = Math.max((max / min) ** share, Math.sqrt(2 * min / max));
        return [min / factor, max * factor];
    }
    const margin = (max - min) * share || max || 1;
    return [min - margin, max + margin];
}

/**
 * The pixel of a point. toDomXCoord() of dygraphs ignores a logarithmic axis.
 * @param {any} graph
 * @param {Point} point
 * @returns {[number, number]}
 */
function pixelOf(graph, point) {
    const area = graph.getArea();
    return [area.x + area.w * graph.toPercentXCoord(point.x), graph.toDomYCoord(point.y)];
}

/**
 * Draw a series in the order of its points: past saturation more load can achieve less.
 * @param {Series} series
 * @param {{drawingContext: CanvasRenderingContext2D, dygraph: any}} event
 */
function drawMeasured(series, {drawingContext: context, dygraph: graph}) {
    const points = series.points.filter((point) => point.y !== null);
    context.strokeStyle = series.color;
    context.lineWidth = STROKES[series.stroke].width;
    context.setLineDash(STROKES[series.stroke].pattern);
    context.beginPath();
    for (const point of points.filter((one) => !one.invalid)) {
        context.lineTo(...pixelOf(graph, point));
    }
    context.stroke();
    context.setLineDash([]);
    context.lineWidth = 1.5;
    for (const point of points) {
        const [x, y] = pixelOf(graph, point);
        if (point.invalid) {
            context.stroke(new Path2D(`M${x - 4} ${y - 4}l8 8m0 -8l-8 8`));
        } else {
            context.beginPath();
            context.arc(x, y, series.stroke === "solid" ? 3.5 : 2.5, 0, 2 * Math.PI);
            context.fillStyle = point.hollow ? "#fff" : series.color;
            context.fill();
            context.stroke();
        }
    }
}

/**
 * @param {Chart} chart
 * @param {CanvasRenderingContext2D} context
 * @param {{x: number, y: number, w: number, h: number}} area
 * @param {any} graph
 */
function drawBackground(chart, context, area, graph) {
    context.save();
    for (const mark of chart.marks ?? []) {
        const left = graph.toDomXCoord(mark.from);
        context.fillStyle = mark.color;
        context.fillRect(left, area.y + mark.lane * LANE_PIXELS,
            Math.max(1, graph.toDomXCoord(mark.to) - left), LANE_PIXELS - 1);
    }
    context.fillStyle = "#c01c28";
    context.font = `12px ${getComputedStyle(document.body).fontFamily}`;
    for (const limit of chart.limits ?? []) {
        const y = Math.round(graph.toDomYCoord(limit.ns));
        context.fillRect(area.x, y, area.w, 1);
        context.fillText(limit.name, area.x + 8, y - area.y < 18 ? y + 14 : y - 5);
    }
    context.restore();
}

/**
 * The lines of the tooltip. Runs have intervals of their own, so a curve gives its nearest point.
 * @param {Chart} chart
 * @param {number} x
 */
function tooltipLines(chart, x) {
    const lines = chart.series.map(({name, color, points}) => {
        const point = points.reduce((a, b) => (Math.abs(b.x - x) < Math.abs(a.x - x) ? b : a));
        const near = point.x === x ||
            (!chart.measured && x > points[0].x && x < points[points.length - 1].x);
        return near ? element("div", dot(color), name, point.note ? `, ${point.note}: ` : ": ",
            element("b", formatKnown(point.y, chart.rates ? formatRate : formatNs))) : null;
    });
    return [element("b", chart.x.format(x)), ...lines.flatMap((line) => line ?? [])];
}

/**
 * @param {Chart} chart
 * @param {HTMLElement} tooltip
 */
function graphOptions(chart, tooltip) {
    const axis = chart.x;
    const grid = {gridLineColor: "#b8c0cb", axisLineColor: "#aab3bf", axisLabelFontSize: 12};
    const xLabels = axis.logarithmic
        ? {logscale: true, ticker: ticker(axis.ticks ?? logarithmicTicks, axis.format)}
        : {axisLabelFormatter: trimmed(axis.format)};
    const yLabels = chart.rates
        ? {axisLabelFormatter: trimmed(formatRate), pixelsPerLabel: 50}
        : {logscale: true, ticker: ticker(logarithmicTicks, formatNs)};
    return {
        labels: ["x", ...chart.series.map((_, column) => `series ${column}`)],
        series: Object.fromEntries(chart.series.map((series, column) => [`series ${column}`, {
            color: series.color,
            strokeWidth: STROKES[series.stroke].width,
            strokePattern: STROKES[series.stroke].pattern,
            drawPoints: series.points.length === 1,
            ...(chart.measured ? {plotter: drawMeasured.bind(null, series)} : {}),
        }])),
        axes: {
            x: {...grid, ...xLabels, axisLabelWidth: 56},
            y: {...grid, ...yLabels, axisLabelWidth: 56, valueRange: valueRange(chart)},
        },
        xlabel: axis.title,
        dateWindow: xRange(chart),
        rightGap: 20,
        pointSize: 2.5,
        connectSeparatedPoints: true,
        legend: "never",
        underlayCallback: drawBackground.bind(null, chart),
        /** @type {(event: unknown, x: number, points: {x: number}[]) => void} */
        highlightCallback: (_event, x, points) => {
            const onLeft = points[0].x > 0.5;
            tooltip.replaceChildren(...tooltipLines(chart, x));
            tooltip.style.inset = onLeft ? "4px auto auto 68px" : "4px 12px auto auto";
            tooltip.hidden = false;
        },
        unhighlightCallback: () => {
            tooltip.hidden = true;
        },
    };
}

/**
 * The elements of a chart, or `otherwise` if it has no point. drawPlots() fills them.
 * @param {Chart} chart
 * @param {string} otherwise
 */
function plot(chart, otherwise) {
    const series = drawableSeries(chart);
    if (series.length === 0) {
        return element("p.empty", otherwise);
    }
    const legend = chart.legend.map(({name, color, stroke}) => element("span",
        color ? dot(color) : null, stroke ? element(`i.stroke.${stroke}`) : null, name));
    const area = element("div.plot");
    const tooltip = element("div.tooltip");
    tooltip.hidden = true;
    plots.set(area, {chart: {...chart, series}, graph: null});
    return element("div", element("div.legend", ...legend),
        element("div.figure-frame", area, tooltip));
}

/** Draw the charts that are new in the document, and release those that have left it. */
function drawPlots() {
    for (const [area, entry] of plots) {
        if (!area.isConnected) {
            entry.graph?.destroy();
            plots.delete(area);
        } else if (entry.graph === null) {
            const tooltip = /** @type {HTMLElement} */ (area.nextElementSibling);
            entry.graph = new Dygraph(area, rowsOf(entry.chart.series),
                graphOptions(entry.chart, tooltip));
        }
    }
}
