/* test_durability.c: what makes a write durable, read from folders like those of the kernel. */
#include "storage/kernel/durability.h"
#include "tests/support/cmocka.h"
#include "tests/support/root_folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t PATH_BYTES = 256;
#define DISK "/sys/devices/pci/block/"

static struct durability found;

/* Write a file of a device; `file` begins with a slash. */
static void file_put(const char *device, const char *file, const char *text)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof(path), DISK "%s%s", device, file);
    root_folder_put(path, text);
}

/* Create a device with the kernel's view of its cache, as number 8:`minor`. */
static void device_put(const char *name, uint32_t minor, const char *write_cache, const char *fua)
{
    char target[PATH_BYTES];
    char link[PATH_BYTES];
    file_put(name, "/queue/write_cache", write_cache);
    file_put(name, "/queue/fua", fua);
    (void)snprintf(target, sizeof(target), "../../devices/pci/block/%s", name);
    (void)snprintf(link, sizeof(link), "/sys/dev/block/8:%u", minor);
    root_folder_link(link, target);
}

/* Put device `upper` above `lower`. */
static void device_stack(const char *upper, const char *lower)
{
    char target[PATH_BYTES];
    char link[PATH_BYTES];
    (void)snprintf(target, sizeof(target), "../../%s", lower);
    (void)snprintf(link, sizeof(link), DISK "%s/slaves/%s", upper, lower);
    root_folder_link(link, target);
}

/* What makes a write durable on 8:`minor`. `mount_line`: its line in the mount table, or nullptr.
 */
static enum durability_means means(uint32_t minor, const char *mount_line)
{
    static struct filesystem_mount mount;
    if (mount_line != nullptr) {
        root_folder_put("/proc/self/mountinfo", mount_line);
        assert_true(filesystem_mount_find(root_folder, 28, &mount));
    }
    durability_find(&found, root_folder, 8, minor, mount_line == nullptr ? nullptr : &mount);
    return found.means;
}

static void the_kernels_view_counts_where_a_disk_reports_nothing(void **state)
{
    (void)state;
    assert_int_equal(means(0, nullptr), DURABILITY_UNKNOWN);
    device_put("xda", 0, "write through\n", "0\n");
    assert_int_equal(means(0, nullptr), DURABILITY_WRITE);
    file_put("xda", "/queue/write_cache", "write back\n");
    assert_int_equal(means(0, nullptr), DURABILITY_FLUSH);
    assert_string_equal(found.disk, "xda");
    file_put("xda", "/queue/fua", "1\n");
    assert_int_equal(means(0, nullptr), DURABILITY_FUA);
    file_put("xda", "/queue/write_cache", "");
    assert_int_equal(means(0, nullptr), DURABILITY_UNKNOWN);
}

static void write_through_set_by_hand_does_not_make_a_cache_durable(void **state)
{
    (void)state;
    static const struct {
        const char *disk;
        const char *report;
        const char *text;
        const char *fua;
        enum durability_means means;
    } disks[] = {
        {"sda", "/device/scsi_disk/0:0:0:0/cache_type", "write back\n", "0\n", DURABILITY_NOTHING},
        {"sdb", "/device/scsi_disk/0:0:0:0/cache_type", "write back, no read (daft)\n", "0\n",
         DURABILITY_NOTHING},
        {"sdc", "/device/scsi_disk/0:0:0:0/cache_type", "write through\n", "0\n", DURABILITY_WRITE},
        {"sdd", "/device/scsi_disk/0:0:0:0/cache_type", "none\n", "0\n", DURABILITY_WRITE},
        {"vda", "/cache_type", "write back\n", "0\n", DURABILITY_NOTHING},
        {"vdb", "/cache_type", "write through\n", "0\n", DURABILITY_WRITE},
        {"vdc", "/device/features", "000000000100000000000000\n", "0\n", DURABILITY_NOTHING},
        {"vdd", "/device/features", "000000000000000000000000\n", "0\n", DURABILITY_WRITE},
        {"vde", "/device/features", "000000000101000000000000\n", "0\n", DURABILITY_WRITE},
        {"nvme0n1", "/size", "8\n", "1\n", DURABILITY_NOTHING},
        {"nvme1n1", "/size", "8\n", "0\n", DURABILITY_WRITE},
    };
    for (uint32_t i = 0; i < sizeof(disks) / sizeof(disks[0]); i++) {
        device_put(disks[i].disk, i, "write through\n", disks[i].fua);
        file_put(disks[i].disk, disks[i].report, disks[i].text);
        assert_int_equal(means(i, nullptr), disks[i].means);
        bool lost = disks[i].means == DURABILITY_NOTHING;
        assert_string_equal(found.stopped_at, lost ? disks[i].disk : "");
        assert_int_equal(found.has_unflushed_virtio, strcmp(disks[i].disk, "vdd") == 0);
    }
    device_put("md0", 20, "write through\n", "0\n");
    device_stack("md0", "vdd");
    device_stack("md0", "vde");
    assert_int_equal(means(20, nullptr), DURABILITY_WRITE);
    assert_true(found.has_unflushed_virtio);
}

