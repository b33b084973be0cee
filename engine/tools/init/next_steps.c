/* next_steps.c: see next_steps.h. */
#define _GNU_SOURCE /* program_invocation_name */
#include "engine/tools/init/next_steps.h"

#include "engine/base/text/name.h"
#include "engine/os/file.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/option.h"
#include "engine/tools/init/package.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* How a shell on this machine names this program: as it was typed, unless PATH has it. */
static struct name_text own_program(void)
{
    const char *typed = program_invocation_name;
    char path[PATH_MAX];
    struct stat found;
    struct stat own;
    bool is_in_path =
        strchr(typed, '/') == nullptr ||
        (file_search(getenv("PATH"), "thole", X_OK, path) && stat(path, &found) == 0 &&
         stat(typed, &own) == 0 && found.st_dev == own.st_dev && found.st_ino == own.st_ino);
    return name_path(is_in_path ? "thole" : typed);
}

/* Begin an indented command. It names the configuration unless a command would find that. */
static void begin_command(const struct next_steps *steps, const char *program, const char *name)
{
    printf("    %s %s", program, name);
    if (strcmp(steps->path, CONFIG_FILE_DEFAULT) != 0 || getenv(CONFIG_VARIABLE) != nullptr) {
        printf(" -c %s", name_quoted(steps->path).text);
    }
}

/* `thole format` creates a node's folder, but not the one above it. */
static void print_data_folder(const struct next_steps *steps)
{
    char folder[CONFIG_PATH_BYTES];
    const char *data = steps->config->nodes[0].data;
    const char *slash = strrchr(data, '/');
    if (!steps->has_data_flag || slash == nullptr || slash == data) {
        return;
    }
    (void)snprintf(folder, sizeof folder, "%.*s", (int)(slash - data), data);
    if (steps->has_services) {
        package_print_data_folder(folder);
    } else {
        printf("    mkdir -p %s\n", name_path(folder).text);
    }
}

/* The commands for the nodes on the machine of `first`. */
static void
print_machine(const struct next_steps *steps, const struct config_node *first, bool is_local)
{
    const struct config *config = steps->config;
    const struct name_text program = is_local ? own_program() : name_path("thole");
    if (steps->has_services && !is_local) {
        package_print_receiving();
    }
    print_data_folder(steps);
    for (const struct config_node *node = first; node < config->nodes + config->node_count;
         node++) {
        if (!is_local && !config_same_host(node, first)) {
            continue;
        }
        if (steps->has_services) {
            package_print_start(node);
            continue;
        }
        begin_command(steps, program.text, "format");
        printf(" --node %u\n", node->id);
        begin_command(steps, program.text, "start");
        printf(" --node %u &\n", node->id);
    }
}

static void print_machines(const struct next_steps *steps)
{
    const struct config *config = steps->config;
    printf("Copy %s and %s to the same place on the machine of each node, and keep the keys "
           "private.\n",
           name_shown(steps->path).text, name_shown(config->keys).text);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        uint32_t first = 0;
        while (!config_same_host(&config->nodes[first], node)) {
            first++;
        }
        if (first == i) {
            char text[IP_TEXT_BYTES];
            printf("On %s:\n",
                   node->host[0] != '\0' ? node->host : ip_text(node->address.ip, text));
            print_machine(steps, node, false);
        }
    }
    printf("Then on this machine:\n");
}

void next_steps_print(const struct next_steps *steps)
{
    if (first_keys_is_on_loopback(steps->config)) {
        printf("Start the cluster:\n");
        print_machine(steps, steps->config->nodes, true);
    } else {
        print_machines(steps);
    }
    begin_command(steps, own_program().text, "check");
    printf(" --wait 60s\n`thole key add NAME ROLE` gives an application a key of its own.\n");
}
