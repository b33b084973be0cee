/* test_os_file.c: small files, lines, rights and folders, in a temporary folder. */
#include "engine/os/file.h"

#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static char folder[] = "file-XXXXXX";
static char text[32];

static int enter_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) == nullptr || chdir(folder) != 0;
}

static int remove_folder(void **state)
{
    (void)state;
    return chdir("..") != 0 || folder_remove_all(folder) != 0;
}

static void put(const char *path, const char *content)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(content, file);
    assert_int_equal(file_close_written(file), 0);
}

static void first_line_is_read_without_newline_or_reported_missing(void **state)
{
    (void)state;
    put("n7", "42 is it  \nsecond\n");
    assert_true(file_read_line(text, sizeof text, "n%u", 7u));
    assert_string_equal(text, "42 is it");
    assert_true(file_read_line(text, 5, "n7"));
    assert_string_equal(text, "42 i");
    assert_false(file_read_line(text, sizeof text, "none"));
    assert_string_equal(text, "");
    assert_int_equal(file_read_number(1, "n7"), 42);
    assert_int_equal(file_read_number(1, "none"), 1);
    assert_int_equal(file_read_number(1, "n7%*s", PATH_MAX, ""), 1);
}

static void value_is_that_of_the_first_line_with_the_name(void **state)
{
    (void)state;
    put("values", "cancelled_bytes: 1\nbytes\t:\t2 3\nbytes: 4\n");
    assert_true(file_read_value("bytes", text, sizeof text, "values"));
    assert_string_equal(text, "2 3");
    assert_false(file_read_value("flags", text, sizeof text, "values"));
    assert_string_equal(text, "");
}

static void end_of_a_file_begins_with_a_whole_line(void **state)
{
    (void)state;
    put("log", "first line\nsecond\nthird\n\n");
    assert_int_equal(file_read_end(text, 18, "log"), 12);
    assert_string_equal(text, "second\nthird");
    assert_int_equal(file_read_end(text, 6, "log"), 3);
    assert_int_equal(file_read_end(text, sizeof text, "log"), 23);
    assert_int_equal(file_read_end(text, sizeof text, "none"), 0);
}

static void failed_write_is_reported_at_the_close(void **state)
{
    (void)state;
    assert_int_equal(file_close_written(fopen("none/file", "w")), -ENOENT);
    FILE *full = fopen("/dev/full", "w");
    assert_non_null(full);
    fputs("text", full);
    assert_int_equal(file_close_written(full), -ENOSPC);
}

constexpr uid_t OTHER_USER = 4001;
constexpr gid_t OTHER_GROUP = 4002;
static const char access_list[] = "system.posix_acl_access";

static void put_old(mode_t mode)
{
    (void)unlink("old");
    put("old", "");
    assert_int_equal(chmod("old", mode), 0);
}

/* Create the file "new" as the successor of "old". */
static struct stat replace_old(mode_t mask, bool expects_loss)
{
    struct stat made;
    bool loses_readers = !expects_loss;
    mode_t before = umask(mask);
    (void)unlink("new");
    int fd = open("new", O_WRONLY | O_CREAT | O_EXCL, FILE_MODE_PRIVATE);
    assert_int_equal(file_inherit_rights(fd, "old", &loses_readers), 0);
    assert_int_equal(loses_readers, expects_loss);
    assert_int_equal(umask(before), mask);
    assert_int_equal(fstat(fd, &made) + close(fd), 0);
    made.st_mode &= 07777;
    return made;
}

static void replaced_file_gets_no_wider_rights_and_keeps_only_a_chosen_group(void **state)
{
    (void)state;
    static const struct {
        mode_t old, mask, made;
    } rows[] = {{0644, 022, 0600}, {0666, 0, 0600},   {0600, 0, 0600},   {0400, 022, 0400},
                {0444, 022, 0400}, {0640, 022, 0640}, {0440, 022, 0440}, {0770, 0, 0640},
                {0604, 022, 0600}, {0640, 077, 0600}, {0600, 0277, 0400}};
    assert_int_equal(replace_old(0, false).st_mode, 0600);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        put_old(rows[i].old);
        assert_int_equal(replace_old(rows[i].mask, false).st_mode, rows[i].made);
    }
}