static void nvme_of_qemu_is_refused_unless_its_cache_is_known_to_be_off(void **state)
{
    (void)state;
    static const char model[] = "QEMU NVMe Ctrl                          \n";
    struct fault fault = {0};
    device_put("nvme0n1", 0, "write back\n", "1\n");
    file_put("nvme0n1", "/device/model", model);
    assert_int_equal(means(0, nullptr), DURABILITY_NOTHING);
    assert_int_equal(durability_check(&found, "/log", false, &fault), -EOPNOTSUPP);
    assert_non_null(strstr(fault.text, "write-cache=off"));
    assert_int_equal(durability_check(&found, "/log", true, &fault), 0);
    device_put("nvme2n1", 2, "write back\n", "1\n");
    file_put("nvme2n1", "/device/model", "Another NVMe Ctrl\n");
    assert_int_equal(means(2, nullptr), DURABILITY_FUA);
}

static void nobarrier_matters_only_with_a_volatile_cache(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        const char *option;
    } mounts[] = {
        {"28 1 8:0 / / rw,relatime - ext4 /dev/vda rw,discard\n", ""},
        {"28 1 8:0 / / rw,relatime - ext4 /dev/vda rw,nobarrier,discard\n", "nobarrier"},
        {"28 1 8:0 / / rw shared:1 - ext4 /dev/vda rw,nobarrier\n", "nobarrier"},
        {"1 0 8:9 / /x rw - ext4 /dev/x rw,nobarrier\n28 1 8:0 / / rw - ext4 /dev/vda rw\n", ""},
        {"28 1 8:0 / /nobarrier rw - ext4 /dev/nobarrier rw,nobarriers\n", ""},
        {"28 1 8:0 / / rw - ocfs2 /dev/vda rw,barrier=0\n", "barrier=0"},
        {"28 1 8:0 / / rw - ocfs2 /dev/vda rw,barrier=1\n", ""},
        {"28 1 8:0 / / rw - overlay overlay rw,lowerdir=/a,upperdir=/b,volatile\n", "volatile"},
    };
    device_put("vda", 0, "write back\n", "0\n");
    device_put("vdb", 1, "write through\n", "0\n");
    for (uint32_t i = 0; i < sizeof(mounts) / sizeof(mounts[0]); i++) {
        bool lost = mounts[i].option[0] != '\0';
        assert_int_equal(means(0, mounts[i].line), lost ? DURABILITY_NOTHING : DURABILITY_FLUSH);
        assert_string_equal(found.option, mounts[i].option);
        assert_int_equal(means(1, mounts[i].line), DURABILITY_WRITE);
    }
}

static void mount_table_shows_the_mount_point_and_lazytime(void **state)
{
    (void)state;
    static struct filesystem_mount mount;
    root_folder_put("/proc/self/mountinfo",
                    "28 1 8:0 / /lazytime rw - ext4 /dev/vda rw,nolazytime\n"
                    "29 1 8:1 /x /my\\0401 rw shared:1 - ext4 /dev/vdb rw,lazytime,discard\n");
    assert_true(filesystem_mount_find(root_folder, 28, &mount));
    assert_false(mount.has_lazytime);
    assert_true(filesystem_mount_find(root_folder, 29, &mount));
    assert_true(mount.has_lazytime);
    assert_string_equal(mount.point, "/my 1");
}

