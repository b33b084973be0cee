/* test_nic_cards.c: steering and the watch, on models of drivers whose NICs no test has.
 *
 * A model accepts what the driver's source in DPDK 22.11 accepts. DPDK's own rte_softrss() computes
 * the hashes.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_steering.h"
#include "net/dpdk/nic_dpdk_watch.h"

#include "engine/base/prng.h"
#include "engine/config/group.h"
#include "tests/support/cmocka.h"

#include <rte_flow.h>
#include <rte_thash.h>

constexpr uint32_t SEED = 1;
constexpr uint32_t SELF = 0x0a000001;
constexpr uint32_t VLAN = 300;
constexpr uint32_t KEY_BYTES = 40;
constexpr uint32_t ENA_QUEUES = 32;

enum tag_item { TAG_NONE = 1, TAG_EMPTY = 2, TAG_WITH_ID = 4 };

struct model {
    const char *driver;
    uint16_t queues_max;
    uint16_t slot_count;
    uint32_t tag_items; /* That a flow rule may have. */
    bool refuses_new_key;
    bool refuses_table;
};

static const struct model ena = {"net_ena", ENA_QUEUES, 128};
static const struct model mana = {"net_mana", 8, 64};
static const struct model virtio = {"net_virtio", 64, 128};
static const struct model vmxnet3 = {"net_vmxnet3", 8, 64, .refuses_new_key = true};

static struct card {
    struct model model;
    uint16_t pair_count;
    bool has_rss;
    uint32_t key[KEY_BYTES / sizeof(uint32_t)];
    uint16_t table[RTE_ETH_RSS_RETA_SIZE_512];
    enum tag_item rule_item;
    const char *raised_counter;
} card;

static struct steering steering;
static uint16_t udp_ports[PORT_QUEUES_MAX];
static struct prng prng;

/* ---- These take the place of DPDK's functions. ---- */

int rte_eth_dev_info_get(uint16_t port_id, struct rte_eth_dev_info *dev_info)
{
    (void)port_id;
    *dev_info = (struct rte_eth_dev_info){.driver_name = card.model.driver,
                                          .max_rx_queues = card.model.queues_max,
                                          .max_tx_queues = card.model.queues_max,
                                          .reta_size = card.model.slot_count,
                                          .hash_key_size = KEY_BYTES,
                                          .flow_type_rss_offloads = RTE_ETH_RSS_UDP};
    return 0;
}

int rte_eth_dev_rss_hash_update(uint16_t port_id, struct rte_eth_rss_conf *rss_conf)
{
    (void)port_id;
    if (!card.has_rss || card.model.refuses_new_key || rss_conf->rss_key_len != KEY_BYTES) {
        return -ENOTSUP;
    }
    memcpy(card.key, rss_conf->rss_key, KEY_BYTES);
    return 0;
}

int rte_eth_dev_rss_reta_update(uint16_t port_id,
                                struct rte_eth_rss_reta_entry64 *reta_conf,
                                uint16_t reta_size)
{
    (void)port_id;
    if (card.model.refuses_table || reta_size != card.model.slot_count) {
        return -EINVAL;
    }
    for (uint32_t slot = 0; slot < reta_size; slot++) {
        assert_true(reta_conf[slot / 64].mask >> slot % 64 & 1);
        card.table[slot] = reta_conf[slot / 64].reta[slot % 64];
    }
    return 0;
}

static enum tag_item tag_item_of(const struct rte_flow_item *item)
{
    const struct rte_flow_item_vlan *spec = item->spec;
    const struct rte_flow_item_vlan *mask = item->mask;
    if (item->type != RTE_FLOW_ITEM_TYPE_VLAN || spec == nullptr) {
        return item->type == RTE_FLOW_ITEM_TYPE_VLAN ? TAG_EMPTY : TAG_NONE;
    }
    assert_int_equal(spec->hdr.vlan_tci, RTE_BE16(VLAN));
    assert_int_equal(mask->hdr.vlan_tci, RTE_BE16(0x0fff));
    return TAG_WITH_ID;
}

int rte_flow_validate(uint16_t port_id,
                      const struct rte_flow_attr *attr,
                      const struct rte_flow_item pattern[],
                      const struct rte_flow_action actions[],
                      struct rte_flow_error *error)
{
    (void)port_id, (void)attr, (void)actions, (void)error;
    return (card.model.tag_items & tag_item_of(&pattern[1])) != 0 ? 0 : -ENOTSUP;
}

