// charts.js: what the charts show: latency by percentile, over time and across loads; throughput
// over time; and stages.
"use strict";

/** As in a result, a percentile needs this many samples beyond it. */
const SAMPLES_BEYOND_MIN = 10;

const FLOOR_LINE = "p50 of the floor";
const FLOOR_COLOR = "#5f6b7a";

/** The percentiles of a result, from 0 to 1. */
const PERCENTILES = {p50: 0.5, p90: 0.9, p99: 0.99, p99_9: 0.999, p99_99: 0.9999};

/**
 * The ways in which loads vary. A chart follows one of them while the others stay the same.
 * @type {{id: string, title: string, part: keyof Load, x: Axis, at: (group: Group) => number}[]}
 */
const DIMENSIONS = [
    {id: "by-rate", title: "Latency by rate", part: "loop",
        x: {title: "achieved records/s", format: formatCount, logarithmic: true},
        at: (group) => shownResult(group).offered_per_s ?? shownResult(group).config.rate_per_s ??
            group.metrics.throughput?.median ?? 0},
    {id: "by-size", title: "Latency by record size", part: "size",
        x: {title: "bytes a record", format: formatBytes, logarithmic: true, ticks: powersOfTwo},
        at: (group) => shownResult(group).config.size_bytes},
    {id: "by-nodes", title: "Latency by number of nodes", part: "nodes",
        x: {title: "nodes", format: (count) => (Number.isInteger(count) ? String(count) : ""),
            logarithmic: false},
        at: (group) => shownResult(group).config.nodes},
    {id: "by-groups", title: "Latency by number of groups", part: "groups",
        x: {title: "groups", format: (count) => (Number.isInteger(count) ? String(count) : ""),
            logarithmic: false},
        at: (group) => shownResult(group).config.groups ?? 1},
    {id: "by-writers", title: "Latency by number of writers", part: "writers",
        x: {title: "writers", format: formatCount, logarithmic: true, ticks: powersOfTwo},
        at: (group) => shownResult(group).config.writers ?? 1},
];

/** The stages of a commit, and the stage at whose end each begins. */
const STAGES = [
    {key: "receive", name: "received → sealed", after: ""},
    {key: "submit", name: "sealed → submitted", after: "receive"},
    {key: "local_durable", name: "submitted → durable", after: "submit", parallel: true},
    {key: "follower_durable", name: "submitted → first ack", after: "submit", parallel: true},
    {key: "quorum", name: "submitted → committed", after: "submit"},
    {key: "reply", name: "committed → reply sent", after: "quorum"},
];

/**
 * @param {number} min
 * @param {number} max
 */
function powersOfTwo(min, max) {
    const base = max / min > 2 ** TICKS_MAX ? 4 : 2;
    return Array.from({length: 32}, (_, i) => base ** i).filter((v) => v >= min && v <= max);
}

/** @param {Group} group */
function seriesName(group) {
    return isValid(group) ? group.system : `${group.system} (${stateOf(group)})`;
}

/** @type {(group: Group, suffix: string, stroke: Series["stroke"], points: Point[]) => Series} */
const groupSeries = (group, suffix, stroke, points) =>
    ({name: seriesName(group) + suffix, color: colorOf(group.system), stroke, points});

/**
 * @param {Group[]} groups
 * @returns {LegendItem[]}
 */
function systemLegend(groups) {
    return groups.map((group) => ({name: seriesName(group), color: colorOf(group.system)}));
}

/** @param {Group[]} groups of one load */
function repetitionCaption(groups) {
    const repeated = groups.some((group) => group.runs.length > 1);
    return `${groups[0].load.name}${repeated ? "; the median repetition" : ""}`;
}

/**
 * A distribution over 1 / (1 - percentile). Without its file, the percentiles of the result serve.
 * @param {Distribution | null} distribution
 * @param {Record<string, unknown>} stated
 * @returns {Point[]}
 */
