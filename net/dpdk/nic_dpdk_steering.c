/* nic_dpdk_steering.c: see nic_dpdk_steering.h.
 *
 * RSS computes a Toeplitz hash of 96 bits: both addresses, the source port, the destination port.
 * Counted from the top, bit j of the hash is the XOR of input[i] & key[i + j] over all i. So a key
 * whose only bit is k copies input[k - j] there. The hash's low bits, which index the table of
 * queues, are then adjacent bits of the destination port in reverse order.
 *
 * Source: DPDK 22.11, rte_thash.h and the drivers named below.
 */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_steering.h"

#include <errno.h>
#include <rte_flow.h>
#include <string.h>

constexpr uint32_t HASH_INPUT_BITS = 96;
constexpr uint32_t HASH_BITS = 32;
constexpr uint32_t UDP_PORT_BITS = 16;
constexpr uint32_t SLOT_BITS_MAX = 6;      /* The ports of 64 groups differ in their bits 2 to 7. */
constexpr uint32_t TABLE_SLOTS_MAX = 2048; /* Of ice. */
constexpr uint32_t VLAN_ID_MASK = 0x0fff;

static bool is_driver(const struct rte_eth_dev_info *info, const char *name)
{
    return strcmp(info->driver_name, name) == 0;
}

/* ---- Flow rules ---- */

static bool rule_create(const struct steering *steering, uint16_t queue, struct rte_flow_item tag)
{
    const struct rte_flow_attr ingress = {.ingress = 1};
    const struct rte_flow_item_ipv4 ipv4 = {.hdr.dst_addr = rte_cpu_to_be_32(steering->ipv4)};
    const struct rte_flow_item_ipv4 ipv4_mask = {.hdr.dst_addr = UINT32_MAX};
    uint16_t udp_port = steering->udp_ports[queue];
    const struct rte_flow_item_udp udp = {.hdr.dst_port = rte_cpu_to_be_16(udp_port)};
    const struct rte_flow_item_udp udp_mask = {.hdr.dst_port = UINT16_MAX};
    const struct rte_flow_item pattern[] = {
        {.type = RTE_FLOW_ITEM_TYPE_ETH},
        tag,
        {.type = RTE_FLOW_ITEM_TYPE_IPV4, .spec = &ipv4, .mask = &ipv4_mask},
        {.type = RTE_FLOW_ITEM_TYPE_UDP, .spec = &udp, .mask = &udp_mask},
        {.type = RTE_FLOW_ITEM_TYPE_END},
    };
    const struct rte_flow_action_queue target = {.index = queue};
    const struct rte_flow_action actions[] = {
        {.type = RTE_FLOW_ACTION_TYPE_QUEUE, .conf = &target},
        {.type = RTE_FLOW_ACTION_TYPE_END},
    };
    struct rte_flow_error error;
    return rte_flow_validate(steering->device_id, &ingress, pattern, actions, &error) == 0 &&
           rte_flow_create(steering->device_id, &ingress, pattern, actions, &error) != nullptr;
}

/* Drivers disagree about the item for a VLAN. tap truncates its id, and mlx5 with Verbs requires
 * the id. ice, iavf and ixgbe's X550 accept no such item before IPv4. */
static bool rule_add(const struct steering *steering, uint16_t queue)
{
    const struct rte_flow_item_vlan id = {.hdr.vlan_tci = rte_cpu_to_be_16(steering->vlan)};
    const struct rte_flow_item_vlan mask = {.hdr.vlan_tci = RTE_BE16(VLAN_ID_MASK)};
    const struct rte_flow_item any = {.type = RTE_FLOW_ITEM_TYPE_VLAN};
    const struct rte_flow_item own = {.type = RTE_FLOW_ITEM_TYPE_VLAN, .spec = &id, .mask = &mask};
    if (steering->vlan != 0 &&
        (rule_create(steering, queue, any) || rule_create(steering, queue, own))) {
        return true;
    }
    return rule_create(steering, queue, (struct rte_flow_item){.type = RTE_FLOW_ITEM_TYPE_VOID});
}

