/* test_nic_pool.c: which buffers the pool of a port hands out. */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_pool.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "tests/support/cmocka.h"

/* The threads of a client have no cache of the pool. */
static void lone_frames_without_a_cache_use_one_buffer(void **state)
{
    (void)state;
    static const struct nic_address addresses[2] = {{IP_V4(1), 1}, {IP_V4(2), 2}};
    const struct nic_ring_config config = {
        .addresses = addresses, .count = 2, .frame_bytes_max = FRAME_BYTES_USUAL};
    struct nic *nics[2];
    assert_int_equal(nic_dpdk_ring_open(nics, &config, &(struct fault){0}), 0); /* Starts EAL. */
    const struct pool_plan plan = pool_plan(NIC_AF_XDP, PORT_MTU_DEFAULT, 255);
    struct rte_mempool *pool = pool_open(&plan, 0, SOCKET_ID_ANY);
    assert_non_null(pool);
    void *first = nullptr;
    for (uint32_t i = 0; i < 10000; i++) {
        void *buffer = nullptr;
        assert_int_equal(rte_mempool_generic_get(pool, &buffer, 1, nullptr), 0);
        first = first != nullptr ? first : buffer;
        assert_ptr_equal(buffer, first);
        rte_mempool_generic_put(pool, &buffer, 1, nullptr);
    }
    rte_mempool_free(pool);
    nic_close(nics[0]);
    nic_close(nics[1]);
    nic_dpdk_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lone_frames_without_a_cache_use_one_buffer),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
