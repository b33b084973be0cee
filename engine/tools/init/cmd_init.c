/* cmd_init.c: `thole init`: write the configuration and the keys of a new cluster. */
#include "engine/tools/common/command.h"

#include "engine/base/text/name.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/init/draft.h"
#include "engine/tools/init/files.h"
#include "engine/tools/init/next_steps.h"
#include "engine/tools/init/package.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <netdb.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct init {
    struct draft_request request;
    bool is_for_sample;
};

static const struct option_row init_options[] = {
    {"config", "FILE",
     "The configuration to write ($" CONFIG_VARIABLE ", else " CONFIG_FILE_DEFAULT ")",
     OPTION_NAME(struct init, request.path, CONFIG_PATH_BYTES - 1), .letter = 'c'},
    {nullptr, "ADDRESS", nullptr, OPTION_WORDS(struct init, request.addresses)},
    {"data", "DIR", "Keep the log of node N in DIR/nN (the folder of the configuration)",
     OPTION_NAME(struct init, request.data, CONFIG_PATH_BYTES - 1)},
    {"size", "BYTES", "Size of each log (256MiB)",
     OPTION_SIZE(struct init, request.size_bytes, 1, INT64_MAX)},
    {"retention", "BYTES", "Delete old records, and keep this much of the log (delete none)",
     OPTION_SIZE(struct init, request.retention_bytes, 0, INT64_MAX)},
    {"groups", "N", "Run this many Raft groups, each with a log of its own (1)",
     OPTION_NUMBER(struct init, request.group_count, 1, GROUPS_MAX)},
    {"sample", nullptr, "Only make the keys of the package's sample, as its installation does",
     OPTION_SWITCH(struct init, is_for_sample)},
    {0},
};

static int init_check(void *arguments, struct fault *fault)
{
    struct init *init = arguments;
    struct draft_request *request = &init->request;
    /* A refusal only says that the default file does not exist yet. */
    if (option_default_config(nullptr, nullptr, (void *)&request->path, &(struct fault){0}) != 0) {
        request->path = CONFIG_FILE_DEFAULT;
    }
    if (init->is_for_sample &&
        (request->addresses.count > 0 || request->data != nullptr || request->size_bytes != 0 ||
         request->retention_bytes != 0 || request->group_count != 0)) {
        return option_refuse(fault, "--sample takes no address, and no flag other than -c");
    }
    return 0;
}

/* ---- What is in the way. ---- */

static int refuse_existing(const struct files_list *existing, const char *why, struct fault *fault)
{
    char names[FAULT_TEXT_BYTES / 2];
    bool is_one = existing->count == 1;
    return fault_set(fault, FAULT_USAGE,
                     "%s exist%s%s%s. init overwrites nothing: move %s away if no cluster needs "
                     "%s, or name a file in another folder with -c",
                     files_list_text(existing, names, sizeof names), is_one ? "s" : "",
                     why[0] != '\0' ? ", and " : "", why, is_one ? "it" : "them",
                     is_one ? "it" : "them");
}

/* Refuse all files that exist, except those of an unused sample. These are `replaced`. */
static int check_existing(const struct files *files,
                          bool has_services,
                          struct files_list *replaced,
                          struct fault *fault)
{
    struct files_list existing = files_existing(files);
    struct fault why = {0};
    if (existing.count > 0 && has_services && package_check_unused(&why) == 0) {
        struct files sample = package_files(true);
        sample.config_path = PACKAGE_CONFIG;
        *replaced = files_existing(&sample);
        existing = files_list_without(&existing, replaced);
    }
    return existing.count == 0 ? 0 : refuse_existing(&existing, why.text, fault);
}

static int check_folder(const char *path, struct fault *fault)
{
    struct stat status;
    if (path[strlen(path) - 1] == '/' || (stat(path, &status) == 0 && S_ISDIR(status.st_mode))) {
        return option_refuse(
            fault, "%.200s is a folder: name a file in it, such as " CONFIG_FILE_DEFAULT, path);
    }
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    const char *folder = dirname(copy);
    if (access(folder, F_OK) != 0 && errno == ENOENT) {
        fault_set(fault, FAULT_ENVIRONMENT, "there is no folder %.200s. Create it with", folder);
        fault_remedy(fault, "mkdir -p %s", name_path(folder).text);
    }
    return fault_errno(fault);
}

/* The nodes would refuse such a log, which has the id of another cluster. */
static int check_no_logs(const struct config *config, struct fault *fault)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (group_logs_has_any(config->nodes[i].data)) {
            return fault_set(fault, FAULT_USAGE,
                             "%.200s holds a log of another cluster: move it away, or choose "
                             "another folder with --data",
                             config->nodes[i].data);
        }
    }
    return 0;
}

