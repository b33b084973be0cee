/* cmd_key.c: `thole key new` and `thole key add`: make a key, and put it into key files. */
#define _DEFAULT_SOURCE /* realpath() */
#include "engine/tools/common/command.h"

#include "engine/base/text/name.h"
#include "engine/keys/key_text.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/key_store.h"
#include "engine/tools/common/new_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ROLES_HELP                                                                                 \
    "A reader reads records and status. A writer also appends and locks. An admin also trims, "    \
    "and changes members and leader. Only the role node takes part in the cluster."

struct key_command {
    const char *name;
    uint32_t role; /* 0 is NIC_ROLE_READER. */
    const char *output;
    const char *config_path; /* Only of `key add`. */
};

static enum nic_role role_of(const struct key_command *command)
{
    return (enum nic_role)(NIC_ROLE_READER + command->role);
}

static const struct option_row key_arguments[] = {
    {nullptr, "NAME", "the name of the key, such as that of its application",
     OPTION_TEXT(struct key_command, name), .required = true},
    {nullptr, "ROLE", "what the key allows: " KEY_ROLE_FORM,
     OPTION_CHOICE(struct key_command, role, key_role_names + NIC_ROLE_READER), .required = true},
    {0},
};

static int key_check(void *arguments, struct fault *fault)
{
    const struct key_command *command = arguments;
    return key_text_is_name(command->name) ? 0
                                           : option_refuse(fault, "NAME must be " KEY_NAME_FORM);
}

static void say_added(const struct key_command *command, const char *path)
{
    fprintf(stderr, "added the key %s with the role %s to %s\n", command->name,
            key_role_names[role_of(command)], name_shown(path).text);
}

static int print_line(const struct key_lines *lines, struct fault *fault)
{
    int result = new_file_write_all(STDOUT_FILENO, lines->text, lines->bytes);
    return result == 0 ? 0
                       : fault_set(fault, FAULT_ENVIRONMENT, "cannot write to stdout: %s",
                                   strerror(-result));
}

/* ---- `thole key new`. ---- */

static const struct option_row key_new_options[] = {
    OPTION_TABLE(key_arguments),
    {"output", "FILE", "Append the line to this key file; a new one gets the mode 0600 (stdout)",
     OPTION_TEXT(struct key_command, output), .letter = 'o'},
    {0},
};

static int
add_to_file(const struct key_command *command, const struct key_lines *lines, struct fault *fault)
{
    struct key_store store;
    int result = key_store_open(&store, command->output, true, fault);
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
        say_added(command, command->output);
    }
    return result;
}

static int key_new_run(void *arguments)
{
    const struct key_command *command = arguments;
    struct fault fault = {0};
    struct key_lines lines = {0};
    int result = key_lines_draw(&lines, command->name, role_of(command), &fault);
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
    .help = "Make a random key, and print it as a line of a key file: NAME ROLE SECRET. The nodes' "
            "file has all keys, and they read it again when it changes. A client uses the first "
            "key of its file. `thole key add` writes both files at once.\n\n" ROLES_HELP
            "\vExamples:\n  thole key new nodes node --output cluster.keys\n"
            "  thole key new billing writer --output billing.keys",
    .options = key_new_options,
    .arguments = &(struct key_command){0},
    .check = key_check,
    .run = key_new_run,
};

/* ---- `thole key add`. ---- */

static const struct option_row key_add_options[] = {
    OPTION_TABLE(key_arguments),
    OPTION_CONFIG(struct key_command, config_path),
    {"output", "FILE", "Create this key file for the application; -: stdout (NAME.keys)",
     OPTION_NAME(struct key_command, output, PATH_MAX), .letter = 'o'},
    {0},
};

static int
open_nodes_file(struct key_store *store, const struct config *config, struct fault *fault)
{
    const char *path = key_file_path(config);
    if (path == nullptr) {
        (void)option_refuse(fault,
                            "the nodes have no key file: name one with `keys` in [cluster] "
                            "or with " KEYS_VARIABLE ", in place of any `" CONFIG_KEYS_OFF "`");
        return -EINVAL;
    }
    if (config_text_has_secret(path) && access(path, F_OK) != 0) {
        (void)option_refuse(fault,
                            KEYS_VARIABLE " looks like a key instead of a file's name: unset it");
        return -EINVAL;
    }
    int result = key_store_open(store, path, false, fault);
    if (result == -ENOENT) {
        fault_set(fault, FAULT_USAGE,
                  "the nodes' key file %.150s does not exist. Run this command on a machine that "
                  "has it. If the cluster has no keys yet, create it with",
                  path);
        fault_remedy(fault, "thole key new " KEY_NAME_NODES " node --output %s",
                     name_path(path).text);
    }
    return result;
}