struct rte_flow *rte_flow_create(uint16_t port_id,
                                 const struct rte_flow_attr *attr,
                                 const struct rte_flow_item pattern[],
                                 const struct rte_flow_action actions[],
                                 struct rte_flow_error *error)
{
    const struct rte_flow_item_udp *udp = pattern[3].spec;
    const struct rte_flow_action_queue *queue = actions[0].conf;
    assert_int_equal(rte_flow_validate(port_id, attr, pattern, actions, error), 0);
    assert_int_equal(rte_be_to_cpu_16(udp->hdr.dst_port), udp_ports[queue->index]);
    card.rule_item = tag_item_of(&pattern[1]);
    return (struct rte_flow *)&card;
}

/* The id of a counter is its value. */
int rte_eth_xstats_get_id_by_name(uint16_t port_id, const char *xstat_name, uint64_t *id)
{
    (void)port_id;
    *id = strcmp(xstat_name, card.raised_counter) == 0;
    return 0;
}

int rte_eth_xstats_get_by_id(uint16_t port_id, const uint64_t *ids, uint64_t *values, unsigned size)
{
    (void)port_id;
    memcpy(values, ids, size * sizeof *ids);
    return (int)size;
}

int rte_eth_dev_callback_register(uint16_t port_id,
                                  enum rte_eth_event_type event,
                                  rte_eth_dev_cb_fn cb_fn,
                                  void *cb_arg)
{
    (void)port_id, (void)event, (void)cb_fn, (void)cb_arg;
    return 0;
}

/* ---- Cases ---- */

static void plan(struct model model, uint32_t count)
{
    uint64_t first_port = prng_between(&prng, 1024, UINT16_MAX - count * GROUP_PORT_STEP);
    for (uint32_t i = 0; i < count; i++) {
        udp_ports[i] = (uint16_t)(first_port + (uint64_t)i * GROUP_PORT_STEP);
    }
    card = (struct card){.model = model};
    steering = (struct steering){
        .ipv4 = SELF, .queue_count = count, .udp_ports = udp_ports, .is_pci = true};
}

static int start(void)
{
    struct rte_eth_dev_info info;
    struct rte_eth_conf settings = {0};
    assert_int_equal(rte_eth_dev_info_get(0, &info), 0);
    steering_configure(&steering, &info, &settings);
    card.pair_count = steering_pair_count(&steering, &info);
    card.has_rss = settings.rxmode.mq_mode == RTE_ETH_MQ_RX_RSS;
    if (settings.rx_adv_conf.rss_conf.rss_key != nullptr) {
        memcpy(card.key, settings.rx_adv_conf.rss_conf.rss_key, KEY_BYTES);
    }
    for (uint32_t slot = 0; slot < card.model.slot_count; slot++) {
        card.table[slot] = (uint16_t)(slot % card.pair_count);
    }
    return steering_start(&steering);
}

static uint32_t queue_of_random_sender(uint16_t udp_port)
{
    uint32_t input[] = {(uint32_t)prng_below(&prng, UINT32_MAX), SELF,
                        (uint32_t)prng_below(&prng, UINT16_MAX) << 16 | udp_port};
    return card.table[rte_softrss(input, 3, (uint8_t *)card.key) % card.model.slot_count];
}

static void hash_brings_the_packets_of_any_sender_to_the_queue_of_their_port(void **state)
{
    (void)state;
    const struct model models[] = {ena, virtio, vmxnet3};
    for (uint32_t run = 0; run < 600; run++) {
        const struct model *model = &models[run % 3];
        plan(*model, 2 + run / 3 % (model->queues_max - 1u));
        assert_int_equal(start(), 0);
        for (uint32_t queue = 0; queue < steering.queue_count; queue++) {
            assert_int_equal(steering.results[queue], NIC_STEERED_BY_HASH);
            assert_int_equal(queue_of_random_sender(udp_ports[queue]), queue);
        }
    }
}

static void card_that_refuses_the_key_or_the_table_starts_without_steering(void **state)
{
    (void)state;
    for (uint32_t run = 0; run < 2; run++) {
        plan(ena, 3);
        card.model.refuses_new_key = run == 0;
        card.model.refuses_table = run == 1;
        assert_int_equal(start(), 0);
        assert_int_equal(steering.results[0], NIC_NOT_STEERED);
    }
}

static void spare_queues_of_vmxnet3_get_no_packet(void **state)
{
    (void)state;
    for (uint32_t run = 0; run < 2u * vmxnet3.queues_max; run++) {
        plan(vmxnet3, 1 + run / 2);
        steering.is_for_clients = run % 2 == 0;
        assert_int_equal(start(), 0);
        assert_true(rte_is_power_of_2(card.pair_count));
        assert_true(card.pair_count >= steering.queue_count);
        for (uint32_t slot = 0; slot < vmxnet3.slot_count; slot++) {
            assert_true(card.table[slot] < steering.queue_count);
        }
    }
    plan(vmxnet3, 3);
    card.model.refuses_table = true;
    assert_int_equal(start(), -EINVAL);
}

