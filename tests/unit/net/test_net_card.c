/* test_net_card.c: the checks of a PCI NIC, in folders like those of the kernel, its mode of XDP,
 * and the rule that finds a mute port. */
#include "net/dpdk/tx_progress.h"
#include "net/kernel/interface.h"
#include "net/kernel/pci_nic.h"
#include "net/kernel/xdp_mode.h"
#include "tests/support/cmocka.h"
#include "tests/support/root_folder.h"

#include <errno.h>
#include <string.h>

#define BDF  "0000:03:00.0"
#define CARD "/sys/bus/pci/devices/" BDF

static struct fault fault;

static struct nic_spec spec_of(const char *text)
{
    struct nic_spec spec;
    assert_true(nic_spec_parse(text, &spec));
    return spec;
}

static int check(const char *text)
{
    const struct nic_spec spec = spec_of(text);
    return pci_nic_check(root_folder, &spec, &fault);
}

static void card_needs_a_driver_for_user_space(void **state)
{
    (void)state;
    assert_int_equal(check("pci:" BDF), -ENODEV);
    assert_non_null(strstr(fault.text, "there is no PCI device"));
    root_folder_link(CARD "/driver", "../../drivers/ixgbe");
    assert_int_equal(check("pci:" BDF), -ENODEV);
    assert_non_null(strstr(fault.remedy, "noiommu"));
    root_folder_put(CARD "/iommu_group/type", "DMA\n");
    assert_int_equal(check("pci:" BDF), -ENODEV);
    assert_null(strstr(fault.remedy, "noiommu"));
    assert_non_null(strstr(fault.remedy, "--bind=vfio-pci " BDF));
    root_folder_link("/sys/bus/pci/devices/0000:04:00.0/driver", "../../drivers/vfio-pci");
    assert_int_equal(check("pci:0000:04:00.0"), 0);
}

static void shared_card_is_refused_while_the_machine_uses_it(void **state)
{
    (void)state;
    root_folder_link(CARD "/driver", "../../drivers/mlx5_core");
    root_folder_put(CARD "/net/absent0/mtu", "1500\n");
    assert_int_equal(check("pci:" BDF), 0);
    root_folder_link(CARD "/net/absent0/upper_bond0", "../bond0");
    assert_int_equal(check("pci:" BDF), -EBUSY);
    assert_non_null(strstr(fault.text, "as absent0"));
    assert_int_equal(check("pci:" BDF ",force"), 0);
}

static void shared_card_with_an_address_is_refused(void **state)
{
    (void)state;
    root_folder_link(CARD "/driver", "../../drivers/mana");
    root_folder_put(CARD "/net/lo/mtu", "1500\n");
    assert_int_equal(check("pci:" BDF), -EBUSY);
}

static void mana_card_is_selected_by_its_mac_address(void **state)
{
    (void)state;
    root_folder_link(CARD "/driver", "../../drivers/mana");
    root_folder_put(CARD "/net/lo/address", "02:00:00:00:00:0a\n");
    root_folder_put(CARD "/net/absent0/address", "02:00:00:00:00:0b\n");
    assert_int_equal(check("pci:" BDF), -EBUSY);
    assert_true(strstr(fault.text, "arg=mac=") != nullptr &&
                strstr(fault.text, "force") == nullptr);
    assert_int_equal(check("pci:" BDF ",arg=mac=02:00:00:00:00:0B"), 0);
    assert_int_equal(check("pci:" BDF ",arg=mac=02:00:00:00:00:0c"), -EBUSY);
    assert_int_equal(check("pci:" BDF ",arg=mac=02:00:00:00:00:0a"), -EBUSY);
    assert_non_null(strstr(fault.text, "force"));
}

static void ena_card_is_not_sent_to_a_driver_without_its_interrupts(void **state)
{
    (void)state;
    root_folder_link(CARD "/driver", "../../drivers/ena");
    assert_int_equal(check("pci:" BDF), -ENODEV);
    assert_null(strstr(fault.text, "uio_pci_generic"));
    assert_non_null(strstr(fault.remedy, "noiommu"));
}

static void iavf_is_told_to_report_its_resets_where_it_would_not(void **state)
{
    (void)state;
    const struct nic_spec spec = spec_of("pci:" BDF);
    assert_string_equal(pci_nic_defaults(root_folder, &spec, 2607), "");
    root_folder_put(CARD "/vendor", "0x8086\n");
    root_folder_put(CARD "/device", "0x1889\n");
    assert_string_equal(pci_nic_defaults(root_folder, &spec, 2607), ",auto_reset=0");
    assert_string_equal(pci_nic_defaults(root_folder, &spec, 2211), "");
    root_folder_put(CARD "/device", "0x1592\n"); /* ice */
    assert_string_equal(pci_nic_defaults(root_folder, &spec, 2607), "");
}

