// tables.js: the tables: systems side by side, floor and pauses, machines, and every run.
"use strict";

/**
 * The figures of the summary. A column that no run has is left out.
 * @type {{metric: string, head: string, format: Format, ranged?: boolean}[]}
 */
const COLUMNS = [
    {metric: "throughput", head: "records/s", format: formatCount, ranged: true},
    {metric: "refused_share", head: "refused", format: formatRefused},
    {metric: "p50", head: "p50", format: formatNs, ranged: true},
    {metric: "p99", head: "p99", format: formatNs, ranged: true},
    {metric: "p99.9", head: "p99.9", format: formatNs, ranged: true},
    {metric: "early_share", head: "early", format: formatShare},
    {metric: "durable_p50", head: "durable p50", format: formatNs},
    {metric: "durable_p99", head: "durable p99", format: formatNs},
    {metric: "floor_ratio_p50", head: "p50 / floor", format: formatRatio},
    {metric: "tail_p50", head: "tail p50", format: formatNs},
    {metric: "servers_cpu", head: "CPU", format: formatNs},
    {metric: "disk_bytes", head: "disk", format: formatBytes},
];

/** @type {typeof COLUMNS} */
const COST_COLUMNS = [
    {metric: "leader_cpu", head: "leader CPU", format: formatNs},
    {metric: "follower_cpu", head: "CPU of one follower", format: formatNs},
    {metric: "servers_cpu", head: "CPU of all servers", format: formatNs},
    {metric: "client_cpu", head: "client CPU", format: formatNs},
    {metric: "disk_bytes", head: "written to disk", format: formatBytes},
    {metric: "wire_bytes", head: "sent on the wire", format: formatBytes},
    {metric: "flushes", head: "flushes", format: formatCount},
];

/**
 * "yes", or a mark with the number of runs for which something holds.
 * @param {number} count
 * @param {number} total
 * @param {HTMLElement} none the mark if it holds for no run
 */
function tally(count, total, none) {
    if (count === 0) {
        return none;
    }
    return count === total ? "yes" : element("span.warning", `${count} of ${total}`);
}

/** @param {boolean} faulty otherwise overloaded */
function stateMark(faulty) {
    return faulty ? element("span.bad", "INVALID") : element("span.warning", "overloaded");
}

/**
 * Whether the records became durable, but were acknowledged before that.
 * @param {Group} group
 */
function isEarlyOnDisk(group) {
    const {config} = shownResult(group);
    return config.ack === "early" && config.durability !== "memory";
}

/** @param {Group} group */
function verdictCells(group) {
    const valid = group.runs.map((run) => run.content).filter((result) => result.valid);
    const judged = valid.filter((result) => typeof result.latency_trusted === "boolean");
    const trusted = judged.filter((result) => result.latency_trusted);
    return [
        shownResult(group).durable ? "yes"
            : isEarlyOnDisk(group) ? element("span.warning", "early") : element("span.bad", "NOT"),
        tally(valid.length, group.runs.length, stateMark(group.runs.some(isFaulty))),
        judged.length === 0 ? MISSING
            : tally(trusted.length, valid.length, element("span.warning", "no")),
    ].map((content) => element("td", content));
}

/**
 * @param {Group} group
 * @param {typeof COLUMNS[0]} column
 */
function figureCells(group, column) {
    const spread = group.metrics[column.metric];
    const median = element("td.figure", formatKnown(spread?.median, column.format));
    if (spread && spread.count > 1) {
        median.title = `${column.format(spread.min)} to ${column.format(spread.max)} in ` +
            counted(spread.count, "run");
    }
    // A slow run may have too few records for a percentile. The median of the others flatters.
    const runCount = group.metrics.throughput?.count ?? 0;
    const text = spread && (spread.count < runCount
        ? `${spread.count} of ${runCount} runs` : formatRange(spread));
    const range = element("td.spread", element("span.range", text));
    return column.ranged ? [median, range] : [median];
}

/**
 * The runs from which the figures of a group come.
 * @param {Group} group
 */
