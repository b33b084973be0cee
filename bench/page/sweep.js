// sweep.js: what a sweep.json adds to its runs: its answers, and its objective.
"use strict";

/**
 * The point of a sweep to which a run of the group belongs, or undefined.
 * @param {SavedFile} sweep
 * @param {Group} group
 */
function pointOf(sweep, group) {
    return sweep.content.points.find((/** @type {{runs: {folder: string}[]}} */ point) =>
        point.runs.some((run) => hasRun(group, sweep, run.folder)));
}

/**
 * @param {Group} group
 * @param {SavedFile} sweep
 * @param {string} folder of one of the sweep's runs
 */
function hasRun(group, sweep, folder) {
    const path = `${sweep.path.replace(/[^/]*$/, "")}${folder}/result.json`;
    return group.runs.some((run) => run.path === path);
}

/**
 * The answers of all sweeps, each with the group of the highest rate that was kept.
 * @type {{text: string, group: Group | undefined}[]}
 */
const answers = data.sweeps.flatMap((sweep) => (sweep.content.answers ?? [])
    .map((/** @type {any} */ answer) => ({
        text: answer.text, group: data.groups.find((group) => hasRun(group, sweep, answer.folder)),
    })));

/**
 * The number of loads among these points. A search has a point for each run.
 * @param {any[]} points
 */
function loadCount(points) {
    return distinct(points.map((point) => [point.groups, point.nodes, point.size_bytes,
        point.writers, point.outstanding, point.rate_per_s].join())).length;
}

/**
 * @param {SavedFile} sweep
 * @returns {{metric: string, ns: number, name: string}[]}
 */
function limitsOf(sweep) {
    return (sweep.content.objective ?? []).map((/** @type {any} */ limit) => {
        const metric = String(limit.latency).replace("_", ".");
        const relation = limit.relation === "<" ? "<" : "≤";
        const name = `${metric} ${relation} ${trimmed(formatNs)(limit.limit_ns)}`;
        return {metric, ns: limit.limit_ns, name};
    });
}

/**
 * The limits of the sweeps that made these groups, each once.
 * @param {Group[]} groups
 */
function objectivesOf(groups) {
    const limits = data.sweeps.filter((sweep) => groups.some((group) => pointOf(sweep, group)))
        .flatMap(limitsOf);
    return [...new Map(limits.map((limit) => [limit.name, limit])).values()];
}

/**
 * The group's cell in the summary: whether it met the objective of its sweep.
 * @param {Group} group
 */
function objectiveCell(group) {
    const points = data.sweeps.flatMap((sweep) => pointOf(sweep, group) ?? [])
        .filter((point) => typeof point.meets_objective === "boolean");
    if (points.every((point) => point.meets_objective)) {
        return element("td", points.length === 0 ? MISSING : "met");
    }
    const cell = element("td", element("span.warning", "missed"));
    const reasons = points.flatMap((point) => point.runs).flatMap((run) => run.missed_why ?? []);
    cell.title = distinct(reasons).join("; ");
    return cell;
}

/** @param {any} search */
function searchRow(search) {
    return [
        formatKnown(search.nodes, String) + (search.groups > 1 ? `, ${search.groups} groups` : ""),
        formatKnown(search.size_bytes, trimmed(formatBytes)),
        element("b", search.highest_rate_per_s ? formatRate(search.highest_rate_per_s) : "none"),
        formatKnown(search.failed_rate_per_s, formatRate),
        search.generator_limited ? element("span.warning", "the generator's limit")
            : search.complete ? "yes" : element("span.bad", "NO"),
    ];
}

/**
 * The systems of a sweep's runs on this page; without such runs, the sweep's name if it has one.
 * @param {SavedFile} sweep
 */
function sweepTitle(sweep) {
    const names = distinct(data.groups.filter((group) => pointOf(sweep, group)).map((group) => {
        const {name, config: {target}} = shownResult(group);
        return name && target && name !== target ? `${group.system} (${target})` : group.system;
    }));
    const subject = names.join("; ") || sweep.content.name;
    return subject ? `Sweep: ${subject}` : "Sweep";
}

/**
 * Null for a complete sweep without an objective, if the page has runs: they say everything.
 * @param {SavedFile} sweep
 * @param {number} index
 */
function sweepCard(sweep, index) {
    const {points, searches, complete, command_line: words} = sweep.content;
    const objective = limitsOf(sweep).map((limit) => limit.name).join(" and ");
    const hasRuns = data.groups.length > 0;
    if (complete && !objective && hasRuns) {
        return null;
    }
    const metCount = loadCount(points.filter((/** @type {any} */ point) => point.meets_objective));
    const caption = objective
        ? `Objective: ${objective}. ${metCount} of ${counted(loadCount(points), "load")} met it`
        : counted(loadCount(points), "load");
    const heads = ["nodes", "record size", "highest rate that met it", "lowest that missed it",
        "search complete"];
    return card(`sweep-${index + 1}`, sweepTitle(sweep), caption,
        searches && !sweep.content.answers // Older versions wrote no answers.
            ? table(heads, searches.map(searchRow), heads.length) : null,
        complete ? null : element("p.alert", "The sweep ended before its last run."),
        hasRuns ? null : element("p.alert.mild", "This page has no run of the sweep. For its " +
            "charts, give thole report the folder that the sweep's --out wrote."),
        element("pre", `$ ${formatCommand(words)}`));
}