static void numa_node_is_that_of_the_card(void **state)
{
    (void)state;
    const struct nic_spec spec = spec_of("pci:" BDF);
    const struct nic_spec socket = spec_of("udp");
    assert_int_equal(pci_nic_numa_node(root_folder, &spec), NO_NUMA_NODE);
    root_folder_put(CARD "/numa_node", "-1\n");
    assert_int_equal(pci_nic_numa_node(root_folder, &spec), NO_NUMA_NODE);
    root_folder_put(CARD "/numa_node", "1\n");
    assert_int_equal(pci_nic_numa_node(root_folder, &spec), 1);
    assert_int_equal(pci_nic_numa_node(root_folder, &socket), NO_NUMA_NODE);
}

static void cloud_cards_get_generic_xdp_with_a_remedy(void **state)
{
    (void)state;
    uint64_t features = XDP_FEATURES_NATIVE;
    struct interface card = {"e", .driver = "gve", .mtu = 3000, .tx_queues = 4, .tx_queues_max = 4};
    assert_string_equal(xdp_mode_expect(&card, &features, false).remedy, "ethtool -L e rx 2 tx 2");
    card.tx_queues = 2;
    assert_string_equal(xdp_mode_expect(&card, nullptr, false).remedy,
                        "ip link set dev e mtu 1500");
    (void)snprintf(card.driver, sizeof card.driver, "ena");
    assert_false(xdp_mode_expect(&card, &features, false).is_generic);
    card.mtu = 9001;
    struct xdp_mode mode = xdp_mode_expect(&card, &features, false);
    assert_true(mode.is_generic && !mode.is_forced);
    xdp_mode_correct(&mode, &card, 0);
    assert_false(mode.is_generic);
    xdp_mode_correct(&mode, &card, -EINVAL);
    assert_non_null(strstr(mode.cause, "9001"));
    features |= XDP_FEATURE_FRAGMENTS;
    assert_false(xdp_mode_expect(&card, &features, false).is_generic);
    (void)snprintf(card.driver, sizeof card.driver, "hv_netvsc");
    assert_true(xdp_mode_expect(&card, &features, false).is_forced);
}

static void mlx5_gets_fragments_only_where_they_reach_the_socket(void **state)
{
    (void)state;
    const uint64_t features = XDP_FEATURES_NATIVE | XDP_FEATURE_FRAGMENTS;
    struct interface card = {"e", .driver = "mlx5_core", .mtu = 1500, .linux_version = 6005};
    assert_false(xdp_mode_allows_fragments(&card)); /* The MTU may grow later. */
    assert_false(xdp_mode_expect(&card, &features, false).is_generic);
    card.mtu = 9000;
    assert_true(xdp_mode_expect(&card, &features, false).is_generic);
    card.linux_version = 6006;
    assert_true(xdp_mode_allows_fragments(&card));
    assert_false(xdp_mode_expect(&card, &features, false).is_generic);
}

/* The checks that a port survives, at most 1000, if its counts grow by `step` in each. */
static uint32_t checks_survived(uint64_t sent_before, struct tx_sample step)
{
    struct tx_progress progress = {.last = {.sent = sent_before}};
    struct tx_sample sample = {
        .sent = sent_before, .is_link_up = step.is_link_up, .is_sending = step.is_sending};
    uint32_t count = 0;
    do {
        sample.offered += step.offered;
        sample.accepted += step.accepted;
        sample.sent += step.sent;
    } while (++count < 1000 && tx_progress_check(&progress, &sample));
    return count;
}

static void port_is_mute_if_it_gets_packets_and_sends_none(void **state)
{
    (void)state;
    assert_int_equal(checks_survived(0, (struct tx_sample){1, 0, 0, true}), PORT_MUTE_CHECKS);
    assert_int_equal(checks_survived(7, (struct tx_sample){0, 0, 0, true, true}), PORT_MUTE_CHECKS);
    /* The ring of a NIC that has stopped still has room. */
    assert_int_equal(checks_survived(7, (struct tx_sample){1, 1, 0, true}), PORT_MUTE_CHECKS);
    assert_int_equal(checks_survived(0, (struct tx_sample){1, 1, 0, true}), 1000); /* No count. */
    assert_int_equal(checks_survived(7, (struct tx_sample){9, 1, 1, true}), 1000); /* Overload. */
    assert_int_equal(checks_survived(7, (struct tx_sample){0, 0, 0, true}), 1000); /* Idle. */
    assert_int_equal(checks_survived(7, (struct tx_sample){1, 0, 0, false}), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mlx5_gets_fragments_only_where_they_reach_the_socket),
        cmocka_unit_test_setup_teardown(card_needs_a_driver_for_user_space, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(shared_card_is_refused_while_the_machine_uses_it,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(shared_card_with_an_address_is_refused, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(mana_card_is_selected_by_its_mac_address, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(ena_card_is_not_sent_to_a_driver_without_its_interrupts,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(iavf_is_told_to_report_its_resets_where_it_would_not,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(numa_node_is_that_of_the_card, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test(cloud_cards_get_generic_xdp_with_a_remedy),
        cmocka_unit_test(port_is_mute_if_it_gets_packets_and_sends_none),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