function countedRuns(group) {
    return isValid(group) ? group.runs.filter((run) => run.content.valid) : group.runs;
}

/** The warning at the top of the page; null if no figure comes from untrusted latencies. */
function trustBanner() {
    /** @type {(run: SavedFile) => boolean} */
    const isUntrusted = (run) =>
        (run.content.valid ? run.content.latency_trusted === false : isFaulty(run));
    const runs = data.groups.flatMap(countedRuns);
    const untrusted = runs.filter(isUntrusted);
    if (untrusted.length === 0) {
        return null;
    }
    const names = distinct(data.groups.filter((group) => countedRuns(group).some(isUntrusted))
        .map((group) => group.system));
    const {latency_why: why, invalid_reasons: [reason]} = untrusted[0].content;
    const lead = untrusted.length > 1 ? "One reason" : "The reason";
    return element("p.banner", element("b", "Latencies are NOT TRUSTED"),
        ` in ${untrusted.length} of ${counted(runs.length, "run")} (${names.join("; ")}). `,
        why || reason ? `${lead}: ${why || reason}. ` : null,
        untrusted.length > 1 ? "All reasons are under Runs." : null);
}

/** Null if no stall of a disk has set the p99 of a run that the figures count. */
function stallNote() {
    const runs = data.groups.flatMap(countedRuns);
    const stalled = runs.filter((run) => run.content.p99_set_by?.stall);
    return stalled.length === 0 ? null : element("p.alert.mild",
        `Stalled writes have set the p99 in ${stalled.length} of ${counted(runs.length, "run")}. ` +
        `In ${stalled[0].path} it was ${stalled[0].content.p99_set_by.text}.`);
}

/** What the reader must know before the figures: invalid runs, and unequal circumstances. */
function alerts() {
    const runs = data.groups.flatMap((group) => group.runs);
    const invalidCount = runs.filter(isFaulty).length;
    const machineCount = distinct(runs.map((run) => machineLine(run.content))).length;
    const notes = distinct(data.groups.flatMap((group) => group.notes))
        .map((note) => `${capitalized(note)}. --name shows such runs apart.`);
    if (machineCount > 1) {
        notes.unshift(`The runs come from ${machineCount} different machines or disks.`);
    }
    return [
        data.groups.every((group) => shownResult(group).durable || isEarlyOnDisk(group)) ? null
            : element("p.alert", "NOT durable: a crash can lose acknowledged records. Such " +
                "figures do not compare with durable ones."),
        !data.groups.some(isEarlyOnDisk) ? null : element("p.alert",
            "Early: that share of the records was acknowledged before it was durable. Compare " +
            "durable runs with the columns “durable p50” and “durable p99”."),
        ...Object.keys(data.unfair).map((note) => element("p.alert", `${capitalized(note)}.`)),
        invalidCount === 0 ? null : element("p.alert",
            `${invalidCount} of ${counted(runs.length, "run")} INVALID: medians leave them ` +
            "out, and a row without a valid run is struck through. The reasons are under Runs."),
        data.unfinished.length === 0 ? null : element("p.alert",
            `${counted(data.unfinished.length, "run")} without a result (failed, killed or still ` +
            `running): ${data.unfinished.join(", ")}.`),
        moveNote(data.groups),
        stallNote(),
        ...notes.map((note) => element("p.alert.mild", note)),
        ...distinct(runs.flatMap((run) => run.content.lacks ?? []))
            .map((lack) => element("p.alert.mild", `A result lacks ${lack}.`)),
    ];
}

