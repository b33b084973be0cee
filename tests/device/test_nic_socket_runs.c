/* test_nic_socket_runs.c: how the UDP port joins frames into runs and splits them, over 127.0.0.1.
 *
 * The linker replaces sendmmsg() and setsockopt(), so that a test can make the kernel refuse runs.
 * Loopback delivers a datagram within the call that sends it.
 */
#define _GNU_SOURCE
#include "net/capture.h"
#include "net/udp/joining.h"
#include "net/udp/nic_socket.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sys/socket.h>

constexpr uint32_t LOOPBACK = 0x7f000001;
constexpr uint32_t HEAD_BYTES = 8;
constexpr int POLL_MS = 5000;
constexpr int SKIPPED = 77;
/* What a port took in version 0.2.0, with which every memory_bytes of the library was chosen. */
constexpr uint32_t RELEASED_MEMORY_BYTES = 270016;

/* ---- A kernel that refuses ---- */

int kernel_sendmmsg(int fd,
                    struct mmsghdr *messages,
                    unsigned int count,
                    int flags) __asm__("__real_sendmmsg");
int refusing_sendmmsg(int fd,
                      struct mmsghdr *messages,
                      unsigned int count,
                      int flags) __asm__("__wrap_sendmmsg");
int kernel_setsockopt(int fd, int level, int name, const void *value, socklen_t bytes) __asm__(
    "__real_setsockopt");
int refusing_setsockopt(int fd, int level, int name, const void *value, socklen_t bytes) __asm__(
    "__wrap_setsockopt");

static struct {
    bool lacks_options;
    int run_error; /* For every run; 0: none. */
    uint32_t refused_runs;
} kernel;

int refusing_sendmmsg(int fd, struct mmsghdr *messages, unsigned int count, int flags)
{
    unsigned int passed = 0;
    while (passed < count &&
           (kernel.run_error == 0 || messages[passed].msg_hdr.msg_controllen == 0)) {
        passed++;
    }
    if (passed > 0) {
        return kernel_sendmmsg(fd, messages, passed, flags);
    }
    kernel.refused_runs++;
    errno = kernel.run_error;
    return -1;
}

int refusing_setsockopt(int fd, int level, int name, const void *value, socklen_t bytes)
{
    if (kernel.lacks_options && level == SOL_UDP) {
        errno = ENOPROTOOPT;
        return -1;
    }
    return kernel_setsockopt(fd, level, name, value, bytes);
}

/* ---- Ports ---- */

enum { SENDER, JOINED, SPLIT, PORTS }; /* JOINED receives runs; for SPLIT the kernel splits them. */

static struct mem memories[PORTS];
static struct nic *nics[PORTS];
static uint8_t pattern[FRAME_BYTES_MAX + 2 * TX_BURST_MAX];

static void ports_open(struct nic_accept accept)
{
    for (uint32_t i = 0; i < PORTS; i++) {
        struct nic_socket_config config = {
            .bind = {.ip = IP_V4(LOOPBACK)},
            .accept = accept,
            .run_buffers = i == JOINED ? NIC_RUN_BUFFERS_LIBRARY : 0,
        };
        struct fault fault = {0};
        assert_int_equal(mem_open(&memories[i], nic_socket_memory_bytes(config.run_buffers)), 0);
        if (nic_socket_open(&nics[i], &memories[i], &config, &fault) != 0) {
            fail_msg("%s", fault.text);
        }
    }
}

static int set_up(void **state)
{
    (void)state;
    memset(&kernel, 0, sizeof kernel);
    for (uint32_t i = 0; i < sizeof pattern; i++) {
        pattern[i] = (uint8_t)(i % 251);
    }
    ports_open((struct nic_accept){0});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < PORTS; i++) {
        nic_close(nics[i]);
        mem_close(&memories[i]);
    }
    return 0;
}

static void ports_reopen(struct nic_accept accept)
{
    (void)tear_down(nullptr);
    ports_open(accept);
}

/* Fill in `count` frames of one size, each with other bytes. */
static void sends_fill(struct nic_send *sends, uint32_t count, uint32_t port, uint32_t bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        sends[i] = (struct nic_send){.to = nics[port]->self,
                                     .head = pattern + i,
                                     .head_bytes = HEAD_BYTES,
                                     .body = pattern + 2 * (size_t)i,
                                     .body_bytes = bytes - HEAD_BYTES};
    }
}

static bool is_readable(uint32_t port, int timeout_ms)
{
    struct pollfd wait = {.fd = nic_wait_fd(nics[port]), .events = POLLIN};
    return poll(&wait, 1, timeout_ms) == 1;
}