static void mana_refuses_a_number_of_groups_that_is_no_power_of_two(void **state)
{
    (void)state;
    const struct nic_spec spec = {.kind = NIC_PCI, .device = "7870:00:00.0"};
    for (uint32_t run = 0; run < 2 * 16; run++) {
        const bool is_mana = run % 2 == 0;
        const uint32_t count = 1 + run / 2;
        const bool fits = count <= 8 && (!is_mana || count <= 2 || count == 4 || count == 8);
        struct rte_eth_dev_info info;
        struct fault fault = {0};
        plan(is_mana ? mana : vmxnet3, count);
        assert_int_equal(rte_eth_dev_info_get(0, &info), 0);
        assert_int_equal(steering_check_count(&spec, &info, count, &fault), fits ? 0 : -ENOSPC);
        assert_int_equal(strstr(fault.text, "--group") == nullptr, fits);
    }
}

static void virtio_keeps_the_steering_of_its_host_where_no_key_separates_the_ports(void **state)
{
    (void)state;
    plan(virtio, 2);
    steering.is_for_clients = true;
    assert_int_equal(start(), 0);
    assert_false(card.has_rss);
}

static void each_driver_gets_the_rule_for_a_vlan_that_it_accepts(void **state)
{
    (void)state;
    static const struct {
        struct model model;
        enum tag_item expected;
    } rows[] = {
        {{"net_i40e", 64, 512, TAG_NONE | TAG_EMPTY | TAG_WITH_ID}, TAG_EMPTY},
        {{"mlx5_pci", 64, 512, TAG_NONE | TAG_WITH_ID}, TAG_WITH_ID},
        {{"net_ice", 64, 512, TAG_NONE}, TAG_NONE},
    };
    for (size_t i = 0; i < 2 * RTE_DIM(rows); i++) {
        plan(rows[i / 2].model, 3);
        steering.vlan = i % 2 == 0 ? VLAN : 0;
        assert_int_equal(start(), 0);
        assert_int_equal(card.rule_item, steering.vlan != 0 ? rows[i / 2].expected : TAG_NONE);
        assert_int_equal(steering.results[2], NIC_STEERED_BY_RULE);
    }
}

static enum nic_port_failure ena_failure_after(const char *counter)
{
    struct queue_watch queue = {.queue_id = ENA_QUEUES - 1, .socket_fd = -1};
    const struct watch_target target = {
        .kind = NIC_PCI, .driver = ena.driver, .queue_count = 1, .queues = {&queue}};
    struct port_watch watch = {.failure = NIC_PORT_WORKS};
    card.raised_counter = counter;
    assert_int_equal(port_watch_start(&watch, &target), 0);
    port_watch_stop(&watch);
    return atomic_load(&watch.failure);
}

static void bad_descriptor_in_the_last_queue_of_ena_fails_the_port(void **state)
{
    (void)state;
    assert_int_equal(ena_failure_after("rx_q31_l4_csum_bad"), NIC_PORT_WORKS);
    assert_int_equal(ena_failure_after("rx_q31_bad_desc_num"), NIC_PORT_RESET);
    assert_int_equal(ena_failure_after("rx_q31_bad_req_id"), NIC_PORT_RESET);
    assert_int_equal(ena_failure_after("rx_q31_bad_desc"), NIC_PORT_RESET);
    assert_int_equal(ena_failure_after("rx_q31_unknown_error"), NIC_PORT_RESET);
    assert_int_equal(ena_failure_after("tx_q31_bad_req_id"), NIC_PORT_RESET);
    assert_int_equal(ena_failure_after("tx_q31_prepare_ctx_err"), NIC_PORT_RESET);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hash_brings_the_packets_of_any_sender_to_the_queue_of_their_port),
        cmocka_unit_test(card_that_refuses_the_key_or_the_table_starts_without_steering),
        cmocka_unit_test(spare_queues_of_vmxnet3_get_no_packet),
        cmocka_unit_test(mana_refuses_a_number_of_groups_that_is_no_power_of_two),
        cmocka_unit_test(virtio_keeps_the_steering_of_its_host_where_no_key_separates_the_ports),
        cmocka_unit_test(each_driver_gets_the_rule_for_a_vlan_that_it_accepts),
        cmocka_unit_test(bad_descriptor_in_the_last_queue_of_ena_fails_the_port),
    };
    prng_init(&prng, SEED);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