/* ---- RSS ---- */

/* The low `bit_count` bits of the hash of a queue's packets. */
static uint32_t slot_of(const struct steering *steering, uint32_t queue)
{
    uint32_t bits = (uint32_t)steering->udp_ports[queue] >> steering->bit_first;
    uint32_t slot = 0;
    for (uint32_t i = 0; i < steering->bit_count; i++) {
        slot = slot << 1 | (bits >> i & 1);
    }
    return slot;
}

static bool slots_differ(const struct steering *steering)
{
    uint64_t used = 0;
    for (uint32_t queue = 0; queue < steering->queue_count; queue++) {
        used |= 1ull << slot_of(steering, queue);
    }
    return (uint32_t)__builtin_popcountll(used) == steering->queue_count;
}

/* Select the fewest adjacent bits in which all UDP ports differ. */
static void key_choose(struct steering *steering)
{
    for (uint32_t count = 1; count <= SLOT_BITS_MAX; count++) {
        for (uint32_t first = 0; first + count <= UDP_PORT_BITS; first++) {
            steering->bit_first = first;
            steering->bit_count = count;
            if (slots_differ(steering)) {
                uint32_t key_bit = HASH_INPUT_BITS - (first + count) + HASH_BITS - 1;
                steering->key[key_bit / 8] = (uint8_t)(0x80u >> key_bit % 8);
                return;
            }
        }
    }
    steering->bit_count = 0;
}

static struct rte_eth_rss_conf key_settings(struct steering *steering,
                                            const struct rte_eth_dev_info *info)
{
    return (struct rte_eth_rss_conf){.rss_key = steering->key,
                                     .rss_key_len = info->hash_key_size,
                                     .rss_hf = steering->hash_types};
}

/* Returns whether the device now hashes only the port, into a table that is large enough. */
static bool key_install(struct steering *steering, const struct rte_eth_dev_info *info)
{
    struct rte_eth_rss_conf settings = key_settings(steering, info);
    return steering->bit_count != 0 && info->reta_size != 0 &&
           info->reta_size % (1u << steering->bit_count) == 0 &&
           (is_driver(info, "net_vmxnet3") ||
            rte_eth_dev_rss_hash_update(steering->device_id, &settings) == 0);
}

/* Every slot gets a queue that is polled, and with the key that of its port. */
static int table_install(const struct steering *steering, uint16_t slot_count, bool has_key)
{
    struct rte_eth_rss_reta_entry64 table[TABLE_SLOTS_MAX / RTE_ETH_RETA_GROUP_SIZE] = {{0}};
    if (slot_count > TABLE_SLOTS_MAX) {
        return -ENOTSUP;
    }
    for (uint32_t slot = 0; slot < slot_count; slot++) {
        uint32_t target = slot % steering->queue_count;
        for (uint32_t queue = 0; queue < steering->queue_count && has_key; queue++) {
            if (slot % (1u << steering->bit_count) == slot_of(steering, queue)) {
                target = queue;
            }
        }
        struct rte_eth_rss_reta_entry64 *part = &table[slot / RTE_ETH_RETA_GROUP_SIZE];
        part->mask |= 1ull << slot % RTE_ETH_RETA_GROUP_SIZE;
        part->reta[slot % RTE_ETH_RETA_GROUP_SIZE] = (uint16_t)target;
    }
    return rte_eth_dev_rss_reta_update(steering->device_id, table, slot_count);
}

static int hash_start(struct steering *steering)
{
    struct rte_eth_dev_info info; /* vmxnet3 knows the size of its table only after the start. */
    int result = rte_eth_dev_info_get(steering->device_id, &info);
    if (result != 0) {
        return result;
    }
    bool has_spares = steering_pair_count(steering, &info) > steering->queue_count;
    bool has_key = key_install(steering, &info);
    if (has_key || has_spares) {
        result = table_install(steering, info.reta_size, has_key);
    }
    for (uint32_t queue = 0; queue < steering->queue_count && has_key && result == 0; queue++) {
        if (steering->results[queue] == NIC_NOT_STEERED) {
            steering->results[queue] = NIC_STEERED_BY_HASH;
        }
    }
    return has_spares ? result : 0;
}

