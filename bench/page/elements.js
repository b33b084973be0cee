// elements.js: the page's data, and the parts that its sections are made of.
//
// Text enters the document only as text nodes, so no name or path is ever read as HTML.
"use strict";

/** @typedef {Node | string | null} Child */

/** The first seven stay distinct with the common kinds of colour blindness (Okabe and Ito). */
const COLORS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#222222",
    "#7a4fbf", "#8c6d31", "#8a9a00"];

/** @type {(keyof Load)[]} */
const LOAD_PARTS = ["loop", "writers", "size", "nodes", "groups", "readers"];

/** @type {PageData} */
const data = JSON.parse(byId("data").textContent ?? "");

/** The names of the systems. thole comes first, so that it keeps its colour across pages. */
const systems = distinct([...data.groups.filter(isThole), ...data.groups].map((g) => g.system));

/** @param {string} id */
function byId(id) {
    return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * @template T
 * @param {T[]} values
 */
function distinct(values) {
    return [...new Set(values)];
}

/**
 * The result of the median repetition.
 * @param {Group} group
 */
function shownResult(group) {
    return group.runs[group.shown].content;
}

/** @param {Group} group */
function isThole(group) {
    return (shownResult(group).config.target ?? "thole") === "thole";
}

/**
 * Whether the group's figures come from valid runs.
 * @param {Group} group
 */
function isValid(group) {
    return group.runs.some((run) => run.content.valid);
}

/**
 * Whether a run has another fault than overload.
 * @param {SavedFile} run
 */
function isFaulty({content}) {
    return !content.valid && !content.overloaded;
}

/**
 * What a group without a valid run is; otherwise empty.
 * @param {Group} group
 */
function stateOf(group) {
    return isValid(group) ? "" : group.runs.some(isFaulty) ? "INVALID" : "overloaded";
}

/** @param {number} number */
function colorAt(number) {
    return COLORS[number] ?? `hsl(${(number * 137.5) % 360}, 55%, 42%)`;
}

/** @param {string} system */
function colorOf(system) {
    return colorAt(systems.indexOf(system));
}

/**
 * A load without the parts that all loads of the page have in common.
 * @param {Load} load
 */
function shortLoad(load) {
    const varied = LOAD_PARTS
        .filter((part) => data.groups.some((group) => group.load[part] !== load[part]));
    return varied.map((part) => load[part]).filter(Boolean).join(", ") || load.loop;
}

/**
 * @param {string} tag with its classes, such as "td.left.wraps"
 * @param {Child[]} children
 */
function element(tag, ...children) {
    const [name, ...classes] = tag.split(".");
    const made = document.createElement(name);
    made.classList.add(...classes);
    made.append(...children.flatMap((child) => child ?? []));
    return made;
}

/**
 * @param {string} id
 * @param {string} title
 * @param {string} caption
 * @param {Child[]} children
 */
function card(id, title, caption, ...children) {
    const made = element("section", element("h2", title), element("p.caption", caption),
        ...children);
    made.id = id;
    return made;
}

/**
 * The note for a comparison of these groups' tails; null if their nodes stayed on all CPUs.
 * @param {Group[]} groups
 */
function moveNote(groups) {
    /** @type {(group: Group) => SavedFile[]} */
    const movedRuns = (group) => group.runs.filter((run) => run.content.moved_to_one_cpu);
    const moved = groups.filter((group) => movedRuns(group).length > 0);
    return moved.length === 0 ? null : element("p.alert.mild",
        `In ${counted(moved.flatMap(movedRuns).length, "run")}, nodes of ` +
        `${distinct(moved.map((group) => group.system)).join("; ")} moved to one CPU to avoid ` +
        "the host's pauses. That can shorten their tail.");
}

/** @param {string} color */
function dot(color) {
    const made = element("span.dot");
    made.style.background = color;
    return made;
}

/** @param {Group} group */
function systemName(group) {
    return element("span.name", dot(colorOf(group.system)), group.system);
}

/**
 * A table whose first `leftCount` columns are words, and the others figures.
 * @param {string[]} heads
 * @param {Child[][]} rows
 */
function table(heads, rows, leftCount = 1) {
    /** @type {(tag: string, cells: Child[]) => HTMLElement} */
    const row = (tag, cells) => element("tr",
        ...cells.map((cell, column) => element(column < leftCount ? `${tag}.left` : tag, cell)));
    return element("div.scroll", element("table", element("thead", row("th", heads)),
        element("tbody", ...rows.map((cells) => row("td", cells)))));
}
