/* cmd_member.c: `thole member ...`: the arguments and the output of the commands that list and
 * change the members. member_steps.h has their steps. */
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "engine/config/host_names.h"
#include "engine/tools/admin/member_steps.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REPLACE_WAIT_NS 10000000000ull

enum member_argument { MEMBER_END, MEMBER_ID, MEMBER_OLD, MEMBER_ID_ADDRESS };

struct member_command {
    enum member_argument expected[3];
    const char *path;
    bool json;
    uint8_t old;
    struct member_steps steps;
};

/* ---- Arguments. ---- */

enum { KEY_JSON = 256, KEY_WAIT, KEY_ACCEPT_TRIM };

#define MEMBER_JSON                                                                                \
    {                                                                                              \
        "json", KEY_JSON, NULL, 0, "Print the members as one JSON object", 0                       \
    }

static const struct argp_option member_options[] = {COMMAND_OPTION_CONFIG, MEMBER_JSON, {0}};

#define OPTION_ACCEPT_TRIM                                                                         \
    {                                                                                              \
        "accept-trim", KEY_ACCEPT_TRIM, NULL, 0,                                                   \
            "Also if the change makes all nodes delete old records", 0                             \
    }

static const struct argp_option remove_options[] = {
    COMMAND_OPTION_CONFIG, OPTION_ACCEPT_TRIM, MEMBER_JSON, {0}};

static const struct argp_option waiting_options[] = {
    COMMAND_OPTION_CONFIG,
    {"wait", KEY_WAIT, "DURATION", 0,
     "Wait for the node to catch up; give up after DURATION without progress", 0},
    OPTION_ACCEPT_TRIM,
    MEMBER_JSON,
    {0},
};

static uint8_t parse_id(struct argp_state *state, const char *value)
{
    uint64_t id = 0;
    if (!units_parse_number(value, 1, NODE_ID_MAX, &id)) {
        argp_error(state, "`%s` is not a node's number, 1 to %u", value, NODE_ID_MAX);
    }
    return (uint8_t)id;
}

static void parse_id_address(struct argp_state *state, char *value, struct member_steps *steps)
{
    char host[CONFIG_HOST_BYTES];
    uint16_t port = 0;
    char *equals = strchr(value, '=');
    if (equals == NULL) {
        argp_error(state, "`%s` is not ID=ADDRESS, e.g. 4=10.0.0.4:7001", value);
        return;
    }
    *equals = '\0';
    steps->node = parse_id(state, value);
    bool is_plain = ascii_text(equals + 1, steps->text, sizeof steps->text);
    if (is_plain && config_parse_address(steps->text, &steps->address)) {
        (void)nic_address_text(steps->address, steps->text);
    } else if (!is_plain || !config_host_parse(steps->text, host, &port)) {
        argp_error(state, "`%s` is not IPV4:PORT or HOST:PORT, e.g. 10.0.0.4:7001", equals + 1);
    } else if (!config_resolve_address(steps->text, &steps->address)) {
        argp_error(state, "the host %s is not found: check it with `getent ahostsv4 %s`", host,
                   host);
    }
}

static error_t member_parse(int key, char *value, struct argp_state *state)
{
    static const char *const names[] = {
        [MEMBER_ID] = "ID", [MEMBER_OLD] = "OLD", [MEMBER_ID_ADDRESS] = "ID=ADDRESS"};
    struct member_command *command = state->input;
    bool takes_next = key == ARGP_KEY_ARG || key == ARGP_KEY_END;
    enum member_argument next = takes_next ? command->expected[state->arg_num] : MEMBER_END;
    if (key == KEY_JSON) {
        command->json = true;
    } else if (key == KEY_ACCEPT_TRIM) {
        command->steps.accepts_trim = true;
    } else if (key == KEY_WAIT) {
        if (!units_parse_duration(value, &command->steps.wait_ns)) {
            argp_error(state, "--wait: `%s` is not " UNITS_DURATION_FORM, value);
        }
    } else if (next == MEMBER_END) {
        return command_parse_config(key, value, state, &command->path);
    } else if (key == ARGP_KEY_END) {
        argp_error(state, "%s is missing", names[next]);
    } else if (next == MEMBER_ID_ADDRESS) {
        parse_id_address(state, value, &command->steps);
    } else {
        *(next == MEMBER_OLD ? &command->old : &command->steps.node) = parse_id(state, value);
    }
    return 0;
}

/* ---- The list of members. ---- */

static const char *role_of(const struct wire_members_reply *members, uint8_t id)
{
    if ((members->learners >> id & 1) != 0) {
        return "learner";
    }
    return (members->voters >> id & 1) != 0 ? "voter" : "leaving";
}

/* As typed; else as the node that reported the members knows it. */
static void find_address(struct cluster_query *cluster,
                         const struct wire_member *member,
                         char text[MEMBER_ADDRESS_BYTES])
{
    struct query_members one;
    if (query_members(&cluster->query, cluster->members.from, member->id, QUERY_TIMEOUT_NS, &one) &&
        one.address[0] != '\0') {
        memcpy(text, one.address, MEMBER_ADDRESS_BYTES);
    } else {
        (void)nic_address_text(wire_member_address(member), text);
    }
}

