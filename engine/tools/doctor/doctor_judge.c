/* doctor_judge.c: the rows about CPUs, clock, memory and kernel, and helpers for all rows; see
 * doctor.h. Pure.
 */
#include "engine/tools/doctor/doctor.h"

#include "engine/base/assert.h"
#include "engine/base/text/name.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- Rows ---- */

const char *doctor_severity_name(enum doctor_severity severity)
{
    static const char *const names[DOCTOR_SEVERITIES] = {"ok", "note", "warning", "error"};
    ASSERT((uint32_t)severity < DOCTOR_SEVERITIES);
    return names[severity];
}

struct doctor_row *doctor_add(struct doctor_rows *rows,
                              const char *condition,
                              enum doctor_severity severity,
                              const char *required,
                              const char *format,
                              ...)
{
    ASSERT(rows->count < DOCTOR_ROWS_MAX);
    ASSERT((uint32_t)severity < DOCTOR_SEVERITIES);
    struct doctor_row *row = &rows->rows[rows->count++];
    *row = (struct doctor_row){.condition = condition, .severity = severity};
    (void)snprintf(row->required, sizeof(row->required), "%s", required);
    va_list arguments;
    va_start(arguments, format);
    name_format_line(row->current, sizeof(row->current), format, arguments);
    va_end(arguments);
    return row;
}

void doctor_remedy(struct doctor_row *row, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int written = vsnprintf(row->remedy, sizeof(row->remedy), format, arguments);
    va_end(arguments);
    ASSERT(written >= 0);
    if ((size_t)written >= sizeof(row->remedy)) {
        row->remedy[0] = '\0'; /* Never show a truncated command. */
    }
}

/* The length of the text up to the first full stop or semicolon, which states the problem without
 * the advice. */
static size_t problem_bytes(const char *text)
{
    size_t bytes = strcspn(text, ".;");
    while (text[bytes] != '\0' && text[bytes + 1] != ' ') {
        bytes += 1 + strcspn(text + bytes + 1, ".;");
    }
    return bytes;
}

struct doctor_row *doctor_add_fault(struct doctor_rows *rows,
                                    const char *condition,
                                    const char *required,
                                    const struct fault *fault,
                                    const char *current)
{
    if (fault->code == 0) {
        return doctor_add(rows, condition, DOCTOR_OK, required, "%s", current);
    }
    struct doctor_row *row = doctor_add(rows, condition, DOCTOR_ERROR, required, "%.*s",
                                        (int)problem_bytes(fault->text), fault->text);
    doctor_remedy(row, "%s", fault->remedy);
    return row;
}

void doctor_excuse_use(struct doctor_row *row, const struct doctor_facts *facts)
{
    if (row->severity == DOCTOR_ERROR && doctor_node_runs(facts)) {
        row->severity = DOCTOR_NOTE;
        row->remedy[0] = '\0';
        (void)snprintf(row->current, sizeof(row->current),
                       "in use, as expected while the node runs");
    }
}

void doctor_remedy_run(struct doctor_row *row, const struct doctor_plan *plan, const char *flags)
{
    if (plan->config != nullptr) {
        doctor_remedy(row, "thole start -c %s --node %u %s", name_quoted(plan->config).text,
                      plan->node, flags);
    } else {
        doctor_remedy(row, "thole demo %s", flags);
    }
}

/* ---- CPUs ---- */

/* The first allowed CPU except `cpu`; -1: none. */
static int other_cpu(const struct host *host, int cpu)
{
    for (int other = 0; other < (int)HOST_CPUS_MAX; other++) {
        if (other != cpu && host_list_has(host->allowed, other)) {
            return other;
        }
    }
    return -1;
}

static void judge_cpus(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct host *host = &facts->host;
    uint32_t allowed = host_list_count(host->allowed);
    const char *required = facts->plan.config == nullptr
                               ? "2: one for the replicas, one for the client"
                               : "2: one for the poller, one for the kernel";
    struct doctor_row *row =
        doctor_add(rows, "CPUs", allowed < 2 ? DOCTOR_WARNING : DOCTOR_OK, required,
                   "%u of %u are allowed (%s): %s", allowed, host->cpu_count, host->allowed,
                   host->cpu[0] == '\0' ? "unknown model" : host->cpu);
    if (allowed < 2 && host->cpu_count >= 2) {
        doctor_remedy(row, "taskset -cp 0-%u $$", host->cpu_count - 1);
    }
}

