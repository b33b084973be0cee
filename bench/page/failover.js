// failover.js: the section of one failover.json: the time without commits, and its course.
"use strict";

/** @type {Record<string, string>} */
const FAULTS = {kill: "killed", pause: "paused", cut: "cut off", restart: "restarted"};

/**
 * The acknowledgements around the fault, in the median and in the worst repetition.
 * @param {any[]} repetitions
 */
function outagePlot(repetitions) {
    const sorted = repetitions.filter((one) => one.timeline)
        .sort((a, b) => a.outage_ns - b.outage_ns);
    const median = sorted[Math.floor((sorted.length - 1) / 2)];
    const shown = distinct([median, sorted[sorted.length - 1]]).filter(Boolean);
    /** @type {Series[]} */
    const series = shown.map(({timeline, outage_ns: outageNs}, index) => ({
        name: `${index === 0 ? "median" : "worst"} repetition, ${formatNs(outageNs)}`,
        color: COLORS[index], stroke: "solid",
        points: timeline.acked.map((/** @type {number} */ count, /** @type {number} */ step) => ({
            x: (timeline.start_ns + (step + 0.5) * timeline.step_ns) / 1e6,
            y: count * 1e9 / timeline.step_ns,
        })),
    }));
    const marks = shown.map((one, lane) => ({lane, color: COLORS[lane],
        from: one.outage_start_ns / 1e6, to: (one.outage_start_ns + one.outage_ns) / 1e6}));
    return plot({
        series, marks, legend: series.map(({name, color}) => ({name, color})), rates: true,
        x: {title: "acknowledged records, by the time since the fault", logarithmic: false,
            format: (ms) => `${ms.toFixed(1)} ms`},
    }, "The file has no timeline.");
}

/**
 * @param {SavedFile} file
 * @param {number} index
 */
function failoverCard({path, content: failover}, index) {
    const {config, verify, outage_ns: outage} = failover;
    const caption = [
        `The leader of ${config.nodes} nodes is ${FAULTS[config.fault] ?? config.fault} at ` +
            formatRate(config.rate_per_s),
        `Election timeout ${formatNs(config.election_min_ns)} to ` +
            formatNs(config.election_max_ns),
        machineLine(failover),
    ].join(". ");
    const row = [
        String(failover.repetitions.length),
        ...["best", "median"].map((key) => formatKnown(outage?.[key], formatNs)),
        formatKnown(outage?.worst ?? failover.unfinished?.outage_ns, formatNs),
        formatKnown(failover.bound_ns, formatNs),
        outage ? (failover.bound_met ? "yes" : element("span.bad", "NO")) : MISSING,
        ...["acked", "lost", "duplicated"].map((key) => formatKnown(verify[key], String)),
        failover.valid ? "yes" : element("span.bad", "INVALID"),
    ];
    return card(`failover-${index + 1}`, "Failover: time without commits", caption,
        table(["repetitions", "best", "median", "worst", "bound of the median", "met",
            "acknowledged", "lost", "duplicated", "valid"], [row], 0),
        failover.valid ? null
            : element("p.alert", `INVALID: ${failover.invalid_reasons.join("; ")}`),
        outagePlot(failover.repetitions), folded(path, failover));
}
