/* words.h: the words of the current command, and the cluster that they refer to. A word that is
 * missing or malformed ends the program. */
#ifndef TESTS_TRACE_WORDS_H
#define TESTS_TRACE_WORDS_H

#include "tests/trace/cluster.h"

constexpr uint32_t WORDS_MAX = 24;

extern struct cluster cluster;
extern char *words[WORDS_MAX];
extern uint32_t word_count;

void words_split(char *line); /* Changes `line`. */

const char *option(const char *key); /* The value of `key=` among the words, or nullptr. */
bool flag(const char *name);
uint64_t number(const char *word);
uint64_t word_number(uint32_t at);
uint8_t word_node(uint32_t at);
raft_set node_list(const char *list);
raft_set all_nodes(void);
raft_set word_nodes(uint32_t at); /* Without that word: all nodes. */

#endif
