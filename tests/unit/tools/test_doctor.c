/* test_doctor.c: from facts about a machine to the rows of `thole doctor`. */
#include "engine/tools/doctor/doctor.h"

#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct doctor_facts facts; /* Large. */
static struct doctor_rows rows;

/* Facts about a machine that is fit for node 1 of a file, over udp. */
static void sound(void)
{
    facts = (struct doctor_facts){
        .plan =
            {
                .config = "c.ini",
                .node = 1,
                .durable = true,
                .idle = IDLE_AUTO,
                .data = "n1",
                .log = "n1/log",
                .log_bytes = 1 << 20,
                .memory_bytes = 20 << 20,
                .spec_text = "udp",
                .spec = {.kind = NIC_UDP},
                .self = {.ip = IP_V4(0x7f000001), .port = 7001},
                .keys = "cluster.keys",
            },
        .host =
            {
                .cpu_count = 4,
                .cpu = "a CPU",
                .kernel = "6.12",
                .has_constant_tsc = true,
                .has_nonstop_tsc = true,
                .clock = "tsc",
                .clocks = "tsc hpet",
                .allowed = "0-3",
                .memlock_bytes = UINT64_MAX,
                .has_user_namespaces = true,
            },
        .host_cpu = {.siblings = "0", .governor = "performance"},
        .uring_modern = true,
        .disk =
            {
                .exists = true,
                .place = "n1",
                .device = {.filesystem = "ext4",
                           .name = "sda",
                           .durability = {.means = DURABILITY_WRITE},
                           .write_cache = "write through",
                           .scheduler = "none",
                           .fua = 0,
                           .logical_bytes = 512,
                           .physical_bytes = 4096,
                           .queue_count = 1,
                           .interrupt_cpu = 2},
                .log_found = true,
                .log_bytes = 1 << 20,
                .layout = DISK_LAYOUT_WRITTEN,
            },
        .interface = {.interface = {.name = "eth1", .mtu = 1500},
                      .is_ethernet = true,
                      .is_up = true,
                      .is_running = true,
                      .xdp_features_known = true,
                      .xdp_features = XDP_FEATURES_NATIVE},
        .has_interface = true,
        .port = {.exists = true},
        .rx_buffer_bytes = NIC_SOCKET_BYTES,
        .tx_buffer_bytes = NIC_SOCKET_BYTES,
    };
}

static const struct doctor_row *row_of(const char *condition)
{
    for (uint32_t i = 0; i < rows.count; i++) {
        if (strcmp(rows.rows[i].condition, condition) == 0) {
            return &rows.rows[i];
        }
    }
    print_error("no row `%s`\n", condition);
    fail();
    abort(); /* fail() does not return, which analyzers do not know. */
}

/* Judge the facts, and check the severity and, unless nullptr, the remedy of a row. */
static void expect(const char *condition, enum doctor_severity severity, const char *remedy)
{
    doctor_judge(&facts, &rows);
    const struct doctor_row *row = row_of(condition);
    assert_string_equal(doctor_severity_name(row->severity), doctor_severity_name(severity));
    if (remedy != nullptr) {
        assert_string_equal(row->remedy, remedy);
    }
    uint32_t counted = 0;
    for (uint32_t i = 0; i < DOCTOR_SEVERITIES; i++) {
        counted += rows.counts[i];
    }
    assert_int_equal(counted, rows.count);
}

static void refuse(struct fault *fault, const char *remedy)
{
    fault_set(fault, FAULT_ENVIRONMENT, "it is so. Fix it with");
    fault_remedy(fault, "%s", remedy);
}

static void sound_machine_has_only_rows_that_are_ok(void **state)
{
    (void)state;
    static const char *const specs[] = {"udp",     "af_packet:eth1",   "af_xdp:eth1",
                                        "tap:t0",  "pci:0000:03:00.0", "vdev:net_tap0",
                                        "virtio:v"};
    for (uint32_t i = 0; i < sizeof(specs) / sizeof(specs[0]); i++) {
        sound();
        assert_true(nic_spec_parse(specs[i], &facts.plan.spec));
        doctor_judge(&facts, &rows);
        assert_int_equal(rows.counts[DOCTOR_OK], rows.count);
        for (uint32_t j = 0; j < rows.count; j++) {
            assert_string_equal(rows.rows[j].remedy, "");
            assert_string_not_equal(rows.rows[j].required, "");
            assert_string_not_equal(rows.rows[j].current, "");
        }
    }
}