/* ---- The device ---- */

int steering_check_count(const struct nic_spec *spec,
                         const struct rte_eth_dev_info *info,
                         uint32_t queue_count,
                         struct fault *fault)
{
    uint32_t most =
        info->max_rx_queues < info->max_tx_queues ? info->max_rx_queues : info->max_tx_queues;
    /* Unlike vmxnet3, mana accepts no table that would keep packets from spare queues. */
    if (is_driver(info, "net_mana") && !rte_is_power_of_2(queue_count)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "`pci:%s` needs a power of two of queues, and each of the %u groups needs one. "
                  "Run such a number of groups on it (`--group LIST`), or use `--net udp`",
                  spec->device, queue_count);
        return -ENOSPC;
    }
    if (queue_count == 1 || queue_count <= most) {
        return 0;
    }
    bool is_virtio = strncmp(info->driver_name, "net_virtio", strlen("net_virtio")) == 0;
    fault_set(fault, FAULT_ENVIRONMENT,
              "`%s:%s` has too few queues: it has %u, and each of the %u groups needs one. %sRun "
              "fewer groups on it (`--group LIST`), or use `--net udp`",
              nic_kind_name(spec->kind), spec->device, most, queue_count,
              is_virtio ? "virtio gets more with `queues=N`, and QEMU also needs `mq=on`. " : "");
    return -ENOSPC;
}

/* Before its version 6, vmxnet3 needs a power of two. The driver does not reveal the version. */
uint16_t steering_pair_count(const struct steering *steering, const struct rte_eth_dev_info *info)
{
    uint32_t rounded = rte_align32pow2(steering->queue_count);
    bool rounds = is_driver(info, "net_vmxnet3") && rounded <= info->max_rx_queues &&
                  rounded <= info->max_tx_queues;
    return (uint16_t)(rounds ? rounded : steering->queue_count);
}

/* Even with the driver's key, RSS keeps the first queue from having to hand all packets over. But
 * a virtio NIC without RSS receives a flow where it last sent it, which is better. */
void steering_configure(struct steering *steering,
                        const struct rte_eth_dev_info *info,
                        struct rte_eth_conf *settings)
{
    if (steering->queue_count == 1 || !steering->is_pci ||
        (info->flow_type_rss_offloads & RTE_ETH_RSS_NONFRAG_IPV4_UDP) == 0) {
        return;
    }
    if (!steering->is_for_clients) {
        key_choose(steering);
    }
    if (steering->bit_count == 0 && is_driver(info, "net_virtio")) {
        return;
    }
    /* vmxnet3 hashes UDP only along with TCP, and accepts a key only before the start. */
    bool is_vmxnet3 = is_driver(info, "net_vmxnet3");
    steering->hash_types = is_vmxnet3 ? info->flow_type_rss_offloads : RTE_ETH_RSS_NONFRAG_IPV4_UDP;
    settings->rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
    settings->rx_adv_conf.rss_conf.rss_hf = steering->hash_types;
    if (is_vmxnet3 && steering->bit_count != 0) {
        settings->rx_adv_conf.rss_conf = key_settings(steering, info);
    }
}

int steering_start(struct steering *steering)
{
    uint32_t rule_count = 0;
    for (uint32_t queue = 0; queue < steering->queue_count && steering->queue_count > 1; queue++) {
        if (rule_add(steering, (uint16_t)queue)) {
            steering->results[queue] = NIC_STEERED_BY_RULE;
            rule_count++;
        }
    }
    steering->has_rules = rule_count > 0;
    bool needs_hash = rule_count < steering->queue_count && steering->hash_types != 0;
    return needs_hash ? hash_start(steering) : 0;
}

void steering_stop(const struct steering *steering)
{
    if (steering->has_rules) {
        struct rte_flow_error error;
        (void)rte_flow_flush(steering->device_id, &error);
    }
}