function percentilePoints(distribution, stated) {
    const points = distribution?.points
        .filter(([share]) => (1 - share) * distribution.count >= SAMPLES_BEYOND_MIN - 1e-6) ??
        Object.entries(PERCENTILES).map(([key, share]) => [share, Number(stated[key])]);
    return points.filter(([, ns]) => ns > 0).map(([share, ns]) => ({x: 1 / (1 - share), y: ns}));
}

/** @type {Axis} */
const PERCENTILE_AXIS = {
    title: "percentile",
    logarithmic: true,
    format: (x) => `p${Number((100 - 100 / x).toFixed(Math.max(1, Math.ceil(Math.log10(x)))))}`,
    ticks: (min, max) => [2, 10, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9]
        .filter((x) => x >= min && x <= max),
};

/** @param {Group[]} groups of one load */
function percentileCard(groups) {
    const responses = groups.map((group) => groupSeries(group, "", "solid",
        percentilePoints(group.response, shownResult(group).latency_ns.response)));
    const withFloor = groups.filter((group) => shownResult(group).floor_valid !== false);
    /** @type {Series[]} */
    const floors = withFloor.map((group) => {
        const stated = shownResult(group).floors_ns;
        return {
            name: `${group.system}, floor`, color: colorOf(group.system), stroke: "dashed",
            points: percentilePoints(group.floor,
                {p50: stated?.commit_p50, p99: stated?.commit_p99}),
        };
    });
    const legend = systemLegend(groups);
    if (floors.some((series) => series.points.length > 0)) {
        legend.push({name: "floor", stroke: "dashed"});
    }
    return card("by-percentile", "Latency by percentile", repetitionCaption(groups),
        plot({series: [...responses, ...floors], legend, x: PERCENTILE_AXIS},
            "The runs have too few records for a percentile."), moveNote(groups));
}

/** @type {Axis} */
const TIME_AXIS = {
    title: "time since the load began",
    logarithmic: false,
    format: (s) => `${s.toFixed(3)} s`,
};

/** @param {Interval} interval */
function middleOf(interval) {
    return interval.start_s + interval.length_s / 2;
}

/** @param {Group[]} groups of one load */
function timeCard(groups) {
    const timed = groups.filter((group) => group.intervals?.length);
    /** @type {(group: Group, key: "p50" | "p99") => Series} */
    const seriesOf = (group, key) =>
        groupSeries(group, `, ${key}`, key === "p50" ? "dotted" : "solid",
            (group.intervals ?? []).map((one) => ({x: middleOf(one), y: one[key]})));
    const marks = timed.flatMap((group, lane) => (group.intervals ?? [])
        .filter((one) => one.pause_ns)
        .map((one) => {
            const middle = middleOf(one);
            const half = Math.min(one.length_s, Number(one.pause_ns) / 1e9) / 2;
            return {from: middle - half, to: middle + half, lane, color: colorOf(group.system)};
        }));
    const caption = repetitionCaption(groups) +
        (marks.length > 0 ? ". At the top: pauses of the machine" : "");
    return card("over-time", "Latency over time", caption, plot({
        series: timed.flatMap((group) => [seriesOf(group, "p99"), seriesOf(group, "p50")]),
        legend: [...systemLegend(timed), ...linesFor([])],
        x: TIME_AXIS,
        marks,
    }, "These runs have no intervals (intervals.ndjson)."));
}

/**
 * Null without intervals, which the card of the latency over time says.
 * @param {Group[]} groups of one load
 */