static void spinning_poller_on_the_disks_cpu_is_a_warning(void **state)
{
    (void)state;
    static const char name[] = "poller beside the disk";
    sound();
    facts.disk.device.durability.means = DURABILITY_FLUSH;
    facts.plan.idle = IDLE_SPIN;
    facts.plan.cpu_count = 1;
    facts.plan.cpus[0] = 2;
    facts.cpu = 2;
    expect(name, DOCTOR_WARNING, "thole start -c c.ini --node 1 --idle yield");
    facts.plan.cpus[0] = 1;
    expect(name, DOCTOR_OK, "");
    facts.plan.cpu_count = 0;
    expect(name, DOCTOR_WARNING, nullptr);
    static const enum idle_mode others[] = {IDLE_AUTO, IDLE_YIELD, IDLE_BLOCK, IDLE_SLEEP};
    for (uint32_t i = 0; i < 4; i++) {
        facts.plan.idle = others[i];
        expect(name, DOCTOR_OK, "");
    }
}

static void spinning_poller_only_delays_the_workers_on_its_cpu(void **state)
{
    (void)state;
    static const char name[] = "poller beside the disk";
    sound();
    facts.plan.idle = IDLE_SPIN;
    facts.plan.cpu_count = 1;
    facts.disk.device.queue_count = 0; /* Multipath NVMe. */
    expect(name, DOCTOR_WARNING, nullptr);
    facts.disk.device.queue_count = 1;
    facts.plan.cpus[0] = 2;
    expect(name, DOCTOR_WARNING, nullptr); /* A file needs a worker even without a flush. */
    facts.disk.is_device = true;
    expect(name, DOCTOR_OK, "");
    facts.disk.device.durability.means = DURABILITY_FUA;
    expect(name, DOCTOR_OK, "");
    facts.disk.device.is_stacked = true; /* The device above may flush all the same. */
    expect(name, DOCTOR_WARNING, nullptr);
    facts.disk.device.is_stacked = false;
    facts.disk.device.durability.means = DURABILITY_FLUSH;
    facts.plan.cpus[0] = 1;
    facts.disk.device.interrupt_cpu = -1;
    expect(name, DOCTOR_NOTE, nullptr);
    facts.disk.device.queue_count = 4; /* Each queue interrupts the CPU that uses it. */
    expect(name, DOCTOR_WARNING, nullptr);
    facts.plan.config = nullptr;
    expect(name, DOCTOR_WARNING, "thole demo --idle yield");
}

static void cpus_are_judged(void **state)
{
    (void)state;
    sound();
    (void)snprintf(facts.host.allowed, HOST_TEXT_BYTES, "1");
    expect("CPUs", DOCTOR_WARNING, "taskset -cp 0-3 $$");
    facts.host.cpu_count = 1;
    expect("CPUs", DOCTOR_WARNING, "");
    sound();
    facts.plan.cpu_count = 1;
    facts.plan.cpus[0] = 9;
    expect("poller's CPU", DOCTOR_ERROR, "thole start -c c.ini --node 1 --cpu 0");
    facts.plan.cpus[0] = 1;
    facts.cpu = 1;
    expect("poller's CPU", DOCTOR_OK, "");
    facts.plan.idle = IDLE_SPIN;
    expect("poller's CPU", DOCTOR_NOTE, "");
    (void)snprintf(facts.host.isolated, HOST_TEXT_BYTES, "1");
    expect("poller's CPU", DOCTOR_OK, "");
    (void)snprintf(facts.host_cpu.siblings, HOST_TEXT_BYTES, "1,3");
    expect("hyperthreads", DOCTOR_NOTE, "");
    facts.plan.cpu_count = 0;
    expect("poller's CPU", DOCTOR_WARNING, "thole start -c c.ini --node 1 --idle spin --cpu 0");
    facts.plan.idle = IDLE_YIELD;
    expect("hyperthreads", DOCTOR_OK, "");
    (void)snprintf(facts.host_cpu.governor, HOST_TEXT_BYTES, "powersave");
    expect("CPU frequency", DOCTOR_NOTE, "sudo cpupower frequency-set -g performance");
    facts.host_cpu.governor[0] = '\0';
    expect("CPU frequency", DOCTOR_OK, "");
}