static void expect_frame(const struct nic_frame *frame, const struct nic_send *send)
{
    assert_true(nic_address_equal(frame->from, nics[SENDER]->self));
    assert_int_equal(frame->bytes, send->head_bytes + send->body_bytes);
    assert_memory_equal(frame->data, send->head, send->head_bytes);
    assert_memory_equal(frame->data + send->head_bytes, send->body, send->body_bytes);
}

/* The port gets those of the frames that are addressed to it, in order, and nothing else. */
static void expect_frames(uint32_t port, const struct nic_send *sends, uint32_t count)
{
    struct nic_frame frame;
    for (uint32_t i = 0; i < count; i++) {
        if (nic_address_equal(sends[i].to, nics[port]->self)) {
            assert_true(nics[port]->has_more_frames || is_readable(port, POLL_MS));
            assert_int_equal(nic_rx_burst(nics[port], &frame, 1), 1);
            expect_frame(&frame, &sends[i]);
            nic_rx_release(nics[port], &frame, 1);
        }
    }
    assert_int_equal(nic_rx_burst(nics[port], &frame, 1), 0);
}

/* Send a burst and check that it arrives. Returns how many of its frames were joined. */
static uint64_t deliver(const struct nic_send *sends, uint32_t count)
{
    uint64_t before = nics[SENDER]->counters.tx_joined;
    assert_int_equal(nic_tx_burst(nics[SENDER], sends, count), count);
    expect_frames(JOINED, sends, count);
    expect_frames(SPLIT, sends, count);
    return nics[SENDER]->counters.tx_joined - before;
}

/* ---- Sending ---- */

static void run_arrives_as_its_frames_with_and_without_gro(void **state)
{
    (void)state;
    struct nic_send sends[TX_BURST_MAX];
    for (uint32_t port = JOINED; port <= SPLIT; port++) {
        sends_fill(sends, TX_BURST_MAX, port, FRAME_BYTES_USUAL);
        sends[TX_BURST_MAX - 1].body_bytes = 1;
        assert_int_equal(deliver(sends, TX_BURST_MAX), TX_BURST_MAX);
        assert_int_equal(nics[port]->counters.rx_frames, TX_BURST_MAX);
        assert_int_equal(nics[port]->counters.rx_joined, port == JOINED ? TX_BURST_MAX : 0);
    }
    uint64_t bytes = (TX_BURST_MAX - 1) * FRAME_BYTES_USUAL + HEAD_BYTES + 1;
    assert_int_equal(nics[JOINED]->counters.rx_bytes, bytes);
    assert_int_equal(nics[SENDER]->counters.tx_bytes, 2 * bytes);
    assert_int_equal(nics[SENDER]->counters.tx_frames, 2 * TX_BURST_MAX);
}

static void run_ends_at_a_frame_that_differs(void **state)
{
    (void)state;
    struct nic_send sends[4];
    for (uint32_t difference = 0; difference < 5; difference++) {
        sends_fill(sends, 4, JOINED, 100);
        struct nic_send *third = &sends[2];
        third->to = nics[difference == 0 ? SPLIT : JOINED]->self;
        third->is_repeat = difference == 1;
        third->goes_alone = difference == 2;
        third->head_bytes = difference == 3 ? 100 : HEAD_BYTES;
        third->body_bytes = difference == 3 ? 0 : third->body_bytes + (difference == 4);
        /* A larger frame begins a run of its own, which the fourth frame ends. */
        assert_int_equal(deliver(sends, 4), difference == 4 ? 4 : 2);
    }
    sends_fill(sends, 4, JOINED, 100);
    sends[2].body_bytes--;
    assert_int_equal(deliver(sends, 4), 3);
}

static void run_fits_one_ip_packet(void **state)
{
    (void)state;
    struct nic_send sends[9];
    sends_fill(sends, 9, JOINED, FRAME_BYTES_MAX);
    assert_int_equal(deliver(sends, 9), 9); /* Seven and two. */
    sends[7].body_bytes = 65507 - 7 * FRAME_BYTES_MAX - HEAD_BYTES;
    assert_int_equal(deliver(sends, 8), 8);
    sends[7].body_bytes++;
    assert_int_equal(deliver(sends, 8), 7);
    assert_int_equal(nics[SENDER]->counters.tx_join_refusals, 0);
}

static void kernel_without_the_options_carries_single_frames(void **state)
{
    (void)state;
    kernel.lacks_options = true;
    ports_reopen((struct nic_accept){0});
    struct nic_send sends[8];
    sends_fill(sends, 8, JOINED, 100);
    assert_int_equal(deliver(sends, 8), 0);
    assert_int_equal(nics[JOINED]->counters.rx_joined, 0);
}

