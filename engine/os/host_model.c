/* host_model.c: which CPU the machine has, and whether it is a guest. See host.h.
 *
 * An x86 CPU reports both. An Arm CPU has only numbers for its maker and its core, and shows no
 * hypervisor, so there the firmware's description of the machine decides.
 */
#include "engine/os/host.h"

#include "engine/os/file.h"

#include <stdlib.h>
#include <string.h>

#define CPU_INFO    "%s/proc/cpuinfo"
#define DMI         "%s/sys/class/dmi/id"
#define DEVICE_TREE "%s/sys/firmware/devicetree/base"

static bool has_word(const char *text, const char *word)
{
    size_t bytes = strlen(word);
    for (const char *at = strstr(text, word); at != nullptr; at = strstr(at + bytes, word)) {
        bool begins = at == text || at[-1] == ' ';
        if (begins && (at[bytes] == ' ' || at[bytes] == '\0')) {
            return true;
        }
    }
    return false;
}

static void read_x86(struct host *host, const char *root)
{
    static char flags[FILE_LINE_BYTES];
    file_read_value("model name", host->cpu, sizeof(host->cpu), CPU_INFO, root);
    file_read_value("flags", flags, sizeof(flags), CPU_INFO, root);
    host->is_guest = has_word(flags, "hypervisor");
    host->has_constant_tsc = has_word(flags, "constant_tsc");
    host->has_nonstop_tsc = has_word(flags, "nonstop_tsc");
}

/* The cores of servers, by Linux's arch/arm64/include/asm/cputype.h. Others keep their numbers. */
static void name_arm_core(unsigned long implementer, unsigned long part, char name[HOST_TEXT_BYTES])
{
    static const struct {
        unsigned long implementer;
        unsigned long part;
        const char *name;
    } cores[] = {
        {0x41, 0xd08, "Arm Cortex-A72"},  {0x41, 0xd0c, "Arm Neoverse N1"},
        {0x41, 0xd40, "Arm Neoverse V1"}, {0x41, 0xd49, "Arm Neoverse N2"},
        {0x41, 0xd4f, "Arm Neoverse V2"}, {0x41, 0xd84, "Arm Neoverse V3"},
        {0x41, 0xd8e, "Arm Neoverse N3"}, {0xc0, 0xac3, "AmpereOne"},
    };
    (void)snprintf(name, HOST_TEXT_BYTES, "Arm CPU (implementer 0x%02lx, part 0x%03lx)",
                   implementer, part);
    for (size_t i = 0; i < sizeof cores / sizeof cores[0]; i++) {
        if (cores[i].implementer == implementer && cores[i].part == part) {
            (void)snprintf(name, HOST_TEXT_BYTES, "%s", cores[i].name);
        }
    }
}

static bool dmi_names_a_guest(const struct host *host, const char *root)
{
    static const char *const signs[] = {
        "QEMU", "KVM", "Virtual", "VMware", "Xen", "OpenStack", "Parallels", "Compute Engine",
    };
    char product[HOST_TEXT_BYTES];
    file_read_line(product, sizeof product, DMI "/product_name", root);
    /* The product is the type of the instance, such as c7g.large or c8g.metal-24xl. */
    bool is_guest = strcmp(host->vendor, "Amazon EC2") == 0 && strstr(product, ".metal") == nullptr;
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        is_guest |=
            strstr(host->vendor, signs[i]) != nullptr || strstr(product, signs[i]) != nullptr;
    }
    return is_guest;
}

/* QEMU and Firecracker call their board linux,dummy-virt. Xen adds a node of its own. */
static bool device_tree_names_a_guest(const char *root)
{
    char text[HOST_TEXT_BYTES];
    return file_read(text, sizeof text, DEVICE_TREE "/hypervisor/compatible", root) > 0 ||
           (file_read(text, sizeof text, DEVICE_TREE "/compatible", root) > 0 &&
            strcmp(text, "linux,dummy-virt") == 0);
}

void host_read_model(struct host *host, const char *root)
{
    char implementer[HOST_TEXT_BYTES];
    char part[HOST_TEXT_BYTES];
    file_read_line(host->vendor, HOST_TEXT_BYTES, DMI "/sys_vendor", root);
    host->is_arm =
        file_read_value("CPU implementer", implementer, sizeof implementer, CPU_INFO, root);
    if (!host->is_arm) {
        read_x86(host, root);
        return;
    }
    file_read_value("CPU part", part, sizeof part, CPU_INFO, root);
    name_arm_core(strtoul(implementer, nullptr, 16), strtoul(part, nullptr, 16), host->cpu);
    host->is_guest = dmi_names_a_guest(host, root) || device_tree_names_a_guest(root);
}
