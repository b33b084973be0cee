/* draft.c: see draft.h. */
#include "engine/tools/init/draft.h"

#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"
#include "engine/config/host_names.h"
#include "engine/tools/common/config_path.h"
#include "engine/tools/common/create_log.h"
#include "net/address.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define DEFAULT_HOST "127.0.0.1"

constexpr uint16_t FIRST_PORT = 7001;
constexpr uint32_t ADDRESS_BYTES = CONFIG_HOST_BYTES + sizeof ":65535";

struct endpoint {
    char host[ADDRESS_BYTES]; /* IPv6 in brackets. */
    uint16_t port;            /* 0: none is chosen yet. */
    bool is_malformed;        /* `host` is the whole argument, which the parser will explain. */
};

struct endpoints {
    uint32_t count;
    struct endpoint list[VOTERS_MAX];
};

/* ---- Addresses. ---- */

static int read_endpoint(const char *typed, struct endpoint *endpoint, struct fault *fault)
{
    char text[ADDRESS_BYTES];
    struct nic_address address;
    if (!ascii_text(typed, text, sizeof text) || text[0] == '\0' ||
        !ascii_is_word((const uint8_t *)text, (uint32_t)strlen(text)) ||
        strpbrk(text, ";#\"',") != nullptr) {
        return option_refuse(fault,
                             "`%.100s` is not an address: give one HOST or HOST:PORT for each "
                             "node, with spaces between them",
                             typed);
    }
    *endpoint = (struct endpoint){0};
    if (nic_address_parse(text, &address)) {
        char host[IP_TEXT_BYTES];
        (void)snprintf(endpoint->host, sizeof endpoint->host, ip_is_v6(address.ip) ? "[%s]" : "%s",
                       ip_text(address.ip, host));
        endpoint->port = address.port;
    } else if (!config_host_parse(text, endpoint->host, &endpoint->port)) {
        memcpy(endpoint->host, text, strlen(text) + 1);
        endpoint->is_malformed = strchr(text, ':') != nullptr;
    }
    if (config_host_is_group(endpoint->host)) {
        return option_refuse(fault, "`%s`: a node cannot have a multicast or broadcast address",
                             text);
    }
    return 0;
}

static bool is_taken(const struct endpoints *all, const char *host, uint16_t port)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->list[i].port == port && strcasecmp(all->list[i].host, host) == 0) {
            return true;
        }
    }
    return false;
}

static int read_endpoints(struct option_words words, struct endpoints *all, struct fault *fault)
{
    if ((uint32_t)words.count > VOTERS_MAX) {
        return option_refuse(fault,
                             "%d nodes are too many: at most %u can vote. Add further nodes with "
                             "`thole member add` when the cluster runs",
                             words.count, VOTERS_MAX);
    }
    all->count = words.count > 0 ? (uint32_t)words.count : 1;
    for (uint32_t i = 0; i < all->count; i++) {
        int result =
            read_endpoint(words.count > 0 ? words.list[i] : DEFAULT_HOST, &all->list[i], fault);
        if (result != 0) {
            return result;
        }
    }
    for (struct endpoint *node = all->list; node < all->list + all->count; node++) {
        for (uint16_t port = FIRST_PORT; node->port == 0; port++) {
            node->port = is_taken(all, node->host, port) ? 0 : port;
        }
    }
    return 0;
}

/* ---- The text. ---- */

[[gnu::format(printf, 2, 3)]] static void add(struct draft *draft, const char *format, ...)
{
    size_t room = sizeof draft->text - draft->bytes;
    va_list arguments;
    va_start(arguments, format);
    int bytes = vsnprintf(draft->text + draft->bytes, room, format, arguments);
    va_end(arguments);
    ASSERT(bytes >= 0 && (size_t)bytes < room);
    draft->bytes += (uint32_t)bytes;
}

/* The user's folder is relative to the working folder, but `data` is relative to the file. */
static int
add_data(struct draft *draft, const struct draft_request *request, uint32_t id, struct fault *fault)
{
    const char *folder = request->data != nullptr ? request->data : "";
    bool needs_slash = folder[0] != '\0' && folder[strlen(folder) - 1] != '/';
    char typed[CONFIG_PATH_BYTES + sizeof "/n63"];
    char absolute[PATH_MAX];
    char value[CONFIG_VALUE_BYTES];
    (void)snprintf(typed, sizeof typed, "%s%sn%u", folder, needs_slash ? "/" : "", id);
    const char *path = typed;
    /* The parser explains that ~ and $ need a shell. */
    if (request->data != nullptr && strchr(request->path, '/') != nullptr &&
        strchr("~$", typed[0]) == nullptr) {
        if (config_path_absolute(typed, absolute, fault) != 0) {
            return fault_errno(fault);
        }
        path = absolute;
    }
    if (!config_path_quote(path, value, sizeof value)) {
        return option_refuse(fault,
                             "--data: the path %.300s cannot be written in a configuration file, "
                             "not even in quotes",
                             path);
    }
    add(draft, "data = %s\n", value);
    return 0;
}

static void add_storage(struct draft *draft, const struct draft_request *request)
{
    char text[UNITS_TEXT_BYTES];
    uint64_t size_bytes =
        request->size_bytes != 0 ? request->size_bytes : config_key_default(CONFIG_KEY_SIZE);
    bool has_retention = request->retention_bytes != 0;
    /* Metadata and free segments take most of a tiny log. */
    uint64_t example_bytes =
        size_bytes >= 16u << 20 ? size_bytes / 2 >> 20 << 20 : size_bytes / 8 >> 10 << 10;
    add(draft, "\n[storage]\n%s\nsize = %s\n",
        request->is_in_memory ? "durability = memory"
                              : "# `thole format` allocates this for each log.",
        units_exact_size(size_bytes, text));
    add(draft, "# A full log refuses appends, unless a retention deletes old records.\n");
    add(draft, "%sretention = %s\n", has_retention ? "" : "# ",
        units_exact_size(has_retention ? request->retention_bytes : example_bytes, text));
}

/* The parser takes the folder from `name`, and begins its messages with it. */
static int check(struct draft *draft, const char *path, struct fault *fault)
{
    char name[CONFIG_PATH_BYTES + sizeof " (not written)"];
    (void)snprintf(name, sizeof name, "%s (not written)", path);
    int result = config_parse(&draft->config, name, draft->text, draft->bytes, fault);
    return result != 0 ? result : config_host_resolve_anew(&draft->config, name, fault);
}

int draft_write(struct draft *draft, const struct draft_request *request, struct fault *fault)
{
    struct endpoints nodes = {0};
    int result = read_endpoints(request->addresses, &nodes, fault);
    if (result != 0) {
        return result;
    }
    draft->bytes = 0;
    add(draft, "# Nodes and clients read this file. thole-configuration(5) has all settings.\n");
    add(draft, "\n[cluster]\nid = %016" PRIx64 "\nkeys = " CONFIG_KEYS_DEFAULT "\n", random_id());
    if (request->group_count > 1) {
        add(draft, "groups = %u\n", request->group_count);
    }
    for (uint32_t i = 0; i < nodes.count; i++) {
        add(draft, "\n[node %u]\naddress = %s", i + 1, nodes.list[i].host);
        if (!nodes.list[i].is_malformed) {
            add(draft, ":%u", nodes.list[i].port);
        }
        add(draft, "\n");
        result = add_data(draft, request, i + 1, fault);
        if (result != 0) {
            return result;
        }
    }
    add_storage(draft, request);
    return check(draft, request->path, fault);
}