static bool has_row(const char *condition)
{
    doctor_judge(&facts, &rows);
    for (uint32_t i = 0; i < rows.count; i++) {
        if (strcmp(rows.rows[i].condition, condition) == 0) {
            return true;
        }
    }
    return false;
}

static void cpu_quota_is_judged_by_what_the_pollers_use(void **state)
{
    (void)state;
    static const char name[] = "CPU quota";
    static const char file[] = "/sys/fs/cgroup/box/cpu.max";
    static const char lift[] = "echo max | sudo tee /sys/fs/cgroup/box/cpu.max";
    sound();
    assert_false(has_row(name));
    facts.host.quota = (struct quota){.time_us = 400000, .period_us = 100000};
    (void)snprintf(facts.host.quota.file, QUOTA_PATH_BYTES, "%s", file);
    assert_false(has_row(name)); /* As much as the four CPUs have. */
    facts.host.quota.time_us = 170000;
    expect(name, DOCTOR_OK, ""); /* One poller cannot use it up, ... */
    facts.plan.config = nullptr;
    expect(name, DOCTOR_NOTE, lift); /* ... the two of the demo can, and `auto` sleeps. */
    assert_non_null(strstr(row_of(name)->current, "1.70 CPUs: 170000 us in each 100000 us"));
    facts.plan.idle = IDLE_YIELD;
    expect(name, DOCTOR_WARNING, lift);
    assert_non_null(strstr(row_of(name)->current, "runs until the period ends"));
    facts.plan.idle = IDLE_AUTO;
    facts.host.quota.time_us = 90000;
    expect(name, DOCTOR_WARNING, lift);
}

static void remedy_of_a_quota_depends_on_its_owner(void **state)
{
    (void)state;
    static const struct {
        const char *file;
        const char *remedy;
    } owners[] = {
        {"/sys/fs/cgroup/cpu/cpu.cfs_quota_us",
         "echo -1 | sudo tee /sys/fs/cgroup/cpu/cpu.cfs_quota_us"},
        {"/sys/fs/cgroup/system.slice/thole@1.service/cpu.max",
         "sudo systemctl set-property --runtime thole@1.service CPUQuota="},
        {"/sys/fs/cgroup/user.slice/cpu.max",
         "sudo systemctl set-property --runtime user.slice CPUQuota="},
    };
    for (uint32_t i = 0; i < sizeof(owners) / sizeof(owners[0]); i++) {
        sound();
        facts.host.quota = (struct quota){.time_us = 60000, .period_us = 100000};
        (void)snprintf(facts.host.quota.file, QUOTA_PATH_BYTES, "%s", owners[i].file);
        expect("CPU quota", DOCTOR_NOTE, owners[i].remedy);
        facts.host.quota.is_read_only = true; /* In a container no command can lift it. */
        expect("CPU quota", DOCTOR_NOTE, "");
        assert_non_null(strstr(row_of("CPU quota")->current, "outside this container"));
    }
    facts.host.quota.is_inherited = true;
    expect("CPU quota", DOCTOR_NOTE, "");
    assert_non_null(strstr(row_of("CPU quota")->current, "a parent of its control group"));
}