static void ext4_can_have_nobarrier_in_its_superblock(void **state)
{
    (void)state;
    static const char line[] = "28 1 8:1 / / rw - ext4 /dev/vda1 rw\n";
    device_put("vda", 0, "write back\n", "1\n");
    file_put("vda", "/vda1/partition", "1\n");
    root_folder_link("/sys/dev/block/8:1", "../../devices/pci/block/vda/vda1");
    root_folder_put("/proc/fs/ext4/vda1/options", "rw\nbarrier\ncommit=5\n");
    assert_int_equal(means(1, line), DURABILITY_FUA);
    root_folder_put("/proc/fs/ext4/vda1/options", "rw\nnobarrier\ncommit=5\n");
    assert_int_equal(means(1, line), DURABILITY_NOTHING);
    assert_string_equal(found.option, "nobarrier");
    assert_string_equal(found.disk, "vda");
}

static void a_flush_must_pass_every_device_of_a_stack(void **state)
{
    (void)state;
    device_put("dm-0", 0, "write back\n", "0\n");
    device_put("md0", 1, "write back\n", "1\n");
    device_put("sda", 2, "write through\n", "0\n");
    device_put("sdb", 3, "write back\n", "0\n");
    device_stack("dm-0", "md0");
    device_stack("md0", "sda");
    device_stack("md0", "sdb");
    assert_int_equal(means(0, nullptr), DURABILITY_FLUSH);
    assert_string_equal(found.disk, "sdb");
    file_put("md0", "/queue/write_cache", "write through\n");
    assert_int_equal(means(0, nullptr), DURABILITY_NOTHING);
    assert_string_equal(found.disk, "sdb");
    assert_string_equal(found.stopped_at, "md0");
    file_put("sdb", "/device/scsi_disk/0:0:0:0/cache_type", "write through\n");
    assert_int_equal(means(0, nullptr), DURABILITY_WRITE);
}

static void fua_counts_only_if_every_device_above_a_volatile_cache_has_it(void **state)
{
    (void)state;
    static const char *const names[] = {"dm-0", "md0", "sda", "sdb"};
    for (uint32_t i = 0; i < 4; i++) {
        device_put(names[i], i, "write back\n", "1\n");
    }
    device_stack("dm-0", "md0");
    device_stack("md0", "sda");
    device_stack("md0", "sdb");
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(means(0, nullptr), DURABILITY_FUA);
        file_put(names[i], "/queue/fua", "0\n");
        assert_int_equal(means(0, nullptr), DURABILITY_FLUSH);
        file_put(names[i], "/queue/fua", "1\n");
    }
    file_put("sdb", "/queue/fua", "0\n");
    file_put("sdb", "/queue/write_cache", "write through\n");
    assert_int_equal(means(0, nullptr), DURABILITY_FUA);
}

static void a_cache_that_is_not_flushed_is_refused_unless_it_is_protected(void **state)
{
    (void)state;
    struct fault fault = {0};
    device_put("vda", 0, "write back\n", "0\n");
    assert_int_equal(means(0, "28 1 8:0 / / rw - ext4 /dev/vda rw\n"), DURABILITY_FLUSH);
    assert_int_equal(durability_check(&found, "n1", false, &fault), 0);
    assert_int_equal(means(0, "28 1 8:0 / / rw - ext4 /dev/vda rw,nobarrier\n"),
                     DURABILITY_NOTHING);
    assert_int_equal(durability_check(&found, "n1", true, &fault), 0);
    assert_int_equal(fault.code, 0);
    assert_int_equal(durability_check(&found, "n1", false, &fault), -EOPNOTSUPP);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "`nobarrier`"));
    assert_non_null(strstr(fault.text, "`write_cache = protected`"));
    assert_string_not_equal(fault.remedy, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_kernels_view_counts_where_a_disk_reports_nothing,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(write_through_set_by_hand_does_not_make_a_cache_durable,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(nvme_of_qemu_is_refused_unless_its_cache_is_known_to_be_off,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(nobarrier_matters_only_with_a_volatile_cache,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(mount_table_shows_the_mount_point_and_lazytime,
                                        root_folder_make, root_folder_remove),
        cmocka_unit_test_setup_teardown(ext4_can_have_nobarrier_in_its_superblock, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(a_flush_must_pass_every_device_of_a_stack, root_folder_make,
                                        root_folder_remove),
        cmocka_unit_test_setup_teardown(
            a_cache_that_is_not_flushed_is_refused_unless_it_is_protected, root_folder_make,
            root_folder_remove),
        cmocka_unit_test_setup_teardown(
            fua_counts_only_if_every_device_above_a_volatile_cache_has_it, root_folder_make,
            root_folder_remove),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