static void refused_run_goes_singly_and_pauses_joining(void **state)
{
    (void)state;
    static const int errors[] = {EIO, EINVAL, EMSGSIZE};
    for (uint32_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        ports_reopen((struct nic_accept){0});
        struct nic_send sends[8];
        sends_fill(sends, 8, JOINED, 100);
        sends[0].goes_alone = true;
        sends[7].goes_alone = true;
        kernel.run_error = errors[i];
        assert_int_equal(deliver(sends, 8), 0);
        assert_int_equal(deliver(sends, 8), 0);
        assert_int_equal(kernel.refused_runs, i + 1);
        assert_int_equal(nics[SENDER]->counters.tx_join_refusals, 1);
        assert_int_equal(nics[SENDER]->counters.tx_dropped, 0);
        kernel.run_error = 0;
        sends_fill(sends, 8, SPLIT, 100);
        assert_int_equal(deliver(sends, 8), 8);
    }
}

/* The kernel itself refuses a run without UDP checksums, as it does for a device without them. */
static void socket_without_checksums_carries_single_frames(void **state)
{
    (void)state;
    int on = 1;
    assert_int_equal(setsockopt(nic_wait_fd(nics[SENDER]), SOL_SOCKET, SO_NO_CHECK, &on, sizeof on),
                     0);
    struct nic_send sends[8];
    sends_fill(sends, 8, JOINED, 100);
    assert_int_equal(deliver(sends, 8), 0);
    assert_int_equal(nics[SENDER]->counters.tx_join_refusals, 1);
}

static void run_to_an_invalid_address_costs_only_its_frames(void **state)
{
    (void)state;
    struct nic_send sends[5];
    sends_fill(sends, 5, JOINED, 100);
    for (uint32_t i = 0; i < 3; i++) {
        sends[i].to.port = 0;
    }
    assert_int_equal(nic_tx_burst(nics[SENDER], sends, 5), 2);
    expect_frames(JOINED, sends, 5);
    assert_int_equal(nics[SENDER]->counters.tx_unknown, 3);
    assert_int_equal(nics[SENDER]->counters.tx_join_refusals, 0);
}

static void other_errors_count_every_frame_of_a_run(void **state)
{
    (void)state;
    struct nic_send sends[6];
    sends_fill(sends, 6, JOINED, 100);
    sends[0].goes_alone = true;
    sends[5].goes_alone = true;
    kernel.run_error = ENOBUFS;
    assert_int_equal(nic_tx_burst(nics[SENDER], sends, 6), 1);
    kernel.run_error = ENETUNREACH;
    assert_int_equal(nic_tx_burst(nics[SENDER], sends, 6), 2);
    assert_int_equal(nics[SENDER]->counters.tx_no_buffer, 5);
    assert_int_equal(nics[SENDER]->counters.tx_unknown, 4);
    assert_int_equal(nics[SENDER]->counters.tx_dropped, 9);
}

static void repeats_of_a_lost_run_pause_joining_for_its_destination(void **state)
{
    (void)state;
    struct nic_send sends[8];
    sends_fill(sends, 8, JOINED, 100);
    assert_int_equal(deliver(sends, 8), 8);
    for (uint32_t i = 0; i < 8; i++) {
        sends[i].is_repeat = true;
    }
    assert_int_equal(deliver(sends, 8), 0);
    assert_int_equal(nics[SENDER]->counters.tx_join_pauses, 1);
    sends_fill(sends, 4, JOINED, 100);
    sends_fill(sends + 4, 4, SPLIT, 100);
    assert_int_equal(deliver(sends, 8), 4);
}

/* ---- Receiving ---- */

static void port_reports_frames_that_its_descriptor_does_not(void **state)
{
    (void)state;
    struct nic_send sends[20];
    sends_fill(sends, 20, JOINED, 100);
    for (uint32_t i = 0; i < NIC_RUN_BUFFERS_LIBRARY; i++) {
        assert_int_equal(nic_tx_burst(nics[SENDER], sends, 20), 20);
    }
    for (uint32_t seen = 0; seen < 20 * NIC_RUN_BUFFERS_LIBRARY;) {
        struct nic_frame frames[RX_BURST_MAX];
        uint32_t count = nic_rx_burst(nics[JOINED], frames, RX_BURST_MAX);
        assert_true(count > 0);
        for (uint32_t i = 0; i < count; i++) {
            expect_frame(&frames[i], &sends[seen++ % 20]);
        }
        nic_rx_release(nics[JOINED], frames, count);
        assert_false(is_readable(JOINED, 0));
        assert_int_equal(nics[JOINED]->has_more_frames, seen < 20 * NIC_RUN_BUFFERS_LIBRARY);
        assert_true(count == RX_BURST_MAX || !nics[JOINED]->has_more_frames);
    }
}