static void clocks_are_judged(void **state)
{
    (void)state;
    sound();
    facts.host.has_nonstop_tsc = false;
    expect("TSC", DOCTOR_WARNING, "");
    (void)snprintf(facts.host.clock, HOST_TEXT_BYTES, "hpet");
    expect("clock", DOCTOR_WARNING, nullptr);
    assert_non_null(strstr(row_of("clock")->remedy, "echo tsc"));
    (void)snprintf(facts.host.clock, HOST_TEXT_BYTES, "kvm-clock");
    (void)snprintf(facts.host.clocks, HOST_TEXT_BYTES, "kvm-clock");
    expect("clock", DOCTOR_NOTE, "");
    facts.host.is_guest = true;
    expect("virtualisation", DOCTOR_NOTE, "");
}

static void arm_gets_no_warning_about_its_own_clock(void **state)
{
    (void)state;
    sound();
    facts.host.is_arm = true;
    facts.host.has_constant_tsc = facts.host.has_nonstop_tsc = false;
    (void)snprintf(facts.host.clock, HOST_TEXT_BYTES, "arch_sys_counter");
    (void)snprintf(facts.host.clocks, HOST_TEXT_BYTES, "arch_sys_counter jiffies");
    expect("clock", DOCTOR_OK, "");
    expect("TSC", DOCTOR_OK, "");
    (void)snprintf(facts.host.clock, HOST_TEXT_BYTES, "jiffies");
    expect("clock", DOCTOR_WARNING, nullptr);
    assert_non_null(strstr(row_of("clock")->remedy, "echo arch_sys_counter"));
}

static void memory_and_kernel_are_judged(void **state)
{
    (void)state;
    sound();
    facts.host.memlock_bytes = 8 << 20;
    expect("memory lock", DOCTOR_NOTE, "sudo prlimit --pid $$ --memlock=20971520");
    facts.host.memlock_bytes = 20 << 20;
    expect("memory lock", DOCTOR_OK, "");
    facts.port_locked_bytes = 4 << 20;
    expect("memory lock", DOCTOR_NOTE, "sudo prlimit --pid $$ --memlock=25165824");
    facts.host.memlock_bytes = 24 << 20;
    expect("memory lock", DOCTOR_OK, "");
    facts.plan.spec.kind = NIC_PCI;
    expect("huge pages", DOCTOR_OK, "");
    refuse(&facts.huge_pages, "reserve some");
    expect("huge pages", DOCTOR_ERROR, "reserve some");
    facts.plan.spec.kind = NIC_TAP;
    expect("huge pages", DOCTOR_OK, "");
    facts.uring_modern = false;
    expect("kernel", DOCTOR_NOTE, "");
    refuse(&facts.uring, "sudo sysctl kernel.io_uring_disabled=0");
    expect("kernel", DOCTOR_OK, "");
    expect("io_uring", DOCTOR_ERROR, "sudo sysctl kernel.io_uring_disabled=0");
    assert_string_equal(row_of("io_uring")->current, "it is so");
}

static void missing_intel_ipsec_mb_is_a_warning_where_it_would_help(void **state)
{
    (void)state;
    sound();
    assert_false(has_row("encryption"));
    facts.aes.has_aes = true;
    expect("encryption", DOCTOR_WARNING, "sudo apt install libipsec-mb-dev");
    facts.aes.package = "libipsec-mb1";
    expect("encryption", DOCTOR_WARNING, "sudo apt install libipsec-mb1");
    facts.aes.has_bulk_aes = true;
    expect("encryption", DOCTOR_OK, "");
    facts.host.is_arm = true;
    assert_false(has_row("encryption"));
}

static void filesystems_are_judged_by_name(void **state)
{
    (void)state;
    sound();
    refuse(&facts.disk.filesystem, "findmnt --types ext4,xfs");
    expect("filesystem", DOCTOR_ERROR, "findmnt --types ext4,xfs");
    static const struct {
        const char *name;
        enum doctor_severity severity;
    } kinds[] = {{"xfs", DOCTOR_OK},      {"overlay", DOCTOR_NOTE},   {"nfs4", DOCTOR_NOTE},
                 {"fuse.x", DOCTOR_NOTE}, {"something", DOCTOR_NOTE}, {"", DOCTOR_NOTE}};
    for (uint32_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        sound();
        (void)snprintf(facts.disk.device.filesystem, DISK_SURVEY_NAME_BYTES, "%s", kinds[i].name);
        expect("filesystem", kinds[i].severity, "");
    }
    facts.disk.is_device = true;
    expect("filesystem", DOCTOR_OK, "");
}

