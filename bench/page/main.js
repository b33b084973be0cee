// main.js: puts the page together. The address names the load that the charts show: #load=2.
"use strict";

/** The groups of each load. */
const loads = distinct(data.groups.map((group) => group.load.name))
    .map((name) => data.groups.filter((group) => group.load.name === name));

/** The load in the address; else that of an answer; else a middle one with most valid systems. */
function chosenLoad() {
    const named = Number(/^#load=(\d+)$/.exec(location.hash)?.[1]) - 1;
    if (named in loads) {
        return named;
    }
    const kept = answers.find((answer) => answer.group)?.group;
    if (kept) {
        return loads.findIndex((groups) => groups.includes(kept));
    }
    const counts = loads.map((groups) => groups.filter(isValid).length);
    const most = Math.max(...counts);
    const fullest = [...counts.keys()].filter((index) => counts[index] === most);
    return fullest[Math.floor(fullest.length / 2)];
}

/**
 * @param {string} id
 * @param {Child[]} children
 */
function fill(id, children) {
    byId(id).replaceChildren(...children.flatMap((child) => child ?? []));
}

/** @param {number} chosen */
function loadLinks(chosen) {
    return loads.map((groups, index) => {
        const link = element("a", shortLoad(groups[0].load));
        link.setAttribute("href", `#load=${index + 1}`);
        if (index === chosen) {
            link.setAttribute("aria-current", "true");
        }
        return link;
    });
}

function showLoad() {
    const chosen = chosenLoad();
    const groups = loads[chosen];
    if (loads.length > 1) {
        fill("loads", ["Charts for", ...loadLinks(chosen)]);
        byId("summary").querySelectorAll("tbody")
            .forEach((body, index) => body.classList.toggle("selected", index === chosen));
    }
    const [byRate, ...others] = DIMENSIONS.map((dimension) => dimensionCard(dimension, groups[0]));
    fill("curve", answers.length > 0 ? [byRate] : []);
    fill("charts", [
        percentileCard(groups), answers.length > 0 ? null : byRate, ...others,
        timeCard(groups), throughputCard(groups), stagesCard(groups), costCard(groups),
        floorCard(groups), setupCard(groups),
    ]);
    drawPlots();
}

function subtitle() {
    const runs = data.groups.flatMap((group) => group.runs);
    const machines = distinct(runs.map((run) => machineLine(run.content)));
    const common = LOAD_PARTS.filter((part) => part !== "loop")
        .map((part) => distinct(data.groups.map((group) => group.load[part])))
        .flatMap((texts) => (texts.length === 1 ? texts : []));
    const days = distinct(runs.flatMap((run) => run.content.date?.split("T")[0] ?? [])).sort();
    const period = days.length > 1 ? `${days[0]} to ${days[days.length - 1]}` : days[0];
    return [counted(runs.length, "run"), period, ...common,
        machines.length === 1 ? machines[0] : counted(machines.length, "machine")]
        .filter(Boolean).join(" · ");
}

function showPage() {
    fill("version", [data.version]);
    fill("answers", answers.map((answer) => element("p.answer", answer.text)));
    if (loads.length > 0) {
        document.title = `thole report: ${systems.join("; ")}`;
        fill("subtitle", [subtitle()]);
        fill("trust", [trustBanner()]);
        fill("summary", [summaryCard(loads)]);
        fill("details", [runsCard()]);
        showLoad();
        addEventListener("hashchange", showLoad);
    }
    fill("sweeps", data.sweeps.map(sweepCard));
    fill("failovers", data.failovers.map(failoverCard));
    drawPlots();
}

// A page with a part missing must not pass for a whole one.
addEventListener("error", (event) => {
    byId("summary").prepend(element("p.alert", `The page is incomplete: ${event.message}`));
});
showPage();