/* Set the command that lifts a quota; for a systemd unit systemctl, else systemd sets it again. */
static void remedy_quota(struct doctor_row *row, const struct quota *quota)
{
    static const char *const units[] = {".service", ".slice", ".scope"};
    const char *end = strrchr(quota->file, '/');
    const char *name = end;
    while (name != nullptr && name > quota->file && name[-1] != '/') {
        name--;
    }
    if (quota->is_read_only || name == nullptr) {
        return;
    }
    for (uint32_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        size_t unit_bytes = strlen(units[i]);
        if ((size_t)(end - name) > unit_bytes &&
            strncmp(end - unit_bytes, units[i], unit_bytes) == 0) {
            char unit[NAME_MAX + 1];
            (void)snprintf(unit, sizeof unit, "%.*s", (int)(end - name), name);
            doctor_remedy(
                row, "sudo systemctl set-property --runtime %s CPUQuota=", name_quoted(unit).text);
            return;
        }
    }
    doctor_remedy(row, "echo %s | sudo tee %s", strcmp(end, "/cpu.max") == 0 ? "max" : "-1",
                  name_path(quota->file).text);
}

/* Add a row if a control group allows less time than the CPUs have. A quota is enough if the
 * pollers cannot use it up. */
static void judge_quota(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct quota *quota = &facts->host.quota;
    const struct doctor_plan *plan = &facts->plan;
    uint32_t millicpus = quota_millicpus(quota);
    if (millicpus >= host_list_count(facts->host.allowed) * 1000) {
        return;
    }
    uint32_t pollers = plan->config == nullptr ? 2 : 1;
    bool enough = millicpus >= pollers * 1000;
    bool never_sleeps = plan->idle == IDLE_SPIN || plan->idle == IDLE_YIELD;
    bool scarce = never_sleeps || millicpus < pollers * 500;
    const char *required = pollers == 2 ? "2 CPUs, for the pollers of the replicas and the client"
                                        : "1 CPU, for the poller";
    char effect[DOCTOR_TEXT_BYTES] = "enough";
    if (!enough) {
        (void)snprintf(effect, sizeof(effect),
                       never_sleeps ? "--idle %s uses it up, and then nothing in the group "
                                      "runs until the period ends"
                                    : "--idle %s sleeps to stay below it",
                       idle_mode_name(plan->idle));
    }
    struct doctor_row *row =
        doctor_add(rows, "CPU quota",
                   enough   ? DOCTOR_OK
                   : scarce ? DOCTOR_WARNING
                            : DOCTOR_NOTE,
                   required, "%u.%02u CPUs: %" PRIu64 " us in each %" PRIu64 " us, set by %s%s; %s",
                   millicpus / 1000, millicpus % 1000 / 10, quota->time_us, quota->period_us,
                   quota->is_inherited ? "a parent of its control group" : "its control group",
                   quota->is_read_only ? ", outside this container" : "", effect);
    if (!enough) {
        remedy_quota(row, quota);
    }
}

/* The CPUs of --cpu must be allowed, and a poller that never yields needs one of its own. */
static void judge_poller_cpu(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct host *host = &facts->host;
    const struct doctor_plan *plan = &facts->plan;
    bool spins = plan->idle == IDLE_SPIN;
    const char *required = spins ? "a CPU of its own, for --idle spin" : "any: it yields or waits";
    for (uint32_t i = 0; i < plan->cpu_count; i++) {
        if (!host_list_has(host->allowed, plan->cpus[i])) {
            struct doctor_row *row =
                doctor_add(rows, "poller's CPU", DOCTOR_ERROR, "an allowed one",
                           "CPU %d is not among %s", plan->cpus[i], host->allowed);
            char flags[DOCTOR_TEXT_BYTES];
            (void)snprintf(flags, sizeof(flags), "--cpu %d", other_cpu(host, -1));
            doctor_remedy_run(row, plan, flags);
            return;
        }
    }
    if (plan->cpu_count == 0) {
        struct doctor_row *row = doctor_add(
            rows, "poller's CPU", spins ? DOCTOR_WARNING : DOCTOR_OK, required, "%s of %s",
            plan->config == nullptr ? "the one with the disk's interrupts," : "not pinned: any",
            host->allowed);
        int cpu = other_cpu(host, facts->disk.device.interrupt_cpu);
        if (spins && cpu >= 0 && (!plan->durable || facts->disk.device.queue_count == 1)) {
            char flags[DOCTOR_TEXT_BYTES];
            (void)snprintf(flags, sizeof(flags), "--idle spin --cpu %d", cpu);
            doctor_remedy_run(row, plan, flags);
        }
        return;
    }
    bool isolated = host_list_has(host->isolated, facts->cpu);
    bool quiet = host_list_has(host->nohz_full, facts->cpu);
    doctor_add(rows, "poller's CPU", spins && !isolated ? DOCTOR_NOTE : DOCTOR_OK, required,
               "CPU %d, %s, %s", facts->cpu,
               isolated ? "isolated" : "shared with other processes (not in isolcpus=)",
               quiet ? "without timer ticks" : "with timer ticks (not in nohz_full=)");
}

