/* words.c: see words.h. */
#include "tests/trace/words.h"

#include "engine/raft/quorum.h"
#include "tests/trace/trace.h"

#include <stdlib.h>
#include <string.h>

struct cluster cluster;
char *words[WORDS_MAX];
uint32_t word_count;

void words_split(char *line)
{
    char *rest = line;

    word_count = 0;
    for (char *word = strtok_r(rest, " ", &rest); word != nullptr;
         word = strtok_r(nullptr, " ", &rest)) {
        if (word_count == WORDS_MAX) {
            trace_stop("too many words", words[0]);
        }
        words[word_count++] = word;
    }
}

const char *option(const char *key)
{
    size_t key_bytes = strlen(key);

    for (uint32_t i = 1; i < word_count; i++) {
        if (strncmp(words[i], key, key_bytes) == 0 && words[i][key_bytes] == '=') {
            return words[i] + key_bytes + 1;
        }
    }
    return nullptr;
}

bool flag(const char *name)
{
    for (uint32_t i = 1; i < word_count; i++) {
        if (strcmp(words[i], name) == 0) {
            return true;
        }
    }
    return false;
}

uint64_t number(const char *word)
{
    char *end;
    uint64_t value = strtoull(word, &end, 10);

    if (end == word || *end != '\0') {
        trace_stop("not a number", word);
    }
    return value;
}

uint64_t word_number(uint32_t at)
{
    if (at >= word_count) {
        trace_stop("a number is missing", words[0]);
    }
    return number(words[at]);
}

uint8_t word_node(uint32_t at)
{
    uint64_t id = word_number(at);

    if (id < 1 || id > cluster.node_count) {
        trace_stop("no such node", words[at]);
    }
    return (uint8_t)id;
}

raft_set node_list(const char *list)
{
    raft_set set = 0;

    for (const char *at = list; at != nullptr && *at != '\0';) {
        set |= set_of((uint8_t)strtoul(at, nullptr, 10));
        at = strchr(at, ',');
        at = at == nullptr ? nullptr : at + 1;
    }
    return set;
}

raft_set all_nodes(void)
{
    return ((raft_set)2 << cluster.node_count) - 2;
}

raft_set word_nodes(uint32_t at)
{
    return at < word_count ? node_list(words[at]) : all_nodes();
}