static json_t *members_json(struct cluster_query *cluster)
{
    const struct query_members *view = &cluster->members;
    bool leads = view->reply.leader == view->from;
    json_t *list = json_array();
    for (uint32_t i = 0; i < view->reply.count; i++) {
        const struct wire_member *member = &view->list[i];
        char address[MEMBER_ADDRESS_BYTES];
        find_address(cluster, member, address);
        json_array_append_new(
            list,
            json_pack("{s:i, s:s, s:s, s:o, s:o, s:o, s:o}", "id", (int)member->id, "role",
                      role_of(&view->reply, member->id), "address", address, "store",
                      member->store != 0 ? payload_id(member->store) : json_null(), "working",
                      leads ? json_boolean(member->is_working) : json_null(), "missing_entries",
                      leads ? json_integer((json_int_t)member->missing_entries) : json_null(),
                      "missing_bytes",
                      leads ? json_integer((json_int_t)member->missing_bytes) : json_null()));
    }
    return json_pack("{s:o, s:I, s:b, s:o}", "leader",
                     leads ? json_integer(view->from) : json_null(), "index",
                     (json_int_t)view->reply.index, "changing",
                     !view->reply.committed || view->reply.outgoing != 0, "members", list);
}

/* The leader notices only after an election timeout that a member has stopped. */
static bool answers_here(const struct cluster_query *cluster, const struct wire_member *member)
{
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        if (cluster->config.nodes[i].id == member->id) {
            return cluster->answers[i].reachable && cluster->answers[i].store == member->store;
        }
    }
    return false;
}

static void print_members(struct cluster_query *cluster)
{
    const struct query_members *view = &cluster->members;
    bool leads = view->reply.leader == view->from;
    puts("node  role     address                state");
    for (uint32_t i = 0; i < view->reply.count; i++) {
        const struct wire_member *member = &view->list[i];
        char address[MEMBER_ADDRESS_BYTES];
        char size[UNITS_TEXT_BYTES];
        find_address(cluster, member, address);
        printf("%4u  %-7s  %-21s  ", member->id, role_of(&view->reply, member->id), address);
        if (!leads || member->id == view->from) {
            puts(leads ? "leads" : "unknown");
        } else if (member->is_working && !answers_here(cluster, member)) {
            puts("does not answer this command");
        } else if (!member->is_working || member->missing_bytes == 0) {
            puts(member->is_working ? "follows" : "does not follow");
        } else {
            printf("follows, lacks %s\n", units_format_size(member->missing_bytes, size));
        }
    }
    if (!leads) {
        printf("no leader answers: these are the members that node %u knows\n", view->from);
    } else if (!view->reply.committed || view->reply.outgoing != 0) {
        puts("a change is under way");
    }
}

/* ---- Commands. ---- */

static struct member_command command; /* Large. */

/* Parse the arguments, run `act`, and print the members if it succeeds. */
static int member_run(const struct argp *argp, int argc, char **argv, bool (*act)(void))
{
    struct cluster_query *cluster = &command.steps.cluster;
    command_parse_arguments(argp, argc, argv, &command);
    int code = cluster_query_open(cluster, command.path, false);
    if (code != 0) {
        return code;
    }
    if (!act()) {
        ASSERT(cluster->fault.code != 0);
        return cluster_query_close(cluster, code);
    }
    member_warn_retention(&command.steps);
    if (command.json) {
        code = payload_print_json(members_json(cluster), JSON_COMPACT);
    } else {
        print_members(cluster);
    }
    return cluster_query_close(cluster, code);
}

static bool list(void)
{
    struct cluster_query *cluster = &command.steps.cluster;
    cluster_query_status(cluster, QUERY_TIMEOUT_NS);
    command.steps.has_changed = true; /* A fault need not say that nothing was changed. */
    return cluster->members.reply.count > 0 || member_find_leader(&command.steps);
}

static bool add(void)
{
    struct member_steps *steps = &command.steps;
    if (!member_find_leader(steps) || !member_examine_node(steps) ||
        !member_change(steps, RAFT_ADD, steps->node, 0)) {
        return false;
    }
    fprintf(stderr, "added node %u as a learner. %s `thole member promote %u --wait 30s`\n",
            steps->node,
            steps->store == 0 ? "Format and start it, then make it a voter with"
                              : "Make it a voter with",
            steps->node);
    return true;
}

static bool promote(void)
{
    return member_change(&command.steps, RAFT_PROMOTE, command.steps.node, 0);
}

static bool remove_member(void)
{
    if (!member_change(&command.steps, RAFT_REMOVE, command.steps.node, 0)) {
        return false;
    }
    fprintf(stderr, "removed node %u: stop it if it runs\n", command.steps.node);
    return true;
}