static void judge_core(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct host_cpu *cpu = &facts->host_cpu;
    bool shared = host_list_count(cpu->siblings) > 1;
    bool spins = facts->plan.idle == IDLE_SPIN;
    doctor_add(rows, "hyperthreads", shared && spins ? DOCTOR_NOTE : DOCTOR_OK,
               "a core without other load, for --idle spin",
               shared ? "CPU %d shares its core: %s" : "CPU %d has its core alone (%s)", facts->cpu,
               cpu->siblings[0] == '\0' ? "siblings unknown" : cpu->siblings);
    bool fast = strcmp(cpu->governor, "performance") == 0;
    bool known = cpu->governor[0] != '\0';
    struct doctor_row *row =
        doctor_add(rows, "CPU frequency", known && !fast ? DOCTOR_NOTE : DOCTOR_OK,
                   "governor performance, or none", "%s",
                   known ? cpu->governor : "not set by this kernel (a guest, or no cpufreq)");
    if (known && !fast) {
        doctor_remedy(row, "sudo cpupower frequency-set -g performance");
    }
}

/* ---- Clock ---- */

static void judge_clock(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct host *host = &facts->host;
    if (host->is_arm) { /* Scripts look this row up on every machine. */
        doctor_add(rows, "TSC", DOCTOR_OK, "a counter that is constant and never stops", "%s",
                   "none: Arm's own counter is constant, and never stops");
    } else {
        bool sound = host->has_constant_tsc && host->has_nonstop_tsc;
        doctor_add(rows, "TSC", sound ? DOCTOR_OK : DOCTOR_WARNING, "constant_tsc and nonstop_tsc",
                   "%s, %s", host->has_constant_tsc ? "constant" : "not constant",
                   host->has_nonstop_tsc ? "never stops" : "may stop");
    }
    const char *best = host->is_arm ? "arch_sys_counter" : "tsc";
    bool is_best = strcmp(host->clock, best) == 0;
    /* These are read from a shared page, also without a system call, but slightly slower. */
    bool is_page = strcmp(host->clock, "kvm-clock") == 0 ||
                   strncmp(host->clock, "hyperv_clocksource", 18) == 0;
    enum doctor_severity slow = is_page ? DOCTOR_NOTE : DOCTOR_WARNING;
    struct doctor_row *row = doctor_add(
        rows, "clock", is_best ? DOCTOR_OK : slow,
        host->is_arm ? "arch_sys_counter: read without a system call"
                     : "tsc: read in 20 ns, without a system call",
        "%s (available: %s)", host->clock[0] == '\0' ? "unknown" : host->clock, host->clocks);
    if (!is_best && strstr(host->clocks, best) != nullptr) {
        doctor_remedy(row,
                      "echo %s | sudo tee "
                      "/sys/devices/system/clocksource/clocksource0/current_clocksource",
                      best);
    }
}

static void judge_virtualisation(const struct host *host, struct doctor_rows *rows)
{
    const char *required = "none, for measurements of the hardware";
    if (host->is_guest) {
        doctor_add(rows, "virtualisation", DOCTOR_NOTE, required,
                   "a guest%s%s: the host takes its CPUs away at times, and does not notice when "
                   "it yields",
                   host->vendor[0] != '\0' ? " of " : "", host->vendor);
    } else {
        doctor_add(rows, "virtualisation", DOCTOR_OK, required, "%s",
                   host->is_arm ? "none that the firmware names" : "none");
    }
}

/* ---- Memory and kernel ---- */

/* Add a row if a control group leaves too little memory. */
static void judge_memory_limit(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    char required[DOCTOR_TEXT_BYTES];
    (void)snprintf(required, sizeof(required),
                   "%" PRIu64 " MiB, in the settings of the container or service",
                   (facts->plan.advised_limit_bytes >> 20) + 1);
    if (facts->memory_limit.code != 0) {
        doctor_add_fault(rows, "memory limit", required, &facts->memory_limit, "");
    } else if (facts->memory_limit_bytes < facts->plan.advised_limit_bytes) {
        doctor_add(rows, "memory limit", DOCTOR_WARNING, required,
                   "%" PRIu64 " MiB: the kernel may kill the process",
                   facts->memory_limit_bytes >> 20);
    }
}