static void folder_of_the_log_is_judged(void **state)
{
    (void)state;
    sound();
    refuse(&facts.disk.direct, "ls -ld n1");
    expect("O_DIRECT, O_DSYNC", DOCTOR_ERROR, "ls -ld n1");
    facts.disk.direct_unknown = true;
    expect("O_DIRECT, O_DSYNC", DOCTOR_NOTE, "ls -ld n1");
    facts.disk.direct = (struct fault){0};
    facts.disk.log_locked = true;
    expect("O_DIRECT, O_DSYNC", DOCTOR_NOTE, "");
    assert_non_null(strstr(row_of("O_DIRECT, O_DSYNC")->current, "has it open"));
    fault_set(&facts.disk.space, FAULT_ENVIRONMENT, "too little; free some");
    expect("space", DOCTOR_ERROR, "df -h n1");
    assert_string_equal(row_of("space")->current, "too little");
    expect("log in use", DOCTOR_NOTE, "");
}

static void devices_are_judged(void **state)
{
    (void)state;
    sound();
    facts.disk.device.logical_bytes = 8192;
    expect("device", DOCTOR_ERROR, "");
    facts.disk.device.logical_bytes = 4096;
    expect("device", DOCTOR_OK, "");
    facts.disk.device.is_stacked = true;
    expect("device", DOCTOR_NOTE, "");
    (void)snprintf(facts.disk.device.scheduler, DISK_SURVEY_NAME_BYTES, "mq-deadline");
    expect("I/O scheduler", DOCTOR_NOTE, "echo none | sudo tee /sys/block/sda/queue/scheduler");
    (void)snprintf(facts.disk.device.scheduler, DISK_SURVEY_NAME_BYTES, "bfq");
    expect("I/O scheduler", DOCTOR_WARNING, nullptr);
    facts.disk.device.name[0] = '\0';
    expect("device", DOCTOR_NOTE, "");
}

static void cache_that_is_never_flushed_is_an_error_unless_protected(void **state)
{
    (void)state;
    static const char name[] = "write cache";
    struct durability *durability = &facts.disk.device.durability;
    sound();
    expect(name, DOCTOR_OK, "");
    durability->has_unflushed_virtio = true;
    expect(name, DOCTOR_NOTE, "");
    assert_non_null(strstr(row_of(name)->current, "Writeback"));
    *durability = (struct durability){.means = DURABILITY_FUA};
    expect(name, DOCTOR_OK, "");
    durability->means = DURABILITY_FLUSH;
    expect(name, DOCTOR_NOTE, "");
    durability->means = DURABILITY_UNKNOWN;
    expect(name, DOCTOR_NOTE, "");
    *durability =
        (struct durability){.means = DURABILITY_NOTHING, .disk = "sda", .stopped_at = "dm-0"};
    expect(name, DOCTOR_ERROR, "echo write back | sudo tee /sys/block/dm-0/queue/write_cache");
    *durability =
        (struct durability){.means = DURABILITY_NOTHING, .disk = "sda", .option = "nobarrier"};
    expect(name, DOCTOR_ERROR, "sudo mount -o remount,barrier \"$(findmnt -n -o TARGET -T n1)\"");
    assert_non_null(strstr(row_of(name)->current, "`nobarrier`"));
    facts.plan.cache_protected = true;
    expect(name, DOCTOR_NOTE, "");
}