/** @param {Group[][]} loads */
function summaryCard(loads) {
    const repeated = data.groups.some((group) => group.runs.length > 1);
    const columns = COLUMNS
        .filter((column) => data.groups.some((group) => group.metrics[column.metric]))
        .map((column) => ({...column, ranged: column.ranged && repeated}));
    const hasObjective = data.sweeps.some((sweep) => sweep.content.objective);
    const head = element("tr", element("th.left", "load"), element("th.left", "system"),
        ...columns.flatMap((column) => [element("th", column.head),
            column.ranged ? element("th") : null]),
        ...["durable", "valid", "trusted"].map((name) => element("th", name)),
        hasObjective ? element("th", "objective") : null);
    const bodies = loads.map((groups) => {
        const load = element("th", shortLoad(groups[0].load));
        load.setAttribute("rowspan", String(groups.length));
        return element("tbody", ...groups.map((group, row) => element(
            stateOf(group) === "INVALID" ? "tr.invalid" : "tr", row === 0 ? load : null,
            element("td.left", systemName(group)),
            ...columns.flatMap((column) => figureCells(group, column)), ...verdictCells(group),
            hasObjective ? objectiveCell(group) : null)));
    });
    const caption = [
        "Latency from the time a record was due",
        repeated ? "Medians of the repetitions, with their range" : "",
        columns.some((column) => column.head === "CPU")
            ? "CPU and disk: per record, all servers" : "",
        data.groups.some((group) => stateOf(group) === "overloaded")
            ? "Overloaded: the backlog grows, so the latency depends on the run's length" : "",
        "Trusted: enough records, one leader, and no pauses of the machine up to p99",
    ];
    return card("side-by-side", "Summary", `${caption.filter(Boolean).join(". ")}.`,
        element("div.scroll", element("table", element("thead", head), ...bodies)), ...alerts());
}

/** @param {Group[]} groups of one load */
function costCard(groups) {
    const columns = COST_COLUMNS.filter((column) => groups.some((g) => g.metrics[column.metric]));
    if (columns.length === 0) {
        return null;
    }
    const rows = groups.map((group) => [systemName(group),
        ...columns.map((column) =>
            formatKnown(group.metrics[column.metric]?.median, column.format))]);
    return card("cost", "Cost per record", groups[0].load.name,
        table(["system", ...columns.map((column) => column.head)], rows));
}

/** @param {Group[]} groups of one load */
function floorCard(groups) {
    const rows = groups.map((group) => {
        const {floors_ns: floor, pauses, latency_ns: latency} = shownResult(group);
        const times = [floor?.disk_p50, floor?.client_echo_p50, floor?.peer_echo_p50,
            floor?.commit_p50, floor?.commit_p99, latency.response.p99,
            latency.response_outside_pauses?.p99];
        return [systemName(group), ...times.map((ns) => formatKnown(ns, formatNs)),
            formatKnown(pauses?.count, String), formatKnown(pauses?.longest_ns || null, formatNs),
            formatKnown(pauses?.share, formatShare)];
    });
    const reasons = groups.filter((group) => shownResult(group).floors_why).map((group) =>
        element("p.caption", `${group.system} has no floor: ${shownResult(group).floors_why}`));
    reasons.push(...groups.filter((group) => shownResult(group).floor_valid === false).map(
        (group) => element("p.caption", `${group.system} beat its floor, which is NOT VALID`)));
    return card("floor", "Floor and pauses of the machine",
        `${repetitionCaption(groups)}. Floor: a commit's frames and writes without the engine. ` +
        "It does not encrypt",
        table(["system", "durable write", "client echo", "peer echo", "floor p50", "floor p99",
            "response p99", "outside pauses", "pauses", "longest", "of the time"], rows),
        ...reasons);
}

/** @param {any} env of a result, or one of its nodes */
function hostLine(env) {
    return [env?.cpu, env?.cpus && counted(env.cpus, "CPU"), env?.kernel && `Linux ${env.kernel}`,
        env?.filesystem && `${env.filesystem}${env.device ? ` on ${env.device}` : ""}`]
        .filter(Boolean).join(" · ") || "an unknown machine";
}

/**
 * The machines on which the measured system ran.
 * @param {any} result
 */
function machineLine({env, nodes}) {
    return nodes?.length ? distinct(nodes.map(hostLine)).join("; ") : hostLine(env);
}

/**
 * @param {any} node
 * @returns {string}
 */
function settingsLine(node) {
    return Object.entries(node?.settings ?? {}).map((pair) => pair.join(" = ")).join(", ");
}

/**
 * The client's machine, and each node with what it has counted during the load.
 * @param {any} result
 */
