/* cmd_metrics.c: `thole metrics`: the figures of a running cluster for Prometheus. */
#include "engine/base/clock.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/own_node.h"
#include "engine/tools/metrics/collector.h"
#include "engine/tools/metrics/exposition.h"
#include "engine/tools/metrics/http.h"

#include <stdlib.h>

/* Scrapes share figures of this age, so any number of scrapers puts a bounded load on the nodes. */
constexpr uint32_t FRESH_NS = 100'000'000;

struct metrics {
    const char *path;
    uint8_t node; /* 0: all members. */
    bool listens;
    struct http_address address;

    struct collector collector;
    struct http_text text; /* Of the last collection. */
    uint64_t stale_ns;     /* When that is too old. */
    bool was_unanswered;
};

static const struct option_row metrics_options[] = {
    OPTION_CONFIG(struct metrics, path),
    OPTION_GROUP,
    {"node", "N", "Leave out the figures of the other nodes; `auto` as with `thole start`",
     OPTION_READ(struct metrics, node, own_node_read)},
    {"listen", "ADDRESS", "Serve /metrics over HTTP at HOST:PORT or :PORT, until interrupted",
     OPTION_READ(struct metrics, address, http_read_address),
     OPTION_GIVEN(struct metrics, listens)},
    {0},
};

/* Nodes that do not answer are a result. The server reports only when that begins. */
static struct http_text get_metrics(void *context, struct fault *fault)
{
    struct metrics *metrics = context;
    if (clock_now_ns() < metrics->stale_ns) {
        return metrics->text;
    }
    free(metrics->text.data);
    FILE *out = open_memstream(&metrics->text.data, &metrics->text.bytes);
    ASSERT(out != nullptr);
    bool is_unanswered =
        collector_print(&metrics->collector, out, fault) != 0 && fault->code == FAULT_UNAVAILABLE;
    (void)fclose(out);
    if (is_unanswered && !metrics->was_unanswered) {
        (void)command_fail(fault);
    }
    if (is_unanswered) {
        *fault = (struct fault){0};
    }
    metrics->was_unanswered = is_unanswered;
    metrics->stale_ns = clock_now_ns() + FRESH_NS;
    return metrics->text;
}

static bool run_tests(void *context)
{
    struct metrics *metrics = context;
    return collector_run_tests(&metrics->collector);
}

static int serve(struct metrics *metrics, struct fault *fault)
{
    const struct http_page page = {"/metrics", EXPOSITION_CONTENT_TYPE, get_metrics, run_tests,
                                   metrics};
    metrics->collector.follows = true;
    (void)get_metrics(metrics, fault); /* A wrong --node ends the command now. */
    return fault->code != 0 ? fault_errno(fault) : http_serve(&metrics->address, &page, fault);
}

static int metrics_run(void *arguments)
{
    struct metrics *metrics = arguments;
    struct fault fault = {0};
    if ((metrics->node != 0 ? groups_load_for_node : groups_load)(metrics->path, &fault) != 0 ||
        own_node_resolve(groups_file(), &metrics->node, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = collector_open(&metrics->collector, metrics->path, metrics->node, &fault);
    if (code == 0) {
        code = metrics->listens ? serve(metrics, &fault)
                                : collector_print(&metrics->collector, stdout, &fault);
    }
    collector_close(&metrics->collector);
    return code != 0 ? command_fail(&fault) : 0;
}

const struct command command_metrics = {
    .name = "metrics",
    .summary = "Print or serve the figures of a cluster for Prometheus",
    .usage = "[-c FILE] [--listen ADDRESS]",
    .help = "Ask the nodes of all groups for their figures, and print them in the text format of "
            "Prometheus. With --listen, ask again for each scrape. docs/reference/metrics.md lists "
            "the metrics, and docs/operating/metrics.md explains the alerts. A node that does "
            "not answer has thole_node_up 0. Without --listen, the command exits with 4 if that "
            "holds for every node of a group."
            "\vExamples:\n  thole metrics -c cluster.ini\n"
            "  thole metrics -c cluster.ini --listen 127.0.0.1:9701",
    .options = metrics_options,
    .arguments = &(struct metrics){.node = 0},
    .run = metrics_run,
};