static void unwanted_frames_within_a_run_are_dropped(void **state)
{
    (void)state;
    ports_reopen((struct nic_accept){
        .bytes_min = 50, .word_count = 1, .words = {{.offset = 0, .bytes = {0, 1, 2, 3}}}});
    struct nic_send sends[4];
    sends_fill(sends, 4, JOINED, 100); /* The second has other bytes. */
    sends[2].head = pattern;
    sends[3].head = pattern;
    sends[3].body_bytes = 49 - HEAD_BYTES;
    assert_int_equal(nic_tx_burst(nics[SENDER], sends, 4), 4);
    struct nic_frame frames[RX_BURST_MAX];
    assert_int_equal(nic_rx_burst(nics[JOINED], frames, RX_BURST_MAX), 2);
    expect_frame(&frames[0], &sends[0]);
    expect_frame(&frames[1], &sends[2]);
    nic_rx_release(nics[JOINED], frames, 2);
    assert_int_equal(nics[JOINED]->counters.rx_unwanted, 2);
}

/* Send past the port, which would not send frames of these sizes. */
static void send_raw(uint32_t bytes, int each_bytes)
{
    static const uint8_t zeros[60000];
    int fd = nic_wait_fd(nics[SENDER]);
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(nics[JOINED]->self.port),
                             .sin_addr.s_addr = htonl(LOOPBACK)};
    assert_int_equal(setsockopt(fd, SOL_UDP, UDP_SEGMENT, &each_bytes, sizeof each_bytes), 0);
    assert_int_equal(sendto(fd, zeros, bytes, 0, (const struct sockaddr *)&to, sizeof to), bytes);
}

static void frames_of_invalid_size_are_counted_also_in_a_run(void **state)
{
    (void)state;
    send_raw(60000, 0);
    send_raw(0, 0);
    send_raw(2 * (FRAME_BYTES_MAX + 1) + 5, FRAME_BYTES_MAX + 1);
    struct nic_frame frames[RX_BURST_MAX];
    assert_int_equal(nic_rx_burst(nics[JOINED], frames, RX_BURST_MAX), 1);
    assert_int_equal(frames[0].bytes, 5);
    nic_rx_release(nics[JOINED], frames, 1);
    assert_int_equal(nics[JOINED]->counters.rx_long, 3);
    assert_int_equal(nics[JOINED]->counters.rx_short, 1);
}

static void run_and_count_of_drops_arrive_together(void **state)
{
    (void)state;
    ports_reopen((struct nic_accept){
        .bytes_min = 50, .word_count = 1, .words = {{.offset = 0, .bytes = {0, 1, 2, 3}}}});
    send_raw(100, 0);
    struct nic_send sends[2];
    sends_fill(sends, 2, JOINED, 100);
    sends[1].head = pattern;
    assert_int_equal(deliver(sends, 2), 2);
    assert_int_equal(nics[JOINED]->counters.rx_kernel_drops, 1);
}

static void capture_received(struct capture *capture,
                             const struct nic *nic,
                             const struct nic_frame *frames,
                             uint32_t count)
{
    (void)nic;
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(frames[i].bytes, 100);
        assert_int_equal(frames[i].data[0], capture->counters.packets++);
    }
}

static void capture_sent(struct capture *capture,
                         const struct nic *nic,
                         const struct nic_send *sends,
                         uint32_t count)
{
    (void)nic;
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(sends[i].head[0], capture->counters.packets++);
    }
}

static void capture_sees_each_frame_of_a_run_once(void **state)
{
    (void)state;
    for (uint32_t is_refused = 0; is_refused < 2; is_refused++) {
        struct capture sent = {.sent = capture_sent};
        struct capture received = {.received = capture_received};
        nics[SENDER]->capture = &sent;
        nics[JOINED]->capture = &received;
        kernel.run_error = is_refused ? EIO : 0;
        struct nic_send sends[8];
        sends_fill(sends, 8, JOINED, 100);
        sends[3].goes_alone = true;
        assert_int_equal(deliver(sends, 8), is_refused ? 0 : 7);
        assert_int_equal(sent.counters.packets, 8);
        assert_int_equal(received.counters.packets, 8);
        nics[SENDER]->capture = nullptr;
        nics[JOINED]->capture = nullptr;
    }
}