/* ---- The two jobs. ---- */

static int
write_and_say(const struct files *files, const struct files_list *replaced, struct fault *fault)
{
    int result = files_write(files, replaced, fault);
    if (result == 0) {
        char names[NAME_TEXT_BYTES];
        const struct files_list all = files_all(files);
        fprintf(stderr, "wrote %s%s\n", files_list_text(&all, names, sizeof names),
                replaced->count > 0 ? " in place of the unused sample" : "");
    }
    return result;
}

static int make_sample_keys(bool has_services, struct fault *fault)
{
    if (!has_services) {
        return option_refuse(fault, "--sample needs the installed package, the user root, and "
                                    "`-c " PACKAGE_CONFIG "`");
    }
    if (package_check_without_keys(fault) != 0 || package_check_unused(fault) != 0) {
        return option_refuse(fault, "the sample gets no keys: %s", fault->text);
    }
    const struct files files = package_files(true);
    return write_and_say(&files, &(struct files_list){0}, fault);
}

static void warn(const struct next_steps *steps)
{
    const struct config *config = steps->config;
    for (const struct config_node *node = config->nodes; node < config->nodes + config->node_count;
         node++) {
        if (node->address.port == 0) {
            option_warn("the host %s of node %u is not found now: %s", node->host, node->id,
                        gai_strerror(node->host_error));
        }
    }
    if (key_file_path(config) != config->keys) {
        option_warn(KEYS_VARIABLE " is set, so commands ignore %s until you unset it",
                    config->keys);
    }
    if (steps->has_services) {
        package_warn_about_data(config->nodes[0].data);
    }
}

static int make_cluster(struct draft_request request, bool has_services, struct fault *fault)
{
    static struct draft draft; /* Large. */
    const struct next_steps steps = {
        .config = &draft.config,
        .path = has_services ? PACKAGE_CONFIG : request.path,
        .has_data_flag = request.data != nullptr,
        .has_services = has_services,
    };
    request.path = steps.path;
    if (has_services && request.data == nullptr) {
        request.data = PACKAGE_DATA;
    }
    if (check_folder(request.path, fault) != 0 || draft_write(&draft, &request, fault) != 0) {
        return fault_errno(fault);
    }
    struct files files = {.key_count = 1,
                          .keys = {{draft.config.keys, KEY_NAME_NODES, NIC_ROLE_NODE}}};
    if (has_services) {
        files = package_files(false);
    }
    files.config_path = request.path;
    files.config_text = draft.text;
    files.config_bytes = draft.bytes;
    struct files_list replaced = {0};
    if (check_existing(&files, has_services, &replaced, fault) != 0 ||
        check_no_logs(&draft.config, fault) != 0 || write_and_say(&files, &replaced, fault) != 0) {
        return fault_errno(fault);
    }
    warn(&steps);
    next_steps_print(&steps);
    return 0;
}

static int init_run(void *arguments)
{
    const struct init *init = arguments;
    struct fault fault = {0};
    bool has_place = package_has_place(init->request.path);
    bool has_services = has_place && geteuid() == 0; /* The user of a container is not root. */
    int result = 0;
    if (has_services) {
        result = package_lock(&fault);
    } else if (has_place && access(PACKAGE_FOLDER, W_OK) != 0 && errno == EACCES) {
        result = fault_set(&fault, FAULT_ENVIRONMENT,
                           "only root can write " PACKAGE_CONFIG
                           ": run this as root, or name another file with -c");
    }
    if (result == 0) {
        result = init->is_for_sample ? make_sample_keys(has_services, &fault)
                                     : make_cluster(init->request, has_services, &fault);
    }
    return result != 0 ? command_fail(&fault) : 0;
}

const struct command command_init = {
    .name = "init",
    .summary = "Write the configuration and the keys of a new cluster",
    .usage = "[ADDRESS...]",
    .help = "Write a configuration with a random cluster id, and " CONFIG_KEYS_DEFAULT
            " beside it with a key for the nodes. Then print the commands that start the cluster. "
            "Each ADDRESS is a node: an IP address or a host name, with or without :PORT. The "
            "nodes of a host get the ports from 7001 on. Without an ADDRESS there is one node, on "
            "127.0.0.1. For several machines run it once, and copy both files.\n\n"
            "It overwrites nothing but the unused sample of the Debian package, " PACKAGE_CONFIG
            ". For that file the logs are in " PACKAGE_DATA
            ", and the services for metrics and archive get keys too."
            "\vExamples:\n  thole init\n"
            "  thole init --size 4GiB --retention 2GiB 10.0.0.1 10.0.0.2 10.0.0.3",
    .options = init_options,
    .arguments = &(struct init){},
    .check = init_check,
    .run = init_run,
};
