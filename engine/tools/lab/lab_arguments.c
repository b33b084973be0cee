/* lab_arguments.c: see lab_arguments.h. */
#include "engine/tools/lab/lab_arguments.h"

#include "engine/base/text/units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t WORD_BYTES = 512;

const struct option_row lab_options[] = {
    {"dir", "DIR", "The lab's folder ($THOLE_LAB, else ./thole-lab)",
     OPTION_TEXT(struct lab_arguments, dir)},
    {0},
};

int lab_command_run(void *arguments)
{
    static struct lab lab;
    const struct lab_arguments *common = arguments;
    struct fault fault = {0};
    int result = lab_open_running(&lab, lab_arguments_dir(common), &fault);
    if (result == 0) {
        result = common->change(&lab, arguments, &fault);
        lab_close(&lab);
    }
    return result != 0 ? command_fail(&fault) : 0;
}

const char *lab_arguments_dir(const struct lab_arguments *arguments)
{
    const char *variable = getenv("THOLE_LAB");
    if (arguments->dir != nullptr) {
        return arguments->dir;
    }
    return variable != nullptr && variable[0] != '\0' ? variable : "thole-lab";
}

int lab_arguments_hosts(const struct lab *lab,
                        const char *word,
                        uint64_t *hosts,
                        struct fault *fault)
{
    char words[WORD_BYTES];
    char *rest = nullptr;
    *hosts = 0;
    (void)snprintf(words, sizeof words, "%s", word);
    for (char *one = strtok_r(words, ",", &rest); one != nullptr;
         one = strtok_r(nullptr, ",", &rest)) {
        uint32_t host = 0;
        if (lab_find_host(lab, one, &host, fault) != 0) {
            return -EINVAL;
        }
        *hosts |= 1ull << host;
    }
    if (*hosts == 0) {
        return fault_set(fault, FAULT_USAGE, "`%.32s` names no host", word);
    }
    return 0;
}

int lab_arguments_node(const struct lab *lab, const char *word, uint32_t *id, struct fault *fault)
{
    uint64_t node = 0;
    const char *number = word[0] == 'n' ? word + 1 : word;
    if (lab->node_count == 0) {
        return fault_set(fault, FAULT_USAGE,
                         "this lab has no nodes: it was created with --no-nodes");
    }
    if (!units_parse_number(number, 1, lab->node_count, &node)) {
        return fault_set(fault, FAULT_USAGE, "no node `%.32s` in this lab; its nodes are 1 to %u",
                         word, lab->node_count);
    }
    *id = (uint32_t)node;
    return 0;
}
