// failover.js: the section of one failover.json: the time without commits, and its course.
"use strict";

/** @type {Record<string, string>} */
const FAULTS = {kill: "killed", pause: "paused", cut: "cut off", restart: "restarted",
    command: "hit by a command"};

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
 * The version and the keys. With -c, older files know only the version of the client.
 * @param {any} failover
 */
function failoverSystem({config, tool}) {
    const who = config.fault === "command" ? "client " : "";
    return [`thole ${config.target_version ?? `${who}${tool?.version} (${tool?.commit})`}`,
        KEYS[config.frames] ?? "keys not recorded", config.idle && `idle ${config.idle}`,
        config.durable === false && "NOT DURABLE"].filter(Boolean).join(", ");
}

/** @param {any} failover */
function outageTable(failover) {
    const {outage_ns: outage, unfinished, bound_met: met} = failover;
    /** @type {(times: any) => string[]} */
    const cells = (times) => ["best", "median", "worst"]
        .map((key) => formatKnown(times?.[key], formatNs));
    /** @type {Child[][]} */
    const rows = [["writer: no commits", ...cells(outage ?? {worst: unfinished?.outage_ns}),
        formatKnown(failover.bound_ns, formatNs),
        !outage ? MISSING : met ? "yes"
            : met === null ? element("span.warning", "unknown") : element("span.bad", "NO")]];
    if (failover.times_trusted === false) {
        rows.push(["writer, outside pauses", ...cells(failover.outage_outside_pauses_ns), "", ""]);
    }
    rows.push(["tail reader: no records", ...cells(failover.tail_outage_ns), "", ""]);
    return table(["longest wait", "best", "median", "worst", "bound of the median", "met"], rows);
}

/**
 * @param {SavedFile} file
 * @param {number} index
 */
function failoverCard({path, content: failover}, index) {
    const {config, verify, pauses, repetitions} = failover;
    const caption = [
        `The leader of ${config.nodes} nodes is ${FAULTS[config.fault] ?? config.fault} at ` +
            formatRate(config.rate_per_s),
        `Election timeout ${formatNs(config.election_min_ns)} to ` +
            formatNs(config.election_max_ns),
        machineLine(failover),
    ].join(". ");
    const row = [
        String(repetitions.length),
        ...["acked", "lost", "duplicated"].map((key) => formatKnown(verify[key], String)),
        formatKnown(pauses?.count, String), formatKnown(pauses?.longest_ns || null, formatNs),
        failover.valid ? "yes" : element("span.bad", "INVALID"),
    ];
    return card(`failover-${index + 1}`, "Failover: time without commits", caption,
        element("h3", failoverSystem(failover)), outageTable(failover),
        failover.valid ? null
            : element("p.alert", `INVALID: ${failover.invalid_reasons.join("; ")}`),
        failover.times_trusted === false
            ? element("p.alert.mild", "Times are NOT TRUSTED: they include pauses of the machine.")
            : null,
        outagePlot(repetitions),
        table(["repetitions", "acknowledged", "lost", "duplicated", "pauses of the machine",
            "longest pause", "valid"], [row], 0),
        folded(path, failover));
}
