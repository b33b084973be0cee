"""HdrHistogram's own log processor reads response.hlog, and finds the percentiles of the result."""
import csv
import subprocess

import harness
from harness import Case, thole

JAR = "/usr/share/java/hdrhistogram.jar"  # Of Debian's libhdrhistogram-java.


class Java(Case):
    def rows(self, name):
        with open(self.path(name), encoding="ascii") as file:
            return [row for row in csv.reader(file) if row and row[0][0].isdigit()]

    def test_the_log_processor_agrees_with_the_result(self):
        process = thole("bench", "run", "--duration", "500ms", "--warmup", "100ms", "--rate", "5k",
                        "--log-size", "16MiB", "--no-floor", "--json", "--out", ".",
                        cwd=self.folder)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        response = self.object_of(process)["latency_ns"]["response"]
        subprocess.run(["java", "-cp", JAR, "org.HdrHistogram.HistogramLogProcessor", "-csv",
                        "-i", "response.hlog", "-o", "java", "-outputValueUnitRatio", "1"],
                       cwd=self.folder, check=True, timeout=120)
        intervals = self.rows("java")
        self.assertEqual(len(intervals), len(self.rows("response.hlog")))
        start_s, length_s = map(float, self.rows("response.hlog")[0][:2])
        self.assertAlmostEqual(float(intervals[0][0]), start_s + length_s, delta=0.002)
        # The columns from the sixth on are totals: count, p50, p90, p99, p99.9, p99.99, max.
        self.assertEqual(int(intervals[-1][5]), response["count"])
        self.assertEqual(float(intervals[-1][6]), response["p50"])
        self.assertAlmostEqual(float(intervals[-1][-1]) / response["max"], 1, delta=0.001)


if __name__ == "__main__":
    harness.main()