static bool replace(void)
{
    return member_replace(&command.steps, command.old);
}

static bool move(void)
{
    if (!member_change(&command.steps, RAFT_MOVE, command.steps.node, 0)) {
        return false;
    }
    fprintf(stderr, "node %u has the address %s now: start it there, with that in its file\n",
            command.steps.node, command.steps.text);
    return true;
}

#define EXIT_CODES                                                                                 \
    "\vExit codes: 0 the change is committed; 1 it is refused; 4 there is no leader, or no "       \
    "confirmation in time.\n\n"

static const struct argp list_argp = {
    .options = member_options,
    .parser = member_parse,
    .args_doc = "[-c FILE]",
    .doc = "Show the members of the cluster, their roles and addresses, and how much of the log "
           "each lacks. The file needs to list only one node that answers. Exits with 4 if none "
           "does.\vExample:\n  thole member list -c cluster.ini",
};

static const struct argp add_argp = {
    .options = member_options,
    .parser = member_parse,
    .args_doc = "ID=ADDRESS [-c FILE]",
    .doc = "Add a node as a learner, which gets the log but does not vote. Format and start the "
           "node before or afterwards, with a file that lists it and a member." EXIT_CODES
           "Example:\n  thole member add 4=10.0.0.4:7001 -c cluster.ini",
};

static const struct argp promote_argp = {
    .options = waiting_options,
    .parser = member_parse,
    .args_doc = "ID [-c FILE]",
    .doc =
        "Make a learner a voter. Without --wait this is refused until it has caught up." EXIT_CODES
        "Example:\n  thole member promote 4 --wait 30s -c cluster.ini",
};

static const struct argp remove_argp = {
    .options = remove_options,
    .parser = member_parse,
    .args_doc = "ID [-c FILE]",
    .doc = "Remove a voter or a learner. A leader that is removed transfers leadership." EXIT_CODES
           "Example:\n  thole member remove 3 -c cluster.ini",
};

static const struct argp replace_argp = {
    .options = waiting_options,
    .parser = member_parse,
    .args_doc = "OLD ID=ADDRESS [-c FILE]",
    .doc =
        "Replace the member OLD by a node that is formatted and started. The new node joins as a "
        "learner; when it has caught up, it gets the role of OLD, and OLD is removed. A node that "
        "makes no progress for --wait (10s) is removed again. If it has the id or the address of "
        "OLD, that is removed first, and the new node stays in any case. After an interruption, "
        "repeat the command." EXIT_CODES
        "Example:\n  thole member replace 3 4=10.0.0.4:7001 -c cluster.ini",
};

static const struct argp move_argp = {
    .options = member_options,
    .parser = member_parse,
    .args_doc = "ID=ADDRESS [-c FILE]",
    .doc = "Change the address of a member, which keeps its log. Restart the node at the new "
           "address, before or afterwards." EXIT_CODES
           "Example:\n  thole member move 2=db2.example:7001 -c cluster.ini",
};

static int list_run(int argc, char **argv)
{
    return member_run(&list_argp, argc, argv, list);
}

static int add_run(int argc, char **argv)
{
    command.expected[0] = MEMBER_ID_ADDRESS;
    return member_run(&add_argp, argc, argv, add);
}

static int promote_run(int argc, char **argv)
{
    command.expected[0] = MEMBER_ID;
    return member_run(&promote_argp, argc, argv, promote);
}

static int remove_run(int argc, char **argv)
{
    command.expected[0] = MEMBER_ID;
    return member_run(&remove_argp, argc, argv, remove_member);
}

static int replace_run(int argc, char **argv)
{
    command.expected[0] = MEMBER_OLD;
    command.expected[1] = MEMBER_ID_ADDRESS;
    command.steps.wait_ns = REPLACE_WAIT_NS;
    return member_run(&replace_argp, argc, argv, replace);
}

static int move_run(int argc, char **argv)
{
    command.expected[0] = MEMBER_ID_ADDRESS;
    return member_run(&move_argp, argc, argv, move);
}

const struct command command_member_list = {
    .name = "member list",
    .summary = "Show the members of a cluster",
    .argp = &list_argp,
    .run_argv = list_run,
};

const struct command command_member_add = {
    .name = "member add",
    .summary = "Add a node as a learner",
    .argp = &add_argp,
    .run_argv = add_run,
};

const struct command command_member_promote = {
    .name = "member promote",
    .summary = "Make a learner a voter",
    .argp = &promote_argp,
    .run_argv = promote_run,
};

const struct command command_member_remove = {
    .name = "member remove",
    .summary = "Remove a member",
    .argp = &remove_argp,
    .run_argv = remove_run,
};

const struct command command_member_replace = {
    .name = "member replace",
    .summary = "Replace a member, such as a dead machine",
    .argp = &replace_argp,
    .run_argv = replace_run,
};

const struct command command_member_move = {
    .name = "member move",
    .summary = "Change the address of a member",
    .argp = &move_argp,
    .run_argv = move_run,
};
