/* cmd_key.c: `thole key new`: make a key, and print it or add it to a key file. */
#define _DEFAULT_SOURCE /* getrandom() */
#include "engine/tools/common/command.h"

#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/keys/key_file.h"
#include "engine/keys/key_text.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

struct key_new {
    const char *name;
    uint32_t role; /* 0 is NIC_ROLE_READER. */
    const char *output;
};

/* In memory that no core dump contains. */
struct new_key {
    struct seal_key key;
    char text[1 + KEY_LINE_BYTES]; /* A newline, and then the line. */
};

static const struct option_row key_new_options[] = {
    {NULL, "NAME", "the name of the key, such as that of its application",
     OPTION_TEXT(struct key_new, name), .required = true},
    {NULL, "ROLE", "what the key allows: " KEY_ROLE_FORM,
     OPTION_CHOICE(struct key_new, role, key_role_names + NIC_ROLE_READER), .required = true},
    {"output", "FILE", "Append the line to this key file; a new one gets the mode 0600 (stdout)",
     OPTION_TEXT(struct key_new, output), .letter = 'o'},
    {0},
};

static int key_new_check(void *arguments, struct fault *fault)
{
    const struct key_new *command = arguments;
    return key_text_is_name(command->name) ? 0
                                           : option_refuse(fault, "NAME must be " KEY_NAME_FORM);
}

/* Returns 0 or -errno. */
static int write_all(int fd, const char *text, uint32_t bytes)
{
    while (bytes > 0) {
        ssize_t written = write(fd, text, bytes);
        if (written < 0 && errno != EINTR) {
            return -errno;
        }
        text += max_i64(written, 0);
        bytes -= written > 0 ? (uint32_t)written : 0;
    }
    return 0;
}

/* Append the line to the open file, if that is a valid key file with room for it. A failure leaves
 * the file as it was. Returns 0 or -errno. */
static int
append_line(int fd, const char *path, struct new_key *new, uint32_t bytes, struct fault *fault)
{
    struct key_file file;
    if (key_file_open(&file, path, KEY_HOLDER_NONE, fault) != 0) {
        return fault_errno(fault);
    }
    uint32_t old_bytes = file.text_bytes;
    uint32_t gap_bytes = old_bytes > 0 && file.text[old_bytes - 1] != '\n';
    bool is_full =
        file.keys->count == KEYS_MAX || old_bytes + gap_bytes + bytes > KEY_FILE_BYTES_MAX;
    key_file_close(&file);
    if (is_full) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s has no room for a further key: the limits are %u keys and %u KiB. "
                         "Remove unused lines",
                         path, KEYS_MAX, KEY_FILE_BYTES_MAX >> 10);
    }
    new->text[0] = '\n';
    int result = write_all(fd, new->text + 1 - gap_bytes, gap_bytes + bytes);
    if (result == 0) {
        result = fsync(fd) != 0 ? -errno : file_sync_entry(path);
    }
    if (result != 0) {
        (void)!ftruncate(fd, old_bytes);
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot write the key file %.200s: %s", path,
                         strerror(-result));
    }
    return 0;
}

static int add_to_file(const char *path, struct new_key *new, uint32_t bytes, struct fault *fault)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY,
                  S_IRUSR | S_IWUSR);
    if (fd < 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT, "cannot write the key file %.200s: %s%s", path,
            strerror(errno),
            errno == EROFS
                ? ". Leave out --output, and add the printed line to the original of this mount"
                : "");
    }
    if (append_line(fd, path, new, bytes, fault) == 0) {
        fprintf(stderr, "added the key %s with the role %s to %s\n", new->key.name,
                key_role_names[new->key.role], name_shown(path).text);
    }
    (void)close(fd);
    return fault_errno(fault);
}

/* It avoids stdio, whose buffer would keep the secret. */
static int print_line(const struct new_key *new, uint32_t bytes, struct fault *fault)
{
    int result = write_all(STDOUT_FILENO, new->text + 1, bytes);
    return result == 0 ? 0
                       : fault_set(fault, FAULT_ENVIRONMENT, "cannot write to stdout: %s",
                                   strerror(-result));
}

static int make_key(const struct key_new *command, struct new_key *new, struct fault *fault)
{
    (void)snprintf(new->key.name, sizeof new->key.name, "%s", command->name);
    new->key.role = NIC_ROLE_READER + command->role;
    if (getrandom(new->key.secret, KEY_SECRET_BYTES, 0) != KEY_SECRET_BYTES) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the kernel gives no random bytes: %s",
                         strerror(errno));
    }
    uint32_t bytes = key_text_write(&new->key, new->text + 1);
    bool prints = command->output == NULL || strcmp(command->output, "-") == 0;
    return prints ? print_line(new, bytes, fault) : add_to_file(command->output, new, bytes, fault);
}

static int key_new_run(void *arguments)
{
    struct fault fault = {0};
    struct mem mem;
    if (mem_open_secret(&mem, sizeof(struct new_key)) != 0) {
        fault_set(&fault, FAULT_ENVIRONMENT, "no memory for a key");
        return command_fail(&fault);
    }
    int code = make_key(arguments, mem_alloc(&mem, "key", 1, sizeof(struct new_key), 64), &fault);
    mem_close(&mem);
    return code != 0 ? command_fail(&fault) : 0;
}

const struct command command_key_new = {
    .name = "key new",
    .summary = "Make a key for nodes or clients",
    .usage = "NAME ROLE",
    .help = "Make a random key, and print it as a line of a key file: NAME ROLE SECRET. `keys` in "
            "[cluster] or $" KEYS_VARIABLE " names that file. The nodes' file has all keys, and "
            "they read it again when it changes. A client uses the first key of its file.\n\n"
            "A reader reads records and status. A writer also appends and locks. An admin also "
            "trims, and changes members and leader. Only the role node takes part in the cluster."
            "\vExamples:\n  thole key new nodes node --output cluster.keys\n"
            "  thole key new billing writer --output billing.keys",
    .options = key_new_options,
    .arguments = &(struct key_new){0},
    .check = key_new_check,
    .run = key_new_run,
};