function throughputCard(groups) {
    const timed = groups.filter((group) => group.intervals?.length);
    if (timed.length === 0) {
        return null;
    }
    /** @type {(group: Group, key: "acked" | "refused") => Point[]} */
    const pointsOf = (group, key) => (group.intervals ?? []).filter((one) => one.length_s > 0)
        .map((one) => ({x: middleOf(one),
            y: one[key] === null ? null : Number(one[key]) / one.length_s}));
    const acked = timed.map((group) => groupSeries(group, "", "solid", pointsOf(group, "acked")));
    const refused = timed.filter((group) => group.intervals?.some((one) => one.refused))
        .map((group) => groupSeries(group, ", refused", "dashed", pointsOf(group, "refused")));
    const legend = systemLegend(timed);
    if (refused.length > 0) {
        legend.push({name: "acknowledged", stroke: "solid"}, {name: "refused", stroke: "dashed"});
    }
    const ends = distinct(timed.flatMap((group) => {
        const end = shownResult(group).config.duration_s;
        return end && group.intervals?.some((one) => middleOf(one) > end) ? [`${end} s`] : [];
    }));
    const caption = repetitionCaption(groups) +
        (ends.length > 0 ? `. Answers continue after the load ends at ${ends.join(" or ")}` : "");
    return card("throughput", "Throughput over time", caption,
        plot({series: [...acked, ...refused], legend, x: TIME_AXIS, rates: true},
            "The intervals of these runs count no records."));
}

/**
 * The percentiles of a chart across loads: p50, and p99 or the two lowest that an objective limits.
 * @param {string[]} limited
 * @returns {{name: string, stroke: Series["stroke"]}[]}
 */
function linesFor(limited) {
    const [first = "p99", second] = distinct(limited).filter((metric) => metric !== "p50");
    /** @type {ReturnType<typeof linesFor>} */
    const lines = [{name: first, stroke: "solid"}, {name: "p50", stroke: "dotted"}];
    return second ? [{name: second, stroke: "thin"}, ...lines] : lines;
}

/**
 * Whether each writer waits for its answer, so that the closed loop grows with the writers.
 * @param {Group} group
 */
function hasOneRecordPerWriter(group) {
    const config = shownResult(group).config;
    return config.load === "closed" && config.outstanding === (config.writers ?? 1);
}

/**
 * The p50 of the floor beside the group's median repetition; null without a valid one.
 * @param {Group} group
 * @returns {number | null}
 */
function floorOf(group) {
    const {floor_valid: valid, floors_ns: floor} = shownResult(group);
    return valid === false ? null : floor?.commit_p50 ?? null;
}

/**
 * The number of nodes and the arrivals, as far as they differ between the groups.
 * @param {Group} group
 * @param {Group[]} groups
 */
function variantOf(group, groups) {
    /** @type {((one: Group) => string)[]} */
    const parts = [(one) => one.load.nodes, (one) => shownResult(one).config.arrivals];
    return parts.filter((part) => groups.some((other) => part(other) !== part(group)))
        .map((part) => `, ${part(group)}`).join("");
}

/**
 * One curve for each system, and if `byVariant` for each of its variants. The first curve of a
 * system has the system's colour.
 * @param {Group[]} groups
 * @param {boolean} byVariant
 */
function curvesOf(groups, byVariant) {
    const variants = groups.map((group) => byVariant ? variantOf(group, groups) : "");
    let colorCount = systems.length;
    return systems.flatMap((system) => distinct(variants).sort()
        .map((variant) => ({
            name: system + variant,
            groups: groups.filter((group, at) =>
                group.system === system && variants[at] === variant),
        }))
        .filter((curve) => curve.groups.length > 0)
        .map((curve, index) =>
            ({...curve, color: index === 0 ? colorOf(system) : colorAt(colorCount++)})));
}

/**
 * The chart along one dimension through the load of `chosen`; null if no curve varies along it. The
 * chart by rate has all numbers of nodes.
 * @param {typeof DIMENSIONS[0]} dimension
 * @param {Group} chosen
 */