static void log_with_holes_is_fixed_by_a_copy(void **state)
{
    (void)state;
    static const char name[] = "log pre-written";
    static const char remedy[] = "cd n1 && cp -p --attributes-only log log.new && dd if=log "
                                 "of=log.new bs=1M conv=fsync && mv log.new log";
    sound();
    facts.disk.layout = DISK_LAYOUT_HOLES;
    facts.disk.layout_bytes = 4096;
    expect(name, DOCTOR_WARNING, remedy);
    facts.disk.layout = DISK_LAYOUT_SHARED;
    expect(name, DOCTOR_WARNING, remedy);
    facts.disk.log_locked = true; /* A copy would lack later writes. */
    expect(name, DOCTOR_WARNING, "stop the node, then run `thole doctor` again");
    facts.disk.log_locked = false;
    facts.disk.layout = DISK_LAYOUT_UNKNOWN;
    expect(name, DOCTOR_NOTE, "");
    facts.disk.log_found = false;
    expect(name, DOCTOR_NOTE, "thole format -c c.ini --node 1");
    facts.plan.config = nullptr;
    expect(name, DOCTOR_OK, "");
    facts.disk.is_device = true;
    expect(name, DOCTOR_OK, "");
}

static void contents_of_a_device_are_judged(void **state)
{
    (void)state;
    static const char name[] = "log pre-written";
    sound();
    facts.disk.is_device = true;
    facts.disk.log_found = true;
    facts.disk.content = "a log";
    expect(name, DOCTOR_OK, "");
    facts.disk.log_found = false;
    facts.disk.content = "nothing";
    expect(name, DOCTOR_NOTE, "thole format -c c.ini --node 1");
    facts.disk.content = "an xfs filesystem";
    facts.disk.content_foreign = true;
    expect(name, DOCTOR_ERROR, "");
    facts.disk.free_bytes = 1 << 20;
    expect("space", DOCTOR_OK, "");
    facts.disk.space.code = FAULT_ENVIRONMENT;
    expect("space", DOCTOR_ERROR, "lsblk n1");
}

static void memory_mode_is_a_warning_and_has_no_disk(void **state)
{
    (void)state;
    sound();
    facts.plan.durable = false;
    expect("durability", DOCTOR_WARNING, "");
    expect("memory lock", DOCTOR_OK, "");
    for (uint32_t i = 0; i < rows.count; i++) {
        assert_string_not_equal(rows.rows[i].condition, "filesystem");
    }
}

static void small_receive_buffer_is_a_note(void **state)
{
    (void)state;
    sound();
    expect("receive buffer", DOCTOR_OK, "");
    facts.rx_buffer_bytes = 212992;
    expect("receive buffer", DOCTOR_NOTE, "sudo sysctl net.core.rmem_max=4194304");
}

static void small_send_buffer_is_a_note_only_for_udp(void **state)
{
    (void)state;
    sound();
    expect("send buffer", DOCTOR_OK, "");
    facts.tx_buffer_bytes = 212992;
    expect("send buffer", DOCTOR_NOTE, "sudo sysctl net.core.wmem_max=4194304");
    expect("receive buffer", DOCTOR_OK, "");
    assert_true(nic_spec_parse("af_packet:eth1", &facts.plan.spec));
    assert_false(has_row("send buffer"));
}

static void only_a_journal_needs_lazytime(void **state)
{
    (void)state;
    sound();
    assert_false(has_row("file times"));
    facts.has_ext4_journal = true;
    facts.mount = (struct filesystem_mount){.point = "/var"};
    expect("file times", DOCTOR_WARNING, "sudo mount -o remount,lazytime /var");
    facts.mount = (struct filesystem_mount){.point = "/my disk"};
    expect("file times", DOCTOR_WARNING, "sudo mount -o remount,lazytime '/my disk'");
    facts.mount.has_lazytime = true;
    expect("file times", DOCTOR_OK, "");
}

static void port_in_use_is_a_note_when_the_nodes_log_is_open(void **state)
{
    (void)state;
    sound();
    fault_set(&facts.socket, FAULT_ENVIRONMENT, "in use");
    expect("UDP port", DOCTOR_ERROR, "ss -ulpn sport = :7001");
    facts.disk.log_locked = true;
    expect("UDP port", DOCTOR_NOTE, nullptr);
}

