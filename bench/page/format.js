// format.js: numbers and command lines as text. It must not know the document.
"use strict";

/** @typedef {(value: number) => string} Format */

const MISSING = "–";

/**
 * Three digits and the largest unit that fits.
 * @param {number} value
 * @param {string[]} units ascending, each `base` times the previous one
 */
function formatScaled(value, units, base = 1000) {
    let unit = 0;
    for (; value >= 999.5 && unit + 1 < units.length; unit++) {
        value /= base;
    }
    return (value === 0 || value >= 999.5 ? value.toFixed(0) : value.toPrecision(3)) + units[unit];
}

/** @type {Format} */
const formatNs = (ns) => formatScaled(ns, [" ns", " µs", " ms", " s"]);
/** @type {Format} */
const formatCount = (count) => formatScaled(count, ["", " k", " M", " G"]);
/** @type {Format} */
const formatRate = (perSecond) => `${formatCount(perSecond)}/s`;
/** @type {Format} */
const formatBytes = (bytes) => formatScaled(bytes, [" B", " KiB", " MiB", " GiB"], 1024);
/** @type {Format} */
const formatRatio = (ratio) => formatScaled(ratio, ["×"]);
/** @type {Format} */
const formatShare = (share) => `${(100 * share).toFixed(1)} %`;
/**
 * With three digits, so that a single refusal does not look like none.
 * @type {Format}
 */
const formatRefused = (share) => formatScaled(100 * share, [" %"]);

/**
 * For a value of a file, which may be null or missing.
 * @param {unknown} value
 * @param {Format} format
 */
function formatKnown(value, format) {
    return typeof value === "number" ? format(value) : MISSING;
}

/**
 * The same format without zeros at the end of a fraction, for the labels of an axis.
 * @param {Format} format
 * @returns {Format}
 */
function trimmed(format) {
    return (value) => format(value).replace(/\d+\.\d+/, (number) => String(Number(number)));
}

/**
 * The range of repetitions in percent of their median, such as "−2 +11%".
 * @param {Spread} spread
 */
function formatRange(spread) {
    if (spread.count < 2 || spread.median === 0) {
        return "";
    }
    const below = 100 * (spread.median - spread.min) / spread.median;
    const above = 100 * (spread.max - spread.median) / spread.median;
    return `−${below.toFixed(0)} +${above.toFixed(0)}%`;
}

/**
 * @param {number} count
 * @param {string} noun
 */
function counted(count, noun) {
    return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {string} text */
function capitalized(text) {
    return text.charAt(0).toUpperCase() + text.slice(1);
}

/**
 * The `date` of a result, such as "2026-12-26 20:04:01 UTC".
 * @param {string} date
 */
function formatDate(date) {
    return date.replace(/^([\d-]+)T([\d:]+)Z$/, "$1 $2 UTC");
}

/**
 * Words as a shell reads them.
 * @param {unknown[]} words
 */
function formatCommand(words) {
    return words.map(String)
        .map((word) => (/^[\w%+,./:=@-]+$/.test(word) ? word : `'${word.replace(/'/g, "'\\''")}'`))
        .join(" ");
}
