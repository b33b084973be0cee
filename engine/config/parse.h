/* parse.h: what the files that read a configuration share. No other file includes it.
 *
 * load.c reads the file, text.c splits it into lines, and schema.c parses values. parse.c assigns
 * them to sections, and parse_checks.c checks that they fit each other.
 */
#ifndef ENGINE_CONFIG_PARSE_H
#define ENGINE_CONFIG_PARSE_H

#include "engine/config/config.h"
#include "engine/config/schema.h"
#include "engine/config/text.h"

/* It keeps the line of every key, so that each message has one. */
struct parse {
    struct config *config;
    struct fault *fault;
    const char *path;
    const char *origin;                /* Replaces path and line in messages; or nullptr. */
    bool (*has_log)(const char *data); /* nullptr: no disk is accessed. */
    uint32_t line;                     /* The current one. */
    uint32_t fault_line;               /* 0: no fault yet. */
    enum config_section section;       /* The current one. */
    struct config_node *node;          /* The current one, in CONFIG_SECTION_NODE. */
    /* Where sections and keys are in the file; 0: nowhere. */
    uint32_t section_lines[CONFIG_SECTION_COUNT];
    uint32_t node_lines[NODES_MAX];
    uint32_t key_lines[NODES_MAX][CONFIG_KEY_COUNT]; /* By node; [0] also for other sections. */
};

/* Set the fault, unless an earlier one is set. */
[[gnu::format(printf, 3, 4)]] void
parse_refuse(struct parse *parse, uint32_t line, const char *format, ...);

/* Fill the configuration from the text. Returns 0, or -EINVAL with the fault set. */
MUST_USE int parse_text(struct parse *parse, struct config_slice all);

/* After the last line: choose the defaults that depend on other keys, and check the whole. */
void parse_check_all(struct parse *parse);

#endif