function machineParts({env, nodes}) {
    if (!nodes?.length) {
        return [element("p", hostLine(env))];
    }
    const rows = nodes.map((/** @type {any} */ node) => [
        `${node?.id} at ${node?.address}`, node?.version ?? MISSING,
        element("span.wraps", hostLine(node)), node?.port ?? MISSING, node?.idle ?? MISSING,
        formatKnown(node?.cpu_ns, formatNs), formatKnown(node?.busy_ns, formatNs),
        formatKnown(node?.disk_bytes, formatBytes), formatKnown(node?.flushes, formatCount),
        formatKnown(node?.pauses, String)]);
    return [element("p", `client: ${hostLine({...env, filesystem: null})}`),
        table(["node", "version", "machine", "port", "idle", "CPU time", "busy", "written",
            "flushes", "pauses"], rows, 5),
        ...distinct(nodes.map(settingsLine)).filter(Boolean)
            .map((line) => element("p.caption", `settings: ${line}`))];
}

/**
 * When and on which cluster a run was measured; empty if its result does not say.
 * @param {any} result
 */
function originLine({date, cluster}) {
    const source = cluster?.file ? `of ${cluster.file}` : "started by the run";
    return [date && formatDate(date), cluster?.id && `cluster ${cluster.id}, ${source}`,
        cluster?.addresses?.join(", ")].filter(Boolean).join(" · ");
}

/**
 * @param {string} title
 * @param {unknown} value
 */
function folded(title, value) {
    return element("details", element("summary", title),
        element("pre", JSON.stringify(value, null, 2)));
}

/** @type {Record<string, string>} */
const KEYS = {plain: "no keys", authenticated: "keys authenticate the frames",
    encrypted: "keys encrypt the frames"};

/** @param {Group[]} groups of one load */
function setupCard(groups) {
    return card("setup", "Machine and command line", repetitionCaption(groups),
        ...groups.flatMap((group) => {
            const {path, content: result} = group.runs[group.shown];
            const {config, tool} = result;
            const version = isThole(group) ? `${tool?.version} (${tool?.commit})`
                : config.target_version;
            const system = [`${config.target ?? "thole"} ${version ?? ""}`.trim(),
                config.target_settings, config.net && `over ${config.net}`,
                config.mtu && `MTU ${config.mtu}`, KEYS[config.frames],
                config.client && `client: ${config.client}`];
            return [
                element("h3", dot(colorOf(group.system)), group.system),
                element("p", system.filter(Boolean).join(" · ")),
                ...machineParts(result),
                element("p", originLine(result)),
                result.command_line
                    ? element("pre", `$ ${formatCommand(result.command_line)}`) : null,
                folded(path, result),
                group.machine ? folded("machine.json", group.machine) : null,
            ];
        }));
}

/** @param {any} result */
function verdictOf(result) {
    if (!result.valid) {
        return element("span.wraps", stateMark(!result.overloaded),
            ` ${result.invalid_reasons.join("; ")}`);
    }
    return result.latency_trusted === false
        ? element("span.wraps", element("span.warning", "not trusted"), ` ${result.latency_why}`)
        : result.verify === null || result.verify?.unread ? "valid, not all verified" : "valid";
}

function runsCard() {
    const rows = data.groups.flatMap((group) => group.runs.map(({path, content: result}, i) => [
        shortLoad(group.load), systemName(group),
        element("div", element("code.wraps", path), element("p.caption.wraps", originLine(result))),
        verdictOf(result),
        formatCount(result.achieved_per_s), formatKnown(group.refused_shares[i], formatRefused),
        ...["p50", "p99", "max"].map((key) =>
            formatKnown(result.latency_ns.response[key], formatNs)),
    ]));
    const list = element("details", element("summary", counted(rows.length, "run")),
        table(["load", "system", "file", "verdict", "records/s", "refused", "p50", "p99", "max"],
            rows, 4));
    list.toggleAttribute("open", data.groups.some((g) => g.runs.some(isFaulty)));
    return card("runs", "Runs", "Every repetition, with the reasons for its verdict", list);
}