static void port_of_the_library_needs_no_more_memory_than_a_released_one(void **state)
{
    (void)state;
    assert_true(nic_socket_memory_bytes(NIC_RUN_BUFFERS_LIBRARY) <= RELEASED_MEMORY_BYTES);
}

/* ---- The decision to join, without sockets ---- */

static const struct nic_address peer = {IP_V4(LOOPBACK), 1};

/* Lose a run and repeat it. Returns the length of the pause; the run after it was joined. */
static uint32_t pause_after_loss(struct joining *joining)
{
    for (uint32_t repeats = 0; !joining_repeat(joining, peer); repeats++) {
        assert_in_range(repeats, 0, JOINING_RECENT_FRAMES / 2);
    }
    uint32_t frames = 0;
    while (!joining_allows(joining, peer, TX_BURST_MAX)) {
        assert_false(joining_repeat(joining, peer));
        frames += TX_BURST_MAX;
    }
    return frames;
}

static void pauses_double_until_runs_arrive_again(void **state)
{
    (void)state;
    struct joining joining = {0};
    assert_false(joining_repeat(&joining, peer));
    assert_true(joining_allows(&joining, peer, TX_BURST_MAX));
    for (uint32_t i = 0; i <= JOINING_DOUBLINGS_MAX; i++) {
        assert_int_equal(pause_after_loss(&joining), JOINING_PAUSE_FRAMES << i);
    }
    assert_int_equal(pause_after_loss(&joining), JOINING_PAUSE_FRAMES << JOINING_DOUBLINGS_MAX);
    for (uint32_t frames = 0; frames < 2 * JOINING_TRUSTED_FRAMES; frames += TX_BURST_MAX) {
        assert_true(joining_allows(&joining, peer, TX_BURST_MAX));
    }
    assert_int_equal(pause_after_loss(&joining), JOINING_PAUSE_FRAMES);
}

static void loss_of_every_tenth_run_does_not_pause_joining(void **state)
{
    (void)state;
    struct joining joining = {0};
    for (uint32_t run = 1; run <= 1000; run++) {
        assert_true(joining_allows(&joining, peer, TX_BURST_MAX));
        for (uint32_t i = 0; run % 10 == 0 && i < TX_BURST_MAX; i++) {
            assert_false(joining_repeat(&joining, peer));
        }
    }
}

static void pause_outlasts_many_other_destinations(void **state)
{
    (void)state;
    struct joining joining = {0};
    assert_true(joining_allows(&joining, peer, 2));
    joining_refused(&joining, peer);
    for (uint16_t port = 2; port < 5000; port++) {
        assert_true(joining_allows(&joining, (struct nic_address){IP_V4(LOOPBACK), port}, 2));
    }
    assert_false(joining_allows(&joining, peer, 2));
}

int main(void)
{
    (void)set_up(nullptr);
    int on = 1;
    bool has_gro = setsockopt(nic_wait_fd(nics[SENDER]), SOL_UDP, UDP_GRO, &on, sizeof on) == 0;
    (void)tear_down(nullptr);
    if (!has_gro) {
        printf("the kernel lacks UDP_GRO\n");
        return SKIPPED;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(run_arrives_as_its_frames_with_and_without_gro, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(run_ends_at_a_frame_that_differs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(run_fits_one_ip_packet, set_up, tear_down),
        cmocka_unit_test_setup_teardown(kernel_without_the_options_carries_single_frames, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(refused_run_goes_singly_and_pauses_joining, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(socket_without_checksums_carries_single_frames, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(run_to_an_invalid_address_costs_only_its_frames, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(other_errors_count_every_frame_of_a_run, set_up, tear_down),
        cmocka_unit_test_setup_teardown(repeats_of_a_lost_run_pause_joining_for_its_destination,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(port_reports_frames_that_its_descriptor_does_not, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(unwanted_frames_within_a_run_are_dropped, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(frames_of_invalid_size_are_counted_also_in_a_run, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(run_and_count_of_drops_arrive_together, set_up, tear_down),
        cmocka_unit_test_setup_teardown(capture_sees_each_frame_of_a_run_once, set_up, tear_down),
        cmocka_unit_test(port_of_the_library_needs_no_more_memory_than_a_released_one),
        cmocka_unit_test(pauses_double_until_runs_arrive_again),
        cmocka_unit_test(loss_of_every_tenth_run_does_not_pause_joining),
        cmocka_unit_test(pause_outlasts_many_other_destinations),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