static void replaced_file_keeps_owner_and_group_unless_any_user_could_create_it(void **state)
{
    (void)state;
    put_old(0640);
    if (geteuid() != 0 || chown("old", OTHER_USER, OTHER_GROUP) != 0) {
        print_message("only root can give a file away\n");
        skip();
    }
    struct stat made = replace_old(022, false);
    assert_true(made.st_mode == 0640 && made.st_uid == OTHER_USER && made.st_gid == OTHER_GROUP);

    assert_int_equal(chmod(".", 0777), 0);
    made = replace_old(022, false);
    assert_true(made.st_mode == 0600 && made.st_uid == 0 && made.st_gid != OTHER_GROUP);

    assert_int_equal(unlink("new") + seteuid(OTHER_USER), 0); /* It is not in the group. */
    made = replace_old(022, true);
    assert_int_equal(seteuid(0) + chmod(".", 0700), 0);
    assert_int_equal(made.st_mode, 0600);
}

static void replaced_file_has_the_access_list_of_the_old_one_and_not_of_its_folder(void **state)
{
    (void)state;
    const struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[5];
    } list = {{POSIX_ACL_XATTR_VERSION},
              {{ACL_USER_OBJ, ACL_READ | ACL_WRITE, UINT32_MAX},
               {ACL_USER, ACL_READ, OTHER_USER},
               {ACL_GROUP_OBJ, 0, UINT32_MAX},
               {ACL_MASK, ACL_READ, UINT32_MAX},
               {ACL_OTHER, 0, UINT32_MAX}}};
    char found[sizeof list];
    put_old(0600);
    if (setxattr("old", access_list, &list, sizeof list, 0) != 0) {
        print_message("the filesystem has no access control lists\n");
        skip();
    }
    assert_int_equal(replace_old(022, false).st_mode, 0640);
    assert_int_equal(getxattr("new", access_list, found, sizeof found), sizeof list);
    assert_memory_equal(found, &list, sizeof list);

    put_old(0640);
    assert_int_equal(setxattr(".", "system.posix_acl_default", &list, sizeof list, 0), 0);
    assert_int_equal(replace_old(022, false).st_mode, 0640);
    assert_int_equal(getxattr("new", access_list, found, sizeof found), -1);
    assert_int_equal(removexattr(".", "system.posix_acl_default"), 0);
}

static void existing_file_is_closed_to_others_and_keeps_only_a_chosen_group(void **state)
{
    (void)state;
    static const mode_t rows[][2] = {{0644, 0600}, {0666, 0600}, {0640, 0640}, {0404, 0400}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct stat after;
        put_old(rows[i][0]);
        int fd = open("old", O_RDONLY);
        assert_int_equal(file_make_private(fd), 0);
        assert_int_equal(fstat(fd, &after) + close(fd), 0);
        assert_int_equal(after.st_mode & 07777, rows[i][1]);
    }
}

static void folders_are_created_listed_and_removed(void **state)
{
    (void)state;
    char path[PATH_MAX] = "a/b//c/";
    assert_int_equal(folder_create_all(path), 0);
    assert_int_equal(folder_create_all(path), 0);
    put("a/b/file", "");
    assert_int_equal(file_sync_entry("a/b/file"), 0);
    assert_int_equal(folder_count("", "a/b"), 2);
    assert_int_equal(folder_count("fi", "a/b"), 1);
    assert_true(file_search("none::a/b", "file", F_OK, path));
    assert_string_equal(path, "a/b/file");
    assert_false(file_search("a/b", "file", X_OK, path));

    char blocked[] = "a/b/file/d/e";
    assert_int_equal(folder_create_all(blocked), -ENOTDIR);
    assert_string_equal(blocked, "a/b/file/d");

    put("kept", "1");
    assert_int_equal(symlink("..", "a/link"), 0);
    assert_int_equal(folder_remove_all("a"), 0);
    assert_int_equal(folder_count("", "a"), 0);
    assert_int_equal(file_read_number(0, "kept"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(first_line_is_read_without_newline_or_reported_missing),
        cmocka_unit_test(value_is_that_of_the_first_line_with_the_name),
        cmocka_unit_test(end_of_a_file_begins_with_a_whole_line),
        cmocka_unit_test(failed_write_is_reported_at_the_close),
        cmocka_unit_test(replaced_file_gets_no_wider_rights_and_keeps_only_a_chosen_group),
        cmocka_unit_test(replaced_file_keeps_owner_and_group_unless_any_user_could_create_it),
        cmocka_unit_test(replaced_file_has_the_access_list_of_the_old_one_and_not_of_its_folder),
        cmocka_unit_test(existing_file_is_closed_to_others_and_keeps_only_a_chosen_group),
        cmocka_unit_test(folders_are_created_listed_and_removed),
    };
    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