/* A node key shows that the file is that of the nodes, and not that of an application. */
static int check_nodes_file(const struct key_store *store,
                            const struct config *config,
                            const char *name,
                            struct fault *fault)
{
    const struct seal_keys *keys = store->file.keys;
    bool has_node_key = false;
    bool has_name = false;
    for (uint32_t i = 0; i < keys->count; i++) {
        has_node_key |= keys->keys[i].role == NIC_ROLE_NODE;
        has_name |= strcmp(keys->keys[i].name, name) == 0;
    }
    if (!has_node_key) {
        return option_refuse(
            fault, "%.200s has no key with the role node, so it is not the nodes' file%s",
            store->path, store->path != config->keys ? ": unset " KEYS_VARIABLE : "");
    }
    if (has_name) {
        return option_refuse(fault,
                             "%.200s has a key %s already: choose another name, or remove its line",
                             store->path, name);
    }
    return 0;
}

/* A printed line cannot be taken back, but a key that the nodes lack opens nothing. */
static int write_both(struct key_store *store,
                      const char *output,
                      const struct key_lines *lines,
                      struct fault *fault)
{
    if (strcmp(output, "-") == 0) {
        int result = print_line(lines, fault);
        return result != 0 ? result : key_store_append(store, lines, fault);
    }
    new_file_hold_signals();
    int result = key_store_create((struct key_target){.path = output}, lines, fault);
    if (result == -EEXIST) {
        (void)option_refuse(
            fault, "%.200s exists: move it away, or name another file with --output", output);
    } else if (result == 0) {
        result = key_store_append(store, lines, fault);
        if (result != 0) {
            (void)unlink(output);
        }
    }
    new_file_release_signals();
    return result;
}

static int
add_to_cluster(const struct key_command *command, const struct config *config, struct fault *fault)
{
    struct key_store store;
    int result = open_nodes_file(&store, config, fault);
    if (result != 0) {
        return result;
    }
    struct key_lines lines = {0};
    result = check_nodes_file(&store, config, command->name, fault);
    if (result == 0) {
        result = key_lines_draw(&lines, command->name, role_of(command), fault);
    }
    if (result == 0) {
        result = write_both(&store, command->output, &lines, fault);
    }
    key_lines_close(&lines);
    key_store_close(&store);
    return result;
}

static void say_next_steps(const struct key_command *command, const struct config *config)
{
    const char *path = key_file_path(config);
    say_added(command, path);
    if (!first_keys_is_on_loopback(config)) {
        fprintf(stderr, "Copy %s to the machine of each node. No node needs a restart.\n",
                name_shown(path).text);
    }
    if (strcmp(command->output, "-") != 0) {
        char absolute[PATH_MAX];
        bool is_absolute = realpath(command->output, absolute) != nullptr;
        fprintf(stderr, "Give %s to the application, and run that with " KEYS_VARIABLE "=%s\n",
                name_shown(command->output).text,
                name_quoted(is_absolute ? absolute : command->output).text);
    }
}

static int key_add_run(void *arguments)
{
    struct key_command command = *(const struct key_command *)arguments;
    struct fault fault = {0};
    char own_path[KEY_NAME_MAX + sizeof ".keys"];
    if (command.output == nullptr) {
        (void)snprintf(own_path, sizeof own_path, "%s.keys", command.name);
        command.output = own_path;
    }
    if (groups_load_for_node(command.config_path, &fault) != 0 ||
        add_to_cluster(&command, groups_file(), &fault) != 0) {
        return command_fail(&fault);
    }
    say_next_steps(&command, groups_file());
    return 0;
}

const struct command command_key_add = {
    .name = "key add",
    .summary = "Give an application a key, and add it to the nodes' file",
    .usage = "NAME ROLE",
    .help = "Make a random key, write it into the new file NAME.keys, and add it to the nodes' key "
            "file. That is the file of $" KEYS_VARIABLE ", else that of the configuration. Running "
            "nodes accept the key as soon as their machine has that file. The application names "
            "its own file with $" KEYS_VARIABLE ".\n\n" ROLES_HELP
            "\vExamples:\n  thole key add billing writer\n"
            "  thole key add dashboard reader -c cluster.ini --output reader.keys",
    .options = key_add_options,
    .arguments = &(struct key_command){0},
    .check = key_check,
    .run = key_add_run,
};