static void unresolved_host_leaves_only_rows_about_its_address_unchecked(void **state)
{
    (void)state;
    static const char *const ports[][2] = {
        {"udp", "UDP port"}, {"af_packet:eth1", "node's address"}, {"tap:t0", "node's address"}};
    for (uint32_t i = 0; i < sizeof ports / sizeof ports[0]; i++) {
        sound();
        facts.plan.host = "db1";
        assert_true(nic_spec_parse(ports[i][0], &facts.plan.spec));
        expect("node's host", DOCTOR_OK, "");
        expect(ports[i][1], DOCTOR_OK, "");
        uint32_t count = rows.count;
        facts.plan.self = (struct nic_address){0};
        fault_set(&facts.plan.host_fault, FAULT_ENVIRONMENT, "the host db1 is not found");
        expect("node's host", DOCTOR_ERROR, "getent ahosts db1");
        expect(ports[i][1], DOCTOR_NOTE, "");
        assert_int_equal(rows.counts[DOCTOR_ERROR], 1);
        assert_int_equal(rows.count, count);
    }
}

static void refusals_of_a_start_are_errors_with_their_remedy(void **state)
{
    (void)state;
    static const char *const names[SURVEY_REQUIREMENTS] = {
        [INTERFACE_STATE] = "interface",
        [INTERFACE_RIGHTS] = "capabilities",
        [INTERFACE_USE] = "interface in use",
        [INTERFACE_ADDRESS] = "node's address",
        [INTERFACE_PINNED] = "memory of the port",
        [INTERFACE_QUEUES] = "queues",
        [INTERFACE_KIND] = "kind of interface",
        [INTERFACE_MTU] = "MTU",
        [SURVEY_XDP] = "XDP program",
    };
    for (uint32_t i = 0; i < SURVEY_REQUIREMENTS; i++) {
        sound();
        assert_true(nic_spec_parse("af_xdp:eth1", &facts.plan.spec));
        refuse(&facts.port.faults[i], "do so");
        expect(names[i], DOCTOR_ERROR, "do so");
        assert_int_equal(rows.counts[DOCTOR_ERROR], 1);
    }
    sound();
    assert_true(nic_spec_parse("tap:t0", &facts.plan.spec));
    refuse(&facts.device, "do so");
    refuse(&facts.address, "or so");
    expect("device of the port", DOCTOR_ERROR, "do so");
    expect("node's address", DOCTOR_ERROR, "or so");
    assert_true(nic_spec_parse("vdev:net_x0", &facts.plan.spec));
    expect("driver of the port", DOCTOR_ERROR, "do so");
    facts.plan.spec.kind = NIC_RING;
    expect("network", DOCTOR_ERROR, "");
    facts.plan.config = nullptr;
    expect("network", DOCTOR_OK, "");
}

static void interface_is_judged(void **state)
{
    (void)state;
    sound();
    assert_true(nic_spec_parse("af_xdp:eth1,q=2", &facts.plan.spec));
    refuse(&facts.port.faults[INTERFACE_MTU], "ip link set dev eth1 mtu 9000");
    expect("MTU", DOCTOR_ERROR, "ip link set dev eth1 mtu 9000");
    facts.interface.is_running = false;
    expect("carrier", DOCTOR_WARNING, "ip -details link show dev eth1");
    facts.interface.xdp_features = 0;
    expect("XDP of the driver", DOCTOR_NOTE, "");
    facts.interface.xdp_features_known = false;
    expect("XDP of the driver", DOCTOR_NOTE, "");
    facts.plan.group = 1;
    facts.plan.group_count = 2;
    expect("steering", DOCTOR_NOTE, "sudo ethtool -N eth1 flow-type udp4 dst-port 7001 action 3");
    facts.interface.xdp = (struct xdp_state){.id = 5, .unknown = true};
    expect("XDP program", DOCTOR_NOTE, "");
    facts.plan.spec.kind = NIC_AF_PACKET;
    facts.host.has_user_namespaces = false;
    expect("user namespaces", DOCTOR_NOTE, "sudo sysctl user.max_user_namespaces=10000");
}

