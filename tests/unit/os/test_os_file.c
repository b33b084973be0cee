/* test_os_file.c: small files, lines and folders, in a temporary folder. */
#include "engine/os/file.h"

#include "tests/support/cmocka.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder[] = "file-XXXXXX";
static char text[32];

static int enter_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) == NULL || chdir(folder) != 0;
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
        cmocka_unit_test(folders_are_created_listed_and_removed),
    };
    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
