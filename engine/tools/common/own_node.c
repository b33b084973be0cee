/* own_node.c: see own_node.h. */
#include "engine/tools/common/own_node.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

static_assert(NODE_AUTO > NODE_ID_MAX, "it is no id");

int own_node_read(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    ASSERT(row->bytes == sizeof(uint8_t));
    if (!option_is_word(text, "auto")) {
        const struct option_row number = {.bytes = row->bytes, .min = 1, .max = NODE_ID_MAX};
        return option_read_number(&number, text, member, fault);
    }
    *(uint8_t *)member = NODE_AUTO;
    return 0;
}

/* A host name without its domain, such as "thole-2". */
struct label {
    const char *text;
    size_t bytes;
    size_t stem_bytes; /* Of "thole-"; 0: no dash and number end the label. */
};

static struct label label_of(const char *host)
{
    struct label label = {host, strcspn(host, ".")};
    size_t at = label.bytes;
    while (at > 0 && host[at - 1] >= '0' && host[at - 1] <= '9') {
        at--;
    }
    label.stem_bytes = at > 0 && at < label.bytes && host[at - 1] == '-' ? at : 0;
    return label;
}

static int find_node(const struct config *file, const char *host, uint8_t *id, struct fault *fault)
{
    const struct label own = label_of(host);
    unsigned long number = own.stem_bytes != 0 ? strtoul(host + own.stem_bytes, nullptr, 10) : 0;
    uint8_t by_name = 0;
    uint8_t by_number = 0;
    for (uint32_t i = 0; i < file->node_count; i++) {
        const struct config_node *node = &file->nodes[i];
        const struct label listed = label_of(node->host);
        if (own.bytes > 0 && listed.bytes == own.bytes &&
            strncasecmp(listed.text, own.text, own.bytes) == 0) {
            if (by_name != 0) {
                return fault_set(
                    fault, FAULT_USAGE,
                    "--node auto: [node %u] and [node %u] both have the host name %.64s: "
                    "give the id instead",
                    by_name, node->id, host);
            }
            by_name = node->id;
        }
        /* With ordinals from 0, node 3 is "thole-2". An unlisted "thole-3" must not take its id. */
        bool is_sibling = listed.stem_bytes == own.stem_bytes &&
                          strncasecmp(listed.text, own.text, own.stem_bytes) == 0;
        by_number = node->id == number && !is_sibling ? node->id : by_number;
    }
    if (by_name == 0 && by_number == 0) {
        fault_set(
            fault, FAULT_USAGE,
            "--node auto: the configuration has no node for the host name %.64s: add a [node] "
            "section with that name in its `address`, or give the id instead",
            host);
    }
    *id = by_name != 0 ? by_name : by_number;
    return fault_errno(fault);
}

int own_node_resolve(const struct config *file, uint8_t *node, struct fault *fault)
{
    char host[CONFIG_HOST_BYTES] = "";
    if (*node != NODE_AUTO) {
        return 0;
    }
    int result = gethostname(host, sizeof host - 1);
    ASSERT(result == 0); /* Linux allows 64 bytes. */
    return find_node(file, host, node, fault);
}