static void judge_memory(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct host *host = &facts->host;
    const struct doctor_plan *plan = &facts->plan;
    uint64_t needed_bytes = plan->memory_bytes + facts->port_locked_bytes;
    char required[DOCTOR_TEXT_BYTES];
    (void)snprintf(required, sizeof(required),
                   "%" PRIu64 " KiB, for buffers registered with io_uring%s; all processes of a "
                   "user share the limit",
                   needed_bytes >> 10, facts->port_locked_bytes > 0 ? " and for the port" : "");
    if (!plan->durable) {
        doctor_add(rows, "memory lock", DOCTOR_OK, "none, without a disk", "not checked");
    } else if (host->memlock_bytes == UINT64_MAX) {
        doctor_add(rows, "memory lock", DOCTOR_OK, required, "unlimited, or CAP_IPC_LOCK");
    } else {
        bool low = host->memlock_bytes < needed_bytes;
        struct doctor_row *row = doctor_add(
            rows, "memory lock", low ? DOCTOR_NOTE : DOCTOR_OK, required, "%" PRIu64 " KiB%s",
            host->memlock_bytes >> 10,
            low ? ": buffers are not registered, so each write costs a little more" : "");
        if (low) {
            doctor_remedy(row, "sudo prlimit --pid $$ --memlock=%" PRIu64, needed_bytes);
        }
    }
    if (plan->spec.kind == NIC_PCI) {
        struct doctor_row *row = doctor_add_fault(
            rows, "huge pages", "enough for the NIC's buffers", &facts->huge_pages, "available");
        doctor_excuse_use(row, facts);
    } else if (plan->spec.kind == NIC_UDP) {
        doctor_add(rows, "huge pages", DOCTOR_OK, "none", "not needed");
    } else {
        doctor_add(rows, "huge pages", DOCTOR_OK, "none; some DPDK ports use available ones", "%s",
                   facts->huge_pages.code == 0 ? "available" : "too few for this process");
    }
}

static void judge_kernel(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    bool old = facts->uring.code == 0 && !facts->uring_modern;
    doctor_add(rows, "kernel", old ? DOCTOR_NOTE : DOCTOR_OK,
               "Linux 6.1, for all io_uring features that thole uses", "%s%s", facts->host.kernel,
               old ? ": each completion costs another interrupt, about 15 us a write" : "");
    if (facts->plan.durable) {
        doctor_add_fault(rows, "io_uring", "a ring can be set up", &facts->uring, "works");
    }
}

static void judge_keys(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct doctor_plan *plan = &facts->plan;
    const char *required = "a key file, and no plain frames";
    if (facts->keys.code != 0) { /* The whole text has every way on. */
        doctor_remedy(doctor_add(rows, "keys", DOCTOR_ERROR, required, "%s", facts->keys.text),
                      "%s", facts->keys.remedy);
    } else if (facts->accepts_plain) {
        doctor_add(rows, "keys", DOCTOR_WARNING, required, "%.200s has `accept plain`", plan->keys);
    } else if (plan->keys != nullptr) {
        doctor_add(rows, "keys", DOCTOR_OK, required, "%.200s%s", plan->keys,
                   plan->creates_keys ? ", which a new cluster on loopback gets by itself" : "");
    } else if (plan->config != nullptr) {
        doctor_add(rows, "keys", DOCTOR_NOTE, required,
                   "none: any sender that reaches the node can read and change the log");
    }
}

static void judge_bulk_aes(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const char *required = "intel-ipsec-mb, without which a bulk writer loses much of its rate";
    if (!facts->aes.has_aes || facts->host.is_arm) {
        return;
    }
    if (facts->aes.has_bulk_aes) {
        doctor_add(rows, "encryption", DOCTOR_OK, required, "AES-GCM by intel-ipsec-mb");
    } else if (facts->aes.package != nullptr) {
        doctor_remedy(doctor_add(rows, "encryption", DOCTOR_WARNING, required,
                                 "intel-ipsec-mb is missing, or is not the version that thole "
                                 "was built with"),
                      "sudo apt install %s", facts->aes.package);
    } else {
        doctor_remedy(doctor_add(rows, "encryption", DOCTOR_WARNING, required,
                                 "thole was built without intel-ipsec-mb: install it, and build "
                                 "again in a new folder"),
                      "sudo apt install libipsec-mb-dev");
    }
}

void doctor_judge(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    *rows = (struct doctor_rows){0};
    judge_cpus(facts, rows);
    judge_quota(facts, rows);
    judge_poller_cpu(facts, rows);
    judge_core(facts, rows);
    judge_clock(facts, rows);
    judge_virtualisation(&facts->host, rows);
    judge_memory_limit(facts, rows);
    judge_memory(facts, rows);
    judge_kernel(facts, rows);
    if (facts->plan.durable) {
        doctor_judge_disk(facts, rows);
    } else {
        doctor_add(rows, "durability", DOCTOR_WARNING, "dsync, for a durable log",
                   "memory: the log is lost when the process ends");
    }
    judge_keys(facts, rows);
    judge_bulk_aes(facts, rows);
    doctor_judge_net(facts, rows);
    for (uint32_t i = 0; i < rows->count; i++) {
        rows->counts[rows->rows[i].severity]++;
    }
}
