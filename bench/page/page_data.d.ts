// page_data.d.ts: the object that page_data.c gives to the page's scripts, for the type checker.

/** The charting library. */
declare const Dygraph: any;

interface PageData {
    version: string;
    /** By ascending load, then by system. */
    groups: Group[];
    sweeps: SavedFile[];
    failovers: SavedFile[];
    /** The folders of runs without a result. */
    unfinished: string[];
    /** Its keys are sentences on networks and keys that do not compare. */
    unfair: Record<string, true>;
}

/** A JSON file as the benchmark wrote it. docs/reference/results.md has the keys of a result. */
interface SavedFile {
    path: string;
    content: any;
}

/** The repetitions of one system under one load. */
interface Group {
    system: string;
    load: Load;
    runs: SavedFile[];
    /** For each of `runs`, from 0 to 1. */
    refused_shares: (number | null)[];
    /** By the names of `thole compare`; of the valid runs, or of all if none is valid. */
    metrics: Record<string, Spread | null>;
    notes: string[];
    /** The index in `runs` of the median repetition. The members below are its files. */
    shown: number;
    response: Distribution | null;
    floor: Distribution | null;
    intervals: Interval[] | null;
    machine: object | null;
}

/** A load in words. `name` joins the other members. */
interface Load {
    name: string;
    loop: string;
    size: string;
    nodes: string;
    groups?: string;
    writers?: string;
    readers: string;
}

interface Spread {
    median: number;
    min: number;
    max: number;
    count: number;
}

interface Distribution {
    count: number;
    /** A percentile from 0 to 1, and its latency in nanoseconds. */
    points: [number, number][];
}

interface Interval {
    start_s: number;
    length_s: number;
    p50: number | null;
    p99: number | null;
    pause_ns: number | null;
    acked: number | null;
    refused: number | null;
}