function dimensionCard(dimension, chosen) {
    const loopGrows = dimension.part === "writers" && hasOneRecordPerWriter(chosen);
    const varied = loopGrows ? ["writers", "loop"] : [dimension.part];
    const fixed = LOAD_PARTS.filter((part) => !varied.includes(part))
        .filter((part) => part !== "nodes" || dimension.part !== "loop");
    const loop = shownResult(chosen).config.load;
    const groups = data.groups.filter((group) => shownResult(group).config.load === loop &&
        (!loopGrows || hasOneRecordPerWriter(group)) &&
        fixed.every((part) => group.load[part] === chosen.load[part]));
    const curves = curvesOf(groups, dimension.part === "loop");
    if (groups.length === curves.length) {
        return null;
    }
    const objectives = objectivesOf(groups);
    const lines = linesFor(objectives.map((objective) => objective.metric));
    if (groups.some(floorOf)) {
        lines.push({name: FLOOR_LINE, stroke: "dashed"});
    }
    /** @type {(curve: typeof curves[0], line: typeof lines[0]) => Series} */
    const seriesOf = (curve, {name: metric, stroke}) => ({
        name: `${curve.name}, ${metric}`, stroke,
        color: metric === FLOOR_LINE && curves.length === 1 ? FLOOR_COLOR : curve.color,
        points: curve.groups.map((group) => {
            const state = metric === FLOOR_LINE ? "" : stateOf(group);
            return {
                x: dimension.at(group),
                y: metric === FLOOR_LINE ? floorOf(group) : group.metrics[metric]?.median ?? null,
                invalid: state === "INVALID", hollow: state === "overloaded",
                note: [group.load[dimension.part] ?? "1", state].filter(Boolean).join(", "),
            };
        }),
    });
    /** @type {LegendItem[]} */
    const legend = [...curves.map(({name, color}) => ({name, color})), ...lines];
    legend.push(...distinct(groups.map(stateOf)).filter(Boolean)
        .map((state) => ({name: state === "INVALID" ? "× invalid" : "○ overloaded"})));
    const isOffered = dimension.part === "loop" && loop === "open";
    const x = isOffered ? {...dimension.x, title: "offered records/s"} : dimension.x;
    const shared = LOAD_PARTS.filter((part) => !varied.includes(part) &&
        groups.every((group) => group.load[part] === chosen.load[part]));
    const caption = [`${loop} loop`, ...shared.map((part) => chosen.load[part])].filter(Boolean);
    return card(dimension.id, dimension.title, caption.join(", "), plot({
        series: curves.flatMap((curve) => lines.map((line) => seriesOf(curve, line))),
        legend, x, measured: true,
        limits: objectives.filter(({metric}) => lines.some((line) => line.name === metric)),
    }, "The runs have too few records for a percentile."), moveNote(groups));
}

/**
 * Where each stage of a run begins and ends, if it takes its median time.
 * @param {Group} group
 */
function stageSpans(group) {
    /** @type {Record<string, number>} */
    const ends = {"": 0};
    return STAGES.map((stage) => {
        const {stages_ns: byEntries, stages_by_records_ns: byRecords} = shownResult(group);
        const measured = (byRecords ?? byEntries)[stage.key];
        ends[stage.key] = ends[stage.after] + (Number(measured?.p50) || 0);
        return {...stage, measured, from: ends[stage.after], to: ends[stage.key]};
    });
}

/** @param {Group[]} groups of one load */
function stagesCard(groups) {
    const staged = groups.filter((group) => shownResult(group).stages_ns);
    if (staged.length === 0) {
        return null;
    }
    const longest = Math.max(1, ...staged.flatMap(stageSpans).map((span) => span.to));
    const tables = staged.map((group) => {
        const made = table(["stage", "", "p50", "p99"], stageSpans(group).map((span) => {
            const bar = element(span.parallel ? "div.bar.parallel" : "div.bar");
            bar.style.background = colorOf(group.system);
            bar.style.marginLeft = `${99 * span.from / longest}%`;
            bar.style.width = `${99 * (span.to - span.from) / longest}%`;
            return [span.name, bar, formatKnown(span.measured?.p50, formatNs),
                formatKnown(span.measured?.p99, formatNs)];
        }));
        made.querySelectorAll("th")[1].classList.add("track");
        const {stages_by_records_ns: byRecords, p99_set_by: cause} = shownResult(group);
        return element("div", element("h3", dot(colorOf(group.system)), seriesName(group)), made,
            element("p.caption", byRecords ? "By records. " : "By entries. ",
                cause ? `The p99 is set by ${cause.text}.` : null));
    });
    return card("stages", "Stages of a commit",
        "On the leader, at their medians. The pale stages run in parallel",
        ...tables);
}
