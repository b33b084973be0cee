/* cmd_key.c: `thole key new`: make a key, and print it or add it to a key file. */
#include "engine/tools/common/command.h"

#include "engine/base/text/name.h"
#include "engine/keys/key_text.h"
#include "engine/tools/common/key_store.h"
#include "engine/tools/common/new_file.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

struct key_new {
    const char *name;
    uint32_t role; /* 0 is NIC_ROLE_READER. */
    const char *output;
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

static int
add_to_file(const struct key_new *command, const struct key_lines *lines, struct fault *fault)
{
    struct key_store store;
    int result = key_store_open(&store, command->output, KEY_HOLDER_NONE, fault);
    if (result == -EROFS) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot write the key file %.200s: %s. Leave out --output, and add the printed "
                  "line to the original of this mount",
                  command->output, strerror(EROFS));
    }
    if (result != 0) {
        return result;
    }
    result = key_store_append(&store, lines, fault);
    key_store_close(&store);
    if (result == 0) {
        fprintf(stderr, "added the key %s with the role %s to %s\n", command->name,
                key_role_names[NIC_ROLE_READER + command->role], name_shown(command->output).text);
    }
    return result;
}

static int print_line(const struct key_lines *lines, struct fault *fault)
{
    int result = new_file_write_all(STDOUT_FILENO, lines->text, lines->bytes);
    return result == 0 ? 0
                       : fault_set(fault, FAULT_ENVIRONMENT, "cannot write to stdout: %s",
                                   strerror(-result));
}

static int key_new_run(void *arguments)
{
    const struct key_new *command = arguments;
    struct fault fault = {0};
    struct key_lines lines = {0};
    int result = key_lines_draw(&lines, command->name, NIC_ROLE_READER + command->role, &fault);
    if (result == 0) {
        bool prints = command->output == nullptr || strcmp(command->output, "-") == 0;
        result = prints ? print_line(&lines, &fault) : add_to_file(command, &lines, &fault);
    }
    key_lines_close(&lines);
    return result != 0 ? command_fail(&fault) : 0;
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