static void missing_interface_has_no_other_rows(void **state)
{
    (void)state;
    sound();
    assert_true(nic_spec_parse("af_packet:nowhere", &facts.plan.spec));
    facts.port.exists = false;
    facts.has_interface = false;
    refuse(&facts.port.faults[INTERFACE_STATE], "thole net ls");
    expect("interface", DOCTOR_ERROR, "thole net ls");
    assert_string_equal(rows.rows[rows.count - 1].condition, "interface");
}

static void log_is_judged_as_its_start_judges_it(void **state)
{
    (void)state;
    static const char name[] = "log whole";
    sound();
    facts.log_judged = true;
    facts.plan.has_peers = true;
    facts.found = (struct recovery){.kind = RECOVER_CLEAN, .entry_count = 7};
    expect(name, DOCTOR_OK, "");
    assert_string_equal(row_of(name)->current, "clean: 7 entries");
    facts.found.kind = RECOVER_TORN; /* By a power cut: no acknowledged entry is lost. */
    expect(name, DOCTOR_OK, "");
    facts.found.snapshot_errors[1] = "bytes damaged"; /* `thole log verify` calls it corrupt. */
    expect(name, DOCTOR_NOTE, "");
    assert_non_null(strstr(row_of(name)->current, "torn: 7 entries; copy 1 of the snapshot"));
    assert_non_null(strstr(row_of(name)->current, "bytes damaged"));
    facts.found.kind = RECOVER_DAMAGED;
    (void)snprintf(facts.found.what, sizeof facts.found.what, "a page is rotten");
    expect(name, DOCTOR_WARNING, "thole start -c c.ini --node 1");
    assert_non_null(strstr(row_of(name)->current, "damaged: a page is rotten; the node gets"));
    fault_set(&facts.log, FAULT_FAILED, "the superblock is damaged. Fix it so");
    expect(name, DOCTOR_ERROR, "");
    assert_string_equal(row_of(name)->current, "the superblock is damaged. Fix it so");
    facts.log_denied = true;
    facts.log_judged = false;
    expect(name, DOCTOR_NOTE, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sound_machine_has_only_rows_that_are_ok),
        cmocka_unit_test(spinning_poller_on_the_disks_cpu_is_a_warning),
        cmocka_unit_test(spinning_poller_only_delays_the_workers_on_its_cpu),
        cmocka_unit_test(cpus_are_judged),
        cmocka_unit_test(cpu_quota_is_judged_by_what_the_pollers_use),
        cmocka_unit_test(remedy_of_a_quota_depends_on_its_owner),
        cmocka_unit_test(clocks_are_judged),
        cmocka_unit_test(arm_gets_no_warning_about_its_own_clock),
        cmocka_unit_test(memory_and_kernel_are_judged),
        cmocka_unit_test(missing_intel_ipsec_mb_is_a_warning_where_it_would_help),
        cmocka_unit_test(filesystems_are_judged_by_name),
        cmocka_unit_test(folder_of_the_log_is_judged),
        cmocka_unit_test(contents_of_a_device_are_judged),
        cmocka_unit_test(devices_are_judged),
        cmocka_unit_test(cache_that_is_never_flushed_is_an_error_unless_protected),
        cmocka_unit_test(log_with_holes_is_fixed_by_a_copy),
        cmocka_unit_test(memory_mode_is_a_warning_and_has_no_disk),
        cmocka_unit_test(small_receive_buffer_is_a_note),
        cmocka_unit_test(small_send_buffer_is_a_note_only_for_udp),
        cmocka_unit_test(only_a_journal_needs_lazytime),
        cmocka_unit_test(port_in_use_is_a_note_when_the_nodes_log_is_open),
        cmocka_unit_test(unresolved_host_leaves_only_rows_about_its_address_unchecked),
        cmocka_unit_test(refusals_of_a_start_are_errors_with_their_remedy),
        cmocka_unit_test(interface_is_judged),
        cmocka_unit_test(missing_interface_has_no_other_rows),
        cmocka_unit_test(log_is_judged_as_its_start_judges_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
